//! Applies layers: one transaction writes their descriptors, their rows and the new position (SB1, SB4).
//!
//! Many rows for storage that no descriptor names yet are [loaded](super::load) before that.

use std::collections::{BTreeMap, BTreeSet};

use backup_files::{Collection, Contents, Entry, Layer, LayerName, SpanCursor};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::backup::{Scope, unpublished_parts};
use catalog::{Descriptor, DescriptorId, KeyOwner, ReservedZone, STANDBY, Snapshot, corrupt, encoding, keys};
use datum::apart;
use exec_state::session::builds::ONLINE_INDEX_IDS;
use exec_state::transaction::Tx;
use jobs::{Result, decode, encode};

use super::follower::Follower;
use super::promotion::OwedFence;
use super::record::{Following, Load};
use super::span_sets::{difference, union};
use crate::error::OrJobError as _;
use crate::planted::{self, Bug};

base::threshold! {
    /// A standby that is behind applies increments together, until they have so many bytes.
    BATCH_BYTES: u64 = 64 << 20, Bytes "standby.batch_bytes", drawn 256..=(64 << 10);
    /// From this size of its increments on, a standby writes the rows of new tables and indexes as sorted blocks.
    LOAD_BYTES: u64 = 8 << 20, Bytes "standby.load_bytes", drawn 512..=(16 << 10);
}

/// Layers that are applied together, with all that they have beside rows.
struct Batch {
    layers: Vec<Layer>,
    end: Timestamp,
    is_full: bool,
    is_large: bool,
    descriptors: Vec<Entry>,
    system_keys: Vec<Entry>,
}

/// The transaction that applies a batch, before it has the rows.
struct Draft {
    tx: Tx,
    /// The spans that the standby has afterwards. `None` if no key of the batch can lie outside of them.
    covered: Option<Vec<Span>>,
    /// Those of them that may be loaded.
    private: Vec<Span>,
}

