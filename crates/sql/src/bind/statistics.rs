//! Functions on counters, statistics, waits, privileges and types. The session evaluates them.

use datum::Type;
use datum::volatility::Volatility::{Stable, Volatile};
use sql_eval::function::{ArgType, Function, ReturnType};

const OID: &[ArgType] = &[ArgType::Exact(Type::Oid)];
const RELATION: &[ArgType] = &[ArgType::Exact(Type::RegClass)];
const PID_AND_PIDS: &[ArgType] = &[ArgType::Exact(Type::Int4), ArgType::Exact(Type::Array(&Type::Int4))];
const OBJECT: &[ArgType] =
    &[ArgType::Exact(Type::Oid), ArgType::Exact(Type::Oid), ArgType::Exact(Type::Int4)];
const NAMES_AND_VALUES: &[ArgType] = &[ArgType::Any];
const TYPE_AND_MODIFIER: &[ArgType] = &[ArgType::Exact(Type::Oid), ArgType::Exact(Type::Int4)];
const COLUMN_AND_TYPE: &[ArgType] = &[ArgType::Any, ArgType::Any];
const NONE: &[ArgType] = &[];

macro_rules! functions {
    ($($name:ident($args:ident) -> $ret:ident $(($element:expr))? = $oid:literal, $volatility:ident;)*) => {
        &[$(Function {
            name: stringify!($name),
            oid: $oid,
            args: $args,
            variadic: matches!($args, [ArgType::Any]),
            ret: ReturnType::Exact(Type::$ret $(($element))?),
            strict: true,
            volatility: $volatility,
            eval: |args, context| context.session.call(stringify!($name), args),
            typed: None,
            comparison: None,
            operator: None,
        }),*]
    };
}

/// The functions, with PostgreSQL's OIDs where these are fixed.
pub static COUNTER_FUNCTIONS: &[Function] = functions! {
    _pg_char_max_length(TYPE_AND_MODIFIER) -> Int4 = 12921, Stable;
    _pg_char_octet_length(TYPE_AND_MODIFIER) -> Int4 = 12922, Stable;
    _pg_datetime_precision(TYPE_AND_MODIFIER) -> Int4 = 12923, Stable;
    _pg_numeric_precision(TYPE_AND_MODIFIER) -> Int4 = 12924, Stable;
    _pg_numeric_precision_radix(TYPE_AND_MODIFIER) -> Int4 = 12925, Stable;
    _pg_numeric_scale(TYPE_AND_MODIFIER) -> Int4 = 12926, Stable;
    _pg_truetypid(COLUMN_AND_TYPE) -> Oid = 12927, Stable;
    _pg_truetypmod(COLUMN_AND_TYPE) -> Int4 = 12928, Stable;
    holdfast_index_recall(RELATION) -> Float8 = 12955, Stable;
    pg_get_acl(OBJECT) -> Array(&datum::builtin::aclitem::TYPE) = 6385, Stable;
    pg_isolation_test_session_is_blocked(PID_AND_PIDS) -> Bool = 3378, Volatile;
    pg_restore_attribute_stats(NAMES_AND_VALUES) -> Bool = 6363, Volatile;
    pg_restore_relation_stats(NAMES_AND_VALUES) -> Bool = 6362, Volatile;
    pg_stat_force_next_flush(NONE) -> Void = 2137, Volatile;
    pg_stat_get_db_active_time(OID) -> Float8 = 6186, Stable;
    pg_stat_get_db_deadlocks(OID) -> Int8 = 3152, Stable;
    pg_stat_get_db_idle_in_transaction_time(OID) -> Float8 = 6187, Stable;
    pg_stat_get_db_numbackends(OID) -> Int4 = 1941, Stable;
    pg_stat_get_db_session_time(OID) -> Float8 = 6185, Stable;
    pg_stat_get_db_sessions(OID) -> Int8 = 6188, Stable;
    pg_stat_get_db_sessions_abandoned(OID) -> Int8 = 6189, Stable;
    pg_stat_get_db_sessions_fatal(OID) -> Int8 = 6190, Stable;
    pg_stat_get_db_sessions_killed(OID) -> Int8 = 6191, Stable;
    pg_stat_get_db_stat_reset_time(OID) -> TimestampTz = 3074, Stable;
    pg_stat_get_db_temp_bytes(OID) -> Int8 = 3151, Stable;
    pg_stat_get_db_temp_files(OID) -> Int8 = 3150, Stable;
    pg_stat_get_db_tuples_deleted(OID) -> Int8 = 2762, Stable;
    pg_stat_get_db_tuples_fetched(OID) -> Int8 = 2759, Stable;
    pg_stat_get_db_tuples_inserted(OID) -> Int8 = 2760, Stable;
    pg_stat_get_db_tuples_returned(OID) -> Int8 = 2758, Stable;
    pg_stat_get_db_tuples_updated(OID) -> Int8 = 2761, Stable;
    pg_stat_get_db_xact_commit(OID) -> Int8 = 1942, Stable;
    pg_stat_get_db_xact_rollback(OID) -> Int8 = 1943, Stable;
    pg_stat_get_xact_numscans(OID) -> Int8 = 3037, Volatile;
    pg_stat_get_xact_tuples_deleted(OID) -> Int8 = 3042, Volatile;
    pg_stat_get_xact_tuples_fetched(OID) -> Int8 = 3039, Volatile;
    pg_stat_get_xact_tuples_hot_updated(OID) -> Int8 = 3043, Volatile;
    pg_stat_get_xact_tuples_inserted(OID) -> Int8 = 3040, Volatile;
    pg_stat_get_xact_tuples_returned(OID) -> Int8 = 3038, Volatile;
    pg_stat_get_xact_tuples_updated(OID) -> Int8 = 3041, Volatile;
    pg_stat_reset_single_table_counters(OID) -> Void = 3776, Volatile;
};

/// The functions of this name.
pub(super) fn functions(name: &str) -> &'static [Function] {
    COUNTER_FUNCTIONS.iter().find(|function| function.name == name).map_or(&[], std::slice::from_ref)
}
