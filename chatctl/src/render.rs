//! Renders values as text for people. Pure.

use serde::Deserialize;
use std::fmt::Write;
use wire::{
    Application, Chat, Event, FoundMessage, InboxEntry, Json, Key, Member, Message, Profile,
    Reaction, Webhook, WebhookWithSecret,
};

/// Colours text, or leaves it as it is if colours are off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Painter {
    color: bool,
}

impl Painter {
    pub(crate) fn new(color: bool) -> Self {
        Self { color }
    }

    fn paint(self, code: &str, text: &str) -> String {
        if self.color {
            format!("\x1b[{code}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }

    fn faint(self, text: &str) -> String {
        self.paint("2", text)
    }

    fn bold(self, text: &str) -> String {
        self.paint("1", text)
    }

    /// Marks a word that matched: by color, or by asterisks if colours are off.
    fn matched(self, text: &str) -> String {
        if self.color {
            self.paint("1;33", text)
        } else {
            format!("*{text}*")
        }
    }
}

/// Makes untrusted text safe for a terminal: control characters, and those that change the
/// direction of the text after them, are written as `\u{..}`. Line feeds and tabs stay.
pub(crate) fn escape(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' | '\t' => safe.push(character),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                safe.extend(character.escape_unicode())
            }
            _ if character.is_control() => safe.extend(character.escape_unicode()),
            _ => safe.push(character),
        }
    }
    safe
}

/// Like `escape`, but also escapes line feeds and tabs, so that the result is one line.
fn escape_line(text: &str) -> String {
    escape(text).replace('\n', "\\n").replace('\t', "\\t")
}

pub(crate) fn application(painter: &Painter, application: &Application) -> String {
    let Application {
        token,
        name,
        chats_count,
        quota,
        used,
        rate_limit: rates,
        retention_days,
        created_at,
        updated_at: _,
    } = application;
    let limit = |limit: Option<u64>| {
        let limit = limit.map(|limit| format!(" of at most {limit}"));
        limit.unwrap_or_default()
    };
    let rates = [
        ("general", rates.general),
        ("create", rates.create),
        ("key", rates.key),
        ("users", rates.users),
    ];
    let line = |(name, rate): (_, Option<u64>)| Some(format!("\nrate     {name}={}/s", rate?));
    let rates: String = rates.into_iter().filter_map(line).collect();
    let retention = retention_days.map_or(String::new(), |days| {
        format!("\nkeeps    messages for {}", count(days.into(), "day"))
    });
    format!(
        "token    {}\nname     {}\nchats    {chats_count}{}\nmessages {}{}\nbytes    {}{}{rates}{retention}\ncreated  {}",
        painter.bold(&escape_line(token)),
        escape_line(name),
        limit(quota.chats),
        used.messages,
        limit(quota.messages),
        used.bytes,
        limit(quota.bytes),
        short_time(created_at)
    )
}

pub(crate) fn new_key(painter: &Painter, key: &str) -> String {
    let key = painter.bold(&escape_line(key));
    format!("key      {key}  (shown only this once)")
}

pub(crate) fn application_line(painter: &Painter, application: &Application) -> String {
    let Application {
        token,
        name,
        chats_count,
        created_at,
        ..
    } = application;
    format!(
        "{}  {}  {}",
        painter.bold(&escape_line(token)),
        escape_line(name),
        painter.faint(&format!(
            "{}, created {}",
            count(*chats_count, "chat"),
            short_time(created_at)
        ))
    )
}

pub(crate) fn key_line(painter: &Painter, key: &Key) -> String {
    let Key {
        id,
        access,
        created_at,
        expires_at,
        revoked_at,
    } = key;
    let state = match (revoked_at, expires_at) {
        (Some(time), _) => format!("revoked {}", short_time(time)),
        (None, Some(time)) => format!("expiry {}", short_time(time)),
        (None, None) => "no expiry".to_owned(),
    };
    let remarks = painter.faint(&format!("created {}", short_time(created_at)));
    format!(
        "{}  {}  {state}  {remarks}",
        painter.bold(&escape_line(id)),
        escape_line(access.as_str())
    )
}

pub(crate) fn chat_line(painter: &Painter, chat: &Chat) -> String {
    let Chat {
        number,
        name,
        messages_count,
        created_at,
        ..
    } = chat;
    format!(
        "{}  {}  {}",
        painter.bold(&format!("#{number}")),
        escape_line(
            name.as_deref()
                .or(chat.key.as_deref())
                .unwrap_or("(no name)")
        ),
        painter.faint(&format!(
            "{}, created {}",
            count(*messages_count, "message"),
            short_time(created_at)
        ))
    )
}