impl Follower<'_> {
    /// Applies these layers, or the first of them.
    pub async fn apply(&mut self, collection: &Collection, names: Vec<LayerName>) -> Result<()> {
        let batch = self.read_batch(collection, names).await?;
        // SB2: the commits of this cluster come after all that it has of the primary.
        self.service.node().coordinator.wait_until(batch.end).await?;
        let mut draft = self.draft(&batch).await?;
        let places = new_places(&draft.tx);
        if self.load.is_some() || !draft.private.is_empty() || !places.is_empty() {
            let Draft { tx, private, .. } = draft;
            drop(tx);
            if self.load.is_none() {
                self.begin_load(&batch, private, &places).await?;
            }
            self.load_rows(collection, &batch.layers, &places).await?;
            draft = self.draft(&batch).await?;
        }
        let next = Following { position: Some(batch.end), ..self.following.clone() };
        if planted::on(Bug::PositionBeforeLayer) {
            self.following = next.clone();
            self.save().await?;
        }
        self.write_rows(collection, &batch, &mut draft).await?;
        let mut tx = draft.tx;
        next.write(tx.system_keys())?;
        if self.load.is_some() {
            tx.delete(keys::standby_load())?;
        }
        if matches!(tx.catalog.get(STANDBY), Some(Descriptor::Reservation(it)) if !it.zones.is_empty()) {
            tx.reserve_for_standby(Vec::new())?;
        }
        self.job.saver().save_in(tx.system_keys(), encode(&None::<OwedFence>)).await?;
        let has_discarded = !tx.effects.discarded.is_empty();
        tx.commit(self.service.node()).await?;
        if has_discarded {
            // A commit does that by itself only if it has DDL.
            self.service.node().garbage.notify_one();
        }
        (self.following, self.load) = (next, None);
        match batch.layers.last() {
            Some(last) => self.check_after(last).await,
            None => Ok(()),
        }
    }

    async fn read_batch(&self, collection: &Collection, names: Vec<LayerName>) -> Result<Batch> {
        let mut layers = collection.layers(names).await.or_job_error()?;
        let mut bytes = 0_u64;
        layers.retain(|layer| {
            let fits = bytes < BATCH_BYTES.get() || self.load.is_some();
            bytes = bytes.saturating_add(if fits { layer.manifest.totals.bytes } else { 0 });
            fits
        });
        let (Some(first), Some(last)) = (layers.first(), layers.last()) else {
            return Err(corrupt("a standby has stored a load without layers").into());
        };
        let (first, end) = (&first.manifest, last.manifest.name.end);
        if first.cluster != self.following.cluster || decode::<Scope>(&first.scope)? != Scope::Cluster {
            return Err(corrupt(format!("backup \"{}\" is not one of the primary", first.name.path())).into());
        }
        if first.name.start.is_some_and(|start| Some(start) < self.following.position) {
            base::sometimes!("a standby applied a layer that starts before its position");
        }
        let is_full = first.name.is_full();
        self.service.require_version_of(&layers)?;
        let system = Span::new(Key::MIN, keys::first_row());
        let descriptors = entries(collection, &layers, Contents::Catalog, &Span::all()).await?;
        let system_keys = entries(collection, &layers, Contents::Data, &system).await?;
        Ok(Batch { layers, end, is_full, is_large: bytes >= LOAD_BYTES.get(), descriptors, system_keys })
    }

    /// Begins a transaction, and writes all of a batch but its rows.
    async fn draft(&self, batch: &Batch) -> Result<Draft> {
        let mut tx = self.service.begin_tx().await?;
        let before = tx.catalog.clone();
        let mut changes = changed_descriptors(&mut tx, batch).await?;
        if planted::on(Bug::LayerKeepsVersion) && !batch.is_full {
            for (id, bytes) in std::mem::take(&mut changes) {
                write(&mut tx, keys::descriptor(id), bytes)?;
            }
        }
        let written = tx.apply_descriptors(&changes)?;
        let after = tx.catalog.clone();
        if !written.is_empty() {
            restore::check_followed(self.service.node(), &after, &written).await?;
        }
        let ids = || changes.iter().map(|(id, _)| *id);
        let is_dropped = |id: &DescriptorId| before.database_by_id(*id).is_some() && after.get(*id).is_none();
        tx.effects.dropped_databases.extend(ids().filter(is_dropped));

        let is_record = |entry: &&Entry| keys::all_unpublished().contains(entry.key.as_bytes());
        let new_records: Vec<&Entry> = batch.system_keys.iter().filter(is_record).collect();
        let mut draft = Draft { tx, covered: None, private: Vec::new() };
        if batch.is_large || !batch.descriptors.is_empty() || !new_records.is_empty() {
            let stored = draft.tx.system_keys().scan_now(keys::all_unpublished()).await?;
            let mut records: BTreeMap<Key, Bytes> = stored.into_iter().collect();
            let published = published_spans(&before);
            let old = with_unpublished(&published, records.values())?;
            for entry in new_records {
                records.remove(&entry.key);
                records.extend(entry.value.clone().map(|value| (entry.key.clone(), value)));
            }
            let new = with_unpublished(&published_spans(&after), records.values())?;
            let kept =
                union(new.iter().cloned().chain(ids().flat_map(|id| value_spans(&before, &after, id))));
            discard(&mut draft.tx, difference(&old, &kept))?;
            if batch.is_large {
                draft.private = private_spans(&new, &published);
            }
            draft.covered = Some(new);
        }
        let mut cursor = SpanCursor::default();
        for entry in &batch.system_keys {
            if is_in(draft.covered.as_deref(), &mut cursor, &entry.key) {
                write_system_key(&mut draft.tx, entry).await?;
            }
        }
        Ok(draft)
    }

    /// Stores what is about to be loaded, with the zones of new places. A promotion may drop these spans, so the counter
    /// of ids must lie above them first (SB7).
    async fn begin_load(&mut self, batch: &Batch, spans: Vec<Span>, places: &[ReservedZone]) -> Result<()> {
        let load =
            Load { layers: batch.layers.iter().map(|layer| layer.manifest.name.clone()).collect(), spans };
        let mut tx = self.service.begin_tx().await?;
        self.job.hold_in(tx.system_keys()).await?;
        if let Some(entry) = batch.system_keys.iter().find(|entry| entry.key == keys::next_id()) {
            write_system_key(&mut tx, entry).await?;
        }
        if !places.is_empty() {
            tx.reserve_for_standby(places.to_vec())?;
        }
        tx.put(keys::standby_load(), encode(&load))?;
        tx.commit(self.service.node()).await?;
        self.load = Some(load);
        Ok(())
    }

    /// Writes the rows that were not loaded. A load writes no tombstones.
    async fn write_rows(&self, collection: &Collection, batch: &Batch, draft: &mut Draft) -> Result<()> {
        let loaded = self.load.as_ref().map_or(&[][..], |load| &load.spans[..]);
        let all_rows = Span::new(keys::first_row(), Key::MAX);
        let spans: Vec<Span> = match &draft.covered {
            // A full backup has no tombstones, so most of its files need not be read again.
            Some(covered) if batch.is_full && !loaded.is_empty() => {
                difference(covered, loaded).iter().filter_map(|span| span.intersect(&all_rows)).collect()
            }
            _ => vec![all_rows],
        };
        let (mut in_covered, mut in_loaded) = (SpanCursor::default(), SpanCursor::default());
        for span in &spans {
            let merging = collection.merge(&batch.layers, Contents::Data, span, Timestamp::MAX);
            let mut merge = merging.await.or_job_error()?;
            while let Some(entries) = merge.next_entries().await.or_job_error()? {
                for Entry { key, value, .. } in entries {
                    let is_loaded = value.is_some() && is_in(Some(loaded), &mut in_loaded, &key);
                    if !is_loaded && is_in(draft.covered.as_deref(), &mut in_covered, &key) {
                        write(&mut draft.tx, key, value)?;
                    }
                }
                admission::yield_point().await;
            }
        }
        Ok(())
    }
}

