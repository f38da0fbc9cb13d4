//! Reads the queue metrics from RabbitMQ's management API.

use super::{RequestTimer, describe, read_body};
use crate::crd::Role;
use crate::failure::Failure;
use crate::sample::{self, COLUMNS, Progress, Sample, queue_metrics};
use crate::scaling::QueueMetrics;
use futures::future::select_ok;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use model::endpoint::{check_syntax, urls_of_hosts};
use parking_lot::Mutex;
use reqwest::{Certificate, Client, Response, StatusCode, Url, redirect};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// Shorter than the time between two requests, because the reconcile waits for the response.
const TIMEOUT: Duration = Duration::from_secs(4);
/// With several hosts, each is asked this much later than the one before, unless that has answered.
const NEXT_HOST_DELAY: Duration = Duration::from_millis(300);
/// How long queues can be missing or of unknown length after a start: workers declare them, and
/// RabbitMQ reports their lengths seconds later.
const START_TIME: SignedDuration = SignedDuration::from_secs(60);
/// The reason if RabbitMQ's management API does not answer as expected.
const UNREACHABLE: &str = "ManagementUnreachable";
/// The virtual host of a system has about ten queues, which need far less.
const MAX_BYTES: usize = 1 << 20;

/// The access to the management API. It contains passwords, so it does not implement `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct ManagementApi {
    /// `https://user:password@host:15671`, or with several hosts, separated by commas.
    pub url: String,
    /// `amqps://user:password@host/vhost`. Only the virtual host is used.
    pub broker_url: String,
    /// The certificate authorities to trust, as PEM. Absent: those of the operating system.
    pub ca_pem: Option<Vec<u8>>,
    /// Whether the management API may be reached without TLS.
    pub allows_plaintext: bool,
}

/// What the last requests of a system to the management API returned.
#[derive(Default)]
pub struct QueueObservation {
    /// The content of the condition QueueMetricsAvailable.
    pub availability: Option<Result<(), Failure>>,
    /// The latest sample and the one before it. Both are absent after a failed request.
    sample: Option<Sample>,
    previous_sample: Option<Sample>,
    /// When the metrics of each role were last available.
    last_available: BTreeMap<Role, Timestamp>,
    progress: BTreeMap<Role, Progress>,
    /// Whether a worker has been ready since the operator started.
    had_ready_worker: bool,
    /// When the metrics of all roles were last available, or no worker had been ready yet.
    started: Option<Timestamp>,
    timer: RequestTimer,
}

impl QueueObservation {
    /// Reads the queue metrics if the next request is due.
    pub async fn update(
        &mut self,
        client: &ManagementClient,
        api: Option<&ManagementApi>,
        has_ready_worker: bool,
        now: Timestamp,
    ) {
        if !self.timer.is_due() {
            return;
        }
        let result = match api {
            Some(api) => client.read_sample(api, now).await,
            None => Err(Failure::new(
                "AddressMissing",
                "the Secrets in spec.rabbitmq do not contain the address of RabbitMQ's management API",
            )),
        };
        self.timer.restart(result.is_err());
        self.record(result, has_ready_worker, now);
    }

    fn record(&mut self, result: Result<Sample, Failure>, has_ready_worker: bool, now: Timestamp) {
        self.had_ready_worker |= has_ready_worker;
        let sample = match result {
            Ok(sample) => sample,
            Err(failure) => {
                // RabbitMQ may be installed at the same time as the system.
                let is_normal = !self.had_ready_worker && failure.reason == UNREACHABLE;
                self.availability = (!is_normal).then_some(Err(failure));
                self.started = None;
                self.sample = None;
                self.previous_sample = None;
                return;
            }
        };
        for (role, metrics) in &sample.roles {
            if let Ok(metrics) = metrics {
                self.last_available.insert(*role, now);
                let progress = Progress::new(self.progress.get(role), *metrics);
                self.progress.insert(*role, progress);
            }
        }
        let mut roles = sample.roles.values();
        let error = roles.find_map(|metrics| metrics.as_ref().err());
        if error.is_none() || !self.had_ready_worker {
            self.started = Some(now);
        }
        let started = *self.started.get_or_insert(now);
        let is_starting = now.duration_since(started) < START_TIME;
        self.availability = match error {
            None => Some(Ok(())),
            Some(error) if is_starting && error.is_normal_after_start() => None,
            Some(error) => Some(Err(Failure::new(error.reason(), error.to_string()))),
        };
        self.previous_sample = self.sample.replace(sample);
    }

