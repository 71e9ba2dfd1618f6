//! [`Steps`]: each change of one transaction, in the order of its statements (SO2).
//!
//! A commit has only the last value of a row. Each note has the value that its change has overwritten, which is the
//! result of the change before:
//!
//! ```text
//!   stored "a"      note: step 2      note: step 5, over "b"      committed "c"
//!                   update a → b      update b → c
//! ```
//! The order and the number of changes are part of the positions, so they must stay the same in later versions.

use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::streams::notes::{Message, Note, PartOf};
use catalog::streams::{Lsn, Role, RowNote, TruncateNote};
use catalog::{KeyOwner, corrupt};
use datum::{Error, Result, apart};
use serde::{Deserialize, Serialize};

use crate::epoch::Epoch;
use crate::event::{Cause, Event};
use crate::history::History;
use crate::sorter::Sorter;
use crate::stages::Stages;
use crate::window::KeyChange;

/// A transaction that has noted its order, while it is being read.
pub(crate) struct Steps {
    /// The catalog before its own DDL.
    before: Arc<Epoch>,
    stages: Option<Arc<Stages>>,
    items: Sorter,
    count: u64,
    /// The note whose parts are arriving, with its step.
    parts: Option<(PartOf, u64, Vec<u8>)>,
    /// The row whose notes are arriving.
    row: Option<KeyChange>,
    /// The last change of that row so far. Its old value may lack parts, so the change before it waits too.
    last: Option<OpenChange>,
    second_last: Option<OpenChange>,
    storage: Option<u32>,
    /// The step of the rows without a note in that storage. Without one they are the copies of a rewrite.
    run: Option<u64>,
    /// Its only write is a message that is not transactional.
    pub is_loose_message: bool,
    pub origin: Option<u32>,
}

/// A change whose new value is not known yet.
struct OpenChange {
    step: u64,
    role: Role,
    old: Option<Vec<u8>>,
}

#[derive(Serialize, Deserialize)]
enum Item {
    Row(Role, KeyChange),
    Message(Bytes),
    Truncate(Bytes),
}

impl Steps {
    pub fn new(before: Arc<Epoch>, stages: Option<Arc<Stages>>, history: &History) -> Steps {
        Steps {
            before,
            stages,
            items: Sorter::new(history),
            count: 0,
            parts: None,
            row: None,
            last: None,
            second_last: None,
            storage: None,
            run: None,
            is_loose_message: false,
            origin: None,
        }
    }

    /// Takes the notes of the database, and then the rows and notes of each storage in key order.
    pub fn add(&mut self, change: KeyChange) -> Result<()> {
        if let Some(note) = Note::decode(&change.key)? {
            return self.add_note(note);
        }
        if let Some(row) = self.row.as_ref().filter(|row| RowNote::belongs_to(&change.key, &row.key)) {
            let note = RowNote::decode(&change.key, &row.key)?;
            return self.add_row_note(note);
        }
        self.end_row()?;
        let storage = KeyOwner::of(change.key.as_bytes()).map(|owner| owner.storage);
        if storage != self.storage {
            self.storage = storage;
            self.run = self.before.owner_of(&change.key).map(|_| 0);
        }
        self.row = Some(change);
        Ok(())
    }

    /// Call it after the last change. Returns the number of events between the begin and the commit.
    pub fn complete(&mut self) -> Result<u64> {
        self.end_parts()?;
        self.end_row()?;
        Ok(self.count)
    }

    /// The next event, which gets this position, and its size.
    pub fn pop(&mut self, lsn: Lsn) -> Result<Option<(Event, usize)>> {
        let Some((step, item, size)) = self.pop_item()? else { return Ok(None) };
        let epoch = self.epoch_at(step).clone();
        let event = match item {
            Item::Message(bytes) => Event::Message { lsn, message: Message::decode(&bytes)? },
            Item::Truncate(bytes) => {
                let TruncateNote { tables, cascade, restart_identity } = TruncateNote::decode(&bytes)?;
                let members = tables.into_iter().filter_map(|id| epoch.member(id));
                let tables = members.map(|member| epoch.table(member)).collect::<Result<_>>()?;
                Event::Truncate { lsn, tables, cascade, restart_identity }
            }
            Item::Row(role, mut change) => {
                if role == Role::NewKey {
                    let Some((_, Item::Row(Role::OldKey, from), _)) = self.pop_item()? else {
                        return Err(incomplete());
                    };
                    (change.moved_from, change.old) = (Some(from.key), from.old);
                }
                let table = epoch.table(epoch.owner_of(&change.key).ok_or_else(incomplete)?)?;
                let change = table.decode_change(change)?.ok_or_else(incomplete)?;
                let cause = if role == Role::Half { Cause::SplitUpdate } else { Cause::Statement };
                Event::Row { lsn, table, change, cause }
            }
        };
        Ok(Some((event, size)))
    }

