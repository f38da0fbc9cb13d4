//! Rate limiting as one pure function, GCRA (the leaky bucket as a meter, ITU-T I.371 annex A), and
//! the setting that names the rates.
//!
//! The state of a bucket is one number, the *theoretical arrival time* (tat): the time at which the
//! bucket will be empty again. A `Limiter` stores this number. Times are arguments, and all
//! arithmetic is in whole microseconds, so that a script inside Redis computes the same.

use crate::Millis;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How fast a bucket drains and how much it holds: a rate, and a burst of twice that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rate {
    interval_us: i64,
    burst: i64,
}

/// The decision of a bucket about one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub allowed: bool,
    /// How many requests the bucket holds when empty.
    pub limit: u64,
    /// How many more requests would be allowed right now.
    pub remaining: u64,
    /// Milliseconds until the bucket is empty, if no more requests come.
    pub reset_ms: u64,
    /// Milliseconds until a retry is allowed; 0 when this request was allowed.
    pub retry_after_ms: u64,
}

impl Rate {
    pub const MAX_PER_SECOND: u32 = 100_000;
    /// How long a full bucket takes to drain, in seconds.
    pub const WINDOW_S: u32 = 2;

    /// `None` unless 1 to `MAX_PER_SECOND`.
    pub fn per_second(requests: u32) -> Option<Self> {
        let valid = (1..=Self::MAX_PER_SECOND).contains(&requests);
        valid.then(|| Self {
            interval_us: 1_000_000 / i64::from(requests),
            burst: 2 * i64::from(requests),
        })
    }

    /// The share of one of `replicas` processes that cannot share their buckets. At least one
    /// request always fits.
    pub fn shared_by(self, replicas: u32) -> Self {
        let replicas = i64::from(replicas.max(1));
        Self {
            interval_us: self.interval_us * replicas,
            burst: (self.burst / replicas).max(1),
        }
    }

    /// The argument of `per_second`.
    pub fn requests_per_second(self) -> u64 {
        self.burst() / u64::from(Self::WINDOW_S)
    }

    pub fn burst(self) -> u64 {
        self.burst.cast_unsigned()
    }

    pub fn interval_us(self) -> i64 {
        self.interval_us
    }

    fn capacity_us(self) -> i64 {
        self.interval_us * self.burst
    }
}

/// One request at `now` for a bucket whose tat is `tat_us` (0 for an unused bucket). Returns the
/// verdict and the new tat; a refused request leaves the bucket as it was.
pub fn take(tat_us: i64, rate: Rate, now: Millis) -> (Verdict, i64) {
    let now_us = now.get() * 1_000;
    // No request fills a bucket so far: the clock was set back.
    let is_from_future = tat_us - now_us > 2 * rate.capacity_us();
    let before = if is_from_future {
        now_us
    } else {
        tat_us.max(now_us)
    };
    let after = before + rate.interval_us;
    let allowed = after - now_us <= rate.capacity_us();
    let tat = if allowed { after } else { before };
    (Verdict::new(rate, allowed, tat - now_us), tat)
}

impl Verdict {
    /// `fill_us`: the time until the bucket is empty, after this request.
    pub fn new(rate: Rate, allowed: bool, fill_us: i64) -> Self {
        let free_us = rate.capacity_us() - fill_us;
        Self {
            allowed,
            limit: rate.burst(),
            remaining: (free_us.max(0) / rate.interval_us).cast_unsigned(),
            reset_ms: to_millis_rounded_up(fill_us),
            retry_after_ms: if allowed {
                0
            } else {
                to_millis_rounded_up(rate.interval_us - free_us)
            },
        }
    }
}

fn to_millis_rounded_up(us: i64) -> u64 {
    us.max(0).cast_unsigned().div_ceil(1_000)
}

/// The rates that `CHAT_RATE_LIMIT` sets, where `None` means no limit; or those of one application,
/// where it means the rate of the server. Stored as the text that `parse` reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Rates {
    /// All requests of one user.
    pub general: Option<Rate>,
    /// The requests of one user that create something.
    pub create: Option<Rate>,
    /// All requests with one key.
    pub key: Option<Rate>,
    /// The requests of all users of an application together.
    pub users: Option<Rate>,
}

impl fmt::Display for Rates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rates = *self;
        let parts = rates.by_name().into_iter().filter_map(|(name, rate)| {
            Some(format!("{name}={}/s", (*rate)?.requests_per_second()))
        });
        match parts.collect::<Vec<_>>().join(",").as_str() {
            "" => f.write_str("off"),
            text => f.write_str(text),
        }
    }
}

impl From<Rates> for String {
    fn from(rates: Rates) -> Self {
        rates.to_string()
    }
}

impl TryFrom<String> for Rates {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl Rates {
    pub const OFF: Self = Self {
        general: None,
        create: None,
        key: None,
        users: None,
    };

    /// These rates, and those of `others` where one is missing.
    #[must_use]
    pub fn or(self, others: Self) -> Self {
        Self {
            general: self.general.or(others.general),
            create: self.create.or(others.create),
            key: self.key.or(others.key),
            users: self.users.or(others.users),
        }
    }

