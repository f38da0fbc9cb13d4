//! The command line of `chatctl`: commands, flags, their environment variables and their help.
//!
//! Values are parsed here as far as that is possible without a server. Limits of texts are checked
//! only by the server, so that they are defined in one place.

mod webhooks;

pub(crate) use webhooks::WebhookCommand;

use clap::{Args, Parser, Subcommand, ValueEnum};
use std::path::PathBuf;
use wire::Json;

const EXAMPLES: &str = "\
Examples:
  chatctl app create support                      create an application; prints token and key
  export CHATCTL_TOKEN=... CHATCTL_KEY=...        replace --token and --key below
  chatctl chat create --name billing              create a chat; prints number
  chatctl send --chat 1 'hello, world'            send a message
  chatctl list --chat 1 --limit 20                list the first 20 messages
  chatctl tail --chat 1 -f                        show the latest and wait for more
  chatctl watch                                   show what happens in all chats
  chatctl search 'invioce \"arrived twice\" -spam'  words (typos allowed), phrases, exclusions
  chatctl import history.jsonl                    import messages from a file; safe to rerun
  chatctl export - | gzip > backup.jsonl.gz       export all chats in the same format

Exit codes: 0 success, 1 refused or failed, 2 bad usage.";

/// The command line client of ChatSystem.
#[derive(Debug, Parser)]
#[command(name = "chatctl", version, about, after_help = EXAMPLES, max_term_width = 100)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) settings: Settings,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Settings (for every command)")]
pub(crate) struct Settings {
    /// URL of the server.
    #[arg(
        long,
        global = true,
        env = "CHATCTL_URL",
        default_value = "http://127.0.0.1:8080",
        value_name = "URL"
    )]
    pub(crate) url: String,
    /// Token of the application.
    #[arg(
        long,
        global = true,
        env = "CHATCTL_TOKEN",
        hide_env_values = true,
        value_name = "TOKEN"
    )]
    pub(crate) token: Option<String>,
    /// The application's key, or the admin key; needed if the server requires keys. Other users
    /// of this machine can see flags: prefer the variable or --key-file.
    #[arg(
        long,
        global = true,
        env = "CHATCTL_KEY",
        hide_env_values = true,
        value_name = "KEY"
    )]
    pub(crate) key: Option<String>,
    /// File with the key; overrides --key.
    #[arg(long, global = true, env = "CHATCTL_KEY_FILE", value_name = "FILE")]
    pub(crate) key_file: Option<PathBuf>,
    /// How long to retry while the server is down or busy [default: 3; import, export, tail, watch:
    /// 30]
    #[arg(long, global = true, env = "CHATCTL_RETRY_FOR", value_name = "SECONDS")]
    pub(crate) retry_for: Option<u64>,
    /// Print the server's JSON, one document per line.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Colour the output; NO_COLOR in the environment disables `auto`.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub(crate) color: Color,
    /// See <https://no-color.org>.
    #[arg(long = "no-color", hide = true, global = true, env = "NO_COLOR", num_args = 0..=1, default_missing_value = "1")]
    pub(crate) no_color: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Color {
    Auto,
    Always,
    Never,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create, list, rename, delete applications.
    #[command(subcommand)]
    App(AppCommand),
    /// Create, list, delete chats.
    #[command(subcommand)]
    Chat(ChatCommand),
    /// Add, remove and list the users who can access a chat.
    #[command(subcommand)]
    Member(MemberCommand),
    /// Set and show profiles; show the inbox of a user; export or erase their data.
    #[command(subcommand)]
    User(UserCommand),
    /// Add, remove and list the reactions to a message.
    #[command(subcommand)]
    Reaction(ReactionCommand),
    /// Create, test, change and delete webhooks.
    #[command(subcommand)]
    Webhook(WebhookCommand),
    /// Print a token with which a user can access the chats of which they are a member.
    #[command(
        after_help = "Example:\n  chatctl member add --chat 1 ada\n  chatctl --key \"$(chatctl token ada)\" list --chat 1"
    )]
    Token(TokenArguments),
    /// Send a message.
    #[command(
        after_help = "Examples:\n  chatctl send --chat 1 'hello'\n  chatctl send --chat 1 --file photo.jpg\n  git log -1 | chatctl send --chat 1 --author ci -"
    )]
    Send(SendArguments),
    /// List messages in the order of their numbers.
    #[command(
        after_help = "Examples:\n  chatctl list --chat 1 --after 50\n  chatctl list --chat 1 --all --json | wc -l"
    )]
    List(ListArguments),
    /// Show one message.
    Show(MessageArguments),
    /// Edit a message.
    #[command(after_help = "Example:\n  chatctl edit --chat 1 12 'what I meant to say'")]
    Edit(EditArguments),
    /// Delete a message.
    Delete(MessageArguments),
    /// Search messages.
    #[command(
        after_help = "Every word must match. The last one may be unfinished, and long ones may have a typo.\n\"two words\" in quotes are a phrase, -word excludes.\n\nExamples:\n  chatctl search segfault\n  chatctl search --chat 3 '\"memory leak\" -test' --sort number\n  chatctl search --author 'Ada Lovelace' --since 2026-01-01T00:00:00Z engine"
    )]
    Search(SearchArguments),
    /// Show the newest messages; with -f, wait for more.
    #[command(after_help = "Example:\n  chatctl tail --chat 1 -f -n 5")]
    Tail(TailArguments),
    /// Show what happens in all chats: new, edited and deleted messages and chats.
    #[command(
        after_help = "Examples:\n  chatctl watch\n  chatctl watch --chat 1 --json | jq .data.content"
    )]
    Watch(WatchArguments),
    /// Import messages into new chats: an export of ChatSystem, Slack or Mattermost, or JSON Lines.
    #[command(after_help = IMPORT_HELP)]
    Import(ImportArguments),
    /// Export chats as JSON Lines, which import can read.
    #[command(
        after_help = "Examples:\n  chatctl export backup.jsonl\n  chatctl export --chat 3 - | jq -r '.content // empty'\n\nIt has the chats with their messages, files, reactions and members, and the profiles. It does not say which texts the backend has edited: after an import, their authors can edit them again. It waits for accepted messages that are not stored yet, so that no message is missing."
    )]
    Export(ExportArguments),
}

