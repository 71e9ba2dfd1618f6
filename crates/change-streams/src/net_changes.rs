//! [`NetChanges`]: one change for each key of a transaction. Changefeeds get these, and slots for the time before their
//! database has noted the order of statements (N5).
//!
//! ```text
//!   TRUNCATE │ deletes, children first │ for each table, parents first: updates, inserts │ messages
//! ```
//! The order and the number of changes are part of the positions, so they must stay the same in later versions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Key, Timestamp};
use bytes::Bytes;
use catalog::streams::Lsn;
use catalog::streams::notes::{Message, Note, PartOf, TableEvent};
use catalog::{DescriptorId, corrupt};
use datum::Result;
use exec_state::basics::unique_order::{self, KeyMoves, Order};
use serde::{Deserialize, Serialize};

use crate::epoch::{Epoch, Selection};
use crate::event::{Cause, Event};
use crate::history::History;
use crate::relocations::Relocations;
use crate::shared_keys::SharedKeys;
use crate::sorter::Sorter;
use crate::table::Table;
use crate::window::{KeyChange, Window};

/// Updates of one table that move unique values are ordered in memory. If there are more, all of them are split.
const MOVES_MAX: usize = 50_000;
const MOVES_BYTES_MAX: usize = 16 << 20;

/// Where a change stands in its transaction.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum Place {
    Delete(u32),
    Update(u32),
    Insert(u32),
    Message,
}

#[derive(Serialize, Deserialize)]
enum Item {
    Row(KeyChange),
    /// The delete or the insert of a split update.
    Half(KeyChange),
    /// A row of this table before its rewrite.
    Replaced(u32, KeyChange),
    Message(Bytes),
}

/// A transaction that is being read.
pub(crate) struct NetChanges {
    commit_ts: Timestamp,
    epoch: Arc<Epoch>,
    before: Arc<Epoch>,
    orders_unique_keys: bool,
    items: Sorter,
    count: u64,
    truncated: BTreeSet<DescriptorId>,
    /// CASCADE, and RESTART IDENTITY.
    truncate_options: (bool, bool),
    loaded: BTreeSet<DescriptorId>,
    rewritten: BTreeSet<DescriptorId>,
    changed_beside_rewrite: BTreeSet<DescriptorId>,
    /// The tables of [`Item::Replaced`].
    replaced: BTreeMap<u32, Arc<Table>>,
    message: Option<Vec<u8>>,
    /// Its only write is a message that is not transactional.
    pub is_loose_message: bool,
    moving: Moving,
    relocations: Relocations,
    selection: Arc<dyn Selection>,
    shared_keys: SharedKeys,
}

/// The updates of one table that move unique values.
#[derive(Default)]
struct Moving {
    rank: u32,
    changes: Vec<KeyChange>,
    moves: Vec<KeyMoves>,
    bytes: usize,
    has_overflowed: bool,
}

impl NetChanges {
    pub fn new(commit_ts: Timestamp, window: &Window, history: &History) -> NetChanges {
        NetChanges {
            commit_ts,
            epoch: window.epoch_at(commit_ts).clone(),
            before: window.epoch_at(commit_ts.prev()).clone(),
            orders_unique_keys: window.is_for_slot,
            items: Sorter::new(history),
            count: 0,
            truncated: BTreeSet::new(),
            truncate_options: (false, false),
            loaded: BTreeSet::new(),
            rewritten: BTreeSet::new(),
            changed_beside_rewrite: BTreeSet::new(),
            replaced: BTreeMap::new(),
            message: None,
            is_loose_message: false,
            moving: Moving::default(),
            relocations: Relocations::default(),
            selection: window.selection.clone(),
            shared_keys: SharedKeys::new(history),
        }
    }

    /// Takes the notes, and then the changes of each storage in key order.
    pub fn add(&mut self, change: KeyChange) -> Result<()> {
        let epoch = self.epoch.clone();
        let Some(member) = epoch.owner_of(&change.key) else {
            return Note::decode(&change.key)?.map_or(Ok(()), |note| self.add_note(note));
        };
        if self.has_only_copies(member.descriptor.id) {
            return Ok(());
        }
        let Some(change) = self.relocations.join(member.rank, change) else { return Ok(()) };
        let place = match (&change.old, &change.new) {
            (None, None) => return Ok(()),
            (Some(_), None) => Place::Delete(member.rank),
            (None, Some(_)) => Place::Insert(member.rank),
            (Some(old), Some(new)) => {
                if self.orders_unique_keys
                    && let Some(moves) = epoch
                        .table(member)?
                        .key_moves((change.old_key(), &old[..]), (&change.key, &new[..]))?
                {
                    return self.add_moving(member.rank, change, moves);
                }
                Place::Update(member.rank)
            }
        };
        let may_share_key = datum::regions::home_of(change.key.as_bytes()).is_some()
            || self.rewritten.contains(&member.descriptor.id);
        if may_share_key && !self.orders_unique_keys && !matches!(place, Place::Update(_)) {
            return self.hold_back(place, &*epoch.table(member)?, change, Item::Row);
        }
        self.push(place, &Item::Row(change))
    }