    /// The metrics of a role, which `scaling` needs.
    pub fn metrics(&mut self, role: Role, now: Timestamp) -> QueueMetrics {
        let last_available = *self.last_available.entry(role).or_insert(now);
        let (sample, previous) = (self.sample.as_ref(), self.previous_sample.as_ref());
        queue_metrics(role, sample, previous, last_available)
    }

    /// For how long messages of a role have been waiting without any being acknowledged. `None`:
    /// unknown.
    pub fn stalled_seconds(&self, role: Role) -> Option<i64> {
        self.progress.get(&role).map(Progress::stalled_seconds)
    }

    /// The number of dead letters. `None`: unknown.
    pub fn dead_letters(&self) -> Option<u64> {
        self.sample.as_ref()?.dead_letters
    }
}

/// Reads queue metrics. Contains one HTTP client for each set of certificate authorities.
#[derive(Default)]
pub struct ManagementClient(Mutex<HashMap<Option<Vec<u8>>, Client>>);

impl ManagementClient {
    /// Reads one sample, or returns the reason why that failed.
    pub async fn read_sample(
        &self,
        api: &ManagementApi,
        now: Timestamp,
    ) -> Result<Sample, Failure> {
        let urls = queues_urls(api)?;
        let client = self.http_client(api).map_err(|error| {
            Failure::new(
                "CertificateInvalid",
                format!("spec.rabbitmq.tls.caSecretRef: {error}"),
            )
        })?;
        let response = get_any(&client, urls).await.map_err(unreachable)?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                let text = "RabbitMQ's management API refuses the user in spec.rabbitmq.managementURLSecretRef: \
                            check the password, give it the tag monitoring, and rights in the virtual host";
                return Err(Failure::new("ManagementAccessDenied", text));
            }
            StatusCode::NOT_FOUND => {
                let text = "the virtual host in spec.rabbitmq.urlSecretRef does not exist in RabbitMQ: \
                            check the path of the address";
                return Err(Failure::new("VirtualHostMissing", text));
            }
            other => {
                let text = format!("RabbitMQ's management API answered with status {other}");
                return Err(Failure::new(UNREACHABLE, text));
            }
        }
        let body = read_body(response, MAX_BYTES).await.map_err(unreachable)?;
        if body.len() > MAX_BYTES {
            let text = "the response of RabbitMQ's management API is too long for a list of queues";
            return Err(Failure::new("InvalidResponse", text));
        }
        sample::parse(&body, now).map_err(|error| Failure::new(error.reason(), error.to_string()))
    }

    fn http_client(&self, api: &ManagementApi) -> reqwest::Result<Client> {
        let mut clients = self.0.lock();
        if let Some(client) = clients.get(&api.ca_pem) {
            return Ok(client.clone());
        }
        let builder = Client::builder()
            .timeout(TIMEOUT)
            .redirect(redirect::Policy::none())
            .no_proxy();
        let client = match &api.ca_pem {
            None => builder.build()?,
            Some(pem) => builder
                .tls_certs_only(Certificate::from_pem_bundle(pem)?)
                .build()?,
        };
        clients.insert(api.ca_pem.clone(), client.clone());
        Ok(client)
    }
}

/// The first response of any of these URLs.
async fn get_any(client: &Client, urls: Vec<Url>) -> reqwest::Result<Response> {
    let mut requests = Vec::new();
    for (position, url) in (0..).zip(urls) {
        requests.push(Box::pin(async move {
            tokio::time::sleep(NEXT_HOST_DELAY * position).await;
            get(client, url).await
        }));
    }
    select_ok(requests).await.map(|(response, _)| response)
}

