//! Notifications about changes, from workers to every process that serves readers.

use super::virtual_host::{TIMEOUT, in_virtual_host};
use adapters::rabbitmq::RabbitQueue;
use model::{AppId, Number, Signal, SignalKind, User};
use ports::{ChangeNotifier, Notification};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Notifies until this process is told. Notifications before it listens are lost.
async fn notify_until_told(worker: &RabbitQueue, listening: &RabbitQueue, app: AppId) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        worker.notify(Notification::from_iter([app]));
        let notified = timeout(Duration::from_millis(100), listening.notified()).await;
        if notified.is_ok_and(|notification| notification.apps.contains(&app)) {
            return;
        }
        assert!(
            Instant::now() < deadline,
            "no notification within {TIMEOUT:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_process_is_notified_of_changes_and_signals() {
    in_virtual_host(|host| async move {
        let worker = host.ready().await;
        let processes = [host.ready().await, host.ready().await];
        let [first, second] = [1, 2].map(AppId::from_stored);
        for process in &processes {
            notify_until_told(&worker, process, first).await;
        }
        let signal = Signal {
            app: second,
            chat: Number::MAX,
            user: User::parse("ada").unwrap(),
            kind: SignalKind::Typing,
            is_private: false,
        };
        worker.notify(signal.clone().into());
        for process in &processes {
            let told = async { while !process.notified().await.signals.contains(&signal) {} };
            timeout(TIMEOUT, told).await.unwrap();
        }
    })
    .await;
}
