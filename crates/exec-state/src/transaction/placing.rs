//! Brings the ranges of places to their regions when a transaction changes the regions of a database (MR2).
//!
//! ```text
//!   statement: reserve the zones of new restricted places ─► move their ranges │ COMMIT │ move all others ─► answer
//! ```
//! Nodes place ranges by the committed catalog. So a reservation, which commits at once, stands in for the database.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::Span;
use catalog::zone::Zone;
use catalog::{
    DatabaseRegions, Descriptor, DescriptorId, RegionPlace, Reservation, ReservedZone, ShardGroup, Snapshot,
    keys,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;

use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::node::dropped_data::Record;
use crate::transaction::private_load::PrivateStorage;
use crate::transaction::{ReadsAt, Tx};

/// How often a statement looks whether the reservation of another one has gone, and the time in between.
const LOOKS_MAX: usize = 50;
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// The storage in the reserved zones of a dropped database. No table has it.
const DROPPED: u32 = u32::MAX;

/// What a transaction has done to regions.
#[derive(Default)]
pub struct PendingPlaces {
    /// The databases whose regions it has changed.
    databases: BTreeSet<DescriptorId>,
    /// They end when they are dropped, or when this node is lost.
    reservations: Vec<PrivateStorage>,
}

impl PendingPlaces {
    /// Call this before a transaction stores these regions. It may then write restricted rows to their places.
    pub fn prepare<'a>(
        &'a mut self,
        node: &'a Arc<Node>,
        database: DescriptorId,
        regions: &'a DatabaseRegions,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.databases.insert(database);
            if !regions.is_restricted || planted::on(Bug::WriteBeforePlaced) {
                return Ok(());
            }
            let committed = node.newest_catalog().await?;
            let published = committed.regions_of(database).map(DatabaseRegions::places).unwrap_or_default();
            let mut new = regions.places();
            new.retain(|place| *place != RegionPlace::Global && !published.contains(place));
            if new.is_empty() {
                return Ok(());
            }
            let zones: Vec<ReservedZone> =
                new.iter().map(|place| regions.reserved_zone(database, *place)).collect();
            let id = DescriptorId(node.catalog.next_id().await?);
            self.reservations.push(PrivateStorage::of_zones(node, id, zones.clone()).await?);
            wait_for_rivals(node, &zones).await?;
            node.settle_ranges(new.iter().map(|place| place.span(database)).collect()).await
        })
    }

    /// After the commit: waits until all ranges of the changed databases are where they belong.
    pub fn settle<'a>(&'a self, node: &'a Node) -> BoxFuture<'a, Result<()>> {
        node.settle_databases(self.databases.iter().copied().collect())
    }
}

/// Another transaction may have reserved the same number for another region. One that has ended is removed soon.
async fn wait_for_rivals(node: &Node, own: &[ReservedZone]) -> Result<()> {
    let region = |zone: &ReservedZone| zone.config.home.as_ref().map(|home| home.region.clone());
    let is_rival = |other: &ReservedZone| {
        own.iter().any(|zone| zone.region_place() == other.region_place() && region(zone) != region(other))
    };
    for _ in 0..LOOKS_MAX {
        let catalog = node.newest_catalog().await?;
        if !catalog.reservations().any(|reservation| reservation.zones.iter().any(&is_rival)) {
            return Ok(());
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
    Err(Error::new(sqlstate::OBJECT_IN_USE, "another change of the database's regions has not ended")
        .hint("Run the statement again, in a transaction of its own."))
}

impl Node {
    /// Waits until the ranges of these databases are where the committed catalog wants them.
    pub(crate) fn settle_databases(&self, databases: Vec<DescriptorId>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let catalog = self.newest_catalog().await?;
            let mut spans: Vec<Span> = Vec::new();
            for database in databases {
                let places = catalog.regions_of(database).map(DatabaseRegions::places).unwrap_or_default();
                spans.extend(places.iter().map(|place| place.span(database)));
                if !places.is_empty() {
                    spans.extend(outside_of_places(&catalog, database));
                }
            }
            if spans.is_empty() { Ok(()) } else { self.settle_ranges(spans).await }
        })
    }
}

