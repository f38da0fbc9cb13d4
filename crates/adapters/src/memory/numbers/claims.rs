//! Recent requests with idempotency keys. The stored row decides what a key means; these records
//! are used until the row is stored, and for a while after.

use crate::memory::queue::PUBLISH_DEADLINE;
use model::error::Result;
use model::{Fingerprint, Millis, Number, State, Uid};
use parking_lot::Mutex;
use ports::{IdempotencyClaim, NumberGrant};
use std::collections::{HashMap, VecDeque};

/// The maximum number of claims; the oldest are removed first. A retried create is then recognized
/// by its row, and a retried edit is carried out again, which changes nothing.
const MOST_CLAIMS: usize = 65_536;

#[derive(Default)]
pub(crate) struct Claims {
    by_uid: HashMap<Uid, Record>,
    oldest_first: VecDeque<Uid>,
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
    claim: Option<IdempotencyClaim>,
    existence: State,
    next: impl Future<Output = Result<Number>>,
) -> Result<NumberGrant> {
    if let Some(claim) = &claim
        && let Seen::Before(grant) = claims.lock().begin(claim)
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
            _ => claims.lock().forget(claim.uid),
        }
    }
    grant
}

impl Claims {
    /// Records a claim. If there was one with this uid before, returns its result.
    fn begin(&mut self, claim: &IdempotencyClaim) -> Seen {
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
            self.make_room();
            self.oldest_first.push_back(claim.uid);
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

    fn forget(&mut self, uid: Uid) {
        self.by_uid.remove(&uid);
        self.oldest_first.retain(|kept| *kept != uid);
    }

    fn make_room(&mut self) {
        while self.oldest_first.len() >= MOST_CLAIMS {
            if let Some(oldest) = self.oldest_first.pop_front() {
                self.by_uid.remove(&oldest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert!(matches!(claims.begin(&first), Seen::Never));
        assert!(matches!(
            claims.begin(&claim(1, b"a", 1)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        claims.given(first.uid, number);
        assert!(matches!(
            claims.begin(&claim(1, b"a", 1)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        assert!(matches!(
            claims.begin(&claim(1, b"b", 1)),
            Seen::Before(NumberGrant::Mismatch)
        ));
        let late = i64::try_from(PUBLISH_DEADLINE.as_millis()).unwrap();
        assert!(
            matches!(claims.begin(&claim(1, b"a", late)), Seen::Before(NumberGrant::Unsettled(n)) if n == number)
        );
        assert!(matches!(
            claims.begin(&claim(1, b"a", late)),
            Seen::Before(NumberGrant::InFlight { .. })
        ));
        claims.released(first.uid, number);
        assert!(matches!(
            claims.begin(&claim(1, b"a", late)),
            Seen::Before(NumberGrant::Unsettled(n)) if n == number
        ));
        claims.settled(first.uid, number);
        assert!(
            matches!(claims.begin(&claim(1, b"a", late)), Seen::Before(NumberGrant::Replay(n)) if n == number)
        );
    }

    #[test]
    fn a_clock_that_is_set_back_does_not_keep_a_claim_in_flight() {
        let mut claims = Claims::default();
        claims.begin(&claim(1, b"a", 3_600_000));
        claims.begin(&claim(1, b"a", 0));
        assert!(matches!(claims.begin(&claim(1, b"a", 5_000)), Seen::Never));
    }

    #[test]
    fn the_oldest_claims_make_room() {
        let mut claims = Claims::default();
        for n in 0..=MOST_CLAIMS as u128 {
            let uid = Uid::from_digest(n.to_be_bytes());
            claims.begin(&IdempotencyClaim {
                uid,
                ..claim(0, b"", 0)
            });
        }
        assert_eq!(claims.by_uid.len(), MOST_CLAIMS);
    }
}
