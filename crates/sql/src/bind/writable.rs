//! The target of INSERT, UPDATE and DELETE: a table, or a view that selects rows and columns of one table.
//!
//! A view can be written if it is `SELECT … FROM table_or_such_view [WHERE …]`. Its names then stand for the table's
//! columns, or for expressions over them, which can only be read. Its condition is one more of UPDATE and DELETE. A
//! view with an INSTEAD OF trigger is written like a table.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{
    CHECK_OPTION, CatalogView, ColumnId, DescriptorId, RelationKind, SECURITY_BARRIER, SchemaDescriptor,
    TableDescriptor, TriggerEvent, TriggerMode, TriggerTiming,
};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::definition::Definition;
use super::errors::system_catalog;
use super::row_security::{Policies, refusal};
use super::scope::{Clause, Level, PendingSubquery, ScopeCol, ScopeItem};
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, Distinct, ExprKind, Name, SetExpr, TableRef};

const LIMITED: &str = "Views containing LIMIT or OFFSET are not automatically updatable.";
const SINGLE: &str = "Views that do not select from a single table or view are not automatically updatable.";

/// A table that is written, directly or through a view.
pub(super) struct WriteTarget {
    pub(super) table: Arc<TableDescriptor>,
    /// The table with the names that the statement uses. Columns that the view lacks are hidden. The computed columns
    /// follow those of the table.
    pub(super) shown: Arc<TableDescriptor>,
    /// The table with the defaults that the statement uses. Those of a view replace those of its table.
    pub(super) defaults: Arc<TableDescriptor>,
    /// The columns to which the view that the statement names gives no default. UPDATE does not look below that view.
    pub(super) without_default: Vec<usize>,
    /// The columns that are seen, in the view's order.
    pub(super) order: Vec<usize>,
    /// The tables of a tree. Their row triggers fire.
    members: Vec<Arc<TableDescriptor>>,
    conds: Vec<ViewCond>,
    computed: Vec<ViewExpr>,
    /// Of what the statement names.
    schema: Option<SmolStr>,
    /// The table and each view on the way to it: its place in [`Binder::uses`], and its ids of the table's columns.
    uses: Vec<(usize, Vec<Option<ColumnId>>)>,
    /// The policies of the table, if they apply.
    pub(super) policies: Option<Policies>,
}

/// An expression in the query of a view, and what its names mean.
#[derive(Clone)]
struct ViewExpr {
    expr: ast::Expr,
    view: Arc<TableDescriptor>,
    /// What the statement does with the view.
    event: TriggerEvent,
    name: SmolStr,
    columns: Vec<(SmolStr, usize)>,
    /// The view selects from another view.
    is_over_view: bool,
    path: Vec<Arc<SchemaDescriptor>>,
    /// See [`Binder::view_owner`].
    owner: Option<DescriptorId>,
}

/// The WHERE of a view.
struct ViewCond {
    condition: ViewExpr,
    /// Written rows must satisfy it.
    is_checked: bool,
}

/// A computed column of a written view, for one row of the table.
pub(crate) struct ComputedColumn {
    /// The first column of that row.
    first: ColId,
    pub(super) id: ColId,
    /// `None` if it has a subquery. Then the statement must not read it.
    pub(super) value: Option<Expr>,
}

impl ComputedColumn {
    /// A column that belongs to no view, and stands for this value.
    pub(super) fn alone(id: ColId, value: Expr) -> ComputedColumn {
        ComputedColumn { first: ColId::MAX, id, value: Some(value) }
    }
}

impl WriteTarget {
    /// Whether a statement with these operations must run row by row: see [`Rel::ByRow`].
    pub(super) fn is_by_row(&self, events: &[TriggerEvent]) -> bool {
        let triggers =
            std::iter::once(&self.table).chain(&self.members).flat_map(|table| &table.triggers.list);
        let mut enabled = triggers.filter(|t| t.mode != TriggerMode::Disabled);
        // A row that moves to another partition is deleted and inserted.
        let may_move = self.table.is_partitioned() && events.contains(&TriggerEvent::Update);
        let fires = |trigger: &catalog::TriggerDescriptor| {
            (may_move && trigger.for_each_row) || events.iter().any(|event| trigger.events.contains(event))
        };
        // Policies must see the columns that a partition or child generates, and an inferred region.
        let mut columns = self.members.iter().flat_map(|member| &member.columns);
        let is_generated = |column: &catalog::ColumnDescriptor| {
            matches!(column.generated, catalog::Generated::Stored { .. })
        };
        let checks_new_rows = self.conds.iter().any(|cond| cond.is_checked)
            || (self.policies.is_some() && (columns.any(is_generated) || self.table.home_key().is_some()));
        matches!(self.table.kind, RelationKind::View { .. })
            || enabled.any(fires)
            || (events != [TriggerEvent::Delete] && checks_new_rows)
    }

