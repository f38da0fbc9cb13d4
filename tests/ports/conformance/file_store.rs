//! The conformance test of `FileStore`, on both adapters.

use super::fixture::new_uid;
use adapters::directory::FileDirectory;
use adapters::identity::Identity;
use adapters::s3::Bucket;
use futures::TryStreamExt;
use model::endpoint::{Endpoint, Trust};
use model::error::Error;
use model::{AppId, FileKey, SystemId};
use ports::{FileStore, PART_BYTES};
use testkit::servers;

#[tokio::test]
async fn a_directory_stores_lists_and_removes_files() {
    let dir = tempfile::tempdir().expect("a directory");
    check(&FileDirectory::new(dir.path().join("files"))).await;
}

#[tokio::test]
async fn a_bucket_stores_lists_and_removes_files_and_shows_none_of_another_system() {
    let Some(url) = servers::address(servers::S3) else {
        return;
    };
    let open = |url: &str| {
        let endpoint = Endpoint {
            url: url.into(),
            trust: Trust {
                plaintext: true,
                ..Trust::default()
            },
        };
        Bucket::open(
            &endpoint,
            Identity::known(SystemId::from_random(rand::random())),
        )
        .expect("the URL is valid")
    };
    let (other, file) = (
        open(&url),
        FileKey {
            app: AppId::from_stored(9),
            id: new_uid(),
        },
    );
    other.put(file, 0, "other".into()).await.expect("put");
    check(&open(&url)).await;
    other.remove(file).await.expect("remove");

    let refused = open(&url.replace(":development@", ":guessed-it@"))
        .put(file, 0, "a".into())
        .await;
    assert!(
        matches!(&refused, Err(error @ Error::Unavailable { .. }) if !error.to_string().contains("guessed-it")),
        "{refused:?}"
    );
}

async fn check(store: &dyn FileStore) {
    const PART: u64 = PART_BYTES as u64;
    let list = async || store.list().try_collect::<Vec<_>>().await.expect("list");
    assert_eq!(list().await, []);
    let [small, large] = [9, 10].map(|app| FileKey {
        app: AppId::from_stored(app),
        id: new_uid(),
    });
    let bytes = Vec::from_iter((0..251_u8).cycle().take(2 * PART_BYTES + 7));
    for (part, bytes) in (0..).zip(bytes.chunks(PART_BYTES)) {
        store
            .put(large, part, bytes.to_vec().into())
            .await
            .expect("put");
    }
    store.put(small, 0, "a".into()).await.expect("put");

    let size = bytes.len() as u64;
    for range in [
        0..size,
        1..2,
        PART - 1..PART + 1,
        PART..2 * PART,
        size - 1..size,
    ] {
        let chunks: Vec<_> = store
            .get(large, range.clone())
            .await
            .expect("get")
            .try_collect()
            .await
            .expect("get");
        let [start, end] =
            [range.start, range.end].map(|at| usize::try_from(at).expect("it is small"));
        assert!(chunks.concat() == bytes[start..end], "{range:?}");
    }
    let listed = list().await;
    assert!(listed.is_sorted_by_key(|(file, _)| *file));
    assert_eq!(listed.iter().map(|(_, size)| size).sum::<u64>(), size + 1);
    assert_eq!(store.size(large).await.expect("size"), size);

    for file in [large, small, large] {
        store.remove(file).await.expect("remove");
    }
    assert!(matches!(store.get(large, 0..1).await, Err(Error::NotFound)));
    assert_eq!(
        (store.size(large).await.expect("size"), list().await),
        (0, vec![])
    );
}
