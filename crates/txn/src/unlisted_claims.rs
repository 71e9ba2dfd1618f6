//! [`UnlistedClaims`]: the unique keys of a large insert, which its commit validates one by one (K1).
//!
//! A read set that is full joins its spans. With a million random keys it would cover their whole index, and any other
//! insert would fail the commit. But the write buffer has exactly these keys. So the transaction only remembers roughly
//! where they lie, and commits openly. After each prepare it validates the written keys in those places up to their
//! intents, which protect them from then on (T1).

use base::{Key, Span, Timestamp};
use proto::{Validation, Write};

use crate::buffer::{OwnWrites, Savepoint, Sequence};
use crate::planted::{self, Bug};
use crate::read_set::{ReadSet, is_successor};
use crate::transaction::Transaction;

/// So many consecutive keys are always worth a span of the read set.
const RUN_KEYS_MIN: usize = 64;
/// Places in one index are joined first, so they cover other tables only if half as many indexes and shards have keys.
const PLACES_MAX: usize = 4096;

base::threshold! {
    /// A transaction lists so many spans for the unique keys of its inserts. Its commit validates the others with its writes.
    LISTED_MAX: usize = 4096, Count "contention.listed_claims", drawn 16..=256;
}

/// Keys that were absent and then written, and that are not in the read set.
pub(crate) struct UnlistedClaims {
    /// They cover these keys, and many others.
    places: ReadSet,
    /// The oldest snapshot at which one was found absent.
    since_ts: Timestamp,
    /// The number of the write buffer at the last claim.
    last: Sequence,
}

impl Transaction {
    /// Records absent keys that the statement writes unless it fails.
    pub(crate) fn add_inserted(&mut self, keys: &[Key]) {
        if planted::on(Bug::ClaimNotRead) || self.is_dry_run() {
            return;
        }
        let since_ts = self.read_ts().unwrap_or(self.start_ts);
        let last = self.buffer.read_sequence(OwnWrites::All);
        for run in keys.chunk_by(is_successor) {
            let span = || Span::new(run[0].clone(), run[run.len() - 1].next());
            // Exact guards let a later statement update a row between these keys that another transaction has changed.
            let has_guards_left = !self.rules().validates_reads && !self.is_short_of_guards();
            // MR10 also claims keys of other regions, which are never written.
            let is_regional = datum::regions::home_of(run[0].as_bytes()).is_some();
            let claims = &mut self.locks.claims;
            if run.len() >= RUN_KEYS_MIN || claims.listed < LISTED_MAX.get() || has_guards_left || is_regional
            {
                claims.listed += 1;
                self.add_read(span());
                continue;
            }
            let empty = || Box::new(UnlistedClaims { places: ReadSet::new(PLACES_MAX), since_ts, last });
            let unlisted = self.guards.unlisted.get_or_insert_with(empty);
            (unlisted.since_ts, unlisted.last) = (unlisted.since_ts.min(since_ts), last);
            if !run.iter().all(|key| unlisted.places.contains(key)) {
                unlisted.places.add(span());
            }
        }
    }

    /// Call it before writes in this span are taken out of the commit. Their claims then count for their whole places.
    pub fn guard_claims_in(&mut self, span: &Span) {
        let Some(unlisted) = &self.guards.unlisted else { return };
        let since_ts = unlisted.since_ts;
        let places: Vec<Span> = unlisted.places.spans().filter_map(|place| place.intersect(span)).collect();
        places.into_iter().for_each(|place| self.guards.add_lasting(place, since_ts));
    }

    /// A serializable client has seen that the keys were free, even if it rolls their rows back.
    pub(crate) fn guard_claims_since(&mut self, savepoint: Savepoint) {
        let is_undone =
            self.guards.unlisted.as_ref().is_some_and(|unlisted| unlisted.last > savepoint.sequence());
        if is_undone && self.rules().validates_reads {
            self.guard_claims_in(&Span::all());
            self.guards.unlisted = None;
            self.locks.claims.listed = 0;
        }
    }

    /// Whether a written key may be an unlisted claim.
    pub(crate) fn may_be_unlisted(&self, key: &Key) -> bool {
        self.guards.unlisted.as_ref().is_some_and(|unlisted| unlisted.places.contains(key))
    }

    /// What must be validated once these writes have their intents.
    pub(crate) fn unlisted_among(&self, writes: &[Write]) -> Option<Validation> {
        let unlisted = self.guards.unlisted.as_ref()?;
        let keys: Vec<&Key> =
            writes.iter().map(|write| &write.key).filter(|key| unlisted.places.contains(key)).collect();
        let runs = keys.chunk_by(|a, b| is_successor(a, b));
        let spans = runs.map(|run| Span::new(run[0].clone(), run[run.len() - 1].next())).collect();
        Some(Validation { spans, read_ts: unlisted.since_ts, guards: None })
    }
}
