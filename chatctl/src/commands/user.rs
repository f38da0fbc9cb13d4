//! `chatctl user`: the profile, the inbox and all data of a user.

use super::export::export_user;
use super::print_list;
use crate::Output;
use crate::args::UserCommand;
use crate::commands::ApplicationClient;
use crate::error::Result;
use crate::render::{self, count};
use std::time::Duration;
use wire::ProfileEdit;

pub(crate) async fn run(
    application: &ApplicationClient<'_>,
    output: &Output,
    command: UserCommand,
) -> Result<()> {
    let profile = match command {
        UserCommand::Set {
            user,
            name,
            image,
            metadata,
        } => {
            let [name, image] =
                [name, image].map(|sent| sent.map(|text| (!text.is_empty()).then_some(text)));
            application
                .edit_profile(
                    &user,
                    &ProfileEdit {
                        name,
                        image,
                        metadata,
                    },
                )
                .await?
        }
        UserCommand::Show { user } => application.profile(&user).await?,
        UserCommand::List => {
            return print_list(
                application,
                output,
                &["users"],
                &[],
                None,
                render::profile_line,
            )
            .await;
        }
        UserCommand::Inbox { user, unread, all } => {
            let query = [
                ("order", "activity".to_owned()),
                ("unread", unread.to_string()),
            ];
            let (path, limit) = (["users", &user, "chats"], (!all).then_some(50));
            return print_list(
                application,
                output,
                &path,
                &query,
                limit,
                render::inbox_line,
            )
            .await;
        }
        UserCommand::Export { user, target } => {
            return export_user(application, &user, &target).await;
        }
        UserCommand::Erase { user, wait } => return erase(application, output, &user, wait).await,
        UserCommand::Unread { user } => {
            let unread = application.unread(&user).await?;
            let at_least = if unread.messages == model::InboxEntry::MAX_UNREAD {
                "at least "
            } else {
                ""
            };
            let (messages, chats) = (
                count(unread.messages, "unread message"),
                count(unread.chats, "chat"),
            );
            return output.print(&unread, |_| format!("{at_least}{messages} in {chats}"));
        }
    };
    output.print(&profile, |painter| render::profile_line(painter, &profile))
}

async fn erase(
    application: &ApplicationClient<'_>,
    output: &Output,
    user: &str,
    wait: bool,
) -> Result<()> {
    let mut erasure = application.erase_user(user).await?;
    if !wait {
        return output.print(&erasure, |_| {
            "the user is being erased; --wait returns when that is done".to_owned()
        });
    }
    output.print_note(
        "The user is being erased. That takes 20 seconds or more, and goes on if you stop waiting.",
    );
    while erasure.done_at.is_none() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        erasure = application.erasure(user).await?;
    }
    output.print(&erasure, |_| "the user is erased".to_owned())
}
