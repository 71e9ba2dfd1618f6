//! [`Dependencies`]: what the tables of RESTORE TABLE need. Each such object is found by name, or else restored too.
//!
//! A relation with rows is never restored without being named. An object that is found must agree with the backup's as
//! far as rows and constraints rely on it (V3).

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use catalog::backup::Tie;
use catalog::*;
use datum::error::sqlstate;
use datum::{ColumnType, Error};

use super::callees::computes_the_same;
use super::id_map::IdMap;
use super::{Failure, Restore, describe, warning};

/// What the selected relations need.
#[derive(Default)]
pub(super) struct Dependencies {
    /// What the cluster lacks.
    pub missing: BTreeSet<DescriptorId>,
    /// What it has, with the ids there.
    pub reused: BTreeMap<DescriptorId, DescriptorId>,
}

struct Graph<'a> {
    restore: &'a Restore<'a>,
    needs: BTreeMap<DescriptorId, Vec<(DescriptorId, Tie)>>,
    /// Has only what is reused.
    ids: IdMap,
    /// Why an object can neither be reused nor restored.
    obstacles: BTreeMap<DescriptorId, Error>,
    /// How a reused object differs from the backup's.
    differences: BTreeMap<DescriptorId, Error>,
}

impl Dependencies {
    pub fn find(
        restore: &Restore<'_>,
        void: DescriptorId,
        warnings: &mut Vec<Error>,
    ) -> Result<Dependencies, Failure> {
        let ids = IdMap { restored: BTreeMap::new(), reused: BTreeMap::new(), void };
        let (obstacles, differences) = (BTreeMap::new(), BTreeMap::new());
        let mut graph = Graph { restore, needs: needs(restore), ids, obstacles, differences };
        graph.find_in_cluster();
        graph.compare();
        graph.spread();
        for id in &restore.selection.objects {
            if let Some(error) = graph.obstacles.get(id).cloned().or_else(|| graph.other_locale(*id)) {
                return Err(Failure::of(restore, *id, error));
            }
        }
        Ok(Dependencies { missing: graph.missing(warnings), reused: graph.ids.reused })
    }
}

/// All that can be reached from the selection. Of another table only the row type matters.
fn needs(restore: &Restore<'_>) -> BTreeMap<DescriptorId, Vec<(DescriptorId, Tie)>> {
    let (backup, selected) = (restore.backup(), &restore.selection.objects);
    let (mut all, mut pending) = (BTreeMap::new(), selected.iter().copied().collect::<Vec<_>>());
    while let Some(id) = pending.pop() {
        if all.contains_key(&id) {
            continue;
        }
        let mut needs = backup.needs(id);
        match backup.get(id) {
            Some(Descriptor::Table(_)) if !selected.contains(&id) => {
                needs
                    .retain(|(other, tie)| *tie == Tie::Definition && backup.routine_by_id(*other).is_none());
            }
            Some(Descriptor::Database(_)) => {
                needs.extend(backup.schema(id, "public").map(|it| (it.id, Tie::Word)))
            }
            _ => {}
        }
        pending.extend(needs.iter().map(|(other, _)| *other));
        all.insert(id, needs);
    }
    all
}

