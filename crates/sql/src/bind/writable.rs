//! The target of INSERT, UPDATE and DELETE: a table, or a view that selects rows and columns of one table.
//!
//! A view can be written if it is `SELECT columns FROM table_or_such_view [WHERE …]`. Its names then stand for the
//! table's columns, and its condition is one more of UPDATE and DELETE.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{ColumnId, DescriptorId, RelationKind, SECURITY_BARRIER, SchemaDescriptor, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;

use super::errors::system_catalog;
use super::row_security::Policies;
use super::scope::{Clause, Level, ScopeCol, ScopeItem};
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, Distinct, ExprKind, Name, SetExpr, TableRef};

const SINGLE: &str = "Views that do not select from a single table or view are not automatically updatable.";

/// A table that is written, directly or through a view.
pub(super) struct Writable {
    pub(super) table: Arc<TableDescriptor>,
    /// The table with the names that the statement uses. Columns that the view lacks are hidden.
    pub(super) shown: Arc<TableDescriptor>,
    /// The columns that are seen, in the view's order.
    pub(super) order: Vec<usize>,
    conds: Vec<ViewCond>,
    /// Of what the statement names.
    schema: Option<SmolStr>,
    /// The table and each view on the way to it: its place in [`Binder::uses`], and its ids of the table's columns.
    uses: Vec<(usize, Vec<Option<ColumnId>>)>,
    /// The policies of the table, if they apply.
    pub(super) policies: Option<Policies>,
}

/// The WHERE of a view, and what its names mean.
struct ViewCond {
    expr: ast::Expr,
    name: SmolStr,
    columns: Vec<(SmolStr, usize)>,
    path: Vec<Arc<SchemaDescriptor>>,
    /// See [`Binder::view_owner`].
    owner: Option<DescriptorId>,
    is_barrier: bool,
}

impl Writable {
    /// A scope item over the table's columns by these ids.
    pub(super) fn item(&self, alias: Option<&Name>, ids: &[ColId]) -> ScopeItem {
        let mut item = Binder::table_item(&self.shown.name, alias, &self.table, ids);
        if !Arc::ptr_eq(&self.table, &self.shown) {
            let col = |at: &usize| ScopeCol {
                name: SmolStr::new(&self.shown.columns[*at].name),
                id: ids[*at],
                hidden: false,
            };
            item.cols = self.order.iter().map(col).collect();
            item.table = Some(self.shown.id);
        }
        item.schema = self.schema.clone().filter(|_| alias.is_none());
        item
    }
}

