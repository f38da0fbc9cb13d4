//! The load generator.
//!
//! It runs on its own thread and needs about a tenth of the processor time of the measured server.
//! Rate and latency include only responses that arrive within the measured time.

use crate::connection::Connection;
use crate::results::Results;
use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// How much longer than planned a run may take before it fails.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Prepared requests, used in turn. Cheap to clone.
pub(crate) type Requests = Arc<Vec<Vec<u8>>>;

#[derive(Clone)]
pub(crate) struct Load {
    pub(crate) address: SocketAddr,
    pub(crate) connections: usize,
    pub(crate) requests: Requests,
    /// The expected status of every response. `None`: any that means success.
    pub(crate) status: Option<u16>,
    pub(crate) until: Until,
    pub(crate) model: LoadModel,
}

/// When a connection sends its next request.
#[derive(Clone, Copy)]
pub(crate) enum LoadModel {
    /// As soon as its last request is answered.
    Closed,
    /// At fixed times: all connections together send this number of requests per second. Latency is
    /// measured from the planned time of a request, even if it is sent later.
    Open(f64),
}

impl LoadModel {
    /// When to send request number `index`. `None`: immediately.
    pub(crate) fn planned_time(self, index: usize, start: Instant) -> Option<Instant> {
        match self {
            Self::Closed => None,
            Self::Open(per_second) => {
                Some(start + Duration::from_secs_f64(index as f64 / per_second))
            }
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum Until {
    /// Measures for the time `measured`, after a warm-up that does not count.
    Time {
        warm_up: Duration,
        measured: Duration,
    },
    /// This many requests, all of them measured.
    Count(usize),
}

pub(crate) struct Measurement {
    /// When the first request was sent.
    pub(crate) start: Instant,
    /// The number of all responses, including those of the warm-up.
    pub(crate) responses: u64,
    /// Responses per second in the measured time.
    rate: f64,
    /// Latencies of the responses in the measured time, ascending.
    latencies: Vec<Duration>,
}

impl Measurement {
    /// `latencies` are those of the responses within the measured time.
    pub(crate) fn new(
        start: Instant,
        responses: u64,
        mut latencies: Vec<Duration>,
        measured: Duration,
    ) -> Self {
        latencies.sort_unstable();
        Self {
            start,
            responses,
            rate: latencies.len() as f64 / measured.as_secs_f64(),
            latencies,
        }
    }

    /// Adds the rate and the latencies to the results.
    pub(crate) fn record(&self, name: &str, results: &mut Results) {
        results.add(&format!("{name} rate"), "1/s", self.rate);
        results.add(&format!("{name} p50"), "ms", self.latency_ms(0.5));
        results.add(&format!("{name} p99"), "ms", self.latency_ms(0.99));
    }

    /// A percentile of the latencies, in milliseconds. 0.99 is p99.
    fn latency_ms(&self, percentile: f64) -> f64 {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a fraction of the length is a valid index"
        )]
        let index = (self.latencies.len() as f64 * percentile) as usize;
        let latency = self.latencies.get(index).or(self.latencies.last());
        latency.map_or(f64::NAN, |latency| latency.as_secs_f64() * 1_000.0)
    }
}

/// Generates the load. Returns at its end.
pub(crate) async fn run(load: Load) -> Result<Measurement> {
    on_own_thread(move || generate(load)).await
}

/// Runs clients on one thread of their own, so that they take little time from the server.
pub(crate) async fn on_own_thread<T: Send + 'static, F>(
    clients: impl FnOnce() -> F + Send + 'static,
) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let run = move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(clients())
    };
    tokio::task::spawn_blocking(run).await?
}

pub(crate) async fn generate(load: Load) -> Result<Measurement> {
    let Load {
        address,
        connections,
        requests,
        status,
        until,
        model,
    } = load;
    let opening = (0..connections).map(|_| Connection::open(address));
    let opened = try_join_all(opening).await?;
    let start = Instant::now();
    let (from, to, max) = match until {
        Until::Time { warm_up, measured } => {
            let from = start + warm_up;
            (from, Some(from + measured), usize::MAX)
        }
        Until::Count(max) => (start, None, max),
    };
    let next_index = Arc::new(AtomicUsize::new(0));
    let clients = opened.into_iter().map(|mut connection| {
        let (requests, next_index) = (requests.clone(), next_index.clone());
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            loop {
                let index = next_index.fetch_add(1, Ordering::Relaxed);
                let sent = match model.planned_time(index, start) {
                    None => Instant::now(),
                    Some(time) => {
                        tokio::time::sleep_until(time.into()).await;
                        time
                    }
                };
                if index >= max || to.is_some_and(|to| sent >= to) {
                    return Ok::<_, anyhow::Error>(latencies);
                }
                let request = &requests[index % requests.len()];
                let (got, body) = connection.exchange(request).await?;
                let is_expected = status.map_or(got < 300, |status| got == status);
                ensure!(is_expected, "got {got}: {}", String::from_utf8_lossy(body));
                let answered = Instant::now();
                latencies.push((answered, answered - sent));
            }
        })
    });
    let planned = to.map_or(TIMEOUT, |to| to - start);
    let ended = tokio::time::timeout(planned + TIMEOUT, try_join_all(clients)).await;
    let ended = ended.context("the server stopped answering")??;
    let measured = to.unwrap_or_else(Instant::now) - from;

    let mut responses = 0;
    let mut latencies = Vec::new();
    for client in ended {
        for (answered, latency) in client? {
            responses += 1;
            if answered >= from && to.is_none_or(|to| answered <= to) {
                latencies.push(latency);
            }
        }
    }
    Ok(Measurement::new(start, responses, latencies, measured))
}
