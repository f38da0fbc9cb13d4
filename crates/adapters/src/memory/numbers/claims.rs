//! Recent requests with idempotency keys. The stored row decides what a key means; these records
//! are used until the row is stored, and for a while after.

use crate::memory::queue::PUBLISH_DEADLINE;
use model::error::Result;
use model::{AppId, Fingerprint, Millis, Number, State, Uid};
use parking_lot::Mutex;
use ports::{IdempotencyClaim, NumberGrant};
use std::collections::{HashMap, VecDeque};

/// The maximum number of claims. The oldest ones of an application that has many are removed
/// first. A retried create is then recognized by its row, and a retried edit is carried out again.
const MOST_CLAIMS: usize = 65_536;

#[derive(Default)]
pub(crate) struct Claims {
    by_uid: HashMap<Uid, Record>,
    /// None of them is empty.
    oldest_first: HashMap<AppId, VecDeque<Uid>>,
}

struct Record {
    fingerprint: Fingerprint,
    /// `None` while the number is being taken.
    number: Option<Number>,
    settled: bool,
    at: Millis,
}

enum Seen {
    Never,
    Before(NumberGrant),
}

/// Answers a repeated claim from its record. Otherwise takes the `next` number, if the scope is
/// live, and records it for the claim.
pub(crate) async fn grant(
    claims: &Mutex<Claims>,
    app: AppId,
    claim: Option<IdempotencyClaim>,
    existence: State,
    next: impl Future<Output = Result<Number>>,
) -> Result<NumberGrant> {
    if let Some(claim) = &claim
        && let Seen::Before(grant) = claims.lock().begin(app, claim)
    {
        return Ok(grant);
    }
    let grant = match existence {
        State::Deleted => Ok(NumberGrant::Gone),
        State::Live => next.await.map(NumberGrant::Given),
    };
    if let Some(claim) = &claim {
        match grant {
            Ok(NumberGrant::Given(number)) => claims.lock().given(claim.uid, number),
            _ => claims.lock().forget(app, claim.uid),
        }
    }
    grant
}

impl Claims {
    /// Records a claim. If there was one with this uid before, returns its result.
    fn begin(&mut self, app: AppId, claim: &IdempotencyClaim) -> Seen {
        let deadline_ms = i64::try_from(PUBLISH_DEADLINE.as_millis()).unwrap_or(i64::MAX);
        if let Some(record) = self.by_uid.get_mut(&claim.uid) {
            // The clock may have been set back.
            record.at = record.at.min(claim.now);
            let left_ms = record.at.get() + deadline_ms - claim.now.get();
            if record.fingerprint != claim.fingerprint {
                return Seen::Before(NumberGrant::Mismatch);
            }
            match record.number {
                Some(number) if record.settled => return Seen::Before(NumberGrant::Replay(number)),
                _ if left_ms > 0 => {
                    return Seen::Before(NumberGrant::InFlight {
                        retry_after_ms: left_ms.cast_unsigned(),
                    });
                }
                Some(number) => {
                    record.at = claim.now;
                    return Seen::Before(NumberGrant::Unsettled(number));
                }
                // Its request ended before it had a number.
                None => {}
            }
        } else {
            self.make_room(app);
            self.oldest_first
                .entry(app)
                .or_default()
                .push_back(claim.uid);
        }
        let record = Record {
            fingerprint: claim.fingerprint,
            number: None,
            settled: false,
            at: claim.now,
        };
        self.by_uid.insert(claim.uid, record);
        Seen::Never
    }

    fn given(&mut self, uid: Uid, number: Number) {
        if let Some(record) = self.by_uid.get_mut(&uid) {
            record.number = Some(number);
        }
    }

    pub(crate) fn settled(&mut self, uid: Uid, number: Number) {
        if let Some(record) = self.under(uid, number) {
            record.settled = true;
        }
    }

    pub(crate) fn has_number(&self, uid: Uid) -> bool {
        let record = self.by_uid.get(&uid);
        record.is_some_and(|record| record.number.is_some())
    }

