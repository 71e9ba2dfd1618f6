//! The messages that nodes of one cluster send each other, and what answers them.

use std::convert::identity;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::trace::SpanRecord;
use base::version::Version;
use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp};
use bytes::Bytes;
use placement_planner::Locality;
use placement_planner::plan::Move;
use placement_planner::ties::Ties;
use proto::replica_leases::{LeaseAnswer, LeaseGrants, NearAnswer, NearGrants};
use proto::{
    BatchResponse, ForwardOutcome, Guard, KvError, Merge, RangeEvent, RangeLoad, RangeStatus, Request,
    Response, RosterPage, SessionSignal, SessionStatus, TxnRef,
};
use replica::{Closed, Followers, KeySample, NodeHeartbeat, NodeHeartbeatReply};
use serde::{Deserialize, Serialize};

use super::ask::{Ask, Encoded, calls, retired};
use super::batches::Batches;
use super::bundles::{self, Bundle};
use super::call_counts::Purpose;
use super::call_service::Handlers;
use super::inspection::{Inspected, Inspection};
use super::measurement::Measurement;
use super::notifications::{Ages, Notices};
use super::range_lookup::{Lookup, LookupAnswer};
use super::range_request::RangeRequest;
use super::regions::{self, Distances};
use super::write_pressure::WritePressure;
use super::{commit_notices, forwarded_commits};
use crate::external_io::FolderCall;
use crate::placement::mover::Mover;
use crate::placement::overview::{RangeCosts, Summary};
use crate::placement::reporter::Cursor;
use crate::placement::{settle, survey};
use crate::repair::RepairCall;

/// What a replica answers to a request.
pub(crate) type RangeAnswer = Result<Response, KvError>;
/// An answer with what the called node has recorded of its work.
pub(crate) type Traced<A> = (A, Vec<SpanRecord>);

