//! [`FiringEvent`]: the event for which a session is running its event triggers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{DatabaseEvent, DescriptorId, Snapshot};
use datum::Datum;

use super::SessionShared;

/// An event, and what the functions `pg_event_trigger_…` say about it.
pub struct FiringEvent {
    pub event: DatabaseEvent,
    /// The command tag.
    pub tag: &'static str,
    /// The commands, or the dropped objects, or one row with the table and the reason of a rewrite.
    pub rows: Vec<Vec<Datum>>,
}

/// An event is the current one of its session until this is dropped. Events nest, because triggers can run DDL.
#[must_use]
pub struct EventScope {
    shared: Arc<SessionShared>,
    outer: Option<Arc<FiringEvent>>,
}

impl FiringEvent {
    /// Makes it the current event of a session.
    pub fn enter(self, shared: &Arc<SessionShared>) -> EventScope {
        let outer = shared.routines.event.lock().replace(Arc::new(self));
        EventScope { shared: shared.clone(), outer }
    }
}

impl Drop for EventScope {
    fn drop(&mut self) {
        *self.shared.routines.event.lock() = self.outer.take();
    }
}

impl SessionShared {
    /// Whether the login triggers are running. They decide about the client, so the settings that let a session read
    /// the past or fewer regions do not apply to them.
    pub fn is_logging_in(&self) -> bool {
        self.routines.is_logging_in.load(Ordering::Relaxed)
    }

    /// The functions of the event triggers that fire in this session, in their order.
    pub fn event_functions(&self, catalog: &Snapshot, event: DatabaseEvent, tag: &str) -> Vec<DescriptorId> {
        let mut triggers = catalog.event_triggers(self.database, event);
        triggers.retain(|trigger| {
            (trigger.tags.is_empty() || trigger.tags.iter().any(|own| own == tag))
                && self.change_settings(|it| {
                    it.is_on("event_triggers") && trigger.mode.fires(it.cached().is_replica)
                })
        });
        triggers.iter().map(|trigger| trigger.function).collect()
    }
}
