//! [`RmwPrediction`]: predicts whether a transaction that reads a row will write it back (read-modify-write).
//!
//! Transactions that read a row, decide, and write it back queue for the row (`txn::Transaction::get_in_turn`). So
//! none of them sees a value that another one is about to change. An [`AccessPath`] (a table and the columns that are
//! read) whose readers seldom write is predicted as read-only. Its transactions neither wait nor make others wait.
//!
//! The queue prevents conflicts from which [`crate::node::hot_rows`] would only learn afterwards. Validation ensures
//! correctness.

use std::sync::atomic::AtomicI8;
use std::sync::atomic::Ordering::Relaxed;

use base::map::HashMap;
use base::shards::ReadMostly;

use crate::node::hot_rows::{AccessPath, ReadKeys};

/// The initial score of an access path: its rows are probably written back.
const UNKNOWN: i8 = 2;
/// The limit of a score, in both directions.
const SCORE_MAX: i8 = 16;

base::threshold! {
    /// The access paths for which a node predicts whether a write follows a read. Beyond them, it forgets all.
    PATHS_MAX: usize = 10_000, Count "contention.predicted_paths", drawn 1..=8;
}

/// The scores of the access paths that this gateway has seen.
#[derive(Default)]
pub struct RmwPrediction(ReadMostly<HashMap<AccessPath, AtomicI8>>);

impl RmwPrediction {
    /// Whether to queue for rows that are read by this access path.
    pub fn writes_back(&self, path: AccessPath) -> bool {
        self.0.read().get(&path).map_or(UNKNOWN, |score| score.load(Relaxed)) > 0
    }

    /// Learns from what a committed transaction has read.
    pub fn learn_from(&self, seen: &ReadKeys) {
        for (path, wrote_back) in seen.write_backs() {
            self.learn(path, wrote_back);
        }
    }

    /// Records that a committed transaction has read rows by this access path.
    fn learn(&self, path: AccessPath, wrote_back: bool) {
        let scores = self.0.read();
        if scores.len() < PATHS_MAX.get()
            && let Some(score) = scores.get(&path)
        {
            adjust(score, wrote_back);
            return;
        }
        drop(scores);
        let mut scores = self.0.write();
        if scores.len() >= PATHS_MAX.get() {
            scores.clear();
        }
        adjust(scores.entry(path).or_insert(AtomicI8::new(UNKNOWN)), wrote_back);
    }
}

/// A score at its limit is only read. Of two changes at once one may be lost, which a prediction can bear.
fn adjust(score: &AtomicI8, wrote_back: bool) {
    let old = score.load(Relaxed);
    let new = if wrote_back { (old + 1).min(SCORE_MAX) } else { (old - 1).max(-SCORE_MAX) };
    if new != old {
        score.store(new, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn access_paths_of_readers_are_learned() {
        let rmw_prediction = RmwPrediction::default();
        let path = AccessPath::of(7, 1);
        assert!(rmw_prediction.writes_back(path));
        (0..3).for_each(|_| rmw_prediction.learn(path, false));
        assert!(!rmw_prediction.writes_back(path) && rmw_prediction.writes_back(AccessPath::of(7, 2)));
        (0..3).for_each(|_| rmw_prediction.learn(path, true));
        assert!(rmw_prediction.writes_back(path));
    }
}
