//! UPDATE of a counter: the change of its rows is left to the commit, and takes no lock (docs/sql/counters.md).
//!
//! That is only a faster way. It is tried first, and has no effect unless it does the whole statement. So all errors, and
//! all statements that find fewer rows than they name, come from the ordinary operator.

use std::sync::Arc;

use base::Key;
use catalog::{Generated, IndexKeyKind, KeyedChange, TableDescriptor, TableLayout, layout};
use datum::Result;
use exec_state::basics::bounds::{self, Preconditions};
use exec_state::basics::expressions::{checks_of, over_table};
use exec_state::basics::planted::{self, Bug};
use exec_state::session::counters::{RowChange, ScanTarget};
use exec_state::transaction::RowWrite;
use sql::plan::{KeyBounds, LockWaitPolicy, Plan, PlanKind, Query, RowLock, Scan};
use sql_eval::program::OnRow;
use sql_eval::{Expr, RowUpdate};
use txn::Read;

use super::claims::row_of_entry;
use super::row_update::{add_xmin, assignments, pushed_filter, row_checks};
use crate::scan::lock_options;
use crate::{BoxOperator, Cx, Next, Operator};

/// Why a statement takes the ordinary way, as EXPLAIN says it.
pub type Obstacle = &'static str;

const NOT_BY_KEY: Obstacle = "rows are not found by a unique key alone";
const AT_GATEWAY: Obstacle = "an expression is not immutable, or calls a user's function";

/// The operator of an UPDATE: the ordinary one, unless the statement increments a counter.
pub(crate) fn around<'p>(plan: &'p Plan, ordinary: BoxOperator<'p>) -> BoxOperator<'p> {
    match Increment::of(plan) {
        Some(increment) => Box::new(CounterUpdate { untried: Some(increment), ordinary: Some(ordinary) }),
        None => ordinary,
    }
}

/// How a query changes its counters, for EXPLAIN.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Way {
    Deferred,
    Locked(Obstacle),
}

impl Way {
    /// The way that the plan allows; `None` if the query increments no counter.
    pub fn of(query: &Query, cx: &Cx<'_>) -> Result<Option<Way>> {
        let nodes = query.nodes();
        let Some(increment) = nodes.iter().copied().find_map(Increment::of) else { return Ok(None) };
        let sources = if nodes.iter().any(|plan| matches!(plan.kind, PlanKind::ByRow { .. })) {
            Err("triggers, or checks row by row")
        } else if query.ctes.is_empty() {
            increment.sources()
        } else {
            Err("WITH")
        };
        let mut obstacle = sources.as_ref().err().copied();
        for source in sources.iter().flatten() {
            obstacle = obstacle.or(increment.row_update(source, cx)?.err());
        }
        Ok(Some(obstacle.map_or(Way::Deferred, Way::Locked)))
    }

    /// The way that was taken, once it is known whether the query has deferred anything.
    pub fn taken(self, has_deferred: bool) -> Way {
        match self {
            Way::Deferred if !has_deferred => Way::Locked("the state of the row or of the transaction"),
            way => way,
        }
    }

    /// The name and the value of its property in a plan.
    pub(crate) fn shown(self) -> (&'static str, String) {
        match self {
            Way::Deferred => ("Counter Update", "deferred".to_owned()),
            Way::Locked(obstacle) => ("Counter Update", format!("locked ({obstacle})")),
        }
    }
}

struct CounterUpdate<'p> {
    untried: Option<Increment<'p>>,
    /// `None` once the statement is deferred.
    ordinary: Option<BoxOperator<'p>>,
}

impl Operator for CounterUpdate<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(increment) = self.untried.take()
                && increment.defer(cx).await?
            {
                self.ordinary = None;
            }
            match &mut self.ordinary {
                Some(ordinary) => ordinary.next(cx).await,
                None => Ok(None),
            }
        })
    }
}

/// An UPDATE that computes a counter from its old value. The fields are those of its plan.
struct Increment<'p> {
    table: &'p TableDescriptor,
    input: &'p Plan,
    set: &'p [(usize, Expr)],
    checks: &'p [(String, Expr)],
    has_returning: bool,
}

/// A search by key in the table of the statement, or in one of its partitions or children.
struct Source<'p> {
    scan: &'p Scan,
    /// The input of the UPDATE, over the output of the scan; `None` if it is that output.
    projection: Option<&'p [Expr]>,
}

