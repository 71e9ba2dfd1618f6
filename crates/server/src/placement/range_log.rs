//! [`RangeLog`]: the last changes of ranges that this node decided on, and why. SHOW RANGE LOG returns those of all nodes.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use proto::RangeEvent;

/// Older events are dropped.
const EVENTS_MAX: usize = 1_000;

/// See the module. Cheap to clone.
#[derive(Clone, Default)]
pub struct RangeLog(Arc<Mutex<VecDeque<RangeEvent>>>);

impl RangeLog {
    /// Adds an event.
    pub fn add(&self, event: RangeEvent) {
        let mut events = self.0.lock();
        if events.len() == EVENTS_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// All events, the oldest first.
    pub fn events(&self) -> Vec<RangeEvent> {
        self.0.lock().iter().cloned().collect()
    }
}
