//! Turns a `ChatSystem` resource into a running chat on Kubernetes, and a `ChatApplication` into an
//! application in it.
//!
//! `reconcile` does this for one system, with one file for each step. The steps call the modules
//! `observe`, `validate`, `build`, `apply`, `scaling` and `status`. The modules that decide
//! (`validate`, `maintenance`, `scaling`, `build`) are pure: they take the time and the observed
//! state as arguments. Only `apply`, `signing_key` and `status` write to the cluster. `application`
//! does the same for a `ChatApplication`, in fewer steps.

pub mod application;
pub mod apply;
pub mod build;
mod clock;
pub mod controller;
pub mod crd;
pub mod failure;
#[cfg(test)]
mod fixtures;
pub mod gauges;
pub mod kinds;
pub mod maintenance;
pub mod manifest;
pub mod metrics;
pub mod names;
pub mod observe;
pub mod preview;
pub mod reconcile;
pub mod run;
pub mod sample;
pub mod scaling;
pub mod serve;
pub mod signing_key;
pub mod status;
pub mod validate;
mod watch;
