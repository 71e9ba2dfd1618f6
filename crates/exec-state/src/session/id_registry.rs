//! [`IdRegistry`]: makes the transaction ids of a node, and knows which of them were running at a recent timestamp.
//!
//! A node makes ids without asking another one:
//!
//! ```text
//!   32 bits: the period · a zero · 19 bits: the tick in the period · 12 bits: the node, plus the period
//! ```
//! A tick is 4 µs, counted from 2000, and increases at each node. The low 32 bits are xmin. The period is added to the
//! node so that xmin does not repeat in each one. The zero keeps it an `integer`, as applications are used to.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use txn::Coordinator;

use crate::basics::planted::{self, Bug};
use crate::basics::time::{from_postgres, to_postgres};

const NODE_BITS: u32 = 12;
const TICK_BITS: u32 = 19;
const TICK_MICROS: u64 = 4;
/// A node remembers the ends of this many transactions, and all within [`ENDED_AGE_MIN`]. Both are documented limits.
const ENDED_COUNT_MIN: usize = 100_000;
const ENDED_AGE_MIN: Duration = Duration::from_secs(60);

/// The transaction ids of one run of a node.
pub(crate) struct IdRegistry {
    coordinator: Arc<Coordinator>,
    ids: Mutex<Ids>,
}

#[derive(Default)]
struct Ids {
    next_tick: u64,
    open: BTreeSet<u64>,
    /// In the order of their ends. It has only ids that SQL has shown, because nobody can ask for the others.
    ended: VecDeque<EndedId>,
    /// `ended` has all that have ended above this timestamp.
    complete_ts: Timestamp,
}

struct EndedId {
    id: u64,
    /// The transaction has committed at or below this timestamp, or never will.
    end_ts: Timestamp,
    /// The greatest `end_ts` up to this entry, which lets a search stop early.
    greatest_ts: Timestamp,
    status: Option<IdStatus>,
}

/// How far the commit of a transaction has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitState {
    /// It has not begun, or has failed.
    None,
    /// It is under way.
    Sent,
    /// Its coordinator has given up, but a command may still take effect.
    Unknown,
    /// It has succeeded. There is no timestamp if it has written nothing.
    Done(Option<Timestamp>),
}

/// The id of a transaction. It counts as running until this is dropped.
pub(crate) struct OpenId {
    pub id: u64,
    /// A function has returned it, so a row or a client may have it.
    pub is_shown: bool,
    pub commit: CommitState,
    registry: Arc<IdRegistry>,
}

impl IdRegistry {
    pub fn new(coordinator: Arc<Coordinator>) -> IdRegistry {
        let clock = coordinator.clock();
        let ids = Ids { complete_ts: clock.now().unwrap_or_else(|_| clock.last()), ..Ids::default() };
        IdRegistry { coordinator, ids: Mutex::new(ids) }
    }

    /// The id for a transaction. `now` is in microseconds since 2000.
    pub fn open(self: &Arc<Self>, now: i64) -> OpenId {
        let mut ids = self.ids.lock();
        let id = ids.draw(now, self.coordinator.node().0);
        ids.open.insert(id);
        OpenId { id, is_shown: false, commit: CommitState::None, registry: self.clone() }
    }

    /// The id for a savepoint, which only xmin shows.
    pub fn draw(&self, now: i64) -> u64 {
        self.ids.lock().draw(now, self.coordinator.node().0)
    }

    /// For all further ids, [`time_below`] lies above the present time.
    pub fn skip_to_present(&self) {
        let mut ids = self.ids.lock();
        ids.next_tick = ids.next_tick.max(tick_above(self.coordinator.clock().last()) + 1);
    }

    /// The ids below [`first_id_above`] that may commit above this timestamp. No further such id is made (XS1).
    /// `None` if the node does not remember that time.
    pub fn running_at(&self, read_ts: Timestamp) -> Option<Vec<u64>> {
        let mut ids = self.ids.lock();
        ids.next_tick = ids.next_tick.max(tick_above(read_ts));
        let recent = ids.ended.iter().rev().take_while(|ended| ended.greatest_ts > read_ts);
        let later = recent.filter(|ended| ended.end_ts > read_ts && !planted::on(Bug::EndedIdsForgotten));
        let all = later.map(|ended| ended.id).chain(ids.open.iter().copied());
        let running: Vec<u64> = all.filter(|id| *id < first_id_above(read_ts)).collect();
        (ids.complete_ts <= read_ts).then_some(running)
    }

