//! `chatctl import`: sends the lines of an input to the server, many chats in parallel.
//!
//! A refused line is reported, and the import continues. If the server is unavailable for longer
//! than a request is retried, the import ends. Running the same command again continues it.

use crate::args::ImportArguments;
use crate::client::ApplicationClient;
use crate::error::{Error, Result};
use crate::import::input::Input;
use crate::import::item::{InputLine, Item, Place};
use crate::import::keys::ImportKeys;
use crate::import::report::Report;
use crate::import::scheduler::{OutgoingAddition, OutgoingMessage, QueueId, Scheduler, Step};
use crate::import::write::{
    WrittenChat, WrittenMessage, write_addition, write_chat, write_message,
};
use crate::output::{Output, print_error};
use futures::StreamExt;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::FuturesUnordered;
use std::io;
use std::path::Path;
use tokio::sync::mpsc;

pub(crate) async fn import(
    application: &ApplicationClient<'_>,
    output: &Output,
    arguments: ImportArguments,
) -> Result<()> {
    let ImportArguments {
        file,
        files,
        import_id,
        parallel,
    } = arguments;
    let folder = files.unwrap_or_else(|| format!("{file}.files").into());
    let input = Input::open(&file)?;
    // Checked first, so that a wrong token or key causes one error and not one for each line.
    application.show().await?;
    let mut import = Import {
        application,
        folder: &folder,
        keys: import_id.map(ImportKeys::new),
        scheduler: Scheduler::new(),
        report: Report::new(input.length, output.is_json()),
        requests: FuturesUnordered::new(),
        lines_in_flight: 0,
        parallel: usize::from(parallel),
        is_creating_chat: false,
    };
    let result = tokio::select! {
        result = import.run(input.read(), &file) => result,
        _ = tokio::signal::ctrl_c() => Err(Error::Incomplete("interrupted".into())),
    };
    import.report.finish(output)?;
    match result {
        Err(error) => {
            print_error(&error, output.is_json());
            output.print_note(
                "The import is not complete; run the same command again to continue it.",
            );
            Err(Error::AlreadyPrinted)
        }
        Ok(()) if import.report.counts.refused > 0 => {
            if let Some(keys) = &import.keys {
                let id = keys.import_id();
                output.print_note(&format!(
                    "After correcting the refused lines, import the file again with --import-id {id}: this adds only \
                     the corrected lines."
                ));
            }
            Err(Error::AlreadyPrinted)
        }
        Ok(()) => Ok(()),
    }
}

struct Import<'a> {
    application: &'a ApplicationClient<'a>,
    /// Has the files of messages.
    folder: &'a Path,
    /// Set by the input, unless the import was given an id.
    keys: Option<ImportKeys>,
    scheduler: Scheduler,
    report: Report,
    requests: FuturesUnordered<BoxFuture<'a, FinishedRequest>>,
    /// How many of the `requests` create no chat.
    lines_in_flight: usize,
    /// Maximum of `lines_in_flight`.
    parallel: usize,
    is_creating_chat: bool,
}

enum FinishedRequest {
    Chat(QueueId, Result<WrittenChat>),
    Addition(Box<OutgoingAddition>, Result<()>),
    Message(Box<OutgoingMessage>, Result<WrittenMessage>),
}

