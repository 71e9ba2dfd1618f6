//! [`ObservedTs`]: how a leaseholder knows by its own clock that a version was written after a transaction had begun.
//! CockroachDB calls this observed timestamps.
//!
//! A snapshot has an uncertainty interval because another node's clock may be ahead: a version above `read_ts` may
//! have been acknowledged before the reader began. That is impossible if the version lies above a value that the
//! leaseholder's own clock has shown since the transaction began ([`Reading`]). For a gateway on the same node,
//! `read_ts` itself is such a value:
//!
//! ```text
//!   this clock:  ── since ──── v ──── reading ──── w ───►      v may be older than the transaction, w is not
//! ```
//!
//! This holds because an incarnation writes at or below its own clock ([`crate::commands::Evaluation::raise_bound`]).
//! Two kinds of versions may lie above that clock, and stay uncertain:
//! - versions from earlier incarnations, or from the leaseholder of the parent before a split: `since` is at or above
//!   all of them, as in T7;
//! - intents that were committed above their own timestamp, by a decision elsewhere ([`ObservedTs::moved`]). That
//!   matters only if the intent lies at or below the reading: a commit is acknowledged after its intents are written.
//!
//! Used only for statements at READ COMMITTED, for transactions that would fail otherwise, for key scans, and
//! for a long query that begins its transaction.
//! All others move their snapshot, and see the newer version.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use base::Timestamp;
use hybrid_clock::{Clock, ClockId};
use parking_lot::Mutex;
use proto::Reading;

/// Beyond so many moves, the oldest are joined. That only leaves more versions uncertain.
const MOVES_MAX: usize = 256;

/// What a leaseholder needs to tell by its own clock that a version was written after a transaction began.
pub(crate) struct ObservedTs {
    clock: ClockId,
    since: Timestamp,
    max_offset: Duration,
    /// From the timestamps of intents to those of their commits. Ascending and disjoint.
    moves: Mutex<VecDeque<Range<Timestamp>>>,
}

impl ObservedTs {
    /// An incarnation begins.
    pub fn begin(clock: &Clock) -> ObservedTs {
        let since = Timestamp::new(clock.physical(), u32::MAX).add(clock.max_offset()).max(clock.last());
        ObservedTs { clock: clock.id(), since, max_offset: clock.max_offset(), moves: Mutex::default() }
    }

    /// An intent becomes a version above its own timestamp. Call it before any reader can see that version.
    pub fn moved(&self, mut new: Range<Timestamp>) {
        let mut moves = self.moves.lock();
        let first = moves.partition_point(|known| known.end < new.start);
        let end = moves.partition_point(|known| known.start <= new.end);
        for known in moves.drain(first..end) {
            new = new.start.min(known.start)..new.end.max(known.end);
        }
        // Few readers are left whose uncertainty interval ends below this.
        let old_ts = new.start.sub(2 * self.max_offset);
        moves.insert(first, new);
        while moves.len() > MOVES_MAX || moves.get(1).is_some_and(|second| second.end < old_ts) {
            moves.pop_front();
            moves[0].start = Timestamp::ZERO;
        }
    }

    /// The range gets the versions of another one. They stay uncertain, like those of earlier incarnations. Returns a
    /// timestamp at or above all of them.
    pub fn merged(&self, clock: &Clock) -> Timestamp {
        let bound = ObservedTs::begin(clock).since;
        self.moved(Timestamp::ZERO..bound);
        bound
    }

    /// At or above all versions that the range had when the incarnation began.
    pub fn since(&self) -> Timestamp {
        self.since
    }

    /// A timestamp above which no version that the engine shows by now was acknowledged before the reading was taken.
    pub fn newer_above(&self, reading: &Reading) -> Option<Timestamp> {
        (reading.clock == self.clock && reading.ts > self.since).then(|| {
            let moves = self.moves.lock();
            let begun = moves.partition_point(|known| known.start <= reading.ts);
            moves.range(..begun).next_back().map_or(reading.ts, |last| last.end.max(reading.ts))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use base::env::Rng;
    use hybrid_clock::{MemoryBound, Options};

    use super::*;

    fn ts(millis: u64) -> Timestamp {
        Timestamp::new(millis * 1_000_000, 0)
    }

    fn observed() -> ObservedTs {
        let (time, bound) = (Arc::new(|| 1), Arc::new(MemoryBound::default()));
        let clock = Clock::new(time, bound, Options::default()).unwrap();
        ObservedTs { since: Timestamp::ZERO, ..ObservedTs::begin(&clock) }
    }

    fn newer_above(observed: &ObservedTs, millis: u64) -> Timestamp {
        observed.newer_above(&Reading { clock: observed.clock, ts: ts(millis) }).unwrap()
    }

    #[test]
    fn only_a_move_across_the_reading_leaves_versions_uncertain() {
        let observed = observed();
        observed.moved(ts(30)..ts(40));
        observed.moved(ts(10)..ts(20));
        assert_eq!(
            [5, 10, 15, 25, 35, 45].map(|at| newer_above(&observed, at)),
            [5, 20, 20, 25, 40, 45].map(ts)
        );
    }

    #[test]
    fn joined_moves_hide_no_commit() {
        assert!(most_moves(observed()) < MOVES_MAX, "old moves are joined");
        let without_old_moves = ObservedTs { max_offset: Duration::from_secs(60), ..observed() };
        assert_eq!(most_moves(without_old_moves), MOVES_MAX);
    }

    /// Adds random moves, and checks the bound after each. Returns the most that were kept at a time.
    fn most_moves(observed: ObservedTs) -> usize {
        let (rng, mut all, mut most_moves) = (Rng::new(1), Vec::new(), 0);
        for step in 0..3_000 {
            let (from, length_max) = (3 * step + rng.below(50), if step % 500 == 0 { 400 } else { 2 });
            let to = from + 1 + rng.below(length_max);
            observed.moved(ts(from)..ts(to));
            all.push((from, to));
            let reading = 1 + rng.below(to);
            let bound = newer_above(&observed, reading);
            assert!(all.iter().all(|(from, to)| *from > reading || ts(*to) <= bound), "step {step}");
            most_moves = most_moves.max(observed.moves.lock().len());
        }
        most_moves
    }
}
