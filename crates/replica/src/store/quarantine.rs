//! Replicas that have lost log entries which they had acknowledged: an older copy of the disk was restored, or the log
//! was damaged. Replicas whose data are damaged take the same way ([`super::consistency`], [`super::damaged_engine`]).
//!
//! ```text
//!   detected ──► closed, marked on disk ──► the leader removes its vote ──► deleted ──► added again, from a snapshot
//! ```
//!
//! Such a replica may have helped to commit entries that it now lacks, and may have forgotten a vote. From the mark on
//! it votes for no candidate and acknowledges nothing, also after a restart. It is deleted only once it has no vote in
//! the range: then no quorum depends on its votes and acknowledgements, and the other voters have committed an entry
//! without it. Until then its data stay, because they may be the last copy.
//!
//! Who detects it: the leader, if the replica had acknowledged more to it in the same term (`raft::network`); or this
//! node, if other nodes remember a run of its process that its disk does not contain ([`Store::quarantine_all`]).
//!
//! Such a disk may also have lost whole replicas, with their votes. The node cannot know which. So it records for good that
//! it has lost log, and from then on creates no replica of a range that lists it as a voter ([`super::create_replica`]).

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use base::{GroupId, NodeId};
use proto::RangeDescriptor;
use storage::keys::{self, NodeState, RangeState};
use storage::{CursorOptions, Engine, Error, Space, WriteBatch};

use super::removal::empty_descriptor;
use super::{OpenError, Store};
use crate::raft::{Message, Reply};

/// The format of the mark.
pub(super) const MARK: &[u8] = &[1];

/// The ranges in quarantine, with their descriptors on disk.
pub(super) type Quarantined = BTreeMap<GroupId, RangeDescriptor>;

impl Store {
    /// The ranges whose replicas here have lost acknowledged log entries. They take no part until they are rebuilt.
    pub fn quarantined(&self) -> Vec<GroupId> {
        self.0.quarantined.read().keys().copied().collect()
    }

    /// Whether a replica in quarantine may have been a voter. One that returns as a learner and finds that it cannot
    /// apply a merge was none, and no range has lost a copy with it.
    pub fn has_quarantined_voter(&self) -> bool {
        // After a loss of log, the descriptors on disk may be outdated.
        let is_unknown = self.0.has_lost_log.load(Ordering::Acquire);
        let may_vote = |known: &RangeDescriptor| known.replicas.is_empty() || known.has_voter(self.node());
        self.0.quarantined.read().values().any(|known| is_unknown || may_vote(known))
    }

    /// Quarantines every replica that has other voters: the data directory of this node is older than what other nodes
    /// remember of it. Replicas of ranges without other voters stay, because they are the only copy.
    ///
    /// # Errors
    /// If the marks cannot be written. The replicas take no part anyway.
    pub async fn quarantine_all(&self) -> Result<(), OpenError> {
        let mut marked = self.note_lost_log().await;
        loop {
            let replicas = self.0.all_that(|replica| !replica.is_sole_voter());
            let ranges: Vec<GroupId> = replicas.iter().map(|replica| replica.id()).collect();
            if ranges.is_empty() {
                break;
            }
            // Mark all replicas first, in one write: after a crash the other nodes remember this run, and would detect
            // nothing.
            marked = marked.and(self.mark(&ranges).await);
            for range in &ranges {
                self.stop_replica(*range).await?;
            }
            // An installation that was in progress may have deleted a mark.
            marked = marked.and(self.mark(&ranges).await);
            // An entry that was being applied may have split a range.
            self.0.shared.pending_splits.settled(None).await;
        }
        self.tell_leaders();
        Ok(marked?)
    }

    /// Records that this disk has lost a part of its log. Durable when it returns.
    async fn note_lost_log(&self) -> Result<(), Error> {
        self.0.has_lost_log.store(true, Ordering::Release);
        let mut batch = WriteBatch::new();
        batch.put(Space::Log, &keys::node_state_key(NodeState::LostLog), MARK);
        // Beside the votes: a damaged data engine is replaced.
        let log = self.0.shared.engines.log.clone();
        self.0.shared.env.run_blocking(move || log.write_reserved(&batch, true)).await
    }

    /// Stops a replica and marks it, so that it stays out after a restart.
    pub(super) async fn quarantine(&self, group: GroupId) -> Result<(), OpenError> {
        match self.stop_replica(group).await? {
            true => Ok(self.mark(&[group]).await?),
            false => Ok(()),
        }
    }

    /// [`Store::quarantine`] for a replica whose leader has noticed a lost log.
    async fn quarantine_for_lost_log(&self, group: GroupId) -> Result<(), OpenError> {
        let stopped = self.stop_replica(group).await;
        // Before the mark: with that, no leader would notice the loss again after a crash.
        let noted = self.note_lost_log().await;
        if stopped? {
            self.mark(&[group]).await?;
        }
        Ok(noted?)
    }