const IMPORT_HELP: &str = "\
The format is recognized: JSON Lines, the export of Slack (zip file or folder), or the bulk export of
Mattermost (JSON Lines, or the zip file that contains them).

JSON Lines have one object per line (UTF-8, at most 1 MiB; CRLF and a byte order mark are accepted):
  {\"chat\":{\"number\":7,\"name\":\"billing\"},\"number\":12,\"author\":\"Ada\",\"content\":\"hi\",
   \"metadata\":{\"lang\":\"en\"},\"reply_to\":11,\"created_at\":\"2026-01-02T03:04:05Z\"}
Only chat (number or name) is required. Each distinct chat.number, or chat.name if there is no
number, becomes a new chat; its first line sets its name and metadata (chat.metadata). A line with
only chat creates an empty chat. number and reply_to are numbers in the file, unique within a chat:
a reply gets the new number of the line it refers to.

The first line of a chat can also set chat.key, chat.hide_members and chat.retention_days.
Reactions and members follow the messages that they name; a profile has no chat:
  {\"chat\":{\"number\":7},\"reaction\":{\"message\":12,\"emoji\":\"👍\",\"user\":\"ada\"}}
  {\"chat\":{\"number\":7},\"member\":{\"user\":\"ada\",\"role\":\"reader\",\"read_through\":12,\"muted\":true}}
  {\"profile\":{\"user\":\"ada\",\"name\":\"Ada\",\"image\":\"https://..\",\"metadata\":{}}}

A message can have files. Each is read from the folder of --files, in which it is named by its id:

  \"files\":[{\"id\":\"17\",\"name\":\"invoice.pdf\"}]

Some lines are changed so that they can be imported; these are counted, and listed at the end:
- A text of more than 10,000 characters continues in the messages after it.
- A deleted message takes the place of one without text and metadata, and of one that has replies
  but does not come before them. So these replies stay together.
- If another chat already has its key, a chat is imported without the key.

The lines of a chat are imported in order, many chats in parallel. Each request has an idempotency
key derived from the import's id, the chat, the line's number (or its position) and its content:
if you rerun an interrupted import, nothing is added twice, unless retention has removed it. Members,
profiles and reactions are set again, which undoes later changes of them. Files are uploaded again;
the server removes these copies after a day. Refused lines are reported with their number and reason,
and the import continues; the exit code is then 1.

Memory use is limited: about 64 MiB of lines, 600 bytes plus the name per chat, and 50 bytes per run
of consecutive numbers in a chat; at most 10,000,000 such runs are kept for replies. Each message of
Slack or Mattermost is such a run; Mattermost needs 100 bytes more per message. One part of the file
is in memory as well, usually less than 200 MiB.

Examples:
  chatctl import history.jsonl
  zcat history.jsonl.gz | chatctl import -
  chatctl import 'Acme Slack export.zip'
  chatctl import mattermost-export.zip";

#[derive(Debug, Subcommand)]
pub(crate) enum AppCommand {
    /// Create an application, print its token and key (shown only once).
    Create { name: String },
    /// List applications, oldest first.
    List {
        /// Deletions between two pages can hide an application.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        page: u64,
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100))]
        per_page: u64,
    },
    /// Show an application.
    Show {
        /// The application [default: --token]
        #[arg(value_name = "TOKEN")]
        application: Option<String>,
    },
    /// Rename the application given by --token.
    Rename { name: String },
    /// Limit how much the application given by --token may store; needs the admin key.
    #[command(
        after_help = "Example:\n  chatctl app set-quota --messages 1000000 --bytes 500000000"
    )]
    SetQuota {
        /// The number of chats [default: no limit]
        #[arg(long, value_name = "N")]
        chats: Option<u64>,
        /// The number of messages [default: no limit]
        #[arg(long, value_name = "N")]
        messages: Option<u64>,
        /// The size of all texts, names, metadata and files [default: no limit]
        #[arg(long, value_name = "N")]
        bytes: Option<u64>,
    },
    /// Set the requests per second of the application given by --token; needs the admin key.
    #[command(after_help = "Example:\n  chatctl app set-rate-limit --per-key 20000")]
    SetRateLimit {
        /// All requests of one user [default: the rate of the server]
        #[arg(long, value_name = "N")]
        general: Option<u64>,
        /// The POST requests of one user [default: the rate of the server]
        #[arg(long, value_name = "N")]
        create: Option<u64>,
        /// All requests with one key [default: the rate of the server]
        #[arg(long, value_name = "N")]
        per_key: Option<u64>,
        /// The requests of all users together [default: the rate of the server]
        #[arg(long, value_name = "N")]
        users: Option<u64>,
    },
    /// Set after how many days the messages of the application in --token are removed for good.
    #[command(after_help = "Example:\n  chatctl app set-retention --days 90")]
    SetRetention {
        /// Days from when a message was accepted.
        #[arg(long, value_name = "N", required_unless_present = "off")]
        days: Option<u32>,
        /// Keep messages until they are deleted.
        #[arg(long, conflicts_with = "days")]
        off: bool,
    },
    /// Delete an application and all its chats; cannot be undone.
    Delete {
        /// Must be given here; --token and CHATCTL_TOKEN are ignored.
        #[arg(value_name = "TOKEN")]
        application: String,
    },
    /// Create a second key for the application given by --token and print it (shown only once).
    #[command(
        after_help = "Example:\n  chatctl app rotate-key --read-only --expires-at 2027-01-01T00:00:00Z"
    )]
    RotateKey {
        /// The new key can only read and search.
        #[arg(long)]
        read_only: bool,
        /// When the new key expires: RFC 3339, like 2026-01-02T03:04:05Z [default: never]
        #[arg(long, value_name = "TIME")]
        expires_at: Option<String>,
    },
    /// List the keys of the application given by --token, without their secrets.
    Keys,
    /// Revoke a key of the application given by --token.
    RevokeKey { key_id: String },
}

