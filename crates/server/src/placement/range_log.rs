//! [`RangeLog`]: the last changes of ranges that this node decided on, and why. SHOW RANGE LOG returns those of all nodes.

use std::collections::VecDeque;
use std::sync::Arc;

use base::metrics::Counter;
use parking_lot::Mutex;
use proto::RangeEvent;

/// Older events are dropped.
const EVENTS_MAX: usize = 1_000;

/// The last changes of ranges that this node decided on, with their reasons. Cheap to clone.
#[derive(Clone, Default)]
pub struct RangeLog {
    events: Arc<Mutex<VecDeque<RangeEvent>>>,
    /// For each action, how often it succeeded and how often it failed.
    counts: [[Counter; 2]; Action::ALL.len()],
}

/// The kind of an event, for metrics.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// A range is split.
    Split,
    /// Two ranges are merged.
    Merge,
    /// The planner moves a replica.
    MoveReplica,
    /// The planner moves a leadership.
    MoveLeader,
    /// A leaseholder adds, replaces or removes replicas.
    Replicate,
    /// A check has found replicas that differ.
    Repair,
}

impl Action {
    /// All actions, with their labels.
    pub const ALL: [(Action, &str); 6] = [
        (Action::Split, "split"),
        (Action::Merge, "merge"),
        (Action::MoveReplica, "move_replica"),
        (Action::MoveLeader, "move_leader"),
        (Action::Replicate, "replicate"),
        (Action::Repair, "repair"),
    ];
}

impl RangeLog {
    /// Adds an event.
    pub fn add(&self, action: Action, event: RangeEvent) {
        self.counts[action as usize][usize::from(event.error.is_some())].inc();
        let mut events = self.events.lock();
        if events.len() == EVENTS_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// How often an action has succeeded, and how often it has failed, since the node started.
    pub fn counts(&self, action: Action) -> [u64; 2] {
        self.counts[action as usize].each_ref().map(Counter::get)
    }

    /// All events, the oldest first.
    pub fn events(&self) -> Vec<RangeEvent> {
        self.events.lock().iter().cloned().collect()
    }
}
