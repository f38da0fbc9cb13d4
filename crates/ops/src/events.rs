//! Following the events of an application. `live` distributes them.

use crate::Ops;
use crate::live::{Listener, Memberships};
use model::error::Result;
use model::{EventId, TenantId, User};

impl Ops {
    /// Follows the changes of an application: those after the event `after`, or those from now on.
    /// With `user`, only those that this user may see.
    pub async fn listen(
        &self,
        tenant: TenantId,
        user: Option<User>,
        after: Option<EventId>,
    ) -> Result<Listener> {
        let listener = Listener::open(&self.hub, tenant.app(), after).await?;
        let (members, reading) = (&self.ports.store, &self.hub.catching_up);
        Ok(match user {
            Some(user) => {
                let memberships = Memberships::new(members.clone(), reading.clone(), tenant, user);
                listener.of_user(memberships)
            }
            None => listener,
        })
    }
}
