//! The routines that the routines of indexes, checks, generated columns and partition keys call in turn (V3).
//!
//! A body finds its callees by name when it runs. If an index is on `slug(title)`, and `slug` calls `fold`, then the
//! restored entries are only right if each `fold` that the call can mean is as in the backup. The same holds for
//! operators and for configurations of text search. A body need not name a cast to use it, so casts cause a warning.

use std::collections::{BTreeMap, BTreeSet};

use catalog::backup::{Named, Tie, mentions};
use catalog::names::split_identifiers;
use catalog::{AuxiliaryKind, Descriptor, DescriptorId, RoutineDescriptor, Snapshot};
use datum::Error;
use datum::error::sqlstate;

use super::dependencies::ELSEWHERE_HINT;
use super::id_map::IdMap;
use super::{Failure, Restore, describe, warning};

/// Compares the backup with `catalog`, which will be published.
pub(super) fn check(
    restore: &Restore<'_>,
    catalog: &Snapshot,
    ids: &IdMap,
    warnings: &mut Vec<Error>,
) -> Result<(), Failure> {
    let comparison =
        Comparison { restore, ids, old: Routines::of(restore.backup()), new: Routines::of(catalog) };
    let is_relation =
        |id: &&DescriptorId| !matches!(restore.backup().get(**id), Some(Descriptor::Auxiliary(_)));
    for id in restore.selection.objects.iter().filter(is_relation) {
        let unknown = comparison.of_table(*id).map_err(|error| Failure::of(restore, *id, error))?;
        if !unknown.is_empty() {
            let table = describe(catalog, ids.object(*id));
            let unknown: Vec<String> = unknown.into_iter().collect();
            warnings.push(
                warning(format!(
                    "indexes or constraints of {table} may rely on objects that are not restored"
                ))
                .detail(unknown.join("\n"))
                .hint("If these have changed since the backup, run REINDEX TABLE."),
            );
        }
    }
    Ok(())
}

/// Whether a routine of the cluster has the body and the options of one in the backup.
pub(super) fn computes_the_same(old: &RoutineDescriptor, own: &RoutineDescriptor, ids: &IdMap) -> bool {
    let body = if old.has_standard_body { ids.text(&old.body) } else { old.body.clone() };
    let old_defaults = old.params.iter().map(|param| param.default.as_deref().map(|text| ids.text(text)));
    (old.language, old.strict, &old.settings) == (own.language, own.strict, &own.settings)
        && catalog::Choices::unmarked(&body) == catalog::Choices::unmarked(&own.body)
        && old_defaults.eq(own.params.iter().map(|param| param.default.clone()))
}

/// The routines of a catalog.
struct Routines<'a> {
    catalog: &'a Snapshot,
    /// By schema and name.
    overloads: BTreeMap<(DescriptorId, String), Vec<&'a RoutineDescriptor>>,
}

impl<'a> Routines<'a> {
    fn of(catalog: &'a Snapshot) -> Routines<'a> {
        let mut overloads: BTreeMap<(DescriptorId, String), Vec<&'a RoutineDescriptor>> = BTreeMap::new();
        for (_, descriptor) in catalog.descriptors() {
            if let Descriptor::Routine(routine) = descriptor {
                overloads.entry((routine.schema, routine.name.clone())).or_default().push(routine);
            }
        }
        Routines { catalog, overloads }
    }

    fn named(&self, database: DescriptorId, schema: &str, name: &str) -> Vec<&'a RoutineDescriptor> {
        let key = self.catalog.schema(database, schema).map(|schema| (schema.id, name.to_owned()));
        key.and_then(|key| self.overloads.get(&key).cloned()).unwrap_or_default()
    }
}

struct Comparison<'a> {
    restore: &'a Restore<'a>,
    ids: &'a IdMap,
    old: Routines<'a>,
    new: Routines<'a>,
}

