//! Foreign keys between restored tables and others.
//!
//! The other table has changed since the backup, so such a key is published as NOT VALID (V3). From then on all writes
//! are checked, and `exec::restored_keys` validates the rows beside them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::backup::TableName;
use catalog::*;
use datum::Error;
use exec_state::basics::table_key::can_be_referenced;
use sql_eval::deparse::quote_name;

use super::id_map::IdMap;
use super::{Restore, Restored, describe, warning};

/// Links the restored tables to the tables of the cluster that they reference, and returns the new form of those.
/// `copies` are left without such keys: they would hold up deletions there, or be changed by them.
pub(super) fn link(
    restore: &Restore<'_>,
    ids: &IdMap,
    copies: &BTreeSet<DescriptorId>,
    restored: &mut Restored,
    warnings: &mut Vec<Error>,
) -> Vec<TableDescriptor> {
    let (backup, live) = (restore.backup(), restore.live);
    let mut targets: BTreeMap<DescriptorId, TableDescriptor> = BTreeMap::new();
    for (id, descriptor) in restored {
        let (Descriptor::Table(table), Some(old)) = (descriptor, backup.table_by_id(*id)) else { continue };
        let is_copy = copies.contains(id);
        if !is_copy {
            warnings.extend(lost_references(restore, ids, old, table));
        }
        if old.foreign_keys.iter().all(|key| ids.own(key.target).is_some()) {
            continue;
        }
        let table = Arc::make_mut(table);
        for (mut key, old_key) in std::mem::take(&mut table.foreign_keys).into_iter().zip(&old.foreign_keys) {
            // The key of a partitioned table is reported once, and not for each partition.
            let is_reported = table.inheritance.parent_of(key.oid).is_none();
            let what = format!("foreign key \"{}\" of table \"{}\"", key.name, table.name);
            let left_out = |why: String| warning(format!("{what} is not restored")).detail(why);
            let target = || describe(backup, old_key.target);
            let found = match restore.live_table(old.database, old_key.target) {
                _ if ids.own(old_key.target).is_some() => {
                    table.foreign_keys.push(key);
                    continue;
                }
                None if restore.options.skip_missing_foreign_keys => Err(None),
                None => Err(Some(format!("It references {}, which does not exist.", target()))),
                Some(_) if is_copy => {
                    Err(Some(format!("A copy beside its original does not constrain {}.", target())))
                }
                Some(found) => referenced_columns(restore, table, old_key, found)
                    .map(|columns| (found, columns))
                    .ok_or_else(|| {
                        Some(format!("It references {}, which no longer has such a unique key.", target()))
                    }),
            };
            let (found, columns) = match found {
                Ok(found) => found,
                Err(why) => {
                    warnings.extend(why.filter(|_| is_reported).map(left_out));
                    table.inheritance.links.retain(|(own, _)| *own != key.oid);
                    continue;
                }
            };
            if is_reported && !key.not_valid {
                warnings.push(not_valid(restore, old, table, &key.name));
            }
            (key.target, key.target_columns, key.not_valid) = (found.id, columns, true);
            table.foreign_keys.push(key);
            // Plans for the partitions must see the key too.
            let below =
                if found.is_partitioned() { live.with_descendants(found.id) } else { vec![found.clone()] };
            for target in below {
                let target = targets.entry(target.id).or_insert_with(|| (*target).clone());
                if target.id == found.id && !target.referenced_by.contains(&table.id) {
                    target.referenced_by.push(table.id);
                }
            }
        }
    }
    targets.into_values().collect()
}

/// The columns of the cluster's table that have the names of the referenced ones, if a foreign key can reference them.
fn referenced_columns(
    restore: &Restore<'_>,
    table: &TableDescriptor,
    key: &ForeignKeyDescriptor,
    target: &TableDescriptor,
) -> Option<Vec<ColumnId>> {
    let old = restore.backup().table_by_id(key.target)?;
    let columns: Vec<ColumnId> =
        key.target_columns.iter().map(|id| target.same_column(old, *id)).collect::<Option<_>>()?;
    for (from, to) in key.columns.iter().zip(&columns) {
        sql::keys_comparable(
            &key.name,
            "",
            table.column_expr(*from)?.ty(),
            "",
            target.column_expr(*to)?.ty(),
        )
        .ok()?;
    }
    let has_key = match key.period {
        true => target.temporal_key(&columns).is_some(),
        false => can_be_referenced(restore.live, target, &columns),
    };
    (target.materialized.is_none() && has_key).then_some(columns)
}

