//! The messages that nodes of one cluster send each other.

use std::time::Duration;

use base::version::Version;
use base::{Key, NodeId, ProcessId, RangeId, Span, Timestamp};
use bytes::Bytes;
use proto::{Merge, Request, SessionSignal, TxnRef};
use replica::Closed;
use serde::{Deserialize, Serialize};

use super::batches::Batches;
use super::bundles::Bundle;
use super::inspection::Inspection;
use super::measurement::Measurement;
use super::notifications::{Ages, Notices};
use super::range_request::RangeRequest;
use crate::external_io::FolderCall;
use crate::placement::overview::Summary;
use crate::placement::plan::Move;
use crate::placement::reporter::Cursor;
use crate::repair::RepairCall;

/// A message from one node to another. The comment of each one begins with the type of its answer. New variants go to the
/// end, and released ones never change ([`proto::wire::message`]).
#[derive(Serialize, Deserialize)]
pub enum Call {
    /// `Result<Response, KvError>`: sends a request to a replica of the node.
    Range {
        /// The range.
        range: RangeId,
        /// For its leaseholder.
        request: Request,
        /// Only from readers whose snapshot can no longer move: a time that the clock of the called node showed after
        /// the reader's transaction had begun.
        begun: Option<Timestamp>,
    },
    /// `Option<Bytes>`: the reply of the replica; `None` if the node has none.
    Raft {
        /// The range.
        range: RangeId,
        /// The message of another replica of the range.
        message: Bytes,
    },
    /// [`Relayed`]: sends a message on to a third node, which the sender cannot reach.
    Relay {
        /// The third node.
        to: NodeId,
        /// An encoded call.
        message: Bytes,
    },
    /// `Option<TxnState>`: the state of a transaction that this node coordinates; `None` if it is over.
    IsLive(TxnRef),
    /// `Vec<RangeDescriptor>`: the ranges of which the node has a replica.
    Descriptors,
    /// `Vec<RangeStatus>`: the status of the ranges of this span, as the node knows it.
    Statuses(Span),
    /// `()`: timestamps that the sender has closed, for ranges of which the node has a replica.
    Closed(Vec<Closed>),
    /// `Waits`: the waits for row locks in ranges that the node leads.
    Waits,
    /// `bool`: whether the session with this process id is at the node and has received the signal.
    Signal(i32, SessionSignal),
    /// `Vec<SessionStatus>`: the status of the node's sessions.
    Sessions,
    /// `()`: notifications of the sender's sessions, for a node that does not know [`Call::OfferNotifications`].
    Notify(Notices),
    /// `Option<Timestamp>`: asks this run of the node's process to return its read lease on a key. The answer is the
    /// timestamp up to which it has relied on the lease.
    GiveBack(ProcessId, Key),
    /// `Vec<RangeId>`: those of these ranges that the node leads and in which the given node has no replica any more.
    Without(NodeId, Vec<RangeId>),
    /// `Vec<RangeId>`: those of these ranges that the node leads and in which the given node has no vote.
    WithoutVoteOf(NodeId, Vec<RangeId>),
    /// `NodeReport`: the ranges that the node leads. The caller is the planner, and tells what it knows.
    Placement(Summary),
    /// `Result<(), String>`: moves a replica or the leadership of a range that the node leads, or merges it. The answer comes when this is
    /// complete; the string says why it failed.
    Move(Move),
    /// `Vec<(RangeId, RangeLoad)>`: the load of the ranges that the node leads.
    Loads,
    /// `Vec<RangeEvent>`: the last changes of ranges that the node decided on.
    RangeLog,
    /// `bool`: whether the node can apply this merge. The flag asks whether the right range is frozen there too.
    ReadyToMerge(Box<Merge>, bool),
    /// `Locality`: where the node is.
    Locality,
    /// The type that the call names: checks and repairs replicas.
    Repair(RepairCall),
    /// The type that the question names: the sessions, statistics and jobs of the node.
    Inspect(Inspection),
    /// `(Result<Response, KvError>, Vec<SpanRecord>)`: [`Call::Range`] for a statement that is recorded.
    TracedRange {
        /// The range.
        range: RangeId,
        /// For its leaseholder.
        request: Request,
        /// As in [`Call::Range`].
        begun: Option<Timestamp>,
    },
    /// `Vec<Followers>`: the followers of the ranges that the node leads. They have this long to catch up.
    Followers(Duration),
    /// `bool`: whether the node stops, or is about to.
    IsStopping,
    /// The type that the question names: sizes, counters and locks.
    Measure(Measurement),
    /// `lock_waits::Report`: what the node knows about waits for locks of all kinds.
    WaitReport(lock_waits::Question),
    /// `bool`: tells a wait at the node to end a cycle. Always true.
    WaitRuling(lock_waits::Ruling),
    /// `bool`: whether a transaction that the node coordinates has ended. The answer waits for that, at most this long.
    AwaitEnd(TxnRef, Duration),
    /// As [`Call::Range`] or [`Call::TracedRange`], for a request with guards.
    Guarded {
        /// The range.
        range: RangeId,
        /// For its leaseholder.
        request: Request,
        /// See [`proto::Validation::guards`].
        guards: Vec<proto::Guard>,
        /// Whether the statement is recorded.
        is_traced: bool,
    },
    /// `table_locks::Answer`: closes, opens or lists the gates of table locks.
    TableLocks(table_locks::Message),
    /// `bool`: asks an open commit that this node coordinates for the promise to commit above a timestamp.
    Promise(TxnRef, Timestamp),
    /// `WritePressure`: how far the engines of the node are behind its writes.
    WritePressure,
    /// `bool`: drops the cached values of the sequence with this counter. Always true.
    ForgetSequence(u32),
    /// `advisory_locks::Usage`: tells the node which sessions of the sender wait for an advisory lock.
    AdvisoryRequests(advisory_locks::Announcement),
    /// The type that the call names: works on a folder below the `--external-io-dir` of the node.
    Folder(String, FolderCall),
    /// `bool`: the records of jobs or schedules have changed. Always true.
    WakeJobs,
    /// `Option<txn::KnownRuns>`: the nodes that it knows. The packets of call and answer carry the clocks (G1).
    ExchangeClocks,
    /// `(Vec<Result<BatchResponse, KvError>>, Vec<SpanRecord>)`: sends a batch of reads to each of some replicas.
    Batches {
        /// The ranges and their batches, all at one snapshot.
        batches: Batches,
        /// As in [`Call::Range`].
        begun: Option<Timestamp>,
        /// Whether the statement is recorded.
        is_traced: bool,
    },
    /// `Ties`: which ranges the transactions of the node use together. The caller is the planner.
    Ties,
    /// `(ForwardOutcome, Vec<SpanRecord>)`: see [`proto::ForwardedCommit`].
    ForwardedCommit {
        /// The validations.
        validations: Vec<RangeRequest>,
        /// The commands, which follow only if all validations succeed.
        commands: Vec<RangeRequest>,
        /// Whether the statement is recorded.
        is_traced: bool,
    },
    /// `bool`: whether the node has accepted these notifications of the sender's sessions.
    OfferNotifications(Notices, Ages),
    /// `bool`: whether the node has a lease for its advisory locks.
    HasAdvisoryLease,
    /// `Option<LookupAnswer>`: some of the ranges of which the node has a replica.
    Lookup(super::range_lookup::Lookup),
    /// `Vec<Option<(Result<Response, KvError>, Vec<SpanRecord>)>>`: sends requests of commits to replicas of the node.
    Bundle(Bundle),
    /// No answer: appends without entries, which tell the node how far the logs of these ranges are committed.
    Committed(Vec<(RangeId, Bytes)>),
    /// `NodeHeartbeatReply`: renews the leases of the ranges that the sender leads and the node follows.
    NodeHeartbeat(replica::NodeHeartbeat),
    /// `survey::Report`: as [`Call::Placement`], but only what has changed since the report with this cursor.
    PlacementChanges(Summary, Option<Cursor>),
    /// `Vec<KeySample>`: recent requests to a range that the node leads. None if it is not to be split for its CPU time.
    KeySamples(RangeId),
    /// `RangeCosts`: what these ranges cost. The called node is the planner.
    RangeCosts(Vec<RangeId>),
    /// `Option<RosterPage>`: the terms of the node's replicas and the reports of its idle ranges, as far as they have changed.
    RollCall(proto::RollCall),
    /// `Vec<(RangeId, LeaseAnswer)>`: replica leases for the node's replicas of ranges that the sender leads.
    ReplicaLeases(proto::replica_leases::LeaseGrants),
    /// `Option<Timestamp>`: the newest timestamp at which the node can read all of these spans without a leaseholder.
    ClosedOver(Vec<Span>),
    /// `bool`: whether the node has read the zones anew.
    RefreshZones,
    /// `Result<settle::Step, String>`: brings a range that the node leads a step closer to its zone.
    Settle(RangeId),
    /// `Distances`: the round trips from the node to the other regions.
    Distances,
}

