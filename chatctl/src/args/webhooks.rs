//! The command line of `chatctl webhook`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Create a webhook, print its id and secret (shown only once).
    #[command(
        after_help = "Examples:\n  chatctl webhook create https://example.com/chat --events message.created,member.left\n  chatctl webhook create https://example.com/push --unread-after 60"
    )]
    Create {
        /// Where the events are sent.
        #[arg(value_name = "URL")]
        to: String,
        /// Send only these events [default: all changes]
        #[arg(long, value_name = "NAMES", value_delimiter = ',')]
        events: Option<Vec<String>>,
        /// Send only message.unread, for messages that members have not read after this time.
        #[arg(long, value_name = "SECONDS", conflicts_with = "events")]
        unread_after: Option<u32>,
    },
    /// List the webhooks, and whether they work.
    List,
    /// Show a webhook.
    Show { id: String },
    /// Change a webhook; a request that has failed is sent again at once.
    #[command(group = clap::ArgGroup::new("fields").required(true).multiple(true))]
    Edit {
        id: String,
        /// Where the events are sent.
        #[arg(long, value_name = "URL", group = "fields")]
        to: Option<String>,
        #[arg(long, value_name = "BOOL", group = "fields")]
        enabled: Option<bool>,
        /// Send only these events; `all` sends all changes.
        #[arg(long, value_name = "NAMES", value_delimiter = ',', group = "fields")]
        events: Option<Vec<String>>,
        /// Send only message.unread, for messages that members have not read after this time.
        #[arg(
            long,
            value_name = "SECONDS",
            conflicts_with = "events",
            group = "fields"
        )]
        unread_after: Option<u32>,
    },
    /// Send a test, and wait for its result.
    Test { id: String },
    /// Print a new secret (shown only once); the old one also signs for a day.
    RotateSecret { id: String },
    /// Delete a webhook.
    Delete { id: String },
}
