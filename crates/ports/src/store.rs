//! The database as one port.

use crate::applications::Applications;
use crate::changes::ChangeLog;
use crate::members::Members;
use crate::reading::{GlobalReader, Reader};
use crate::upkeep::Upkeep;
use crate::webhooks::Webhooks;
use crate::writing::Sequences;
use crate::{Erasures, FileRows, Inboxes, ProfileStore, Reactions, Retention};

/// The traits that one database implements together. A function that needs only one of them takes
/// that one; a `&dyn Store` coerces to it.
///
/// `ApplicationRecords` and `Writer` are ports of their own, because they are wrapped: the first
/// in a cache, the second by tests that inject faults.
pub trait Store:
    Applications
    + Members
    + ProfileStore
    + Inboxes
    + Reader
    + Reactions
    + GlobalReader
    + Sequences
    + ChangeLog
    + Webhooks
    + Upkeep
    + Retention
    + FileRows
    + Erasures
{
}