impl Comparison<'_> {
    /// Returns the objects that the routines of a table use, and that cannot be compared.
    fn of_table(&self, table: DescriptorId) -> Result<BTreeSet<String>, Error> {
        let (backup, selected) = (self.old.catalog, &self.restore.selection.objects);
        let (mut seen, mut unknown) = (BTreeSet::new(), BTreeSet::new());
        // Each object of the backup, with the id of its counterpart.
        let mut pending = vec![(table, self.ids.object(table))];
        while let Some((id, own)) = pending.pop() {
            if !seen.insert(id) {
                continue;
            }
            let needs = backup.needs(id);
            if let Some(Descriptor::Auxiliary(old)) = backup.get(id) {
                if let Some(Descriptor::Auxiliary(own)) = self.new.catalog.get(own)
                    && self.ids.auxiliary(old).definition != own.definition
                {
                    let object = format!("{} \"{}\"", old.kind().noun(), old.name);
                    return Err(mismatch(&object, "differs from the one in the backup"));
                }
                pending.extend(needs.iter().map(|(other, _)| (*other, self.ids.object(*other))));
                continue;
            }
            let Some((old, own)) = backup.routine_by_id(id).zip(self.new.catalog.routine_by_id(own)) else {
                let defining = needs
                    .iter()
                    .filter(|(other, tie)| *tie == Tie::Definition && backup.table_by_id(*other).is_none());
                pending.extend(defining.map(|(other, _)| (*other, self.ids.object(*other))));
                continue;
            };
            if self.ids.own(id).is_none() && !computes_the_same(old, own, self.ids) {
                return Err(mismatch(&describe(backup, id), "differs from the one in the backup"));
            }
            for (other, tie) in needs {
                if matches!(backup.get(other), Some(Descriptor::Routine(_) | Descriptor::Auxiliary(_))) {
                    pending.push((other, self.ids.object(other)));
                } else if has_casts(backup, other) || has_casts(self.new.catalog, self.ids.object(other)) {
                    unknown.insert(format!("the casts of {}", describe(backup, other)));
                } else if tie == Tie::Word
                    && backup.table_by_id(other).is_some()
                    && !selected.contains(&other)
                {
                    unknown.insert(describe(backup, other));
                }
            }
            pending.extend(self.callees(old, own, &mut unknown)?);
        }
        Ok(unknown)
    }

    /// Pairs the routines that the calls in a body can mean in the backup with those that they will mean.
    fn callees(
        &self,
        old: &RoutineDescriptor,
        own: &RoutineDescriptor,
        unknown: &mut BTreeSet<String>,
    ) -> Result<Vec<(DescriptorId, DescriptorId)>, Error> {
        let mut pairs = Vec::new();
        for (schema, name) in calls(old, &self.old) {
            let before = self.old.named(old.database, &schema, &name);
            let mut after = self.new.named(own.database, &schema, &name);
            if before.is_empty() || after.is_empty() {
                // A backup of tables has only some of the routines, and a call of a missing routine fails.
                unknown.extend((before.len() != after.len()).then(|| format!("function {schema}.{name}")));
                continue;
            }
            let other_overloads =
                || mismatch(&format!("function \"{name}\""), "has other overloads than in the backup");
            for callee in before {
                let inputs: Vec<u32> =
                    callee.inputs().map(|param| self.ids.routine_type(param.ty).oid()).collect();
                let at = after
                    .iter()
                    .position(|it| it.inputs().map(|param| param.ty.oid()).eq(inputs.iter().copied()));
                pairs.push((callee.id, after.swap_remove(at.ok_or_else(other_overloads)?).id));
            }
            if !after.is_empty() {
                return Err(other_overloads());
            }
        }
        Ok(pairs)
    }
}

/// The schemas and names that the calls in a body can mean.
fn calls(routine: &RoutineDescriptor, routines: &Routines<'_>) -> BTreeSet<(String, String)> {
    let catalog = routines.catalog;
    let mut path = vec!["public".to_owned()];
    path.extend(catalog.schema_by_id(routine.schema).map(|schema| schema.name.clone()));
    let own_path = routine.settings.iter().filter(|(name, _)| name == "search_path");
    path.extend(own_path.flat_map(|(_, schemas)| split_identifiers(schemas)));
    let mut calls = BTreeSet::new();
    for mention in mentions(&routine.body) {
        let Named::Call(parts) = mention.named else { continue };
        match parts.as_slice() {
            [.., schema, name] => calls.extend([(schema.clone(), name.clone())]),
            [name] => {
                calls.extend(path.iter().map(|schema| (schema.clone(), name.clone())));
                if path.iter().all(|schema| routines.named(routine.database, schema, name).is_empty()) {
                    // The search path of the writers may have had any schema.
                    let namesakes = routines.overloads.keys().filter(|(_, other)| other == name);
                    let schemas = namesakes.filter_map(|(schema, _)| catalog.schema_by_id(*schema));
                    calls.extend(schemas.map(|schema| (schema.name.clone(), name.clone())));
                }
            }
            [] => {}
        }
    }
    calls
}

/// Whether this is a type for which a user has created a cast.
fn has_casts(catalog: &Snapshot, id: DescriptorId) -> bool {
    let is_cast = |user: DescriptorId| matches!(catalog.get(user), Some(Descriptor::Auxiliary(it)) if it.kind() == AuxiliaryKind::Cast);
    catalog.type_by_id(id).is_some() && catalog.auxiliaries_over(id).into_iter().any(is_cast)
}

fn mismatch(object: &str, how: &str) -> Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, format!("{object} {how}"))
        .detail("An index, a check, a generated column or a partition key calls it through another function.")
        .hint(ELSEWHERE_HINT)
}