calls! {
    /// A message from one node to another. Each has the label with which it is counted. New ones go to the end with
    /// their version, and released ones never change ([`proto::wire::message`]).
    ///
    /// `()` has no bytes, like the answer of a node that is starting. So a call whose caller must know that it has
    /// arrived answers `true`.
    pub enum Call: Purpose, sent as Call = identity, answered with (node: &Handlers, from: NodeId);

    /// Sends a request to a replica of the node. `begun` comes only from readers whose snapshot can no longer move: it
    /// is a time that the clock of the called node showed after the reader's transaction had begun.
    Range range { range: GroupId, request: Request, begun: Option<Timestamp> } -> RangeAnswer, Purpose::Range
        => node.serve(from, range, node.with_begun(request, begun)).await;
    /// A message of another replica of the range. The answer is `None` if the node has none.
    Raft raft { range: GroupId, message: Bytes } -> Option<Bytes>, Purpose::RaftOther
        => node.receive_raft(range, &message).await;
    /// Sends an encoded call on to a third node, which the sender cannot reach.
    Relay relay { to: NodeId, message: Bytes } -> Relayed, Purpose::Relay => node.peers().relay(to, &message).await;
    /// The state of a transaction that the node coordinates; `None` if it is over.
    IsLive is_live(txn: TxnRef) -> Option<TxnState>, Purpose::TxnStatus => node.txns.local_txn(&txn);
    /// Replaced by [`Call::Lookup`].
    RetiredDescriptors retired_descriptors -> (), Purpose::RangeLookup => retired()?;
    /// The status of the ranges of this span, as the node knows it.
    Statuses statuses(span: Span) -> Vec<RangeStatus>, Purpose::Status
        => node.ranges.local(&span).await.unwrap_or_default();
    /// Timestamps that the sender has closed, for ranges of which the node has a replica.
    Closed closed(closed: Vec<Closed>) -> (), Purpose::ClosedTimestamp => node.store().learn_closed(&closed);
    /// Replaced by [`Call::WaitReport`].
    RetiredWaits retired_waits -> (), Purpose::Deadlock => retired()?;
    /// Whether the session with this process id is at the node and has received the signal.
    Signal signal(pid: i32, signal: SessionSignal) -> bool, Purpose::Session
        => node.sql().is_ok_and(|sql| sql.signal_here(pid, signal));
    /// The status of the node's sessions.
    Sessions sessions -> Vec<SessionStatus>, Purpose::Session
        => node.sql().map(|sql| sql.statuses_here()).unwrap_or_default();
    /// Replaced by [`Call::OfferNotifications`].
    RetiredNotify retired_notify -> (), Purpose::Notification => retired()?;
    /// Asks this run of the node's process to return its read lease on a key. The answer is the timestamp up to which
    /// it has relied on the lease.
    GiveBack give_back(process: ProcessId, key: Key) -> Option<Timestamp>, Purpose::ReadLease
        => node.txns.return_local_lease(process, &key).await;
    /// Those of these ranges that the node leads and in which the given node has no replica any more.
    Without without(other: NodeId, ranges: Vec<GroupId>) -> Vec<GroupId>, Purpose::Placement
        => node.store().without(other, &ranges).await;
    /// Those of these ranges that the node leads and in which the given node has no vote.
    WithoutVoteOf without_vote_of(other: NodeId, ranges: Vec<GroupId>) -> Vec<GroupId>, Purpose::Placement
        => node.store().without_vote_of(other, &ranges).await;
    /// Replaced by [`Call::PlacementChanges`].
    RetiredPlacement retired_placement -> (), Purpose::Placement => retired()?;
    /// Moves a replica or the leadership of a range that the node leads, or merges it. The answer comes when this is
    /// complete, or says why it has failed.
    Move carry_out(step: Move) -> Result<(), String>, Purpose::Placement => Mover::new(&node.ranges).execute(&step).await;
    /// The load of the ranges that the node leads.
    Loads loads -> Vec<(GroupId, RangeLoad)>, Purpose::Status => node.store().loads();
    /// The last changes of ranges that the node decided on.
    RangeLog range_log -> Vec<RangeEvent>, Purpose::Status => node.ranges.overview.log().events();
    /// Whether the node can apply this merge. The flag asks whether the right range is frozen there too.
    ReadyToMerge ready_to_merge(merge: Box<Merge>, frozen: bool) -> bool, Purpose::Placement
        => node.store().is_ready_to_merge(&merge, frozen).await;
    /// Where the node is.
    Locality locality -> Locality, Purpose::Placement => node.ranges.overview.locality().clone();
    /// Checks and repairs replicas.
    Repair repair(call: RepairCall) -> Encoded [since call.since()], Purpose::Repair => call.answer(&node.repair).await?;
    /// The sessions, statistics and jobs of the node.
    Inspect inspect(question: Inspection) -> Encoded [since question.since()], Purpose::Status
        => question.answer(&Inspected { sql: &*node.sql()?, ranges: &node.ranges, waits: &node.waits }).await?;
    /// [`Call::Range`] for a statement that is recorded.
    TracedRange traced_range { range: GroupId, request: Request, begun: Option<Timestamp> }
        -> Traced<RangeAnswer>, Purpose::Range
        => Box::pin(node.serve_traced(from, range, node.with_begun(request, begun))).await;
    /// The followers of the ranges that the node leads. They have this long to catch up.
    Followers followers(within: Duration) -> Vec<Followers>, Purpose::Status
        => Box::pin(node.store().followers(within, |other| node.peers().network().is_live(other))).await;
    /// Whether the node stops, or is about to.
    IsStopping is_stopping -> bool, Purpose::Status => node.stopping.load(Ordering::SeqCst);
    /// Sizes, counters and locks.
    Measure measure(question: Measurement) -> Encoded [since question.since()], Purpose::Status
        => Box::pin(question.answer(node)).await?;
    /// What the node knows about waits for locks of all kinds.
    WaitReport wait_report(question: lock_waits::Question) -> lock_waits::Report, Purpose::Deadlock
        => node.sql()?.waits.report(&question);
    /// Tells a wait at the node to end a cycle.
    WaitRuling wait_ruling(ruling: lock_waits::Ruling) -> bool, Purpose::Deadlock
        => { node.sql()?.waits.apply(ruling); true };
    /// Whether a transaction that the node coordinates has ended. The answer waits for that, at most this long.
    AwaitEnd await_end(txn: TxnRef, bound: Duration) -> bool, Purpose::TxnStatus
        => node.txns.local_end(&txn, bound).await;
    /// As [`Call::Range`] or [`Call::TracedRange`], for a request with [guards](proto::Validation::guards).
    Guarded guarded { range: GroupId, request: Request, guards: Vec<Guard>, is_traced: bool } -> Encoded, Purpose::Range
        => node.serve_guarded(from, range, request, guards, is_traced).await;
    /// Closes, opens or lists the gates of table locks.
    TableLocks table_locks(message: table_locks::Message) -> table_locks::Answer, Purpose::TableLock
        => match node.sql() {
            Ok(sql) => sql.table_locks.answer(message).await,
            Err(_) => table_locks::Answer::NoSessions,
        };
    /// Asks an open commit that the node coordinates for the promise to commit above a timestamp.
    Promise promise(txn: TxnRef, above: Timestamp) -> bool, Purpose::TxnStatus
        => Box::pin(node.txns.local_promise(&txn, above)).await;
    /// How far the engines of the node are behind its writes.
    WritePressure write_pressure -> WritePressure, Purpose::Status => WritePressure::of(&node.engines);
    /// Drops the cached values of the sequence with this counter.
    ForgetSequence forget_sequence(counter: u32) -> bool, Purpose::Session
        => {
            if let Ok(sql) = node.sql() {
                sql.forget_sequence_here(counter).await;
            }
            true
        };
    /// Tells the node which sessions of the sender wait for an advisory lock.
    AdvisoryRequests advisory_requests(requests: advisory_locks::Announcement)
        -> advisory_locks::Usage, Purpose::AdvisoryLock
        => node.sql().map(|sql| sql.hear_advisory_requests(requests)).unwrap_or_default();
    /// Works on a folder below the `--external-io-dir` of the node.
    Folder folder(path: String, call: FolderCall) -> Encoded [since call.since()], Purpose::Job
        => Box::pin(node.stores.answer(&path, call)).await?;
    /// The records of jobs or schedules have changed.
    WakeJobs wake_jobs -> bool, Purpose::Job => { node.sql().iter().for_each(|sql| sql.durable_jobs.wake()); true };
    /// The nodes that it knows. The packets of call and answer carry the clocks (G1).
    ExchangeClocks exchange_clocks -> Option<txn::KnownRuns>, Purpose::Clock => txn::Peers::known_runs(&*node.txns);
    /// Sends a batch of reads to each of some replicas, all at one snapshot. `begun` is as in [`Call::Range`].
    Batches batches { batches: Batches, begun: Option<Timestamp>, is_traced: bool }
        -> Traced<Vec<Result<BatchResponse, KvError>>>, Purpose::Range
        => Box::pin(node.batches.answer(from, batches, begun, is_traced)).await;
    /// Which ranges the transactions of the node use together. The caller is the planner.
    Ties ties -> Ties, Purpose::Placement
        => Box::pin(node.ranges.overview.ties().report(&node.sql()?.coordinator)).await;
    /// See [`proto::ForwardedCommit`]. The commands follow only if all validations succeed.
    ForwardedCommit forwarded_commit { validations: Vec<RangeRequest>, commands: Vec<RangeRequest>, is_traced: bool }
        -> Traced<ForwardOutcome>, Purpose::Range
        => Box::pin(forwarded_commits::answer(node.store(), from, (validations, commands), is_traced)).await;
    /// Whether the node has accepted these notifications of the sender's sessions.
    OfferNotifications offer_notifications(notices: Notices, ages: Ages) -> bool, Purpose::Notification
        => node.accepts(&notices, ages);
    /// Whether the node has a lease for its advisory locks.
    HasAdvisoryLease has_advisory_lease -> bool, Purpose::AdvisoryLock
        => node.sql().is_ok_and(|sql| sql.has_advisory_lease());
    /// Some of the ranges of which the node has a replica.
    Lookup lookup(question: Lookup) -> Option<LookupAnswer>, Purpose::RangeLookup => question.answer(node.store());
    /// Sends requests of commits to replicas of the node.
    Bundle bundle(bundle: Bundle) -> Vec<Option<Traced<RangeAnswer>>>, Purpose::Range
        => Box::pin(bundles::answer(node.store(), from, bundle)).await;
    /// Appends without entries, which tell the node how far the logs of these ranges are committed.
    Committed committed(notices: Vec<(GroupId, Bytes)>) -> (), Purpose::RaftAppend
        => Box::pin(commit_notices::receive(node.store(), notices)).await;
    /// Renews the leases of the ranges that the sender leads and the node follows.
    NodeHeartbeat node_heartbeat(heartbeat: NodeHeartbeat) -> NodeHeartbeatReply, Purpose::RaftHeartbeat
        => node.store().receive_heartbeat(from, &heartbeat);
    /// What has changed in the ranges that the node leads since the report with this cursor. The caller is the planner,
    /// and tells what it knows.
    PlacementChanges placement_changes(summary: Summary, since: Option<Cursor>) -> survey::Report, Purpose::Placement
        => survey::answer(&node.ranges, summary, since, node.sql().map_or(0, |sql| sql.coordinator.commits()))?;
    /// Recent requests to a range that the node leads. None if it is not to be split for its CPU time.
    KeySamples key_samples(range: GroupId) -> Vec<KeySample>, Purpose::Placement
        => survey::key_samples(&node.ranges, range);
    /// What these ranges cost. The called node is the planner.
    RangeCosts range_costs(ranges: Vec<GroupId>) -> RangeCosts, Purpose::Status => node.ranges.overview.costs(&ranges);
    /// The terms of the node's replicas and the reports of its idle ranges, as far as they have changed.
    RollCall roll_call(call: proto::RollCall) -> Option<RosterPage>, Purpose::RollCall
        => txn::Peers::roll_call(&*node.txns, node.store().node(), call).await;
    /// Replica leases for the node's replicas of ranges that the sender leads.
    ReplicaLeases replica_leases(grants: LeaseGrants) -> Vec<(GroupId, LeaseAnswer)>, Purpose::ReplicaLease
        => node.store().accept_leases(grants);
    /// The newest timestamp at which the node can read all of these spans without a leaseholder.
    ClosedOver closed_over(spans: Vec<Span>) -> Option<Timestamp>, Purpose::ClosedTimestamp
        => node.store().closed_over(&spans).ok().flatten();
    /// Whether the node has read the zones anew.
    RefreshZones refresh_zones -> bool, Purpose::Placement
        => node.ranges.overview.refresh_zones(node.peers().network()).await.is_ok();
    /// Brings a range that the node leads a step closer to its zone.
    Settle settle(range: GroupId) -> Result<settle::Step, String>, Purpose::Placement => Mover::new(&node.ranges).settle(range).await;
    /// The round trips from the node to the other regions.
    Distances distances -> Distances, Purpose::Status => regions::distances(node.peers().network());
    /// [`Call::ReadyToMerge`] for a join of two Raft groups.
    ReadyToJoin ready_to_join(merge: Box<Merge>, frozen: bool) -> bool, Purpose::Placement
        => node.store().is_ready_to_merge(&Merge { is_join: true, ..*merge }, frozen).await;
    /// Keys that transactions of the node have used together. The caller is the planner.
    Footprints footprints -> Vec<Vec<Key>>, Purpose::Placement => node.ranges.overview.ties().footprints();
    /// An encoded request of a session with a limit of CPU time. The answer says how long the session must pause.
    Limited limited(terms: admission::Terms, message: Bytes) -> (Bytes, Duration), Purpose::Range
        => super::limited_calls::answer(node, from, terms, message).await?;
    /// What the node has counted for the limits of roles and databases.
    Limits limits -> Vec<exec::LimitUsage>, Purpose::Status => node.sql()?.limits_here();
    /// Whether the node has read the catalog anew, because such limits have changed.
    RefreshLimits refresh_limits -> bool, Purpose::Session => node.sql()?.newest_catalog().await.is_ok();
    /// A request to the node as the sequence server of this term.
    Sequence sequence(term: u64, request: exec::sequence::Request) -> exec::sequence::Reply, Purpose::Sequence
        => node.sql()?.sequences.answer(term, request).await;
    /// An encoded read of EXPLAIN ANALYZE. The answer also has the dead entries and the cached rows of its scans.
    Counted counted(message: Bytes) -> (Bytes, u64, u64) [since Version::RELEASE_0_6], Purpose::Range
        => super::counted_calls::answer(node, from, message).await?;
    /// Sweeps the node's replicas of these spans for a moment. The answer is what is left of the spans, or
    /// `None` if the node cannot sweep now.
    Vacuum vacuum(spans: Vec<Span>) -> Option<Vec<Span>> [since Version::RELEASE_0_6], Purpose::Job
        => node.sweeper.vacuum(spans).await;
    /// [`Call::ReplicaLeases`] for a node in the region of the sender.
    NearLeases near_leases(grants: NearGrants) -> Vec<(GroupId, NearAnswer)> [since Version::RELEASE_0_6], Purpose::ReplicaLease
        => super::replica_leases::answer_near(node, grants);
    /// What the node's replicas can serve without their leaseholders. The caller is cut off.
    ReportClosed report_closed -> Option<proto::ClosedReport> [since Version::RELEASE_0_6], Purpose::ClosedTimestamp
        => node.store().report_closed().ok();
}

impl Call {
    /// The call for a request to a Raft group.
    pub(crate) fn request(
        group: GroupId,
        mut request: Request,
        begun: Option<Timestamp>,
    ) -> Ask<RangeAnswer> {
        match request.guards_mut().and_then(Option::take) {
            Some(guards) => Ask::declared(Call::Guarded { range: group, request, guards, is_traced: false }),
            None => Call::range(group, request, begun),
        }
    }

    /// [`Call::request`] for a statement that is recorded.
    pub(crate) fn traced_request(
        group: GroupId,
        mut request: Request,
        begun: Option<Timestamp>,
    ) -> Ask<Traced<RangeAnswer>> {
        match request.guards_mut().and_then(Option::take) {
            Some(guards) => Ask::declared(Call::Guarded { range: group, request, guards, is_traced: true }),
            None => Call::traced_range(group, request, begun),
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