    /// Whether a view gives a default to this column of the table.
    pub(super) fn has_view_default(&self, at: usize) -> bool {
        self.defaults.columns[at].default != self.table.columns[at].default
    }

    /// For INSERT: the generated columns that a view gives a default. 0A000 if a computed column has one.
    pub(super) fn refusable_defaults(&self) -> Result<Vec<usize>> {
        let stored = self.table.columns.len();
        for at in (stored..self.shown.columns.len()).filter(|at| self.shown.columns[*at].default.is_some()) {
            self.require_stored(&[at], "insert into")?;
        }
        let is_generated = |at: usize| self.defaults.columns[at].generated != catalog::Generated::No;
        Ok((0..stored).filter(|at| is_generated(*at) && self.has_view_default(*at)).collect())
    }

    /// Returns 0A000 if one of these columns is computed by a view.
    pub(super) fn require_stored(&self, ordinals: &[usize], verb: &str) -> Result<()> {
        let computed =
            |at: &usize| self.computed.get(at.checked_sub(self.table.columns.len())?).map(|c| (*at, c));
        let Some((at, column)) = ordinals.iter().find_map(computed) else { return Ok(()) };
        let message = format!(
            "cannot {verb} column \"{}\" of view \"{}\"",
            self.shown.columns[at].name, column.view.name
        );
        Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
            .detail("View columns that are not columns of their base relation are not updatable."))
    }
}

