//! Functions on the sizes of relations and databases: the bytes of one replica before compression, with old versions.

use catalog::access::Privileges;
use catalog::{DescriptorId, encoding, system};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use system_views::TABLESPACES;

use super::definition::{Call, SessionFunction, function};
use crate::transaction::statement::Measurement;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("pg_database_size", pg_database_size),
    function("pg_indexes_size", |call| size(call, Parts::Indexes)),
    function("pg_relation_size", pg_relation_size),
    function("pg_table_size", |call| size(call, Parts::Own)),
    function("pg_tablespace_size", pg_tablespace_size),
    function("pg_total_relation_size", |call| size(call, Parts::Both)),
];

/// What is counted of a relation.
#[derive(Clone, Copy)]
enum Parts {
    Nothing,
    Own,
    Indexes,
    Both,
}

fn int8(bytes: u64) -> Datum {
    Datum::Int8(i64::try_from(bytes).unwrap_or(i64::MAX))
}

fn pg_relation_size(call: &Call<'_>) -> Result<Datum> {
    match call.args.get(1).and_then(Datum::as_str) {
        None | Some("main") => size(call, Parts::Own),
        Some("fsm" | "vm" | "init") => size(call, Parts::Nothing),
        Some(_) => Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, "invalid fork name")
            .hint("Valid fork names are \"main\", \"fsm\", \"vm\", and \"init\".")),
    }
}

fn size(call: &Call<'_>, parts: Parts) -> Result<Datum> {
    let (catalog, id) = (&call.session.catalog.snapshot, call.oid(0));
    let table = catalog.table_by_id(id);
    if table.is_none() && catalog.index_by_oid(id).is_none() && catalog.sequence_by_id(id).is_none() {
        return Ok(Datum::Null);
    }
    call.session.measured(Measurement::RelationSize(id), |known| {
        let of = |id: DescriptorId| known.sizes.get(&id).copied().unwrap_or(0);
        let indexes: u64 =
            table.iter().flat_map(|table| &table.indexes).skip(1).map(|index| of(index.oid)).sum();
        int8(match parts {
            Parts::Nothing => 0,
            Parts::Own => of(id),
            Parts::Indexes => indexes,
            Parts::Both => of(id) + indexes,
        })
    })
}

/// The relations, and the definitions of the database, its schemas and its tables. So no database has the size 0, by
/// which tools divide.
fn database_bytes(call: &Call<'_>, id: DescriptorId) -> Result<u64> {
    let measurement = Measurement::DatabaseSize(id);
    let rows =
        call.session.measured(measurement, |known| known.database_sizes.get(&id).copied().unwrap_or(0))?;
    let catalog = &call.session.catalog.snapshot;
    let schemas = catalog.schemas(id).map(|schema| schema.id);
    let definitions = schemas.chain(catalog.tables(id).map(|table| table.id)).chain([id]);
    definitions
        .filter_map(|id| catalog.get(id))
        .try_fold(rows, |sum, descriptor| Ok(sum + encoding::encode(descriptor)?.len() as u64))
}

fn pg_database_size(call: &Call<'_>) -> Result<Datum> {
    let (catalog, rights) = (&call.session.catalog.snapshot, &call.session.rights);
    let found = match call.args()? {
        [Datum::Text(name)] => Some(catalog.database(name).ok_or_else(|| {
            Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
        })?),
        [_] => catalog.database_by_id(call.oid(0)),
    };
    let Some(database) = found else { return Ok(Datum::Null) };
    if !rights.user.has_role(system::READ_ALL_STATS) {
        rights.require(database.id, Privileges::CONNECT)?;
    }
    database_bytes(call, database.id).map(int8)
}

/// All relations are in the first tablespace.
fn pg_tablespace_size(call: &Call<'_>) -> Result<Datum> {
    let found = match call.args()? {
        [Datum::Text(_)] => {
            let name = call.text(0);
            Some(TABLESPACES.iter().position(|(_, known)| *known == name).ok_or_else(|| {
                Error::new(sqlstate::UNDEFINED_OBJECT, format!("tablespace \"{name}\" does not exist"))
            })?)
        }
        [_] => TABLESPACES.iter().position(|(id, _)| *id == call.oid(0).0),
    };
    match found {
        None => Ok(Datum::Null),
        Some(0) => {
            let each = call.session.catalog.snapshot.databases().map(|it| database_bytes(call, it.id));
            each.sum::<Result<u64>>().map(int8)
        }
        Some(_) => Ok(int8(0)),
    }
}
