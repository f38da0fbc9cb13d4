//! `chatctl watch`: shows every change of an application as it happens.
//!
//! It polls, and the server holds back each answer until there is an event. Unlike a stream, this
//! also works behind proxies that buffer responses, and a lost connection is retried like any other
//! request.

use crate::args::WatchArguments;
use crate::client::ApplicationClient;
use crate::error::Result;
use crate::output::Output;
use crate::render::{self, EventSubject};
use serde_json::json;
use wire::{Event, EventPage, Json};

pub(crate) async fn watch(
    application: &ApplicationClient<'_>,
    output: &Output,
    WatchArguments { chat, mut after }: WatchArguments,
) -> Result<()> {
    loop {
        let EventPage { data, next, reset } = application.events(after).await?;
        if reset {
            output.print_note("Some events were missed, because they are too old or were lost.");
            if output.is_json() {
                output.print_json(&Event {
                    id: next.clone(),
                    event: "reset".to_owned(),
                    data: Json::of(&json!({})),
                })?;
            }
        }
        let shown: Vec<Event> = data
            .into_iter()
            .filter(|event| chat.is_none_or(|chat| is_in_chat(event, chat)))
            .collect();
        output.print_all(&shown, render::event)?;
        after = Some(next);
    }
}

fn is_in_chat(event: &Event, chat: u64) -> bool {
    let subject = serde_json::from_str::<EventSubject>(event.data.as_str());
    subject.is_ok_and(|subject| subject.chat_number.or(subject.number) == Some(chat))
}