impl Binder<'_> {
    /// What a statement writes to, if it can be written.
    pub(super) fn writable(
        &mut self,
        table: Arc<TableDescriptor>,
        verb: &str,
        only: bool,
    ) -> Result<WriteTarget> {
        let event = match verb {
            "update" => TriggerEvent::Update,
            "delete from" => TriggerEvent::Delete,
            "merge into" => self.merge_event(&table)?,
            _ => TriggerEvent::Insert,
        };
        match &table.kind {
            RelationKind::View { query, search_path }
                if !table.triggers.has_row_trigger(TriggerTiming::InsteadOf, event) =>
            {
                let path = search_path.iter().filter_map(|name| self.catalog.schema(name)).collect();
                self.check_view_depth(&table)?;
                self.views.depth += 1;
                let target = crate::with_stack(|| self.through_view(&table, query, path, (verb, event)));
                self.views.depth -= 1;
                target
            }
            RelationKind::Table if table.materialized.is_some() => Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("cannot change materialized view \"{}\"", table.name),
            )),
            RelationKind::Table | RelationKind::View { .. } => {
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
                let policies = self.policies(&table, self.policies.view_owner)?;
                let members = match table.is_tree() {
                    true => catalog::with_descendants(table.id, |id| self.catalog.table_by_id(id)),
                    false => Vec::new(),
                };
                Ok(WriteTarget {
                    shown: table.clone(),
                    defaults: table.clone(),
                    without_default: Vec::new(),
                    members,
                    table,
                    order,
                    conds: Vec::new(),
                    computed: Vec::new(),
                    schema,
                    uses,
                    policies,
                })
            }
            RelationKind::Virtual => Err(system_catalog(&table.name)),
        }
    }

    /// The operation that decides how MERGE writes to a view: with INSTEAD OF triggers for all its actions, or for none.
    fn merge_event(&self, table: &TableDescriptor) -> Result<TriggerEvent> {
        let events = &self.views.merge_events;
        let has_trigger =
            |event: &TriggerEvent| table.triggers.has_row_trigger(TriggerTiming::InsteadOf, *event);
        if events.iter().any(has_trigger) && !events.iter().all(has_trigger) {
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("cannot merge into view \"{}\"", table.name))
.detail("MERGE is not supported for views with INSTEAD OF triggers for some actions but not all.")
.hint("To enable merging into the view, either provide a full set of INSTEAD OF triggers or drop the existing INSTEAD OF triggers."));
        }
        Ok(events.first().copied().unwrap_or(TriggerEvent::Delete))
    }

    fn through_view(
        &mut self,
        view: &Arc<TableDescriptor>,
        text: &str,
        path: Vec<Arc<SchemaDescriptor>>,
        (verb, event): (&str, TriggerEvent),
    ) -> Result<WriteTarget> {
        let refuse = |why: &str| not_updatable(view, event, why);
        self.search_for_xmin(text);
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
        let before = std::mem::replace(&mut self.policies.view_owner, owner);
        let only = matches!(select.from.as_slice(), [TableRef::Relation { only: true, .. }]);
        let is_over_view = matches!(base.kind, RelationKind::View { .. });
        let target = self.writable(base, verb, only);
        self.policies.view_owner = before;
        let mut target = target?;
        let named = target.order.iter().copied().chain(target.shown.addressable_hidden_columns());
        let mut columns: Vec<(SmolStr, usize)> =
            named.map(|at| (SmolStr::new(&target.shown.columns[at].name), at)).collect();
        for ((name, _), new) in columns.iter_mut().zip(alias.iter().flat_map(|alias| &alias.columns)) {
            name.clone_from(&new.text);
        }
        let name = alias.map_or_else(|| SmolStr::new(&target.shown.name), |alias| alias.name.text.clone());
        let over_base = |expr: &ast::Expr| ViewExpr {
            expr: expr.clone(),
            view: view.clone(),
            event,
            name: name.clone(),
            columns: columns.clone(),
            is_over_view,
            path: path.clone(),
            owner,
        };
        let mut shown = (*target.shown).clone();
        let mut order = Vec::with_capacity(view.columns.len());
        for (item, seen) in select.items.iter().zip(&view.columns) {
            let wanted = match &item.expr.kind {
                ExprKind::Column(column) => column.last().map(|n| &n.text),
                _ => None,
            };
            match columns.iter().find(|(name, _)| Some(name) == wanted) {
                Some((_, at)) if !order.contains(at) => order.push(*at),
                _ => {
                    order.push(shown.columns.len());
                    shown.columns.push(seen.clone());
                    target.computed.push(over_base(&item.expr));
                }
            }
        }
        (shown.id, shown.name) = (view.id, view.name.clone());
        for (at, column) in shown.columns.iter_mut().enumerate() {
            match order.iter().position(|o| *o == at).and_then(|i| view.columns.get(i)) {
                Some(seen) => (column.name, column.hidden) = (seen.name.clone(), false),
                // A hidden column of this name could still be written.
                None if [catalog::EXPIRATION_COLUMN, catalog::REGION_COLUMN]
                    .contains(&column.name.as_str()) =>
                {
                    (column.name, column.hidden) = (String::new(), true);
                }
                None => column.hidden = true,
            }
        }
        let without_default = order.iter().zip(&view.columns).filter(|(_, seen)| seen.default.is_none());
        target.without_default = without_default.map(|(at, _)| *at).collect();
        self.prefer_domain_defaults(&mut target);
        for (at, seen) in order.iter().zip(&view.columns).filter(|(_, seen)| seen.default.is_some()) {
            shown.columns[*at].default.clone_from(&seen.default);
            let Some(column) = Arc::make_mut(&mut target.defaults).columns.get_mut(*at) else { continue };
            column.default.clone_from(&seen.default);
            if matches!(column.generated, catalog::Generated::Identity { always: false, .. }) {
                column.generated = catalog::Generated::No;
            }
        }
        if let Some(expr) = &select.filter {
            let is_checked = view.option(CHECK_OPTION).is_some();
            target.conds.push(ViewCond { condition: over_base(expr), is_checked });
        }
        if view.option(CHECK_OPTION).is_some_and(|option| option.eq_ignore_ascii_case("cascaded")) {
            target.conds.iter_mut().for_each(|cond| cond.is_checked = true);
        }
        let schema = self.schema_name(&shown);
        let own_id = |at| Some(view.columns.get(order.iter().position(|o| *o == at)?)?.id);
        target.uses.push((used, (0..shown.columns.len()).map(own_id).collect()));
        Ok(WriteTarget { shown: Arc::new(shown), order, schema, ..target })
    }

    /// A column of a view that has no default takes that of its domain, before any of the relation below.
    fn prefer_domain_defaults(&self, target: &mut WriteTarget) {
        for at in &target.without_default {
            let Some(column) = target.defaults.columns.get(*at) else { continue };
            let ty = column.ty.domain().and_then(|oid| self.catalog.type_by_id(DescriptorId(oid)));
            let has_default = ty.is_some_and(|ty| ty.domain().is_some_and(|own| own.default.is_some()));
            if has_default && column.generated == catalog::Generated::No {
                Arc::make_mut(&mut target.defaults).columns[*at].default = None;
            }
        }
    }

    /// Records that a statement needs a privilege on these columns of its target.
    pub(super) fn need(&mut self, target: &WriteTarget, privilege: Privileges, ordinals: &[usize]) {
        for (at, columns) in &target.uses {
            let table = &mut self.uses.tables[*at];
            match privilege {
                Privileges::DELETE => table.whole = table.whole | privilege,
                _ => table.need(privilege, ordinals.iter().filter_map(|ordinal| columns[*ordinal])),
            }
        }
    }

    /// Records ids of the table's columns, and adds the computed columns for them. Those that the text names need
    /// SELECT.
    pub(super) fn may_read(&mut self, target: &WriteTarget, ids: &[ColId]) -> Result<()> {
        let mut all = ids.to_vec();
        for (column, shown) in target.computed.iter().zip(&target.shown.columns[ids.len()..]) {
            let (value, level) = self.view_expr(target, column, &all, Clause::Select)?;
            let returns = [
                (!level.aggs.calls.is_empty(), "aggregate functions"),
                (!level.windows.is_empty(), "window functions"),
                (!level.sets.is_empty(), "set-returning functions"),
            ];
            if let Some((_, what)) = returns.iter().find(|(found, _)| *found) {
                let why = format!("Views that return {what} are not automatically updatable.");
                return Err(not_updatable(&column.view, column.event, &why));
            }
            let (value, id) = (self.resolve_unknown(value)?, self.new_col(&shown.name, shown.ty));
            let read = crate::logical::expr_cols(&value);
            for (at, columns) in target.uses.iter().filter(|(_, columns)| columns.len() <= all.len()) {
                let read = all.iter().zip(columns).filter(|(id, _)| read.contains(id));
                self.uses.tables[*at].readable.extend(read.filter_map(|(_, column)| Some((id, (*column)?))));
            }
            let is_plain =
                level.pending.is_empty() && !self.views.computed.iter().any(|other| read.contains(&other.id));
            let first = ids.first().copied().unwrap_or(id);
            self.views.computed.push(ComputedColumn { first, id, value: is_plain.then_some(value) });
            all.push(id);
        }
        let stored = target.order.iter().any(|at| *at < ids.len());
        if let Some(column) = target.computed.last().filter(|c| !stored && c.event != TriggerEvent::Delete) {
            let why = "Views that have no updatable columns are not automatically updatable.";
            return Err(not_updatable(&column.view, column.event, why));
        }
        if let Some((_, columns)) = target.uses.last() {
            let own = all.iter().zip(columns).filter_map(|(id, column)| Some((*id, (*column)?)));
            self.note_written_columns(target.shown.id, own);
        }
        for (at, columns) in &target.uses {
            let readable = all.iter().zip(columns).filter_map(|(id, column)| Some((*id, (*column)?)));
            self.uses.tables[*at].readable.extend(readable);
        }
        Ok(())
    }

    /// These ids of a table's columns, and those of the computed columns for them.
    pub(super) fn with_computed(&self, ids: &[ColId]) -> Vec<ColId> {
        let computed = self.views.computed.iter().filter(|column| ids.first() == Some(&column.first));
        ids.iter().copied().chain(computed.map(|column| column.id)).collect()
    }

    /// Returns 0A000 if a statement reads a computed column that has a subquery.
    pub(super) fn refuse_computed_subqueries(&self, rel: &Rel) -> Result<()> {
        let mut lacking = self.views.computed.iter().filter(|column| column.value.is_none()).peekable();
        let free = if lacking.peek().is_some() { rel.free_cols() } else { Vec::new() };
        match lacking.find(|column| free.contains(&column.id)) {
            Some(column) => Err(Error::unsupported(format!(
                "reading column \"{}\", which has a subquery, in a statement that writes to its view",
                self.cols[column.id as usize].name
            ))),
            None => Ok(()),
        }
    }

    /// A scope item for the target, after [`Binder::may_read`] for these ids.
    pub(super) fn target_item(&self, target: &WriteTarget, alias: Option<&Name>, ids: &[ColId]) -> ScopeItem {
        let mut item = Binder::table_item(&target.shown.name, alias, &target.table, ids);
        if !Arc::ptr_eq(&target.table, &target.shown) {
            let ids = self.with_computed(ids);
            let col = |at: &usize| ScopeCol {
                name: SmolStr::new(&target.shown.columns[*at].name),
                id: ids[*at],
                hidden: false,
            };
            item.cols = target.order.iter().map(col).collect();
            item.table = Some(target.shown.id);
        }
        item.schema = target.schema.clone().filter(|_| alias.is_none());
        item
    }

    /// Only rows that the views show are changed.
    pub(super) fn seen_rows(&mut self, target: &WriteTarget, mut rel: Rel, ids: &[ColId]) -> Result<Rel> {
        for ViewCond { condition, .. } in &target.conds {
            let (bound, subqueries) = self.view_condition(target, condition, ids)?;
            rel = Rel::Filter { input: Box::new(attach_all(rel, subqueries)), conds: vec![bound] };
            if condition.view.is_on(SECURITY_BARRIER) {
                rel = Rel::Barrier { input: Box::new(rel) };
            }
        }
        Ok(rel)
    }

    /// The name of the first view whose CHECK OPTION a row violates, or NULL. `None` if no view has the option.
    pub(super) fn violated_view(
        &mut self,
        target: &WriteTarget,
        ids: &[ColId],
    ) -> Result<Option<(Expr, Vec<PendingSubquery>)>> {
        let (mut whens, mut subqueries) = (Vec::new(), Vec::new());
        for ViewCond { condition, .. } in target.conds.iter().filter(|cond| cond.is_checked) {
            let (bound, own) = self.view_condition(target, condition, ids)?;
            subqueries.extend(own);
            whens.push((is_not_true(bound), Expr::Const(Datum::text(&condition.view.name), Type::Text)));
        }
        Ok((!whens.is_empty()).then_some((Expr::Case { whens, otherwise: None, ty: Type::Text }, subqueries)))
    }

    /// For each view with a WHERE, from the inside out, a plan that fails if it hides the row that ON CONFLICT has found.
    /// The plans are separate, so that no subquery of a view runs on a row that an inner view hides.
    pub(super) fn visibility_plans(&mut self, target: &WriteTarget, found: &[ColId]) -> Result<Vec<Rel>> {
        let mut plans = Vec::with_capacity(target.conds.len());
        for ViewCond { condition, .. } in &target.conds {
            let (bound, subqueries) = self.view_condition(target, condition, found)?;
            let message = format!("conflicting row is not visible through view \"{}\"", condition.view.name);
            let whens = vec![(is_not_true(bound), Expr::Const(Datum::text(message), Type::Text))];
            let violation = Expr::Case { whens, otherwise: None, ty: Type::Text };
            plans.push(self.row_plan(vec![refusal(violation)], subqueries));
        }
        Ok(plans)
    }

    fn view_condition(
        &mut self,
        target: &WriteTarget,
        condition: &ViewExpr,
        ids: &[ColId],
    ) -> Result<(Expr, Vec<PendingSubquery>)> {
        let (bound, level) = self.view_expr(target, condition, &self.with_computed(ids), Clause::Where)?;
        Ok((self.coerce_bool(bound, ast::NO_POS, "WHERE")?, level.pending))
    }

    /// Binds an expression of a view over these columns. Also returns its query level.
    fn view_expr(
        &mut self,
        target: &WriteTarget,
        of: &ViewExpr,
        ids: &[ColId],
        clause: Clause,
    ) -> Result<(Expr, Level)> {
        let col =
            |(name, at): &(SmolStr, usize)| ScopeCol { name: name.clone(), id: ids[*at], hidden: false };
        let mut item = Binder::table_item(&of.name, None, &target.table, ids);
        // A table keeps its hidden columns and their positions, because ctid and tableoid are made from them.
        if of.is_over_view {
            item.cols = of.columns.iter().map(col).collect();
        } else {
            for (name, at) in &of.columns {
                if let Some(own) = item.cols.get_mut(*at) {
                    own.name.clone_from(name);
                }
            }
        }
        let before_path = self.path.replace(of.path.clone());
        let before_ctes = std::mem::take(&mut self.cte_scope);
        let before_owner = std::mem::replace(&mut self.policies.view_owner, of.owner);
        let named = self.seen.len();
        self.views.depth += 1;
        self.levels.push(Level { clause, opaque: true, items: vec![item], ..Level::new() });
        let bound = self.in_definition(Definition::of_view(&of.view), |b| b.expr(&of.expr));
        let level = self.levels.pop().unwrap_or_else(Level::new);
        self.views.depth -= 1;
        self.policies.view_owner = before_owner;
        // The view names these columns, not the statement.
        let inside = self.seen.split_off(named);
        self.seen.extend(inside.into_iter().filter(|(id, _)| !ids.contains(id)));
        self.cte_scope = before_ctes;
        self.path = before_path;
        Ok((bound.map_err(super::from::without_position)?, level))
    }
}

