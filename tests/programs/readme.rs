//! The README's tour on a single process and on a cluster. On Kubernetes:
//! tests/kubernetes/smoke.rs.

use std::time::Duration;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::program::Program;
use testkit::tour;
use tokio::time::sleep;

#[tokio::test]
async fn the_tour_of_the_readme_works_as_written() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    tour::run_at(&program.addresses.apis[0], None).await;
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tour_of_the_readme_works_on_a_cluster() {
    let one_of_each = Size {
        apis: 1,
        workers: 1,
    };
    let Some(cluster) = Cluster::start(Database::Mysql, one_of_each).await else {
        return;
    };
    // The worker lags, as it may in production.
    let worker = cluster.members(&[Role::Messages])[0];
    let lag = async {
        loop {
            cluster.pause(worker);
            sleep(Duration::from_millis(700)).await;
            cluster.resume(worker);
            sleep(Duration::from_millis(200)).await;
        }
    };
    let api = &cluster.addresses().apis[0];
    tokio::select! {
        () = lag => {}
        () = tour::run_at(api, None) => cluster.resume(worker),
    }
    cluster.stop().await;
}
