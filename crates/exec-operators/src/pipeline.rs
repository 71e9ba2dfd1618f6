//! [`Pipeline`]: a large scan and the nodes above it, as they are put together into one program.
//!
//! ```text
//!   Aggregate ◄─ Hash Join ◄─ Filter ◄─ Hash Join ◄─ Scan        each asks its input for a pipeline, and adds itself
//! ```
//! The first node that does not fit runs the pipeline as its input. See docs/internals/execution.md.

pub(crate) mod colocated;
pub(crate) mod colocation;
mod heavy;
mod pages;
mod right_join;
mod sent_table;
mod stages;

use std::sync::Arc;

use base::Span;
use base::version::Version;
use datum::{Result, RowLayout, Type};
use exec_state::basics::bounds;
use exec_state::node::hot_rows::ReadLocking;
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use proto::BoxFuture;
use sql::plan::{Plan, Scan, SortKey};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::functions::zoned;
use sql_eval::join::{ColumnFilter, JoinTable, KeyFilter};
use sql_eval::program::{FAN_OUT_MAX, Output, Probe, ProbeKind, Ranking, STEPS_MAX, Step, TopN};

use self::pages::Pages;
pub(super) use self::pages::page_bytes;
use self::right_join::RightJoin;
use super::key_filters::{key_column, narrow_spans};
use super::partitions::Budget;
use super::{BoxOperator, Cx, node_id, shards};

/// Projections are substituted into each other, which may double their size each time.
const EXPRESSION_PARTS_MAX: usize = 256;

base::threshold! {
    /// From this cost on, a plan sends its joins and aggregates to the ranges. The default is a scan of some thousand
    /// rows.
    LARGE_COST: u32 = 2000, Count "pushdown.large_plan_cost", drawn 0..=1024;
    /// The most spans of a scan that runs joins. Each span needs a request, which repeats the program.
    BOUNDS_MAX: usize = 64, Count "pushdown.spans", drawn 1..=4;
    /// The most memory of the hash tables of a scan on the session's own node, where they are shared.
    NEAR_TABLE_BYTES_MAX: usize = 64 << 20, Bytes "pushdown.local_table_bytes", drawn 512..=(64 << 10);
    /// The most memory of the hash tables that a scan sends to other nodes. Each request has a copy, and its receiver
    /// builds the tables again.
    FAR_TABLE_BYTES_MAX: usize = 2 << 20, Bytes "pushdown.remote_table_bytes", drawn 512..=(64 << 10);
    /// Whether a large scan gets the session's time zone, so that `date_trunc` and casts of `timestamptz` run in it.
    SENDS_TIME_ZONE: bool = true, Switch "pushdown.time_zone";
}

/// The future of [`super::Operator::pipeline`].
pub type Offer<'a> = BoxFuture<'a, Result<Option<Box<Pipeline>>>>;

/// Whether a pipeline or a key filter can be worth its making.
pub(super) fn is_large(plan: &Plan) -> bool {
    plan.cost >= f64::from(LARGE_COST.get())
}

/// Whether the session allows joins in programs.
pub(super) fn is_enabled(cx: &Cx<'_>) -> bool {
    !has_setting("enable_parallel_hash", "off", cx)
}

/// Whether the session allows only one thread for a scan.
pub(super) fn is_serial(cx: &Cx<'_>) -> bool {
    has_setting("max_parallel_workers_per_gather", "0", cx)
}

fn has_setting(name: &str, value: &str, cx: &Cx<'_>) -> bool {
    cx.session().shared.change_settings(|settings| settings.get(name).is_some_and(|found| found == value))
}

