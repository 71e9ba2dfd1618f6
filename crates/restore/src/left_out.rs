//! What a table loses because something around it is not restored. Each loss gets a warning.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::backup::{Named, mentions};
use catalog::{Descriptor, DescriptorId, TableDescriptor};
use datum::Error;

use super::id_map::IdMap;
use super::{Restore, Restored, describe, warning};

/// The most objects that a warning lists.
const LISTED_MAX: usize = 20;

/// Removes from the restored tables what would refer to nothing.
pub(super) fn settle(restore: &Restore<'_>, ids: &IdMap, restored: &mut Restored, warnings: &mut Vec<Error>) {
    let backup = restore.backup();
    for (id, descriptor) in restored {
        let (Descriptor::Table(table), Some(old)) = (descriptor, backup.table_by_id(*id)) else { continue };
        let table = Arc::make_mut(table);
        if table.inheritance.parents.len() < old.inheritance.parents.len() {
            warnings.push(leave_parents(restore, ids, old, table));
        }
        let mut left_out = |what: String, why: &str| {
            warnings
                .push(warning(format!("{what} of {} is not restored", describe(backup, *id))).detail(why));
        };
        for trigger in table.triggers.list.extract_if(.., |trigger| trigger.function == ids.void) {
            left_out(format!("trigger \"{}\"", trigger.name), "Its function is not in the backup.");
        }
        let is_skipped = |named: &Named| matches!(named, Named::Id(id) if ids.get(*id).is_none() && backup.sequence_by_id(*id).is_some());
        for (column, old) in table.columns.iter_mut().zip(&old.columns) {
            if old.default.iter().flat_map(|text| mentions(text)).any(|it| is_skipped(&it.named)) {
                column.default = None;
                left_out(
                    format!("the default of column \"{}\"", column.name),
                    "Its sequence does not exist.",
                );
            }
        }
    }
}

/// Does what DETACH PARTITION or NO INHERIT would, for the parents that are not restored.
fn leave_parents(
    restore: &Restore<'_>,
    ids: &IdMap,
    old: &TableDescriptor,
    table: &mut TableDescriptor,
) -> Error {
    let backup = restore.backup();
    let (kept, lost): (Vec<DescriptorId>, Vec<DescriptorId>) =
        old.inheritance.parents.iter().partition(|id| ids.own(**id).is_some());
    let parents = || kept.iter().filter_map(|id| backup.table_by_id(*id));
    let family = &mut table.inheritance;
    family.inherited_columns.retain(|id| parents().any(|parent| parent.same_column(old, *id).is_some()));
    family.inherited_checks.retain(|oid| {
        let name = table.checks.iter().find(|check| check.oid == *oid).map(|check| &check.name);
        parents().any(|parent| parent.checks.iter().any(|check| Some(&check.name) == name))
    });
    let lost: Vec<String> = lost.into_iter().map(|id| describe(backup, id)).collect();
    let error =
        warning(format!("{} is restored apart from {}", describe(backup, old.id), lost.join(" and ")));
    if family.bound.take().is_none() {
        return error.hint("ALTER TABLE … INHERIT makes it a child again.");
    }
    let copied = old.triggers.list.iter().filter(|it| old.inheritance.parent_of(it.oid).is_some());
    let copied: BTreeSet<&String> = copied.map(|trigger| &trigger.name).collect();
    table.triggers.list.retain(|trigger| !copied.contains(&trigger.name));
    error.hint("ALTER TABLE … ATTACH PARTITION makes it a partition again, with the triggers of its parent.")
}