/// Sends a request, and repeats it once if the connection was lost. RabbitMQ closes a connection
/// five seconds after its last response (4.0, measured), which is about when the next request is
/// sent.
async fn get(client: &Client, url: Url) -> reqwest::Result<Response> {
    match client.get(url.clone()).send().await {
        Err(error) if error.is_request() && !error.is_connect() && !error.is_timeout() => {
            client.get(url).send().await
        }
        result => result,
    }
}

/// `queues_url` for each host of the management API.
fn queues_urls(api: &ManagementApi) -> Result<Vec<Url>, Failure> {
    for (field, url) in [
        ("managementURLSecretRef", &api.url),
        ("urlSecretRef", &api.broker_url),
    ] {
        check_syntax(url).map_err(|problem| {
            let text = format!("spec.rabbitmq.{field}: the URL {problem}");
            Failure::new("AddressInvalid", text)
        })?;
    }
    let urls = urls_of_hosts(api.url.trim());
    urls.iter().map(|url| queues_url(api, url)).collect()
}

/// The URL that lists the queues of the system's virtual host, with only the needed columns.
fn queues_url(api: &ManagementApi, host_url: &str) -> Result<Url, Failure> {
    const HINT: &str = "write https://USER:PASSWORD@HOST:15671";
    let invalid = |problem: &str| {
        let text = format!("spec.rabbitmq.managementURLSecretRef: {problem}: {HINT}");
        Failure::new("AddressInvalid", text)
    };
    let mut url: Url = host_url
        .parse()
        .map_err(|_| invalid("the value is not a URL"))?;
    match url.scheme() {
        "https" => {}
        "http" if api.allows_plaintext => {}
        "http" => {
            return Err(invalid(
                "the URL is without TLS, but spec.rabbitmq.tls.mode is Verify",
            ));
        }
        _ => return Err(invalid("the URL is not an HTTP URL")),
    }
    let path = format!(
        "{}/api/queues/{}",
        url.path().trim_end_matches('/'),
        virtual_host(&api.broker_url)
    );
    url.set_path(&path);
    url.query_pairs_mut()
        .clear()
        .append_pair("columns", COLUMNS)
        // If statistics are turned off, RabbitMQ reports the lengths of the queues only with this
        // parameter.
        .append_pair("enable_queue_totals", "true");
    Ok(url)
}

/// The virtual host in the URL of the broker, percent-encoded. Without a name it is `/`, as in the
/// programs (`crates/adapters/src/rabbitmq/connection.rs`).
fn virtual_host(broker_url: &str) -> String {
    let url: Option<Url> = urls_of_hosts(broker_url.trim())[0].parse().ok();
    let path = url.as_ref().map_or("", Url::path);
    match path.strip_prefix('/') {
        None | Some("") => "%2F".to_owned(),
        Some(name) => name.replace('/', "%2F"),
    }
}

