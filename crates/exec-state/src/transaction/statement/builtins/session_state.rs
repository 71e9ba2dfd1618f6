//! Functions on what a session has set up: its seed, its channels, its settings and its prepared statements.

use catalog::DescriptorId;
use catalog::system_tables::SystemTable;
use catalog::system_tables::pg_catalog::{
    PG_AVAILABLE_EXTENSION_VERSIONS, PG_AVAILABLE_EXTENSIONS, PG_PREPARED_STATEMENTS, PG_SETTINGS,
};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use system_views::VirtualContext;

use super::definition::{Call, SessionFunction, function, unsupported};
use crate::basics::api::void;
use crate::session::seeded_random::SeededRandom;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("pg_available_extension_versions", |call| rows_of(call, &PG_AVAILABLE_EXTENSION_VERSIONS)),
    function("pg_available_extensions", |call| rows_of(call, &PG_AVAILABLE_EXTENSIONS)),
    function("pg_listening_channels", pg_listening_channels),
    function("pg_prepared_statement", |call| rows_of(call, &PG_PREPARED_STATEMENTS)),
    function("pg_show_all_settings", |call| rows_of(call, &PG_SETTINGS)),
    function("setseed", setseed),
];

fn pg_listening_channels(call: &Call<'_>) -> Result<Datum> {
    let listening = call.session.shared.notifications.listening.lock();
    Ok(Datum::array(Type::Text, listening.committed.iter().map(Datum::text).collect()))
}

fn setseed(call: &Call<'_>) -> Result<Datum> {
    let &[Datum::Float8(seed)] = call.args else { return Err(unsupported(call.name)) };
    if !(-1.0..=1.0).contains(&seed) {
        let message = format!("setseed parameter {seed} is out of allowed range [-1,1]");
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
    }
    // A replay gets the recorded numbers and draws none, so it must not restart the sequence either.
    call.session.recorded.random(|| {
        *call.session.shared.seeded.lock() = Some(SeededRandom::new(seed));
        seed
    });
    Ok(void())
}

/// The result of a function on which PostgreSQL builds a view: those columns of the view that the function has.
fn rows_of(call: &Call<'_>, view: &SystemTable) -> Result<Datum> {
    let session = call.session;
    let function = sql_eval::function::set_functions(call.name).first();
    let (function, table) =
        function.zip(system_views::by_id(DescriptorId(view.oid))).ok_or_else(|| unsupported(call.name))?;
    let position = |name: &str| view.columns.iter().position(|column| column.0 == name);
    let columns: Vec<usize> = function.columns.iter().filter_map(|column| position(column.0)).collect();
    let types: Vec<Type> = columns.iter().map(|at| view.columns[*at].1.ty).collect();
    let rows = table.compute(&VirtualContext {
        catalog: &session.catalog,
        user: &session.user,
        report: &Default::default(),
        keys: &Default::default(),
        objects: &session.catalog.snapshot.everything(session.catalog.database),
        session,
    })?;
    let record =
        |row: &[Datum]| Datum::record(columns.iter().map(|at| row[*at].clone()).collect(), types.clone());
    Ok(Datum::array(Type::Record, rows.rows().map(record).collect()))
}
