//! What a webhook gets next.

use crate::live::EventPage;
use model::{EventId, Millis};
use wire::WebhookPayloadKind;

pub(super) enum Next {
    Send {
        kind: WebhookPayloadKind,
        page: EventPage,
        /// `WebhookState::last` and `sent_through` once the receiver has accepted it.
        progress: (EventId, u64),
    },
    /// Nothing before this time.
    Wait(Millis),
}
