//! The restore of databases with regions, and of their tables.
//!
//! Keys and values have the number of a region. So a table needs a database in which its regions have the same numbers.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Span;
use catalog::{Descriptor, DescriptorId, Locality, RelationKind, ReservedZone, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::node::Node;
use proto::BoxFuture;

use super::{Plan, Restore, Restored};

/// Gives restored tables the regions of the live database that they join. Returns 55000 if it lacks one of theirs.
pub(super) fn join_databases(restore: &Restore<'_>, restored: &mut Restored) -> Result<()> {
    let is_database = |id: &DescriptorId| restore.backup().database_by_id(*id).is_some();
    let databases: Vec<DescriptorId> = restored.keys().copied().filter(is_database).collect();
    for (id, descriptor) in restored.iter_mut() {
        let (Descriptor::Table(table), Some(old)) = (descriptor, restore.backup().table_by_id(*id)) else {
            continue;
        };
        if table.kind == RelationKind::Table && !databases.contains(&old.database) {
            let locality = locality_in(restore, old, table.database)?;
            Arc::make_mut(table).locality = locality;
        }
    }
    Ok(())
}

fn locality_in(
    restore: &Restore<'_>,
    table: &TableDescriptor,
    database: DescriptorId,
) -> Result<Option<Locality>> {
    let refusal = |detail: String| {
        let message = format!("the regions of table \"{}\" differ from those of the database", table.name);
        Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).detail(detail).hint(
            "Restore its database WITH new_db_name, or the table into a database with the same regions.",
        )
    };
    let live = restore.live.regions_of(database);
    let Some((locality, old)) = table.locality.zip(restore.backup().regions_of(table.database)) else {
        return match live.is_some_and(|live| live.is_restricted) {
            true => Err(refusal(
                "The table has no locality, and the database has PLACEMENT RESTRICTED.".to_owned(),
            )),
            false => Ok(None),
        };
    };
    let needed = || {
        refusal(format!("Its database had these regions, added in this order: {}.", old.names().join(", ")))
    };
    let Some(live) = live else { return Err(needed()) };
    if live.is_restricted && !table.is_global() && table.codebook_bytes() > 0 {
        let why = "A vector index has values from its rows in the catalog, and the database has PLACEMENT RESTRICTED.";
        return Err(refusal(why.to_owned()));
    }
    let has = |number: u16| live.named(old.name_of(number)).is_some_and(|region| region.number == number);
    match locality {
        Locality::Region(number) if !has(number) => Err(needed()),
        Locality::Rows { regions, .. } if !regions.iter().all(has) => Err(needed()),
        Locality::Rows { column, .. } => Ok(Some(Locality::Rows { column, regions: live.numbers() })),
        _ => Ok(Some(locality)),
    }
}

/// Returns 42704 if a restored database has a region in which the cluster has no node.
pub(super) async fn check_cluster(node: &Node, restored: &[(DescriptorId, Descriptor)]) -> Result<()> {
    for (_, descriptor) in restored {
        let Descriptor::Database(database) = descriptor else { continue };
        let Some(all) = &database.regions else { continue };
        let cluster = node.cluster_regions().await;
        if let Some(missing) = all.regions.iter().find(|region| !cluster.contains_key(&region.name)) {
            let message = format!(
                "database \"{}\" needs region \"{}\", which has no node",
                database.name, missing.name
            );
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message)
                .hint(format!("Start a node with --locality region={}.", missing.name)));
        }
    }
    Ok(())
}

/// The zones of the places of the databases that a plan creates.
pub(super) fn reserved_zones(restore: &Restore<'_>, plan: &Plan) -> Vec<ReservedZone> {
    let databases: BTreeMap<DescriptorId, DescriptorId> =
        plan.groups().into_values().map(|(old, new)| (old.database, new.database)).collect();
    let mut zones = Vec::new();
    for (old, new) in databases {
        if let (Some(all), None) = (restore.backup().regions_of(old), restore.live.regions_of(new)) {
            zones.extend(all.places().into_iter().map(|place| all.reserved_zone(new, place)));
        }
    }
    zones
}

/// MR2: before a restore writes rows, waits until the places that its plan has reserved are in their regions.
///
/// # Errors
/// As [`Node::settle_ranges`].
pub fn place<'a>(node: &'a Node, plan: &'a Plan) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        if !plan.groups().values().any(|(group, _)| group.is_regional()) {
            return Ok(());
        }
        let catalog = node.newest_catalog().await?;
        let Some(Descriptor::Reservation(reservation)) = catalog.get(plan.reservation()) else {
            return Ok(());
        };
        let spans: Vec<Span> = reservation
            .zones
            .iter()
            .filter_map(ReservedZone::region_place)
            .map(|(database, place)| place.span(database))
            .collect();
        if spans.is_empty() { Ok(()) } else { node.settle_ranges(spans).await }
    })
}
