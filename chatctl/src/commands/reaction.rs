//! `chatctl reaction`: the reactions to a message.

use super::print_list;
use crate::args::{MessageArguments, ReactionArguments, ReactionCommand};
use crate::commands::ApplicationClient;
use crate::error::Result;
use crate::{Output, render};
use reqwest::Method;

pub(crate) async fn run(
    application: &ApplicationClient<'_>,
    output: &Output,
    command: ReactionCommand,
) -> Result<()> {
    let (
        method,
        done,
        ReactionArguments {
            message,
            emoji,
            user,
        },
    ) = match command {
        ReactionCommand::Add(arguments) => (Method::PUT, "added", arguments),
        ReactionCommand::Remove(arguments) => (Method::DELETE, "removed", arguments),
        ReactionCommand::List(MessageArguments { chat, number }) => {
            let path = [
                "chats",
                &chat.number.to_string(),
                "messages",
                &number.to_string(),
                "reactions",
            ];
            return print_list(application, output, &path, &[], None, render::reaction_line).await;
        }
    };
    let numbers = (message.chat.number, message.number);
    let accepted = application
        .set_reaction(method, numbers, &emoji, user.as_deref())
        .await?;
    output.print(&accepted, |_| format!("reaction {done}"))
}