impl<'p> Increment<'p> {
    fn of(plan: &'p Plan) -> Option<Increment<'p>> {
        let PlanKind::Update { table, input, set, checks, returning } = &plan.kind else { return None };
        let is_increment = |(at, value): &(usize, Expr)| {
            table.columns.get(*at).is_some_and(|column| column.commutative)
                && value.columns().contains(&(*at as u32))
        };
        if !set.iter().any(is_increment) {
            return None;
        }
        Some(Increment { table, input, set, checks, has_returning: !returning.is_empty() })
    }

    /// Leaves the statement to the commit. Returns `false` if the ordinary operator must run.
    async fn defer(&self, cx: &mut Cx<'_>) -> Result<bool> {
        if cx.tx.writes.defers_nothing || cx.state.triggers.written.is_some() {
            return Ok(false);
        }
        let Ok(sources) = self.sources() else { return Ok(false) };
        let mut found = None;
        for source in &sources {
            let Some(keys) = cx.waiting(|cx| source.keys(cx)).await? else { return Ok(false) };
            // Parameters rule out the other partitions.
            if !keys.is_empty() && found.replace((source, keys)).is_some() {
                return Ok(false);
            }
        }
        let Some((source, mut keys)) = found else { return Ok(false) };
        let Ok(mut update) = self.row_update(source, cx)? else { return Ok(false) };
        if cx.node.stores_values_apart() && update.has_large_constant() {
            return Ok(false);
        }
        let (scan, mark) = (source.scan, cx.tx.txn().guard_mark());
        let layout = cx.layout(&scan.table)?;
        add_xmin(&mut update, layout.primary_with_xmin.clone(), cx.session().written_xmin());
        let index = layout.secondary.iter().position(|index| index.id == scan.index);
        if let Some(index) = index {
            // The entry has no counter, so the commit may depend on it.
            let entries = cx.tx.get(&keys, Read::ForWrite).await?;
            let mut rows = Vec::with_capacity(keys.len());
            for (key, entry) in keys.iter().zip(entries) {
                rows.extend(entry.map(|entry| row_of_entry(&layout, index, key, &entry)).transpose()?);
            }
            keys = rows;
        }
        let (wait, update) =
            (lock_options(RowLock::NoKeyUpdate, LockWaitPolicy::Block, cx).wait, Arc::new(update));
        let is_noted = cx.tx.orders_changes(&scan.table);
        if keys.is_empty()
            || (is_noted && has_written_any(&keys, cx)?)
            || !cx.tx.defer_update(&keys, &update, wait).await?
        {
            cx.tx.forget_guards(mark);
            return Ok(false);
        }
        if is_noted {
            keys.iter().try_for_each(|key| cx.tx.note_row(&scan.table, RowWrite::DeferredUpdate(key)))?;
        }
        let rows = keys.len();
        cx.counters().scanned(ScanTarget::lookup(scan), rows as u64, rows as u64);
        cx.counters().changed(&scan.table, RowChange::Update(rows), rows);
        cx.state.affected += rows as u64;
        Ok(true)
    }

    fn sources(&self) -> std::result::Result<Vec<Source<'p>>, Obstacle> {
        if self.has_returning {
            return Err("RETURNING");
        }
        // The check of a policy has no name.
        if self.checks.iter().any(|(name, _)| name.is_empty()) {
            return Err("row-level security");
        }
        let input: &'p Plan = self.input;
        let members = match &input.kind {
            PlanKind::Append(members) if self.table.is_tree() => members.as_slice(),
            _ => std::slice::from_ref(input),
        };
        let is_target = |source: &Source<'_>| self.table.is_tree() || source.scan.table.id == self.table.id;
        members.iter().map(|member| Source::of(member).filter(is_target).ok_or(NOT_BY_KEY)).collect()
    }

    /// The change of a row that a source finds, in the columns of the table that stores it.
    fn row_update(
        &self,
        source: &Source<'_>,
        cx: &Cx<'_>,
    ) -> Result<std::result::Result<RowUpdate, Obstacle>> {
        let (table, catalog) = (&source.scan.table, &cx.session().catalog);
        if table.columns.iter().any(|column| matches!(column.generated, Generated::Stored { .. })) {
            return Ok(Err("generated columns"));
        }
        if catalog.snapshot.has_publications()
            && catalog.snapshot.check_replica_identity(table, KeyedChange::Update).is_err()
        {
            return Ok(Err("replica identity"));
        }
        let (layout, mut set) = (cx.layout(table)?, Vec::with_capacity(self.set.len()));
        for (at, value) in self.set {
            let at = match self.table.is_tree() {
                true => table.column_named(&self.table.columns[*at].name),
                false => Some(*at),
            };
            match at {
                Some(at) if !is_in_key(&layout, at, cx)? => set.push((at, source.over_stored_row(value))),
                _ => return Ok(Err("an assigned column is in an index, a foreign key or a partition key")),
            }
        }
        // Each table of a tree enforces its own constraints.
        let own_checks = if self.table.is_tree() { checks_of(table, catalog)? } else { Vec::new() };
        let checks = if self.table.is_tree() { own_checks.as_slice() } else { self.checks };
        let (Some(set), Some(filter)) =
            (assignments(&set, cx)?, pushed_filter(source.scan.filter.as_ref(), cx)?)
        else {
            return Ok(Err(AT_GATEWAY));
        };
        let Some(checks) = row_checks(table, &set, checks, cx)? else { return Ok(Err(AT_GATEWAY)) };
        let (layout, on_row) = (layout.primary.clone(), OnRow::Update { filter, set });
        Ok(Ok(RowUpdate { layout, insert: None, on_row, checks, returning: Vec::new() }))
    }
}