fn is_not_true(condition: Expr) -> Expr {
    Expr::Not(Box::new(Expr::Coalesce(vec![condition, Expr::bool(false)], Type::Bool)))
}

/// The error 55000 for a view that cannot be written.
fn not_updatable(view: &TableDescriptor, event: TriggerEvent, why: &str) -> Error {
    let (verb, doing) = match event {
        TriggerEvent::Update => ("update", "updating"),
        TriggerEvent::Delete => ("delete from", "deleting from"),
        _ => ("insert into", "inserting into"),
    };
    let event = event.name();
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("cannot {verb} view \"{}\"", view.name))
        .detail(why.to_owned())
        .hint(format!(
            "To enable {doing} the view, provide an INSTEAD OF {event} trigger or an unconditional ON {event} DO INSTEAD rule."
        ))
}

/// Returns 0A000 if the form of a view's query does not allow WITH CHECK OPTION.
pub(super) fn allow_check_option(query: &ast::Query) -> Result<()> {
    simple(query).map(drop).map_err(|why| {
        let message = "WITH CHECK OPTION is supported only on automatically updatable views";
        Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).hint(why)
    })
}

/// The parts of a query that is no more than some columns and rows of one relation; or why it is more.
fn simple(
    query: &ast::Query,
) -> std::result::Result<(&ast::Select, &[Name], Option<&ast::Alias>), &'static str> {
    if query.with.is_some() {
        return Err("Views containing WITH are not automatically updatable.");
    }
    let is_limited = query.limit.is_some() || query.offset.is_some();
    let select: &ast::Select = match &query.body {
        SetExpr::Select(select) => select,
        SetExpr::Query(_) if is_limited => return Err(LIMITED),
        SetExpr::Query(inner) => return crate::with_stack(|| simple(inner)),
        _ => return Err("Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable."),
    };
    if !matches!(select.distinct, Distinct::No) {
        return Err("Views containing DISTINCT are not automatically updatable.");
    }
    if !select.group_by.is_empty() {
        return Err("Views containing GROUP BY are not automatically updatable.");
    }
    if select.having.is_some() {
        return Err("Views containing HAVING are not automatically updatable.");
    }
    if is_limited {
        return Err(LIMITED);
    }
    match select.from.as_slice() {
        [TableRef::Relation { sample: Some(_), .. }] => {
            Err("Views containing TABLESAMPLE are not automatically updatable.")
        }
        [TableRef::Relation { name, alias, .. }] => Ok((select, name.as_slice(), alias.as_ref())),
        _ => Err(SINGLE),
    }
}

