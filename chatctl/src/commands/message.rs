//! `chatctl send`, `list`, `show`, `edit` and `delete`: messages of one chat.

use super::{print_pages, random_idempotency_key};
use crate::args::{EditArguments, ListArguments, MessageArguments, SendArguments};
use crate::client::{ApplicationClient, MaybeStored};
use crate::error::{Error, Result};
use crate::output::Output;
use crate::render;
use serde_json::json;
use std::io::{self, Read};
use wire::{List, MessageEdit, MessageList, NewMessage};

pub(crate) async fn send(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: SendArguments,
) -> Result<()> {
    let SendArguments {
        chat,
        content,
        files,
        author,
        metadata,
        reply_to,
        created_at,
        idempotency_key,
    } = arguments;
    let content = content.map(text_or_stdin).transpose()?.unwrap_or_default();
    let mut ids = Vec::new();
    for path in files {
        let bytes = std::fs::read(&path)
            .map_err(|error| Error::io(format!("--file {}", path.display()), error))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let uploaded = application.upload(chat.number, &name, bytes).await;
        ids.push(
            uploaded
                .inspect_err(|_| output.print_note(&format!("{name:?} was not uploaded.")))?
                .id,
        );
    }
    let new = NewMessage {
        files: ids,
        author,
        metadata,
        reply_to,
        created_at,
        ..NewMessage::text(content)
    };
    let key = idempotency_key.unwrap_or_else(random_idempotency_key);
    let response = application.create_message(chat.number, &new, &key).await?;
    let note = if response.replayed {
        " (already sent with this idempotency key)"
    } else {
        ""
    };
    output.print(&response.body, |_| {
        format!("message {}{note}", response.body.number)
    })
}

pub(crate) async fn list(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: &ListArguments,
) -> Result<()> {
    let ListArguments {
        chat,
        page,
        before,
        reply_to,
    } = arguments;
    if let Some(before) = before {
        let messages = application
            .messages_before(chat.number, *before, page.limit)
            .await?;
        return output.print_all(&messages.data, render::message);
    }
    let read = async |after, limit| {
        let MessageList { data, next, .. } = match reply_to {
            Some(to) => application.replies(chat.number, *to, after, limit).await?,
            None => application.messages(chat.number, after, limit).await?,
        };
        Ok(List { data, next })
    };
    print_pages(output, page, read, render::message).await
}

pub(crate) async fn show(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: &MessageArguments,
) -> Result<()> {
    let MessageArguments { chat, number } = arguments;
    match application.message(chat.number, *number).await? {
        MaybeStored::Stored(stored) => {
            output.print(&stored, |painter| render::message(painter, &stored))
        }
        MaybeStored::Processing => output
            .print(&json!({ "number": number, "status": "processing" }), |_| {
                format!("message {number} is accepted, but not stored yet")
            }),
    }
}

pub(crate) async fn edit(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: EditArguments,
) -> Result<()> {
    let EditArguments {
        message: MessageArguments { chat, number },
        content,
        metadata,
    } = arguments;
    let content = content.map(text_or_stdin).transpose()?;
    let change = MessageEdit { content, metadata };
    let accepted = application
        .edit_message(chat.number, number, &change, &random_idempotency_key())
        .await?;
    output.print(&accepted, |_| format!("message {number} edited"))
}

pub(crate) async fn delete(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: &MessageArguments,
) -> Result<()> {
    let MessageArguments { chat, number } = arguments;
    let accepted = application.delete_message(chat.number, *number).await?;
    output.print(&accepted, |_| format!("message {number} deleted"))
}

/// Standard input must be shorter, in bytes. This is more than a message may contain; the server
/// checks the exact limit.
const STDIN_LIMIT: u64 = 256 * 1024;

/// Returns `text`, or for `-` the text from standard input without its last line end.
fn text_or_stdin(text: String) -> Result<String> {
    if text != "-" {
        return Ok(text);
    }
    let mut text = String::new();
    let mut input = io::stdin().lock().take(STDIN_LIMIT);
    let result = input.read_to_string(&mut text);
    // Check this first: the limit may have cut a character into pieces, which is an error in
    // `result`.
    if input.limit() == 0 {
        return Err(Error::Usage(
            "standard input has 256 KiB or more, which exceeds the limit of a message; send a shorter text"
                .into(),
        ));
    }
    result.map_err(|error| Error::io("standard input", error))?;
    if text.ends_with('\n') {
        text.pop();
        if text.ends_with('\r') {
            text.pop();
        }
    }
    Ok(text)
}
