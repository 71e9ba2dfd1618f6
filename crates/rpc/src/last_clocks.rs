//! [`LastClocks`]: the greatest readings of the other nodes' clocks, by the runs of their processes.
//!
//! A node that starts learns from the others how far its clock had gone in earlier runs:
//!
//! ```text
//!   n2, run 1:  bound on disk ── 20 ─────────── 30 ─────────── 40          its disk is copied while the bound is 20
//!               clock         ── 12 ───── 23 ──────── 34 ✝                 n1 remembers: run 1 has shown 34
//!   n2, run 2:  bound found: 20                                            34 > 20: the disk is an older copy
//! ```
//!
//! No clock shows more than the bound on the disk of its node (T12), so that a lower bound proves that the disk was replaced
//! by an older copy. The reverse does not hold: a copy that is only seconds old may have a bound that is high enough.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{NodeId, ProcessId};
use parking_lot::Mutex;

/// What is remembered of one node. Readings are nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastClock {
    /// Which node.
    pub node: NodeId,
    /// Its latest run.
    pub process: ProcessId,
    /// The greatest reading of that run.
    pub latest: u64,
    /// The greatest reading of all runs before that.
    pub before: u64,
}

/// The greatest reading of each other node's clock, by the runs of its process.
#[derive(Default)]
pub(crate) struct LastClocks(Mutex<BTreeMap<NodeId, Run>>);

struct Run {
    process: ProcessId,
    latest: Arc<AtomicU64>,
    before: u64,
}

impl LastClocks {
    pub fn new(known: Vec<LastClock>) -> LastClocks {
        let run = |clock: LastClock| {
            let latest = Arc::new(AtomicU64::new(clock.latest));
            (clock.node, Run { process: clock.process, latest, before: clock.before })
        };
        LastClocks(Mutex::new(known.into_iter().map(run).collect()))
    }

    /// A connection to this run of a node: where its readings go, and the greatest reading of earlier runs.
    pub fn connected(&self, node: NodeId, process: ProcessId) -> (Arc<AtomicU64>, u64) {
        let mut runs = self.0.lock();
        let run = runs.entry(node).or_insert_with(|| Run { process, latest: Arc::default(), before: 0 });
        if run.process < process {
            let before = run.before.max(run.latest.load(Ordering::Relaxed));
            *run = Run { process, latest: Arc::default(), before };
        }
        (run.latest.clone(), run.before)
    }

    pub fn all(&self) -> Vec<LastClock> {
        let runs = self.0.lock();
        let clock = |(node, run): (&NodeId, &Run)| LastClock {
            node: *node,
            process: run.process,
            latest: run.latest.load(Ordering::Relaxed),
            before: run.before,
        };
        runs.iter().map(clock).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readings_of_earlier_runs_are_remembered_over_a_restart() {
        let (node, clocks) = (NodeId(2), LastClocks::default());
        let (latest, before) = clocks.connected(node, ProcessId(1));
        assert_eq!(before, 0, "this is its first run");
        latest.fetch_max(34, Ordering::Relaxed);
        assert_eq!(clocks.connected(node, ProcessId(1)).1, 0, "it has connected again");
        let clocks = LastClocks::new(clocks.all());
        assert_eq!(clocks.connected(node, ProcessId(1)).1, 0);
        let (latest, before) = clocks.connected(node, ProcessId(2));
        assert_eq!((latest.load(Ordering::Relaxed), before), (0, 34));
        latest.fetch_max(12, Ordering::Relaxed);
        assert_eq!(clocks.connected(node, ProcessId(3)).1, 34, "of all runs");
        let last = LastClock { node, process: ProcessId(3), latest: 0, before: 34 };
        assert_eq!(clocks.all(), [last]);
    }
}
