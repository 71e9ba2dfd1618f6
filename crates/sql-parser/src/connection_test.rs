//! Recognises the queries with which pools test a connection.

use crate::Parsed;
use crate::ast::{Distinct, Expr, ExprKind, SetExpr, Statement};

/// Functions without arguments whose results depend on nothing that is stored.
const FUNCTIONS: [&str; 4] = ["now", "pg_backend_pid", "pg_is_in_recovery", "version"];

impl Parsed {
    /// Whether it is a SELECT without clauses, of literals and a few built-in functions. It has no operators and no casts,
    /// because users can define those.
    pub fn is_connection_test(&self) -> bool {
        let Statement::Query(query) = &*self.statement else { return false };
        let SetExpr::Select(select) = &query.body else { return false };
        select.from.is_empty()
            && select.items.iter().all(|item| is_independent(&item.expr))
            && matches!(select.distinct, Distinct::No)
            && select.into.is_none()
            && select.system_time.is_none()
            && select.group_by.is_empty()
            && select.windows.is_empty()
            && [&select.filter, &select.having, &query.limit, &query.offset].iter().all(|it| it.is_none())
            && query.with.is_none()
            && query.order_by.is_empty()
            && query.locking.is_empty()
    }
}

fn is_independent(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Null | ExprKind::Bool(_) | ExprKind::Integer(_) | ExprKind::String(_) => true,
        ExprKind::Function(call) => {
            let Some((name, schema)) = call.name.split_last() else { return false };
            call.args.is_empty()
                && FUNCTIONS.contains(&name.text.as_str())
                && schema.iter().all(|part| part.text == "pg_catalog")
        }
        _ => false,
    }
}
