//! Counts requests against the rate limits, and writes the headers that say how many requests are left
//! (<https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/>).
//!
//! A request counts first against the limits of its client address. It counts against those of its application, or of the user
//! who sent it, only after authentication, so that a client cannot use up the limit of another application or user.
//!
//! `AuthFailures` limits how often one address may send wrong credentials, also without other limits.

use crate::client_address::bucket_address;
use crate::error::HttpProblem;
use crate::middleware::RequestContext;
use crate::problem_type::ProblemType;
use crate::router::ApiState;
use chat::clock;
use chat::model::{AppId, User};
use chat::ops::limits::{Rate, Rates, Verdict, take};
use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use std::collections::{HashMap, HashSet};
use std::fmt::Write;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
/// The name of the rate limit that counts only POST requests.
const CREATE: &str = "create";

#[derive(Clone, Copy)]
pub(crate) enum RateLimitKey<'a> {
    Client(IpAddr),
    Application(AppId),
    User(AppId, &'a User),
}

impl RateLimitKey<'_> {
    fn sender(self) -> &'static str {
        match self {
            Self::Client(_) => "this client address",
            Self::Application(_) => "this application",
            Self::User(..) => "this user",
        }
    }

    fn text(self) -> String {
        match self {
            Self::Client(address) => format!("address:{}", bucket_address(address)),
            Self::Application(app) => format!("application:{}", app.get()),
            Self::User(app, user) => format!("user:{}:{}", app.get(), user.as_str()),
        }
    }
}

/// The verdict of a rate limit, with its name.
pub(crate) type NamedVerdict = (&'static str, Verdict);

/// Counts the request against the rate limits of `key`. Fails if one is exceeded.
pub(crate) async fn count(
    api: &ApiState,
    context: &RequestContext,
    key: RateLimitKey<'_>,
) -> Result<(), HttpProblem> {
    let Rates { general, create } = api.settings.rates;
    let create = create.filter(|_| context.method == Method::POST);
    let rates: Vec<(&'static str, Rate)> = [("general", general), (CREATE, create)]
        .into_iter()
        .filter_map(|(name, rate)| Some((name, rate?)))
        .collect();
    if rates.is_empty() {
        return Ok(());
    }
    let verdicts = api
        .limiter
        .take_each(&key.text(), &rates, clock::now())
        .await;
    for ((name, rate), verdict) in rates.into_iter().zip(verdicts) {
        context.record(|record| keep_strictest(&mut record.verdicts, (name, verdict)));
        refuse_unless_allowed(verdict, || {
            let (sender, per_second) = (key.sender(), rate.burst() / u64::from(Rate::WINDOW_S));
            let requests = if name == CREATE {
                "POST requests"
            } else {
                "requests"
            };
            format!(
                "{sender} has exceeded the rate limit '{name}' of {per_second} {requests} per second"
            )
        })?;
    }
    Ok(())
}

/// Adds a verdict, unless a stricter one of the same limit is known.
fn keep_strictest(known: &mut Vec<NamedVerdict>, (name, verdict): NamedVerdict) {
    match known.iter_mut().find(|(known, _)| *known == name) {
        None => known.push((name, verdict)),
        Some((_, known)) => {
            if (verdict.allowed, verdict.remaining) < (known.allowed, known.remaining) {
                *known = verdict;
            }
        }
    }
}

/// `exceeded` says who has exceeded which limit.
fn refuse_unless_allowed(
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

/// Writes how many requests each limit still allows. Without limits, no headers are written.
pub(crate) fn write_headers(verdicts: &[NamedVerdict], headers: &mut HeaderMap) {
    if verdicts.is_empty() {
        return;
    }
    let mut policy = String::with_capacity(64);
    let mut state = String::with_capacity(64);
    for (name, verdict) in verdicts {
        let comma = if policy.is_empty() { "" } else { ", " };
        let Verdict {
            limit,
            remaining,
            reset_ms,
            ..
        } = verdict;
        let reset_s = reset_ms.div_ceil(1_000);
        // Writing to a String cannot fail.
        let _ = write!(policy, "{comma}\"{name}\";q={limit};w={}", Rate::WINDOW_S);
        let _ = write!(state, "{comma}\"{name}\";r={remaining};t={reset_s}");
    }
    for (name, text) in [(RATE_LIMIT_POLICY, policy), (RATE_LIMIT, state)] {
        headers.insert(
            name,
            HeaderValue::try_from(text).expect("names and numbers are visible ASCII"),
        );
    }
}

/// Wrong credentials per second and address. A burst can have twice as many.
const FAILURES_PER_SECOND: u32 = 20;
const MAX_ADDRESSES: usize = 10_000;
const MAX_CREDENTIALS: usize = 10_000;

/// Limits how often one client address may send wrong credentials. Beyond the limit a credential is refused without
/// looking it up, so that guessing costs the client more than the server.
///
/// Credentials that were valid before are still looked up, because many clients can share an address. Loopback
/// addresses have no limit: they belong to a local proxy or to tests.
#[derive(Default)]
pub(crate) struct AuthFailures {
    state: Mutex<State>,
    hasher: RandomState,
}

#[derive(Default)]
struct State {
    /// The bucket of each address that has sent a wrong credential, see `chat::ops::limits`.
    buckets: HashMap<IpAddr, i64>,
    /// Hashes of credentials that were valid.
    known: HashSet<u64>,
}

impl AuthFailures {
    /// Returns the result of `authentication`, or `RateLimited` if the address has sent too many wrong credentials.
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
            let state = self.lock();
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
                let known = &mut self.lock().known;
                if known.len() >= MAX_CREDENTIALS {
                    known.clear();
                }
                known.insert(credential);
            }
            Err(problem) if problem.problem_type == ProblemType::Unauthenticated => {
                let (now, buckets) = (clock::now(), &mut self.lock().buckets);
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

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_in_one_ipv6_network_share_a_bucket() {
        let bucket = |text: &str| RateLimitKey::Client(text.parse().unwrap()).text();
        assert_eq!(bucket("2001:db8::1"), bucket("2001:db8::ffff:1"));
        assert_ne!(bucket("2001:db8::1"), bucket("2001:db8:0:1::1"));
        assert_eq!(bucket("::ffff:1.2.3.4"), bucket("1.2.3.4"));
    }

    #[test]
    fn headers_show_the_strictest_verdict_of_each_limit() {
        let verdict = |remaining| Verdict {
            allowed: true,
            limit: 20,
            remaining,
            reset_ms: 1_001,
            retry_after_ms: 0,
        };
        let mut verdicts = Vec::new();
        for remaining in [9, 4, 7] {
            keep_strictest(&mut verdicts, ("general", verdict(remaining)));
        }
        keep_strictest(&mut verdicts, ("create", verdict(1)));
        let mut headers = HeaderMap::new();
        write_headers(&verdicts, &mut headers);
        assert_eq!(
            headers[RATE_LIMIT_POLICY],
            "\"general\";q=20;w=2, \"create\";q=20;w=2"
        );
        assert_eq!(
            headers[RATE_LIMIT],
            "\"general\";r=4;t=2, \"create\";r=1;t=2"
        );
    }
}
