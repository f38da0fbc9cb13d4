//! `chatctl tail`: shows the newest messages and, with `-f`, waits for more.
//!
//! With `-f`, a message is shown only when every lower number is stored or a known gap. So a
//! message that is stored late (12 after 13) is never skipped.

use crate::args::TailArguments;
use crate::client::ApplicationClient;
use crate::error::Result;
use crate::output::Output;
use crate::render;
use model::Number;
use std::time::Duration;
use tokio::time::sleep;
use wire::MessageList;

const PAGE: u64 = 200;

pub(crate) async fn tail(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: &TailArguments,
) -> Result<()> {
    let TailArguments {
        chat,
        follow,
        lines,
        interval,
    } = arguments;
    let newest = application
        .messages_before(chat.number, Number::MAX.get(), (*lines).max(1))
        .await?;
    if !follow {
        let skipped = if *lines == 0 { newest.data.len() } else { 0 };
        return output.print_all(&newest.data[skipped..], render::message);
    }
    // The newest messages are requested again, now only up to the first number that may still be
    // stored.
    let mut cursor = match (newest.data.first(), lines) {
        (Some(message), 0) => message.number,
        (Some(message), _) => message.number - 1,
        (None, _) => 0,
    };
    loop {
        let page = application.messages(chat.number, cursor, PAGE).await?;
        let complete_through = complete_through(&page, cursor);
        let shown = page
            .data
            .partition_point(|message| message.number <= complete_through);
        output.print_all(&page.data[..shown], render::message)?;
        let has_advanced = complete_through > cursor;
        cursor = complete_through;
        if !(has_advanced && page.next.is_some()) {
            sleep(Duration::from_millis(*interval)).await;
        }
    }
}

/// The number up to which a page is complete: it contains every message up to there, and no others
/// can be stored later. At least `after`.
pub(super) fn complete_through(page: &MessageList, after: u64) -> u64 {
    let through = page.complete_through;
    page.next
        .map_or(through, |next| through.min(next))
        .max(after)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use wire::Users;

    fn page(next: Option<u64>, complete_through: u64) -> MessageList {
        MessageList {
            users: Users::default(),
            my_reactions: BTreeMap::new(),
            data: vec![],
            next,
            complete_through,
        }
    }

    #[test]
    fn a_cursor_stops_before_a_number_that_may_still_be_stored() {
        assert_eq!(complete_through(&page(None, 11), 10), 11);
        assert_eq!(complete_through(&page(Some(30), 11), 10), 11);
    }

    #[test]
    fn a_cursor_never_passes_the_end_of_its_page_and_never_moves_back() {
        assert_eq!(complete_through(&page(Some(12), 99), 10), 12);
        assert_eq!(complete_through(&page(None, 7), 10), 10);
        assert_eq!(complete_through(&page(None, 0), 10), 10);
    }
}
