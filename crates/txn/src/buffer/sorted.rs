//! [`SortedMap`]: a map by key that is fast for keys in ascending order, as bulk loads often have them.

use std::collections::{BTreeMap, btree_map};
use std::iter::Chain;
use std::slice;

use base::{Key, Span};

base::threshold! {
    /// A write buffer with this many keys keeps ascending ones in a list. Smaller transactions use a tree only.
    TREE_MIN: usize = 16, Count "txn.appended_after_keys", drawn 1..=4;
}

/// A tree, and a vector for the keys above all keys of the tree.
pub(super) struct SortedMap<V> {
    tree: BTreeMap<TreeKey, V>,
    /// In ascending order.
    tail: Vec<(Key, V)>,
}

/// A key with a copy of its first 24 bytes, padded with zeros, which keeps the order. These decide most comparisons, so a
/// search among scattered keys seldom follows a pointer.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TreeKey {
    start: (u64, u64, u64),
    key: Key,
}

impl TreeKey {
    fn new(key: Key) -> TreeKey {
        let mut words = [[0_u8; 8]; 3];
        let len = key.as_bytes().len().min(24);
        words.as_flattened_mut()[..len].copy_from_slice(&key.as_bytes()[..len]);
        let [first, second, third] = words.map(u64::from_be_bytes);
        TreeKey { start: (first, second, third), key }
    }
}

/// Entries in key order, from either end.
pub(super) type Range<'a, V> = Chain<Tree<'a, V>, Tail<'a, V>>;
type Tree<'a, V> =
    std::iter::Map<btree_map::Range<'a, TreeKey, V>, fn((&'a TreeKey, &'a V)) -> (&'a Key, &'a V)>;
type Tail<'a, V> = std::iter::Map<slice::Iter<'a, (Key, V)>, fn(&'a (Key, V)) -> (&'a Key, &'a V)>;

impl<V> SortedMap<V> {
    pub fn new() -> SortedMap<V> {
        SortedMap { tree: BTreeMap::new(), tail: Vec::new() }
    }

    pub fn len(&self) -> usize {
        self.tree.len() + self.tail.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn is_above_all(&self, key: &Key) -> bool {
        match self.tail.last() {
            Some((last, _)) => key > last,
            None => {
                self.tree.len() >= TREE_MIN.get()
                    && self.tree.last_key_value().is_some_and(|(last, _)| *key > last.key)
            }
        }
    }

    /// The number of keys in the tail that are below this one.
    fn below(&self, key: &Key) -> usize {
        self.tail.partition_point(|(other, _)| other < key)
    }

    fn reaches_tail(&self, key: &Key) -> bool {
        self.tail.first().is_some_and(|(first, _)| key >= first)
    }

    pub fn get(&self, key: &Key) -> Option<&V> {
        if self.is_empty() || self.is_above_all(key) {
            None
        } else if self.reaches_tail(key) {
            self.tail.get(self.below(key)).filter(|(found, _)| found == key).map(|(_, value)| value)
        } else {
            self.tree.get(&TreeKey::new(key.clone()))
        }
    }

    /// Adds an entry. If the key has one, changes nothing, and returns its value and the new one.
    pub fn try_insert(&mut self, key: Key, value: V) -> Option<(&mut V, V)> {
        if self.is_above_all(&key) {
            self.tail.push((key, value));
            return None;
        }
        if self.reaches_tail(&key) {
            let at = self.below(&key);
            if self.tail[at].0 == key {
                return Some((&mut self.tail[at].1, value));
            }
            self.tree.extend(
                std::mem::take(&mut self.tail).into_iter().map(|(key, value)| (TreeKey::new(key), value)),
            );
        }
        match self.tree.entry(TreeKey::new(key)) {
            btree_map::Entry::Occupied(entry) => Some((entry.into_mut(), value)),
            btree_map::Entry::Vacant(entry) => {
                entry.insert(value);
                None
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Key, &V)> {
        self.tree.iter().map(tree_parts).chain(self.tail.iter().map(parts))
    }

    pub fn range(&self, span: &Span) -> Range<'_, V> {
        let end = (&span.end).max(&span.start);
        let tail = &self.tail[self.below(&span.start)..self.below(end)];
        let tail: Tail<'_, V> = tail.iter().map(parts);
        let within = match self.tree.is_empty() {
            true => self.tree.range::<TreeKey, _>(..),
            false => self.tree.range(TreeKey::new(span.start.clone())..TreeKey::new(end.clone())),
        };
        let tree: Tree<'_, V> = within.map(tree_parts);
        tree.chain(tail)
    }
}

fn tree_parts<'a, V>((key, value): (&'a TreeKey, &'a V)) -> (&'a Key, &'a V) {
    (&key.key, value)
}

fn parts<V>((key, value): &(Key, V)) -> (&Key, &V) {
    (key, value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn tree_keys_keep_the_order(shared in 0usize..28, ends in prop::collection::vec(prop::collection::vec(0u8..2, 0..4), 2)) {
            let key = |end: &[u8]| Key::from([vec![1_u8; shared].as_slice(), end].concat());
            let order = key(&ends[0]).cmp(&key(&ends[1]));
            prop_assert_eq!(TreeKey::new(key(&ends[0])).cmp(&TreeKey::new(key(&ends[1]))), order);
        }

        #[test]
        fn it_is_a_map(steps in prop::collection::vec(prop_oneof![9 => 1i32..4, 1 => -30i32..1], 0..200)) {
            let key = |number: i32| Key::from((number.max(0) as u16).to_be_bytes().to_vec());
            let (mut map, mut plain, mut at) = (SortedMap::<usize>::new(), BTreeMap::new(), 0_i32);
            for (value, step) in steps.into_iter().enumerate() {
                let number = at + step;
                at = number.max(at);
                prop_assert_eq!(map.get(&key(number)), plain.get(&key(number)));
                let old = map.try_insert(key(number), value).map(|(old, new)| std::mem::replace(old, new));
                prop_assert_eq!(old, plain.insert(key(number), value));
                let span = Span::new(key(number - 9), key(at - 2));
                let within = plain.iter().filter(|(key, _)| span.contains(key.as_bytes()));
                prop_assert!(map.range(&span).rev().eq(within.rev()));
            }
            prop_assert!(map.len() == plain.len() && map.iter().eq(&plain));
        }
    }
}