    /// Stops a replica and adds it to those in quarantine. Returns whether there was one.
    async fn stop_replica(&self, group: GroupId) -> Result<bool, OpenError> {
        // Meanwhile no new replica of the range may be created.
        let _lock = self.0.locks.lock(group).await;
        let Some(replica) = self.0.get(group) else { return Ok(false) };
        tracing::warn!(range = %group, "this replica is damaged or has lost acknowledged log entries, and will be rebuilt from a snapshot");
        replica.stop(WHY).await;
        let known = replica.known_descriptor().map_err(|e| OpenError::Corrupt(e.to_string()))?;
        self.0.quarantined.write().insert(group, known.unwrap_or_else(|| empty_descriptor(group)));
        self.0.forget(group);
        base::sometimes!("a replica that had lost acknowledged log was quarantined");
        Ok(true)
    }

    /// Makes the leaders of quarantined replicas send a message soon, so that they learn of it. Leaders of quiescent
    /// ranges would notice only after seconds. If such a replica was the leader, its followers elect another.
    pub fn tell_leaders(&self) {
        let (here, lease) = (self.0.shared.node, self.0.shared.config.lease);
        let ranges: Vec<RangeDescriptor> = self.0.quarantined.read().values().cloned().collect();
        let transport = self.0.shared.transport.clone();
        let telling = ranges.into_iter().flat_map(move |range| {
            let members =
                range.replicas.into_iter().map(|replica| replica.node).filter(move |node| *node != here);
            let transport = transport.clone();
            members.map(move |node| transport.call(node, range.id, Message::here(here), lease))
        });
        // If a message is lost, the next heartbeat detects the quarantine.
        let telling = futures::future::join_all(telling);
        self.0.shared.env.spawn("quarantine", async move { drop(telling.await) });
    }

    pub(super) async fn mark(&self, ranges: &[GroupId]) -> Result<(), Error> {
        let mut batch = WriteBatch::new();
        for range in ranges {
            batch.put(Space::Local, &keys::range_state_key(*range, RangeState::Quarantined), MARK);
        }
        let data = self.0.shared.engines.data.clone();
        self.0.shared.env.run_blocking(move || data.write_reserved(&batch, true)).await
    }

    /// The answer of a replica in quarantine. `None`: it is not in quarantine, and handles the message itself.
    pub(super) fn answer_in_quarantine(&self, group: GroupId, message: &Message) -> Option<Option<Reply>> {
        if message.says_log_lost() {
            let store = self.clone();
            // The sender does not wait until the replica has stopped.
            self.0.shared.env.spawn("quarantine", async move {
                if let Err(error) = store.quarantine_for_lost_log(group).await {
                    tracing::error!(range = %group, %error, "cannot quarantine a replica that has lost log entries");
                }
            });
            return Some(Some(Reply::log_lost()));
        }
        let is_out = self.0.quarantined.read().contains_key(&group);
        // Leaders must learn of it. Candidates get no answer.
        is_out.then(|| message.from_leader().map(|_| Reply::log_lost()))
    }

    /// Those of `ranges` that are led here and in which `node` has no vote, so that nothing depends on its votes and
    /// acknowledgements.
    pub async fn without_vote_of(&self, node: NodeId, ranges: &[GroupId]) -> Vec<GroupId> {
        let replicas = ranges.iter().filter_map(|range| self.0.get(*range));
        let asked = replicas.map(|replica| async move { (replica.id(), replica.has_no_vote(node).await) });
        let answers = futures::future::join_all(asked).await;
        answers.into_iter().filter(|(_, without_vote)| *without_vote).map(|(range, _)| range).collect()
    }

    /// Deletes a replica in quarantine that has no vote any more ([`Store::without_vote_of`]), so that the node can
    /// get a new replica of the range. `false` if there is none, or the disk is full.
    ///
    /// # Errors
    /// If an engine fails.
    pub async fn delete_quarantined(&self, group: GroupId) -> Result<bool, OpenError> {
        let _lock = self.0.locks.lock(group).await;
        let Some(descriptor) = self.0.quarantined.read().get(&group).cloned() else { return Ok(false) };
        let deleted = self.delete(&descriptor).await?;
        if deleted {
            self.0.quarantined.write().remove(&group);
        }
        Ok(deleted)
    }
}

const WHY: &str = "its replica on this node is damaged or has lost acknowledged log entries";

/// Whether this disk has ever lost a part of its log.
pub(super) fn has_lost_log(log: &dyn Engine) -> Result<bool, Error> {
    match log.get(Space::Log, &keys::node_state_key(NodeState::LostLog))? {
        Some(mark) if mark != MARK => {
            Err(Error::Corrupt("the mark of a lost log has an unknown format".to_owned()))
        }
        mark => Ok(mark.is_some()),
    }
}

/// Loads the replicas in quarantine. `all` are the descriptors on disk.
pub(super) fn load(data: &dyn Engine, all: &[RangeDescriptor]) -> Result<Quarantined, Error> {
    let (start, end) = keys::all_ranges_span();
    let mut cursor = data.snapshot()?.cursor(Space::Local, CursorOptions::within(start, end))?;
    let mut out = Quarantined::new();
    let mut more = cursor.seek_to_first()?;
    while more {
        let (range, state) = keys::decode_range_state_key(cursor.key())?;
        if state == RangeState::Quarantined as u8 {
            if cursor.value() != MARK {
                return Err(Error::Corrupt(format!("the quarantine mark of {range} has an unknown format")));
            }
            let known = all.iter().find(|descriptor| descriptor.id == range).cloned();
            out.insert(range, known.unwrap_or_else(|| empty_descriptor(range)));
        }
        more = cursor.next()?;
    }
    Ok(out)
}
