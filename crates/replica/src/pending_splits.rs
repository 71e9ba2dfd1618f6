//! [`PendingSplits`]: new ranges of splits whose replicas on this node are not open yet.
//!
//! ```text
//!   apply:  announce ──► write (both descriptors) ──► report fates ──► open ──► the store opens the replica
//!             │ requests for the range wait             │ the parent's leaseholder has left its handoff state
//! ```
//!
//! None of this has to survive a restart: a store opens every range whose descriptor is on disk.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::GroupId;
use parking_lot::Mutex;
use proto::RangeDescriptor;
use tokio::sync::{mpsc, watch};

use crate::store::Shared;

/// Splits within this time are made durable together.
pub(crate) const PERSIST_AFTER: Duration = Duration::from_secs(10);

/// The new ranges of splits whose replicas the store has not opened yet.
pub(crate) struct PendingSplits {
    awaited: watch::Sender<BTreeMap<GroupId, RangeDescriptor>>,
    queue: mpsc::UnboundedSender<Option<RangeDescriptor>>,
    /// Until the store takes it with [`PendingSplits::take`].
    receiver: Mutex<Option<OpenQueue>>,
    /// How often keys went missing here ([`crate::missing_spans`]), and how many of these losses are repaired.
    lost: AtomicU64,
    found: AtomicU64,
    /// Like `found`, but only for the keys of skipped splits.
    skipped_found: AtomicU64,
}

/// Ranges to open; `None` ends the queue.
pub(crate) type OpenQueue = mpsc::UnboundedReceiver<Option<RangeDescriptor>>;

/// Makes new ranges durable soon after their split. Otherwise a restart after a crash recovers them from the logs,
/// each only once its parent has a leader: 2,000 ranges in a row took a minute.
pub(crate) async fn persist(shared: Weak<Shared>) {
    let Some(mut awaited) = shared.upgrade().map(|shared| shared.pending_splits.watch()) else { return };
    while awaited.changed().await.is_ok() {
        tokio::time::sleep(PERSIST_AFTER).await;
        awaited.mark_unchanged();
        let Some(shared) = shared.upgrade() else { return };
        let data = shared.engines.data.clone();
        if let Err(error) = shared.env.run_blocking(move || data.sync()).await {
            tracing::warn!(%error, "cannot flush the data engine: new ranges are durable in the logs only");
        }
    }
}

impl PendingSplits {
    pub(crate) fn new() -> PendingSplits {
        let (queue, receiver) = mpsc::unbounded_channel();
        // The disk has not been checked yet.
        let (lost, found) = (AtomicU64::new(1), AtomicU64::new(0));
        PendingSplits {
            awaited: watch::Sender::default(),
            queue,
            receiver: Mutex::new(Some(receiver)),
            lost,
            found,
            skipped_found: AtomicU64::new(0),
        }
    }

    /// If keys may be missing here: the number for [`PendingSplits::found`] once none are.
    pub(crate) fn missing(&self) -> Option<u64> {
        let lost = self.lost.load(Ordering::Acquire);
        (lost > self.found.load(Ordering::Acquire)).then_some(lost)
    }

    /// [`PendingSplits::missing`] for the keys of skipped splits.
    pub(crate) fn skipped(&self) -> Option<u64> {
        self.missing().filter(|lost| *lost > self.skipped_found.load(Ordering::Acquire))
    }

    /// [`PendingSplits::found`] for the keys of skipped splits.
    pub(crate) fn found_skipped(&self, lost: u64) {
        self.skipped_found.fetch_max(lost, Ordering::AcqRel);
    }

    /// Keys have gone missing.
    pub(crate) fn lost(&self) {
        self.lost.fetch_add(1, Ordering::AcqRel);
    }

    /// No keys are missing any more that were lost before [`PendingSplits::missing`] returned this number.
    pub(crate) fn found(&self, lost: u64) {
        self.found.fetch_max(lost, Ordering::AcqRel);
    }

    /// Call this before the descriptor of a new range can be read. Requests for the range wait from now on.
    pub(crate) fn announce(&self, range: &RangeDescriptor) {
        self.awaited.send_modify(|awaited| {
            awaited.insert(range.id, range.clone());
        });
    }

    /// The range is written, and the parent's leaseholder on this node, if any, has left its handoff state.
    pub(crate) fn open(&self, range: RangeDescriptor) {
        // A store that is stopping has no receiver. The next start opens the range.
        let _stopping = self.queue.send(Some(range));
    }

    /// The replica is open, or never will be.
    pub(crate) fn opened(&self, group: GroupId) {
        self.awaited.send_modify(|awaited| {
            awaited.remove(&group);
        });
    }

    /// No more replicas are to be opened.
    pub(crate) fn close(&self) {
        let _stopping = self.queue.send(None);
    }

    /// The queue of ranges to open. Only the first caller gets it.
    pub(crate) fn take(&self) -> Option<OpenQueue> {
        self.receiver.lock().take()
    }

    /// Whether the replica of this range is still to be opened.
    pub(crate) fn awaits(&self, group: GroupId) -> bool {
        self.awaited.borrow().contains_key(&group)
    }

    /// Descriptors of ranges whose replicas are still to be opened.
    pub(crate) fn descriptors(&self) -> Vec<RangeDescriptor> {
        self.awaited.borrow().values().cloned().collect()
    }

    /// Changes with every announced and every opened range.
    pub(crate) fn watch(&self) -> watch::Receiver<BTreeMap<GroupId, RangeDescriptor>> {
        self.awaited.subscribe()
    }

    /// Waits until this range, or every range, is open.
    pub(crate) async fn settled(&self, group: Option<GroupId>) {
        let mut awaited = self.awaited.subscribe();
        let settled = awaited.wait_for(|awaited| match &group {
            Some(group) => !awaited.contains_key(group),
            None => awaited.is_empty(),
        });
        // `self` holds the sender.
        drop(settled.await);
    }
}
