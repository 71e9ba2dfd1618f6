//! pg_cron: what the stored functions of the extension cannot do in SQL. The session has the code.

use datum::Type;
use datum::volatility::Volatility::Volatile;

use crate::builtin::Part;
use crate::function::ArgType::Exact;
use crate::function::Function;
use crate::functions::declare::*;

/// Returns the role that has called the innermost SECURITY DEFINER function.
pub const CALLER: &str = "cron_caller";
/// Makes the commit of the transaction tell the launcher that jobs have changed.
pub const NOTE_CHANGE: &str = "cron_note_change";
/// Returns what is wrong with a schedule, or NULL.
pub const SCHEDULE_PROBLEM: &str = "cron_schedule_problem";

/// What the extension adds to the registry.
pub(crate) static PART: Part = Part { functions: FUNCTIONS, operators: &[], sets: &[], aggregates: &[] };

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    f(CALLER, 16300, &[], Exact(Type::Oid), Volatile, |args, ctx| ctx.session.call(CALLER, args)),
    f(NOTE_CHANGE, 16301, &[], BOOL, Volatile, |args, ctx| ctx.session.call(NOTE_CHANGE, args)),
    f(SCHEDULE_PROBLEM, 16302, &[TEXT], TEXT, Volatile, |args, ctx| ctx.session.call(SCHEDULE_PROBLEM, args)),
];
