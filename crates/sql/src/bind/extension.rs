//! The function of the extension pg_stat_statements, which is built in.

use datum::volatility::Volatility;
use datum::{Result, Type};
use sql_eval::function::{ArgType, Function, ReturnType};

use super::Binder;

/// The name of the function.
pub const RESET_STATEMENTS: &str = "pg_stat_statements_reset";
/// The name under which the session is asked whether all nodes know the function.
pub const MAY_RESET_STATEMENTS: &str = "cluster version for pg_stat_statements_reset";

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

impl Binder<'_> {
    /// The functions of this name. A view or a default may store the call, so the cluster version is checked here.
    pub(super) fn extension_functions(&self, name: &str) -> Result<&'static [Function]> {
        if name == catalog::streams::notes::EMIT_MESSAGE {
            return Ok(&super::messages::MESSAGE_FUNCTIONS);
        }
        if name != RESET_STATEMENTS {
            return Ok(super::statistics::functions(name));
        }
        self.ctx.session.call(MAY_RESET_STATEMENTS, &[])?;
        Ok(&EXTENSION_FUNCTIONS)
    }
}
