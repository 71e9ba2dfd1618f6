//! [`Names`]: the names of the relations of RESTORE TABLE.
//!
//! The name of a relation that the statement names must be free. A partition, an index or a sequence keeps its name if
//! that is free. Otherwise `t_pkey` becomes `t2_pkey` for `t AS t2`, and `t_pkey1` without AS.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::backup::with_members;
use catalog::{Descriptor, DescriptorId, FIRST_USER_ID};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use sql_eval::deparse::quote_name;

use super::id_map::IdMap;
use super::{Restore, Restored, warning};

/// The maximum length of a name in bytes.
pub(super) const NAME_MAX: usize = 63;

/// The schemas and names of relations, by their ids in the backup.
#[derive(Default)]
pub(super) struct Names {
    given: BTreeMap<DescriptorId, (DescriptorId, String)>,
    /// The tables, views and sequences that get another name or schema, as SQL with the schema.
    pub renamed: BTreeMap<DescriptorId, String>,
    /// The relations that are restored beside their original.
    pub copies: BTreeSet<DescriptorId>,
}

/// A relation of the backup.
struct Member<'a> {
    id: DescriptorId,
    database: DescriptorId,
    schema: DescriptorId,
    name: &'a str,
    /// The relation whose name its own name probably begins with.
    leader: DescriptorId,
    is_index: bool,
}

impl Names {
    /// `missing`: the objects that are restored because they are needed. Their names are free.
    pub fn choose(
        restore: &Restore<'_>,
        missing: &BTreeSet<DescriptorId>,
        ids: &IdMap,
        warnings: &mut Vec<Error>,
    ) -> Result<Names> {
        let (backup, live, named) = (restore.backup(), restore.live, &restore.selection.named);
        let (mut names, mut roots) = (Names::default(), BTreeMap::new());
        for root in named.iter().filter(|(_, new)| new.is_some()).map(|(id, _)| *id) {
            // An inner relation with a name of its own goes before the outer one.
            let members = with_members(backup, &[root]);
            for member in &members {
                let known = roots.entry(*member).or_insert((members.len(), root));
                *known = (*known).min((members.len(), root));
            }
        }
        let members = members(restore, &|id| roots.get(&id).map_or(id, |(_, root)| *root));
        let name_of = |id: DescriptorId| backup.object(id).map_or("", |object| object.name);
        let home =
            |id: &DescriptorId| Some((ids.object(backup.get(*id)?.schema()?), name_of(*id).to_owned()));
        let is_relation = |id: &&DescriptorId| {
            matches!(backup.get(**id), Some(Descriptor::Sequence(_) | Descriptor::Type(_)))
        };
        let mut taken: BTreeSet<(DescriptorId, String)> =
            missing.iter().filter(is_relation).filter_map(home).collect();
        let mut take = |schema: DescriptorId, name: &str| {
            live.relation(schema, name).is_none()
                && live.user_type(schema, name).is_none()
                && taken.insert((schema, name.to_owned()))
        };
        let mut schemas: BTreeMap<DescriptorId, (DescriptorId, String)> = BTreeMap::new();
        let mut refused = Vec::new();
        for member in &members {
            let new = named.get(&member.id).and_then(Option::as_ref);
            let shares_schema = backup.get(member.leader).and_then(Descriptor::schema) == Some(member.schema);
            let schema = match (new.and_then(|new| new.schema.as_ref()), schemas.get(&member.leader)) {
                (Some(name), _) => (new_schema(restore, member.database, name)?, name.clone()),
                (None, Some(schema)) if shares_schema && new.is_none() => schema.clone(),
                _ => (
                    ids.object(member.schema),
                    backup.schema_by_id(member.schema).map(|it| it.name.clone()).unwrap_or_default(),
                ),
            };
            let name = new.map_or(member.name, |new| new.name.as_str());
            if take(schema.0, name) {
                names.given.insert(member.id, (schema.0, name.to_owned()));
            } else if named.contains_key(&member.id) {
                return Err(Error::new(
                    sqlstate::DUPLICATE_TABLE,
                    format!("relation \"{name}\" already exists"),
                )
                .hint("Drop it, or restore beside it: RESTORE TABLE name AS new_name."));
            } else {
                refused.push((member, schema.0));
            }
            schemas.insert(member.id, schema);
        }
        for (member, schema) in refused {
            let old = name_of(member.leader);
            let new = names.given.get(&member.leader).map_or(old, |(_, name)| name.as_str());
            let stem = match member.name.strip_prefix(old).filter(|rest| rest.starts_with('_')) {
                Some(rest) => format!("{new}{rest}"),
                None if new == old => member.name.to_owned(),
                None => format!("{new}_{}", member.name),
            };
            let is_expected = new != old;
            let name = (0..)
                .map(|number| numbered(&stem, number))
                .find(|name| take(schema, name))
                .unwrap_or_default();
            let message =
                || format!("relation \"{}\" already exists, and is restored as \"{name}\"", member.name);
            warnings.extend((!is_expected).then(|| warning(message())));
            names.given.insert(member.id, (schema, name));
        }
        for member in members.iter().filter(|member| !member.is_index) {
            let (Some((schema, name)), Some((_, shown))) =
                (names.given.get(&member.id), schemas.get(&member.id))
            else {
                continue;
            };
            if (*schema, name.as_str()) != (ids.object(member.schema), member.name) {
                names.renamed.insert(member.id, format!("{}.{}", quote_name(shown), quote_name(name)));
            }
            if roots
                .get(&member.id)
                .is_some_and(|(_, root)| restore.live_table(member.database, *root).is_some())
            {
                names.copies.insert(member.id);
            }
        }
        Ok(names)
    }

