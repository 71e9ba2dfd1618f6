//! The function of the extension pg_stat_statements, which is built in.

use datum::Type;
use datum::volatility::Volatility;
use sql_eval::function::{ArgType, Function, ReturnType};

/// The name of the function.
pub const RESET_STATEMENTS: &str = "pg_stat_statements_reset";

const ARGS: &[ArgType] = &[ArgType::Exact(Type::Oid), ArgType::Exact(Type::Oid), ArgType::Exact(Type::Int8)];

const fn reset(args: usize) -> Function {
    Function {
        name: RESET_STATEMENTS,
        // One OID for all, as for a function with defaults, so that one GRANT covers them.
        oid: 12_900,
        args: ARGS.split_at(args).0,
        variadic: false,
        ret: ReturnType::Exact(Type::Void),
        strict: true,
        volatility: Volatility::Volatile,
        eval: |args, context| context.session.call(RESET_STATEMENTS, args),
        typed: None,
        comparison: None,
        operator: None,
    }
}

/// The function with all its arguments, then with fewer.
pub static EXTENSION_FUNCTIONS: [Function; 4] = [reset(3), reset(2), reset(1), reset(0)];

/// The functions of this name.
pub(super) fn functions(name: &str) -> &'static [Function] {
    match name {
        catalog::streams::notes::EMIT_MESSAGE => &super::messages::MESSAGE_FUNCTIONS,
        RESET_STATEMENTS => &EXTENSION_FUNCTIONS,
        _ => super::statistics::functions(name),
    }
}
