//! [`ShardPipeline`]: a pipeline that runs in each shard by itself, so that [stages](Stage) may follow its scan.

use std::sync::Arc;

use datum::{Datum, Result, Type};
use sql::plan::{Plan, SortKey, WindowCall, WindowFunctionKind};
use sql_eval::Expr;
use sql_eval::aggregate::{AggregateCall, AggregateKind};
use sql_eval::program::{Output, Stage, TopN, WindowStage};
use sql_eval::window::FrameUnit;

use super::sent_table::SentTable;
use super::{Pipeline, all_over_row, is_short, over_row};
use crate::{Cx, node_id};

/// After the first stage, the row of the pipeline is that of the last stage.
pub(super) struct ShardPipeline<'p> {
    pub scan: Box<Pipeline>,
    /// The tables of its probes that come from the gateway.
    pub sent: Vec<SentTable<'p>>,
    /// The output of the scan, once it has ended.
    pub output: Option<Output>,
    pub stages: Vec<Stage>,
}

impl<'p> ShardPipeline<'p> {
    pub fn new(scan: Box<Pipeline>) -> ShardPipeline<'p> {
        ShardPipeline { scan, sent: Vec::new(), output: None, stages: Vec::new() }
    }

    /// See [`Pipeline::measure`]. The stages count as further steps.
    pub fn measure(&mut self, plan: &Plan) {
        self.scan.nodes.push((node_id(plan), self.scan.steps.len() + self.stages.len()));
    }

    /// Returns false if the condition does not fit. The pipeline is of no use then, as after all methods below.
    pub fn add_filter(&mut self, condition: &Expr, cx: &Cx<'_>) -> Result<bool> {
        if self.output.is_none() {
            return self.scan.add_filter(condition, cx);
        }
        let Some(condition) = over_row(condition, &self.scan.columns, cx)? else { return Ok(false) };
        self.stages.push(Stage::Filter(condition));
        Ok(true)
    }

    /// Unlike a scan, a stage accounts for the values that it makes. So they may have any type.
    pub fn add_projection(&mut self, exprs: &[Expr], cx: &Cx<'_>) -> Result<bool> {
        if self.output.is_none() {
            return self.scan.add_projection(exprs, cx);
        }
        let columns = all_over_row(exprs, &self.scan.columns, cx)?.filter(|all| all.iter().all(is_short));
        let Some(columns) = columns else { return Ok(false) };
        self.scan.columns = columns;
        Ok(true)
    }

    pub fn add_window(
        &mut self,
        (partition_by, order_by): (&[Expr], &[SortKey]),
        calls: &[WindowCall],
        cx: &Cx<'_>,
    ) -> Result<bool> {
        self.end_scan();
        let mut window = WindowStage {
            partition_by: partition_by.to_vec(),
            order_by: order_by.iter().map(|key| (key.expr.clone(), key.desc, key.nulls_first)).collect(),
            calls: calls.to_vec(),
        };
        let keys = window.partition_by.iter_mut().chain(window.order_by.iter_mut().map(|key| &mut key.0));
        if !self.rewrite(keys.chain(window.calls.iter_mut().flat_map(window_exprs)), cx)?
            || !window.calls.iter().all(|call| window_needs_no_session(call, order_by))
        {
            return Ok(false);
        }
        for call in calls {
            self.scan.columns.push(Expr::Column(self.scan.width as u32, call.ty));
            self.scan.width += 1;
        }
        self.stages.push(Stage::Window(window));
        Ok(true)
    }

    /// Adds whole groups. If they have partial states, the scan computes these, and keeps no rows.
    pub fn add_groups(&mut self, keys: &[Expr], calls: &[AggregateCall], cx: &Cx<'_>) -> Result<bool> {
        if self.output.is_none()
            && let Some(Output::Partial { group_by, aggregates }) =
                self.scan.fit_aggregate(keys, calls, cx)?
        {
            self.stages.push(Stage::Merge(keys.len() as u32, aggregates.clone()));
            self.output = Some(Output::Partial { group_by, aggregates });
        } else {
            self.end_scan();
            let (mut keys, mut calls) = (keys.to_vec(), calls.to_vec());
            if !calls.iter().all(needs_no_session)
                || !self.rewrite(keys.iter_mut().chain(calls.iter_mut().flat_map(aggregate_exprs)), cx)?
            {
                return Ok(false);
            }
            self.stages.push(Stage::Groups(keys, calls));
        }
        self.begin_row(keys.iter().map(Expr::ty).chain(calls.iter().map(|call| call.ty)).collect());
        Ok(true)
    }

    /// Ends it with these expressions over its row.
    pub fn end_with_rows(&mut self, columns: Vec<Expr>) {
        let is_in_place =
            |(at, it): (usize, &Expr)| matches!(it, Expr::Column(own, _) if *own as usize == at);
        if self.output.is_none() {
            self.output = Some(Output::Rows(columns));
        } else if columns.len() != self.scan.width || !columns.iter().enumerate().all(is_in_place) {
            self.stages.push(Stage::Rows(columns));
        }
    }

    /// Ends it with partial states.
    pub fn end_with_states(&mut self, keys: &[Expr], calls: &[AggregateCall], cx: &Cx<'_>) -> Result<bool> {
        let Some(Output::Partial { group_by, aggregates }) = self.scan.fit_aggregate(keys, calls, cx)? else {
            return Ok(false);
        };
        if self.output.is_none() {
            self.output = Some(Output::Partial { group_by, aggregates });
        } else {
            self.stages.push(Stage::Partial(group_by, aggregates));
        }
        Ok(true)
    }

    /// Ends it with the first rows. The keys are over its columns.
    pub fn end_with_first(&mut self, mut top: TopN, cx: &Cx<'_>) -> Result<bool> {
        self.end_scan();
        if !self.rewrite(top.keys.iter_mut().map(|key| &mut key.0), cx)? {
            return Ok(false);
        }
        self.stages.push(Stage::Top(self.scan.columns.clone(), Arc::new(top)));
        Ok(true)
    }

    /// Lets the scan return the present columns, unless it has ended.
    fn end_scan(&mut self) {
        if self.output.is_none() {
            let columns = std::mem::take(&mut self.scan.columns);
            self.begin_row(columns.iter().map(Expr::ty).collect());
            self.output = Some(Output::Rows(columns));
        }
    }

    /// Continues with a new row, which has just the columns of the last node.
    fn begin_row(&mut self, types: Vec<Type>) {
        self.scan.width = types.len();
        self.scan.columns = (0..).zip(types).map(|(at, ty)| Expr::Column(at, ty)).collect();
    }

    /// Makes expressions over its columns ones over its row. Returns false if a leaseholder cannot evaluate one.
    fn rewrite<'e>(&self, exprs: impl Iterator<Item = &'e mut Expr>, cx: &Cx<'_>) -> Result<bool> {
        for expr in exprs {
            let Some(sent) = over_row(expr, &self.scan.columns, cx)? else { return Ok(false) };
            *expr = sent;
        }
        Ok(true)
    }

    /// The keys of a hash table followed by the columns, over its row. `None` if they do not fit.
    pub fn entry(&self, keys: &[Expr], cx: &Cx<'_>) -> Result<Option<Vec<Expr>>> {
        let columns = &self.scan.columns;
        Ok(all_over_row(keys, columns, cx)?.map(|keys| [keys.as_slice(), columns.as_slice()].concat()))
    }
}

