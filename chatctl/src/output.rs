//! Standard output of all commands except `export`: JSON Lines, or text for people.
//!
//! Text for people never passes a control character from the server to the terminal.

use crate::args::{Color, Settings};
use crate::error::{Error, Result};
use crate::render::{Painter, escape};
use serde::Serialize;
use std::io::{self, IsTerminal, Write};

pub(crate) struct Output {
    json: bool,
    painter: Painter,
    out: io::Stdout,
}

impl Output {
    pub(crate) fn new(settings: &Settings) -> Self {
        let out = io::stdout();
        let no_color = settings
            .no_color
            .as_deref()
            .is_some_and(|value| !value.is_empty());
        let color = match settings.color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => out.is_terminal() && !no_color,
        };
        Self {
            json: settings.json,
            painter: Painter::new(color),
            out,
        }
    }

    /// Prints each of `items` as a JSON line, or as the text that `text` returns.
    pub(crate) fn print_all<T: Serialize>(
        &self,
        items: &[T],
        text: impl Fn(&Painter, &T) -> String,
    ) -> Result<()> {
        for item in items {
            self.print(item, |painter| text(painter, item))?;
        }
        Ok(())
    }

    /// Prints `value` as a JSON line, or as the text that `text` returns.
    pub(crate) fn print<T: Serialize>(
        &self,
        value: &T,
        text: impl FnOnce(&Painter) -> String,
    ) -> Result<()> {
        if self.json {
            self.print_json(value)
        } else {
            self.print_line(&text(&self.painter))
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// Prints a note for people, unless the output is JSON. It goes to standard error, so that
    /// pipes do not receive it.
    pub(crate) fn print_note(&self, text: &str) {
        if !self.json {
            eprintln!("{text}");
        }
    }

    pub(crate) fn print_json<T: Serialize>(&self, value: &T) -> Result<()> {
        let text = serde_json::to_string(value).expect("the value has a JSON form");
        self.print_line(&text)
    }

    fn print_line(&self, text: &str) -> Result<()> {
        let mut out = self.out.lock();
        let result = writeln!(out, "{text}").and_then(|()| out.flush());
        result.map_err(|error| Error::io("standard output", error))
    }
}

/// Prints an error to standard error.
pub(crate) fn print_error(error: &Error, json: bool) {
    match error {
        Error::AlreadyPrinted | Error::OutputClosed => {}
        Error::Refused(refusal) if json => eprintln!("{}", refusal.to_json()),
        _ if json => eprintln!("{}", serde_json::json!({ "detail": error.to_string() })),
        _ => eprintln!("chatctl: {}", escape(&error.to_string())),
    }
}