fn unreachable(error: reqwest::Error) -> Failure {
    let cause = describe(error);
    let text = format!("RabbitMQ's management API does not answer: {cause}");
    Failure::new(UNREACHABLE, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    fn api(url: &str, broker_url: &str) -> ManagementApi {
        ManagementApi {
            url: url.to_owned(),
            broker_url: broker_url.to_owned(),
            ca_pem: None,
            allows_plaintext: false,
        }
    }

    fn first_url(api: &ManagementApi) -> Result<Url, Failure> {
        queues_urls(api).map(|mut urls| urls.swap_remove(0))
    }

    #[test]
    fn the_url_lists_the_queues_of_the_virtual_host_in_the_broker_url() {
        for (broker_url, path) in [
            ("amqps://u:p@rabbit:5671/chat", "/api/queues/chat"),
            ("amqps://u:p@a:5671,b:5671/chat", "/api/queues/chat"),
            ("amqps://u:p@rabbit/a%2Fb", "/api/queues/a%2Fb"),
            ("amqps://u:p@rabbit/%2F", "/api/queues/%2F"),
            ("amqps://u:p@rabbit", "/api/queues/%2F"),
            ("amqps://u:p@rabbit/", "/api/queues/%2F"),
        ] {
            let url = first_url(&api("https://u:p@rabbit:15671/", broker_url)).unwrap();
            assert_eq!(url.path(), path);
            let query: Vec<_> = url.query_pairs().into_owned().collect();
            let expected = [("columns", COLUMNS), ("enable_queue_totals", "true")];
            let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
            assert_eq!(query, expected);
        }
        let proxied = first_url(&api("https://u:p@proxy/rabbit", "amqps://rabbit/chat")).unwrap();
        assert_eq!(proxied.path(), "/rabbit/api/queues/chat");
    }

    #[test]
    fn missing_queues_are_a_failure_only_a_minute_after_workers_are_ready() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let mut queues = QueueObservation::default();
        for (second, has_ready_worker, is_failure) in [
            (0, false, false),
            // The first migration can take long.
            (9_000, false, false),
            (9_005, true, false),
            (9_059, true, false),
            (9_060, true, true),
        ] {
            let sample = sample::parse(b"[]", at(second)).unwrap();
            queues.record(Ok(sample), has_ready_worker, at(second));
            let has_failed = matches!(queues.availability, Some(Err(_)));
            assert_eq!(has_failed, is_failure, "{second}");
        }
    }

    #[test]
    fn an_unreachable_server_is_a_failure_once_a_worker_has_been_ready() {
        let mut queues = QueueObservation::default();
        for (has_ready_worker, is_failure) in [(false, false), (true, true), (false, true)] {
            let unreachable = Err(Failure::new(UNREACHABLE, ""));
            queues.record(unreachable, has_ready_worker, Timestamp::UNIX_EPOCH);
            assert_eq!(queues.availability.is_some(), is_failure);
        }
    }

    #[test]
    fn an_invalid_management_url_is_explained_without_its_password() {
        let mut plaintext = api("http://u:canary@rabbit:15672", "amqp://rabbit/chat");
        let failure = first_url(&plaintext).unwrap_err();
        assert!(failure.message.contains("without TLS"));
        plaintext.allows_plaintext = true;
        assert!(first_url(&plaintext).is_ok());
        for url in [
            "canary",
            "amqp://u:canary@rabbit",
            "https://u:1/canary@rabbit",
            "",
        ] {
            let failure = first_url(&api(url, "amqps://rabbit/chat")).unwrap_err();
            assert_eq!(failure.reason, "AddressInvalid");
            assert!(!failure.message.contains("canary"));
        }
    }

    async fn read_request(stream: &mut TcpStream) {
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap());
        }
    }

    /// Answers one request on each of two connections. Closes the first one when a second request
    /// arrives on it.
    async fn close_on_second_request(listener: TcpListener) {
        const RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n[]";
        let (mut first, _) = listener.accept().await.unwrap();
        read_request(&mut first).await;
        first.write_all(RESPONSE).await.unwrap();
        read_request(&mut first).await;
        drop(first);
        let (mut second, _) = listener.accept().await.unwrap();
        read_request(&mut second).await;
        second.write_all(RESPONSE).await.unwrap();
    }

    #[tokio::test]
    async fn a_host_that_refuses_connections_or_is_silent_is_passed_over() {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let [silent, working] = [&silent, &listener].map(|it| it.local_addr().unwrap());
        let url = format!("http://u:p@127.0.0.1:1,{silent},{working}");
        let mut api = api(&url, "amqp://rabbit/chat");
        api.allows_plaintext = true;
        tokio::spawn(close_on_second_request(listener));
        let client = ManagementClient::default();
        let sample = client.read_sample(&api, Timestamp::UNIX_EPOCH).await;
        assert_eq!(sample.err().map(|failure| failure.message), None);
    }

    #[tokio::test]
    async fn a_request_that_is_lost_with_its_connection_is_repeated() {
        // Fails if another test has installed a provider already, which is fine.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://u:p@{}", listener.local_addr().unwrap());
        let mut api = api(&url, "amqp://rabbit/chat");
        api.allows_plaintext = true;
        let server = tokio::spawn(close_on_second_request(listener));
        let client = ManagementClient::default();
        for _ in 0..2 {
            let result = client.read_sample(&api, Timestamp::UNIX_EPOCH).await;
            let reason = result.err().map(|failure| failure.reason);
            assert_ne!(reason.as_deref(), Some("ManagementUnreachable"));
        }
        server.await.unwrap();
    }
}
