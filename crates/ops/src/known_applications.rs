//! What this process has read last about the applications of recent requests, so that a request
//! that was authenticated needs no further look-up.

use model::{AppId, Quota, TenantId, Usage};
use parking_lot::Mutex;
use ports::ApplicationRecord;
use std::collections::HashMap;

const MAX_KNOWN: usize = 10_000;

#[derive(Default)]
pub(crate) struct KnownApplications(Mutex<HashMap<AppId, KnownApplication>>);

#[derive(Clone, Copy)]
pub(crate) struct KnownApplication {
    /// It never changes.
    pub(crate) idem_salt: [u8; 32],
    pub(crate) quota: Quota,
    pub(crate) used: Usage,
}

impl KnownApplications {
    pub(crate) fn get(&self, tenant: TenantId) -> Option<KnownApplication> {
        self.0.lock().get(&tenant.app()).copied()
    }

    pub(crate) fn put(&self, tenant: &ApplicationRecord) {
        let mut known = self.0.lock();
        if known.len() >= MAX_KNOWN {
            known.clear();
        }
        let application = KnownApplication {
            idem_salt: tenant.idem_salt,
            quota: tenant.quota,
            used: tenant.used,
        };
        known.insert(tenant.app, application);
    }
}
