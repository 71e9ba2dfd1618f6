//! Ranges whose quorum is lost for good: reports the replicas of this node, and makes chosen ones the only voter.
//!
//! This breaks the guarantees of Raft: writes that only the lost nodes had are gone. It is safe only if the lost nodes
//! never take part again, and if all surviving nodes follow one plan. The caller ensures both.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId, Span, Timestamp};
use proto::RangeDescriptor;
use proto::wire::Durable as _;
use proto::wire::replication::{Applied, LogId, Vote};
use serde::{Deserialize, Serialize};
use storage::keys::{self, RaftState, RangeState};
use storage::{Engines, IntentBlocks, Space, SweptEngine, WriteBatch};

use super::{OpenError, Store, descriptors, quarantine, removal};
use crate::missing_spans;
use crate::raft::{DataSpan, Replayed, Replayer, beginning, range_spans, recover_snapshots};

/// A replica on a surviving node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survivor {
    /// The range as the replica has applied it.
    pub applied: RangeDescriptor,
    /// The index of the last applied entry.
    pub applied_index: u64,
    /// The range after the last entry of the log.
    pub descriptor: RangeDescriptor,
    /// The last entry of the log.
    pub last: LogId,
    /// The voters after that entry: one set, or two during a change.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// It is damaged or has lost log entries, and does not vote.
    pub quarantined: bool,
    /// Set if the replica does not exist yet: its split is in the log of this Raft group, and is not applied.
    pub parent: Option<GroupId>,
    /// It has all writes that are older than this, if that is known.
    pub lag_max: Option<Duration>,
}

/// What one node does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orders {
    /// These replicas become the only voter of their range, with this descriptor. Parents come before their children.
    pub keep: Vec<RangeDescriptor>,
    /// New, empty ranges for keys that have no surviving replica.
    pub create: Vec<RangeDescriptor>,
    /// These replicas go into quarantine, because another node keeps the range.
    pub discard: Vec<GroupId>,
}

impl Store {
    /// The replicas of this node, with what their logs would make of them. Changes nothing.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub async fn survivors(&self) -> Result<Vec<Survivor>, OpenError> {
        let shared = &self.0.shared;
        let data = shared.engines.data.clone();
        let ranges = shared.env.run_blocking(move || descriptors(&*data)).await?;
        let mut left: Vec<_> = ranges.into_iter().map(|range| (range, None)).collect();
        let replayer = Replayer::new(&shared.env, &shared.engines);
        let surveying = async {
            let mut all = Vec::new();
            while let Some((range, parent)) = left.pop() {
                tokio::task::consume_budget().await;
                let quarantined = self.0.quarantined.read().contains_key(&range.id);
                let replayed = match replay(&replayer, &range, false).await {
                    // Its log may have a gap.
                    Err(_) if quarantined => continue,
                    replayed => replayed?,
                };
                left.extend(replayed.children.into_iter().map(|child| (child, Some(range.id))));
                let closed = self.0.get(range.id).map(|replica| replica.closed_ts());
                let closed = closed.filter(|closed| *closed != Timestamp::ZERO);
                all.push(Survivor {
                    applied: range,
                    applied_index: replayed.applied_before,
                    descriptor: replayed.descriptor,
                    last: replayed.applied.last.unwrap_or_default(),
                    voters: replayed.applied.membership.configs,
                    quarantined,
                    parent,
                    lag_max: closed
                        .map(|closed| Duration::from_nanos(self.wall_time().saturating_sub(closed.wall))),
                });
            }
            Ok(all)
        };
        let all = surveying.await;
        replayer.close().await;
        all
    }
}

/// Carries out the orders for `node`, before its store is opened. Durable when it returns. After a crash, call it again.
///
/// # Errors
/// If an engine fails, or a replica to keep does not exist.
pub async fn carry_out(env: &Env, engines: &Engines, node: NodeId, orders: &Orders) -> Result<(), OpenError> {
    let inner = engines.data.clone();
    let swept = Arc::new(env.run_blocking(move || SweptEngine::open(inner)).await?);
    let blocks = env.run_blocking(move || IntentBlocks::open(swept, None)).await?;
    let engines = &Engines { data: Arc::new(blocks), ..engines.clone() };
    let opened = engines.clone();
    env.run_blocking(move || recover_snapshots(&*opened.data).and_then(|()| removal::resume(&opened)))
        .await?;
    let (mut data, mut log) = (WriteBatch::new(), WriteBatch::new());
    let replayer = Replayer::new(env, engines);
    let keeping = async {
        // In this order, so that the split of a range is applied before the range is needed.
        for range in &orders.keep {
            if engines
                .data
                .get(Space::Local, &keys::range_state_key(range.id, RangeState::Descriptor))?
                .is_none()
            {
                return Err(OpenError::Replica { range: range.id, why: "its replica is gone".to_owned() });
            }
            let Replayed { applied, descriptor, term, .. } = replay(&replayer, range, true).await?;
            let lacking = || OpenError::Replica { range: range.id, why: "it has other keys".to_owned() };
            let range = range.within(&descriptor.key_set()).ok_or_else(lacking)?;
            // Keys that were split off by entries which this replica has not got.
            clear(&mut data, range.id, descriptor.key_set().without(&range.key_set()).spans());
            let last = applied.last.unwrap_or_default();
            let first = LogId { term: term.max(last.term) + 1, index: last.index + 1 };
            begin_alone(&mut data, &mut log, node, &range, first);
        }
        Ok(())
    };
    let kept = keeping.await;
    replayer.close().await;
    kept?;
    remove_ended(&mut data, &descriptors(&*engines.data)?);
    for range in &orders.create {
        clear(&mut data, range.id, range.spans());
        begin_alone(&mut data, &mut log, node, range, LogId { term: 1, index: 1 });
    }
    for range in &orders.discard {
        data.put(Space::Local, &keys::range_state_key(*range, RangeState::Quarantined), quarantine::MARK);
    }
    missing_spans::mark_all_missing(&mut data);
    let engines = engines.clone();
    // The data first (T13).
    let writing = move || engines.data.write_synced(&data).and_then(|()| engines.log.write_synced(&log));
    Ok(env.run_blocking(writing).await?)
}

