//! The state that all requests share, and the pools that limit what they may take.

use crate::auth_failures::AuthFailures;
use crate::recent::Recent;
use crate::recent_look_ups::RecentLookUps;
use crate::settings::ApiSettings;
use admission::Pool;
use model::{AppId, PoolKind};
use ops::Ops;
use ports::Limiter;
use std::sync::Arc;

pub(crate) const MAX_BODY_BYTES: usize = 256 * 1024;
pub(crate) const STREAMS_PER_USER: usize = 10;
const MIB: usize = 1024 * 1024;
/// About four of the largest pages. Without this limit, three users who do not read could leave
/// their application too little for such a page.
const RESPONSE_BYTES_PER_USER: usize = 4 * MIB;

pub(crate) struct ApiState {
    pub(crate) ops: Ops,
    pub(crate) limiter: Arc<dyn Limiter>,
    pub(crate) settings: ApiSettings,
    pub(crate) auth_failures: AuthFailures,
    /// The id and the token of the application of each key that was valid lately. Until it is
    /// authenticated, a request with such a key counts for that application. So anonymous clients,
    /// however many they are, cannot keep it out. This grants no access.
    pub(crate) known_keys: Recent<(AppId, Arc<str>)>,
    pub(crate) recent_look_ups: RecentLookUps,
    /// The tokens that `check_not_erased` has looked up.
    pub(crate) not_erased: Recent<()>,
    pub(crate) pools: Pools,
}

/// The pools of the API.
pub(crate) struct Pools {
    pub(crate) authentications: Pool,
    pub(crate) anonymous_bodies: Pool,
    pub(crate) requests: Pool,
    pub(crate) body_bytes: Pool,
    pub(crate) response_bytes: Pool,
    pub(crate) streams: Pool,
    pub(crate) deliveries: Pool,
    pub(crate) upload_parts: Pool,
    pub(crate) downloads: Pool,
}

impl ApiState {
    pub(crate) fn new(ops: Ops, limiter: Arc<dyn Limiter>, settings: ApiSettings) -> Self {
        // A connection with a request cannot be closed for a new one. So one application and all
        // anonymous clients together must have fewer requests than there are connections.
        let requests = settings.max_connections as usize;
        let streams = Pool::new(PoolKind::Streams, settings.max_streams as usize);
        let response_bytes = Pool::new(PoolKind::ResponseBytes, 64 * MIB);
        let pools = Pools {
            authentications: Pool::new(PoolKind::Authentications, requests),
            anonymous_bodies: Pool::new(PoolKind::AnonymousBodies, requests.div_ceil(16)),
            requests: Pool::new(PoolKind::Requests, requests),
            body_bytes: Pool::new(PoolKind::BodyBytes, 32 * MIB),
            response_bytes: response_bytes.with_max_per_user(RESPONSE_BYTES_PER_USER),
            streams: streams.with_max_per_user(STREAMS_PER_USER),
            deliveries: Pool::new(PoolKind::Deliveries, 64),
            upload_parts: Pool::new(PoolKind::UploadParts, 32).with_max_per_user(4),
            downloads: Pool::new(PoolKind::Downloads, 256).with_max_per_user(64),
        };
        Self {
            ops,
            limiter,
            settings,
            auth_failures: AuthFailures::default(),
            known_keys: Recent::default(),
            recent_look_ups: RecentLookUps::default(),
            not_erased: Recent::default(),
            pools,
        }
    }
}