fn aggregate_exprs(call: &mut AggregateCall) -> Vec<&mut Expr> {
    let order = call.order_by.iter_mut().map(|key| &mut key.0);
    call.args.iter_mut().chain(&mut call.filter).chain(order).collect()
}

fn window_exprs(call: &mut WindowCall) -> Vec<&mut Expr> {
    let mut exprs = match &mut call.function {
        WindowFunctionKind::Aggregate(aggregate) => aggregate_exprs(aggregate),
        WindowFunctionKind::Window(_) => call.args.iter_mut().collect(),
    };
    exprs.extend(call.frame.start.offset_mut());
    exprs.extend(call.frame.end.offset_mut());
    exprs
}

/// The others, such as `json_agg`, write values by the settings of the session.
fn needs_no_session(call: &AggregateCall) -> bool {
    use AggregateKind::{ArrayAgg, ByteaAgg, StringAgg};
    call.function.partial
        || call.function.is_ordered_set()
        || matches!(call.function.kind, ArrayAgg | ByteaAgg | StringAgg)
}

/// Days and months move a `timestamptz` by the time zone of the session.
fn window_needs_no_session(call: &WindowCall, order_by: &[SortKey]) -> bool {
    let is_zoned = call.frame.unit == FrameUnit::Range
        && order_by.first().is_some_and(|key| key.expr.ty() == Type::TimestampTz);
    let is_time = |offset: &Expr| matches!(offset, Expr::Const(Datum::Interval(it), _) if it.months == 0 && it.days == 0);
    let mut offsets = call.frame.start.offset().into_iter().chain(call.frame.end.offset());
    (!is_zoned || offsets.all(is_time))
        && match &call.function {
            // One that keeps its rows would sort them for each frame.
            WindowFunctionKind::Aggregate(aggregate) => {
                needs_no_session(aggregate) && !aggregate.keeps_rows()
            }
            WindowFunctionKind::Window(_) => true,
        }
}