async fn replay(replayer: &Replayer, range: &RangeDescriptor, write: bool) -> Result<Replayed, OpenError> {
    let replayed = replayer.replay(range, write).await;
    replayed.map_err(|error| OpenError::Replica { range: range.id, why: error.to_string() })
}

/// Removes the replicas whose keys a newer range on this disk has taken over. The data stay: they belong to that range.
fn remove_ended(data: &mut WriteBatch, ranges: &[RangeDescriptor]) {
    let ended = ended_groups(ranges);
    for range in ranges.iter().filter(|range| ended.contains(&range.id)) {
        let (start, end) = keys::range_span(range.id);
        data.delete_range(Space::Local, &start, &end);
        // The store deletes the log when it opens.
        data.put(Space::Local, &keys::range_state_key(range.id, RangeState::Removed), removal::MARK);
    }
}

/// M5: those of these Raft groups that another one of them supersedes.
pub fn ended_groups<'a>(groups: impl IntoIterator<Item = &'a RangeDescriptor>) -> BTreeSet<GroupId> {
    let ranges = sort_out(groups).1.into_iter();
    ranges.filter(RangeDescriptor::is_home).map(|range| range.id).collect()
}

/// The ranges of these Raft groups in key order. The second list has those whose first key belongs to a newer group.
pub fn sort_out<'a>(
    groups: impl IntoIterator<Item = &'a RangeDescriptor>,
) -> (Vec<RangeDescriptor>, Vec<RangeDescriptor>) {
    let mut ranges: Vec<RangeDescriptor> = groups.into_iter().flat_map(RangeDescriptor::each_range).collect();
    ranges.sort_by(|a, b| (&a.span.start, b.generation).cmp(&(&b.span.start, a.generation)));
    // The ends and the generations of the earlier ranges that reach the present key.
    let mut reaching: Vec<(base::Key, u64)> = Vec::new();
    ranges.into_iter().partition(|range| {
        // A parent from before the split is older than its child.
        reaching.retain(|(end, _)| *end > range.span.start);
        let is_newest = reaching.iter().all(|(_, generation)| *generation <= range.generation);
        reaching.push((range.span.end.clone(), range.generation));
        is_newest
    })
}

/// Deletes all that is stored by the keys of these spans.
fn clear(data: &mut WriteBatch, group: GroupId, spans: &[Span]) {
    // The first one is the state of the range.
    for DataSpan { space, start, end, .. } in range_spans(group, spans).into_iter().skip(1) {
        data.delete_range(space, &start, &end);
    }
}

/// Gives a range a new beginning with the members of its descriptor. No log has the entry `first`, so each further
/// replica needs a snapshot.
fn begin_alone(
    data: &mut WriteBatch,
    log: &mut WriteBatch,
    node: NodeId,
    range: &RangeDescriptor,
    first: LogId,
) {
    let state = |state| keys::range_state_key(range.id, state);
    let applied = Applied { last: Some(first), membership_id: Some(first), ..beginning(range) };
    data.put(Space::Local, &state(RangeState::Descriptor), &range.encode());
    data.put(Space::Local, &state(RangeState::Applied), &applied.encode());
    data.delete(Space::Local, &state(RangeState::Quarantined));
    // A merge cannot be committed any more, because both descriptors change (M2).
    data.delete(Space::Local, &state(RangeState::Frozen));
    let (start, end) = keys::log_span(range.id);
    log.delete_range(Space::Log, &start, &end);
    let vote = Vote { term: first.term, node, committed: false };
    log.put(Space::Log, &keys::raft_state_key(range.id, RaftState::Vote), &vote.encode());
    log.put(Space::Log, &keys::raft_state_key(range.id, RaftState::Purged), &first.encode());
}
