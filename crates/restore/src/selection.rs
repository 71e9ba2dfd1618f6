//! [`Selection`]: what a statement names in a backup. It does not depend on the cluster.

use std::collections::{BTreeMap, BTreeSet};

use catalog::backup::{Part, PartKind, Scope, TableName, is_system_object, with_members};
use catalog::{Descriptor, DescriptorId, RelationKind, Snapshot, keys};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::{Options, Request, Source, TableRequest, describe};

/// The objects of a backup that are restored whatever the cluster has.
#[derive(Clone, Default)]
pub(super) struct Selection {
    /// Without what is [attached](Snapshot::attached) to them.
    pub objects: BTreeSet<DescriptorId>,
    /// The relations that RESTORE TABLE names, with their names after AS.
    pub named: BTreeMap<DescriptorId, Option<NewName>>,
    /// For each database of the objects, the name of the database that they go to.
    pub databases: BTreeMap<DescriptorId, String>,
    /// Their rows, index entries and large objects.
    pub parts: Vec<Part>,
}

/// The name after AS.
#[derive(Clone)]
pub(super) struct NewName {
    /// `None`: the schema that it had.
    pub schema: Option<String>,
    pub name: String,
}

impl Selection {
    pub fn new(source: &Source, options: &Options) -> Result<Selection> {
        let contents = source.scope.contents(&source.catalog);
        let mut selection = match &options.request {
            Request::Cluster => cluster(source, &contents.descriptors)?,
            Request::Databases { names, new_name } => databases(source, names, new_name.as_ref())?,
            Request::Copy(copy) => {
                let template = source.catalog.database_by_id(DescriptorId(copy.template));
                let template = template.ok_or_else(|| super::damaged("the template"))?;
                databases(source, std::slice::from_ref(&template.name), Some(&copy.name))?
            }
            Request::Tables { tables, into_database } => {
                relations(&source.catalog, options, tables, into_database.as_ref())?
            }
        };
        let is_cluster = matches!(options.request, Request::Cluster);
        if !is_cluster && selection.databases.values().any(|name| name == "template0") {
            let message = "cannot restore into database \"template0\"";
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .detail("It accepts no connections, and must stay empty."));
        }
        let parts: BTreeMap<_, _> = contents.parts.iter().map(|part| (&part.span, part)).collect();
        let mut storages = BTreeSet::new();
        for id in &selection.objects {
            let (storage, spans) = match source.catalog.get(*id) {
                Some(Descriptor::Database(it)) => {
                    (it.large_objects, vec![keys::storage_span(it.large_objects)])
                }
                Some(Descriptor::Table(it)) if it.kind == RelationKind::Table => {
                    let spans = it.stored_indexes().flat_map(|index| it.index_spans(index).to_vec());
                    (it.storage_id, spans.collect())
                }
                _ => continue,
            };
            let what = || describe(&source.catalog, *id);
            if spans.is_empty() || !storages.insert(storage) {
                return Err(super::damaged(&what()));
            }
            for span in spans {
                let part =
                    parts.get(&span).filter(|part| part.kind != PartKind::System).ok_or_else(|| {
                        let message =
                            format!("the backup has only the definition of {}, and not its data", what());
                        Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint(LISTING_HINT)
                    })?;
                selection.parts.push((*part).clone());
            }
        }
        selection.parts.sort_by(|a, b| a.span.cmp(&b.span));
        selection.parts.dedup();
        Ok(selection)
    }
}

const LISTING_HINT: &str =
    "SHOW BACKUP lists what a backup has. AS OF SYSTEM TIME chooses an earlier moment.";

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

fn cluster(source: &Source, descriptors: &BTreeSet<DescriptorId>) -> Result<Selection> {
    let catalog = &source.catalog;
    if source.scope != Scope::Cluster {
        return Err(Error::new(
            sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "the backup is not one of a whole cluster",
        )
        .hint("Name its databases or tables: RESTORE DATABASE, RESTORE TABLE."));
    }
    // What is attached to a built-in object has no descriptor to come with.
    let stands_alone = |id: &DescriptorId| {
        let of = catalog.get(*id).and_then(Descriptor::attached_to);
        of.is_none_or(|of| is_system_object(of) && catalog.get(of).is_none())
    };
    Ok(Selection {
        objects: descriptors.iter().copied().filter(stands_alone).collect(),
        databases: catalog.databases().map(|database| (database.id, database.name.clone())).collect(),
        ..Selection::default()
    })
}