/// `exec::restored_keys` finds the key by the fields of this warning.
fn not_valid(restore: &Restore<'_>, old: &TableDescriptor, table: &TableDescriptor, key: &str) -> Error {
    let schema = restore.live.schema_by_id(table.schema).or(restore.backup().schema_by_id(old.schema));
    let schema = schema.map_or("", |schema| schema.name.as_str());
    let (shown, name) = (format!("{}.{}", quote_name(schema), quote_name(&table.name)), quote_name(key));
    warning(format!("foreign key \"{key}\" of table \"{}\" is restored as NOT VALID", table.name))
        .hint(format!("Check its rows: ALTER TABLE {shown} VALIDATE CONSTRAINT {name}."))
        .table(schema, table.name.as_str())
        .constraint(key)
}

/// A warning for each foreign key that a table of the cluster had to the backup's table, and has no more.
fn lost_references(
    restore: &Restore<'_>,
    ids: &IdMap,
    old: &TableDescriptor,
    new: &TableDescriptor,
) -> Vec<Error> {
    let (backup, mut warnings) = (restore.backup(), Vec::new());
    for from in
        old.referenced_by.iter().filter(|id| ids.own(**id).is_none()).filter_map(|id| backup.table_by_id(*id))
    {
        let Some(own) = restore.live_table(old.database, from.id) else { continue };
        let Some(TableName { schema, name, .. }) = TableName::of(restore.live, own.id) else { continue };
        let is_lost = |key: &&ForeignKeyDescriptor| {
            key.target == old.id
                && from.inheritance.parent_of(key.oid).is_none()
                && own.foreign_keys.iter().all(|kept| kept.name != key.name)
        };
        for key in from.foreign_keys.iter().filter(is_lost) {
            let home = restore.live.schema_by_id(new.schema).or(backup.schema_by_id(old.schema));
            let statement = format!(
                "ALTER TABLE {}.{} ADD CONSTRAINT {} FOREIGN KEY ({}) REFERENCES {}.{} ({}){}",
                quote_name(&schema),
                quote_name(&name),
                quote_name(&key.name),
                column_list(from, &key.columns),
                quote_name(home.map_or("", |schema| schema.name.as_str())),
                quote_name(&new.name),
                column_list(old, &key.target_columns),
                clauses(from, key),
            );
            let message = format!(
                "foreign key \"{}\" of table \"{name}\" to table \"{}\" is not restored",
                key.name, new.name
            );
            warnings.push(warning(message).hint(format!("Add it again: {statement}.")));
        }
    }
    warnings
}

fn column_list(table: &TableDescriptor, columns: &[ColumnId]) -> String {
    let names = columns.iter().filter_map(|id| table.columns.iter().find(|column| column.id == *id));
    names.map(|column| quote_name(&column.name)).collect::<Vec<_>>().join(", ")
}

fn clauses(table: &TableDescriptor, key: &ForeignKeyDescriptor) -> String {
    let action = |event: &str, action: ReferentialAction| match action {
        ReferentialAction::NoAction => String::new(),
        ReferentialAction::Restrict => format!(" ON {event} RESTRICT"),
        ReferentialAction::Cascade => format!(" ON {event} CASCADE"),
        ReferentialAction::SetNull => format!(" ON {event} SET NULL"),
        ReferentialAction::SetDefault => format!(" ON {event} SET DEFAULT"),
    };
    let clauses = [
        (key.match_full, " MATCH FULL".to_owned()),
        (true, action("UPDATE", key.on_update) + &action("DELETE", key.on_delete)),
        (!key.delete_columns.is_empty(), format!(" ({})", column_list(table, &key.delete_columns))),
        (key.deferrable, " DEFERRABLE".to_owned()),
        (key.initially_deferred, " INITIALLY DEFERRED".to_owned()),
    ];
    clauses.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect()
}
