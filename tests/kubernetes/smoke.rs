//! A short test of everything that runs on Kubernetes, in a few minutes: `make e2e`. The other
//! tests in this directory belong to `make e2e-long`.

use crate::load_test::{CREATES_PER_EVENT, LoadTest};
use testkit::kubernetes::{NEXT_VERSION, System};
use testkit::seed::Seed;
use testkit::tour;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e`"]
async fn a_system_from_ten_lines_scales_and_is_upgraded_without_a_failed_request() {
    let system = System::installed().await;
    println!("installed");
    let key = system.addresses().admin_key.as_deref();
    tour::run_at("http://localhost", key).await;
    println!("the README's tour works through the ingress");

    let run = LoadTest::start_on(system, Seed::of_this_run()).await;
    run.scale_up_workers().await;
    let from = run.position();
    run.system.set_version(NEXT_VERSION);
    run.system.wait_for_version(NEXT_VERSION).await;
    run.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
    run.assert_no_failures(from);
    run.print_progress("the next version runs");
}