/// The last version of each key of a small span.
async fn entries(
    collection: &Collection,
    layers: &[Layer],
    contents: Contents,
    span: &Span,
) -> Result<Vec<Entry>> {
    let mut merge = collection.merge(layers, contents, span, Timestamp::MAX).await.or_job_error()?;
    let mut all = Vec::new();
    while let Some(entries) = merge.next_entries().await.or_job_error()? {
        all.extend(entries);
    }
    Ok(all)
}

/// The descriptors of a batch that differ from the stored ones. `None` for one that is removed.
async fn changed_descriptors(tx: &mut Tx, batch: &Batch) -> Result<Vec<(DescriptorId, Option<Bytes>)>> {
    let mut wanted: BTreeMap<DescriptorId, Option<Bytes>> = BTreeMap::new();
    if batch.is_full {
        wanted.extend(Scope::Cluster.contents(&tx.catalog).descriptors.into_iter().map(|id| (id, None)));
    }
    for entry in &batch.descriptors {
        let id = keys::descriptor_id(&entry.key).ok_or_else(|| corrupt("a descriptor has an invalid key"))?;
        // A layer has tombstones for the reservations of the primary. Each cluster has its own.
        if !matches!(tx.catalog.get(id), Some(Descriptor::Reservation(_))) {
            wanted.insert(id, entry.value.clone());
        }
    }
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let wanted_keys: Vec<Key> = wanted.keys().map(|id| keys::descriptor(*id)).collect();
    let stored = tx.system_keys().get(&wanted_keys, None).await?;
    Ok(wanted
        .into_iter()
        .zip(stored)
        .filter(|((_, new), old)| new != old)
        .map(|(change, _)| change)
        .collect())
}

/// All keys that a backup has of this catalog, without the descriptors.
pub fn published_spans(catalog: &Snapshot) -> Vec<Span> {
    union(Scope::Cluster.contents(catalog).parts.into_iter().map(|part| part.span))
}

/// These spans, and those of the records of storage that is being filled (B11).
pub fn with_unpublished<'a>(spans: &[Span], records: impl Iterator<Item = &'a Bytes>) -> Result<Vec<Span>> {
    let unpublished = unpublished_parts(records.cloned(), |_| true)?;
    Ok(union(spans.iter().cloned().chain(unpublished.into_iter().map(|part| part.span))))
}