fn databases(source: &Source, names: &[String], new_name: Option<&String>) -> Result<Selection> {
    let (catalog, mut selection) = (&source.catalog, Selection::default());
    for name in names {
        let database = catalog.database(name).ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" is not in the backup"))
                .hint(LISTING_HINT)
        })?;
        if matches!(source.scope, Scope::Tables(_)) {
            let message = format!("the backup has only some tables of database \"{name}\"");
            return Err(
                Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint("Use RESTORE TABLE.")
            );
        }
        selection.databases.insert(database.id, new_name.unwrap_or(name).clone());
    }
    if new_name.is_some() && selection.databases.len() > 1 {
        return Err(invalid("new_db_name needs a single database"));
    }
    if new_name
        .is_some_and(|name| name.is_empty() || name.len() > super::names::NAME_MAX || name.contains('\0'))
    {
        return Err(Error::new(sqlstate::INVALID_NAME, "new_db_name must have 1 to 63 bytes"));
    }
    selection.objects = Scope::Databases(names.to_vec()).contents(catalog).descriptors;
    let is_object = |it: &Descriptor| it.attached_to().is_none() && !matches!(it, Descriptor::Role(_));
    selection.objects.retain(|id| catalog.get(*id).is_some_and(is_object));
    Ok(selection)
}

fn relations(
    catalog: &Snapshot,
    options: &Options,
    tables: &[TableRequest],
    into: Option<&String>,
) -> Result<Selection> {
    let mut selection = Selection::default();
    for TableRequest { name, new_name } in tables {
        let (id, full) = find(catalog, options, name)?;
        let (database, schema, new_name) = match new_name.as_deref() {
            None => (None, None, None),
            Some([name]) => (None, None, Some(name)),
            Some([schema, name]) => (None, Some(schema), Some(name)),
            Some([database, schema, name]) => (Some(database), Some(schema), Some(name)),
            Some(parts) => return Err(improper(parts)),
        };
        let target = into.or(database).unwrap_or(&full.database);
        let from = catalog.get(id).and_then(Descriptor::database).unwrap_or(id);
        let common = selection.databases.entry(from).or_insert_with(|| target.clone());
        if common != target || database.is_some_and(|database| database != target) {
            return Err(invalid("the tables of one database must be restored into one database"));
        }
        let schema = schema.filter(|schema| **schema != full.schema).cloned();
        if selection.named.insert(id, new_name.map(|name| NewName { schema, name: name.clone() })).is_some() {
            return Err(Error::new(sqlstate::DUPLICATE_TABLE, format!("relation {full} is named twice")));
        }
    }
    selection.objects = with_members(catalog, &selection.named.keys().copied().collect::<Vec<_>>());
    Ok(selection)
}

fn improper(parts: &[String]) -> Error {
    let message = format!("improper qualified name (too many dotted names): {}", parts.join("."));
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

/// Finds a name as the session would, if the backup were its catalog. `a.b` can also be `b` in the database `a`.
fn find(catalog: &Snapshot, options: &Options, parts: &[String]) -> Result<(DescriptorId, TableName)> {
    let full = |database: &str, schema: &str, name: &str| TableName {
        database: database.to_owned(),
        schema: schema.to_owned(),
        name: name.to_owned(),
    };
    let by_path = |database: &str, name: &str| -> Vec<TableName> {
        let schemas = options.search_path.iter().map(|it| if it == "$user" { &options.role } else { it });
        schemas.map(|schema| full(database, schema, name)).collect()
    };
    let (name, candidates) = match parts {
        [name] => (name, by_path(&options.database, name)),
        [first, name] => (name, [vec![full(&options.database, first, name)], by_path(first, name)].concat()),
        [database, schema, name] => (name, vec![full(database, schema, name)]),
        _ => return Err(improper(parts)),
    };
    candidates.into_iter().find_map(|full| Some((full.find(catalog)?, full))).ok_or_else(|| {
        let error = Error::new(
            sqlstate::UNDEFINED_TABLE,
            format!("relation \"{}\" is not in the backup", parts.join(".")),
        );
        let is_namesake = |it: &Descriptor| matches!(it, Descriptor::Table(table) if table.name == *name);
        let namesake = catalog.descriptors().find(|(_, it)| is_namesake(it));
        match namesake.and_then(|(id, _)| TableName::of(catalog, id)) {
            Some(other) => error.hint(format!("The backup has {other}.")),
            None => error.hint(LISTING_HINT),
        }
    })
}