impl Import<'_> {
    async fn run(&mut self, mut items: mpsc::Receiver<io::Result<Item>>, file: &str) -> Result<()> {
        let mut at_end = false;
        loop {
            self.start_requests();
            tokio::select! {
                item = items.recv(), if !at_end && self.scheduler.has_room() => match item {
                    Some(item) => self.add(item.map_err(|error| Error::io(file, error))?),
                    None => at_end = true,
                },
                Some(finished) = self.requests.next(), if !self.requests.is_empty() => self.handle_result(finished)?,
                else => return Ok(()),
            }
        }
    }

    fn keys(&self) -> &ImportKeys {
        self.keys
            .as_ref()
            .expect("a line was read before anything is sent")
    }

    fn add(&mut self, item: Item) {
        match item {
            Item::Identity(content) => self.set_keys(&content),
            Item::Line(line) => self.add_line(line),
            Item::LeftOut { place, what } => self.report.change(place, what),
        }
    }

    fn set_keys(&mut self, content: &[u8]) {
        self.keys
            .get_or_insert_with(|| ImportKeys::of_content(content));
    }

    fn add_line(&mut self, line: InputLine) {
        let InputLine { place, bytes, text } = line;
        if text.as_ref().is_ok_and(|text| text.trim_ascii().is_empty()) {
            return self.report.advance(bytes);
        }
        self.report.counts.lines += 1;
        let added = text.and_then(|text| {
            self.set_keys(&text);
            self.scheduler.add(place.clone(), bytes, text)
        });
        if let Err(reason) = added {
            self.report.refuse(&place, bytes, &reason);
        }
    }

    /// Starts all requests that can start now: at most one that creates a chat, and up to
    /// `parallel` that create messages.
    fn start_requests(&mut self) {
        if !self.is_creating_chat
            && let Some((queue, chat, new)) = self.scheduler.next_chat()
        {
            self.is_creating_chat = true;
            let (application, key) = (self.application, self.keys().chat(&chat));
            let request = async move { write_chat(application, new, &key).await };
            self.requests.push(
                request
                    .map(move |result| FinishedRequest::Chat(queue, result))
                    .boxed(),
            );
        }
        while self.lines_in_flight < self.parallel
            && let Some(step) = self.scheduler.next_step()
        {
            match step {
                Step::Send(message) => self.send(message),
                Step::Add(addition) => self.send_addition(addition),
                Step::Refuse {
                    place,
                    bytes,
                    reason,
                } => self.report.refuse(&place, bytes, &reason),
                Step::Skip { bytes } => self.report.advance(bytes),
            }
        }
    }

    fn send(&mut self, outgoing: OutgoingMessage) {
        self.lines_in_flight += 1;
        let (application, folder, keys) = (self.application, self.folder, self.keys().clone());
        let request = async move {
            let result = write_message(application, &keys, folder, &outgoing).await;
            FinishedRequest::Message(Box::new(outgoing), result)
        };
        self.requests.push(request.boxed());
    }

    fn send_addition(&mut self, outgoing: OutgoingAddition) {
        self.lines_in_flight += 1;
        let application = self.application;
        let request = async move {
            let result =
                write_addition(application, outgoing.chat_number, &outgoing.addition).await;
            FinishedRequest::Addition(Box::new(outgoing), result)
        };
        self.requests.push(request.boxed());
    }

    fn handle_result(&mut self, finished: FinishedRequest) -> Result<()> {
        match finished {
            FinishedRequest::Chat(queue, result) => {
                self.is_creating_chat = false;
                let result = separate_refusal(result)?;
                if let Ok(chat) = &result {
                    if let Some(key) = &chat.taken_key {
                        let place = Place::file(&format!("the new chat {}", chat.number));
                        self.report.change(
                            place,
                            format!("has no key, because another chat has '{key}'"),
                        );
                    }
                    let counts = &mut self.report.counts;
                    *(if chat.already_there {
                        &mut counts.chats_already_there
                    } else {
                        &mut counts.chats_created
                    }) += 1;
                }
                self.scheduler
                    .chat_finished(queue, result.map(|chat| chat.number));
            }
            FinishedRequest::Addition(outgoing, result) => {
                self.lines_in_flight -= 1;
                match separate_refusal(result)? {
                    Ok(()) => self.report.count(&outgoing.addition, outgoing.bytes),
                    Err(reason) => self.report.refuse(&outgoing.place, outgoing.bytes, &reason),
                }
                self.scheduler.line_finished(outgoing.queue, None, None);
            }
            FinishedRequest::Message(outgoing, result) => {
                self.lines_in_flight -= 1;
                let OutgoingMessage {
                    queue,
                    place,
                    bytes,
                    message,
                    ..
                } = *outgoing;
                let new_number = match separate_refusal(result)? {
                    Ok(written) => {
                        let counts = &mut self.report.counts;
                        *(if written.already_there {
                            &mut counts.already_there
                        } else {
                            &mut counts.imported
                        }) += 1;
                        for change in written.changes {
                            self.report.change(place.clone(), change);
                        }
                        self.report.advance(bytes);
                        Some(written.number)
                    }
                    Err(reason) => {
                        self.report.refuse(&place, bytes, &reason);
                        None
                    }
                };
                self.scheduler
                    .line_finished(queue, message.number, new_number);
            }
        }
        Ok(())
    }
}

/// Separates errors of a single line (inner `Err`) from those that end the import (outer `Err`).
fn separate_refusal<T>(result: Result<T>) -> Result<Result<T, String>> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(Error::Refused(refusal)) if refusal.is_caused_by_content() => {
            Ok(Err(refusal.to_string()))
        }
        Err(error) => Err(error),
    }
}