/// The large values of the columns that a table keeps. A backup has their span only while the column's type allows
/// them, so it may come back, and must not be cleared.
fn value_spans(before: &Snapshot, after: &Snapshot, table: DescriptorId) -> Vec<Span> {
    let (Some(old), Some(new)) = (before.table_by_id(table), after.table_by_id(table)) else {
        return Vec::new();
    };
    let kept = old.columns_apart().filter(|(_, column)| new.column_ordinal(column.id).is_some());
    kept.flat_map(|(_, column)| new.index_spans(apart::index_of(column.id)).iter()).collect()
}

/// The spans that no reader sees yet, and whose ids come from the cluster's counter. The id of any other index is given
/// again if a promotion comes before the layer that publishes it.
fn private_spans(covered: &[Span], published: &[Span]) -> Vec<Span> {
    let storage_of = |span: &Span| KeyOwner::of(span.start.as_bytes()).map(|owner| owner.storage);
    let storages: BTreeSet<u32> = published.iter().filter_map(storage_of).collect();
    let mut spans = difference(covered, published);
    spans.retain(|span| {
        KeyOwner::of(span.start.as_bytes())
            .is_some_and(|owner| !storages.contains(&owner.storage) || owner.index > Some(ONLINE_INDEX_IDS))
    });
    spans
}

/// Removes spans that the cluster no longer has: system keys at once, and rows as dropped data.
pub fn discard(tx: &mut Tx, spans: Vec<Span>) -> Result<()> {
    let (system, mut rows): (Vec<Span>, Vec<Span>) =
        spans.into_iter().partition(|span| span.start < keys::first_row());
    for span in system {
        tx.delete(span.start)?;
    }
    // All shards of an index share one record of dropped data if they follow each other.
    rows.sort_by_key(|span| KeyOwner::of(span.start.as_bytes()).map(|owner| (owner.storage, owner.index)));
    tx.effects.discarded.extend(rows);
    Ok(())
}

/// The zones of the restricted places that a transaction adds. Their ranges must be in their regions first (MR2).
fn new_places(tx: &Tx) -> Vec<ReservedZone> {
    let mut zones = Vec::new();
    for database in tx.changed() {
        let Some(regions) = tx.catalog.regions_of(database).filter(|it| it.is_restricted) else { continue };
        let old = tx.committed_catalog().regions_of(database).map(|it| it.places()).unwrap_or_default();
        let new = regions.places().into_iter().filter(|place| !old.contains(place));
        zones.extend(new.map(|place| regions.reserved_zone(database, place)));
    }
    zones
}

async fn write_system_key(tx: &mut Tx, entry: &Entry) -> Result<()> {
    let has_statistics = |table: &DescriptorId| {
        entry.key == keys::statistics(*table) || entry.key == keys::background_statistics(*table)[1]
    };
    if let Some(table) = keys::statistics_table(&entry.key).filter(has_statistics) {
        // Nodes find the newer of the two kinds with the next version of the catalog. A table can do without them.
        let statistics = entry.value.as_deref().and_then(|bytes| encoding::decode_statistics(bytes).ok());
        let known = tx.catalog.statistics(table).map(|known| known.taken);
        if let Some(statistics) = statistics.filter(|it| Some(it.taken) > known)
            && tx.catalog.table_by_id(table).is_some()
        {
            tx.put_statistics(table, statistics)?;
        }
    } else if entry.key == keys::next_id() {
        // SB7: it never goes back.
        let stored = tx.system_keys().get(&[keys::next_id()], None).await?.pop().flatten();
        let value_of = |bytes: &Option<Bytes>| bytes.as_deref().map(keys::decode_u64).transpose();
        if value_of(&entry.value)? > value_of(&stored)? && !planted::on(Bug::FailoverKeepsIds) {
            write(tx, keys::next_id(), entry.value.clone())?;
        }
    } else {
        write(tx, entry.key.clone(), entry.value.clone())?;
    }
    Ok(())
}

fn write(tx: &mut Tx, key: Key, value: Option<Bytes>) -> datum::Result<()> {
    match value {
        Some(value) => tx.put(key, value),
        None => tx.delete(key),
    }
}

/// Whether one of these spans has the key. The keys of a cursor ascend. `None` has all keys.
fn is_in(spans: Option<&[Span]>, cursor: &mut SpanCursor, key: &Key) -> bool {
    spans.is_none_or(|spans| cursor.find(spans, |span| span, key).is_some())
}
