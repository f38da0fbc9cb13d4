//! Metrics of the pools that callers share.

use crate::declare::counters;
use crate::declare_metrics;
use model::PoolKind;
use prometheus::IntCounterVec;
use strum::{IntoStaticStr, VariantNames};

/// The limit because of which a pool refuses work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum PoolLimit {
    /// The share of one user.
    User,
    /// The share of one address, before authentication.
    Address,
    /// The share of an application or of its keys, of the administrator, or of all addresses.
    Application,
    /// The size of the pool.
    Pool,
}

declare_metrics!(
    static REFUSED: IntCounterVec = counters(
        "chat_admission_refused_total",
        "Work that a pool refused: at the share of a user, address or application, or at its own size.",
        &[("pool", PoolKind::VARIANTS), ("limit", PoolLimit::VARIANTS)],
    );
);

pub fn admission_refused(pool: PoolKind, limit: PoolLimit) {
    REFUSED
        .with_label_values(&[pool.as_str(), limit.into()])
        .inc();
}
