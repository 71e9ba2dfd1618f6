//! [`CallCounts`]: the calls that this node makes to other nodes, counted by what they are for.

use base::metrics::{Counter, Registry};
use replica::MessageKind;

use super::calls::Call;

/// One counter for each kind. They are registered in advance, so a call costs one atomic addition.
pub struct CallCounts {
    /// Appends with entries. Those that share a frame are one call.
    pub appends: Counter,
    advisory_lock: Counter,
    clock: Counter,
    closed_timestamp: Counter,
    deadlock: Counter,
    job: Counter,
    notification: Counter,
    placement: Counter,
    raft_append: Counter,
    raft_election: Counter,
    raft_heartbeat: Counter,
    raft_other: Counter,
    raft_snapshot: Counter,
    range: Counter,
    range_lookup: Counter,
    read_lease: Counter,
    relay: Counter,
    repair: Counter,
    replica_lease: Counter,
    roll_call: Counter,
    session: Counter,
    status: Counter,
    table_lock: Counter,
    txn_status: Counter,
}

impl CallCounts {
    /// Registers the counters, or finds those that are registered.
    pub fn new(metrics: &Registry) -> CallCounts {
        let help = "Calls that this node has made or tried to make to other nodes.";
        let counter = |kind: &str| metrics.counter("rpc_calls_total", &[("kind", kind)], help);
        CallCounts {
            appends: metrics.counter(
                "raft_appends_total",
                &[],
                "Appends with entries that this node has sent.",
            ),
            advisory_lock: counter("advisory_lock"),
            clock: counter("clock"),
            closed_timestamp: counter("closed_timestamp"),
            deadlock: counter("deadlock"),
            job: counter("job"),
            notification: counter("notification"),
            placement: counter("placement"),
            raft_append: counter("raft_append"),
            raft_election: counter("raft_election"),
            raft_heartbeat: counter("raft_heartbeat"),
            raft_other: counter("raft_other"),
            raft_snapshot: counter("raft_snapshot"),
            range: counter("range"),
            range_lookup: counter("range_lookup"),
            read_lease: counter("read_lease"),
            relay: counter("relay"),
            repair: counter("repair"),
            replica_lease: counter("replica_lease"),
            roll_call: counter("roll_call"),
            session: counter("session"),
            status: counter("status"),
            table_lock: counter("table_lock"),
            txn_status: counter("txn_status"),
        }
    }

    /// The counter of a call.
    pub fn of(&self, call: &Call) -> &Counter {
        match call {
            Call::Range { .. }
            | Call::TracedRange { .. }
            | Call::Guarded { .. }
            | Call::Batches { .. }
            | Call::Bundle(_)
            | Call::ForwardedCommit { .. } => &self.range,
            Call::Raft { .. } => &self.raft_other,
            Call::Committed(_) => &self.raft_append,
            Call::Relay { .. } => &self.relay,
            Call::NodeHeartbeat(_) => &self.raft_heartbeat,
            Call::Closed(_) | Call::ClosedOver(_) => &self.closed_timestamp,
            Call::Descriptors | Call::Lookup(_) => &self.range_lookup,
            Call::IsLive(_) | Call::AwaitEnd(..) | Call::Promise(..) => &self.txn_status,
            Call::GiveBack(..) => &self.read_lease,
            Call::ReplicaLeases(_) => &self.replica_lease,
            Call::Waits | Call::WaitReport(_) | Call::WaitRuling(_) => &self.deadlock,
            Call::TableLocks(_) => &self.table_lock,
            Call::AdvisoryRequests(_) | Call::HasAdvisoryLease => &self.advisory_lock,
            Call::Notify(_) | Call::OfferNotifications(..) => &self.notification,
            Call::ExchangeClocks => &self.clock,
            Call::Without(..)
            | Call::WithoutVoteOf(..)
            | Call::Placement(_)
            | Call::PlacementChanges(..)
            | Call::KeySamples(_)
            | Call::Move(_)
            | Call::Settle(_)
            | Call::RefreshZones
            | Call::ReadyToMerge(..)
            | Call::Locality
            | Call::Ties => &self.placement,
            Call::Repair(_) => &self.repair,
            Call::RollCall(_) => &self.roll_call,
            Call::WakeJobs | Call::Folder(..) => &self.job,
            Call::Signal(..) | Call::Sessions | Call::ForgetSequence(_) => &self.session,
            Call::Statuses(_)
            | Call::Loads
            | Call::Distances
            | Call::RangeCosts(_)
            | Call::RangeLog
            | Call::Inspect(_)
            | Call::Followers(_)
            | Call::IsStopping
            | Call::Measure(_)
            | Call::WritePressure => &self.status,
        }
    }

    /// The counter of a message between replicas, whose [`Call`] has only bytes.
    pub fn of_raft(&self, kind: MessageKind) -> &Counter {
        match kind {
            MessageKind::Append => &self.raft_append,
            MessageKind::Heartbeat => &self.raft_heartbeat,
            MessageKind::Election => &self.raft_election,
            MessageKind::Snapshot => &self.raft_snapshot,
            MessageKind::Other => &self.raft_other,
        }
    }
}
