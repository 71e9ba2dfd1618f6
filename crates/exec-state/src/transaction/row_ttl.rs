//! The schedule of a table with row TTL. The crate `row-ttl` has its planner and its jobs.
//!
//! The transaction that publishes a descriptor also writes the schedule (L3). So every way to drop, rename or restore a
//! table is covered, and a rollback leaves nothing. A database gets a schedule with its first idempotency key
//! ([`crate::transaction::idempotency`]), and loses it here.

use ::jobs::{OwnedSchedule, Recurrence};
use catalog::{Descriptor, DescriptorId, Snapshot, TableDescriptor};
use proto::BoxFuture;
use sql::deparse::{quote_identifier, quote_string};

use crate::node::Node;
use crate::services::job_rows::ROW_TTL_KIND;
use crate::transaction::Tx;

/// Before a commit with DDL, which has locked the catalog: writes the schedules of the objects that it has changed.
/// Returns whether there were any.
pub(crate) fn write_schedules<'a>(tx: &'a mut Tx, node: &'a Node) -> BoxFuture<'a, txn::Result<bool>> {
    Box::pin(async move {
        let mut changes = Vec::new();
        for id in tx.changed() {
            let (old, new) = (with_ttl(tx.committed_catalog(), id), with_ttl(&tx.catalog, id));
            if old.map(definition) != new.map(definition) {
                changes.push((id, new.map(|new| schedule(new, old)).transpose().map_err(txn::Error::User)?));
            }
            let is_dropped_database =
                tx.committed_catalog().database_by_id(id).is_some() && tx.catalog.get(id).is_none();
            if is_dropped_database {
                changes.push((id, None));
            }
        }
        let mut has_changes = false;
        for (id, schedule) in changes {
            has_changes |= node.durable_jobs.set_owned_schedule(tx.system_keys(), id.0, schedule).await?;
        }
        Ok(has_changes)
    })
}

fn with_ttl(catalog: &Snapshot, id: DescriptorId) -> Option<&TableDescriptor> {
    match catalog.get(id) {
        Some(Descriptor::Table(table)) if table.ttl.is_on() => Some(table),
        _ => None,
    }
}

/// What the schedule of a table depends on.
fn definition(table: &TableDescriptor) -> (&str, &str, &catalog::RowTtl) {
    (table.name.as_str(), table.owner.as_str(), &table.ttl)
}

fn schedule(table: &TableDescriptor, old: Option<&TableDescriptor>) -> datum::Result<OwnedSchedule> {
    let options: Vec<String> =
        table.ttl.shown().map(|(name, value)| format!("{name} = {}", quote_string(value))).collect();
    let is_paused = table.ttl.is_paused();
    Ok(OwnedSchedule {
        name: format!("row-level-ttl: {} [{}]", table.name, table.id.0),
        kind: ROW_TTL_KIND,
        description: format!("ALTER TABLE {} SET ({})", quote_identifier(&table.name), options.join(", ")),
        user: table.owner.clone(),
        recurrence: Recurrence::parse(table.ttl.cron())?,
        // Another change must not undo PAUSE SCHEDULE.
        pause: old.is_none_or(|old| old.ttl.is_paused() != is_paused).then_some(is_paused),
    })
}
