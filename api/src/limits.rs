//! Counts requests against the rate limits, and writes the headers that say how many requests are
//! left (<https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/>).
//!
//! A request counts first against the limits of its client address. It counts against those of its
//! application, or of the user who sent it, only after authentication, so that a client cannot use
//! up the limit of another application or user.

use crate::auth_failures::refuse_unless_allowed;
use crate::context::{NamedVerdict, RequestContext};
use crate::error::HttpProblem;
use crate::state::ApiState;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::rates::{Rate, Rates, Verdict};
use model::{AppId, User, bucket_address, clock};
use std::fmt::Write;
use std::net::IpAddr;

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
