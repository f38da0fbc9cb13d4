//! Limits how often one client address may send wrong credentials, also without other limits.

use crate::error::HttpProblem;
use http::{HeaderMap, header};
use model::bucket_address;
use model::clock;
use model::rates::{Rate, Verdict, take};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use wire::ProblemType;

/// Wrong credentials per second and address. A burst can have twice as many.
const FAILURES_PER_SECOND: u32 = 20;
const MAX_ADDRESSES: usize = 10_000;
const MAX_CREDENTIALS: usize = 10_000;

/// Beyond the limit a credential is refused without looking it up, so that guessing costs the
/// client more than the server.
///
/// Credentials that were valid before are still looked up, because many clients can share an
/// address. Loopback addresses have no limit: they belong to a local proxy or to tests.
#[derive(Default)]
pub(crate) struct AuthFailures {
    state: Mutex<State>,
    hasher: RandomState,
}

#[derive(Default)]
struct State {
    /// The bucket of each address that has sent a wrong credential, see `model::rates`.
    buckets: HashMap<IpAddr, i64>,
    /// Hashes of credentials that were valid.
    known: HashSet<u64>,
}

impl AuthFailures {
    /// Returns the result of `authentication`, or `RateLimited` if the address has sent too many
    /// wrong credentials.
    pub(crate) async fn limit<T>(
        &self,
        client: IpAddr,
        headers: &HeaderMap,
        authentication: impl Future<Output = Result<T, HttpProblem>>,
    ) -> Result<T, HttpProblem> {
        let credential = headers.get(header::AUTHORIZATION);
        let client = bucket_address(client);
        let Some(credential) = credential.filter(|_| !client.is_loopback()) else {
            return authentication.await;
        };
        let credential = self.hasher.hash_one(credential.as_bytes());
        let rate = Rate::per_second(FAILURES_PER_SECOND).expect("the rate is valid");
        let is_known = {
            let state = self.state.lock();
            let is_known = state.known.contains(&credential);
            if let Some(bucket) = state.buckets.get(&client).filter(|_| !is_known) {
                refuse_unless_allowed(take(*bucket, rate, clock::now()).0, || {
                    format!(
                        "this client address has exceeded the limit of {FAILURES_PER_SECOND} wrong credentials per second"
                    )
                })?;
            }
            is_known
        };
        let result = authentication.await;
        match &result {
            Ok(_) if !is_known => {
                let known = &mut self.state.lock().known;
                if known.len() >= MAX_CREDENTIALS {
                    known.clear();
                }
                known.insert(credential);
            }
            Err(problem) if problem.problem_type == ProblemType::Unauthenticated => {
                let (now, buckets) = (clock::now(), &mut self.state.lock().buckets);
                if buckets.len() >= MAX_ADDRESSES {
                    buckets.retain(|_, bucket| *bucket > now.get() * 1_000);
                }
                let bucket = buckets.entry(client).or_default();
                *bucket = take(*bucket, rate, now).1;
            }
            _ => {}
        }
        result
    }
}

/// `exceeded` says who has exceeded which limit.
pub(crate) fn refuse_unless_allowed(
    verdict: Verdict,
    exceeded: impl FnOnce() -> String,
) -> Result<(), HttpProblem> {
    if verdict.allowed {
        return Ok(());
    }
    let problem = HttpProblem::new(
        ProblemType::RateLimited,
        format!(
            "{}; wait for the number of seconds in Retry-After",
            exceeded()
        ),
    );
    Err(problem.retry_after_s(verdict.retry_after_ms.div_ceil(1_000).max(1)))
}
