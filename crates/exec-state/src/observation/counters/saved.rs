//! Saves the counters of a node in the cluster, so that they outlast its restart, its failure and its removal.
//!
//! Each node has a key for each object, and only that node writes it. The value is the version of the format, and each
//! [`Counter`](system_views::Counter) in order as a variable-length integer.

use std::sync::Arc;
use std::time::Duration;

use base::map::HashSet;
use base::{Key, NodeId};
use catalog::{Snapshot, keys};
use datum::Result;
use proto::BoxFuture;
use proto::wire::message;
use system_views::Counts;
use txn::{OwnWrites, Read, ScanOptions};

use crate::basics::error::corrupt;
use crate::node::Node;
use crate::node::totals::CounterFilter;

const FORMAT: u8 = 1;
/// How often a node collects the counts of its sessions. Urgent ones are saved then.
const COLLECT_EVERY: Duration = Duration::from_secs(5);
/// The others are saved in every so many rounds.
const ROUNDS_PER_SAVE: u64 = 12;

base::threshold! {
    /// The usage counters of tables that one transaction saves.
    WRITES_PER_TRANSACTION: usize = 1000, Count "sql.saved_counters_batch", drawn 4..=32;
    /// The most saved counters that are read by their keys. For more, those of the whole database are scanned.
    KEYS_MAX: u64 = 4096, Count "sql.saved_counters_keys", drawn 1..=32;
}

/// What a node has saved of one object.
pub(crate) struct SavedCounts {
    pub scope: u32,
    pub node: NodeId,
    pub id: u32,
    pub counts: Counts,
}

impl SavedCounts {
    fn deletion(&self) -> (Key, Option<Vec<u8>>) {
        (keys::counters(self.scope, self.node, self.id), None)
    }
}

fn encode(counts: &Counts) -> Vec<u8> {
    message::encode(&(FORMAT, counts.0))
}

fn decode(bytes: &[u8]) -> Option<Counts> {
    let (format, counts): (u8, _) = message::decode(bytes).ok()?;
    (format == FORMAT).then_some(Counts(counts))
}

/// The ids of all databases, tables, indexes and storages.
fn ids_in_use(catalog: &Snapshot) -> HashSet<u32> {
    let mut ids = HashSet::default();
    for database in catalog.databases() {
        ids.insert(database.id.0);
        for table in catalog.tables(database.id) {
            ids.extend(table.indexes.iter().map(|index| index.oid.0).chain([table.id.0, table.storage_id]));
        }
    }
    ids
}

