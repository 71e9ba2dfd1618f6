//! Which plans can run in each shard by itself, and their [`ColocatedJoin`]s.
//!
//! Such a plan has only scans of one group, filters, projections, and hash joins that equate distribution columns. Two
//! rows that match then lie in the same shard, so its rows are those that it gives for each shard, taken together.

use std::sync::Arc;
use std::time::Duration;

use catalog::ShardGroup;
use datum::{Result, Shards, Type};
use exec_state::counters::ScanTarget;
use sql::plan::{JoinKind, KeyBounds, Pace, Plan, PlanKind, Scan};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::join::JoinTable;
use sql_eval::program::{ColocatedJoin, ColocatedScan, JoinCounts, Joins, Output, ProbeKind};

use super::{Offer, Pipeline, all_over_row};
use crate::key_filters::key_column;
use crate::partitions::Budget;
use crate::shards::{scattered, shard_of};
use crate::{Cx, node_id};

/// The most levels of such a plan. Each is a level of recursion.
const DEPTH_MAX: usize = 24;

base::threshold! {
    /// Joins on distribution columns run in the shards if their hash tables are estimated to have this many rows.
    /// Smaller tables are built at the gateway, and give key filters.
    BUILT_ROWS_MIN: u32 = 1000, Count "pushdown.colocated_join_rows", drawn 0..=16;
}

/// What is known of a plan that can run in each shard.
pub(crate) struct Colocation {
    group: ShardGroup,
    /// The columns of the output whose values are NULL or belong to the shard, with their stored types.
    columns: Vec<(usize, Type)>,
    /// The estimated rows of all hash tables; `None` without a join.
    built_rows: Option<f64>,
    /// The estimated values in these rows.
    pub built_values: f64,
    /// The estimated rows that all scans read.
    pub read_rows: f64,
}

impl Colocation {
    /// `None` unless the plan has joins that should run in the shards.
    pub fn of_joins(plan: &Plan) -> Option<Colocation> {
        let found = Colocation::of(plan, 0)?;
        (found.built_rows? >= f64::from(BUILT_ROWS_MIN.get())).then_some(found)
    }

    fn of(plan: &Plan, depth: usize) -> Option<Colocation> {
        match &plan.kind {
            _ if plan.pace != Pace::Pure || plan.runs_once || depth > DEPTH_MAX => None,
            PlanKind::Scan(scan) => Colocation::of_scan(scan, plan.cost),
            PlanKind::Filter { input, .. } => Colocation::of(input, depth + 1),
            PlanKind::Project { input, exprs } => {
                let below = Colocation::of(input, depth + 1)?;
                let columns = exprs.iter().enumerate().filter_map(|(at, it)| Some((at, below.type_of(it)?)));
                Some(Colocation { columns: columns.collect(), ..below })
            }
            PlanKind::HashJoin { left, right, kind, left_keys, right_keys, .. } => {
                let (probe_kind, is_swapped) = probe_kind(*kind)?;
                let second = Colocation::of(right, depth + 1)?;
                let first = Colocation::of(left, depth + 1)?;
                let is_equated = left_keys.iter().zip(right_keys).any(|(a, b)| {
                    first.type_of(a).zip(second.type_of(b)).is_some_and(|(a, b)| Shards::hash_alike(a, b))
                });
                if first.group != second.group || !is_equated {
                    return None;
                }
                let shifted = second.columns.iter().map(|(at, ty)| (left.columns.len() + at, *ty));
                let columns = match (probe_kind.is_semi(), is_swapped) {
                    (true, false) => first.columns.clone(),
                    (true, true) => second.columns.clone(),
                    (false, _) => first.columns.iter().copied().chain(shifted).collect(),
                };
                let built = if is_swapped { left } else { right };
                let below = first.built_rows.unwrap_or(0.0) + second.built_rows.unwrap_or(0.0);
                let values = built.rows * (left_keys.len() + built.columns.len()) as f64;
                Some(Colocation {
                    group: first.group,
                    columns,
                    built_rows: Some(below + built.rows),
                    built_values: first.built_values + second.built_values + values,
                    read_rows: first.read_rows + second.read_rows,
                })
            }
            _ => None,
        }
    }

