//! Warnings about the streams that RESTORE TABLE breaks.
//!
//! A restored table has a new id, and its rows appear without changes. So no stream sends them, and whatever has
//! followed the old table by its id does not follow the new one.

use std::collections::BTreeSet;

use catalog::{ChangeOrder, DescriptorId, Snapshot, TableDescriptor};
use datum::{Error, Result};
use exec_state::node::Node;
use exec_state::transaction::Tx;

use super::id_map::IdMap;
use super::{Request, Restore, describe, warning};

/// The most tables that a warning lists.
const LISTED_MAX: usize = 20;
const COPY_HINT: &str = "A subscriber that has such a table keeps its own rows, also after REFRESH PUBLICATION. Empty the table there, and subscribe to it again.";

/// Warns of slots, of each publication that sends a restored table in `catalog`, and of each that has lost one.
pub(super) fn publications(
    restore: &Restore<'_>,
    catalog: &Snapshot,
    ids: &IdMap,
    copies: &BTreeSet<DescriptorId>,
) -> Vec<Error> {
    let backup = restore.backup();
    let mut warnings = Vec::new();
    for database in restore.selection.databases.keys() {
        let Some(live) = restore.live_database(*database) else { continue };
        let restored: Vec<DescriptorId> =
            tables(restore).into_iter().filter(|it| it.database == *database).map(|it| it.id).collect();
        // Other plugins than pgoutput follow all tables, without a publication.
        if live.change_order != ChangeOrder::Net && !restored.is_empty() {
            let message =
                format!("the replication slots of database \"{}\" do not send the restored rows", live.name);
            warnings
                .push(warning(message).hint("A consumer that keeps a copy of these tables needs a new one."));
        }
        for publication in catalog.publications(live.id) {
            let name = &publication.name;
            let covered = |catalog: &Snapshot, database: DescriptorId| -> BTreeSet<DescriptorId> {
                catalog
                    .published_tables(database, std::slice::from_ref(name))
                    .iter()
                    .map(|it| it.id)
                    .collect()
            };
            let (before, after) = (covered(backup, *database), covered(catalog, live.id));
            // A backup of tables has no publications, and an older backup may lack this one.
            let is_known = backup.publication(*database, name).is_some();
            let (sent, mut lost): (Vec<DescriptorId>, Vec<DescriptorId>) =
                restored.iter().partition(|id| after.contains(&ids.object(**id)));
            lost.retain(|id| !copies.contains(id) && (before.contains(id) || !is_known));
            if !sent.is_empty() {
                let message =
                    format!("publication \"{name}\" does not send the restored rows to its subscribers");
                let hint =
                    format!("{COPY_HINT} A subscriber that lacks the table stops at its first change.");
                warnings.push(warning(message).detail(listed(catalog, ids, &sent)).hint(hint));
            }
            if !lost.is_empty() {
                let message = format!("publication \"{name}\" does not include the restored tables");
                let hint = format!("ALTER PUBLICATION … ADD TABLE adds them. {COPY_HINT}");
                warnings.push(warning(message).detail(listed(catalog, ids, &lost)).hint(hint));
            }
        }
    }
    warnings
}

/// Warns of each table that was renamed to make room for its restored version.
pub(super) fn renamed_originals(restore: &Restore<'_>, copies: &BTreeSet<DescriptorId>) -> Vec<Error> {
    let warn = |old: &TableDescriptor| {
        let own = restore.live.table_by_id(old.id)?;
        // In another cluster the id means another table.
        let is_original = own.database == restore.live_database(old.database)?.id
            && own.indexes.first().map(|it| (it.oid, &it.name))
                == old.indexes.first().map(|it| (it.oid, &it.name));
        (is_original && !old.is_partition() && !copies.contains(&old.id)).then(|| {
            let (old, own) = (describe(restore.backup(), old.id), describe(restore.live, own.id));
            warning(format!("the original of {old} is now {own}"))
                .detail("Views, foreign keys, publications, subscriptions and changefeeds that use the original go on using it.")
        })
    };
    tables(restore).into_iter().filter_map(warn).collect()
}

/// Warns of each subscription in a database in which a restored table takes the place of its original.
pub(super) async fn subscriptions(node: &Node, tx: &mut Tx, restore: &Restore<'_>) -> Result<Vec<Error>> {
    let is_tables = matches!(restore.options.request, Request::Tables { .. });
    let Some(service) = node.subscriptions().filter(|_| is_tables) else { return Ok(Vec::new()) };
    let databases: BTreeSet<DescriptorId> = tables(restore)
        .into_iter()
        .filter(|table| restore.live_table(table.database, table.id).is_none())
        .filter_map(|table| Some(restore.live_database(table.database)?.id))
        .collect();
    let mut warnings = Vec::new();
    for database in databases {
        for name in service.names_in(tx.system_keys(), database).await? {
            warnings.push(
                warning(format!("subscription \"{name}\" applies no changes to the restored tables"))
                    .hint("If it should, empty them and run ALTER SUBSCRIPTION … REFRESH PUBLICATION."),
            );
        }
    }
    Ok(warnings)
}

/// The selected tables of the backup that can be in a stream.
fn tables<'a>(restore: &Restore<'a>) -> Vec<&'a TableDescriptor> {
    let backup = restore.backup();
    let all = restore.selection.objects.iter().filter_map(|id| backup.table_by_id(*id));
    all.map(|table| &**table).filter(|table| backup.is_publishable(table)).collect()
}

fn listed(catalog: &Snapshot, ids: &IdMap, tables: &[DescriptorId]) -> String {
    let mut lines: Vec<String> =
        tables.iter().take(LISTED_MAX).map(|id| describe(catalog, ids.object(*id))).collect();
    lines.extend((tables.len() > LISTED_MAX).then(|| format!("and {} more", tables.len() - LISTED_MAX)));
    lines.join("\n")
}
