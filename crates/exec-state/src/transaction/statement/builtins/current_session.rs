//! Functions on the session itself: its user, its connection, its transaction and its statement.

use std::sync::atomic::Ordering;

use catalog::names::split_identifiers;
use catalog::system;
use datum::builtin::{Builtin, xid8};
use datum::{Datum, Result, Type};

use super::definition::{Call, SessionFunction, function, unsupported};
use crate::transaction::statement::domains;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("cluster_logical_timestamp", |call| call.session.logical_timestamp()),
    function("current_database", |call| Ok(Datum::text(&call.session.shared.database_name))),
    function("current_query", |call| Ok(Datum::text(call.session.shared.activity().query))),
    function("current_schema", current_schema),
    function("current_schemas", current_schemas),
    function("current_user", current_user),
    function("default_to_database_primary_region", nearest_region),
    function("follower_read_timestamp", |call| Ok(call.session.follower_read_timestamp())),
    function("gateway_region", |call| {
        Ok(call.session.node.env.topology().region().map_or(Datum::Null, Datum::text))
    }),
    function("getpgusername", current_user),
    function("holdfast_last_read", |call| Ok(call.session.last_read())),
    function("holdfast_far_round_trips", |call| {
        Ok(Datum::Int8(call.session.shared.round_trips.far_count().cast_signed()))
    }),
    function("holdfast_round_trips", |call| {
        Ok(Datum::Int8(call.session.shared.round_trips.count().cast_signed()))
    }),
    function("inet_client_addr", inet_client_addr),
    function("inet_client_port", inet_client_port),
    function("pg_backend_pid", |call| Ok(Datum::Int4(call.session.pid))),
    function("pg_control_system", |call| {
        Ok(call
            .session
            .node
            .publisher()
            .map_or(Datum::Null, |it| Datum::Int8(it.system_identifier().cast_signed())))
    }),
    function("pg_current_snapshot", |call| call.session.current_snapshot(Builtin::PgSnapshot)),
    function("pg_current_xact_id", |call| Ok(xid8::value(call.session.transaction_id()))),
    function("pg_current_xact_id_if_assigned", |call| if_assigned(call, xid8::value)),
    function("pg_export_snapshot", |call| call.session.export_snapshot()),
    function("pg_trigger_depth", pg_trigger_depth),
    function("session_user", |call| Ok(Datum::text(call.session.shared.session_user()))),
    function("system_user", |call| {
        Ok(call.session.shared.connection.system_user.as_ref().map_or(Datum::Null, Datum::text))
    }),
    function("txid_current", |call| Ok(txid(call.session.transaction_id()))),
    function("txid_current_if_assigned", |call| if_assigned(call, txid)),
    function("txid_current_snapshot", |call| call.session.current_snapshot(Builtin::TxidSnapshot)),
    function("txid_status", |call| call.session.transaction_status(xid8::id_of(&call.args::<1>()?[0])?)),
    function(sql_eval::builtin::xid8::WRITTEN_XMIN, |call| Ok(Datum::Oid(call.session.written_xmin()))),
    function(sql_eval::domains::SESSION_FUNCTION, domain_value),
    function(sql::CURRENT_OF, |call| call.session.current_of(call.text(0), call.oid(1), call.oid(2).0)),
    function(sql::KEY_OF_ROW, key_of_row),
];

/// The primary key in a whole row of a table, as a record.
fn key_of_row(call: &Call<'_>) -> Result<Datum> {
    let table = call.session.catalog.snapshot.table_by_id(call.oid(0));
    let (Some(table), [_, Datum::Record(row)]) = (table, call.args) else { return Ok(Datum::Null) };
    let field = |at: usize| Some((row.fields.get(at)?.clone(), *row.types.get(at)?));
    let (fields, types): (Vec<Datum>, Vec<Type>) =
        catalog::layout::primary_key_ordinals(table).into_iter().filter_map(field).unzip();
    Ok(Datum::record(fields, types))
}

fn current_user(call: &Call<'_>) -> Result<Datum> {
    let later = call.session.later_user.lock();
    Ok(Datum::text(later.as_ref().unwrap_or(&call.session.user)))
}

fn current_schema(call: &Call<'_>) -> Result<Datum> {
    Ok(schemas_in_path(call, false).into_iter().next().unwrap_or_default())
}

fn current_schemas(call: &Call<'_>) -> Result<Datum> {
    let [implicit] = call.args()?;
    Ok(Datum::array(Type::Name, schemas_in_path(call, implicit.as_bool() == Some(true))))
}

/// The names of the schemas that are searched. Those that `search_path` does not name come only with `implicit`.
fn schemas_in_path(call: &Call<'_>, implicit: bool) -> Vec<Datum> {
    let (session, shared) = (call.session, &call.session.shared);
    let schemas = session.catalog.path.iter();
    let named = split_identifiers(&shared.change_settings(|s| s.get("search_path")).unwrap_or_default());
    let shown = schemas.filter(|s| match &s.temporary {
        Some(_) => implicit || named.iter().any(|n| n == "pg_temp" || *n == s.name),
        None => implicit || s.id != system::PG_CATALOG || named.contains(&s.name),
    });
    shown.map(|s| Datum::text(&s.name)).collect()
}

fn inet_client_addr(call: &Call<'_>) -> Result<Datum> {
    Ok(call
        .session
        .shared
        .connection
        .peer
        .rsplit_once(':')
        .map_or(Datum::Null, |(address, _)| Datum::text(address)))
}

fn inet_client_port(call: &Call<'_>) -> Result<Datum> {
    let port = call.session.shared.connection.peer.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    Ok(port.map_or(Datum::Null, Datum::Int4))
}

fn txid(id: u64) -> Datum {
    Datum::Int8(id.cast_signed())
}

fn if_assigned(call: &Call<'_>, value: fn(u64) -> Datum) -> Result<Datum> {
    Ok(call.session.assigned_transaction_id().map_or(Datum::Null, value))
}

fn pg_trigger_depth(call: &Call<'_>) -> Result<Datum> {
    Ok(Datum::Int4(call.session.shared.routines.trigger_depth.load(Ordering::Relaxed)))
}

/// Casts a value to a domain, and checks the domain's constraints.
fn domain_value(call: &Call<'_>) -> Result<Datum> {
    let [value, Datum::Oid(domain), Datum::Bool(explicit)] = call.args else {
        return Err(unsupported(call.name));
    };
    domains::value(call.session, *domain, value, *explicit)
}

/// The argument if it is a region of the database, else the primary one. NULL in a database without regions.
fn nearest_region(call: &Call<'_>) -> Result<Datum> {
    let [wanted] = call.args()?;
    Ok(call
        .session
        .regions()
        .map_or(Datum::Null, |all| Datum::text(all.name_of(all.nearest(wanted.as_str())))))
}
