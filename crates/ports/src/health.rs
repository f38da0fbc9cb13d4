//! Readiness: which components of a program work right now.

use crate::{ApplicationsStart, Ports};
use futures::future::{BoxFuture, join_all};
use model::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A part that does not respond within this time counts as not working.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentHealth {
    pub name: &'static str,
    pub ok: bool,
    /// Whether the program is ready only if this part works.
    pub required: bool,
    /// "ok", or what is wrong.
    pub detail: String,
}

/// The components of a program, each with its probe. Cheap to clone.
#[derive(Clone, Default)]
pub struct Health(Arc<Vec<Probe>>);

/// When a program needs a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Required {
    Always,
    /// Until the part has worked once. After that, the program stays ready without it.
    AtStart,
    Never,
}

pub struct Probe {
    name: &'static str,
    required: Required,
    has_worked: AtomicBool,
    check: Check,
}

type Check = Box<dyn Fn() -> BoxFuture<'static, Result<(), Error>> + Send + Sync>;

impl Probe {
    pub fn new<F>(
        name: &'static str,
        required: Required,
        check: impl Fn() -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        Self {
            name,
            required,
            has_worked: AtomicBool::new(false),
            check: Box::new(move || Box::pin(check())),
        }
    }

    async fn run(&self) -> ComponentHealth {
        let outcome = tokio::time::timeout(PROBE_TIMEOUT, (self.check)()).await;
        let (ok, detail) = match outcome {
            Ok(Ok(())) => (true, "ok".to_owned()),
            Ok(Err(error)) => (false, error.to_string()),
            Err(_) => (
                false,
                format!("did not respond within {} s", PROBE_TIMEOUT.as_secs()),
            ),
        };
        let has_worked = self.has_worked.fetch_or(ok, Ordering::Relaxed);
        ComponentHealth {
            name: self.name,
            ok,
            required: match self.required {
                Required::Always => true,
                Required::AtStart => !has_worked,
                Required::Never => false,
            },
            detail,
        }
    }
}

impl Health {
    pub fn new(probes: Vec<Probe>) -> Self {
        Self(Arc::new(probes))
    }

    /// The components of a program that contains all backends itself.
    pub fn of_all(ports: &Ports) -> Self {
        let Ports {
            store,
            publisher,
            search,
            ..
        } = ports.clone();
        Self::new(vec![
            Probe::new("store", Required::Always, move || {
                let store = store.clone();
                let start = ApplicationsStart::Offset(0);
                async move { store.applications(start, 1).await.map(drop) }
            }),
            Probe::new("queue", Required::Always, move || {
                let publisher = publisher.clone();
                async move { publisher.ready().await }
            }),
            Probe::new("index", Required::Always, move || {
                let search = search.clone();
                async move { search.ready().await }
            }),
        ])
    }

    /// Probes all components at the same time.
    pub async fn components(&self) -> Vec<ComponentHealth> {
        join_all(self.0.iter().map(Probe::run)).await
    }
}

/// Whether a program with these components can do its work.
pub fn ready(components: &[ComponentHealth]) -> bool {
    components.iter().all(|part| part.ok || !part.required)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probe(name: &'static str, required: Required, works: &Arc<AtomicBool>) -> Probe {
        let works = works.clone();
        Probe::new(name, required, move || {
            let ok = works.load(Ordering::Relaxed);
            async move {
                if ok {
                    Ok(())
                } else {
                    Err(Error::Busy("restarting".into()))
                }
            }
        })
    }

    #[tokio::test]
    async fn a_program_is_unready_only_while_a_required_part_fails() {
        for (required, at_first, later) in [
            (Required::Always, false, false),
            (Required::AtStart, false, true),
            (Required::Never, true, true),
        ] {
            let works = Arc::new(AtomicBool::new(false));
            let health = Health::new(vec![probe("a part", required, &works)]);
            assert_eq!(ready(&health.components().await), at_first, "{required:?}");
            works.store(true, Ordering::Relaxed);
            assert!(ready(&health.components().await), "{required:?}");
            works.store(false, Ordering::Relaxed);
            let components = health.components().await;
            assert_eq!(ready(&components), later, "{required:?}");
            assert_eq!(components[0].detail, "busy: restarting");
        }
    }
}