    /// What has become of a transaction, if this node knows.
    pub fn status(&self, id: u64) -> Option<IdStatus> {
        let ids = self.ids.lock();
        if ids.open.contains(&id) {
            return Some(IdStatus::InProgress);
        }
        ids.ended.iter().rfind(|ended| ended.id == id)?.status
    }

    fn end(&self, open: &OpenId) {
        let (clock, settings) = (self.coordinator.clock(), self.coordinator.settings());
        let mut ids = self.ids.lock();
        ids.open.remove(&open.id);
        if !open.is_shown {
            return;
        }
        let now = clock.now().unwrap_or_else(|_| clock.last());
        // T9: no command is evaluated after its deadline.
        let after = |deadline: Duration| now.add(deadline + 2 * clock.max_offset());
        let (end_ts, status) = match open.commit {
            CommitState::None => (now, Some(IdStatus::Aborted)),
            CommitState::Sent => (after(settings.commit_deadline_open), None),
            CommitState::Unknown => (after(settings.commit_deadline), None),
            CommitState::Done(commit_ts) => (commit_ts.unwrap_or(now), Some(IdStatus::Committed)),
        };
        let greatest_ts = ids.ended.back().map_or(end_ts, |last| last.greatest_ts.max(end_ts));
        ids.ended.push_back(EndedId { id: open.id, end_ts, greatest_ts, status });
        while ids.ended.len() > ENDED_COUNT_MIN && ids.ended[0].greatest_ts.add(ENDED_AGE_MIN) < now {
            ids.complete_ts = ids.complete_ts.max(ids.ended[0].greatest_ts);
            ids.ended.pop_front();
        }
    }
}

impl Drop for OpenId {
    fn drop(&mut self) {
        self.registry.end(self);
    }
}

impl Ids {
    /// An id that no node has made before.
    fn draw(&mut self, now: i64, node: u64) -> u64 {
        self.next_tick = self.next_tick.max(now.max(0).cast_unsigned() / TICK_MICROS);
        loop {
            let tick = self.next_tick;
            self.next_tick += 1;
            let id = first_id(tick) | (node.wrapping_add(tick >> TICK_BITS) % (1 << NODE_BITS));
            if id as u32 > catalog::FROZEN_XMIN {
                return id;
            }
        }
    }
}

fn first_id(tick: u64) -> u64 {
    ((tick >> TICK_BITS) << 32) | ((tick % (1 << TICK_BITS)) << NODE_BITS)
}

fn tick_above(at: Timestamp) -> u64 {
    to_postgres(at.wall).max(0).cast_unsigned() / TICK_MICROS + 1
}

/// The xmax of a snapshot at this timestamp.
pub(crate) fn first_id_above(read_ts: Timestamp) -> u64 {
    first_id(tick_above(read_ts))
}

/// A timestamp up to which no snapshot has an xmax above this id.
pub(crate) fn time_below(id: u64) -> Timestamp {
    let tick = ((id >> 32) << TICK_BITS) | (u64::from(id as u32) >> NODE_BITS);
    from_postgres((tick.saturating_sub(1) * TICK_MICROS).cast_signed())
}

/// What has become of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdStatus {
    /// It has not ended.
    InProgress,
    /// It has committed.
    Committed,
    /// It was rolled back.
    Aborted,
}

impl IdStatus {
    /// The result of pg_xact_status().
    pub(crate) fn name(self) -> &'static str {
        match self {
            IdStatus::InProgress => "in progress",
            IdStatus::Committed => "committed",
            IdStatus::Aborted => "aborted",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_between_nodes_and_grow_while_a_clock_goes_back() {
        let (mut one, mut two, now) = (Ids::default(), Ids::default(), 1 << 49);
        let first = one.draw(now, 1);
        assert_ne!(first, two.draw(now, 2));
        assert!(one.draw(now - 1000, 1) > first);
        assert!(two.draw(now + 1000, 2) > first);
    }

    #[test]
    fn xmin_is_an_ordinary_integer_and_does_not_repeat_in_each_period() {
        let xmin = |now: i64| Ids::default().draw(now, 1) as u32;
        let (start, period) = (1 << 49, 1 << 21);
        for now in (start..start + 2 * period).step_by(1 << 16) {
            assert!((3..1 << 31).contains(&xmin(now)));
            assert_ne!(xmin(now), xmin(now + period));
        }
    }

    #[test]
    fn xmax_passes_an_id_at_the_time_of_its_drawing() {
        let now = (1 << 49) + 12_345;
        let id = Ids::default().draw(now, 7);
        assert!(first_id_above(time_below(id)) <= id);
        assert!(first_id_above(from_postgres(now)) > id);
    }
}
