//! Finds the descriptors of a store by key, without reading all of them.
//!
//! A range keeps its first key for as long as it exists. So [`DescriptorIndex`] changes only when a replica is opened or
//! closed, and the descriptors themselves come from one snapshot of the engine, where a split or a merge is one step.
//!
//! The guests of a Raft group come and go. The index lists them before they come, and a search skips those that have gone.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, Span};
use proto::wire::Durable;
use proto::{KvError, RangeDescriptor};
use storage::Space;
use storage::keys::{self, RangeState};

use super::Store;

type Descriptors = Result<Vec<RangeDescriptor>, KvError>;
/// Reads the descriptor of a range. One that was merged away, or waits for its first snapshot, has none.
type ReadDescriptor<'a> = &'a dyn Fn(GroupId) -> Option<Result<RangeDescriptor, KvError>>;

/// The open replicas, in the order of their first keys.
#[derive(Default)]
pub(super) struct DescriptorIndex {
    by_start: BTreeSet<(Key, GroupId)>,
    starts: BTreeMap<GroupId, Key>,
    /// The first keys that a Raft group has in `by_start` for its guests.
    guests: BTreeMap<GroupId, Vec<Key>>,
    /// Replicas that had no keys when they were last looked at.
    empty: BTreeSet<GroupId>,
}

impl DescriptorIndex {
    pub(super) fn insert(&mut self, group: GroupId, span: &Span) {
        self.remove_home(group);
        if span.is_empty() {
            self.empty.insert(group);
        } else {
            self.by_start.insert((span.start.clone(), group));
            self.starts.insert(group, span.start.clone());
        }
    }

    pub(super) fn remove(&mut self, group: GroupId) {
        self.set_guests(group, []);
        self.remove_home(group);
    }

    /// Lists the guests that a Raft group has in any of these descriptors, and no others.
    pub(super) fn set_guests<'a>(
        &mut self,
        group: GroupId,
        of: impl IntoIterator<Item = &'a RangeDescriptor>,
    ) {
        for start in self.guests.remove(&group).unwrap_or_default() {
            self.by_start.remove(&(start, group));
        }
        for span in of.into_iter().flat_map(RangeDescriptor::guests) {
            self.by_start.insert((span.start.clone(), group));
            self.guests.entry(group).or_default().push(span.start.clone());
        }
    }

    fn remove_home(&mut self, group: GroupId) {
        self.empty.remove(&group);
        if let Some(start) = self.starts.remove(&group) {
            self.by_start.remove(&(start, group));
        }
    }

    /// The range that an entry stands for, if it still exists.
    fn read(
        &self,
        (start, group): &(Key, GroupId),
        read: ReadDescriptor<'_>,
    ) -> Option<Result<RangeDescriptor, KvError>> {
        self.starts.get(group)?;
        read(*group)?.map(|home| home.range_at(start).filter(|range| range.span.start == *start)).transpose()
    }

    /// The last `count` ranges that begin at or below a key.
    fn up_to(&self, key: &Key, count: usize, read: ReadDescriptor<'_>) -> Descriptors {
        let below = self.by_start.range(..=(key.clone(), GroupId(u64::MAX))).rev();
        below.filter_map(|entry| self.read(entry, read)).take(count).collect()
    }

    /// The first `count` ranges that begin above a key and below `end`.
    fn above(&self, key: &Key, end: &Key, count: usize, read: ReadDescriptor<'_>) -> Descriptors {
        let above = self.by_start.range((key.clone(), GroupId(u64::MAX))..);
        above
            .take_while(|(start, _)| start < end)
            .filter_map(|entry| self.read(entry, read))
            .take(count)
            .collect()
    }
}

