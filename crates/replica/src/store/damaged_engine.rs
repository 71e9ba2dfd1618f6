//! Replaces a data engine that has a damaged file by an empty one.
//!
//! A file holds parts of many ranges, and compactions fail as long as it exists. So all replicas of the node are rebuilt.
//! The log engine stays, with the votes. In the new data engine, each range with a log is in
//! [quarantine](super::quarantine).

use base::GroupId;
use futures::StreamExt as _;
use storage::keys::{self, RaftState, RangeState};
use storage::{CursorOptions, Engine, Error, Space, WriteBatch};

use super::{Store, quarantine};
use crate::missing_spans;

/// How many ranges ask their followers at once.
const ASKING_MAX: usize = 64;

/// The ranges that may depend on this node: it has, or had, entries of their logs.
///
/// # Errors
/// If the log engine cannot be read.
pub fn ranges_with_log(log: &dyn Engine) -> Result<Vec<GroupId>, Error> {
    let options = CursorOptions { lower: keys::node_states_end(), ..CursorOptions::default() };
    let mut cursor = log.snapshot()?.cursor(Space::Log, options)?;
    let mut ranges = Vec::new();
    let mut more = cursor.seek_to_first()?;
    while more {
        let (range, is_vote) = match keys::decode_entry_key(cursor.key()) {
            Ok((range, _)) => (range, false),
            Err(_) => keys::decode_range_state_key(cursor.key())
                .map(|(range, state)| (range, state == RaftState::Vote as u8))?,
        };
        // A replica that was removed leaves its vote behind.
        more = if is_vote {
            cursor.next()?
        } else {
            ranges.push(range);
            cursor.seek(&keys::log_span(range).1)?
        };
    }
    Ok(ranges)
}

/// Prepares an empty data engine: the replicas of these ranges are in quarantine, and the node accepts new replicas of
/// any range. Durable when it returns.
///
/// # Errors
/// If the engine cannot be written.
pub fn prepare_replacement(data: &dyn Engine, ranges: &[GroupId]) -> Result<(), Error> {
    let mut batch = WriteBatch::new();
    missing_spans::mark_all_missing(&mut batch);
    for range in ranges {
        batch.put(Space::Local, &keys::range_state_key(*range, RangeState::Quarantined), quarantine::MARK);
    }
    data.write_synced(&batch)
}

impl Store {
    /// Those of `ranges` that are led here, and whose quorum has answered within the length of a lease.
    pub async fn with_quorum(&self, ranges: Vec<GroupId>) -> Vec<GroupId> {
        let replicas: Vec<_> = ranges.into_iter().filter_map(|range| self.0.get(range)).collect();
        let asking: Vec<_> = replicas
            .into_iter()
            .map(|replica| async move { replica.has_quorum().await.then(|| replica.id()) })
            .collect();
        let answers: Vec<_> = futures::stream::iter(asking).buffered(ASKING_MAX).collect().await;
        answers.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use storage::MemEngine;
    use storage::keys::NodeState;

    use super::*;

    #[test]
    fn a_vote_alone_is_no_log() {
        let log = MemEngine::new();
        let mut batch = WriteBatch::new();
        let state = |range, state| keys::raft_state_key(GroupId(range), state);
        for key in [
            keys::node_state_key(NodeState::Identity),
            state(1, RaftState::Vote),
            keys::entry_key(GroupId(1), 4),
            keys::entry_key(GroupId(1), 5),
            state(2, RaftState::Vote),
            state(3, RaftState::Purged),
            state(4, RaftState::Vote),
        ] {
            batch.put(Space::Log, &key, b"x");
        }
        log.write(&batch).unwrap();
        assert_eq!(ranges_with_log(&log), Ok(vec![GroupId(1), GroupId(3)]));
    }
}
