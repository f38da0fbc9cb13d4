//! Conformance tests for every implementation of `Sequences`, one function per promise.

use super::fixture::{Store, Tenant, new_uid, number, retry};
use futures::future::join_all;
use model::{Fingerprint, Scope};
use ports::{Block, BlockRequest, StoredRequest, UnusedNumbers};

async fn reserve(store: &Store, scope: Scope, size: u32, expected_lo: Option<u64>) -> Block {
    let request = BlockRequest {
        scope,
        size,
        expected_lo,
        at_least: 0,
    };
    let blocks = retry(|| store.sequences.reserve(std::slice::from_ref(&request))).await;
    assert_eq!(blocks.len(), 1, "one block per request");
    blocks[0]
}

async fn high(store: &Store, scope: Scope) -> u64 {
    store.sequences.high(scope).await.expect("high")
}

async fn jumps(store: &Store, scope: Scope) -> Vec<u64> {
    let jumps = store.upkeep.jumps(scope, 0, u64::from(u32::MAX)).await;
    jumps.expect("jumps")
}

pub(crate) async fn consecutive_blocks_are_adjacent(store: Store) {
    let scope = Scope::Chats(Tenant::new(&store).await.app());
    assert_eq!(high(&store, scope).await, 0);
    let first = reserve(&store, scope, 10, None).await;
    let second = reserve(&store, scope, 5, Some(10)).await;
    assert_eq!(first, Block { lo: 0, hi: 10 });
    assert_eq!(second, Block { lo: 10, hi: 15 });
    assert_eq!(high(&store, scope).await, 15);
}

pub(crate) async fn each_scope_has_its_own_blocks_and_they_are_returned_in_order(store: Store) {
    let tenant = Tenant::new(&store).await;
    let scopes = [
        Scope::Revs(tenant.chat(1)),
        Scope::Chats(tenant.app()),
        Scope::Messages(tenant.chat(12)),
        Scope::Messages(tenant.chat(1)),
    ];
    let requests: Vec<BlockRequest> = scopes
        .iter()
        .zip(1..)
        .map(|(scope, size)| BlockRequest {
            scope: *scope,
            size,
            expected_lo: None,
            at_least: 0,
        })
        .collect();
    let blocks = retry(|| store.sequences.reserve(&requests)).await;
    let ends: Vec<u64> = blocks.iter().map(|block| block.hi).collect();
    assert_eq!(ends, [1, 2, 3, 4]);
    for (scope, block) in scopes.into_iter().zip(blocks) {
        assert_eq!(high(&store, scope).await, block.hi);
    }
}

pub(crate) async fn one_call_may_reserve_a_scope_twice(store: Store) {
    let scope = Scope::Chats(Tenant::new(&store).await.app());
    let request = BlockRequest {
        scope,
        size: 3,
        expected_lo: None,
        at_least: 0,
    };
    let requests = [request, request];
    let blocks = retry(|| store.sequences.reserve(&requests)).await;
    assert_eq!(blocks, [Block { lo: 0, hi: 3 }, Block { lo: 3, hi: 6 }]);
}

pub(crate) async fn a_block_that_does_not_continue_the_callers_last_one_records_a_jump(
    store: Store,
) {
    let scope = Scope::Chats(Tenant::new(&store).await.app());
    reserve(&store, scope, 10, None).await;
    reserve(&store, scope, 10, Some(10)).await;
    assert_eq!(jumps(&store, scope).await, [0_u64; 0]);
    // First another process, which holds no block; then one whose block is no longer the latest.
    reserve(&store, scope, 10, None).await;
    reserve(&store, scope, 10, Some(20)).await;
    reserve(&store, scope, 10, Some(40)).await;
    assert_eq!(jumps(&store, scope).await, [20, 30]);
}