/// The keys of the tables of a database that have no locality: the older ones, and those with a distribution column.
/// Neighbours share a span, because each span costs a call to all nodes.
fn outside_of_places(catalog: &Snapshot, database: DescriptorId) -> Vec<Span> {
    let mut all: BTreeMap<Span, bool> = BTreeMap::new();
    for table in
        catalog.databases().flat_map(|it| catalog.tables(it.id)).filter(|table| table.locality.is_none())
    {
        let has_home =
            table.database == database && catalog.zone(table.id, &Zone::default(), 0).home.is_some();
        for spans in table.stored_indexes().map(|index| table.index_spans(index)) {
            all.insert(spans.group.map_or_else(|| spans.hull(), ShardGroup::span), has_home);
        }
    }
    let all: Vec<(Span, bool)> = all.into_iter().collect();
    let are_joined =
        |a: &(Span, bool), b: &(Span, bool)| a.1 == b.1 && ShardGroup::of_key(&b.0.start).is_none();
    let runs = all.chunk_by(are_joined).filter(|run| run[0].1);
    runs.map(|run| Span::new(run[0].0.start.clone(), run[run.len() - 1].0.end.clone())).collect()
}

/// MR14: the reservation that keeps the rows of a restricted database at home, from its DROP until they are cleared.
pub fn former_places(id: DescriptorId, database: DescriptorId, regions: &DatabaseRegions) -> Reservation {
    let zone = |place| ReservedZone { storage: DROPPED, ..regions.reserved_zone(database, place) };
    Reservation { id, zones: regions.places().into_iter().map(zone).collect() }
}

/// The same for the places in the reservation of a restore that is abandoned.
pub async fn keep_abandoned_places(tx: &mut Tx, reservation: DescriptorId, node: &Node) -> Result<()> {
    let Some(Descriptor::Reservation(reservation)) = tx.catalog.get(reservation).cloned() else {
        return Ok(());
    };
    let mut by_database: BTreeMap<DescriptorId, Vec<ReservedZone>> = BTreeMap::new();
    for zone in &reservation.zones {
        if let Some((database, _)) = zone.region_place() {
            by_database.entry(database).or_default().push(ReservedZone { storage: DROPPED, ..zone.clone() });
        }
    }
    for zones in by_database.into_values() {
        let id = DescriptorId(node.catalog.next_id().await?);
        tx.put_descriptor(id, Descriptor::Reservation(Arc::new(Reservation { id, zones })))?;
    }
    Ok(())
}

/// Removes the [`former_places`] that have no rows any more.
pub(crate) fn release_former_places(node: &Arc<Node>) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        if dropped_databases(&node.catalog.latest()).is_empty() {
            return Ok(());
        }
        let mut tx = Tx::begin(&node.catalog, &node.memory, None, ReadsAt::Now).await?;
        let mut cleared = dropped_databases(&tx.catalog);
        for (_, record) in tx.system_keys().scan_now(keys::all_garbage()).await? {
            let spans = Record::read(&record)?.spans();
            if let Some((database, _)) =
                spans.first().and_then(|span| RegionPlace::of_key(span.start.as_bytes()))
            {
                cleared.remove(&database);
            }
        }
        cleared.into_values().try_for_each(|reservation| tx.remove(reservation))?;
        tx.commit(node).await.map(drop)
    })
}

/// The ids of the [`former_places`], by their databases.
fn dropped_databases(catalog: &Snapshot) -> BTreeMap<DescriptorId, DescriptorId> {
    let entry = |reservation: &Arc<Reservation>| {
        let zone = reservation.zones.first().filter(|zone| zone.storage == DROPPED)?;
        Some((zone.region_place()?.0, reservation.id))
    };
    catalog.reservations().filter_map(entry).collect()
}
