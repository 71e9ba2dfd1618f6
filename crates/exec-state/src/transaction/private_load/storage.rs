//! [`PrivateStorage`]: the storage of a load until its commit, and the removal of storage that is never published.
//!
//! A record names the storage before its first block is written (PV1). Either the commit of the load deletes the record,
//! or the collector does, and then clears the storage (PV5). A cancel, an error and a crash all end in the collector.

use std::sync::Arc;
use std::time::Duration;

use base::{Span, Timestamp};
use bytes::Bytes;
use catalog::backup::Unpublished;
use catalog::zone::{self, ZoneConfig};
use catalog::{Descriptor, DescriptorId, Reservation, ReservedZone, Snapshot, TableSpans, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::{BoxFuture, TxnRef};
use serde::{Deserialize, Serialize};
use txn::{
    Coordinator, Liveness, LivenessToken, LoadGuard, LoadOptions, LoadSplits, Loader, Read, RetryPolicy,
    ScanOptions, Transaction, TxnOptions,
};

use super::LoadedTable;
use crate::basics::error::from_txn;
use crate::node::Node;
use crate::transaction::{ReadsAt, Tx};

/// The load of a node that has had no connection for so long is abandoned. If that node still works, it loses only time.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The pause of the collector while loads are running, and while other nodes could begin one and be lost.
const BUSY_PAUSE: Duration = Duration::from_secs(10);
const IDLE_PAUSE: Duration = Duration::from_secs(600);
const RETRIES: RetryPolicy = RetryPolicy::at_once(4);

/// Keeps the collector away from the storage of a load.
pub(crate) struct PrivateStorage {
    /// The id of its record and its reservation. The storages have the ids after it.
    pub id: DescriptorId,
    node: Arc<Node>,
    token: Option<LivenessToken>,
    loader: Option<Loader>,
    /// Its hulls, as long as no commit can publish it.
    unpublished: Vec<Span>,
}

/// A stored format.
#[derive(Serialize, Deserialize)]
struct LoadRecord {
    id: u32,
    owner: TxnRef,
    /// For each table its span outside of shards, and the hull of those in shards.
    hulls: Vec<Span>,
}

impl PrivateStorage {
    /// Stores the record, and the zones if there are any.
    pub(super) async fn reserve(
        node: &Arc<Node>,
        id: DescriptorId,
        tables: &[LoadedTable],
        zones: Vec<ReservedZone>,
        announced: Option<Unpublished>,
    ) -> Result<PrivateStorage> {
        let mut hulls = Vec::new();
        for table in tables {
            let spans = table.new.spans();
            hulls.extend(spans.unsharded.then(|| Span::prefix(spans.start())));
            hulls.extend(spans.group.map(|_| TableSpans { unsharded: false, ..spans }.hull()));
        }
        let unpublished = hulls.clone();
        let token = node.coordinator.liveness_token();
        let record = ::jobs::encode(&LoadRecord { id: id.0, owner: token.owner.clone(), hulls });
        let storage =
            PrivateStorage { id, node: node.clone(), token: Some(token), loader: None, unpublished };
        let reservation = Arc::new(Reservation { id, zones });
        let storing = || store(node.clone(), record.clone(), reservation.clone(), announced.clone());
        node.coordinator.repeat(RETRIES, storing).await?;
        Ok(storage)
    }

    /// Zones without storage. They stay reserved until the result is dropped.
    pub(crate) async fn of_zones(
        node: &Arc<Node>,
        id: DescriptorId,
        zones: Vec<ReservedZone>,
    ) -> Result<PrivateStorage> {
        PrivateStorage::reserve(node, id, &[], zones, None).await
    }

    /// For the commit. From now on only the record says whether the storage may be cleared (PV5).
    pub(super) fn into_committing(mut self) -> Box<PrivateStorage> {
        self.unpublished.clear();
        Box::new(self)
    }

    /// The loader for the next table.
    pub(super) fn next_loader(&mut self, range_bytes: u64) -> &mut Loader {
        let coordinator = &self.node.coordinator;
        let guard: Arc<dyn LoadGuard> =
            Arc::new(RecordGuard { coordinator: coordinator.clone(), id: self.id });
        let splits = LoadSplits { ranges: self.node.ranges.clone(), range_bytes };
        let options = LoadOptions {
            guard: Some(guard),
            splits: Some(splits),
            shard_around: Some(catalog::Place::shard_around),
            ..LoadOptions::default()
        };
        self.loader.insert(coordinator.loader(options))
    }
}

impl Drop for PrivateStorage {
    fn drop(&mut self) {
        if tokio::runtime::Handle::try_current().is_err() {
            return;
        }
        let node = self.node.clone();
        let loader = self.loader.take();
        let token = self.token.take();
        let unpublished = std::mem::take(&mut self.unpublished);
        self.node.env.spawn("end of a load", async move {
            if let Some(loader) = loader {
                loader.abandon().await;
            }
            // If the load has filled a disk, the collector cannot commit before this space is free.
            if let Err(error) = clear(&node, &unpublished).await {
                tracing::debug!(%error, "cannot clear the storage of a load; the collector will");
            }
            drop(token);
            node.garbage.notify_one();
        });
    }
}

/// Stops the blocks of a load that was abandoned.
struct RecordGuard {
    coordinator: Arc<Coordinator>,
    id: DescriptorId,
}

impl LoadGuard for RecordGuard {
    fn check(&self) -> BoxFuture<'_, txn::Result<Timestamp>> {
        Box::pin(async move {
            let mut txn = self.coordinator.wait_begin(TxnOptions::default()).await?;
            require_record(&mut txn, self.id).await?;
            Ok(txn.read_ts().unwrap_or_default())
        })
    }
}

