//! Tells a client that sends wrong credentials too often to slow down, also without other limits.

use crate::error::HttpProblem;
use crate::recent::Recent;
use model::error::{Error, InvalidUserToken};
use model::rates::{Rate, Verdict, take};
use model::{bucket_address, clock};
use std::net::IpAddr;
use wire::ProblemType;

/// Wrong credentials per second and address. A burst can have twice as many.
const FAILURES_PER_SECOND: u32 = 20;

/// Many clients can share an address, so a valid credential is never refused. Loopback addresses
/// have no limit: they belong to a local proxy or to tests.
#[derive(Default)]
pub(crate) struct AuthFailures {
    /// See `model::rates`.
    buckets: Recent<i64>,
}

impl AuthFailures {
    /// The response to an authentication that has failed.
    pub(crate) fn refuse(&self, client: IpAddr, sent: Option<&str>, error: Error) -> HttpProblem {
        let signed_token = match &error {
            Error::Unauthenticated | Error::InvalidUserToken(InvalidUserToken::WrongSignature) => {
                None
            }
            // It has a bucket of its own, so that other users learn that their tokens have expired.
            Error::InvalidUserToken(_) => sent,
            _ => return error.into(),
        };
        let client = bucket_address(client);
        if client.is_loopback() {
            return error.into();
        }
        let rate = Rate::per_second(FAILURES_PER_SECOND).expect("the rate is valid");
        let verdict = self.buckets.update((client, signed_token), |bucket| {
            let (verdict, after) = take(bucket.unwrap_or(0), rate, clock::now());
            *bucket = Some(after);
            verdict
        });
        let limited = refuse_unless_allowed(verdict, || {
            format!(
                "this client address has exceeded the limit of {FAILURES_PER_SECOND} wrong credentials per second"
            )
        });
        limited.err().unwrap_or_else(|| error.into())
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
