//! What the names in BACKUP and RESTORE mean in a session.

use base::Timestamp;
use catalog::backup::{Scope, TableName};
use catalog::names::split_identifiers;
use catalog::{CatalogView as _, SessionCatalog, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::services::restore_options::{Options, Request, TableRequest};
use exec_state::transaction::{ReadsAt, StatementSession, Tx};
use sql::statement::{TableTarget, Targets};

fn search_path(session: &StatementSession) -> String {
    session.shared.change_settings(|settings| settings.get("search_path")).unwrap_or_default()
}

/// The objects of a backup. They must exist now, or at `as_of`.
pub(in crate::session) async fn scope(
    session: &StatementSession,
    targets: &Targets,
    as_of: Option<Timestamp>,
) -> Result<Scope> {
    let present = &session.catalog;
    let catalog = match as_of.filter(|_| *targets != Targets::Cluster) {
        Some(at) => {
            let node = &session.node;
            let past = Tx::begin(&node.catalog, &node.memory, None, ReadsAt::AsOf(at)).await?.catalog.clone();
            SessionCatalog::new(
                past,
                present.database,
                &session.user,
                &search_path(session),
                present.temporary,
            )
        }
        None => present.clone(),
    };
    // Sorted, so that an increment has the scope of its full backup in whatever order it names the objects.
    let scope = match targets {
        Targets::Cluster => return Ok(Scope::Cluster),
        Targets::Databases(names) => {
            let mut names = names.clone();
            names.sort();
            names.dedup();
            Scope::Databases(names)
        }
        Targets::Tables(tables) => {
            let mut names =
                tables.iter().map(|table| table_name(&catalog, &table.name)).collect::<Result<Vec<_>>>()?;
            names.sort_by_cached_key(ToString::to_string);
            names.dedup();
            Scope::Tables(names)
        }
    };
    scope.contents(&catalog.snapshot).missing.into_iter().next().map_or(Ok(scope), Err)
}

/// Unlike in a query, a name may be that of another database: `d.s.t`, or `d.t` if there is no schema `d`.
fn table_name(catalog: &SessionCatalog, parts: &[String]) -> Result<TableName> {
    let snapshot = &catalog.snapshot;
    let in_database =
        |database: &str, schema: &str| snapshot.schema(snapshot.database(database)?.id, schema).cloned();
    let (schemas, name) = match parts {
        [name] => (catalog.path.to_vec(), name),
        [first, name] => {
            (Vec::from_iter(catalog.schema(first).or_else(|| in_database(first, "public"))), name)
        }
        [database, schema, name] => (Vec::from_iter(in_database(database, schema)), name),
        _ => return Err(Error::internal("a name has more than three parts")),
    };
    let has_it = |schema: catalog::DescriptorId| {
        snapshot.relation(schema, name).is_some() || snapshot.table(schema, name).is_some()
    };
    let missing =
        || Error::new(sqlstate::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", parts.join(".")));
    let schema = schemas.iter().find(|schema| has_it(schema.id)).ok_or_else(missing)?;
    let refuse = |what: &str| {
        Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("cannot back up {what} \"{name}\"")))
    };
    if schema.temporary.is_some() {
        return refuse("temporary relation");
    }
    if [system::PG_CATALOG, system::INFORMATION_SCHEMA].contains(&schema.id) {
        return refuse("system catalog");
    }
    let database = snapshot.database_by_id(schema.database).ok_or_else(missing)?;
    Ok(TableName { database: database.name.clone(), schema: schema.name.clone(), name: name.clone() })
}

/// The names of a restore stay as they are written: they mean objects of the backup. `database` is the option
/// `new_db_name` or `into_db`.
pub(in crate::session) fn restore_options(
    session: &StatementSession,
    targets: &Targets,
    database: Option<String>,
    flags: &[&str],
) -> Options {
    let table =
        |table: &TableTarget| TableRequest { name: table.name.clone(), new_name: table.new_name.clone() };
    let request = match targets {
        Targets::Cluster => Request::Cluster,
        Targets::Databases(names) => Request::Databases { names: names.clone(), new_name: database },
        Targets::Tables(tables) => {
            Request::Tables { tables: tables.iter().map(table).collect(), into_database: database }
        }
    };
    Options {
        request,
        database: session.shared.database_name.clone(),
        search_path: split_identifiers(&search_path(session)),
        role: session.user.clone(),
        skip_missing_foreign_keys: flags.contains(&"skip_missing_foreign_keys"),
        skip_missing_sequences: flags.contains(&"skip_missing_sequences"),
        skip_missing_views: flags.contains(&"skip_missing_views"),
    }
}
