//! A queue in which groups take turns, and within a group its members.

use crate::requester::{Group, Member, Requester};
use foldhash::HashMap;
use std::collections::VecDeque;
use std::hash::Hash;

/// The items of one requester stay in order.
pub struct FairQueue<T>(RoundRobin<Group, RoundRobin<Member, VecDeque<T>>>);

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self(RoundRobin::default())
    }
}

impl<T> FairQueue<T> {
    pub fn push(&mut self, requester: Requester, item: T) {
        let members = self.0.entry(requester.group);
        members.entry(requester.member).push_back(item);
    }

    pub fn pop(&mut self) -> Option<T> {
        self.pop_if(|_| true).map(|(_, item)| item)
    }

    /// The next item whose requester may be served. The others keep their places.
    pub(crate) fn pop_if(
        &mut self,
        may_serve: impl Fn(Requester) -> bool,
    ) -> Option<(Requester, T)> {
        self.0.serve_next(|group, members| {
            let served = members.serve_next(|member, items| {
                let requester = Requester { group, member };
                let item = items.pop_front_if(|_| may_serve(requester))?;
                Some(((requester, item), items.is_empty()))
            })?;
            Some((served, members.order.is_empty()))
        })
    }
}

struct RoundRobin<K, V> {
    order: VecDeque<K>,
    values: HashMap<K, V>,
}

impl<K, V> Default for RoundRobin<K, V> {
    fn default() -> Self {
        Self {
            order: VecDeque::new(),
            values: HashMap::default(),
        }
    }
}

impl<K: Copy + Eq + Hash, V: Default> RoundRobin<K, V> {
    fn entry(&mut self, key: K) -> &mut V {
        self.values.entry(key).or_insert_with(|| {
            self.order.push_back(key);
            V::default()
        })
    }

    /// Calls `serve` for one key after the other until it returns a result, and whether nothing is
    /// left for this key. That key loses its place.
    fn serve_next<R>(
        &mut self,
        mut serve: impl FnMut(K, &mut V) -> Option<(R, bool)>,
    ) -> Option<R> {
        let mut keys = self.order.iter().copied().enumerate();
        let (place, key, (result, is_done)) = keys
            .find_map(|(place, key)| Some((place, key, serve(key, self.values.get_mut(&key)?)?)))?;
        self.order.remove(place);
        if is_done {
            self.values.remove(&key);
        } else {
            self.order.push_back(key);
        }
        Some(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AppId, UserId};

    #[test]
    fn applications_take_turns_and_so_do_their_users() {
        let mut queue = FairQueue::default();
        let items = [
            (1, "ada"),
            (1, "ada"),
            (1, "ada"),
            (1, "bob"),
            (2, "eve"),
            (2, "eve"),
        ];
        for (place, (app, user)) in items.into_iter().enumerate() {
            let user = Some(UserId::of("", user));
            queue.push(Requester::of(AppId::from_stored(app), user), place);
        }
        let order: Vec<usize> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, [0, 4, 3, 5, 1, 2]);
        assert!(queue.0.values.is_empty());
    }
}