    /// Keeps a delete or an insert until it is known whether another one has the same key for the consumer.
    fn hold_back(
        &mut self,
        place: Place,
        table: &Table,
        change: KeyChange,
        item: impl FnOnce(KeyChange) -> Item,
    ) -> Result<()> {
        let value = change.new.as_ref().or(change.old.as_ref()).filter(|_| !self.orders_unique_keys);
        let row = value.map(|value| table.decode(&change.key, value)).transpose()?;
        match row.and_then(|row| self.selection.consumer_key(table, &row)) {
            Some(key) => {
                let key = [&table.descriptor.id.0.to_be_bytes()[..], &key].concat();
                self.shared_keys.push(&key, change.new.is_some(), jobs::encode(&(place, item(change))))
            }
            None => self.push(place, &item(change)),
        }
    }

    async fn join_held_back(&mut self) -> Result<()> {
        while let Some((first, insert)) = self.shared_keys.pop()? {
            let first: (Place, Item) = jobs::decode(&first)?;
            let (place, item) = match (first, insert.map(|insert| jobs::decode(&insert)).transpose()?) {
                ((_, Item::Row(delete)), Some((Place::Insert(rank), Item::Row(insert)))) => {
                    let update = KeyChange { moved_from: Some(delete.key), old: delete.old, ..insert };
                    (Place::Update(rank), Item::Row(update))
                }
                // The row before a rewrite has other columns, so it cannot be the old row of an update.
                (_, Some(insert)) => insert,
                (alone, None) => alone,
            };
            self.push(place, &item)?;
            admission::yield_point().await;
        }
        Ok(())
    }

    fn add_note(&mut self, note: Note<'_>) -> Result<()> {
        match note {
            Note::Part { of: PartOf::Message, is_first, bytes, .. } => {
                if is_first {
                    self.end_message()?;
                }
                self.message.get_or_insert_default().extend_from_slice(bytes);
            }
            Note::Relocated { from, to } if self.orders_unique_keys => {
                self.relocations.note(Key::from(from), Key::from(to))
            }
            Note::Relocated { .. } | Note::Part { .. } | Note::Origin(_) => {}
            Note::Table(id, _) if self.epoch.member(id).is_none() => {}
            Note::Table(id, TableEvent::Truncated { cascade, restart_identity }) => {
                self.truncated.insert(id);
                self.truncate_options.0 |= cascade;
                self.truncate_options.1 |= restart_identity;
            }
            Note::Table(id, TableEvent::Loaded) => drop(self.loaded.insert(id)),
            // All rows of a table that is new, or was emptied, are inserts. The note of a TRUNCATE has come before.
            Note::Table(id, _)
                if self.truncated.contains(&id) || self.before.catalog.table_by_id(id).is_none() => {}
            Note::Table(id, TableEvent::Rewritten) => drop(self.rewritten.insert(id)),
            Note::Table(id, TableEvent::ChangedBesideRewrite) => drop(self.changed_beside_rewrite.insert(id)),
        }
        Ok(())
    }

    fn end_message(&mut self) -> Result<()> {
        let Some(bytes) = self.message.take() else { return Ok(()) };
        self.is_loose_message = !Message::decode(&bytes)?.is_transactional;
        self.push(Place::Message, &Item::Message(bytes.into()))
    }

    fn add_moving(&mut self, rank: u32, change: KeyChange, moves: KeyMoves) -> Result<()> {
        if rank != self.moving.rank {
            self.end_moving()?;
            self.moving.rank = rank;
        }
        let moving = &mut self.moving;
        moving.bytes += change.old.iter().chain(&change.new).map(Bytes::len).sum::<usize>();
        moving.changes.push(change);
        moving.moves.push(moves);
        let count = moving.changes.len();
        moving.has_overflowed |= count > MOVES_MAX || (count > 1 && moving.bytes > MOVES_BYTES_MAX);
        if moving.has_overflowed {
            moving.moves.clear();
            for change in std::mem::take(&mut moving.changes) {
                self.split(rank, &change)?;
            }
        }
        Ok(())
    }

    fn end_moving(&mut self) -> Result<()> {
        let Moving { rank, changes, moves, .. } = std::mem::take(&mut self.moving);
        let Order { updates, split } = unique_order::order(&moves);
        for at in updates {
            self.push(Place::Update(rank), &Item::Row(changes[at].clone()))?;
        }
        split.into_iter().try_for_each(|at| self.split(rank, &changes[at]))
    }

    fn split(&mut self, rank: u32, update: &KeyChange) -> Result<()> {
        self.push(Place::Delete(rank), &Item::Half(KeyChange { new: None, ..update.clone() }))?;
        self.push(Place::Insert(rank), &Item::Half(KeyChange { old: None, ..update.clone() }))
    }

