//! Counts requests against the rate limits, and writes the headers that say how many requests are
//! left (<https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/>).
//!
//! A request counts only after authentication, so that a client cannot use up the limit of another
//! one.

use crate::auth_failures::refuse_unless_allowed;
use crate::context::{NamedVerdict, RequestContext};
use crate::error::HttpProblem;
use crate::state::ApiState;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::rates::{Rate, Verdict};
use model::{UserId, clock};
use ops::Caller;
use std::fmt::Write;

const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
/// The names of rate limits that are treated specially.
const CREATE: &str = "create";
const USERS: &str = "users";

/// Counts a request of a user, or else of a key. Fails if a limit is exceeded. Without keys, all
/// requests for an application count like those of one key.
pub(crate) async fn count(
    api: &ApiState,
    context: &RequestContext,
    caller: &Caller,
    user: Option<UserId>,
) -> Result<(), HttpProblem> {
    let rates = caller.rate_limit.or(api.settings.rates);
    let app = caller.tenant.app().get();
    let Some(user) = user else {
        // An import that uses up the rate of its key must not stop logins.
        let name = if context.route.ends_with("/tokens") {
            "tokens"
        } else {
            "key"
        };
        let key = || {
            caller
                .key
                .map_or_else(|| format!("key:{app}"), |id| format!("key:{id}"))
        };
        return take(api, context, "this key", key, &[(name, rates.key)]).await;
    };
    let create = rates.create.filter(|_| context.method == Method::POST);
    let own = [("general", rates.general), (CREATE, create)];
    take(api, context, "this user", || format!("user:{user}"), &own).await?;
    // Afterwards, so that what one user is refused does not count for the others.
    let key = || format!("application:{app}");
    take(
        api,
        context,
        "this application",
        key,
        &[(USERS, rates.users)],
    )
    .await
}

async fn take(
    api: &ApiState,
    context: &RequestContext,
    sender: &str,
    key: impl FnOnce() -> String,
    rates: &[(&'static str, Option<Rate>)],
) -> Result<(), HttpProblem> {
    let rates = rates
        .iter()
        .filter_map(|(name, rate)| Some((*name, (*rate)?)));
    let rates: Vec<(&'static str, Rate)> = rates.collect();
    if rates.is_empty() {
        return Ok(());
    }
    let verdicts = api.limiter.take_each(&key(), &rates, clock::now()).await;
    for ((name, rate), verdict) in rates.into_iter().zip(verdicts) {
        // A user must not learn how busy the others are.
        if name != USERS || !verdict.allowed {
            context.record(|record| record.verdicts.push((name, verdict)));
        }
        refuse_unless_allowed(verdict, || {
            let per_second = rate.requests_per_second();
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
