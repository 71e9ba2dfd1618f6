//! Set-returning functions that the binder declares, and the lookup among them and those of `datum`.

use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::EvalContext;
use sql_eval::function::{self, ArgType, ReturnType, SetFunction};

use super::replication::REPLICATION_SET_FUNCTIONS;

pub(super) const CHECK_ROUTINE: &str = "holdfast_check_routine";

const OID: ReturnType = ReturnType::Exact(Type::Oid);
const TEXT: ReturnType = ReturnType::Exact(Type::Text);
const TEXTS: ReturnType = ReturnType::Exact(Type::Array(&Type::Text));
const INT8: ReturnType = ReturnType::Exact(Type::Int8);

/// The functions, with PostgreSQL's OIDs where it has them. A name has no overloads.
pub static SET_FUNCTIONS: &[SetFunction] = &[
    SetFunction {
        name: CHECK_ROUTINE,
        oid: 12941,
        args: &[ArgType::Exact(Type::RegProcedure)],
        variadic: false,
        columns: &[
            ("line", ReturnType::Exact(Type::Int4)),
            ("level", TEXT),
            ("sqlstate", TEXT),
            ("message", TEXT),
            ("hint", TEXT),
            ("statement", TEXT),
            ("variable_names", TEXTS),
            ("variable_types", TEXTS),
        ],
        strict: true,
        volatility: Volatility::Volatile,
        eval: |args, context| session_rows(CHECK_ROUTINE, args, context),
    },
    SetFunction {
        name: "holdfast_last_read",
        oid: 12940,
        args: &[],
        variadic: false,
        columns: &[
            ("timestamp", ReturnType::Exact(Type::Numeric)),
            ("staleness", ReturnType::Exact(Type::Interval)),
            ("ranges", ReturnType::Exact(Type::Array(&Type::Int8))),
            ("nodes", ReturnType::Exact(Type::Array(&Type::Int8))),
        ],
        strict: true,
        volatility: Volatility::Volatile,
        eval: |args, context| session_rows("holdfast_last_read", args, context),
    },
    SetFunction {
        name: "pg_control_system",
        oid: 3441,
        args: &[],
        variadic: false,
        columns: &[
            ("pg_control_version", ReturnType::Exact(Type::Int4)),
            ("catalog_version_no", ReturnType::Exact(Type::Int4)),
            ("system_identifier", INT8),
            ("pg_control_last_modified", ReturnType::Exact(Type::TimestampTz)),
        ],
        strict: true,
        volatility: Volatility::Volatile,
        eval: pg_control_system,
    },
    SetFunction {
        name: "pg_get_publication_tables",
        oid: 6119,
        args: &[ArgType::Exact(Type::Text)],
        variadic: false,
        columns: &[
            ("relid", OID),
            ("attrs", ReturnType::Exact(Type::Int2Vector)),
            ("qual", ReturnType::Exact(Type::NodeTree)),
        ],
        strict: true,
        volatility: Volatility::Stable,
        eval: |args, context| session_rows("pg_get_publication_tables", args, context),
    },
    SetFunction {
        name: "pg_ls_waldir",
        oid: 3354,
        args: &[],
        variadic: false,
        columns: &[
            ("name", ReturnType::Exact(Type::Text)),
            ("size", INT8),
            ("modification", ReturnType::Exact(Type::TimestampTz)),
        ],
        strict: true,
        volatility: Volatility::Volatile,
        eval: pg_ls_waldir,
    },
    SetFunction {
        name: "pg_stat_get_progress_info",
        oid: 3318,
        args: &[ArgType::Exact(Type::Text)],
        variadic: false,
        columns: PROGRESS_COLUMNS,
        strict: true,
        volatility: Volatility::Stable,
        eval: pg_stat_get_progress_info,
    },
];

#[rustfmt::skip]
const PROGRESS_COLUMNS: &[(&str, ReturnType)] = &[
    ("pid", ReturnType::Exact(Type::Int4)), ("datid", OID), ("relid", OID),
    ("param1", INT8), ("param2", INT8), ("param3", INT8), ("param4", INT8), ("param5", INT8),
    ("param6", INT8), ("param7", INT8), ("param8", INT8), ("param9", INT8), ("param10", INT8),
    ("param11", INT8), ("param12", INT8), ("param13", INT8), ("param14", INT8), ("param15", INT8),
    ("param16", INT8), ("param17", INT8), ("param18", INT8), ("param19", INT8), ("param20", INT8),
];

/// The binder's own function of this name. Its overloads have the same code and columns.
pub fn declared_set_function(name: &str) -> Option<&'static SetFunction> {
    overloads(name).map(|all| &all[0])
}

fn overloads(name: &str) -> Option<&'static [SetFunction]> {
    let lists = [SET_FUNCTIONS, REPLICATION_SET_FUNCTIONS].into_iter();
    lists.flat_map(|list| list.chunk_by(|a, b| a.name == b.name)).find(|all| all[0].name == name)
}

/// All set-returning functions of this name.
pub(super) fn set_functions(name: &str) -> &'static [SetFunction] {
    overloads(name).unwrap_or_else(|| function::set_functions(name))
}

/// The session returns the rows as an array of records.
fn session_rows(name: &str, args: &[Datum], context: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let records = context.session.call(name, args)?;
    let row = |item: &Datum| match item {
        Datum::Record(record) => Some(record.fields.clone()),
        _ => None,
    };
    Ok(records.as_array().map_or_else(Vec::new, |array| array.items.iter().filter_map(row).collect()))
}

/// Applications tell clusters apart by the identifier. There is no control file.
fn pg_control_system(_: &[Datum], context: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let identifier = context.session.call("pg_control_system", &[])?;
    Ok(vec![vec![Datum::Int4(0), Datum::Int4(0), identifier, Datum::Null]])
}

/// There are no such files. Without any row, monitors get a NULL for the sum of the sizes and fail.
fn pg_ls_waldir(_: &[Datum], context: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let now = Datum::TimestampTz(context.session.transaction_timestamp());
    Ok(vec![vec![Datum::text("000000010000000000000000"), Datum::Int8(0), now]])
}

/// Only the views `pg_stat_progress_…` show the progress of indexes and of COPY.
fn pg_stat_get_progress_info(args: &[Datum], _: &EvalContext<'_>) -> Result<Vec<Vec<Datum>>> {
    let command = args.first().and_then(Datum::as_str).unwrap_or_default();
    match command.to_ascii_uppercase().as_str() {
        "ANALYZE" | "BASEBACKUP" | "CLUSTER" | "COPY" | "VACUUM" => Ok(Vec::new()),
        "CREATE INDEX" => Err(Error::unsupported("pg_stat_get_progress_info for CREATE INDEX")
            .hint("Use the view pg_stat_progress_create_index.")),
        _ => {
            Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("invalid command name: \"{command}\"")))
        }
    }
}
