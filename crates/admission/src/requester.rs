//! Who causes work.

use model::{AppId, UserId, bucket_address};
use std::net::IpAddr;

/// A member of a group. Groups share a pool, and the members of a group share its share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Requester {
    pub(crate) group: Group,
    pub(crate) member: Member,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Group {
    System,
    Administrator,
    Anonymous,
    TokenHolders,
    Application(AppId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Member {
    /// The group itself, such as all keys of an application.
    Owner,
    Address(IpAddr),
    User(UserId),
}

impl Requester {
    /// The process itself, which works for all. It takes turns with others, but has no share.
    pub const SYSTEM: Self = Self::owner_of(Group::System);
    /// All requests with the admin key.
    pub const ADMINISTRATOR: Self = Self::owner_of(Group::Administrator);

    /// A client that is not authenticated. All of them together count like one application.
    pub fn anonymous(address: IpAddr) -> Self {
        Self {
            group: Group::Anonymous,
            member: Member::Address(bucket_address(address)),
        }
    }

    /// A user whose token has a valid signature, but whose application is not looked up yet.
    pub fn with_token(user: UserId) -> Self {
        Self {
            group: Group::TokenHolders,
            member: Member::User(user),
        }
    }

    /// A user of an application, or else its keys and webhooks.
    pub fn of(app: AppId, user: Option<UserId>) -> Self {
        Self {
            group: Group::Application(app),
            member: user.map_or(Member::Owner, Member::User),
        }
    }

    const fn owner_of(group: Group) -> Self {
        let member = Member::Owner;
        Self { group, member }
    }
}
