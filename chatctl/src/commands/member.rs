//! `chatctl token` and `chatctl member`: users of an application, and which chats they can access.

use crate::args::MemberCommand;
use crate::client::ApplicationClient;
use crate::error::Result;
use crate::output::Output;
use serde_json::json;
use wire::NewUserToken;

pub(crate) async fn token(
    application: &ApplicationClient<'_>,
    output: &Output,
    new: &NewUserToken,
) -> Result<()> {
    let issued = application.issue_token(new).await?;
    output.print(&issued, |_| issued.token.clone())
}

pub(crate) async fn run(
    application: &ApplicationClient<'_>,
    output: &Output,
    command: MemberCommand,
) -> Result<()> {
    match command {
        MemberCommand::Add { chat, user } => {
            let chat = chat.number;
            application.add_member(chat, &user).await?;
            output.print(&json!({ "chat_number": chat, "user": user }), |_| {
                format!("{user} is a member of chat {chat}")
            })
        }
        MemberCommand::Remove { chat, user } => {
            let chat = chat.number;
            application.remove_member(chat, &user).await?;
            output.print(&json!({ "chat_number": chat, "user": user }), |_| {
                format!("{user} is not a member of chat {chat}")
            })
        }
        MemberCommand::List { chat } => {
            let mut after = None;
            loop {
                let members = application.members(chat.number, after).await?;
                output.print_all(&members.data, |_, member| member.user.clone())?;
                match members.next {
                    Some(next) => after = Some(next),
                    None => return Ok(()),
                }
            }
        }
    }
}
