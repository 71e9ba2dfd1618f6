//! [`CallCounts`]: the calls that this node makes to other nodes, counted by what they are for.

use base::metrics::{Counter, Registry};
use replica::MessageKind;

use super::calls::Call;

macro_rules! purposes {
    ($($variant:ident $label:literal),* $(,)?) => {
        /// What a call is for.
        #[derive(Clone, Copy)]
        pub(crate) enum Purpose { $($variant),* }

        /// The label of each purpose in the metric.
        const LABELS: &[&str] = &[$($label),*];
    };
}

purposes! {
    AdvisoryLock "advisory_lock",
    Clock "clock",
    ClosedTimestamp "closed_timestamp",
    Deadlock "deadlock",
    Job "job",
    Notification "notification",
    Placement "placement",
    RaftAppend "raft_append",
    RaftElection "raft_election",
    RaftHeartbeat "raft_heartbeat",
    RaftOther "raft_other",
    RaftSnapshot "raft_snapshot",
    Range "range",
    RangeLookup "range_lookup",
    ReadLease "read_lease",
    Relay "relay",
    Repair "repair",
    ReplicaLease "replica_lease",
    RollCall "roll_call",
    Sequence "sequence",
    Session "session",
    Status "status",
    TableLock "table_lock",
    TxnStatus "txn_status",
}

/// One counter for each purpose. They are registered in advance, so a call costs one atomic addition.
pub struct CallCounts {
    /// Appends with entries. Those that share a frame are one call.
    pub appends: Counter,
    calls: Vec<Counter>,
}

impl CallCounts {
    /// Registers the counters, or finds those that are registered.
    pub fn new(metrics: &Registry) -> CallCounts {
        let appends =
            metrics.counter("raft_appends_total", &[], "Appends with entries that this node has sent.");
        let help = "Calls that this node has made or tried to make to other nodes.";
        let calls = LABELS.iter().map(|label| metrics.counter("rpc_calls_total", &[("kind", label)], help));
        CallCounts { appends, calls: calls.collect() }
    }

    /// The counter of a call.
    pub fn of(&self, call: &Call) -> &Counter {
        &self.calls[call.about() as usize]
    }

    /// The counter of a message between replicas, whose [`Call`] has only bytes.
    pub fn of_raft(&self, kind: MessageKind) -> &Counter {
        let purpose = match kind {
            MessageKind::Append => Purpose::RaftAppend,
            MessageKind::Heartbeat => Purpose::RaftHeartbeat,
            MessageKind::Election => Purpose::RaftElection,
            MessageKind::Snapshot => Purpose::RaftSnapshot,
            MessageKind::Other => Purpose::RaftOther,
        };
        &self.calls[purpose as usize]
    }
}
