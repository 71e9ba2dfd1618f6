//! pg_prepared_statements: the session's prepared statements.

use catalog::system_tables::pg_catalog::PG_PREPARED_STATEMENTS;
use datum::{Batch, Datum, Result, Type};

use super::rows::{Rows, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_PREPARED_STATEMENTS, prepared_statements)];

fn prepared_statements(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_PREPARED_STATEMENTS);
    for prepared in ctx.session.prepared_statements() {
        let types = prepared.parameter_types.into_iter().map(Datum::Oid).collect();
        rows.push([
            ("name", text(&prepared.name)),
            ("statement", text(&prepared.statement)),
            ("prepare_time", Datum::TimestampTz(prepared.prepared)),
            ("parameter_types", Datum::array(Type::RegType, types)),
            ("from_sql", Datum::Bool(prepared.from_sql)),
            ("generic_plans", Datum::Int8(prepared.generic_plans)),
            ("custom_plans", Datum::Int8(prepared.custom_plans)),
        ]);
    }
    Ok(rows.done())
}