impl Store {
    /// The home ranges of the Raft groups with a replica on this node, in key order. Requests must not need all of them.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn descriptors(&self) -> Descriptors {
        self.select(RangeDescriptor::is_home, |index, read| {
            index.starts.keys().copied().filter_map(read).collect()
        })
    }

    /// The ranges here that overlap a span, also guests.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn descriptors_in(&self, span: &Span) -> Descriptors {
        let overlaps = |range: &RangeDescriptor| range.span.overlaps(span);
        self.select(overlaps, |index, read| {
            let mut found = index.up_to(&span.start, 1, read)?;
            found.retain(overlaps);
            found.extend(index.above(&span.start, &span.end, usize::MAX, read)?);
            Ok(found)
        })
    }

    /// That of the range with this key. `None` if there is none here, or it cannot be read.
    pub fn descriptor_of_key(&self, key: &Key) -> Option<RangeDescriptor> {
        self.descriptors_in(&Span::point(key.clone())).ok()?.into_iter().max_by_key(|range| range.generation)
    }

    /// For each key, the open replica that has it. Each descriptor is read only once.
    pub fn ranges_of_keys(&self, keys: &[Key]) -> Vec<Option<GroupId>> {
        let has_empty = !self.0.index.read().empty.is_empty();
        if has_empty {
            // Any search enters the replicas that have got their keys.
            drop(self.descriptors_of(&BTreeSet::new()));
        }
        let mut known: BTreeMap<GroupId, Option<RangeDescriptor>> = BTreeMap::new();
        let find = |key: &Key| {
            let index = self.0.index.read();
            for (start, id) in index.by_start.range(..=(key.clone(), GroupId(u64::MAX))).rev() {
                let group = known.entry(*id).or_insert_with(|| self.descriptor(*id)).as_ref()?;
                // Otherwise it was a guest.
                if group.has_key(start) {
                    return group.has_key(key).then_some(*id);
                }
            }
            None
        };
        keys.iter().map(find).collect()
    }

    /// That of the last range that begins at or below a key, and so many on each side of it. One descriptor stands for
    /// all ranges of its Raft group.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn descriptors_around(&self, key: &Key, neighbours: usize) -> Descriptors {
        let touches = |range: &RangeDescriptor| range.span.start <= *key && *key <= range.span.end;
        let mut found = self.select(touches, |index, read| {
            let mut found = index.up_to(key, neighbours.saturating_add(1), read)?;
            found.extend(index.above(key, &Key::MAX, neighbours, read)?);
            Ok(found)
        })?;
        let mut groups = BTreeSet::new();
        found.retain(|range| !range.is_grouped() || groups.insert(range.id));
        Ok(found)
    }

    /// Those of these ranges.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn descriptors_of(&self, ranges: &BTreeSet<GroupId>) -> Descriptors {
        self.select(
            |range| ranges.contains(&range.id) && range.is_home(),
            |index, read| {
                ranges.iter().copied().filter(|id| index.starts.contains_key(id)).filter_map(read).collect()
            },
        )
    }

    /// The descriptors that `search` finds in the index, in key order. `is_wanted` chooses among the few that the index has
    /// no key for: replicas that were empty, are in quarantine, or are about to be opened.
    fn select(
        &self,
        is_wanted: impl Fn(&RangeDescriptor) -> bool,
        search: impl Fn(&DescriptorIndex, ReadDescriptor<'_>) -> Descriptors,
    ) -> Descriptors {
        let pending_splits = &self.0.shared.pending_splits;
        let mut changes = pending_splits.watch();
        loop {
            let index = self.0.index.read();
            // One snapshot for all: a merge changes two descriptors at once.
            let data = self.0.shared.engines.data.snapshot().map_err(|e| e.into_kv(GroupId(0)))?;
            let groups: RefCell<BTreeMap<GroupId, RangeDescriptor>> = RefCell::default();
            let read = |range: GroupId| {
                let known = groups.borrow().get(&range).cloned();
                let found = known.map(Ok).or_else(|| read_descriptor(&*data, range).transpose())?;
                let group = found.as_ref().ok().filter(|found| found.is_grouped());
                groups.borrow_mut().extend(group.map(|group| (range, group.clone())));
                Some(found)
            };
            let mut found = search(&index, &read)?;
            let mut others = index.empty.iter().copied().filter_map(read).collect::<Descriptors>()?;
            drop(index);
            for filled in &others {
                let mut index = self.0.index.write();
                if index.empty.contains(&filled.id) {
                    index.insert(filled.id, &filled.span);
                }
            }
            others.extend(self.0.quarantined.read().values().filter(|range| !range.span.is_empty()).cloned());
            others.extend(pending_splits.descriptors());
            found.extend(others.iter().flat_map(RangeDescriptor::each_range).filter(&is_wanted));
            // A new range that was opened meanwhile may be in neither list.
            if !matches!(changes.has_changed(), Ok(true)) {
                found.sort_by(|a, b| (&a.span.start, a.id).cmp(&(&b.span.start, b.id)));
                found.dedup_by(|a, b| (a.id, &a.span.start) == (b.id, &b.span.start));
                return Ok(found);
            }
            changes.mark_unchanged();
        }
    }
}