impl Call {
    /// The call for a request to a range.
    pub fn range(range: RangeId, mut request: Request, begun: Option<Timestamp>, is_traced: bool) -> Call {
        match request.guards_mut().and_then(Option::take) {
            Some(guards) => Call::Guarded { range, request, guards, is_traced },
            None if is_traced => Call::TracedRange { range, request, begun },
            None => Call::Range { range, request, begun },
        }
    }

    /// The oldest version that knows this call. It is not sent to a node with an older binary.
    pub fn since(&self) -> Version {
        match self {
            Call::Inspect(Inspection::StatementsWithRanges | Inspection::UnaskedConflicts) => {
                Version::RELEASE_0_4
            }
            Call::Lookup(_)
            | Call::Measure(
                Measurement::SomeCounters(_)
                | Measurement::Copies
                | Measurement::RunningIds(_)
                | Measurement::IdStatus(_),
            ) => Version::RELEASE_0_4,
            Call::Range { .. }
            | Call::Raft { .. }
            | Call::Relay { .. }
            | Call::IsLive(_)
            | Call::Descriptors
            | Call::Statuses(_)
            | Call::Closed(_)
            | Call::Waits
            | Call::Signal(..)
            | Call::Sessions
            | Call::Notify(_)
            | Call::GiveBack(..)
            | Call::Without(..) => Version::INITIAL,
            Call::Repair(RepairCall::IndexSums(_)) => Version::RELEASE_0_4,
            Call::WithoutVoteOf(..)
            | Call::Placement(_)
            | Call::Move(_)
            | Call::Loads
            | Call::RangeLog
            | Call::ReadyToMerge(..)
            | Call::Locality
            | Call::Repair(_)
            | Call::Inspect(_)
            | Call::TracedRange { .. } => Version::PLACEMENT,
            Call::WaitReport(_)
            | Call::WaitRuling(_)
            | Call::AwaitEnd(..)
            | Call::Promise(..)
            | Call::WritePressure
            | Call::ForgetSequence(_)
            | Call::AdvisoryRequests(_)
            | Call::Followers(_)
            | Call::IsStopping
            | Call::Folder(..)
            | Call::WakeJobs
            | Call::ExchangeClocks
            | Call::Ties
            | Call::Measure(_)
            | Call::TableLocks(_)
            | Call::Batches { .. }
            | Call::ForwardedCommit { .. }
            | Call::Guarded { .. } => Version::RELEASE_0_3,
            Call::ReplicaLeases(_) | Call::ClosedOver(_) => Version::RELEASE_0_4,
            Call::RefreshZones | Call::Settle(_) | Call::Distances => Version::RELEASE_0_4,
            Call::Bundle(_) => Version::RELEASE_0_4,
            Call::Committed(_) => Version::RELEASE_0_4,
            Call::NodeHeartbeat(_) | Call::RollCall(_) => Version::RELEASE_0_4,
            Call::PlacementChanges(..) | Call::KeySamples(_) | Call::RangeCosts(_) => Version::RELEASE_0_4,
            Call::OfferNotifications(..) => Version::RELEASE_0_4,
            Call::HasAdvisoryLease => Version::RELEASE_0_4,
        }
    }
}

/// The state of a transaction, as its coordinator knows it.
#[derive(Serialize, Deserialize)]
pub struct TxnState {
    /// Time since its client's last request.
    pub silent: Duration,
    /// Whether it has committed, although its record may not say so yet.
    pub committed: bool,
}

/// The result of a relayed call.
#[derive(Serialize, Deserialize)]
pub enum Relayed {
    /// The answer.
    Answer(Bytes),
    /// The relaying node cannot reach the third node either: the call has no effect.
    NotSent,
    /// The connection broke after the call was sent. It may have had an effect.
    Lost,
}