    fn push(&mut self, place: Place, item: &Item) -> Result<()> {
        let (phase, rank, step) = match place {
            Place::Delete(rank) => (0, !rank, 0),
            Place::Update(rank) => (1, rank, 0),
            Place::Insert(rank) => (1, rank, 1),
            Place::Message => (2, 0, 0),
        };
        self.count += 1;
        let order = [&[phase][..], &rank.to_be_bytes(), &[step], &self.count.to_be_bytes()].concat();
        self.items.push(order, jobs::encode(item))
    }

    /// Call it after the last change. Returns the number of events between the begin and the commit.
    pub async fn complete(&mut self, history: &History) -> Result<u64> {
        for id in std::mem::take(&mut self.loaded) {
            self.add_loaded_rows(id, history).await?;
        }
        self.end_message()?;
        self.end_moving()?;
        for (rank, half) in std::mem::take(&mut self.relocations).into_waiting() {
            let place = if half.old.is_some() { Place::Delete(rank) } else { Place::Insert(rank) };
            self.push(place, &Item::Row(half))?;
        }
        let reloaded: Vec<DescriptorId> =
            self.rewritten.intersection(&self.changed_beside_rewrite).copied().collect();
        for id in reloaded {
            self.delete_earlier_rows(id, history).await?;
        }
        self.join_held_back().await?;
        Ok(self.count + u64::from(!self.truncated.is_empty()))
    }

    /// The rows of a load are older than its commit, so the window does not have them.
    async fn add_loaded_rows(&mut self, id: DescriptorId, history: &History) -> Result<()> {
        let Some(member) = self.epoch.member(id).filter(|_| !self.has_only_copies(id)) else { return Ok(()) };
        let table = self.epoch.table(member)?;
        let mut spans = VecDeque::from(member.descriptor.row_spans().to_vec());
        while !spans.is_empty() {
            for (key, value) in history.first_rows(&table, &mut spans, self.commit_ts).await? {
                self.add(KeyChange { key, moved_from: None, old: None, new: Some(value) })?;
            }
            admission::yield_point().await;
        }
        Ok(())
    }

    fn has_only_copies(&self, id: DescriptorId) -> bool {
        self.rewritten.contains(&id) && !self.changed_beside_rewrite.contains(&id)
    }

    /// The changed rows of a rewritten table cannot be told from the copies. So all are inserts, and all old ones deletes.
    async fn delete_earlier_rows(&mut self, id: DescriptorId, history: &History) -> Result<()> {
        let catalog = self.before.catalog.clone();
        let (Some(old), Some(rank)) = (catalog.table_by_id(id), self.epoch.member(id).map(|it| it.rank))
        else {
            return Ok(());
        };
        let table = Arc::new(Table::new(old.clone(), catalog.clone())?);
        self.replaced.insert(id.0, table.clone());
        let mut spans = VecDeque::from(old.row_spans().to_vec());
        while !spans.is_empty() {
            for (key, value) in history.first_rows(&table, &mut spans, self.commit_ts.prev()).await? {
                let change = KeyChange { key, moved_from: None, old: Some(value), new: None };
                self.hold_back(Place::Delete(rank), &table, change, |change| Item::Replaced(id.0, change))?;
            }
        }
        Ok(())
    }

    /// The next event, which gets this position, and its size.
    pub fn pop(&mut self, lsn: Lsn) -> Result<Option<(Event, usize)>> {
        if !self.truncated.is_empty() {
            let members =
                std::mem::take(&mut self.truncated).into_iter().filter_map(|id| self.epoch.member(id));
            let tables = members.map(|member| self.epoch.table(member)).collect::<Result<_>>()?;
            let (cascade, restart_identity) = self.truncate_options;
            return Ok(Some((Event::Truncate { lsn, tables, cascade, restart_identity }, 0)));
        }
        let Some((_, record)) = self.items.pop()? else { return Ok(None) };
        let item: Item = jobs::decode(&record)?;
        let cause = if matches!(item, Item::Half(_)) { Cause::SplitUpdate } else { Cause::Statement };
        let damaged = || corrupt("a temporary file of a change stream is damaged");
        let (table, change) = match item {
            Item::Message(bytes) => {
                return Ok(Some((Event::Message { lsn, message: Message::decode(&bytes)? }, record.len())));
            }
            Item::Replaced(id, change) => (self.replaced.get(&id).cloned().ok_or_else(damaged)?, change),
            Item::Row(change) | Item::Half(change) => {
                (self.epoch.table(self.epoch.owner_of(&change.key).ok_or_else(damaged)?)?, change)
            }
        };
        let change = table.decode_change(change)?.ok_or_else(damaged)?;
        let cause = if self.replaced.contains_key(&table.descriptor.id.0) { Cause::Rewrite } else { cause };
        Ok(Some((Event::Row { lsn, table, change, cause }, record.len())))
    }
}