#[derive(Debug, Subcommand)]
pub(crate) enum ChatCommand {
    /// Create a chat, print its number.
    #[command(
        after_help = "Example:\n  chatctl chat create --chat-key ada:grace --member ada --member grace"
    )]
    Create(NewChatArguments),
    /// List chats in the order of their numbers.
    List {
        #[command(flatten)]
        page: PageArguments,
        /// The most recently active first.
        #[arg(long, conflicts_with = "after")]
        recent: bool,
        /// Only the chat with this key.
        #[arg(long, value_name = "TEXT", conflicts_with_all = ["after", "recent"])]
        chat_key: Option<String>,
    },
    /// Show a chat.
    Show {
        #[arg(value_name = "CHAT", value_parser = clap::value_parser!(u64).range(1..))]
        chat: u64,
    },
    /// Delete a chat and all its messages; cannot be undone.
    Delete {
        #[arg(value_name = "CHAT", value_parser = clap::value_parser!(u64).range(1..))]
        chat: u64,
    },
}

#[derive(Args, Debug)]
pub(crate) struct NewChatArguments {
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// A JSON object, like '{"topic":"billing"}'.
    #[arg(long, value_name = "JSON", value_parser = json_object)]
    pub(crate) metadata: Option<Json>,
    /// If a chat has this key already, print its number and change nothing.
    #[arg(long, value_name = "TEXT")]
    pub(crate) chat_key: Option<String>,
    /// Add this user as a member; can be repeated.
    #[arg(long = "member", value_name = "USER")]
    pub(crate) members: Vec<String>,
    /// Only moderators see the other members.
    #[arg(long)]
    pub(crate) hide_members: bool,
    /// Remove messages after this many days [default: as in the application]
    #[arg(long, value_name = "N")]
    pub(crate) retention_days: Option<u32>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// Add a user to a chat, or change a member.
    Add {
        #[command(flatten)]
        chat: ChatArgument,
        user: String,
        /// What the user may do [default: unchanged, or member]
        #[arg(long, value_parser = ["reader", "member", "moderator"])]
        role: Option<String>,
        /// The last message that the user has read [default: unchanged, or the last one]
        #[arg(long, value_name = "N")]
        read_through: Option<u64>,
        /// Whether the user has muted the chat [default: unchanged, or false]
        #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
        muted: Option<bool>,
    },
    /// Remove a user from a chat; this ends their access.
    Remove {
        #[command(flatten)]
        chat: ChatArgument,
        user: String,
    },
    /// List the members of a chat.
    List {
        #[command(flatten)]
        chat: ChatArgument,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Change the profile of a user.
    #[command(group = clap::ArgGroup::new("fields").required(true).multiple(true))]
    Set {
        user: String,
        /// An empty text removes it.
        #[arg(long, group = "fields")]
        name: Option<String>,
        /// An empty text removes it.
        #[arg(long, value_name = "URL", group = "fields")]
        image: Option<String>,
        /// A JSON object, or null to remove it.
        #[arg(long, value_name = "JSON", value_parser = json_object_or_null, group = "fields")]
        metadata: Option<Json>,
    },
    /// Show the profile of a user.
    Show { user: String },
    /// List the users who have a profile.
    List,
    /// List the chats of a user, the most recently active first.
    Inbox {
        user: String,
        /// Only chats with unread messages.
        #[arg(long)]
        unread: bool,
        /// List all chats, not only the first 50.
        #[arg(long)]
        all: bool,
    },
    /// Write a user's profile, memberships, messages and reactions as JSON Lines, and save the
    /// files of the messages.
    #[command(after_help = "Example:\n  chatctl user export ada ada.jsonl")]
    Export {
        user: String,
        #[command(flatten)]
        target: ExportTarget,
    },
    /// Erase a user's messages, files, reactions, memberships and profile; cannot be undone.
    Erase {
        user: String,
        /// Return only when it is done.
        #[arg(long)]
        wait: bool,
    },
    /// Count what a user has not read, without muted chats.
    Unread { user: String },
}

#[derive(Debug, Subcommand)]
pub(crate) enum ReactionCommand {
    /// React to a message.
    #[command(after_help = "Example:\n  chatctl reaction add --chat 1 12 👍 --user ada")]
    Add(ReactionArguments),
    /// Remove a reaction.
    Remove(ReactionArguments),
    /// List who has reacted to a message.
    List(MessageArguments),
}

#[derive(Args, Debug)]
pub(crate) struct ReactionArguments {
    #[command(flatten)]
    pub(crate) message: MessageArguments,
    pub(crate) emoji: String,
    /// Who reacts; not needed with the token of a user.
    #[arg(long)]
    pub(crate) user: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct TokenArguments {
    /// Any name or id; users need no registration.
    pub(crate) user: String,
    /// How long the token is valid, at most 86400 [default: 3600]
    #[arg(long, value_name = "SECONDS")]
    pub(crate) expires_in: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct PageArguments {
    /// List only entries with a greater number.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) after: u64,
    /// Maximum number of entries to list (1 to 200).
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..=200))]
    pub(crate) limit: u64,
    /// List all entries.
    #[arg(long, conflicts_with = "limit")]
    pub(crate) all: bool,
}

