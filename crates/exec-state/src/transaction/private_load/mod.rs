//! Private loads: COMMIT stores the many rows of an empty table as sorted blocks in a new storage, and then only changes
//! the table's descriptor. docs/internals/private-loads.md has the invariants PV1 to PV7.
//!
//! ```text
//!   choose tables ─► record the storage ─► load blocks ─► lock, still empty? ─► lock the catalog ─► publish ─► commit
//!         └──────────────────┴──────────────────┴─────────────────┴────────────────────┴─► else: an ordinary commit
//! ```
//! The rows stay in the write buffer until the commit has ended. So statements know nothing of loads, and each step can
//! give up.

mod choice;
mod locks;
mod storage;

use std::sync::Arc;
use std::time::Duration;

use base::{Span, Timestamp};
use catalog::streams::notes::TableEvent;
use catalog::{DescriptorId, KeyOwner, TableDescriptor, keys};
use datum::Result;
use datum::error::sqlstate;
use proto::BoxFuture;
use txn::LoadError;

use self::locks::LoadLocks;
pub(crate) use self::storage::{PrivateStorage, collect};
use crate::basics::error::{corrupt, from_txn};
use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::observation::copy_progress::CopyProgress;
use crate::session::SessionShared;
use crate::transaction::Tx;

/// How long a load waits for others that commit DDL. Its tables are locked meanwhile.
const CATALOG_WAIT_MAX: Duration = Duration::from_secs(5);

/// Storage that is filled, and whose tables are locked and empty. Dropping it abandons the load.
pub struct PrivateLoad {
    tables: Vec<LoadedTable>,
    storage: PrivateStorage,
    locks: LoadLocks,
    /// When the tables were found empty, and the record present.
    checked_ts: Timestamp,
}

/// A table as the transaction has written it, and with its private storage.
struct LoadedTable {
    old: Arc<TableDescriptor>,
    new: TableDescriptor,
}

impl PrivateLoad {
    /// Whether a transaction has written enough for [`PrivateLoad::fill`].
    pub fn is_worthwhile(tx: &mut Tx) -> bool {
        tx.txn().written_bytes() >= PrivateLoad::bytes_min()
    }

    /// The size of the smallest load.
    pub fn bytes_min() -> u64 {
        choice::LOAD_BYTES_MIN.get()
    }