impl Graph<'_> {
    fn find_in_cluster(&mut self) {
        let (restore, backup) = (self.restore, self.restore.backup());
        let mut others: Vec<DescriptorId> =
            self.needs.keys().copied().filter(|id| !restore.selection.objects.contains(id)).collect();
        // A routine is found by the types of its inputs.
        others.sort_by_key(|id| {
            matches!(backup.get(*id), Some(Descriptor::Routine(_) | Descriptor::Auxiliary(_)))
        });
        for id in others {
            let Some(old) = backup.get(id) else { continue };
            match self.namesake(old) {
                Ok(Some(live)) => {
                    self.ids.reused.insert(id, live);
                    let arrays = backup.type_by_id(id).zip(restore.live.type_by_id(live));
                    self.ids.reused.extend(arrays.map(|(old, live)| (old.array_id, live.array_id)));
                }
                Ok(None) => {}
                Err(error) => drop(self.obstacles.insert(id, error)),
            }
        }
    }

    /// The object of the cluster that has the name and the kind of this one.
    fn namesake(&self, old: &Descriptor) -> Result<Option<DescriptorId>, Error> {
        let (restore, live) = (self.restore, self.restore.live);
        let id = old.ids().first().copied().unwrap_or(self.ids.void);
        let what = || describe(restore.backup(), id);
        let database = restore.live_database(old.database().unwrap_or(id)).map(|database| database.id);
        let schema = old.schema().and_then(|schema| restore.live_schema(database?, schema));
        let taken = || {
            let message = format!("{} is needed, but its name means something else in this cluster", what());
            Err(Error::new(sqlstate::DUPLICATE_OBJECT, message).hint(ELSEWHERE_HINT))
        };
        Ok(match (old, schema) {
            (Descriptor::Database(_), _) => database,
            (Descriptor::Schema(_), _) => database.and_then(|database| restore.live_schema(database, id)),
            (Descriptor::Extension(old), _) => {
                database.and_then(|it| Some(live.extension(it, &old.name)?.id))
            }
            (Descriptor::Table(old), _) => {
                let found = schema.and_then(|schema| live.table(schema, &old.name)).ok_or_else(|| {
                    let target = restore.selection.databases.get(&old.database).map_or("", String::as_str);
                    Error::new(sqlstate::UNDEFINED_TABLE, format!("{} is needed, but does not exist", what()))
                        .detail(format!("It is looked up in database \"{target}\"."))
                        .hint("Name it in RESTORE TABLE too, or create it.")
                });
                Some(found?.id)
            }
            (Descriptor::Collation(old), Some(schema)) => live.collation(schema, &old.name).map(|it| it.id),
            (Descriptor::Auxiliary(old), Some(_)) => {
                live.auxiliary_like(&self.ids.auxiliary(old)).map(|it| it.id)
            }
            (Descriptor::Sequence(old), Some(schema)) => match live.relation(schema, &old.name) {
                Some(Relation::Sequence(id)) => Some(id),
                Some(_) => return taken(),
                None => None,
            },
            (Descriptor::Type(old), Some(schema)) => match live.user_type(schema, &old.name) {
                Some(own) if discriminant(&own.kind) == discriminant(&old.kind) => Some(own.id),
                None if live.table(schema, &old.name).is_none() => None,
                _ => return taken(),
            },
            (Descriptor::Routine(old), Some(schema)) => {
                let inputs: Vec<u32> =
                    old.inputs().map(|param| self.ids.routine_type(param.ty).oid()).collect();
                let mut overloads = live.routines_named(schema, &old.name).into_iter();
                let own = overloads.find(|it| {
                    Some(it.database) == database
                        && it.inputs().map(|param| param.ty.oid()).eq(inputs.iter().copied())
                });
                let result = (old.kind, old.set, self.ids.routine_type(old.returns).oid());
                match own {
                    Some(own) if (own.kind, own.set, own.returns.oid()) != result => return taken(),
                    own => own.map(|own| own.id),
                }
            }
            _ => None,
        })
    }

    fn compare(&mut self) {
        let (backup, live) = (self.restore.backup(), self.restore.live);
        for (id, own) in &self.ids.reused {
            let difference =
                backup.get(*id).zip(live.get(*own)).and_then(|(old, own)| self.difference(old, own));
            if let Some(detail) = difference {
                let message = format!("{} differs from the one in the backup", describe(live, *own));
                let error =
                    Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(detail).hint(ELSEWHERE_HINT);
                self.differences.insert(*id, error);
            }
        }
    }

    fn difference(&self, old: &Descriptor, own: &Descriptor) -> Option<String> {
        let ids = &self.ids;
        let unless = |is_same: bool, detail: &str| (!is_same).then(|| detail.to_owned());
        match (old, own) {
            (Descriptor::Collation(old), Descriptor::Collation(own)) => {
                unless(old.definition == own.definition, "It has another locale or other options.")
            }
            (Descriptor::Auxiliary(old), Descriptor::Auxiliary(own)) => {
                unless(ids.auxiliary(old).definition == own.definition, "It has another definition.")
            }
            (Descriptor::Routine(old), Descriptor::Routine(own)) => {
                unless(computes_the_same(old, own, ids), "It has another body or other options.")
            }
            (Descriptor::Table(old), Descriptor::Table(own)) => {
                let fields = |table: &TableDescriptor, ty: &dyn Fn(ColumnType) -> ColumnType| -> Vec<_> {
                    table
                        .columns
                        .iter()
                        .filter(|it| !it.hidden)
                        .map(|it| (it.id, it.name.clone(), ty(it.ty)))
                        .collect()
                };
                let is_same = fields(old, &|ty| ids.column_type(ty)) == fields(own, &|ty| ty);
                unless(is_same, "Rows have its row type, and it has other columns.")
            }
            (Descriptor::Type(old), Descriptor::Type(own)) => match (&old.kind, &own.kind) {
                (TypeKind::Composite(old), TypeKind::Composite(own)) => {
                    let fields = old.fields.iter().map(|it| (it.id, &it.name, ids.column_type(it.ty)));
                    unless(
                        fields.eq(own.fields.iter().map(|it| (it.id, &it.name, it.ty))),
                        "It has other fields.",
                    )
                }
                (TypeKind::Range(old), TypeKind::Range(own)) => {
                    let parts = (old.subtype, old.is_multirange, ids.id(old.partner));
                    unless(
                        parts == (own.subtype, own.is_multirange, own.partner),
                        "It has another subtype or partner.",
                    )
                    .or_else(|| {
                        let [was, is] = [old, own].map(|range| range.collation.map(|it| it.rules().tag()));
                        unless(was == is, "It has another collation.")
                    })
                }
                (TypeKind::Domain(old), TypeKind::Domain(own)) => {
                    let held: Vec<String> =
                        old.checks.iter().filter(|it| !it.not_valid).map(|it| ids.text(&it.expr)).collect();
                    let added = own.checks.iter().find(|it| !it.not_valid && !held.contains(&it.expr));
                    unless(ids.column_type(old.base) == own.base, "It has another base type.")
                        .or_else(|| {
                            unless(old.not_null || !own.not_null, "The rows may violate its NOT NULL.")
                        })
                        .or_else(|| Some(format!("The rows may violate its constraint \"{}\".", added?.name)))
                }
                _ => {
                    let ranks: BTreeSet<_> = own.labels.iter().map(|it| (it.rank, &it.name)).collect();
                    let lost = old.labels.iter().find(|it| !ranks.contains(&(it.rank, &it.name)))?;
                    Some(format!(
                        "Its value \"{}\" is missing, or was not declared in the same place.",
                        lost.name
                    ))
                }
            },
            _ => None,
        }
    }

    /// Passes obstacles and differences on to the objects that need theirs.
    fn spread(&mut self) {
        let mut has_grown = true;
        while std::mem::take(&mut has_grown) {
            for (id, needs) in &self.needs {
                let is_reused = self.ids.reused.contains_key(id);
                let cause = needs.iter().find_map(|(other, tie)| {
                    let obstacle = self.obstacles.get(other).filter(|_| !is_reused && *tie != Tie::Word);
                    obstacle.or(self.differences.get(other).filter(|_| *tie == Tie::Definition))
                });
                let Some(cause) = cause.cloned() else { continue };
                let known = if is_reused { &mut self.differences } else { &mut self.obstacles };
                has_grown |= !known.contains_key(id);
                known.entry(*id).or_insert(cause);
            }
        }
    }

    /// Index entries and constraints on text follow the locale of their database.
    fn other_locale(&self, id: DescriptorId) -> Option<Error> {
        let backup = self.restore.backup();
        let table = backup.table_by_id(id).filter(|table| table.kind == RelationKind::Table)?;
        let (old, own) =
            (backup.database_by_id(table.database)?, self.restore.live_database(table.database)?);
        let rules = |database: &DatabaseDescriptor| database.collation.map(|it| it.rules().tag().to_owned());
        let has_text =
            |ty: ColumnType| ty.collation.is_none() && (ty.ty.is_collatable() || ty.ty.innermost().is_row());
        (rules(old) != rules(own) && table.columns.iter().any(|column| has_text(column.ty))).then(|| {
            let message = format!("database \"{}\" has another locale than the one in the backup", own.name);
            Error::new(sqlstate::COLLATION_MISMATCH, message)
                .hint("Restore into a database with the same locale.")
        })
    }

    /// What the selection reaches without passing through an object of the cluster.
    fn missing(&self, warnings: &mut Vec<Error>) -> BTreeSet<DescriptorId> {
        let (restore, backup) = (self.restore, self.restore.backup());
        let (mut seen, mut missing) = (restore.selection.objects.clone(), BTreeSet::new());
        let mut pending: Vec<DescriptorId> = seen.iter().copied().collect();
        while let Some(id) = pending.pop() {
            let is_routine = backup.routine_by_id(id).is_some();
            for (other, tie) in self.needs.get(&id).into_iter().flatten() {
                let is_skipped = restore.options.skip_missing_sequences
                    && *tie == Tie::Existence
                    && backup.table_by_id(id).is_some()
                    && backup.sequence_by_id(*other).is_some();
                if self.obstacles.contains_key(other) {
                    // The queries of views and policies are bound later, which tells whether the word means it.
                    let (routine, other) = (describe(backup, id), describe(backup, *other));
                    warnings.extend(
                        is_routine
                            .then(|| warning(format!("{routine} may need {other}, which is not restored"))),
                    );
                } else if is_skipped || !seen.insert(*other) {
                    continue;
                } else if let Some(own) = self.ids.reused.get(other) {
                    if self.differences.contains_key(other) && backup.routine_by_id(*other).is_some() {
                        let what = describe(restore.live, *own);
                        warnings.push(warning(format!(
                            "{what} differs from the one in the backup, and stays as it is"
                        )));
                    }
                } else {
                    missing.insert(*other);
                    pending.push(*other);
                }
            }
        }
        missing
    }
}

pub(super) const ELSEWHERE_HINT: &str = "Restore into an empty database: WITH into_db = '…'.";