#[derive(Args, Debug)]
pub(crate) struct SendArguments {
    #[command(flatten)]
    pub(crate) chat: ChatArgument,
    /// The text; `-` reads it from standard input.
    #[arg(required_unless_present_any = ["metadata", "files"])]
    pub(crate) content: Option<String>,
    /// Send this file with it; can be repeated.
    #[arg(long = "file", value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    #[arg(long)]
    pub(crate) author: Option<String>,
    /// A JSON object, like '{"lang":"en"}'.
    #[arg(long, value_name = "JSON", value_parser = json_object)]
    pub(crate) metadata: Option<Json>,
    /// Number of the message this one replies to.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) reply_to: Option<u64>,
    /// Creation time, if not now: RFC 3339, like 2026-01-02T03:04:05Z.
    #[arg(long, value_name = "TIME")]
    pub(crate) created_at: Option<String>,
    /// Sending again with the same key adds no second message [default: random]
    #[arg(long, value_name = "KEY")]
    pub(crate) idempotency_key: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ChatArgument {
    /// The number of the chat.
    #[arg(id = "chat", long, short = 'c', value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) number: u64,
}

#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    #[command(flatten)]
    pub(crate) chat: ChatArgument,
    #[command(flatten)]
    pub(crate) page: PageArguments,
    /// List the last messages before number N.
    #[arg(long, value_name = "N", conflicts_with_all = ["after", "all"], value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) before: Option<u64>,
    /// List only the replies to message N.
    #[arg(long, value_name = "N", conflicts_with = "before", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) reply_to: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct MessageArguments {
    #[command(flatten)]
    pub(crate) chat: ChatArgument,
    /// The number of the message.
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) number: u64,
}

