//! Conformance tests for the rows of files, one function per promise.

use super::fixture::{
    NOW, Store, Tenant, create_message, delete_chat, delete_message, new_uid, number, retry,
};
use super::members::user;
use model::command::{Command, CreateMessage};
use model::error::Error;
use model::{File, FileKey, FileName, Files, Millis, Uid, Usage, clock};
use std::collections::HashSet;

const HOUR_MS: i64 = 60 * 60 * 1_000;

fn new_file() -> File {
    File {
        id: new_uid(),
        name: FileName::parse("Zoë.png").expect("the name is valid"),
        media_type: "image/png".to_owned(),
        size: 1_000_000,
        dimensions: Some((3, 2)),
        secret: rand::random(),
    }
}

impl Tenant {
    pub(super) async fn upload(&self, chat: u64, uploader: &str) -> File {
        let (file, rows, uploader) = (new_file(), &self.store.all, user(uploader));
        retry(|| rows.begin_upload(self.id, number(chat), file.id, Some(&uploader), NOW)).await;
        retry(|| rows.end_upload(self.id, &file, NOW)).await;
        file
    }

    /// `None` without a row, otherwise whether the file is attached.
    pub(super) async fn is_attached(&self, file: &File) -> Option<bool> {
        retry(|| self.store.all.file(file.id))
            .await
            .map(|row| row.is_attached)
    }

    pub(super) fn message_with(&self, chat: u64, message: u64, file: &File) -> CreateMessage {
        let mut create = create_message(self.message(chat, message), "");
        create.fixed.files = Some(Files::new(std::slice::from_ref(file)));
        create
    }

    /// Those whose bytes can be deleted at this time.
    pub(super) async fn removed_files(&self, now: Millis) -> HashSet<Uid> {
        let removed = retry(|| self.store.reconcile.removed_files(100, now))
            .await
            .into_iter();
        removed
            .filter(|file| file.app == self.app())
            .map(|file| file.id)
            .collect()
    }

    async fn bind(
        &self,
        chat: u64,
        uploader: &str,
        ids: &[Uid],
        message: Uid,
    ) -> Result<Vec<File>, Error> {
        self.store
            .all
            .bind_files(self.chat(chat), Some(&user(uploader)), ids, message, NOW)
            .await
    }
}

pub(crate) async fn a_file_is_bound_to_one_message_of_its_uploader_and_chat(store: Store) {
    let (tenant, other) = (
        Tenant::with_chats(&store, 2).await,
        Tenant::with_chats(&store, 1).await,
    );
    let (file, first, second) = (tenant.upload(1, "ada").await, new_uid(), new_uid());
    let (ids, with_unknown) = ([file.id], [file.id, new_uid()]);
    for (of, chat, uploader, ids) in [
        (&tenant, 2, "ada", &ids[..]),
        (&tenant, 1, "Ada", &ids),
        (&other, 1, "ada", &ids),
        (&tenant, 1, "ada", &with_unknown),
    ] {
        let bound = of.bind(chat, uploader, ids, second).await;
        assert!(matches!(bound, Err(Error::Invalid { .. })), "{bound:?}");
    }
    for _ in 0..2 {
        assert_eq!(
            tenant
                .bind(1, "ada", &ids, first)
                .await
                .expect("bind_files"),
            std::slice::from_ref(&file)
        );
    }
    assert!(tenant.bind(1, "ada", &ids, second).await.is_err());
    retry(|| store.all.free_files(tenant.id, first)).await;
    assert!(tenant.bind(1, "ada", &ids, second).await.is_ok());

    let create = CreateMessage {
        uid: second,
        ..tenant.message_with(1, 1, &file)
    };
    tenant.execute([Command::CreateMessage(create)]).await;
    retry(|| store.all.free_files(tenant.id, second)).await;
    assert_eq!(tenant.is_attached(&file).await, Some(true));
    assert!(tenant.bind(1, "ada", &ids, first).await.is_err());
    tenant.expect_right_counts().await;
}