    fn of_scan(scan: &Scan, read_rows: f64) -> Option<Colocation> {
        let table = &scan.table;
        let column = scan.shard_count().and(table.sharding)?.column;
        // The bounds are computed again for the shards that are joined at the gateway.
        let calls =
            scan.bounds.iter().flat_map(KeyBounds::exprs).chain(&scan.filter).any(Expr::calls_routine);
        if calls || scan.ordered || table.equality(column).is_some() {
            return None;
        }
        let ordinal = table.column_ordinal(column)?;
        let at = scan.output.iter().position(|own| *own == ordinal)?;
        let columns = vec![(at, table.columns[ordinal].ty.ty)];
        Some(Colocation {
            group: table.shard_group()?,
            columns,
            built_rows: None,
            built_values: 0.0,
            read_rows,
        })
    }

    /// The stored type, if the expression is a distribution column.
    fn type_of(&self, expr: &Expr) -> Option<Type> {
        let column = key_column(expr)?;
        self.columns.iter().find(|(at, _)| *at == column).map(|(_, ty)| *ty)
    }
}

/// A join as a probe, and whether its left input is the table then.
fn probe_kind(kind: JoinKind) -> Option<(ProbeKind, bool)> {
    let probe = match kind {
        JoinKind::Inner => ProbeKind::Inner,
        JoinKind::Left | JoinKind::Right => ProbeKind::Left,
        JoinKind::Semi | JoinKind::RightSemi => ProbeKind::Semi,
        JoinKind::Anti | JoinKind::RightAnti => ProbeKind::Anti,
        JoinKind::Full | JoinKind::NullAwareAnti => return None,
    };
    Some((probe, matches!(kind, JoinKind::Right | JoinKind::RightSemi | JoinKind::RightAnti)))
}

/// A plain GROUP BY above the joins.
#[derive(Clone, Copy)]
pub(crate) struct GroupBy<'p> {
    pub keys: &'p [Expr],
    pub calls: &'p [AggregateCall],
}

/// The scans of a plan with a [`Colocation`], in the order of a [`ColocatedJoin`].
#[derive(Default)]
pub(crate) struct ColocatedPlan {
    parts: Vec<Part>,
    /// The [`node_id`] of each join.
    joins: Vec<usize>,
}

struct Part {
    /// With its spans in all shards.
    scan: ColocatedScan,
    target: ScanTarget,
    /// See [`Pipeline::nodes`].
    nodes: Vec<(usize, usize)>,
}

impl ColocatedPlan {
    /// `None` unless the leaseholders can evaluate all of the plan.
    pub async fn of(
        plan: &Plan,
        group_by: Option<GroupBy<'_>>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<ColocatedPlan>> {
        let mut all = ColocatedPlan::default();
        let Some(mut last) = all.pipeline(plan, cx).await? else { return Ok(None) };
        let output = match group_by {
            Some(GroupBy { keys, calls }) => last.fit_aggregate(keys, calls, cx)?,
            None => {
                // The top node has an operator, which is measured as usual.
                last.nodes.pop();
                Some(Output::Rows(last.columns.clone()))
            }
        };
        let Some(output) = output else { return Ok(None) };
        all.push(*last, output);
        Ok(Some(all))
    }

    /// The shards in which it can have rows.
    pub fn shards(&self) -> Vec<u16> {
        let spans = self.parts.last().into_iter().flat_map(|part| &part.scan.spans);
        let mut shards: Vec<u16> = spans.map(|span| shard_of(&span.start)).collect();
        shards.dedup();
        shards.sort_by_key(|shard| scattered(*shard));
        shards
    }

    pub fn in_shard(&self, shard: u16) -> ColocatedJoin {
        let scan = |part: &Part| {
            let ColocatedScan { spans, layout, filter, joins } = &part.scan;
            let start = spans.partition_point(|span| shard_of(&span.start) < shard);
            let end = spans.partition_point(|span| shard_of(&span.start) <= shard);
            let spans = spans[start..end].to_vec();
            ColocatedScan { spans, layout: layout.clone(), filter: filter.clone(), joins: joins.clone() }
        };
        ColocatedJoin { scans: self.parts.iter().map(scan).collect() }
    }