#[derive(Args, Debug)]
pub(crate) struct EditArguments {
    #[command(flatten)]
    pub(crate) message: MessageArguments,
    /// The new text; `-` reads it from standard input.
    #[arg(required_unless_present = "metadata")]
    pub(crate) content: Option<String>,
    /// A JSON object, or null to remove it.
    #[arg(long, value_name = "JSON", value_parser = json_object_or_null)]
    pub(crate) metadata: Option<Json>,
}

#[derive(Args, Debug)]
pub(crate) struct SearchArguments {
    /// Words, "phrases" and -exclusions (write `--` before one that comes first).
    #[arg(required = true)]
    pub(crate) query: Vec<String>,
    /// Only in this chat.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) chat: Option<u64>,
    /// Only by this author.
    #[arg(long)]
    pub(crate) author: Option<String>,
    /// Only from this time on: RFC 3339.
    #[arg(long, value_name = "TIME")]
    pub(crate) since: Option<String>,
    /// Only before this time: RFC 3339.
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Option<String>,
    #[arg(long, default_value = "relevance")]
    pub(crate) sort: Sort,
    /// Continue after a page of --sort newest.
    #[arg(long, value_name = "CURSOR", conflicts_with = "page")]
    pub(crate) after: Option<String>,
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) page: u64,
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100))]
    pub(crate) per_page: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Sort {
    Relevance,
    Newest,
    Number,
}