/// The pipeline of `input`, after `add` has added a node to it. If that returns false, `input` runs the pipeline.
pub(super) async fn extend(
    input: &mut BoxOperator<'_>,
    cx: &mut Cx<'_>,
    add: impl FnOnce(&mut Pipeline, &Cx<'_>) -> Result<bool> + Send,
) -> Result<Option<Box<Pipeline>>> {
    let Some(mut pipeline) = input.pipeline(cx).await? else { return Ok(None) };
    if add(&mut pipeline, cx)? {
        return Ok(Some(pipeline));
    }
    let wanted = cx.state.rows_wanted;
    *input = pipeline.into_rows(wanted, cx);
    Ok(None)
}

/// Prepares an input of which all rows will be read: if it can, it runs as a pipeline.
pub(super) async fn read_whole(input: &mut BoxOperator<'_>, cx: &mut Cx<'_>) -> Result<()> {
    if let Some(pipeline) = input.pipeline(cx).await? {
        *input = pipeline.into_rows(u64::MAX, cx);
    }
    Ok(())
}

/// A scan that has not begun, and what its program will do so far.
pub struct Pipeline {
    layout: Arc<RowLayout>,
    /// In key order.
    spans: Vec<Span>,
    /// The estimated rows in each of them.
    span_rows: f64,
    reverse: bool,
    first_rows: Option<u64>,
    target: ScanTarget,
    filter: Option<Expr>,
    /// See [`Scan::carried`].
    carried: Option<Arc<[usize]>>,
    key_filters: Vec<ColumnFilter>,
    steps: Vec<Step>,
    /// The last of these steps, if the gateway must complete its rows.
    right_join: Option<RightJoin>,
    /// The output of the last node, over the row of the program.
    columns: Vec<Expr>,
    /// The width of that row.
    width: usize,
    fan_out: u64,
    is_far: bool,
    /// It is beyond the limits for other nodes, so it must not be sent to one.
    is_heavy: bool,
    /// How much more memory its tables may have.
    table_bytes_left: usize,
    /// Holds that memory.
    budgets: Vec<Budget>,
    /// For EXPLAIN ANALYZE: the [`node_id`] of the scan.
    scan: usize,
    /// The same for each node that has no operator now, with the number of steps up to it.
    nodes: Vec<(usize, usize)>,
}

/// A hash join that fits into a pipeline.
pub(super) struct PushedJoin {
    kind: ProbeKind,
    keys: Vec<Expr>,
    residual: Option<Expr>,
    columns: Vec<Expr>,
    /// An answer from another node would have a copy of a value of any size for each match.
    repeats_values: bool,
}

impl Pipeline {
    /// `None` unless the leaseholders can do all that the scan does. The key filters are over its output.
    pub(super) async fn of_scan(
        plan: &Plan,
        scan: &Scan,
        key_filters: &[ColumnFilter],
        cx: &mut Cx<'_>,
    ) -> Result<Option<Box<Pipeline>>> {
        let reads_plainly = !scan.skips_locked && scan.limit.is_none() && scan.early_end.is_none();
        let has_few_spans =
            scan.bounds.len() <= BOUNDS_MAX.get() && scan.bounds.iter().all(|b| b.any.is_none());
        let may_lock = cx.session().read_locking == ReadLocking::All || cx.state.substitutes.is_some();
        if !reads_plainly || !has_few_spans || may_lock || shards::is_merged(scan) {
            return Ok(None);
        }
        if scan.searches() || scan.finds_homes() || scan.table.is_unpopulated() || !is_enabled(cx) {
            return Ok(None);
        }
        let table = cx.layout(&scan.table)?;
        let filter = scan.filter.as_ref().map(|filter| fold(filter, cx)).transpose()?;
        let mut needed = filter.as_ref().map(Expr::columns).unwrap_or_default();
        needed.extend(scan.output.iter().map(|ordinal| *ordinal as u32));
        let is_covered = table.index(scan.index).is_none_or(|index| {
            needed.iter().all(|column| index.covered.get(*column as usize) == Some(&true))
        });
        if !is_covered || !filter.iter().all(Expr::is_immutable) {
            return Ok(None);
        }
        let layout = table.row_layout(scan.index)?.clone();
        let ty = |ordinal: usize| scan.table.columns[ordinal].ty.ty;
        let mut key_filters: Vec<ColumnFilter> = key_filters
            .iter()
            .filter_map(|filter| Some(filter.at(*scan.output.get(filter.column)?)))
            .filter(|filter| KeyFilter::supports(ty(filter.column)))
            .collect();
        // A column of the key costs more to decode, and a filter with fewer values probably drops more.
        key_filters.sort_by_key(|filter| {
            (layout.key.iter().any(|key| key.ordinal as usize == filter.column), filter.keys.words().len())
        });
        let spans =
            cx.waiting(|cx| bounds::spans(&layout, &scan.bounds, filter.as_ref(), &cx.eval())).await?;
        let mut spans = narrow_spans(spans, &layout, &key_filters, &cx.eval())?;
        spans.retain(|span| shards::is_read(&span.start, cx));
        cx.require_home_spans(&scan.table, &spans, crate::homes::Access::Read)?;
        let mut is_far = spans.iter().any(|span| cx.tx.is_far(&span.start, &span.end));
        // A scan that ends early would ask ranges for marks that it never reads.
        if is_far && scan.first_rows.is_none() {
            cx.tx.mark_ranges(&spans).await;
            is_far = spans.iter().any(|span| cx.tx.is_far(&span.start, &span.end));
        }
        Ok(Some(Box::new(Pipeline {
            span_rows: plan.cost / spans.len().max(1) as f64,
            reverse: scan.reverse,
            first_rows: scan.first_rows,
            target: ScanTarget::of(scan),
            filter,
            carried: crate::scan::carried(scan),
            key_filters,
            steps: Vec::new(),
            right_join: None,
            columns: scan.output.iter().map(|ordinal| Expr::Column(*ordinal as u32, ty(*ordinal))).collect(),
            width: layout.width as usize,
            fan_out: 1,
            is_far,
            is_heavy: false,
            table_bytes_left: if is_far {
                FAR_TABLE_BYTES_MAX.get() / spans.len()
            } else {
                NEAR_TABLE_BYTES_MAX.get()
            },
            budgets: Vec::new(),
            scan: node_id(plan),
            nodes: Vec::new(),
            layout,
            spans,
        })))
    }

    /// Notes that its present output is that of this node.
    pub(super) fn measure(&mut self, plan: &Plan) {
        self.nodes.push((node_id(plan), self.steps.len()));
    }

    fn takes_step(&self) -> bool {
        self.steps.len() < STEPS_MAX && self.right_join.is_none()
    }

    /// Returns false if the condition does not fit.
    pub(super) fn add_filter(&mut self, condition: &Expr, cx: &Cx<'_>) -> Result<bool> {
        let condition = over_row(condition, &self.columns, cx)?.filter(|_| self.takes_step());
        let fits = condition.is_some();
        self.steps.extend(condition.map(Step::Filter));
        Ok(fits)
    }

    /// Returns false if it does not fit. Large values are made only at the gateway, which accounts for them.
    pub(super) fn add_projection(&mut self, exprs: &[Expr], cx: &Cx<'_>) -> Result<bool> {
        let is_small =
            |expr: &Expr| expr.is_const() || key_column(expr).is_some() || has_small_values(expr.ty());
        match all_over_row(exprs, &self.columns, cx)? {
            Some(columns) if exprs.iter().all(is_small) && columns.iter().all(is_short) => {
                self.columns = columns;
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    /// A join with the rows of `right`, which are in `table`. `None` if it does not fit.
    pub(super) fn fit_join(
        &self,
        kind: ProbeKind,
        (keys, residual): (&[Expr], Option<&Expr>),
        (right, table): (&Plan, &JoinTable),
        cx: &Cx<'_>,
    ) -> Result<Option<PushedJoin>> {
        let fan_out = self.fan_out * kind.fan_out(table, residual.is_some());
        if keys.is_empty()
            || !self.takes_step()
            || fan_out > FAN_OUT_MAX
            || table.bytes() > self.table_bytes_left
        {
            return Ok(None);
        }
        let mut columns = self.columns.clone();
        let places = (self.width..).zip(&right.columns);
        columns.extend(places.map(|(place, column)| Expr::Column(place as u32, column.ty.ty)));
        let Some(keys) = all_over_row(keys, &self.columns, cx)? else { return Ok(None) };
        let residual = match residual.map(|residual| over_row(residual, &columns, cx)).transpose()? {
            Some(None) => return Ok(None),
            residual => residual.flatten(),
        };
        if kind.is_semi() {
            columns.truncate(self.columns.len());
        }
        let repeats_values = !kind.is_semi()
            && table.longest_chain() > 1
            && !self.columns.iter().all(|column| has_small_values(column.ty()));
        if repeats_values && self.is_far {
            return Ok(None);
        }
        Ok(Some(PushedJoin { kind, keys, residual, columns, repeats_values }))
    }

    /// Adds the result of [`Pipeline::fit_join`]. The budget has the memory of the table.
    pub(super) fn add_join(&mut self, join: PushedJoin, table: JoinTable, budget: Budget) {
        self.add_probe(join, Arc::new(table));
        self.budgets.push(budget);
    }

    fn add_probe(&mut self, join: PushedJoin, table: Arc<JoinTable>) {
        let PushedJoin { kind, keys, residual, columns, repeats_values } = join;
        self.fan_out *= kind.fan_out(&table, residual.is_some());
        // The table of a right join has got its numbers since it was fitted.
        self.table_bytes_left = self.table_bytes_left.saturating_sub(table.bytes());
        if !self.is_far {
            let sent_bytes =
                (NEAR_TABLE_BYTES_MAX.get() - self.table_bytes_left).saturating_mul(self.spans.len());
            self.is_heavy |= repeats_values || sent_bytes > FAR_TABLE_BYTES_MAX.get();
        }
        (self.width, self.columns) = (self.width + table.rows().width(), columns);
        self.steps.push(Step::Probe(Probe { kind, keys, residual, table }));
    }

    /// The output for an aggregation of its rows. `None` if that does not fit.
    pub(super) fn fit_aggregate(
        &self,
        group_by: &[Expr],
        calls: &[AggregateCall],
        cx: &Cx<'_>,
    ) -> Result<Option<Output>> {
        let Some(group_by) = all_over_row(group_by, &self.columns, cx)? else { return Ok(None) };
        let mut aggregates = calls.to_vec();
        for call in &mut aggregates {
            for expr in call.args.iter_mut().chain(&mut call.filter) {
                let Some(pushed) = over_row(expr, &self.columns, cx)? else { return Ok(None) };
                *expr = pushed;
            }
            if !call.has_partial() {
                return Ok(None);
            }
        }
        let fits =
            self.right_join.as_ref().is_none_or(|join| join.fits_aggregate(&group_by, &aggregates, cx));
        Ok(fits.then_some(Output::Partial { group_by, aggregates }))
    }

    /// The operator of its rows. The caller probably needs only so many.
    pub(super) fn into_rows(mut self, wanted: u64, cx: &Cx<'_>) -> BoxOperator<'static> {
        let columns = std::mem::take(&mut self.columns);
        match self.right_join.take() {
            Some(join) => join.rows(self, columns, wanted, cx),
            None => Box::new(Pages::new(self, Output::Rows(columns), wanted, cx)),
        }
    }

    /// The operator of the rows that can be among the first ones in an order. If the leaseholders cannot compute the
    /// keys, or must report all matches, these are all rows.
    pub(super) fn into_first_rows(
        mut self,
        order: &[SortKey],
        (limit, ranking): (u64, Ranking),
        cx: &Cx<'_>,
    ) -> Result<BoxOperator<'static>> {
        if self.right_join.is_some() {
            return Ok(self.into_rows(u64::MAX, cx));
        }
        let mut keys = Vec::with_capacity(order.len());
        for key in order {
            let Some(expr) = over_row(&key.expr, &self.columns, cx)? else {
                return Ok(self.into_rows(u64::MAX, cx));
            };
            keys.push((expr, key.desc, key.nulls_first));
        }
        let output = Output::Top(std::mem::take(&mut self.columns), Arc::new(TopN { keys, limit, ranking }));
        Ok(self.into_states(output, cx))
    }

    /// The operator of the partial states, for the result of [`Pipeline::fit_aggregate`].
    pub(super) fn into_states(mut self, output: Output, cx: &Cx<'_>) -> BoxOperator<'static> {
        self.first_rows = None;
        match (self.right_join.take(), output) {
            (Some(join), Output::Partial { group_by, aggregates }) => {
                join.states(self, group_by, aggregates, cx)
            }
            (_, output) => Box::new(Pages::new(self, output, u64::MAX, cx)),
        }
    }
}

/// Replaces what an expression takes from the session with constants, as far as that is possible.
fn fold(expr: &Expr, cx: &Cx<'_>) -> Result<Expr> {
    let eval = cx.eval();
    let expr = pushdown::fold(expr, &eval)?;
    if expr.is_immutable() || !SENDS_TIME_ZONE.get() || !cx.node.version.is_active(Version::RELEASE_0_6) {
        return Ok(expr);
    }
    Ok(zoned::in_zone(&expr, &eval.settings().timezone))
}

/// An expression over these columns as one over the row of the program. `None` if a leaseholder cannot evaluate it.
fn over_row(expr: &Expr, columns: &[Expr], cx: &Cx<'_>) -> Result<Option<Expr>> {
    let expr = fold(expr, cx)?;
    let is_sent = expr.is_immutable();
    let mut replace = |part: Expr| {
        let Expr::Column(at, ty) = part else { return part };
        match columns.get(at as usize) {
            Some(Expr::Column(place, _)) => Expr::Column(*place, ty),
            Some(computed) => computed.clone(),
            None => Expr::Column(at, ty),
        }
    };
    Ok(is_sent.then(|| expr.transform(&mut replace)))
}

fn all_over_row(exprs: &[Expr], columns: &[Expr], cx: &Cx<'_>) -> Result<Option<Vec<Expr>>> {
    let all = exprs.iter().map(|expr| over_row(expr, columns, cx)).collect::<Result<Vec<Option<Expr>>>>()?;
    Ok(all.into_iter().collect())
}

/// Whether further projections may be substituted into an expression.
pub(super) fn is_short(expr: &Expr) -> bool {
    let mut parts = 0;
    expr.walk(&mut |_| parts += 1);
    parts <= EXPRESSION_PARTS_MAX
}

/// Numbers, times and the like.
fn has_small_values(ty: Type) -> bool {
    KeyFilter::supports(ty) && !ty.is_textual()
}