    /// Gives the counts of one shard's answer to the statistics and to EXPLAIN ANALYZE.
    pub fn note_answer(&self, join: &ColocatedJoin, counts: &JoinCounts, cx: &mut Cx<'_>) {
        let count = |at: usize| counts.rows.get(at).copied().unwrap_or(0);
        let mut first = 0;
        for (part, scan) in self.parts.iter().zip(&join.scans) {
            cx.counters().scanned(part.target, 0, count(first));
            if let Some(span) = scan.spans.first() {
                cx.tx.usage.scan(span);
                cx.tx.usage.read(&span.start, count(first));
            }
            for &(node, steps) in &part.nodes {
                if let Some(profile) = cx.profile_of(node) {
                    profile.rows += count(first + 1 + steps);
                }
            }
            first += scan.joins.steps.len() + 2;
        }
        for node in &self.joins {
            if let Some(profile) = cx.profile_of(*node) {
                profile.joined_shards += 1;
            }
        }
    }

    /// Counts one run of each node. Call it unless the plan's operators run too, and count theirs.
    pub fn note_run(&self, took: Duration, cx: &mut Cx<'_>) {
        for part in &self.parts {
            cx.counters().scanned(part.target, 1, 0);
            for (node, _) in &part.nodes {
                if let Some(profile) = cx.profile_of(*node) {
                    profile.add_call(0, took, true);
                }
            }
        }
    }

    /// The pipeline that gives the rows of a node. The scans for its tables are added to the parts.
    fn pipeline<'a>(&'a mut self, plan: &'a Plan, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(async move {
            let mut found = match &plan.kind {
                PlanKind::Scan(scan) => Pipeline::of_scan(plan, scan, &[], cx).await?,
                PlanKind::Filter { input, condition } => {
                    let Some(mut below) = self.pipeline(input, cx).await? else { return Ok(None) };
                    below.add_filter(condition, cx)?.then_some(below)
                }
                PlanKind::Project { input, exprs } => {
                    let Some(mut below) = self.pipeline(input, cx).await? else { return Ok(None) };
                    below.add_projection(exprs, cx)?.then_some(below)
                }
                _ => self.join(plan, cx).await?,
            };
            if let Some(pipeline) = &mut found {
                pipeline.measure(plan);
            }
            Ok(found)
        })
    }

    fn join<'a>(&'a mut self, plan: &'a Plan, cx: &'a mut Cx<'_>) -> Offer<'a> {
        Box::pin(async move {
            let PlanKind::HashJoin { left, right, kind, left_keys, right_keys, residual } = &plan.kind else {
                return Ok(None);
            };
            let Some((kind, is_swapped)) = probe_kind(*kind) else { return Ok(None) };
            let mut sides = [(&**left, left_keys.as_slice()), (&**right, right_keys.as_slice())];
            let mut residual = residual.clone();
            if is_swapped {
                sides.reverse();
                let (before, behind) = (left.columns.len() as u32, right.columns.len() as u32);
                let place = |column: u32| column.checked_sub(before).unwrap_or(column + behind);
                residual = residual.map(|residual| residual.remap_columns(&place));
            }
            let [(probed, probe_keys), (built, build_keys)] = sides;
            let Some(mut probe) = self.pipeline(probed, cx).await? else { return Ok(None) };
            let Some(build) = self.pipeline(built, cx).await? else { return Ok(None) };
            let Some(mut entry) = all_over_row(build_keys, &build.columns, cx)? else { return Ok(None) };
            entry.extend_from_slice(&build.columns);
            self.push(*build, Output::Rows(entry));

            let table = JoinTable::new(build_keys.len(), built.columns.len());
            let join = probe.fit_join(kind, (probe_keys, residual.as_ref()), (built, &table), cx)?;
            let Some(join) = join else { return Ok(None) };
            probe.add_join(join, table, Budget::new(cx, 0));
            if is_swapped {
                probe.columns.rotate_left(right.columns.len());
            }
            self.joins.push(node_id(plan));
            Ok(Some(probe))
        })
    }

    fn push(&mut self, pipeline: Pipeline, output: Output) {
        let Pipeline { spans, layout, filter, steps, target, nodes, .. } = pipeline;
        let joins = Arc::new(Joins { key_filters: Vec::new(), steps, output, is_counted: true });
        self.parts.push(Part { scan: ColocatedScan { spans, layout, filter, joins }, target, nodes });
    }
}
