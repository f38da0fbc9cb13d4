//! Tests of images, charts and the operator on a real cluster. They know only `KUBECONFIG`, and
//! kubectl, helm and docker in `PATH`, and install everything else themselves: `System::installed`.
//! Run them with `make e2e` or `make e2e-long`.

#![expect(clippy::print_stdout, reason = "long tests print their progress")]

mod alerts;
mod applications;
mod autoscaler;
mod charts;
mod etcd;
mod exposure;
mod faults;
mod load_test;
mod mariadb;
mod operator;
mod passwords;
mod policies;
mod prometheus;
mod restore;
mod scaling;
mod smoke;