pub(crate) fn chat(painter: &Painter, chat: &Chat) -> String {
    let mut text = chat_line(painter, chat);
    if let Some(key) = &chat.key {
        push_indented(&mut text, &format!("key {}", escape_line(key)));
    }
    if let Some(days) = chat.retention_days {
        push_indented(
            &mut text,
            &format!("keeps messages for {}", count(days.into(), "day")),
        );
    }
    if let Some(metadata) = &chat.metadata {
        write!(text, "\n    {}", json(metadata)).expect("writing to a String cannot fail");
    }
    text
}

pub(crate) fn inbox_line(painter: &Painter, entry: &InboxEntry) -> String {
    let others = Some(entry.others.join(", ")).filter(|others| !others.is_empty());
    let name = entry.chat.name.clone().or(others);
    let (muted, active_at) = (
        if entry.muted { ", muted" } else { "" },
        short_time(&entry.chat.active_at),
    );
    format!(
        "{}  {}  {}",
        painter.bold(&format!("#{}", entry.chat.number)),
        escape_line(name.as_deref().unwrap_or("(no name)")),
        painter.faint(&format!(
            "{} unread{muted}, active {active_at}",
            unread_count(entry.unread)
        ))
    )
}

/// The server counts unread messages only up to a limit.
fn unread_count(unread: u64) -> String {
    if unread < model::InboxEntry::MAX_UNREAD {
        unread.to_string()
    } else {
        format!("at least {unread}")
    }
}

pub(crate) fn member_line(painter: &Painter, member: &Member) -> String {
    let name = member.name.as_ref().map(|name| format!("  {name}"));
    let muted = if member.muted == Some(true) {
        ", muted"
    } else {
        ""
    };
    let remarks = format!(
        "{}, read through #{}{muted}",
        member.role.as_str(),
        member.read_through
    );
    format!(
        "{}{}  {}",
        painter.bold(&escape_line(&member.user)),
        escape_line(&name.unwrap_or_default()),
        painter.faint(&escape_line(&remarks))
    )
}

pub(crate) fn profile_line(painter: &Painter, profile: &Profile) -> String {
    let Profile {
        user,
        name,
        image,
        metadata,
    } = profile;
    let fields = [
        name.as_deref(),
        image.as_deref(),
        metadata.as_ref().map(Json::as_str),
    ];
    let fields = fields.into_iter().flatten().map(escape_line);
    Vec::from_iter([painter.bold(&escape_line(user))].into_iter().chain(fields)).join("  ")
}

pub(crate) fn reaction_line(_: &Painter, reaction: &Reaction) -> String {
    escape_line(&format!("{}  {}", reaction.emoji, reaction.user))
}

pub(crate) fn webhook(painter: &Painter, webhook: &Webhook) -> String {
    let mut text = format!(
        "{}  {}",
        painter.bold(&escape_line(&webhook.id)),
        escape_line(&webhook.url)
    );
    let events = match (&webhook.events, webhook.unread_after_seconds) {
        (_, Some(seconds)) => format!("message.unread after {seconds} s"),
        (Some(names), None) => names.join(", "),
        (None, None) => "all changes".to_owned(),
    };
    let state = match (&webhook.last_error, &webhook.last_success_at) {
        (Some(error), _) => format!("failing: {error}"),
        (None, Some(time)) => format!("last accepted {}", short_time(time)),
        (None, None) => "nothing sent yet".to_owned(),
    };
    let disabled = if webhook.enabled { "" } else { "disabled; " };
    push_indented(
        &mut text,
        &escape_line(&format!("{events}; {disabled}{state}")),
    );
    text
}

pub(crate) fn webhook_with_secret(painter: &Painter, new: &WebhookWithSecret) -> String {
    let secret = painter.bold(&escape_line(&new.secret));
    format!(
        "{}\n    secret {secret}  (shown only this once)",
        webhook(painter, &new.webhook)
    )
}

pub(crate) fn message(painter: &Painter, message: &Message) -> String {
    let mut text = heading(painter, message, None);
    if !message.content.is_empty() {
        push_indented(&mut text, &escape(&message.content));
    }
    if let Some(metadata) = &message.metadata {
        push_indented(&mut text, &painter.faint(&json(metadata)));
    }
    for file in &message.files {
        let details = escape_line(&format!(
            "{}, {}, {}",
            file.media_type,
            count(file.size, "byte"),
            file.url
        ));
        push_indented(
            &mut text,
            &format!(
                "file {}  {}",
                escape_line(&file.name),
                painter.faint(&details)
            ),
        );
    }
    if !message.reactions.is_empty() {
        let counts = message
            .reactions
            .iter()
            .map(|it| format!("{} {}", it.emoji, it.count));
        push_indented(&mut text, &escape_line(&Vec::from_iter(counts).join("  ")));
    }
    text
}

