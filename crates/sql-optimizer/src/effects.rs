//! [`Effect`]: what an expression or a tree does besides computing its result. See docs/internals/effects.md.
//!
//! A rule asks this module before it drops, copies, moves or delays anything:
//!
//! | the rule wants to | it needs |
//! |---|---|
//! | evaluate something twice, once for many rows, or at another place | not [`volatile`], not [`varies`] |
//! | skip something that nobody reads, or evaluate it for rows that nobody reads | not [`has_effect`] |

use datum::volatility::Volatility;
use sql_eval::{Expr, routine};
use sql_parser::stack::with_stack;

use crate::logical::Rel;

/// The classes, from the weakest. A tree has the strongest class of its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The same input gives the same result throughout a statement.
    None,
    /// Each evaluation may give another result, but leaves no trace: `random()`.
    Varies,
    /// A locking clause. Its operator sees to it that only the rows that are read get locked.
    LocksRows,
    /// Each call can be observed: `nextval`, `pg_advisory_lock`, a user's volatile function.
    Acts,
}

impl Effect {
    /// The class of an expression.
    pub fn of_expr(expr: &Expr) -> Effect {
        if matches!(expr, Expr::Column(..) | Expr::Const(..) | Expr::Param(..)) {
            return Effect::None;
        }
        let mut effect = Effect::None;
        expr.walk(&mut |part| {
            if let Expr::Call { function, .. } | Expr::AnyAll { function, .. } = part
                && function.volatility == Volatility::Volatile
            {
                effect =
                    effect.max(if leaves_no_trace(function.name) { Effect::Varies } else { Effect::Acts });
            }
        });
        effect
    }

    /// The class of a tree. Reading a WITH query adds nothing, because that query runs at most once.
    pub fn of_rel(rel: &Rel) -> Effect {
        let own = match rel {
            Rel::LockRows { .. } => Effect::LocksRows,
            Rel::Functions { calls, .. } if calls.iter().any(|call| set_call_acts(call.0, &call.1)) => {
                Effect::Acts
            }
            Rel::ProjectSet { calls, .. } if calls.iter().any(|call| set_call_acts(call.1, &call.2)) => {
                Effect::Acts
            }
            _ => Effect::None,
        };
        let own = rel.exprs().into_iter().map(Effect::of_expr).fold(own, Effect::max);
        with_stack(|| rel.inputs().into_iter().map(Effect::of_rel).fold(own, Effect::max))
    }
}

/// Whether an expression can give another value, or has a side effect, each time it is evaluated.
pub fn volatile(expr: &Expr) -> bool {
    Effect::of_expr(expr) != Effect::None
}

/// Whether a tree can give another result, or has a side effect, each time it is computed.
pub fn varies(rel: &Rel) -> bool {
    Effect::of_rel(rel) != Effect::None
}

/// Whether it can be observed that an expression was evaluated.
pub fn has_effect(expr: &Expr) -> bool {
    Effect::of_expr(expr) == Effect::Acts
}

/// Notes the volatility of a user's function that returns a set or stands in FROM. A tree has only the arguments of
/// such a call ([`routine::arguments`]), so a volatile function gets a [`routine::Mark`].
pub fn with_volatility(mut args: Vec<Expr>, declared: Volatility) -> Vec<Expr> {
    if declared == Volatility::Volatile {
        routine::Mark::Volatile.set(&mut args);
    }
    args
}

/// Whether a set-returning function itself has an effect, whatever its arguments do.
pub(crate) fn set_call_acts(name: &str, args: &[Expr]) -> bool {
    match name {
        routine::NAME => routine::Mark::Volatile.is_in(args.first().map(Expr::ty)),
        _ => {
            name.starts_with("pg_logical_slot_get_")
                || name.ends_with("_replication_slot")
                || name == "pg_replication_slot_advance"
        }
    }
}

/// The volatile functions that change nothing. One that is missing here only makes its queries slower.
fn leaves_no_trace(name: &str) -> bool {
    matches!(
        name,
        "array_sample"
            | "array_shuffle"
            | "case_operand"
            | "case_value"
            | "clock_timestamp"
            | "currval"
            | "gen_random_bytes"
            | "gen_random_uuid"
            | "gen_salt"
            | "lastval"
            | "normal_rand"
            | "pg_blocking_pids"
            | "pg_database_size"
            | "pg_get_sequence_data"
            | "pg_indexes_size"
            | "pg_is_in_recovery"
            | "pg_relation_size"
            | "pg_sequence_last_value"
            | "pg_table_size"
            | "pg_total_relation_size"
            | "random"
            | "random_normal"
            | "row_security_check"
            | "timeofday"
            | "uuidv4"
            | "uuidv7"
    ) || name.starts_with("uuid_generate_")
        || name.starts_with("pg_stat_get_")
}