/// How a statement would write to a view. `None` if it cannot, or only through a trigger that does not count.
fn try_write(
    view: &TableDescriptor,
    verb: &str,
    catalog: &dyn CatalogView,
    with_triggers: bool,
) -> Option<WriteTarget> {
    let mut view = matches!(view.kind, RelationKind::View { .. }).then(|| view.clone())?;
    view.triggers.list.retain(|_| with_triggers);
    let target = super::table::alone(catalog, |binder| {
        let target = binder.writable(Arc::new(view), verb, false)?;
        let ids = binder.table_cols(&target.table);
        binder.may_read(&target, &ids).map(|()| target)
    });
    target.ok().filter(|target| with_triggers || !matches!(target.table.kind, RelationKind::View { .. }))
}

/// The operations that a view allows; none for other relations. `with_triggers`: INSTEAD OF triggers count.
pub fn view_writes(
    view: &TableDescriptor,
    catalog: &dyn CatalogView,
    with_triggers: bool,
) -> Vec<TriggerEvent> {
    let all = [
        ("insert into", TriggerEvent::Insert),
        ("update", TriggerEvent::Update),
        ("delete from", TriggerEvent::Delete),
    ];
    let allowed = all.into_iter().filter(|(verb, _)| try_write(view, verb, catalog, with_triggers).is_some());
    allowed.map(|(_, event)| event).collect()
}

/// The columns of a view that UPDATE can assign; none for other relations.
pub fn updatable_columns(
    view: &TableDescriptor,
    catalog: &dyn CatalogView,
    with_triggers: bool,
) -> Vec<ColumnId> {
    let Some(target) = try_write(view, "update", catalog, with_triggers) else { return Vec::new() };
    let stored = view.columns.iter().zip(&target.order).filter(|(_, at)| **at < target.table.columns.len());
    stored.map(|(column, _)| column.id).collect()
}