#[derive(Args, Debug)]
pub(crate) struct WatchArguments {
    /// Only in this chat.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) chat: Option<u64>,
    /// Start after the event with this id, which --json shows [default: now]
    #[arg(long, value_name = "ID")]
    pub(crate) after: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct TailArguments {
    #[command(flatten)]
    pub(crate) chat: ChatArgument,
    /// Wait for more until interrupted.
    #[arg(long, short)]
    pub(crate) follow: bool,
    /// Messages to show first (0 to 200).
    #[arg(long, short = 'n', value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(0..=200))]
    pub(crate) lines: u64,
    /// Polling interval for -f.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(50..))]
    pub(crate) interval: u64,
}

#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The file or folder to read; `-` is standard input.
    pub(crate) file: String,
    /// The folder with the files that the lines name [default: FILE.files]
    #[arg(long, value_name = "FOLDER")]
    pub(crate) files: Option<PathBuf>,
    /// Id of this import: rerunning it with the same id adds nothing twice. Give files that begin
    /// with the same line different ids, otherwise lines of one can count as already imported from
    /// the other [default: derived from the content, usually the first line]
    #[arg(long, value_name = "ID")]
    pub(crate) import_id: Option<String>,
    /// Number of chats to import in parallel.
    #[arg(long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=512))]
    pub(crate) parallel: u16,
}

#[derive(Args, Debug)]
pub(crate) struct ExportTarget {
    /// The file to write; `-` is standard output.
    #[arg(default_value = "-")]
    pub(crate) file: String,
    /// The folder for the files of messages [default: FILE.files; for standard output, they are
    /// left out]
    #[arg(long, value_name = "FOLDER")]
    pub(crate) files: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    #[command(flatten)]
    pub(crate) target: ExportTarget,
    /// Only this chat.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) chat: Option<u64>,
}

fn json_object(text: &str) -> Result<Json, String> {
    match serde_json::from_str::<Json>(text) {
        Ok(json) if json.as_str().starts_with('{') => Ok(json),
        Ok(_) => Err("not a JSON object; write for example '{\"a\":1}'".to_owned()),
        Err(error) => Err(format!(
            "not JSON ({error}); write for example '{{\"a\":1}}'"
        )),
    }
}

fn json_object_or_null(text: &str) -> Result<Json, String> {
    match text.trim() {
        "null" => Ok(Json::of(&())),
        object => json_object(object),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn every_command_is_valid_and_has_help() {
        Arguments::command().debug_assert();
        for command in Arguments::command().get_subcommands() {
            assert!(
                command.get_about().is_some(),
                "{} has no help",
                command.get_name()
            );
        }
    }

    #[test]
    fn a_number_below_one_is_refused_while_parsing() {
        assert!(Arguments::try_parse_from(["chatctl", "show", "--chat", "0", "1"]).is_err());
        assert!(Arguments::try_parse_from(["chatctl", "show", "--chat", "1", "0"]).is_err());
    }

    #[test]
    fn settings_are_accepted_after_the_command() {
        let parsed =
            Arguments::try_parse_from(["chatctl", "list", "--chat", "1", "--json", "--token", "T"])
                .unwrap();
        assert!(parsed.settings.json);
        assert_eq!(parsed.settings.token.as_deref(), Some("T"));
    }

    #[test]
    fn metadata_is_an_object_and_only_an_edit_may_remove_it() {
        assert!(json_object("[1]").is_err());
        assert!(json_object("null").is_err());
        assert_eq!(json_object_or_null("null").unwrap().as_str(), "null");
        assert!(json_object_or_null("1").is_err());
    }
}
