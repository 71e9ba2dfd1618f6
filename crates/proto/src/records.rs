//! Durable records of ranges and transactions. For the meaning of the fields see docs/internals/transactions.md.

use std::sync::Arc;

use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::raft_group::RaftGroup;
use crate::wire::descriptor::SentDescriptor;

/// One node's copy of a range, as a member of its Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaDescriptor {
    /// The node with this replica.
    pub node: NodeId,
    /// Whether it votes; a learner does not.
    pub voter: bool,
}

/// A range: its keys and its replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "SentDescriptor", try_from = "SentDescriptor")]
pub struct RangeDescriptor {
    /// The id of its Raft group. It is never reused.
    pub id: GroupId,
    /// Its keys. [`RangeDescriptor::spans`] has those of its Raft group.
    pub span: Span,
    /// Its replicas.
    pub replicas: Vec<ReplicaDescriptor>,
    /// Incremented by every split, merge, join, leave and change of replicas.
    pub generation: u64,
    /// All ranges of its Raft group, unless it is the only one.
    pub raft_group: Option<Arc<RaftGroup>>,
}

impl RangeDescriptor {
    /// The nodes whose replicas vote.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.replicas.iter().filter(|replica| replica.voter).map(|replica| replica.node)
    }

    /// The nodes whose replicas do not vote: for good, or while the voters change.
    pub fn non_voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.replicas.iter().filter(|replica| !replica.voter).map(|replica| replica.node)
    }

    /// Whether this node has a replica that votes.
    pub fn has_voter(&self, node: NodeId) -> bool {
        self.voters().any(|voter| voter == node)
    }

    /// Whether this descriptor proves that the Raft group of `other` has ended (M5). A group keeps the first key of its
    /// home range as long as it exists (RG1), and each later group with that key has a higher generation.
    pub fn supersedes(&self, other: &RangeDescriptor) -> bool {
        self.id != other.id
            && self.generation > other.generation
            && !other.span.is_empty()
            && self.has_key(&other.home().start)
    }
}

/// Identifies a transaction in its requests, intents and records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnRef {
    /// The id of this attempt.
    pub id: TxnId,
    /// The start of the first attempt, which retries keep. Older transactions have priority.
    pub age: Timestamp,
    /// The gateway node of the transaction.
    pub coordinator: NodeId,
    /// The process of that node. An intent or lock from an earlier process belongs to an abandoned transaction.
    pub process: ProcessId,
}

/// A provisional version: prepared, and not decided yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    /// The transaction.
    pub txn: TxnRef,
    /// The number of the prepare that has written it.
    pub number: u32,
    /// The transaction commits at or above this timestamp. It never changes.
    pub prepare_ts: Timestamp,
    /// The key whose range holds the transaction record.
    pub anchor: Key,
    /// HLC at COMMIT, the same for all stages of a commit.
    pub birth: Timestamp,
    /// The value, or `None` for a tombstone.
    pub value: Option<bytes::Bytes>,
}

impl Intent {
    /// The prepares of an open commit have numbers from this one on. Versions before 0.3.0 number all prepares from 1.
    pub const OPEN_NUMBERS: u32 = 1 << 31;

    /// Whether it belongs to an open commit, which may last for minutes. Only a hint: the record decides.
    pub fn is_open(&self) -> bool {
        self.number >= Intent::OPEN_NUMBERS
    }
}

/// One prepare of a transaction. The intent on its first write key proves that all of its intents exist (T4).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// Its first write key.
    pub key: Key,
    /// Its number within the transaction.
    pub number: u32,
}

/// The evidence in a STAGING record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Staged {
    /// There are too many prepares to list. Only the coordinator can commit the transaction.
    Open,
    /// The transaction is committed once each of these prepares is found with prepare_ts <= c (T4).
    Evidence(Vec<Evidence>),
}

/// The one place that decides whether a transaction has committed. It is stored under the anchor key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxnRecord {
    /// The transaction is being committed at `commit_ts`.
    Staging {
        /// The number of the stage. It grows with each new commit timestamp.
        stage: u32,
        /// The commit timestamp, if the transaction commits.
        commit_ts: Timestamp,
        /// The evidence for the commit.
        staged: Staged,
        /// Spans with its intents.
        spans: Vec<Span>,
        /// HLC at COMMIT.
        birth: Timestamp,
    },
    /// Committed; never changes again.
    Committed {
        /// The commit timestamp.
        commit_ts: Timestamp,
        /// Spans with its intents.
        spans: Vec<Span>,
        /// HLC at COMMIT.
        birth: Timestamp,
    },
    /// Aborted; never changes again.
    Aborted {
        /// The HLC at COMMIT, as far as the writer of the record knew it.
        birth: Timestamp,
    },
}
