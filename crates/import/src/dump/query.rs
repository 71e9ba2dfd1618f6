//! Translates the queries of views, and subqueries.
//!
//! The parser's tree stays, because `SELECT` is mostly the same everywhere. Its expressions and names are replaced.

use std::ops::ControlFlow;

use sqlparser::ast::{
    Expr, GroupByExpr, GroupByWithModifier, Ident, LimitClause, ObjectName, ObjectNamePart, Offset,
    OffsetRows, OrderByExpr, OrderByKind, Query, Select, SelectItem, SetExpr, TableAlias, TableFactor,
    TopQuantity, Value, VisitMut as _, VisitorMut, WindowType,
};
use sqlparser::tokenizer::{Location, Span};

use super::expr::Translator;
use super::names::{fold, fold_column};
use crate::schema::{Column, Name, Table, quote};

/// Marks names that are translated already.
const DONE: Span =
    Span { start: Location { line: u64::MAX, column: 1 }, end: Location { line: u64::MAX, column: 1 } };

/// As deep as queries may be nested. Each level reads the columns of those in it again, which doubles the work.
const NESTING_MAX: usize = 12;

/// Translates a query.
pub fn translate(translator: &Translator<'_>, query: &Query) -> Result<String, String> {
    let mut query = query.clone();
    if query.visit(&mut Nesting(0)).is_break() {
        return Err(format!("a query with more than {NESTING_MAX} levels"));
    }
    let collected = TableCollector::of(translator, &mut query);
    let mut tables = collected.all();
    // The tables of the query come first, because their columns hide those of the queries around it.
    let is_known = |name: &String| tables.iter().any(|(known, _)| known == name);
    let outer: Vec<_> = translator.tables.iter().filter(|(name, _)| !is_known(name)).cloned().collect();
    tables.extend(outer);
    let inner = Translator { tables, ..*translator };
    match query.visit(&mut Names(&inner)) {
        ControlFlow::Break(why) => Err(why),
        ControlFlow::Continue(()) => Ok(query.to_string()),
    }
}

/// Translates what follows OVER.
pub fn window(translator: &Translator<'_>, window: &WindowType) -> Result<String, String> {
    let mut window = window.clone();
    if let WindowType::WindowSpec(spec) = &mut window
        && !spec.order_by.is_empty()
    {
        let expr = raw(translator.order_by(&spec.order_by)?);
        spec.order_by = vec![OrderByExpr { expr, options: Default::default(), with_fill: None }];
    }
    match window.visit(&mut Names(translator)) {
        ControlFlow::Break(why) => Err(why),
        ControlFlow::Continue(()) => Ok(match window {
            WindowType::WindowSpec(spec) => format!("({spec})"),
            WindowType::NamedWindow(name) => name.to_string(),
        }),
    }
}

/// The tables and views that a query uses.
pub fn relations(query: &Query) -> Vec<ObjectName> {
    let mut found = Vec::new();
    let _: ControlFlow<()> = sqlparser::ast::visit_relations(query, |name| {
        found.push(name.clone());
        ControlFlow::Continue(())
    });
    found
}

/// The columns of a query whose names and types are known.
pub fn columns(translator: &Translator<'_>, query: &Query) -> Vec<Column> {
    let SetExpr::Select(select) = &*query.body else { return Vec::new() };
    let collected = TableCollector::of(translator, &mut query.clone());
    let inner = Translator { tables: collected.all(), ..*translator };
    let column = |item: &SelectItem| {
        let (expression, name) = match item {
            SelectItem::ExprWithAlias { expr, alias } => (expr, alias),
            SelectItem::UnnamedExpr(expr @ Expr::Identifier(name)) => (expr, name),
            SelectItem::UnnamedExpr(expr @ Expr::CompoundIdentifier(names)) => (expr, names.last()?),
            _ => return None,
        };
        let ty = inner.expression(expression).ok()?.ty?;
        Some(Column::new(fold_column(&name.value), ty))
    };
    select.projection.iter().filter_map(column).collect()
}

/// An expression that is printed as it is.
fn raw(text: String) -> Expr {
    Expr::Value(Value::Placeholder(text).with_empty_span())
}

fn done(text: String) -> Ident {
    Ident { value: text, quote_style: None, span: DONE }
}

/// Stops at a query that is nested too deeply.
struct Nesting(usize);

impl VisitorMut for Nesting {
    type Break = ();

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.0 += 1;
        if self.0 > NESTING_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.0 -= 1;
        ControlFlow::Continue(())
    }
}

/// Collects the tables of a query, each with its name in the query.
struct TableCollector<'t, 'a> {
    translator: &'t Translator<'a>,
    tables: Vec<(String, &'a Table)>,
    /// Queries that are used like tables.
    derived: Vec<Table>,
    /// The queries in WITH.
    with: Vec<Table>,
}

impl<'t, 'a> TableCollector<'t, 'a> {
    fn of(translator: &'t Translator<'a>, query: &mut Query) -> TableCollector<'t, 'a> {
        let (tables, derived, with) = (Vec::new(), Vec::new(), Vec::new());
        let mut collected = TableCollector { translator, tables, derived, with };
        let _: ControlFlow<()> = query.visit(&mut collected);
        collected
    }

