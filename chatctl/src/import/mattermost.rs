//! Reads a bulk export of Mattermost: JSON Lines of teams, channels, users and posts; the replies
//! to a post are part of its line.
//!
//! Posts are sorted by random ids, so the file is read several times: first to find the order of
//! the posts, then once for each part of them that fits into memory. What ChatSystem has no field
//! for, such as reactions and the names of attachments, becomes metadata.

use super::archive::Archive;
use super::convert::{
    ForeignMessage, attachments_text, chat_number, first_name, into_fields, send_chat,
};
use super::item::{Item, Place, Sink, too_long};
use super::line::without_line_number;
use super::lines::Lines;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Read};
use std::ops::Range;

/// A post has one line together with all its replies.
const LONGEST_LINE: usize = 64 << 20;
/// How much of the file is in memory at once, in bytes.
const PART: usize = 32 << 20;

/// How much of a file shows its format, in bytes.
pub(super) const START: u64 = 1 << 16;

/// Fields of a post that are imported otherwise.
const OTHER_FIELDS: [&str; 7] = [
    "channel",
    "channel_members",
    "create_at",
    "message",
    "replies",
    "team",
    "user",
];

/// Whether a file that starts like this is a bulk export.
pub(super) fn is_start(text: &[u8]) -> bool {
    let line = text.split(|&byte| byte == b'\n').next();
    line.is_some_and(|line| parse(line).is_ok_and(|(kind, _)| kind == "version"))
}

/// The bulk export among the files of an archive.
pub(super) fn file(archive: &mut Archive) -> Option<String> {
    let files = archive.names().filter(|name| name.ends_with(".jsonl"));
    let files: Vec<String> = files.map(str::to_owned).collect();
    files.into_iter().find(|file| {
        let mut start = Vec::new();
        let input = archive.open(file);
        let read = input.and_then(|input| input.take(START).read_to_end(&mut start));
        read.is_ok() && is_start(&start)
    })
}

pub(super) fn read(mut archive: Archive, file: &str, sink: &Sink) -> io::Result<()> {
    for name in archive.names().filter(|name| *name != file) {
        sink.leave_out(Place::file(name), "not imported")?;
    }
    let export = Export::scan(archive.open(file)?, sink)?;
    for chat in &export.chats {
        let number = chat_number(&chat_key(chat));
        let fields = into_fields(chat.clone());
        send_chat(number, export.chat_name(chat), fields, sink)?;
    }
    let mut start = 0;
    while start < export.posts.len() {
        let mut bytes = 0;
        let part = export.posts[start..].iter().take_while(|post| {
            let fits = bytes < PART;
            bytes += post.bytes;
            fits
        });
        let end = start + part.count();
        export.send_posts(archive.open(file)?, start..end, sink)?;
        start = end;
    }
    Ok(())
}

/// What has to be known before the first post can be sent.
#[derive(Default)]
struct Export {
    /// The names of users by user name.
    users: HashMap<String, String>,
    chats: Vec<Value>,
    chats_by_key: HashMap<String, usize>,
    /// All posts and replies in their order: by chat, then by time.
    posts: Vec<Post>,
}

struct Post {
    position: Position,
    /// About how long it is in the file.
    bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    chat: usize,
    /// In milliseconds since 1970. A reply is not older than its post.
    time: u64,
    line: u64,
    /// 0 for the post itself, then the replies.
    reply: usize,
}

impl Export {
    fn scan(input: impl Read, sink: &Sink) -> io::Result<Self> {
        let mut export = Self::default();
        let mut content = Sha256::new();
        for line in lines(input) {
            let line = line?;
            let place = Place::line(line.number);
            let Some(text) = line.text else {
                sink.refuse(place, line.bytes, too_long(LONGEST_LINE))?;
                continue;
            };
            content.update(&text);
            if text.trim_ascii().is_empty() {
                continue;
            }
            match parse(&text) {
                Ok((kind, fields)) => match kind.as_str() {
                    "version" | "team" => {}
                    "user" => export.add_user(&fields),
                    "channel" | "direct_channel" => {
                        let chat = export.chat(&fields);
                        export.chats[chat] = fields;
                    }
                    "post" | "direct_post" => export.add_post(line.number, text.len(), &fields),
                    _ => sink.leave_out(place, format!("{kind:.40} is not imported"))?,
                },
                Err(reason) => sink.refuse(place, line.bytes, reason)?,
            }
        }
        export.posts.sort_unstable_by_key(|post| post.position);
        sink.send(Item::Identity(content.finalize().to_vec()))?;
        Ok(export)
    }

    fn add_user(&mut self, user: &Value) {
        let text = |field: &str| user[field].as_str().unwrap_or_default();
        let full_name = format!("{} {}", text("first_name"), text("last_name"));
        let names = [text("nickname"), &full_name, text("username")];
        if let Some(name) = first_name(names.map(Some)) {
            self.users.insert(text("username").to_owned(), name);
        }
    }

    fn add_post(&mut self, line: u64, bytes: usize, post: &Value) {
        let chat = self.chat(post);
        let replies = post["replies"].as_array().map_or(&[][..], Vec::as_slice);
        let bytes = bytes / (1 + replies.len());
        for (reply, fields) in std::iter::once(post).chain(replies).enumerate() {
            let time = time_of(fields).max(time_of(post));
            let position = Position {
                chat,
                time,
                line,
                reply,
            };
            self.posts.push(Post { position, bytes });
        }
    }