    fn epoch_at(&self, step: u64) -> &Arc<Epoch> {
        self.stages.as_ref().and_then(|stages| stages.at(step)).unwrap_or(&self.before)
    }

    fn add_note(&mut self, note: Note<'_>) -> Result<()> {
        match note {
            Note::Part { of: PartOf::Catalog, .. } | Note::Table(..) | Note::Relocated { .. } => {}
            Note::Part { of, step, is_first, bytes } => {
                if is_first {
                    self.end_parts()?;
                }
                self.parts.get_or_insert((of, step, Vec::new())).2.extend_from_slice(bytes);
            }
            Note::Origin(subscription) => self.origin = Some(subscription),
        }
        Ok(())
    }

    fn end_parts(&mut self) -> Result<()> {
        let Some((of, step, bytes)) = self.parts.take() else { return Ok(()) };
        if of == PartOf::Message {
            self.is_loose_message = !Message::decode(&bytes)?.is_transactional;
            return self.push(step, &Item::Message(bytes.into()));
        }
        let tables = TruncateNote::decode(&bytes)?.tables;
        if tables.into_iter().any(|id| self.epoch_at(step).member(id).is_some()) {
            self.push(step, &Item::Truncate(bytes.into()))?;
        }
        Ok(())
    }

    fn add_row_note(&mut self, RowNote { step, role, overwritten }: RowNote<'_>) -> Result<()> {
        if let Some(last) = self.last.as_mut().filter(|last| last.step == step) {
            last.old.get_or_insert_default().extend_from_slice(overwritten.flatten().unwrap_or_default());
            return Ok(());
        }
        let mut old = overwritten.flatten().map(<[u8]>::to_vec);
        if self.last.is_none() {
            match overwritten {
                Some(_) => self.last = self.change_without_note(),
                None => old = self.stored_value(),
            }
        }
        if role == Role::FirstOfRun {
            self.run = Some(step);
        }
        self.end_second_last()?;
        self.second_last = self.last.replace(OpenChange { step, role, old });
        Ok(())
    }

    /// The value of the row before the transaction.
    fn stored_value(&self) -> Option<Vec<u8>> {
        self.row.as_ref()?.old.as_deref().map(<[u8]>::to_vec)
    }

    fn change_without_note(&self) -> Option<OpenChange> {
        self.run.map(|step| OpenChange { step, role: Role::Whole, old: self.stored_value() })
    }

    fn end_second_last(&mut self) -> Result<()> {
        let Some(change) = self.second_last.take() else { return Ok(()) };
        base::sometimes!("a change stream had two changes of a row in one transaction");
        let new = self.last.as_ref().and_then(|last| last.old.clone());
        self.push_change(change, new.map(Bytes::from))
    }

    fn end_row(&mut self) -> Result<()> {
        self.end_second_last()?;
        if let Some(change) = self.last.take().or_else(|| self.change_without_note()) {
            let new = self.row.as_ref().and_then(|row| row.new.clone());
            self.push_change(change, new)?;
        }
        self.row = None;
        Ok(())
    }

    fn push_change(&mut self, OpenChange { step, role, old }: OpenChange, new: Option<Bytes>) -> Result<()> {
        let Some(key) = self.row.as_ref().map(|row| row.key.clone()) else { return Ok(()) };
        if (old.is_none() && new.is_none()) || self.epoch_at(step).owner_of(&key).is_none() {
            return Ok(());
        }
        let old = old.map(|old| self.with_large_values(old.into())).transpose()?;
        let new = new.map(|new| self.with_large_values(new)).transpose()?;
        self.push(step, &Item::Row(role, KeyChange { key, moved_from: None, old, new }))
    }

    /// A note refers only to large values that the row had before the transaction (LV6). The window has fetched those.
    fn with_large_values(&self, value: Bytes) -> Result<Bytes> {
        match self.row.as_ref().and_then(|row| row.old.as_ref()) {
            Some(stored) if apart::has_references(&value) => {
                apart::join_from(&value, stored).map(Bytes::from)
            }
            _ => Ok(value),
        }
    }

    /// The items of a run keep the order in which they arrive. An old key follows its new key, and is no event.
    fn push(&mut self, step: u64, item: &Item) -> Result<()> {
        let is_event = !matches!(item, Item::Row(Role::OldKey, _));
        self.count += u64::from(is_event);
        let place = if is_event { self.count } else { u64::MAX };
        self.items.push([step.to_be_bytes(), place.to_be_bytes()].concat(), jobs::encode(item))
    }

    /// The next item, with its step and its size.
    fn pop_item(&mut self) -> Result<Option<(u64, Item, usize)>> {
        let Some((order, record)): Option<(Key, Bytes)> = self.items.pop()? else { return Ok(None) };
        let step = order.as_bytes().first_chunk::<8>().ok_or_else(incomplete)?;
        Ok(Some((u64::from_be_bytes(*step), jobs::decode(&record)?, record.len())))
    }
}

fn incomplete() -> Error {
    corrupt("the notes on the order of a transaction's changes are incomplete")
}
