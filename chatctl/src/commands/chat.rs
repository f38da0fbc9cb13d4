//! `chatctl chat`: chats of one application.

use super::{print_pages, random_idempotency_key};
use crate::args::PageArguments;
use crate::client::{ApplicationClient, MaybeStored};
use crate::error::Result;
use crate::output::Output;
use crate::render;
use serde_json::json;
use wire::{Json, NewChat};

pub(crate) async fn create(
    application: &ApplicationClient<'_>,
    output: &Output,
    name: Option<String>,
    metadata: Option<Json>,
) -> Result<()> {
    let accepted = application
        .create_chat(
            &NewChat {
                name,
                metadata,
                ..NewChat::default()
            },
            &random_idempotency_key(),
        )
        .await?
        .body;
    output.print(&accepted, |_| format!("chat {}", accepted.number))
}

pub(crate) async fn list(
    application: &ApplicationClient<'_>,
    output: &Output,
    page: &PageArguments,
) -> Result<()> {
    let read = async |after, limit| application.chats(after, limit).await;
    print_pages(output, page, read, render::chat_line).await
}

pub(crate) async fn show(
    application: &ApplicationClient<'_>,
    output: &Output,
    chat: u64,
) -> Result<()> {
    match application.chat(chat).await? {
        MaybeStored::Stored(stored) => {
            output.print(&stored, |painter| render::chat(painter, &stored))
        }
        MaybeStored::Processing => output
            .print(&json!({ "number": chat, "status": "processing" }), |_| {
                format!("chat {chat} is accepted, but not stored yet")
            }),
    }
}

pub(crate) async fn delete(
    application: &ApplicationClient<'_>,
    output: &Output,
    chat: u64,
) -> Result<()> {
    let accepted = application.delete_chat(chat).await?;
    output.print(&accepted, |_| {
        format!("chat {chat} deleted; its messages are being removed")
    })
}