    /// The chat of a channel or post, which is added if it is new.
    fn chat(&mut self, fields: &Value) -> usize {
        let key = chat_key(fields);
        *self.chats_by_key.entry(key).or_insert_with(|| {
            // Replaced by the line of the channel, if there is one.
            let known = json!({
                "team": fields["team"],
                "name": fields["channel"],
                "members": fields["channel_members"],
            });
            self.chats.push(known);
            self.chats.len() - 1
        })
    }

    /// The name of a channel, or of the members of a direct message.
    fn chat_name(&self, chat: &Value) -> Option<String> {
        let members = members(chat);
        let members: Vec<&str> = members.iter().map(|user| self.user_name(user)).collect();
        let members = members.join(", ");
        first_name([
            chat["display_name"].as_str(),
            chat["name"].as_str(),
            Some(members.as_str()),
        ])
    }

    fn user_name<'a>(&'a self, user: &'a str) -> &'a str {
        self.users.get(user).map_or(user, String::as_str)
    }

    /// Sends the posts of this range in their order.
    fn send_posts(&self, input: impl Read, range: Range<usize>, sink: &Sink) -> io::Result<()> {
        let posts = &self.posts[range.clone()];
        let mut wanted: Vec<u64> = posts.iter().map(|post| post.position.line).collect();
        wanted.sort_unstable();
        wanted.dedup();
        let mut wanted = wanted.into_iter().peekable();
        let mut found = Vec::with_capacity(posts.len());
        for line in lines(input) {
            let line = line?;
            if wanted.next_if_eq(&line.number).is_none() {
                continue;
            }
            let text = line.text.unwrap_or_default();
            let (_, mut post) = parse(&text).map_err(|_| changed())?;
            let key = chat_key(&post);
            let chat = *self.chats_by_key.get(&key).ok_or_else(changed)?;
            let time = time_of(&post);
            let replies = match post["replies"].take() {
                Value::Array(replies) => replies,
                _ => Vec::new(),
            };
            for (reply, fields) in std::iter::once(post).chain(replies).enumerate() {
                let position = Position {
                    chat,
                    time: time_of(&fields).max(time),
                    line: line.number,
                    reply,
                };
                let index = self.posts.partition_point(|post| post.position < position);
                if !range.contains(&index) {
                    continue;
                }
                let message = ForeignMessage {
                    chat: chat_number(&key),
                    number: number(line.number, reply),
                    author: self.author(&fields),
                    content: text_of(&fields),
                    reply_to: (reply > 0).then_some(number(line.number, 0)),
                    time: position.time.saturating_mul(1000),
                    other: other_fields(fields),
                };
                found.push((index, line.number, message));
            }
        }
        if found.len() < posts.len() {
            return Err(changed());
        }
        found.sort_unstable_by_key(|(index, ..)| *index);
        for (index, line, message) in found {
            let bytes = self.posts[index].bytes as u64;
            message.send(Place::line(line), bytes, sink)?;
        }
        Ok(())
    }

    fn author(&self, post: &Value) -> Option<String> {
        let user = post["user"].as_str().map(|user| self.user_name(user));
        first_name([post["props"]["override_username"].as_str(), user])
    }
}

fn lines(input: impl Read) -> Lines<impl BufRead> {
    Lines::with_longest(BufReader::with_capacity(1 << 16, input), LONGEST_LINE)
}

/// The number of a post (`reply` is 0) or of one of its replies. A line has room for fewer than
/// 2^21 replies.
fn number(line: u64, reply: usize) -> u64 {
    (line << 21) + reply as u64
}

fn changed() -> io::Error {
    io::Error::other("the file changed while it was read; run the same command again")
}

/// The type of a line, and its field of that name.
fn parse(text: &[u8]) -> Result<(String, Value), String> {
    let mut line: Value = serde_json::from_slice(text)
        .map_err(|error| format!("not JSON: {}", without_line_number(&error)))?;
    let kind = line["type"].as_str().ok_or("type: is missing")?.to_owned();
    let fields = line.get_mut(&kind).map(Value::take).unwrap_or_default();
    if !fields.is_object() && kind != "version" {
        return Err(format!("{kind:.40}: is not an object"));
    }
    Ok((kind, fields))
}

fn other_fields(post: Value) -> Map<String, Value> {
    let mut fields = into_fields(post);
    fields.retain(|name, _| !OTHER_FIELDS.contains(&name.as_str()));
    fields
}

fn text_of(post: &Value) -> String {
    let text = post["message"].as_str().unwrap_or_default();
    if text.trim().is_empty() {
        return attachments_text(&post["props"]["attachments"]);
    }
    text.to_owned()
}

/// In milliseconds since 1970.
fn time_of(post: &Value) -> u64 {
    post["create_at"].as_u64().unwrap_or(0)
}

/// Identifies the chat of a channel or post: by the team and the name of the channel, or by the
/// members.
fn chat_key(fields: &Value) -> String {
    let members = members(fields);
    if members.is_empty() {
        let channel = fields["channel"].as_str().or(fields["name"].as_str());
        return json!([fields["team"], channel]).to_string();
    }
    json!(members).to_string()
}

/// The user names of the members of a direct message; none for a channel.
fn members(fields: &Value) -> Vec<&str> {
    let lists = ["channel_members", "members", "participants"];
    let members = lists.iter().filter_map(|list| fields[*list].as_array());
    let mut members: Vec<&str> = members
        .flatten()
        .filter_map(|member| member.as_str().or(member["username"].as_str()))
        .collect();
    members.sort_unstable();
    members.dedup();
    members
}