/// A warning if the backup has views over the restored tables that the cluster lacks, as after DROP TABLE … CASCADE.
pub(super) fn views(restore: &Restore<'_>, copies: &BTreeSet<DescriptorId>) -> Option<Error> {
    let (backup, selected) = (restore.backup(), &restore.selection.objects);
    let is_original = |(id, _): &(DescriptorId, _)| selected.contains(id) && !copies.contains(id);
    let views = restore.selection.databases.keys().flat_map(|database| backup.tables(*database));
    let lost = views.filter(|view| {
        view.query().is_some()
            && !selected.contains(&view.id)
            && restore.live_table(view.database, view.id).is_none()
            && backup.needs(view.id).iter().any(is_original)
    });
    let lost: Vec<String> = lost.take(LISTED_MAX).map(|view| describe(backup, view.id)).collect();
    (!lost.is_empty()).then(|| {
        warning("views over the restored tables are not restored")
            .detail(lost.join("\n"))
            .hint("RESTORE TABLE restores a view too.")
    })
}

/// A warning for what else CASCADE may have dropped with the restored tables: policies and defaults of other tables, and
/// routines. Without a restrictive policy, its table shows more rows than it did.
pub(super) fn dependents(
    restore: &Restore<'_>,
    copies: &BTreeSet<DescriptorId>,
    restored: &Restored,
) -> Option<Error> {
    let (backup, live) = (restore.backup(), restore.live);
    let originals: BTreeSet<DescriptorId> = restore.selection.objects.difference(copies).copied().collect();
    let names: BTreeSet<&str> = originals.iter().filter_map(|id| Some(backup.object(*id)?.name)).collect();
    let names_one = |text: &str| {
        mentions(text).into_iter().any(|mention| match mention.named {
            Named::Id(id) => originals.contains(&id),
            Named::Type(parts) | Named::Call(parts) | Named::Relation(parts) | Named::Word(parts) => {
                parts.last().is_some_and(|name| names.contains(name.as_str()))
            }
        })
    };
    let mut lost = Vec::new();
    for (id, descriptor) in backup.descriptors().filter(|(id, _)| !restored.contains_key(id)) {
        match descriptor {
            Descriptor::Table(old) => {
                let Some(own) = restore.live_table(old.database, id) else { continue };
                let kept = live.access(own.id).map(|access| access.policies.as_slice()).unwrap_or_default();
                for policy in backup.access(id).into_iter().flat_map(|access| &access.policies) {
                    if kept.iter().all(|it| it.name != policy.name)
                        && policy.using.iter().chain(&policy.check).map(String::as_str).any(names_one)
                    {
                        lost.push(format!("policy \"{}\" of {}", policy.name, describe(live, own.id)));
                    }
                }
                for column in old.columns.iter().filter(|it| it.default.as_deref().is_some_and(names_one)) {
                    if own.columns.iter().any(|it| it.name == column.name && it.default.is_none()) {
                        let table = describe(live, own.id);
                        lost.push(format!("default of column \"{}\" of {table}", column.name));
                    }
                }
            }
            Descriptor::Routine(old) if old.depends_on.iter().any(|id| originals.contains(id)) => {
                let schema =
                    restore.live_database(old.database).and_then(|it| restore.live_schema(it.id, old.schema));
                if schema.is_none_or(|schema| live.routines_named(schema, &old.name).is_empty()) {
                    lost.push(describe(backup, id));
                }
            }
            _ => {}
        }
    }
    lost.truncate(LISTED_MAX);
    (!lost.is_empty()).then(|| {
        warning("objects that depend on the restored tables are not restored")
            .detail(lost.join("\n"))
            .hint("Create them again. A copy of the database has their definitions: WITH new_db_name = '…'.")
    })
}

/// A warning for each table whose rows may refer to large objects, which come back only with their database.
pub(super) fn large_objects(restore: &Restore<'_>) -> Vec<Error> {
    let backup = restore.backup();
    let tables = restore.selection.objects.iter().filter_map(|id| backup.table_by_id(*id));
    let warn = |table: &Arc<TableDescriptor>| {
        let column = table.columns.iter().find(|column| column.ty.ty.innermost() == datum::Type::Oid)?;
        let (column, table) = (&column.name, describe(backup, table.id));
        let message = format!("large objects that column \"{column}\" of {table} refers to are not restored");
        Some(warning(message).hint("RESTORE DATABASE restores large objects."))
    };
    tables.filter(|table| table.query().is_none() && !table.is_partition()).filter_map(warn).collect()
}