pub(super) async fn require_record(txn: &mut Transaction, id: DescriptorId) -> txn::Result<()> {
    if txn.get(&[keys::private_load(id)], None).await?.iter().any(Option::is_some) {
        return Ok(());
    }
    let message = "another node has abandoned the load";
    Err(txn::Error::User(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)))
}

/// The zones that the storages must have from the start. Empty if all rows of the cluster have the default zone.
pub(super) fn zones_of(tables: &[LoadedTable], catalog: &Snapshot) -> Vec<ReservedZone> {
    if catalog.zone_configs().all(|(of, _)| of == zone::DEFAULT || of == zone::SYSTEM) {
        return Vec::new();
    }
    let config =
        |of: DescriptorId| -> ZoneConfig { catalog.own_zone_config(of).cloned().unwrap_or_default() };
    let mut zones = Vec::new();
    for LoadedTable { new: table, .. } in tables {
        let own = config(table.id).or(&config(table.database));
        zones.extend(table.zone_starts().into_iter().map(|(id, index)| ReservedZone {
            storage: table.storage_id,
            index: Some(id),
            group: table.index_spans(index.id).group,
            config: config(index.oid).or(&own),
        }));
    }
    zones.sort_by_key(|zone| (zone.storage, zone.index));
    zones
}

/// What backups must know of a load. They have no temporary tables.
pub(super) fn announced(tables: &[LoadedTable], catalog: &Snapshot) -> Unpublished {
    let mut record = Unpublished { databases: Vec::new(), tables: Vec::new(), indexes: Vec::new() };
    for LoadedTable { old, new } in tables {
        if !catalog.is_temporary(&Descriptor::Table(old.clone())) {
            record.databases.push(new.database);
            record.tables.push(new.id);
            record.indexes.extend(new.stored_indexes().map(|index| new.index_spans(index).hull()));
        }
    }
    record
}

fn store(
    node: Arc<Node>,
    record: Bytes,
    reservation: Arc<Reservation>,
    announced: Option<Unpublished>,
) -> BoxFuture<'static, Result<()>> {
    Box::pin(async move {
        let mut tx = Tx::begin(&node.catalog, &node.memory, None, ReadsAt::Now).await?;
        tx.put(keys::private_load(reservation.id), record)?;
        if let Some(announced) = &announced {
            tx.announce_unpublished(&node, reservation.id.0, announced)?;
        }
        if !reservation.zones.is_empty() {
            tx.put_descriptor(reservation.id, Descriptor::Reservation(reservation))?;
        }
        tx.commit(&node).await.map(drop)
    })
}

/// Clears the storage of the loads that have ended without publishing it. Returns the time until it should look again.
pub(crate) fn collect(node: &Arc<Node>) -> BoxFuture<'_, Result<Option<Duration>>> {
    Box::pin(async move {
        let mut pause = (!node.is_sole_gateway()).then_some(IDLE_PAUSE);
        let reading = node.coordinator.wait_begin(TxnOptions::default()).await;
        let mut reading = reading.map_err(|error| from_txn(&error))?;
        let records = reading.scan_all(keys::all_private_loads(), ScanOptions::default()).await;
        for (_, bytes) in records.map_err(|error| from_txn(&error))? {
            let record: LoadRecord = ::jobs::decode(&bytes)?;
            match node.coordinator.liveness_of(&record.owner).await {
                Liveness::Gone => abandon(node, &record).await?,
                Liveness::Silent(away) if away > SILENCE_MAX => abandon(node, &record).await?,
                _ => pause = Some(BUSY_PAUSE),
            }
        }
        Ok(pause)
    })
}

async fn abandon(node: &Arc<Node>, record: &LoadRecord) -> Result<()> {
    let id = DescriptorId(record.id);
    let mut tx = Tx::begin(&node.catalog, &node.memory, None, ReadsAt::Now).await?;
    if tx.get(&[keys::private_load(id)], Read::ForWrite).await?.iter().all(Option::is_none) {
        return Ok(());
    }
    tx.follow_catalog().await?;
    tx.delete(keys::private_load(id))?;
    tx.end_unpublished(id.0)?;
    tx.remove(id)?;
    // The dropped data take care of blocks that arrive late, and of a crash before the spans are cleared.
    tx.effects.discarded.extend(record.hulls.iter().flat_map(TableSpans::within));
    tx.commit(node).await?;
    clear(node, &record.hulls).await.map_err(|error| from_txn(&error))?;
    if !record.hulls.is_empty() {
        node.counters.loads.abandoned.inc();
    }
    Ok(())
}

/// No snapshot names the storage, so no read has to be refused.
async fn clear(node: &Node, hulls: &[Span]) -> txn::Result<()> {
    for hull in hulls {
        for span in TableSpans::within(hull) {
            node.coordinator.clear_span(span, Timestamp::ZERO).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_of_a_load_keeps_its_bytes() {
        let bytes = b"\x01\x07\x09\x05\x00\x02\x04\x01\x05\x03\0\0\0\x08\x05\x03\0\0\0\x09";
        let record: LoadRecord = ::jobs::decode(bytes).unwrap();
        assert_eq!((record.id, record.owner.id.0, record.owner.coordinator.0), (7, 9, 2));
        assert_eq!(record.hulls, [keys::storage_span(8)]);
        assert_eq!(::jobs::encode(&record), bytes.as_slice());
        assert_eq!(keys::private_load(DescriptorId(7)).as_bytes(), b"\x02ak\0\0\0\x07");
    }
}