impl<'p> Source<'p> {
    /// `None` unless the plan looks up whole primary keys, or one whole key of a unique index.
    fn of(plan: &'p Plan) -> Option<Source<'p>> {
        let (below, projection) = match &plan.kind {
            PlanKind::Project { input, exprs } => (&**input, Some(exprs.as_slice())),
            _ => (plan, None),
        };
        let PlanKind::Scan(scan) = &below.kind else { return None };
        let index = scan.table.index(scan.index)?;
        let is_by_key = if layout::is_primary_index(&scan.table, scan.index) {
            let is_whole = |it: &KeyBounds| it.eq.len() + usize::from(it.any.is_some()) == index.keys.len();
            scan.bounds.iter().all(is_whole)
        } else {
            index.unique && matches!(scan.bounds.as_slice(), [one] if one.eq.len() == index.keys.len())
        };
        (is_by_key && !scan.finds_homes() && scan.limit.is_none() && !scan.table.has_xmin())
            .then_some(Source { scan, projection })
    }

    /// The keys in its index; `None` if its bounds are more than keys.
    fn keys(&self, cx: &Cx<'_>) -> Result<Option<Vec<Key>>> {
        let (scan, eval) = (self.scan, cx.eval());
        let layout = cx.layout(&scan.table)?;
        let (index, filter) = (layout.row_layout(scan.index)?, scan.filter.as_ref());
        if layout::is_primary_index(&scan.table, scan.index) {
            return bounds::points(index, &scan.bounds, filter, &eval);
        }
        let [bound] = scan.bounds.as_slice() else { return Ok(None) };
        let preconditions = Preconditions::of_scan(&scan.bounds, filter);
        match bounds::key_values(index, &bound.eq, &preconditions, &[], &eval)? {
            Some(values) => Ok(Some(vec![Key::from(index.encode_key_prefix(&values)?)])),
            None => Ok(Some(Vec::new())),
        }
    }

    /// An expression over the input of the UPDATE, as one over the row in its table.
    fn over_stored_row(&self, expr: &Expr) -> Expr {
        let stored = |at: u32| self.scan.output.get(at as usize).map_or(u32::MAX, |ordinal| *ordinal as u32);
        match self.projection {
            Some(exprs) => expr.replace_columns(&|at| exprs.get(at as usize).cloned()).remap_columns(&stored),
            None => expr.remap_columns(&stored),
        }
    }
}

/// SO5: a slot gets the value between two updates of a row, so the second one must read it.
fn has_written_any(keys: &[Key], cx: &Cx<'_>) -> Result<bool> {
    for key in keys {
        if cx.tx.txn().is_written_after(key, 0)? && !planted::on(Bug::CounterDeferredTwice) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a change of this column needs more than a new value of its row.
fn is_in_key(stored: &TableLayout, at: usize, cx: &Cx<'_>) -> Result<bool> {
    let (table, catalog) = (&stored.table, &cx.session().catalog);
    let column = &table.columns[at];
    let reads = |expr: &Expr| expr.columns().contains(&(at as u32));
    let lists = |index: &catalog::IndexDescriptor| {
        layout::key_columns(index).contains(&column.id) || index.include.contains(&column.id)
    };
    if table.indexes.iter().any(lists)
        || stored.secondary.iter().any(|index| index.exprs.iter().chain(&index.predicate).any(reads))
        || stored.inverted.iter().any(|it| it.keys.iter().map(|key| &key.0).chain(&it.predicate).any(reads))
        || table.foreign_keys.iter().any(|key| key.columns.contains(&column.id))
    {
        return Ok(true);
    }
    for parent in catalog.snapshot.partitioned_ancestors(table) {
        let Some(there) = parent.column_named(&column.name) else { continue };
        for part in parent.inheritance.key.iter().flat_map(|key| &key.parts) {
            let is_used = match part {
                IndexKeyKind::Column(id) => *id == parent.columns[there].id,
                IndexKeyKind::Expression(text, _) => {
                    over_table(text, parent, catalog)?.columns().contains(&(there as u32))
                }
            };
            if is_used {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