    /// Loads the rows of a transaction whose rows can change no more. `None` if it must commit them in the ordinary way.
    ///
    /// # Errors
    /// 53100. Other failures are left to the ordinary commit, which may not meet them.
    pub fn fill<'a>(
        node: &'a Arc<Node>,
        shared: &'a Arc<SessionShared>,
        tx: &'a mut Tx,
    ) -> BoxFuture<'a, Result<Option<PrivateLoad>>> {
        Box::pin(async move {
            if tx.writes.deferred_updates > 0 || shared.builds.is_used() {
                return Ok(None);
            }
            let _progress = tx.last_copy.take().map(|status| CopyProgress::show(node, *status));
            match PrivateLoad::try_fill(node, shared, tx).await {
                Err(error) if error.code() != sqlstate::DISK_FULL => {
                    tracing::info!(%error, "a load has failed; its transaction writes ordinary rows instead");
                    Ok(None)
                }
                filled => filled,
            }
        })
    }

    async fn try_fill(
        node: &Arc<Node>,
        shared: &Arc<SessionShared>,
        tx: &mut Tx,
    ) -> Result<Option<PrivateLoad>> {
        let chosen = choice::tables(node, shared.database, tx).await?;
        let wanted = locks::needed(tx, &chosen);
        // A session that uses a table now would most likely still do so at the end.
        if chosen.is_empty() || LoadLocks::take(shared, &wanted).await.is_none() {
            return Ok(None);
        }
        // PV2: unlike the ids of DDL, a replay does not get these again.
        let id = DescriptorId(node.catalog.take_ids(chosen.len() as u32 + 1).await?);
        let with_storage = |(old, storage_id): (Arc<TableDescriptor>, u32)| LoadedTable {
            new: TableDescriptor { storage_id, ..TableDescriptor::clone(&old) },
            old,
        };
        let tables: Vec<LoadedTable> = chosen.into_iter().zip(id.0 + 1..).map(with_storage).collect();
        if would_conflict_with_itself(tx, id, &tables) {
            return Ok(None);
        }
        let zones = storage::zones_of(&tables, &tx.catalog);
        if !zones.is_empty() && tx.txn().has_read_across(&Span::new(keys::descriptor(id), keys::first_row()))
        {
            // Its own reservation would change these keys of the catalog.
            return Ok(None);
        }
        let announced = Some(storage::announced(&tables, &tx.catalog));
        let mut storage = PrivateStorage::reserve(node, id, &tables, zones, announced).await?;
        for table in &tables {
            let zone = tx.catalog.zone(table.old.id, &node.config.zone, 0);
            let loaded = table.load(tx.txn(), storage.next_loader(zone.range_max_bytes / 2)).await;
            loaded.map_err(|error| match error {
                LoadError::Failed(error) => from_txn(&error),
                LoadError::Duplicate(_) => corrupt("the private storage of a load is not empty"),
            })?;
        }
        let Some(locks) = LoadLocks::take(shared, &wanted).await else { return Ok(None) };
        let (mut present, _) = node.read_now().await?;
        for table in &tables {
            if !planted::on(Bug::LoadHidesRows)
                && !choice::is_vacant(node, present.uncounted_scans(), &table.old).await?
            {
                return Ok(None);
            }
        }
        storage::require_record(present.system_keys(), id).await.map_err(|error| from_txn(&error))?;
        Ok(Some(PrivateLoad { tables, storage, locks, checked_ts: present.read_ts() }))
    }

    /// Makes the commit publish the storage in place of the rows, if it still can. A transaction with DDL must have
    /// locked the catalog. The commit must follow at once.
    ///
    /// # Errors
    /// 40001 if a read of the transaction has changed.
    pub fn publish<'a>(
        self,
        node: &'a Node,
        shared: &'a Arc<SessionShared>,
        tx: &'a mut Tx,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if !tx.has_ddl() {
                tx.set_session(shared);
                match tx.lock_catalog(CATALOG_WAIT_MAX).await {
                    Err(error) if error.code() == sqlstate::LOCK_NOT_AVAILABLE => return Ok(()),
                    locked => locked?,
                }
            }
            // Under READ COMMITTED a descriptor may have changed. The commit finds out whether the rows still fit (RC7).
            let newest = |table: &LoadedTable| {
                let newest =
                    tx.catalog.table_by_id(table.old.id).filter(|it| it.spans() == table.old.spans())?;
                Some(TableDescriptor { storage_id: table.new.storage_id, ..TableDescriptor::clone(newest) })
            };
            let Some(published) = self.tables.iter().map(newest).collect::<Option<Vec<_>>>() else {
                return Ok(());
            };
            if would_conflict_with_itself(tx, self.storage.id, &self.tables) {
                return Ok(());
            }
            let old: Vec<Arc<TableDescriptor>> = self.tables.into_iter().map(|table| table.old).collect();
            choice::omit_rows(tx, &old);
            for (old, new) in old.iter().zip(published) {
                for span in old.spans().iter() {
                    // PV4
                    tx.for_commit().require_unchanged(span.clone(), self.checked_ts);
                    tx.effects.discarded.push(span);
                }
                shared.counters.move_rows(old, &new, node.now());
                tx.note_for_streams(&new, TableEvent::Loaded)?;
                tx.put_table(new)?;
            }
            // PV5
            let record = keys::private_load(self.storage.id);
            tx.for_commit().require_unchanged(Span::point(record.clone()), self.checked_ts);
            if !planted::on(Bug::LoadKeepsRecord) {
                tx.delete(record)?;
            }
            tx.end_unpublished(self.storage.id.0)?;
            tx.remove(self.storage.id)?;
            // PV6
            tx.for_commit().forget_pause();
            tx.effects.private_storage = Some(self.storage.into_committing());
            self.locks.keep();
            Ok(())
        })
    }
}

impl LoadedTable {
    /// Copies the final values of its indexes, and its large values, from the write buffer. The keys of a dropped index
    /// or column stay behind.
    async fn load(
        &self,
        txn: &txn::Transaction,
        loader: &mut txn::Loader,
    ) -> std::result::Result<(), LoadError> {
        let mut spans: Vec<Span> = Vec::new();
        for index in &self.old.indexes {
            spans.extend(self.old.index_spans(index.id).iter());
        }
        spans.sort_unstable();
        if planted::on(Bug::LoadSkipsIndex) {
            spans.pop();
        }
        spans.extend(self.old.value_indexes().flat_map(|index| self.old.index_spans(index).to_vec()));
        spans.sort_unstable();
        for span in spans {
            let owner = KeyOwner::of(span.start.as_bytes()).expect("the span of an index names its storage");
            let mut moved = owner.place.prefix(self.new.storage_id, None).as_bytes().to_vec();
            let prefix_len = moved.len();
            let mut writes = txn.writes_in(&span);
            while let Some((key, value)) = writes.next()? {
                moved.truncate(prefix_len);
                moved.extend_from_slice(&key.as_bytes()[prefix_len..]);
                match value {
                    Some(value) => loader.add(&moved, &value).await?,
                    None => tokio::task::consume_budget().await,
                }
            }
            // A block that led from here into the shards would latch all tables in between.
            if owner.place == catalog::Place::Unsharded && self.old.shard_group().is_some() {
                loader.end_block().await?;
            }
        }
        loader.flush().await.map(drop)
    }
}

/// A very large read set joins its spans, and may then cover keys that the load writes in other transactions.
fn would_conflict_with_itself(tx: &mut Tx, id: DescriptorId, tables: &[LoadedTable]) -> bool {
    let records = [keys::private_load(id), keys::unpublished(id.0)].map(Span::point);
    let mut written = tables.iter().flat_map(|table| table.new.spans().iter()).chain(records);
    written.any(|span| tx.txn().has_read_across(&span))
}