    fn by_name(&mut self) -> [(&'static str, &mut Option<Rate>); 4] {
        [
            ("general", &mut self.general),
            ("create", &mut self.create),
            ("key", &mut self.key),
            ("users", &mut self.users),
        ]
    }

    /// `off`, or any parts of `general=100/s,create=50/s,key=5000/s,users=5000/s`. The error says
    /// what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text == "off" {
            return Ok(Self::OFF);
        }
        let mut rates = Self::OFF;
        for part in text.split(',') {
            let (name, value) = part
                .trim()
                .split_once('=')
                .ok_or_else(|| format!("'{part}' is not name=N/s"))?;
            let found = rates
                .by_name()
                .into_iter()
                .find(|(known, _)| *known == name);
            let (_, place) =
                found.ok_or_else(|| format!("'{name}' is not general, create, key or users"))?;
            let rate = value
                .strip_suffix("/s")
                .and_then(|number| number.parse().ok())
                .and_then(Rate::per_second);
            let rate = rate.ok_or_else(|| {
                format!(
                    "'{value}' is not a rate from 1/s to {}/s",
                    Rate::MAX_PER_SECOND
                )
            })?;
            if place.replace(rate).is_some() {
                return Err(format!("'{name}' is given twice"));
            }
        }
        Ok(rates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Millis = Millis::new(1_700_000_000_000);

    fn rate(requests: u32) -> Rate {
        Rate::per_second(requests).unwrap()
    }

    /// How many of `requests` at one moment are allowed, and the tat after them.
    fn allowed(mut tat: i64, rate: Rate, now: Millis, requests: u32) -> (u32, i64) {
        let mut allowed = 0;
        for _ in 0..requests {
            let (verdict, after) = take(tat, rate, now);
            tat = after;
            allowed += u32::from(verdict.allowed);
        }
        (allowed, tat)
    }

    #[test]
    fn an_unused_bucket_allows_a_burst_of_twice_the_rate() {
        assert_eq!(allowed(0, rate(50), START, 1_000).0, 100);
    }

    #[test]
    fn after_a_burst_exactly_the_rate_is_allowed() {
        let (_, mut tat) = allowed(0, rate(50), START, 1_000);
        let mut total = 0;
        for tick in 1..=1_000 {
            let (count, after) = allowed(tat, rate(50), START.plus(tick * 10), 5);
            tat = after;
            total += count;
        }
        assert_eq!(total, 500);
    }

    #[test]
    fn a_verdict_contains_the_remaining_requests_and_when_to_retry() {
        let (first, tat) = take(0, rate(2), START);
        assert_eq!(
            first,
            Verdict {
                allowed: true,
                limit: 4,
                remaining: 3,
                reset_ms: 500,
                retry_after_ms: 0
            }
        );
        let (_, tat) = allowed(tat, rate(2), START, 3);
        let (refused, same) = take(tat, rate(2), START.plus(100));
        assert_eq!(
            refused,
            Verdict {
                allowed: false,
                limit: 4,
                remaining: 0,
                reset_ms: 1_900,
                retry_after_ms: 400
            }
        );
        assert_eq!(same, tat);
        assert!(take(tat, rate(2), START.plus(500)).0.allowed);
    }

    #[test]
    fn a_clock_that_is_set_back_delays_requests_by_seconds_at_most() {
        let (_, tat) = allowed(0, rate(2), START, 4);
        let wait = |step_ms| take(tat, rate(2), START.plus(step_ms)).0.retry_after_ms;
        assert_eq!([0, -2_000, -3_600_000].map(wait), [500, 2_500, 0]);
    }

    #[test]
    fn replicas_share_a_rate_and_each_allows_at_least_one_request() {
        assert_eq!(allowed(0, rate(100).shared_by(4), START, 1_000).0, 50);
        assert_eq!(allowed(0, rate(1).shared_by(100), START, 1_000).0, 1);
    }

    #[test]
    fn rates_are_written_as_they_are_parsed() {
        for text in [
            "off",
            "create=3/s",
            "general=1/s,create=2/s,key=7/s,users=99999/s",
        ] {
            assert_eq!(Rates::parse(text).unwrap().to_string(), text);
        }
        let expected = Rates {
            key: Some(rate(5)),
            ..Rates::OFF
        };
        assert_eq!(Rates::parse("key=5/s"), Ok(expected));
    }

    #[test]
    fn an_invalid_rate_is_named_in_the_error() {
        for (text, word) in [
            ("", "name=N/s"),
            ("on", "name=N/s"),
            ("general=0/s", "'0/s'"),
            ("general=100", "'100'"),
            ("general=100/m", "'100/m'"),
            ("general=1000000/s", "100000/s"),
            ("general=1/s,general=2/s", "twice"),
            ("read=1/s", "'read'"),
        ] {
            assert!(Rates::parse(text).unwrap_err().contains(word), "{text}");
        }
    }
}
