//! [`Indexes`]: the indexes of a Raft group that near followers read, and which of them are leased.
//!
//! ```text
//!   Watched ── is mostly read ──► Joining ── the commands in flight have ended (FR7) ──► Leased
//!      ▲                                                                                   │ is not any more
//!      └────────── each holder has answered, or its lease has ended (FR2) ── Leaving ◄─────┘
//! ```
//!
//! Grants have only the leased indexes. Writes are announced in each stage but the first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Bound;

use base::{Key, Span};
use proto::replica_leases::index_prefix;
use tokio::time::Instant;

use super::demand::{Demand, INDEXES_MAX};
use crate::commands::BULK_WRITES;
use crate::in_flight::{Commands, Footprint, InFlight};
use crate::planted::{self, Bug};

/// So many indexes are watched for each one that can be leased.
const WATCHED_FACTOR: usize = 4;

/// The indexes, by the prefixes of their keys. A range that leaves the group stays here: it may join again.
#[derive(Default)]
pub(super) struct Indexes {
    by_prefix: BTreeMap<Key, Index>,
    /// The commands that were in flight when the last index began to join.
    unannounced: Commands,
    /// Rises whenever the leased indexes change.
    pub generation: u64,
}

struct Index {
    span: Span,
    stage: Stage,
    demand: Demand,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Watched,
    Joining,
    Leased,
    Leaving,
}

impl Indexes {
    pub fn is_empty(&self) -> bool {
        self.by_prefix.is_empty()
    }

    /// Whether any index is leased, or is about to be.
    pub fn are_offered(&self) -> bool {
        self.by_prefix.values().any(|index| index.is_offered())
    }

    /// The spans of the leased ones.
    pub fn leased(&self) -> impl Iterator<Item = &Span> {
        self.by_prefix.values().filter(|index| index.stage == Stage::Leased).map(|index| &index.span)
    }

    /// Whether a command must be announced to the near holders.
    pub fn cover(&self, footprint: &Footprint) -> bool {
        let is_announced = |index: &Index| index.stage != Stage::Watched;
        let mut of_keys = footprint.keys.iter().filter_map(|key| self.by_prefix.get(index_prefix(key)?));
        let mut of_spans =
            footprint.spans.iter().filter_map(bounds).flat_map(|it| self.by_prefix.range::<[u8], _>(it));
        of_keys.any(is_announced) || of_spans.any(|(_, index)| is_announced(index))
    }

    pub fn count_reads(&mut self, prefix: &[u8], reads: u32) {
        if let Some(index) = self.by_prefix.get_mut(prefix) {
            index.demand.count_reads(reads);
        } else if self.by_prefix.len() < WATCHED_FACTOR * INDEXES_MAX.get() {
            let (prefix, mut demand) = (Key::from(prefix), Demand::new());
            demand.count_reads(reads);
            let index = Index { span: Span::prefix(prefix.clone()), stage: Stage::Watched, demand };
            self.by_prefix.insert(prefix, index);
        }
    }

    /// Counts a proposed command. `queued` are those of its keys for whose locks other transactions wait.
    pub fn count_write(&mut self, footprint: &Footprint, queued: &[&Key]) {
        for keys in footprint.keys.chunk_by(|a, b| index_prefix(a) == index_prefix(b)) {
            let prefix = index_prefix(&keys[0]);
            if let Some(index) = prefix.and_then(|prefix| self.by_prefix.get_mut(prefix)) {
                index.demand.count_writes(keys.len(), queued.iter().any(|key| index_prefix(key) == prefix));
            }
        }
        for within in footprint.spans.iter().filter_map(bounds) {
            for (_, index) in self.by_prefix.range_mut::<[u8], _>(within) {
                index.demand.count_writes(BULK_WRITES.get(), false);
            }
        }
    }

    /// Decides which indexes are leased. Returns the spans of those that begin to leave.
    pub fn review(
        &mut self,
        has_readers: bool,
        in_flight: &InFlight,
        mut lot: u64,
        now: Instant,
    ) -> Vec<Span> {
        let (mut leaving, mut candidates, mut room) = (Vec::new(), Vec::new(), INDEXES_MAX.get());
        self.by_prefix.retain(|_, index| index.stage != Stage::Watched || !index.demand.is_over(now));
        for index in self.by_prefix.values_mut() {
            lot = lot.wrapping_add(1);
            let is_wanted = index.demand.review_index(index.is_offered(), lot, now) && has_readers;
            match (index.stage, is_wanted) {
                (Stage::Watched, true) => candidates.push(index),
                (Stage::Joining | Stage::Leased, true) => room = room.saturating_sub(1),
                (Stage::Joining, false) => index.stage = Stage::Watched,
                (Stage::Leased, false) => {
                    index.stage = Stage::Leaving;
                    leaving.push(index.span.clone());
                }
                (Stage::Watched | Stage::Leaving, _) => {}
            }
        }
        self.generation += u64::from(!leaving.is_empty());
        candidates.sort_by_key(|index| Reverse(index.demand.reads()));
        candidates.truncate(room);
        candidates.iter_mut().for_each(|index| index.stage = Stage::Joining);
        // A writer registers as in flight before it looks at the stages. So it is among these commands, or is announced.
        if !candidates.is_empty() && !planted::on(Bug::IndexLeasedOverWrites) {
            self.unannounced = in_flight.all(base::Timestamp::MAX);
        }
        leaving
    }

    /// FR7: leases the joining indexes once the commands that were not announced have ended.
    pub fn finish_joining(&mut self) {
        self.unannounced.retain(|command| !command.is_settled());
        if self.unannounced.is_empty() {
            for index in self.by_prefix.values_mut().filter(|index| index.stage == Stage::Joining) {
                index.stage = Stage::Leased;
                self.generation += 1;
            }
        }
    }

    /// FR2: no holder serves the index with this span any more, and the timestamp cache has their reads.
    pub fn finish_leaving(&mut self, span: &Span) {
        base::sometimes!("an index stopped being leased");
        if let Some(index) = self.by_prefix.get_mut(&span.start) {
            index.stage = Stage::Watched;
        }
    }
}

impl Index {
    fn is_offered(&self) -> bool {
        matches!(self.stage, Stage::Joining | Stage::Leased)
    }
}

/// The prefixes of the indexes that overlap a span, unless that is empty.
fn bounds(span: &Span) -> Option<(Bound<&[u8]>, Bound<&[u8]>)> {
    let first = index_prefix(&span.start).unwrap_or(span.start.as_bytes());
    (!span.is_empty()).then_some((Bound::Included(first), Bound::Excluded(span.end.as_bytes())))
}