    /// All tables of the query.
    fn all(&self) -> Vec<(String, &Table)> {
        let derived = self.derived.iter().map(|table| (table.name.name.clone(), table));
        self.tables.iter().cloned().chain(derived).collect()
    }

    fn derived(&self, alias: &TableAlias, query: &Query) -> Table {
        let name = fold(&alias.name.value);
        let columns = if alias.columns.is_empty() { columns(self.translator, query) } else { Vec::new() };
        Table::new(Name::plain(name), 0, columns)
    }
}

impl VisitorMut for TableCollector<'_, '_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        for with in query.with.iter().flat_map(|with| &with.cte_tables) {
            self.with.push(self.derived(&with.alias, &with.query));
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        match factor {
            TableFactor::Table { name, alias, .. } => {
                let (target, table) = self.translator.relations.find(name);
                let with = self.with.iter().find(|with| with.name == target).cloned();
                let name = alias.as_ref().map_or(target.name, |alias| fold(&alias.name.value));
                match with {
                    Some(with) => self.derived.push(Table { name: Name::plain(name), ..with }),
                    None => self.tables.extend(table.map(|table| (name, table))),
                }
            }
            TableFactor::Derived { subquery, alias: Some(alias), .. } => {
                self.derived.push(self.derived(alias, subquery));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// Replaces the names and expressions.
struct Names<'t, 'a>(&'t Translator<'a>);

impl Names<'_, '_> {
    fn query(&self, query: &mut Query) -> Result<(), String> {
        if let Some(order_by) = &mut query.order_by
            && let OrderByKind::Expressions(keys) = &mut order_by.kind
        {
            let text = self.0.order_by(keys)?;
            keys.truncate(1);
            if let Some(key) = keys.first_mut() {
                (key.expr, key.options) = (raw(text), Default::default());
            }
        }
        if let Some(LimitClause::OffsetCommaLimit { offset, limit }) = &query.limit_clause {
            query.limit_clause = Some(LimitClause::LimitOffset {
                limit: Some(limit.clone()),
                offset: Some(Offset { value: offset.clone(), rows: OffsetRows::None }),
                limit_by: Vec::new(),
            });
        }
        let SetExpr::Select(select) = &mut *query.body else { return Ok(()) };
        match select.top.take() {
            None => {}
            Some(top) if top.percent => match top.quantity {
                Some(TopQuantity::Constant(100)) => {}
                _ => return Err("TOP with a percentage".to_owned()),
            },
            Some(top) if top.with_ties || query.limit_clause.is_some() => {
                return Err("TOP WITH TIES".to_owned());
            }
            Some(top) => {
                let limit = match top.quantity {
                    Some(TopQuantity::Constant(rows)) => raw(rows.to_string()),
                    Some(TopQuantity::Expr(rows)) => rows,
                    None => return Err("TOP without a number".to_owned()),
                };
                query.limit_clause =
                    Some(LimitClause::LimitOffset { limit: Some(limit), offset: None, limit_by: Vec::new() });
            }
        }
        Ok(())
    }

    fn select(&self, select: &mut Select) -> Result<(), String> {
        select.select_modifiers = None;
        select.optimizer_hints.clear();
        for condition in [&mut select.selection, &mut select.having].into_iter().flatten() {
            *condition = raw(self.0.condition(condition)?.text);
        }
        if let GroupByExpr::Expressions(keys, modifiers) = &mut select.group_by
            && matches!(modifiers[..], [GroupByWithModifier::Rollup])
        {
            let texts: Result<Vec<String>, String> =
                keys.iter().map(|key| Ok(self.0.expression(key)?.text)).collect();
            *keys = vec![raw(format!("ROLLUP ({})", texts?.join(", ")))];
            modifiers.clear();
        }
        Ok(())
    }
}

fn flow(result: Result<(), String>) -> ControlFlow<String> {
    result.map_or_else(ControlFlow::Break, ControlFlow::Continue)
}

impl VisitorMut for Names<'_, '_> {
    type Break = String;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<String> {
        flow(self.query(query))
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<String> {
        flow(self.select(select))
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<String> {
        match factor {
            TableFactor::Table { name, alias, with_hints, index_directives, args: None, .. } => {
                with_hints.clear();
                index_directives.clear();
                let (target, _) = self.0.relations.find(name);
                let is_renamed = alias.is_none()
                    && name
                        .0
                        .last()
                        .and_then(|part| part.as_ident())
                        .is_some_and(|old| fold(&old.value) != target.name);
                if is_renamed {
                    return ControlFlow::Break(format!("the table {name}, which has another name here,"));
                }
                *name = ObjectName(vec![ObjectNamePart::Identifier(done(target.to_string()))]);
                ControlFlow::Continue(())
            }
            TableFactor::Derived { .. } | TableFactor::NestedJoin { .. } => ControlFlow::Continue(()),
            _ => ControlFlow::Break(format!("the table expression {factor}")),
        }
    }

    fn pre_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<String> {
        if matches!(expression, Expr::Value(value) if matches!(value.value, Value::Placeholder(_))) {
            return ControlFlow::Continue(());
        }
        flow(self.0.expression(expression).map(|sql| *expression = raw(sql.text)))
    }

    fn pre_visit_ident(&mut self, name: &mut Ident) -> ControlFlow<String> {
        if name.span != DONE {
            *name = done(quote(&fold_column(&name.value)));
        }
        ControlFlow::Continue(())
    }
}