impl Node {
    /// Saves the counters in an endless loop. The owner of the node runs it as a task.
    pub fn save_counters_in_background(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            for round in 1..u64::MAX {
                tokio::time::sleep(COLLECT_EVERY).await;
                let is_urgent = self.collected_totals().is_urgent;
                if (is_urgent || round.is_multiple_of(ROUNDS_PER_SAVE))
                    && let Err(error) = self.save_counters().await
                {
                    tracing::debug!(code = error.code(), "cannot save the counters of tables now");
                }
            }
        })
    }

    /// Saves the counters that have changed, and forgets those of dropped objects.
    ///
    /// # Errors
    /// If the system keys cannot be read or written.
    pub fn save_counters(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let _alone = self.totals.saving.lock().await;
            let is_unchanged = self.collected_totals().unsaved.is_empty();
            if is_unchanged {
                return Ok(());
            }
            let mut writes = self.load_counters().await?;
            // Taken before the catalog is read, so that it knows each of these objects that was ever committed.
            let known: Vec<(u32, u32)> = self.totals.totals.lock().counts.keys().copied().collect();
            let in_use = ids_in_use(&self.read_keys_now().await?.1);
            let (me, mut saving) = (self.coordinator.node(), Vec::new());
            {
                let mut totals = self.totals.totals.lock();
                totals.is_urgent = false;
                for key @ (scope, id) in known {
                    if !in_use.contains(&id) {
                        totals.counts.remove(&key);
                        totals.changed.remove(&key);
                        totals.unsaved.remove(&key);
                        writes.push((keys::counters(scope, me, id), None));
                    } else if totals.unsaved.remove(&key) {
                        saving.push(key);
                        writes.push((keys::counters(scope, me, id), totals.counts.get(&key).map(encode)));
                    }
                }
            }
            let mut unsaved = Unsaved { node: self, keys: saving };
            self.write_in_parts(&writes).await?;
            unsaved.keys.clear();
            Ok(())
        })
    }

    /// Adds what earlier runs of this node have saved, unless that is done. Returns the deletions of what any node has
    /// saved of dropped objects, because a node that has left cannot delete its keys.
    async fn load_counters(&self) -> Result<Vec<(Key, Option<Vec<u8>>)>> {
        let is_loaded = self.totals.totals.lock().is_loaded;
        if is_loaded {
            return Ok(Vec::new());
        }
        let saved = self.saved_counters(None).await?;
        {
            let mut totals = self.totals.totals.lock();
            for entry in saved.iter().filter(|entry| entry.node == self.coordinator.node()) {
                totals.counts.entry((entry.scope, entry.id)).or_default().add(&entry.counts);
            }
            totals.is_loaded = true;
        }
        let in_use = ids_in_use(&self.read_keys_now().await?.1);
        Ok(saved.iter().filter(|entry| !in_use.contains(&entry.id)).map(SavedCounts::deletion).collect())
    }

    /// What all nodes have saved: in one scope, or in all. Counts in an unknown format are left out.
    pub(super) async fn saved_counters(&self, scope: Option<u32>) -> Result<Vec<SavedCounts>> {
        let (mut txn, _) = self.read_keys_now().await?;
        let mut saved = Vec::new();
        for (key, value) in txn.scan_now(keys::all_counters(scope)).await? {
            let (scope, node, id) =
                keys::counters_owner(&key).ok_or_else(|| corrupt("counters have an invalid key"))?;
            saved.extend(decode(&value).map(|counts| SavedCounts { scope, node, id, counts }));
        }
        Ok(saved)
    }

    /// What all nodes have saved of some counters. The result may have others of their scope too.
    pub(super) async fn saved_counters_of(&self, filter: &CounterFilter) -> Result<Vec<SavedCounts>> {
        let scope = filter.scope;
        let Some(ids) = &filter.ids else { return self.saved_counters(Some(scope)).await };
        let (mut txn, _) = self.read_keys_now().await?;
        // The keys are ordered by node, so the last one bounds the ids of the nodes, also of those that have left.
        let last_only = ScanOptions { reverse: true, row_limit: 1, ..ScanOptions::default() };
        let last = txn.scan_keys(keys::all_counters(Some(scope)), last_only).await?;
        let Some((_, last_node, _)) = last.first().and_then(keys::counters_owner) else {
            return Ok(Vec::new());
        };
        if last_node.0.saturating_mul(ids.len() as u64) > KEYS_MAX.get() {
            return self.saved_counters(Some(scope)).await;
        }
        let mut wanted: Vec<Key> = Vec::new();
        for node in 1..=last_node.0 {
            wanted.extend(ids.iter().map(|id| keys::counters(scope, NodeId(node), *id)));
        }
        let values = txn.get_for(&wanted, Read::Untracked(OwnWrites::All)).await?;
        let saved = wanted.iter().zip(values).filter_map(|(key, value)| {
            let (scope, node, id) = keys::counters_owner(key)?;
            Some(SavedCounts { scope, node, id, counts: decode(&value?)? })
        });
        Ok(saved.collect())
    }

    /// Deletes what all nodes have saved of some counters.
    pub(super) async fn delete_saved_counters(&self, filters: &[CounterFilter]) -> Result<()> {
        for filter in filters {
            let saved = self.saved_counters(Some(filter.scope)).await?;
            let matching = saved.iter().filter(|entry| filter.matches(entry.scope, entry.id));
            let deletions: Vec<_> = matching.map(SavedCounts::deletion).collect();
            self.write_in_parts(&deletions).await?;
        }
        Ok(())
    }

    async fn write_in_parts(&self, writes: &[(Key, Option<Vec<u8>>)]) -> Result<()> {
        for part in writes.chunks(WRITES_PER_TRANSACTION.get()) {
            self.write(part.to_vec()).await?;
        }
        Ok(())
    }
}

/// Counts that are being saved. If that fails or is cancelled, the next save has them again.
struct Unsaved<'a> {
    node: &'a Node,
    keys: Vec<(u32, u32)>,
}

impl Drop for Unsaved<'_> {
    fn drop(&mut self) {
        let mut totals = self.node.totals.totals.lock();
        totals.is_urgent |= !self.keys.is_empty();
        totals.unsaved.extend(self.keys.drain(..));
    }
}

#[cfg(test)]
mod tests {
    use system_views::Counter;

    use super::*;

    #[test]
    fn saved_counts_keep_their_bytes() {
        let mut counts = Counts::default();
        (counts[Counter::Scans], counts[Counter::Rows], counts[Counter::Since]) = (3, -1, 64);
        let mut bytes = [&[1, 6][..], &[0; 7], &[1], &[0; 22], &[0x80, 1]].concat();
        assert_eq!(encode(&counts), bytes);
        assert_eq!(decode(&bytes), Some(counts));
        bytes[0] = 2;
        assert_eq!(decode(&bytes), None);
    }
}
