//! A complete system in one process and one directory: `Ops`, store, queue, index and worker,
//! without HTTP.

use crate::system::TIMEOUT;
use adapters::{Embedded, EmbeddedSettings, open_embedded};
use model::command::Origin;
use model::error::{Error, Result};
use model::{
    Accepted, Access, Content, FixedFields, IdempotencyKey, Message, Name, Number, TenantId,
};
use ops::{
    ChangeOptions, ChatEdit, Credential, MaybeStored, NewChat, NewMessage, Ops, SearchInput, counts,
};
use ports::{MessagePage, Sort, Window};
use std::path::Path;
use std::time::Duration;
use testkit::eventually::eventually;
use worker::WorkerTasks;

const FOLD_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct System {
    pub(crate) embedded: Embedded,
    ops: Ops,
    running: WorkerTasks,
}

impl System {
    pub(crate) async fn start(dir: &Path) -> Self {
        Self::start_with(dir, None, |_| {}).await
    }

    /// `change` can replace the ports of the worker, for example by ones that fail.
    pub(crate) async fn start_with(
        dir: &Path,
        max_pages: Option<u32>,
        change: impl FnOnce(&mut Embedded),
    ) -> Self {
        let settings = EmbeddedSettings {
            data_dir: dir.to_owned(),
            number_block: 256,
            max_pages,
        };
        let mut embedded = open_embedded(&settings).await.unwrap();
        change(&mut embedded);
        let running = worker::start(
            &embedded.worker_ports,
            embedded.take_overflow(),
            FOLD_INTERVAL,
            model::Lifetimes::default(),
        )
        .await
        .unwrap();
        Self {
            ops: Ops::new(embedded.ports.clone()),
            embedded,
            running,
        }
    }

    /// Stops cleanly, like a process that gets a stop signal.
    pub(crate) async fn stop(self) {
        self.running.stop().await.unwrap();
        self.embedded.close().await.unwrap();
    }

    pub(crate) fn ops(&self) -> &Ops {
        &self.ops
    }

    /// Panics unless every stored count equals the number of its rows.
    pub(crate) async fn expect_exact_counts(&self) {
        let audited = counts::audit(&*self.embedded.worker_ports.store, false).await;
        assert_eq!(audited.unwrap().1, []);
    }

    /// Creates an application.
    pub(crate) async fn create_tenant(&self) -> TenantId {
        let name = Name::parse("a tenant").unwrap();
        let created = self.ops().create_application(name, None).await.unwrap();
        self.authenticate(created.application.token.as_str()).await
    }

    pub(crate) async fn authenticate(&self, token: &str) -> TenantId {
        self.ops()
            .authenticate(token, Credential::Open)
            .await
            .unwrap()
            .tenant
    }

    /// Creates an application with one chat.
    pub(crate) async fn create_chat(&self) -> Chat {
        let tenant = self.create_tenant().await;
        Chat::create(self.ops(), tenant).await.unwrap()
    }
}

/// A chat, with functions that write to it and read from it.
#[derive(Clone)]
pub(crate) struct Chat {
    pub(crate) ops: Ops,
    pub(crate) tenant: TenantId,
    pub(crate) number: Number,
}

impl Chat {
    pub(crate) async fn create(ops: &Ops, tenant: TenantId) -> Result<Self> {
        let accepted = ops
            .create_chat(tenant, NewChat::default(), None, Origin::default())
            .await?;
        Ok(Self {
            ops: ops.clone(),
            tenant,
            number: accepted.number,
        })
    }

    /// The same chat after a restart.
    pub(crate) fn after_restart(&self, system: &System) -> Self {
        Self {
            ops: system.ops().clone(),
            ..self.clone()
        }
    }

    pub(crate) async fn send(&self, text: &str) -> Result<Accepted> {
        self.send_with_key(text, None).await
    }

    pub(crate) async fn send_with_key(&self, text: &str, key: Option<&str>) -> Result<Accepted> {
        let new = NewMessage {
            files: Default::default(),
            sender: None,
            content: Content::parse(text).unwrap(),
            metadata: None,
            fixed: FixedFields::default(),
            created_at: None,
        };
        let key = key.map(|key| IdempotencyKey::parse(key).unwrap());
        let origin = Origin::default();
        self.ops
            .create_message(self.tenant, self.number, new, key, origin)
            .await
    }

    /// Sends `count` messages one after the other, and returns their numbers.
    pub(crate) async fn send_many(&self, text: &str, count: u64) -> Vec<u64> {
        let mut numbers = Vec::new();
        for _ in 0..count {
            numbers.push(self.send(text).await.unwrap().number.get());
        }
        numbers
    }

    pub(crate) async fn read(&self, number: u64) -> Result<Message> {
        let number = Number::new(number).unwrap();
        match self
            .ops
            .message(self.tenant, self.number, number, Duration::ZERO)
            .await?
        {
            MaybeStored::Stored(message) => Ok(message),
            MaybeStored::Processing => panic!("an accepted message is already stored"),
        }
    }

    pub(crate) async fn page(&self, after: u64) -> MessagePage {
        let window = Window::After(after);
        let page = self
            .ops
            .messages(self.tenant, self.number, None, window, 100);
        page.await.unwrap()
    }

    pub(crate) async fn count(&self) -> u64 {
        match self.ops.chat(self.tenant, self.number).await.unwrap() {
            MaybeStored::Stored(chat) => chat.messages_count,
            MaybeStored::Processing => panic!("an accepted chat is already stored"),
        }
    }

    pub(crate) async fn rename(&self, name: &str) -> Result<Accepted> {
        let edit = ChatEdit {
            retention_days: None,
            name: Some(Some(Name::parse(name).unwrap())),
            metadata: None,
        };
        let options = ChangeOptions::default();
        let change = self
            .ops
            .edit_chat(self.tenant, self.number, edit, None, options);
        Ok(change.await?.accepted)
    }

    pub(crate) async fn delete(&self) {
        self.ops
            .delete_chat(self.tenant, self.number, ChangeOptions::default())
            .await
            .unwrap();
    }

    /// The numbers of the messages that a search in this chat finds.
    pub(crate) async fn search(&self, query: &str) -> Result<Vec<u64>> {
        let input = SearchInput {
            query: query.into(),
            page: 1,
            per_page: 100,
            sort: Sort::Number,
            author: None,
            since: None,
            until: None,
        };
        let page = self
            .ops
            .search(
                self.tenant,
                ops::Actor::Application(Access::Read),
                Some(self.number),
                input,
            )
            .await?;
        let numbers = page.messages.iter().map(|found| found.message.number.get());
        Ok(numbers.collect())
    }

    pub(crate) async fn expect_to_find(&self, query: &str, expected: &[u64]) {
        let search = async || self.search(query).await.unwrap();
        eventually(TIMEOUT, search, |found| found == expected).await;
    }
}

pub(crate) fn is_outcome_unknown(error: &Error) -> bool {
    matches!(error, Error::OutcomeUnknown { .. })
}
