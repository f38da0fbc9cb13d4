//! Every adapter against the promises of its port, and the rules of storing on top of the ports.

mod conformance;
mod embedded;
mod rules;
mod servers;
mod test_application;
