//! The chats of a user, and the orders in which chats are listed.

use crate::{Chat, Message, Millis, Number, Role, User};

/// A live chat as one of its members sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InboxEntry {
    pub chat: Chat,
    pub role: Role,
    pub muted: bool,
    /// The first `MAX_OTHERS` other members, by name.
    pub others: Vec<User>,
    pub last_message: Option<Message>,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
    /// The live messages of others after that one. `MAX_UNREAD` means as many or more.
    pub unread: u64,
}

impl InboxEntry {
    pub const MAX_UNREAD: u64 = 100;
    pub const MAX_OTHERS: usize = 3;

    /// The users whose profiles are shown with this.
    pub fn shown_users(&self) -> impl Iterator<Item = User> {
        let author = self.last_message.as_ref().and_then(Message::author);
        self.others.iter().cloned().chain(author)
    }
}

/// How many chats have unread messages, and how many those are. Both stop at
/// `InboxEntry::MAX_UNREAD`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unread {
    pub chats: u64,
    pub messages: u64,
}

/// The order of a list of chats, and where its page starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChatOrder {
    /// Ascending.
    Number { after: u64 },
    /// By `ChatPosition`, descending.
    Activity { after: Option<ChatPosition> },
}

/// The place of a chat in either order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChatPosition {
    pub active_at: Millis,
    pub number: Number,
}

impl ChatOrder {
    /// Whether a chat comes after the start of the page.
    pub fn includes(self, chat: ChatPosition) -> bool {
        match self {
            Self::Number { after } => chat.number.get() > after,
            Self::Activity { after } => after.is_none_or(|after| chat < after),
        }
    }
}

/// What decides which members of a chat have unread messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnreadInChat {
    /// The members who have not muted the chat, each with the read position.
    pub members: Vec<(User, u64)>,
    /// The live messages above the lowest of these positions, newest first.
    pub messages: Vec<MessageHead>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageHead {
    pub number: Number,
    pub author: Option<User>,
    /// It was sent with an earlier `created_at`.
    pub is_imported: bool,
}