fn read_descriptor(data: &dyn storage::Snapshot, group: GroupId) -> Result<Option<RangeDescriptor>, KvError> {
    let stored = data.get(Space::Local, &keys::range_state_key(group, RangeState::Descriptor));
    let decoded = stored.map_err(|e| e.into_kv(group))?.map(|bytes| RangeDescriptor::decode(&bytes));
    decoded.transpose().map_err(|e| KvError::Corrupt(e.to_string()))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use proto::{Request, SplitRequest};

    use super::*;
    use crate::testing::{Disks, R1, Setup};

    fn key(number: u64) -> Key {
        Key::from(number.to_be_bytes().to_vec())
    }

    fn ids(found: Descriptors) -> Vec<u64> {
        found.unwrap().iter().map(|range| range.id.0).collect()
    }

    #[test]
    fn a_search_reads_only_what_it_returns_and_what_was_merged_away() {
        let span = |id: GroupId| Span::new(key(id.0 * 10), key(id.0 * 10 + 10));
        let mut index = DescriptorIndex::default();
        (0..10_000).map(GroupId).for_each(|id| index.insert(id, &span(id)));
        index.remove(GroupId(502));
        let reads = Cell::new(0);
        let read = |id: GroupId| -> Option<Result<RangeDescriptor, KvError>> {
            reads.set(reads.get() + 1);
            (id.0 != 500).then(|| {
                Ok(RangeDescriptor {
                    id,
                    span: span(id),
                    replicas: Vec::new(),
                    generation: 1,
                    raft_group: None,
                })
            })
        };
        assert_eq!(ids(index.up_to(&key(5_000), 2, &read)), [499, 498]);
        assert_eq!(ids(index.above(&key(5_000), &Key::MAX, 2, &read)), [501, 503]);
        assert_eq!(reads.get(), 5);
    }

    #[tokio::test(start_paused = true)]
    async fn new_ranges_are_found_by_key_at_once() {
        let store = Setup { real: true, ..Setup::default() }.open(&Disks::default()).await;
        for id in (2..9).rev() {
            let split = SplitRequest { at: key(id * 10), child: GroupId(id) };
            store.send(R1, Request::Split(split)).await.unwrap();
            assert_eq!(store.descriptor_of_key(&key(id * 10)).map(|range| range.id), Some(GroupId(id)));
        }
        assert_eq!(ids(store.descriptors_around(&key(50), 1)), [4, 5, 6]);
        assert_eq!(ids(store.descriptors_around(&Key::MAX, 1)), [7, 8]);
        assert_eq!(ids(store.descriptors_in(&Span::new(key(35), key(50)))), [3, 4]);
        assert_eq!(ids(store.descriptors_of(&BTreeSet::from([GroupId(6), GroupId(99)]))), [6]);
        assert_eq!(store.ranges_of_keys(&[key(79), key(1)]), [Some(GroupId(7)), Some(R1)]);
        store.shutdown().await;
    }
}
