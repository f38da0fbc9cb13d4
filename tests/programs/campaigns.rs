//! Tests of other files with many rounds or other servers. They take too long for every change:
//! `make test-long` runs them.

use crate::{
    accepted, broker_failover, cluster, crash_points, failover, faults, flow, kill, openapi,
    other_servers, tenants,
};
use testkit::cluster::{Cluster, Database, Size};
use testkit::program::Program;
use testkit::seed::Seed;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn many_kills_of_any_process_break_no_promise() {
    let searched = cluster::kill_processes_under_load(12_000, 40).await;
    assert!(searched > 10, "{searched} messages were in deleted chats");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn many_kills_of_a_single_process_break_no_promise() {
    let searched = kill::kill_under_load(20_000, 22).await;
    assert!(searched > 10, "{searched} messages were in deleted chats");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn many_kills_at_every_step_break_no_promise() {
    crash_points::kill_at_every_step(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn every_server_fault_under_load_breaks_no_promise() {
    faults::run_with_faults(&faults::ALL_FAULTS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes SCHEMATHESIS_MINUTES: make test-long"]
async fn responses_to_many_generated_requests_match_the_openapi_document() {
    let limit = format!("--max-time={}", 60 * openapi::minutes());
    let summary = openapi::run_schemathesis(Seed::of_this_run(), &limit).await;
    let cases = summary.lines().find(|line| line.contains(" generated, "));
    println!("found: {}", cases.unwrap_or_default().trim());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn much_accepted_content_stays_usable() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    accepted::check_generated_content(&program.addresses, Seed::of_this_run(), 1_000).await;
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn accepted_content_stays_usable_on_a_cluster() {
    for database in [Database::Mysql, Database::Mariadb] {
        let size = Size {
            apis: 1,
            workers: 1,
        };
        let Some(cluster) = Cluster::start(database, size).await else {
            return;
        };
        accepted::check_generated_content(&cluster.addresses(), Seed::of_this_run(), 100).await;
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "repeats a test of every change with another database: make test-long"]
async fn the_whole_flow_works_on_a_cluster_with_mysql() {
    flow::check_on_cluster(Database::Mysql).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs replicated servers: make test-long"]
async fn a_failover_without_loss_breaks_no_promise() {
    failover::fail_over_without_loss().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs replicated servers: make test-long"]
async fn without_the_journal_a_failover_loses_messages() {
    failover::lose_messages_without_the_journal().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs replicated servers: make test-long"]
async fn the_loss_of_a_queue_leader_breaks_no_promise() {
    broker_failover::lose_leaders().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs replicated servers: make test-long"]
async fn queues_with_too_few_members_are_reported_until_they_have_grown() {
    broker_failover::declare_queues_while_the_cluster_forms().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs another server: make test-long"]
async fn the_whole_flow_works_on_opensearch() {
    other_servers::check_opensearch().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs another server: make test-long"]
async fn the_whole_flow_works_on_galera() {
    other_servers::check_galera().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs another server: make test-long"]
async fn the_whole_flow_works_on_vitess() {
    other_servers::check_vitess().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs another server: make test-long"]
async fn kills_of_any_process_on_vitess_break_no_promise() {
    other_servers::kill_processes_on_vitess().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn none_of_many_tenants_can_read_or_change_data_of_another() {
    tenants::check_tenants(20).await;
}
