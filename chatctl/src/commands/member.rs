//! `chatctl token` and `chatctl member`: users of an application, and which chats they can access.

use super::print_list;
use crate::args::MemberCommand;
use crate::client::ApplicationClient;
use crate::error::Result;
use crate::output::Output;
use crate::render;
use serde_json::json;
use wire::{MemberEdit, NewUserToken};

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
        MemberCommand::Add {
            chat,
            user,
            role,
            read_through,
            muted,
        } => {
            let chat = chat.number;
            application
                .set_member(
                    chat,
                    &user,
                    &MemberEdit {
                        role: role.clone(),
                        read_through,
                        muted,
                    },
                )
                .await?;
            output.print(&json!({ "chat_number": chat, "user": user }), |_| {
                let role = role.as_deref().unwrap_or("member");
                format!("{user} is a {role} of chat {chat}")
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
            let path = ["chats", &chat.number.to_string(), "members"];
            print_list(application, output, &path, &[], None, render::member_line).await
        }
    }
}
