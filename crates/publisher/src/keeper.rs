//! The task of each node that looks after all slots: it stores what has become of them, and protects the snapshots that
//! the sessions of its node use (P4). No result depends on it, and no protection outlasts its time without it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use catalog::DescriptorId;
use datum::Result;
use proto::BoxFuture;

use crate::Service;
use crate::change_order::PendingSwitch;
use crate::record::Slot;

/// The pause between two rounds, and the same while there are no slots.
pub(crate) const PAUSE: Duration = Duration::from_secs(5);
const PAUSE_WITHOUT_SLOTS: Duration = Duration::from_secs(30);
/// A snapshot stays protected for so long after its last use was seen.
const SNAPSHOT_KEPT: Duration = Duration::from_secs(600);

impl Service {
    /// Looks after the slots, in an endless loop. The only node of a cluster reads nothing while there are none.
    pub fn keep(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut switches = BTreeMap::new();
            loop {
                let has_slots = self.round(&mut switches).await.unwrap_or_else(|error| {
                    tracing::debug!(%error, "cannot look after the replication slots");
                    true
                });
                let pause = if has_slots { PAUSE } else { PAUSE_WITHOUT_SLOTS };
                while tokio::time::timeout(pause, self.changed.notified()).await.is_err() {
                    if has_slots || !self.node.is_sole_gateway() {
                        break;
                    }
                }
            }
        })
    }

    /// Returns whether there may be slots, or writers that note their order for none.
    async fn round(&self, switches: &mut BTreeMap<DescriptorId, PendingSwitch>) -> Result<bool> {
        let stored = self.stored().await?;
        self.keep_slots(&stored).await?;
        self.keep_orders(&stored, switches).await?;
        Ok(!stored.is_empty() || !switches.is_empty())
    }

    async fn keep_slots(&self, stored: &[Slot]) -> Result<()> {
        if stored.is_empty() {
            self.known.lock().1.clear();
            return Ok(());
        }
        let at = self.moment().await?;
        let slots: Vec<_> = stored.iter().map(|slot| self.review(slot.clone(), &at)).collect();
        let statuses = slots.iter().flatten().map(|slot| self.status(slot, &at)).collect();
        *self.known.lock() = (at.now, statuses);
        let imported: Vec<Timestamp> =
            self.node.sessions().iter().filter_map(|session| session.imported_snapshot()).collect();
        for (slot, reviewed) in stored.iter().zip(&slots) {
            let snapshot = slot.created.snapshot();
            let is_read = imported.contains(&snapshot);
            // A connection that only stays open is no progress (J6).
            let is_offered = snapshot.add(slot.timeout) > at.now
                && self.exports.lock().values().any(|exported| *exported == slot.created);
            if !is_read && !is_offered && reviewed.as_ref() == Some(slot) {
                continue;
            }
            let updating = self.update(&slot.name, |found, at| {
                if let Some(found) = found.as_mut().filter(|found| found.id == slot.id) {
                    if is_read || is_offered {
                        found.snapshot_until = Some(at.now.add(SNAPSHOT_KEPT));
                    }
                    if is_read {
                        found.advanced_at = at.now;
                    }
                }
                Ok(())
            });
            updating.await?;
        }
        Ok(())
    }
}
