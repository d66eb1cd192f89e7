//! Scripts of one server that use the same keys form a group. They run one after the other, and do not conflict.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::Bytes;

/// What can be in a group.
pub(super) trait Member {
    /// Only members of the same kind share a group.
    type Kind: Copy + Ord;

    fn kind(&self) -> Self::Kind;
    fn keys(&self) -> &[Bytes];
}

/// All groups of a server.
pub(super) struct Groups<M: Member>(Arc<Mutex<State<M>>>);

struct State<M: Member> {
    /// The number of the group that has a key.
    owners: BTreeMap<(M::Kind, Bytes), u64>,
    /// For each group, the members that it has not taken yet.
    newcomers: BTreeMap<u64, Vec<M>>,
    last_number: u64,
}

/// One group, which ends when this is dropped.
pub(super) struct Group<M: Member> {
    groups: Groups<M>,
    number: u64,
    keys: BTreeSet<(M::Kind, Bytes)>,
    /// In the order of their arrival.
    pub(super) members: VecDeque<M>,
}

impl<M: Member> Default for Groups<M> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(State { owners: BTreeMap::new(), newcomers: BTreeMap::new(), last_number: 0 })))
    }
}

fn keys_of<M: Member>(member: &M) -> impl Iterator<Item = (M::Kind, Bytes)> {
    member.keys().iter().map(|key| (member.kind(), key.clone()))
}

impl<M: Member> Groups<M> {
    fn lock(&self) -> MutexGuard<'_, State<M>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds `member` to a group that has one of its keys. If there is none, returns a new one, which the caller must serve.
    pub(super) fn join(&self, member: M) -> Option<Group<M>> {
        let state = &mut *self.lock();
        let owner = keys_of(&member).find_map(|key| state.owners.get(&key));
        if let Some(newcomers) = owner.and_then(|number| state.newcomers.get_mut(number)) {
            newcomers.push(member);
            return None;
        }
        state.last_number += 1;
        let (groups, number) = (Self(self.0.clone()), state.last_number);
        let mut group = Group { groups, number, keys: BTreeSet::new(), members: [member].into() };
        state.newcomers.insert(number, Vec::new());
        group.own_keys(state);
        Some(group)
    }
}

impl<M: Member> Group<M> {
    /// Takes in the newcomers. Returns `false` if the group has no member, and has ended.
    pub(super) fn refill(&mut self) -> bool {
        let groups = Groups(self.groups.0.clone());
        let state = &mut *groups.lock();
        self.members.extend(state.newcomers.get_mut(&self.number).map(std::mem::take).unwrap_or_default());
        self.own_keys(state);
        !self.members.is_empty()
    }

    /// Gives all members to another group that has one of their keys, and returns `true`. If there is none, takes those keys.
    pub(super) fn merge(&mut self) -> bool {
        let (groups, own) = (Groups(self.groups.0.clone()), self.number);
        let state = &mut *groups.lock();
        let other =
            self.members.iter().flat_map(keys_of).find_map(|key| state.owners.get(&key).filter(|it| **it != own));
        let other = other.copied();
        if let Some(other) = other {
            self.members.extend(state.newcomers.remove(&own).unwrap_or_default());
            state.newcomers.entry(other).or_default().extend(self.members.drain(..));
        }
        self.own_keys(state);
        other.is_some()
    }

    /// From now on, the group has the keys of its members, except those that another group has.
    fn own_keys(&mut self, state: &mut State<M>) {
        for key in std::mem::take(&mut self.keys) {
            state.owners.remove(&key);
        }
        for key in self.members.iter().flat_map(keys_of) {
            if *state.owners.entry(key.clone()).or_insert(self.number) == self.number {
                self.keys.insert(key);
            }
        }
    }
}

impl<M: Member> Drop for Group<M> {
    fn drop(&mut self) {
        let groups = Groups(self.groups.0.clone());
        let state = &mut *groups.lock();
        self.members.clear();
        self.own_keys(state);
        state.newcomers.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Member for Vec<Bytes> {
        type Kind = ();

        fn kind(&self) {}

        fn keys(&self) -> &[Bytes] {
            self
        }
    }

    fn keys(names: &str) -> Vec<Bytes> {
        names.split_whitespace().map(Bytes::from).collect()
    }

    #[test]
    fn a_member_joins_by_any_of_its_keys_until_the_group_has_ended() {
        let groups = Groups::default();
        let mut first = groups.join(keys("alice all")).expect("a new group");
        assert!(groups.join(keys("bob all")).is_none() && groups.join(keys("carol")).is_some());
        first.members.clear();
        assert!(first.refill() && first.members == [keys("bob all")]);
        assert!(groups.join(keys("alice")).is_some(), "the group has given up this key");
        first.members.clear();
        assert!(!first.refill() && groups.join(keys("all")).is_some());
        drop(first);
        assert!(groups.lock().owners.is_empty() && groups.lock().newcomers.is_empty());
    }

    #[test]
    fn a_group_that_learns_its_keys_takes_them_or_merges() {
        let groups = Groups::default();
        let [mut first, mut second] = [(); 2].map(|()| groups.join(keys("")).expect("a new group"));
        (first.members[0], second.members[0]) = (keys("k"), keys("k"));
        assert!(!first.merge() && second.merge() && !second.refill());
        assert!(first.refill() && first.members.len() == 2);
    }
}
