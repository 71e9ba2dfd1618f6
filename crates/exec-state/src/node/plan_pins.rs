//! Pinned plans, as a node uses them. `changes` makes and removes them, and `record` has their formats.
//!
//! A node learns of a change as it learns of [cluster settings](crate::node::cluster_settings), so nodes can differ for a few
//! seconds. That is safe, because no pin changes a result. Each change makes the node's sessions plan again.

mod changes;
mod record;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use catalog::{DescriptorId, Snapshot, keys};
use datum::Result;
use parking_lot::{Mutex, RwLock};
use sql::plan::{Pin, Pinning, Query};
pub use system_views::PinStatus;
use txn::TxnOptions;

pub use self::changes::OutlineAnswer;
pub(crate) use self::changes::first_outline;
use self::record::Record;
pub use self::record::outline;
pub(crate) use self::record::{StoredPin, pin_of};
use crate::basics::error::from_repeatable;
use crate::node::Node;
use crate::session::SessionShared;

/// A pin that fits only some calls is reported at most so often.
const REPORT_PAUSE: Duration = Duration::from_secs(600);

/// What a node knows about the pins of all databases.
#[derive(Default)]
pub(crate) struct PlanPins {
    /// That of the record. It changes after `known`.
    generation: AtomicU64,
    has_any: AtomicBool,
    /// By database and statement.
    known: RwLock<BTreeMap<(u32, u64), Arc<KnownPin>>>,
}

struct KnownPin {
    stored: StoredPin,
    /// `None` if only a later release can read the outline.
    pin: Option<Arc<Pin>>,
    /// The last call at this node has got another plan.
    is_ignored: AtomicBool,
    /// Why, unless the catalog tells.
    difference: Mutex<Option<String>>,
    /// By the monotonic clock.
    reported_at: Mutex<Option<Duration>>,
}

impl KnownPin {
    fn new(stored: StoredPin) -> KnownPin {
        KnownPin {
            pin: pin_of(&stored.outline).map(Arc::new),
            stored,
            is_ignored: AtomicBool::new(false),
            difference: Mutex::default(),
            reported_at: Mutex::default(),
        }
    }

    fn status(&self, catalog: &Snapshot) -> PinStatus {
        let StoredPin { database, query_id, plan_id, pinned_at, .. } = self.stored;
        let misfit = match &self.pin {
            Some(pin) => missing(pin, catalog).or_else(|| self.difference.lock().clone()),
            None => Some("this release cannot read the outline of the plan".to_owned()),
        };
        PinStatus { database, query_id, plan_id, misfit, pinned_at, pinned_by: self.stored.pinned_by.clone() }
    }
}

pub(crate) fn missing(pin: &Pin, catalog: &Snapshot) -> Option<String> {
    pin.missing(&|id| catalog.table_by_id(id).cloned())
}

impl PlanPins {
    /// Uses these pins, unless a concurrent read has brought newer ones.
    fn apply(&self, record: Record) {
        let mut known = self.known.write();
        if record.generation <= self.generation.load(Ordering::Acquire) {
            return;
        }
        let before = std::mem::take(&mut *known);
        for stored in record.pins {
            let key = (stored.database, stored.query_id);
            let same = before.get(&key).filter(|old| old.stored == stored).cloned();
            known.insert(key, same.unwrap_or_else(|| Arc::new(KnownPin::new(stored))));
        }
        self.has_any.store(!known.is_empty(), Ordering::Release);
        self.generation.store(record.generation, Ordering::Release);
    }
}

impl Node {
    /// A plan holds only as long as this number stays. Read it before [`Node::pinned_plan`].
    pub fn plan_pins_generation(&self) -> u64 {
        self.plan_pins.generation.load(Ordering::Acquire)
    }

    /// The plan that is pinned for a statement, or for the statement that it explains.
    pub fn pinned_plan(&self, database: DescriptorId, parsed: &sql::Parsed) -> Option<Arc<Pin>> {
        if !self.plan_pins.has_any.load(Ordering::Acquire) {
            return None;
        }
        let key = (database.0, sql::pinned_fingerprint(parsed));
        self.plan_pins.known.read().get(&key)?.pin.clone()
    }

    /// A statement with a pin has run with this plan. A pin that begins to be ignored is reported.
    pub fn note_pinned_run(&self, session: &SessionShared, query_id: u64, query: &Query) {
        let Some(Pinning { pin, is_followed }) = &query.pinning else { return };
        let known = self.plan_pins.known.read().get(&(session.database.0, query_id)).cloned();
        let Some(known) = known.filter(|known| known.stored.plan_id == pin.plan_id) else { return };
        if known.is_ignored.load(Ordering::Relaxed) != *is_followed {
            return;
        }
        let gone = missing(pin, &self.catalog.latest());
        let mut difference = known.difference.lock();
        known.is_ignored.store(!is_followed, Ordering::Relaxed);
        *difference = (!is_followed && gone.is_none()).then(|| pin.difference(query));
        let Some(reason) = gone.or_else(|| difference.clone()).filter(|_| !is_followed) else { return };
        let (now, mut reported_at) = (self.env.clock().monotonic(), known.reported_at.lock());
        if reported_at.is_some_and(|then| now < then + REPORT_PAUSE) {
            return;
        }
        *reported_at = Some(now);
        let (queryid, planid) = (query_id.cast_signed(), pin.plan_id.cast_signed());
        let database: &str = &session.database_name;
        tracing::warn!(database, queryid, planid, reason, "a pinned plan does not fit, and is ignored");
        let detail = format!("plan {planid} of statement {queryid}: {reason}");
        self.record_event("pin ignored", detail, Some(session.client()));
    }

    /// Why the plan with this outline is no longer possible: a table or an index is gone. It needs no quorum.
    pub fn plan_misfit(&self, outline: &[u8]) -> Option<String> {
        missing(&pin_of(outline)?, &self.catalog.latest())
    }

    /// The pins of all databases. It needs no quorum.
    pub fn plan_pins_known(&self) -> Vec<PinStatus> {
        let catalog = self.catalog.latest();
        let known = self.plan_pins.known.read();
        let has_database =
            |pin: &&Arc<KnownPin>| catalog.database_by_id(DescriptorId(pin.stored.database)).is_some();
        known.values().filter(has_database).map(|pin| pin.status(&catalog)).collect()
    }

    /// Reads the pins, if the cluster settings name a newer generation.
    pub(crate) async fn follow_plan_pins(&self, generation: u64) -> Result<()> {
        if generation <= self.plan_pins_generation() {
            return Ok(());
        }
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        let reading = self
            .coordinator
            .run(options, |txn| Box::pin(async move { txn.get(&[keys::plan_pins()], None).await }));
        let stored = reading.await.map_err(|error| from_repeatable(&error))?.pop().flatten();
        self.plan_pins.apply(Record::decode(stored).unwrap_or_else(|error| {
            // The node must still start.
            tracing::warn!(%error, "this node uses no pinned plans");
            Record { generation, pins: Vec::new() }
        }));
        Ok(())
    }
}
