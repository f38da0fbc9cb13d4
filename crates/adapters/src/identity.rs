//! Which system this process belongs to: the id that it has read first from its database.
//!
//! Redis, the index and the broker are not used before the id is known. It never changes in a
//! process, because open connections, cached applications and received commands belong to it. If
//! the database has another id later, the process refuses to use the database, and has to end.

use model::SystemId;
use model::error::{Error, Result};
use tokio::sync::watch;

/// Why nothing can be done before the id is known.
pub const NOT_KNOWN_YET: &str = "waiting for the database, which contains the id of this system";

/// Clones share their state. The default does not know the id yet.
#[derive(Clone, Debug, Default)]
pub struct Identity(watch::Sender<State>);

#[derive(Clone, Copy, Debug, Default)]
struct State {
    own: Option<SystemId>,
    /// Another id that the database had later.
    other: Option<SystemId>,
}

impl Identity {
    pub fn known(id: SystemId) -> Self {
        let own = Some(id);
        Self(watch::Sender::new(State { own, other: None }))
    }

    /// Records the id that the database has now.
    pub fn observe(&self, id: SystemId) {
        self.0.send_if_modified(|state| {
            match state.own {
                Some(own) if own == id => return false,
                Some(_) => state.other = Some(id),
                None => {
                    tracing::info!(system = %id, "read the id of this system from the database");
                    state.own = Some(id);
                }
            }
            true
        });
    }

    /// `Unavailable` until the id was read.
    pub fn get(&self) -> Result<SystemId> {
        let own = self.0.borrow().own;
        own.ok_or_else(|| Error::unavailable("database", NOT_KNOWN_YET))
    }

    /// Waits until the id was read.
    pub async fn wait(&self) -> SystemId {
        let state = self.wait_for(|state| state.own.is_some()).await;
        state.own.expect("this was waited for")
    }

    /// `Unavailable` for good once the database had another id.
    pub fn check_unchanged(&self) -> Result<()> {
        let State { own, other } = *self.0.borrow();
        let Some((own, other)) = own.zip(other) else {
            return Ok(());
        };
        let problem = format!(
            "it now belongs to the system {other}, but this program has worked for the system {own}; \
             check CHAT_MYSQL_URL, and start the program again"
        );
        Err(Error::unavailable("database", problem))
    }

    /// Waits until the database has another id.
    pub async fn changed(&self) {
        self.wait_for(|state| state.other.is_some()).await;
    }

    async fn wait_for(&self, condition: impl FnMut(&State) -> bool) -> State {
        let mut state = self.0.subscribe();
        let state = state.wait_for(condition).await;
        *state.expect("`self` holds the sender")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_id_stays_and_another_one_is_an_error_for_good() {
        let [first, second] = [1, 2].map(SystemId::from_random);
        let identity = Identity::default();
        assert!(identity.get().is_err());
        for (observed, is_unchanged) in [
            (first, true),
            (first, true),
            (second, false),
            (first, false),
        ] {
            identity.observe(observed);
            assert_eq!(identity.get().unwrap(), first);
            assert_eq!(identity.check_unchanged().is_ok(), is_unchanged);
        }
    }
}