    /// Treats the claim as if its deadline had passed.
    pub(crate) fn released(&mut self, uid: Uid, number: Number) {
        if let Some(record) = self.under(uid, number) {
            record.at = Millis::new(i64::MIN / 2);
        }
    }

    /// The record of a claim, unless it was removed and a repetition got another number.
    fn under(&mut self, uid: Uid, number: Number) -> Option<&mut Record> {
        let record = self.by_uid.get_mut(&uid);
        record.filter(|record| record.number == Some(number))
    }

    /// Removes a claim that has just begun.
    fn forget(&mut self, app: AppId, uid: Uid) {
        let own = self.oldest_first.get(&app);
        if let Some(place) = own.and_then(|own| own.iter().rposition(|kept| *kept == uid)) {
            self.remove(app, place);
        }
    }

    fn make_room(&mut self, app: AppId) {
        if self.by_uid.len() < MOST_CLAIMS {
            return;
        }
        let count = |app: &AppId| self.oldest_first.get(app).map_or(0, VecDeque::len);
        let has_many = count(&app) * self.oldest_first.len() >= MOST_CLAIMS;
        let largest = || self.oldest_first.keys().copied().max_by_key(count);
        if let Some(app) = has_many.then_some(app).or_else(largest) {
            self.remove(app, 0);
        }
    }

    fn remove(&mut self, app: AppId, place: usize) {
        let Some(own) = self.oldest_first.get_mut(&app) else {
            return;
        };
        if let Some(uid) = own.remove(place) {
            self.by_uid.remove(&uid);
        }
        if own.is_empty() {
            self.oldest_first.remove(&app);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(id: i64) -> AppId {
        AppId::from_stored(id)
    }

    fn claim(uid: u8, body: &[u8], now: i64) -> IdempotencyClaim {
        IdempotencyClaim {
            uid: Uid::from_digest([uid; 16]),
            fingerprint: Fingerprint::of(&[body]),
            now: Millis::new(now),
        }
    }

    #[test]
    fn a_claim_is_in_flight_then_unsettled_then_replayed() {
        let mut claims = Claims::default();
        let first = claim(1, b"a", 0);
        let number = Number::new(7).unwrap();
        assert!(matches!(claims.begin(app(1), &first), Seen::Never));
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"a", 1)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        claims.given(first.uid, number);
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"a", 1)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"b", 1)),
            Seen::Before(NumberGrant::Mismatch)
        ));
        let late = i64::try_from(PUBLISH_DEADLINE.as_millis()).unwrap();
        assert!(
            matches!(claims.begin(app(1), &claim(1, b"a", late)), Seen::Before(NumberGrant::Unsettled(n)) if n == number)
        );
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"a", late)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        claims.released(first.uid, number);
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"a", late)),
            Seen::Before(NumberGrant::Unsettled(n)) if n == number
        ));
        claims.settled(first.uid, number);
        assert!(
            matches!(claims.begin(app(1), &claim(1, b"a", late)), Seen::Before(NumberGrant::Replay(n)) if n == number)
        );
    }

    #[test]
    fn a_clock_that_is_set_back_does_not_keep_a_claim_in_flight() {
        let mut claims = Claims::default();
        claims.begin(app(1), &claim(1, b"a", 3_600_000));
        claims.begin(app(1), &claim(1, b"a", 0));
        assert!(matches!(
            claims.begin(app(1), &claim(1, b"a", 5_000)),
            Seen::Never
        ));
    }

    #[test]
    fn an_application_with_many_claims_loses_its_own() {
        let mut claims = Claims::default();
        let of_other = claim(255, b"", 0);
        claims.begin(app(2), &of_other);
        for n in 0..=MOST_CLAIMS as u128 {
            let uid = Uid::from_digest(n.to_be_bytes());
            claims.begin(
                app(1),
                &IdempotencyClaim {
                    uid,
                    ..claim(0, b"", 0)
                },
            );
        }
        assert_eq!(claims.by_uid.len(), MOST_CLAIMS);
        assert!(claims.by_uid.contains_key(&of_other.uid));
    }
}