pub(crate) fn found_message(painter: &Painter, found: &FoundMessage) -> String {
    let mut text = heading(painter, &found.message, Some(found.message.chat_number));
    let excerpt: String = spans(&found.highlight)
        .into_iter()
        .map(|span| {
            let piece = escape(&span.text);
            if span.matched {
                painter.matched(&piece)
            } else {
                piece
            }
        })
        .collect();
    push_indented(&mut text, &excerpt);
    text
}

/// What the data of an event of any kind is about.
#[derive(Default, Deserialize)]
pub(crate) struct EventSubject {
    /// `None` if it is a member or a reaction.
    pub(crate) number: Option<u64>,
    /// `None` if it is a chat.
    pub(crate) chat_number: Option<u64>,
    /// Only of a chat.
    name: Option<String>,
    user: Option<String>,
    /// Only of a reaction.
    message_number: Option<u64>,
    emoji: Option<String>,
}

pub(crate) fn event(painter: &Painter, event: &Event) -> String {
    let data = event.data.as_str();
    if let Ok(message) = serde_json::from_str::<Message>(data) {
        let chat = painter.bold(&format!("chat {} ", message.chat_number));
        return chat + &self::message(painter, &message);
    }
    let name = escape_line(&event.event);
    let EventSubject {
        number,
        chat_number,
        name: chat_name,
        user,
        message_number,
        emoji,
    } = serde_json::from_str(data).unwrap_or_default();
    let object = match (chat_number, number.or(message_number), user) {
        (Some(chat), Some(number), user) if emoji.is_some() => {
            let reaction = Vec::from_iter(emoji.into_iter().chain(user)).join(" ");
            format!("chat {chat} #{number} {}", escape_line(&reaction))
        }
        (Some(chat), Some(number), _) => format!("chat {chat} #{number}"),
        (Some(chat), None, Some(user)) => format!("chat {chat} {}", escape_line(&user)),
        (None, Some(chat), _) => match chat_name {
            Some(name) => format!("chat {chat} {}", escape_line(&name)),
            None => format!("chat {chat}"),
        },
        _ => escape_line(data),
    };
    format!("{}  {}", painter.bold(&object), painter.faint(&name))
}

fn heading(painter: &Painter, message: &Message, chat: Option<u64>) -> String {
    let Message {
        number,
        author,
        reply_to,
        replies_count,
        created_at,
        updated_at,
        rev,
        ..
    } = message;
    let place = chat.map_or_else(String::new, |chat| format!("chat {chat} "));
    let mut text = painter.bold(&format!("{place}#{number}"));
    if let Some(author) = author {
        write!(text, "  {}", escape_line(author)).expect("writing to a String cannot fail");
    }
    let mut remarks = short_time(created_at);
    if let Some(target) = reply_to {
        write!(remarks, ", reply to #{target}").expect("writing to a String cannot fail");
    }
    match replies_count {
        0 => {}
        1 => remarks += ", 1 reply",
        several => remarks += &format!(", {several} replies"),
    }
    if *rev > 0 {
        write!(remarks, ", edited {}", short_time(updated_at))
            .expect("writing to a String cannot fail");
    }
    text.push_str("  ");
    text.push_str(&painter.faint(&remarks));
    text
}

fn push_indented(text: &mut String, block: &str) {
    for line in block.split('\n') {
        text.push_str("\n    ");
        text.push_str(line);
    }
}

fn json(json: &Json) -> String {
    escape_line(json.as_str())
}

/// `1 chat`, `2 chats`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{ending}")
}

/// `2026-01-02T03:04:05.678Z` as `2026-01-02 03:04:05`; anything else as it is.
fn short_time(time: &str) -> String {
    match time.get(..19) {
        Some(seconds) if time.ends_with('Z') => escape_line(&seconds.replacen('T', " ", 1)),
        _ => escape_line(time),
    }
}

#[derive(Debug, PartialEq)]
struct Span {
    text: String,
    matched: bool,
}