pub(crate) async fn a_block_starts_above_the_numbers_that_the_caller_knows(store: Store) {
    let scope = Scope::Chats(Tenant::new(&store).await.app());
    let reserve_above = async |at_least| {
        let requests = [BlockRequest {
            scope,
            size: 10,
            expected_lo: None,
            at_least,
        }];
        retry(|| store.sequences.reserve(&requests)).await[0]
    };
    // Without a sequence, with one that is too low, and with one that is high enough.
    let mut end = 0;
    for at_least in [100, 5_000_000, 50] {
        let block = reserve_above(at_least).await;
        assert!(block.lo >= at_least.max(end), "{block:?}");
        assert_eq!(block.hi, block.lo + 10);
        assert_eq!(high(&store, scope).await, block.hi);
        assert_eq!(jumps(&store, scope).await.last(), Some(&block.lo));
        end = block.hi;
    }
}

pub(crate) async fn no_number_is_in_two_blocks(store: Store) {
    let scope = Scope::Messages(Tenant::new(&store).await.chat(1));
    let tasks = (0..16).map(|task: u32| {
        let store = store.clone();
        tokio::spawn(async move {
            let mut blocks = Vec::new();
            for size in 1..=8 {
                blocks.push(reserve(&store, scope, size + task % 3, None).await);
            }
            blocks
        })
    });
    let reserved = join_all(tasks).await;
    let mut blocks: Vec<Block> = reserved
        .into_iter()
        .flat_map(|blocks| blocks.expect("no task panics"))
        .collect();
    blocks.sort_by_key(|block| block.lo);
    assert_eq!(blocks[0].lo, 0);
    assert!(blocks.windows(2).all(|pair| pair[0].hi == pair[1].lo));
    assert_eq!(
        blocks.last().map(|block| block.hi),
        Some(high(&store, scope).await)
    );
}

pub(crate) async fn unused_numbers_are_given_back_only_while_their_block_is_the_last(store: Store) {
    let tenant = Tenant::new(&store).await;
    let (last, continued) = (Scope::Chats(tenant.app()), Scope::Revs(tenant.chat(1)));
    reserve(&store, last, 10, None).await;
    reserve(&store, continued, 10, None).await;
    reserve(&store, continued, 10, None).await;
    let unused = [last, continued].map(|scope| UnusedNumbers {
        scope,
        last: 4,
        block_end: 10,
    });
    retry(|| store.sequences.give_back(&unused)).await;
    assert_eq!(high(&store, last).await, 4);
    assert_eq!(high(&store, continued).await, 20);
    // The next block continues right after the last number that was given.
    let next = reserve(&store, last, 10, None).await;
    assert_eq!(next, Block { lo: 4, hi: 14 });
}

pub(crate) async fn the_first_number_bound_to_a_chat_key_stays(store: Store) {
    let tenant = Tenant::new(&store).await;
    let (uid, fingerprint) = (new_uid(), Fingerprint::of(&[b"body"]));
    let other = Fingerprint::of(&[b"other body"]);
    let bind = |n, fingerprint| {
        let sequences = &store.sequences;
        retry(move || sequences.bind_chat(tenant.id, uid, number(n), fingerprint))
    };
    let bound = StoredRequest {
        chat: number(7),
        number: number(7),
        fingerprint: Some(fingerprint),
    };
    assert_eq!(bind(7, fingerprint).await, bound);
    assert_eq!(bind(8, other).await, bound);
    assert_eq!(bind(7, fingerprint).await, bound);
    let read = store.reader.chat_by_uid(tenant.id, uid).await;
    assert_eq!(read.expect("chat_by_uid"), Some(bound));
}

pub(crate) async fn a_chat_key_bound_concurrently_gets_one_number(store: Store) {
    let tenant = Tenant::new(&store).await;
    let (uid, fingerprint) = (new_uid(), Fingerprint::of(&[b"body"]));
    let bound = join_all((1..=16).map(|n| {
        let sequences = &store.sequences;
        retry(move || sequences.bind_chat(tenant.id, uid, number(n), fingerprint))
    }))
    .await;
    assert!(bound.iter().all(|stored| *stored == bound[0]), "{bound:?}");
}
