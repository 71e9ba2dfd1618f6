//! The name of an output column that has no alias, as PostgreSQL chooses it.

use crate::parse::ast::{self, ExprKind, SetExpr};
use crate::stack::with_stack;

/// The name of an output column that has no alias.
pub(crate) fn column_name(e: &ast::Expr) -> String {
    name_of(e).unwrap_or_else(|| "?column?".to_owned())
}

/// The column, field or call that gives its name to an output column without an alias.
pub(super) fn naming(mut e: &ast::Expr) -> Option<&ast::Name> {
    loop {
        e = match &e.kind {
            ExprKind::Column(name) => return name.last(),
            ExprKind::Field(_, name) => return Some(name),
            ExprKind::Function(call) => return call.name.last(),
            ExprKind::Cast(inner, _) | ExprKind::Subscript(inner, _) | ExprKind::Collate(inner, _) => {
                inner.as_ref()
            }
            ExprKind::Case { otherwise, .. } => otherwise.as_deref()?,
            _ => return None,
        };
    }
}

fn name_of(e: &ast::Expr) -> Option<String> {
    named(e).map(|(name, _)| name)
}

/// The name that an expression gives to its column, and whether it is a strong one: a cast, and CASE,
/// override a weak one (PostgreSQL's FigureColname).
pub(crate) fn named(e: &ast::Expr) -> Option<(String, bool)> {
    with_stack(|| named_by_kind(e))
}

fn named_by_kind(e: &ast::Expr) -> Option<(String, bool)> {
    let text = |s: &str| Some((s.to_owned(), true));
    let last = |name: &[ast::Name]| name.last().map(|n| (n.text.to_string(), true));
    match &e.kind {
        ExprKind::Column(name) | ExprKind::Star(name) => last(name),
        ExprKind::Field(_, name) => text(&name.text),
        ExprKind::Function(call) => last(&call.name),
        ExprKind::Cast(inner, ty) => match named(inner) {
            Some((name, true)) => Some((name, true)),
            weak => ty.name.last().map(|n| (n.text.to_string(), false)).or(weak),
        },
        ExprKind::Case { otherwise, .. } => match otherwise.as_deref().and_then(named) {
            Some((name, true)) => Some((name, true)),
            _ => Some(("case".to_owned(), false)),
        },
        ExprKind::Coalesce(_) => text("coalesce"),
        ExprKind::MinMax(true, _) => text("greatest"),
        ExprKind::MinMax(false, _) => text("least"),
        ExprKind::NullIf(..) => text("nullif"),
        ExprKind::Exists(_) => text("exists"),
        ExprKind::Array(_) | ExprKind::ArrayQuery(_) => text("array"),
        ExprKind::Row(_) => text("row"),
        ExprKind::Grouping(_) => text("grouping"),
        ExprKind::Subscript(inner, _) | ExprKind::Collate(inner, _) => named(inner),
        ExprKind::Subquery(query) => {
            let mut body = &query.body;
            loop {
                body = match body {
                    SetExpr::SetOp { left, .. } => left,
                    SetExpr::Query(inner) => &inner.body,
                    SetExpr::Values(_) => return text("column1"),
                    SetExpr::Select(select) => {
                        let first = select.items.first()?;
                        return Some((
                            first
                                .alias
                                .as_ref()
                                .map_or_else(|| column_name(&first.expr), |a| a.text.to_string()),
                            true,
                        ));
                    }
                }
            }
        }
        ExprKind::SqlValue(what, _) => text(match what {
            ast::SqlValue::CurrentDate => "current_date",
            ast::SqlValue::CurrentTime => "current_time",
            ast::SqlValue::CurrentTimestamp => "current_timestamp",
            ast::SqlValue::LocalTime => "localtime",
            ast::SqlValue::LocalTimestamp => "localtimestamp",
            ast::SqlValue::CurrentUser => "current_user",
            ast::SqlValue::CurrentRole => "current_role",
            ast::SqlValue::User => "user",
            ast::SqlValue::SessionUser => "session_user",
            ast::SqlValue::CurrentCatalog => "current_catalog",
            ast::SqlValue::CurrentSchema => "current_schema",
        }),
        _ => None,
    }
}
