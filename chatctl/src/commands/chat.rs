//! `chatctl chat`: chats of one application.

use super::{print_list, print_pages, random_idempotency_key};
use crate::args::{NewChatArguments, PageArguments};
use crate::client::{ApplicationClient, MaybeStored};
use crate::error::Result;
use crate::output::Output;
use crate::render;
use reqwest::StatusCode;
use serde_json::json;
use wire::NewChat;

pub(crate) async fn create(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: NewChatArguments,
) -> Result<()> {
    let NewChatArguments {
        name,
        metadata,
        chat_key: key,
        members,
        hide_members,
        retention_days,
    } = arguments;
    let new = NewChat {
        key,
        name,
        metadata,
        hide_members,
        retention_days,
        members,
    };
    let (number, response) = application
        .create_chat(&new, &random_idempotency_key())
        .await?;
    let note = if response.status == StatusCode::OK {
        " (it has this key already)"
    } else {
        ""
    };
    output.print(&response.body, |_| format!("chat {number}{note}"))
}

pub(crate) async fn list(
    application: &ApplicationClient<'_>,
    output: &Output,
    page: &PageArguments,
    recent: bool,
    key: Option<String>,
) -> Result<()> {
    let order = recent.then(|| ("order", "activity".to_owned()));
    if let Some(query) = key.map(|key| ("key", key)).or(order) {
        let limit = (!page.all).then_some(page.limit);
        return print_list(
            application,
            output,
            &["chats"],
            &[query],
            limit,
            render::chat_line,
        )
        .await;
    }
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
