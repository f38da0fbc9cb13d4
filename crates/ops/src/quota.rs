//! Quotas: before a request is accepted, what it adds is compared with what its application may
//! still store.
//!
//! This needs no look-up: the usage was read with the keys that authenticate the request, at most a
//! minute ago. It is as of the last fold, so an application can exceed its quota by what it sends
//! until both are repeated.

use crate::Ops;
use crate::state::after_commit;
use crate::take_number::NumberRequest;
use model::error::{Error, Result};
use model::{Application, Quota, TenantId, Usage, clock};

impl Ops {
    /// Sets all limits. They apply to the next request.
    pub async fn set_quota(&self, tenant: TenantId, quota: Quota) -> Result<Application> {
        let token = self.application(tenant).await?.token;
        let set = self
            .change_application(token, async move |store| {
                store.set_quota(tenant, quota, clock::now()).await
            })
            .await?;
        if set {
            after_commit(self.application(tenant)).await
        } else {
            Err(Error::NotFound)
        }
    }

    /// Refuses a request that would exceed the quota. A retry is not refused: it gets the result of
    /// the first request, which may have been accepted.
    pub(crate) async fn enforce_quota(&self, request: &NumberRequest) -> Result<()> {
        match self.check_quota(request.tenant, request.adds) {
            Err(_) if self.is_retry(request).await? => Ok(()),
            checked => checked,
        }
    }

    /// Fails if the application may not store as much more.
    pub(crate) fn check_quota(&self, tenant: TenantId, adds: Usage) -> Result<()> {
        let known = self.known.get(tenant);
        let Some(exceeded) = known.and_then(|known| exceeded(known.quota, known.used, adds)) else {
            return Ok(());
        };
        tracing::info!(app.id = tenant.app().get(), error = %exceeded, "the quota is exceeded");
        Err(exceeded)
    }
}

/// The error for the first limit that `adds` would exceed. Requests that add nothing exceed none,
/// so that an application can always delete.
fn exceeded(quota: Quota, used: Usage, adds: Usage) -> Option<Error> {
    let limits = [
        ("chats", quota.chats, used.chats, adds.chats),
        ("messages", quota.messages, used.messages, adds.messages),
        ("bytes", quota.bytes, used.bytes, adds.bytes),
    ];
    limits.into_iter().find_map(|(unit, limit, used, adds)| {
        let limit = limit.filter(|limit| adds > 0 && used + adds > *limit)?;
        Some(Error::QuotaExceeded { unit, limit, used })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_adds_more_than_is_left_exceeds_a_quota() {
        let usage = |messages, bytes| Usage {
            chats: 0,
            messages,
            bytes,
        };
        for (messages, bytes, used, adds, expected) in [
            (None, None, usage(1_000, 1_000), usage(1, 100), None),
            (Some(10), None, usage(9, 0), usage(1, 100), None),
            (Some(10), None, usage(10, 0), usage(1, 0), Some("messages")),
            // An edit adds no message.
            (Some(10), None, usage(11, 0), usage(0, 100), None),
            (None, Some(10), usage(5, 8), usage(1, 2), None),
            (None, Some(10), usage(5, 8), usage(1, 3), Some("bytes")),
            (None, Some(10), usage(5, 8), usage(0, 3), Some("bytes")),
            // A message with only a number, a delete, or an edit that makes a text shorter.
            (None, Some(10), usage(5, 11), usage(0, 0), None),
            (Some(0), Some(0), usage(0, 0), usage(1, 1), Some("messages")),
        ] {
            let quota = Quota {
                chats: None,
                messages,
                bytes,
            };
            let unit = exceeded(quota, used, adds).map(|error| match error {
                Error::QuotaExceeded { unit, .. } => unit,
                other => panic!("unexpected error: {other}"),
            });
            assert_eq!(unit, expected, "{quota:?}, {used:?}, {adds:?}");
        }
    }
}