    /// Gives the descriptors their names. A statistics object whose name is taken gets a number after it.
    pub fn apply(&self, restore: &Restore<'_>, restored: &mut Restored) {
        let mut statistics = BTreeSet::new();
        for (id, descriptor) in restored {
            if let Descriptor::Auxiliary(object) = descriptor
                && object.statistics().is_some()
            {
                let object = Arc::make_mut(object);
                let stem = object.name.clone();
                for number in 0.. {
                    object.name = numbered(&stem, number);
                    if restore.live.auxiliary_like(object).is_none()
                        && statistics.insert((object.schema, object.name.clone()))
                    {
                        break;
                    }
                }
            }
            let Some((schema, name)) = self.given.get(id).cloned() else { continue };
            match (descriptor, restore.backup().table_by_id(*id)) {
                (Descriptor::Sequence(sequence), _) => {
                    let sequence = Arc::make_mut(sequence);
                    (sequence.schema, sequence.name) = (schema, name);
                }
                (Descriptor::Table(table), Some(old)) => {
                    let table = Arc::make_mut(table);
                    (table.schema, table.name) = (schema, name);
                    for (index, old) in table.indexes.iter_mut().zip(&old.indexes) {
                        index.name = self.given.get(&old.oid).map_or(&old.name, |(_, name)| name).clone();
                    }
                }
                _ => {}
            }
        }
    }
}

/// The selected relations and their indexes, each after its leader. Those that the statement names come first.
fn members<'a>(restore: &Restore<'a>, root_of: &dyn Fn(DescriptorId) -> DescriptorId) -> Vec<Member<'a>> {
    let mut members = Vec::new();
    for &id in &restore.selection.objects {
        match restore.backup().get(id) {
            Some(Descriptor::Table(table)) => {
                let (database, schema) = (table.database, table.schema);
                members.push((
                    1,
                    Member { id, database, schema, name: &table.name, leader: root_of(id), is_index: false },
                ));
                for index in table.indexes.iter().filter(|index| !index.name.is_empty()) {
                    members.push((
                        2,
                        Member {
                            id: index.oid,
                            database,
                            schema,
                            name: &index.name,
                            leader: id,
                            is_index: true,
                        },
                    ));
                }
            }
            Some(Descriptor::Sequence(it)) => {
                let owner = it
                    .owned_by
                    .map(|(table, _)| table)
                    .filter(|table| restore.selection.objects.contains(table));
                let leader = owner.unwrap_or_else(|| root_of(id));
                members.push((
                    2,
                    Member {
                        id,
                        database: it.database,
                        schema: it.schema,
                        name: &it.name,
                        leader,
                        is_index: false,
                    },
                ));
            }
            _ => {}
        }
    }
    members.sort_by_key(
        |(rank, member)| if restore.selection.named.contains_key(&member.id) { 0 } else { *rank },
    );
    members.into_iter().map(|(_, member)| member).collect()
}

fn new_schema(restore: &Restore<'_>, database: DescriptorId, name: &str) -> Result<DescriptorId> {
    let schema = restore.live_database(database).and_then(|database| restore.live.schema(database.id, name));
    let schema = schema.ok_or_else(|| {
        Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
    })?;
    if schema.temporary.is_some() || (schema.id.0 < FIRST_USER_ID && schema.database.0 == 0) {
        return Err(denied(format!("cannot restore into schema \"{name}\"")));
    }
    Ok(schema.id)
}

/// A name with a number after it, unless that is 0. The name is cut if both do not fit.
fn numbered(name: &str, number: u64) -> String {
    let suffix = if number == 0 { String::new() } else { number.to_string() };
    format!("{}{suffix}", &name[..name.floor_char_boundary(NAME_MAX - suffix.len())])
}