pub(crate) async fn files_are_removed_with_their_message_chat_or_application(store: Store) {
    let (tenant, later) = (
        Tenant::with_chats(&store, 2).await,
        clock::now().plus(HOUR_MS),
    );
    // Without uploads, as in a replay.
    let files: [File; 5] = std::array::from_fn(|_| new_file());
    let ids = |count: usize| HashSet::from_iter(files[..count].iter().map(|file| file.id));
    let send = |chat, message, file| {
        Command::CreateMessage(tenant.message_with(chat, message, &files[file]))
    };
    let creates = [send(1, 1, 0), send(1, 2, 1), send(2, 1, 4)];
    tenant.execute([creates.clone(), creates].concat()).await;
    store.fold().await;
    assert_eq!(tenant.used().await.bytes / 1_000_000, 3);

    tenant
        .execute([delete_message(tenant.message(1, 1), 1)])
        .await;
    assert_eq!(tenant.removed_files(later).await, ids(1));

    tenant.execute([delete_chat(tenant.chat(1), 2)]).await;
    assert_eq!(tenant.is_attached(&files[1]).await, None);
    store.purge_and_clean_up(later).await;
    assert_eq!(tenant.removed_files(later.plus(1)).await, ids(2));

    // These arrive after the purge of their chat.
    tenant.execute([send(1, 3, 2), send(1, 4, 3)]).await;
    store.fold().await;
    store.purge_and_clean_up(later).await;
    assert_eq!(tenant.removed_files(later.plus(1)).await, ids(4));
    assert_eq!(tenant.used().await.bytes / 1_000_000, 1);
    tenant.expect_right_counts().await;

    tenant.delete().await;
    assert_eq!(tenant.is_attached(&files[4]).await, None);
    store.purge_and_clean_up(later).await;
    while retry(|| store.upkeep.remove(100, later)).await > 0 {}
    assert_eq!(tenant.removed_files(later.plus(1)).await, ids(5));
}

/// A kill leaves a file in one of these states.
pub(crate) async fn a_file_without_a_stored_message_is_removed_whatever_its_state(store: Store) {
    let (tenant, rows, later) = (
        Tenant::with_chats(&store, 1).await,
        &store.reconcile,
        NOW.plus(HOUR_MS),
    );
    let (incomplete, orphan) = (new_file(), new_uid());
    retry(|| {
        store
            .all
            .begin_upload(tenant.id, number(1), incomplete.id, None, NOW)
    })
    .await;
    let (unused, bound) = (tenant.upload(1, "ada").await, tenant.upload(1, "ada").await);
    tenant
        .bind(1, "ada", &[bound.id], new_uid())
        .await
        .expect("bind_files");
    retry(|| {
        rows.remove_file(
            FileKey {
                app: tenant.app(),
                id: orphan,
            },
            NOW,
        )
    })
    .await;

    assert_eq!(retry(|| rows.remove_unused_files(9, NOW, NOW)).await, 0);
    assert_eq!(
        retry(|| rows.remove_unused_files(9, NOW.plus(1), NOW)).await,
        2
    );
    // A part of the incomplete one may still arrive.
    assert_eq!(
        tenant.removed_files(NOW.plus(1)).await,
        [orphan, unused.id].into()
    );
    assert_eq!(
        store
            .all
            .end_upload(tenant.id, &incomplete, NOW)
            .await
            .map_err(|error| matches!(error, Error::Gone)),
        Err(true)
    );

    assert!(
        !retry(|| rows.has_bound_files(NOW)).await
            && retry(|| rows.has_bound_files(NOW.plus(1))).await
    );
    for (except, freed) in [([tenant.app()].into(), 0), (HashSet::new(), 1)] {
        assert_eq!(
            retry(|| rows.free_old_files(9, NOW.plus(1), &except, NOW)).await,
            freed
        );
    }
    retry(|| rows.remove_unused_files(9, NOW.plus(1), NOW)).await;
    let removed = tenant.removed_files(later).await;
    assert_eq!(removed, [incomplete.id, orphan, unused.id, bound.id].into());

    for id in removed {
        retry(|| {
            rows.forget_file(FileKey {
                app: tenant.app(),
                id,
            })
        })
        .await;
    }
    let left = retry(|| rows.file_sizes(None, 100)).await;
    assert!(left.iter().all(|(file, _)| file.app != tenant.app()));
    tenant.execute([delete_chat(tenant.chat(1), 1)]).await;
    store.fold().await;
    assert_eq!(tenant.used().await, Usage::default());
}

pub(crate) async fn an_upload_is_refused_after_100_unsent_ones_and_after_the_delete_of_its_chat(
    store: Store,
) {
    let (tenant, ada, late) = (Tenant::with_chats(&store, 1).await, user("ada"), new_file());
    let begin = |id| {
        store
            .all
            .begin_upload(tenant.id, number(1), id, Some(&ada), NOW)
    };
    let sent = tenant.upload(1, "ada").await;
    for _ in 1..100 {
        retry(|| begin(new_uid())).await;
    }
    assert!(matches!(begin(late.id).await, Err(Error::Forbidden(_))));
    tenant.upload(1, "bob").await;
    tenant
        .bind(1, "ada", &[sent.id], new_uid())
        .await
        .expect("bind_files");
    retry(|| begin(late.id)).await;

    tenant.execute([delete_chat(tenant.chat(1), 1)]).await;
    assert!(matches!(
        store.all.end_upload(tenant.id, &late, NOW).await,
        Err(Error::Gone)
    ));
}