/// Turns an excerpt with `<em>` and HTML entities into plain text, split where a match starts or
/// ends.
fn spans(highlight: &str) -> Vec<Span> {
    let mut spans = Vec::new();
    let mut rest = highlight;
    let mut matched = false;
    while !rest.is_empty() {
        let tag = if matched { "</em>" } else { "<em>" };
        let (text, after) = rest.split_once(tag).unwrap_or((rest, ""));
        if !text.is_empty() {
            spans.push(Span {
                text: unescape(text),
                matched,
            });
        }
        rest = after;
        matched = !matched;
    }
    spans
}

/// Decodes the entities of the five characters that HTML escapes. It does so in one pass, so
/// `&amp;lt;` becomes `&lt;`.
fn unescape(html: &str) -> String {
    const ENTITIES: [(&str, char); 7] = [
        ("&lt;", '<'),
        ("&gt;", '>'),
        ("&quot;", '"'),
        ("&#39;", '\''),
        ("&#x27;", '\''),
        ("&apos;", '\''),
        ("&amp;", '&'),
    ];
    let mut text = String::with_capacity(html.len());
    let mut rest = html;
    while let Some(at) = rest.find('&') {
        text.push_str(&rest[..at]);
        rest = &rest[at..];
        let known = ENTITIES.iter().find(|(entity, _)| rest.starts_with(entity));
        let (length, character) =
            known.map_or((1, '&'), |(entity, character)| (entity.len(), *character));
        text.push(character);
        rest = &rest[length..];
    }
    text.push_str(rest);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: Painter = Painter { color: false };

    fn hello(content: &str) -> Message {
        let json = r#"{"number":12,"id":"u","chat_number":3,"content":"","author":"Ada\u001b[31m",
            "reply_to":11,"rev":0,"created_at":"2026-01-02T03:04:05.678Z","updated_at":""}"#;
        Message {
            content: content.into(),
            ..serde_json::from_str(json).unwrap()
        }
    }

    fn found(highlight: &str) -> FoundMessage {
        FoundMessage {
            message: hello(""),
            message_number: 12,
            score: Some(1.0),
            highlight: highlight.into(),
        }
    }

    #[test]
    fn control_characters_from_the_server_do_not_reach_the_terminal() {
        let text = message(
            &PLAIN,
            &hello("one\u{1b}]0;title\u{7}\r\ntwo\u{9b}\u{202e}x"),
        );
        assert_eq!(
            text,
            "#12  Ada\\u{1b}[31m  2026-01-02 03:04:05, reply to #11\n    \
             one\\u{1b}]0;title\\u{7}\\u{d}\n    two\\u{9b}\\u{202e}x"
        );
    }

    #[test]
    fn a_message_without_text_is_shown_by_its_metadata() {
        let mut sent = hello("");
        sent.metadata = Some(serde_json::from_str(r#"{"image":7}"#).unwrap());
        assert!(message(&PLAIN, &sent).ends_with("reply to #11\n    {\"image\":7}"));
    }

    #[test]
    fn the_event_of_a_chat_shows_its_name() {
        for (data, expected) in [
            (
                r#"{"number":6,"name":"bil\nling"}"#,
                "chat 6 bil\\nling  chat.edited",
            ),
            (r#"{"number":6,"name":null}"#, "chat 6  chat.edited"),
        ] {
            let edited = Event {
                id: "1-a".to_owned(),
                event: "chat.edited".to_owned(),
                data: serde_json::from_str(data).unwrap(),
            };
            assert_eq!(event(&PLAIN, &edited), expected);
        }
    }

    #[test]
    fn emoji_and_right_to_left_words_are_not_escaped() {
        let text = "👩‍👩‍👧 שלום é\u{301}";
        assert_eq!(escape(text), text);
    }

    #[test]
    fn a_highlight_is_coloured_and_its_entities_are_decoded() {
        let hit = found("a &lt;b&gt; <em>R&amp;D</em> &amp;lt; &copy <em>x");
        let color = found_message(&Painter { color: true }, &hit);
        assert!(
            color.ends_with("a <b> \x1b[1;33mR&D\x1b[0m &lt; &copy \x1b[1;33mx\x1b[0m"),
            "{color:?}"
        );
        let plain = found_message(&PLAIN, &hit);
        assert!(plain.starts_with("chat 3 #12  "), "{plain:?}");
        assert!(plain.ends_with("a <b> *R&D* &lt; &copy *x*"), "{plain:?}");
    }

    #[test]
    fn an_escape_sequence_in_a_highlight_is_escaped() {
        let hit = found("<em>\u{1b}[2J</em>");
        assert!(found_message(&PLAIN, &hit).ends_with("*\\u{1b}[2J*"));
    }
}