impl Binder<'_> {
    /// What a statement writes to, if it can be written.
    pub(super) fn writable(
        &mut self,
        table: Arc<TableDescriptor>,
        verb: &str,
        only: bool,
    ) -> Result<Writable> {
        match &table.kind {
            RelationKind::Table if table.materialized.is_some() => Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("cannot change materialized view \"{}\"", table.name),
            )),
            RelationKind::Table => {
                // New rows go to partitions, but not to other children.
                let inserts = verb == "insert into";
                let is_alone = if table.is_partitioned() {
                    only && !inserts && verb != "merge into"
                } else {
                    only || inserts
                };
                if only && table.is_partitioned() && !is_alone && !inserts {
                    return Err(Error::unsupported("MERGE INTO ONLY a partitioned table"));
                }
                let table = if is_alone { table.clone() } else { table.tree() };
                let order = (0..table.columns.len()).filter(|i| !table.columns[*i].hidden).collect();
                let schema = self.schema_name(&table);
                let uses = vec![(self.uses.tables.len(), table.columns.iter().map(|c| Some(c.id)).collect())];
                self.note_use(table.id, Privileges::NONE);
                let policies = self.policies(&table, self.view_owner)?;
                Ok(Writable { shown: table.clone(), table, order, conds: Vec::new(), schema, uses, policies })
            }
            RelationKind::Virtual => Err(system_catalog(&table.name)),
            RelationKind::View { query, search_path } => {
                let path = search_path.iter().filter_map(|name| self.catalog.schema(name)).collect();
                self.through_view(&table, query, path, verb)
            }
        }
    }

    fn through_view(
        &mut self,
        view: &Arc<TableDescriptor>,
        text: &str,
        path: Vec<Arc<SchemaDescriptor>>,
        verb: &str,
    ) -> Result<Writable> {
        let (doing, event) = match verb {
            "update" => ("updating", "UPDATE"),
            "delete from" => ("deleting from", "DELETE"),
            _ => ("inserting into", "INSERT"),
        };
        let refuse = |why: &str| {
            Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("cannot {verb} view \"{}\"", view.name),
            )
            .detail(why.to_owned())
            .hint(format!(
                "To enable {doing} the view, provide an INSTEAD OF {event} trigger or an unconditional ON {event} DO INSTEAD rule."
            ))
        };
        let query = crate::parse::parse_query(text).map_err(super::from::without_position)?;
        let (select, from, alias) = simple(&query).map_err(refuse)?;
        let before = self.path.replace(path.clone());
        let found = self.find_table(from);
        self.path = before;
        let base = found?.ok_or_else(|| super::missing_relation(from))?;
        if matches!(base.kind, RelationKind::Virtual) {
            return Err(refuse(SINGLE));
        }
        self.depend(&base);
        let (used, owner) = (self.uses.tables.len(), self.owner_inside(view));
        self.note_use(view.id, Privileges::NONE);
        let before = std::mem::replace(&mut self.view_owner, owner);
        let only = matches!(select.from.as_slice(), [TableRef::Relation { only: true, .. }]);
        let target = self.writable(base, verb, only);
        self.view_owner = before;
        let mut target = target?;
        let columns: Vec<(SmolStr, usize)> =
            target.order.iter().map(|at| (SmolStr::new(&target.shown.columns[*at].name), *at)).collect();
        let name = alias.map_or_else(|| SmolStr::new(&target.shown.name), |alias| alias.text.clone());
        let mut order = Vec::with_capacity(view.columns.len());
        for item in &select.items {
            let ExprKind::Column(column) = &item.expr.kind else {
                return Err(Error::unsupported(format!(
                    "writing to view \"{}\" with computed columns",
                    view.name
                )));
            };
            let wanted = column.last().map(|n| &n.text);
            let at = columns.iter().find(|(name, _)| Some(name) == wanted).map(|(_, at)| *at);
            match at {
                Some(at) if !order.contains(&at) => order.push(at),
                _ => {
                    return Err(Error::unsupported(format!(
                        "writing to view \"{}\" with a column that it has twice",
                        view.name
                    )));
                }
            }
        }
        let mut shown = (*target.table).clone();
        (shown.id, shown.name) = (view.id, view.name.clone());
        for (at, column) in shown.columns.iter_mut().enumerate() {
            match order.iter().position(|o| *o == at).and_then(|i| view.columns.get(i)) {
                Some(seen) => column.name = seen.name.clone(),
                None => column.hidden = true,
            }
        }
        if let Some(expr) = &select.filter {
            target.conds.push(ViewCond {
                expr: expr.clone(),
                name,
                columns,
                path,
                owner,
                is_barrier: view.is_on(SECURITY_BARRIER),
            });
        }
        let schema = self.schema_name(&shown);
        let own_id = |at| Some(view.columns.get(order.iter().position(|o| *o == at)?)?.id);
        target.uses.push((used, (0..shown.columns.len()).map(own_id).collect()));
        Ok(Writable { shown: Arc::new(shown), order, schema, ..target })
    }

    /// Records that a statement needs a privilege on these columns of its target.
    pub(super) fn need(&mut self, target: &Writable, privilege: Privileges, ordinals: &[usize]) {
        for (at, columns) in &target.uses {
            let table = &mut self.uses.tables[*at];
            match privilege {
                Privileges::DELETE => table.whole = table.whole | privilege,
                _ => table.need(privilege, ordinals.iter().filter_map(|ordinal| columns[*ordinal])),
            }
        }
    }

    /// Records ids of the target's columns. Those that the text names need SELECT.
    pub(super) fn may_read(&mut self, target: &Writable, ids: &[ColId]) {
        for (at, columns) in &target.uses {
            let readable = ids.iter().zip(columns).filter_map(|(id, column)| Some((*id, (*column)?)));
            self.uses.tables[*at].readable.extend(readable);
        }
    }

    /// Only rows that the views show are changed.
    pub(super) fn seen_rows(&mut self, target: &Writable, mut rel: Rel, ids: &[ColId]) -> Result<Rel> {
        for cond in &target.conds {
            let cols = cond
                .columns
                .iter()
                .map(|(name, at)| ScopeCol { name: name.clone(), id: ids[*at], hidden: false })
                .collect();
            let mut item = Binder::table_item(&cond.name, None, &target.table, ids);
            item.cols = cols;
            let mut level = Level::new();
            level.clause = Clause::Where;
            level.opaque = true;
            level.items.push(item);
            let before_path = self.path.replace(cond.path.clone());
            let before_ctes = std::mem::take(&mut self.cte_scope);
            let before_owner = std::mem::replace(&mut self.view_owner, cond.owner);
            self.view_depth += 1;
            self.levels.push(level);
            let bound = self.expr(&cond.expr).and_then(|e| self.coerce_bool(e, cond.expr.pos, "WHERE"));
            let level = self.levels.pop();
            self.view_depth -= 1;
            self.view_owner = before_owner;
            // The statement itself has not named any of them yet.
            self.seen.retain(|(id, _)| !ids.contains(id));
            self.cte_scope = before_ctes;
            self.path = before_path;
            let bound = bound.map_err(super::from::without_position)?;
            rel = attach_all(rel, level.map(|level| level.pending).unwrap_or_default());
            rel = Rel::Filter { input: Box::new(rel), conds: vec![bound] };
            if cond.is_barrier {
                rel = Rel::Barrier { input: Box::new(rel) };
            }
        }
        Ok(rel)
    }
}

/// The parts of a query that is no more than some columns and rows of one relation; or why it is more.
fn simple(query: &ast::Query) -> std::result::Result<(&ast::Select, &[Name], Option<&Name>), &'static str> {
    if query.with.is_some() {
        return Err("Views containing WITH are not automatically updatable.");
    }
    let SetExpr::Select(select) = &query.body else {
        return Err("Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable.");
    };
    let select: &ast::Select = select;
    if !matches!(select.distinct, Distinct::No) {
        return Err("Views containing DISTINCT are not automatically updatable.");
    }
    if !select.group_by.is_empty() {
        return Err("Views containing GROUP BY are not automatically updatable.");
    }
    if select.having.is_some() {
        return Err("Views containing HAVING are not automatically updatable.");
    }
    if query.limit.is_some() || query.offset.is_some() {
        return Err("Views containing LIMIT or OFFSET are not automatically updatable.");
    }
    match select.from.as_slice() {
        [TableRef::Relation { name, alias, .. }] if alias.as_ref().is_none_or(|a| a.columns.is_empty()) => {
            Ok((select, name.as_slice(), alias.as_ref().map(|a| &a.name)))
        }
        _ => Err(SINGLE),
    }
}
