//! `chatctl user`: the profile and the inbox of a user.

use super::print_list;
use crate::Output;
use crate::args::UserCommand;
use crate::commands::ApplicationClient;
use crate::error::Result;
use crate::render::{self, count};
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
