//! A system is exposed under a path on several hosts, or by an HTTPRoute of the Gateway API instead
//! of an Ingress, and then by an Ingress again. The HTTPRoute is requested before the cluster knows
//! this kind. The operator checks once a minute which kinds there are.

use serde_json::json;
use std::time::Instant;
use testkit::kubernetes::{System, fetched};
use testkit::tour;

const HOST: &str = "chat.localhost";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn an_http_route_replaces_the_ingress_and_the_other_way_round() {
    let system = System::installed().await;
    let image = "--output=jsonpath={.items[*].spec.containers[*].image}";
    let controller = system.kubectl(&["get", "pods", "--namespace=ingress", image]);
    if controller.starts_with("traefik") {
        println!("found: SKIPPED, because Traefik is started without the Gateway API");
        return;
    }
    let gateway = json!({ "name": "outside", "namespace": "ingress", "sectionName": "web" });
    let route =
        json!({ "type": "HTTPRoute", "host": HOST, "httpRoute": { "parentRefs": [gateway] } });
    system.patch(&json!({ "spec": { "exposure": route } }).to_string());
    let path = "jsonpath={.status.conditions[?(@.type==\"Ready\")].message}";
    let message = ["get", "chatsystem/acme", "--output", path];
    let is_unknown = |message: &String| message.contains("does not know HTTPRoute");
    system.wait_for_output(&message, is_unknown).await;
    system.wait_for_status("localhost", 200).await;

    let gateway_api = GatewayApi::install(&system);
    let route_seconds =
        wait_until_replaced(&system, "httproute/acme-api", "ingress/acme-api").await;
    check_url(&system, HOST).await;
    system.wait_for_status("localhost", 404).await;
    system.wait_for_status("www.chat.localhost", 404).await;

    let ingress = json!({ "type": "Ingress", "host": "localhost", "httpRoute": null });
    system.patch(&json!({ "spec": { "exposure": ingress } }).to_string());
    let ingress_seconds =
        wait_until_replaced(&system, "ingress/acme-api", "httproute/acme-api").await;
    check_url(&system, "localhost").await;
    system.wait_for_status(HOST, 404).await;

    drop(gateway_api);
    // The operator still watches and restores the other kinds.
    system.kubectl(&["delete", "ingress/acme-api"]);
    system.wait_for(&["get", "ingress/acme-api"]).await;
    system.wait_until_ready().await;
    println!(
        "found: the HTTPRoute existed after {route_seconds} s, the Ingress again after {ingress_seconds} s"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn the_tour_works_under_a_path_on_every_host() {
    let system = System::installed().await;
    let revision = system.revision("acme-api");
    let exposure = json!({ "additionalHosts": [HOST], "path": "/chat" });
    system.patch(&json!({ "spec": { "exposure": exposure } }).to_string());
    system.wait_for_rollout("acme-api", &revision).await;
    system.wait_until_ready().await;
    for host in ["localhost", HOST] {
        system.wait_for_status(host, 404).await;
        let key = system.addresses().admin_key.as_deref();
        tour::run_at(&format!("http://{host}/chat"), key).await;
    }
}

/// Waits until the operator has created one object and deleted the other. Returns the seconds.
async fn wait_until_replaced(system: &System, created: &str, deleted: &str) -> u64 {
    let started = Instant::now();
    system.wait_for(&["get", created]).await;
    system.kubectl(&["wait", deleted, "--for=delete", "--timeout=60s"]);
    let seconds = started.elapsed().as_secs();
    system.wait_until_ready().await;
    seconds
}

/// Checks that the status contains the URL of this host, and that the README's tour works there.
async fn check_url(system: &System, host: &str) {
    let url = format!("http://{host}");
    let status = ["get", "chatsystem/acme", "--output=jsonpath={.status.url}"];
    assert_eq!(system.kubectl(&status), url);
    system.wait_for_status(host, 200).await;
    tour::run_at(&url, system.addresses().admin_key.as_deref()).await;
}

/// The kinds of the Gateway API, and a Gateway that accepts routes from every namespace. Removed
/// when dropped, with all objects of these kinds.
struct GatewayApi<'a>(&'a System);

impl<'a> GatewayApi<'a> {
    fn install(system: &'a System) -> Self {
        let files = fetched("gateway");
        system.kubectl(&["apply", "--server-side", "--filename", &files]);
        let gateway_api = Self(system);
        system.kubectl(&[
            "wait",
            "--for=condition=Established",
            "--timeout=30s",
            "--filename",
            &files,
        ]);
        let version = "gateway.networking.k8s.io/v1";
        let routes = json!({ "namespaces": { "from": "All" } });
        let listener =
            json!({ "name": "web", "protocol": "HTTP", "port": 80, "allowedRoutes": routes });
        let objects = json!({ "apiVersion": "v1", "kind": "List", "items": [
            { "apiVersion": version, "kind": "GatewayClass", "metadata": { "name": "controller" },
              "spec": { "controllerName": "chatsystem.io/controller" } },
            { "apiVersion": version, "kind": "Gateway", "metadata": { "name": "outside" },
              "spec": { "gatewayClassName": "controller", "listeners": [listener] } },
        ]});
        let apply = ["apply", "--filename=-", "--namespace=ingress"];
        system.kubectl_with(&objects.to_string(), &apply);
        gateway_api
    }
}

impl Drop for GatewayApi<'_> {
    fn drop(&mut self) {
        let delete = [
            "delete",
            "--ignore-not-found",
            "--filename",
            &fetched("gateway"),
        ];
        self.0.try_kubectl(&delete).ok();
    }
}
