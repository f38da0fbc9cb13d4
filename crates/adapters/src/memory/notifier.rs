//! Notifications within one process: what has happened since a reader was last notified.

use async_trait::async_trait;
use parking_lot::Mutex;
use ports::{ChangeNotifier, Notification};
use tokio::sync::Notify;

/// The maximum number of signals that wait for a reader. Further ones are dropped.
const MAX_SIGNALS: usize = 1_000;

#[derive(Default)]
pub struct MemoryNotifier {
    waiting: Mutex<Notification>,
    added: Notify,
}

#[async_trait]
impl ChangeNotifier for MemoryNotifier {
    fn notify(&self, notification: Notification) {
        let mut waiting = self.waiting.lock();
        let Notification { apps, signals } = notification;
        waiting.apps.extend(apps);
        waiting.signals.extend(signals);
        waiting.signals.truncate(MAX_SIGNALS);
        drop(waiting);
        self.added.notify_one();
    }

    async fn notified(&self) -> Notification {
        loop {
            let notification = {
                let mut waiting = self.waiting.lock();
                std::mem::take(&mut *waiting)
            };
            if notification != Notification::default() {
                return notification;
            }
            self.added.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use model::{AppId, Number, Signal, SignalKind, User};

    #[tokio::test]
    async fn an_application_that_changes_often_is_reported_once_and_every_signal_in_order() {
        let notifier = MemoryNotifier::default();
        let [a, b] = [1, 2].map(AppId::from_stored);
        let signals = ["ada", "bob"].map(|user| Signal {
            app: a,
            chat: Number::MAX,
            user: User::parse(user).unwrap(),
            kind: SignalKind::Typing,
            is_private: false,
        });
        for app in [a, b, a] {
            notifier.notify(Notification::from_iter([app]));
        }
        for signal in &signals {
            notifier.notify(signal.clone().into());
        }
        let expected = Notification {
            apps: [a, b].into(),
            signals: signals.into(),
        };
        assert_eq!(notifier.notified().await, expected);
        assert_eq!(notifier.notified().now_or_never(), None);
        notifier.notify(Notification::from_iter([b]));
        assert_eq!(notifier.notified().await, Notification::from_iter([b]));
    }
}
