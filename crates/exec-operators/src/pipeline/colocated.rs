//! [`ColocatedPlan`]: the [`ColocatedJoin`]s of a plan that has a [colocation](super::colocation).

use std::sync::Arc;
use std::time::Duration;

use base::memory::Reservation;
use datum::Result;
use exec_state::session::counters::ScanTarget;
use proto::BoxFuture;
use sql::plan::{Plan, PlanKind, Scan};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::join::JoinTable;
use sql_eval::program::{ColocatedJoin, ColocatedScan, JoinCounts, Joins, Step, TopN};

use super::Pipeline;
use super::colocation::{probe_kind, sent_scan};
use super::sent_table::SentTable;
use super::stages::ShardPipeline;
use crate::partitions::Budget;
use crate::shards::{scattered, shard_of};
use crate::{Cx, node_id};

/// What the shards return of the rows of a plan.
pub(crate) enum Answer<'p> {
    Rows,
    States(GroupBy<'p>),
    /// The keys are over the columns of the plan.
    First(TopN),
}

/// A plain GROUP BY above the plan.
#[derive(Clone, Copy)]
pub(crate) struct GroupBy<'p> {
    pub keys: &'p [Expr],
    pub calls: &'p [AggregateCall],
}

/// The scans of a plan, in the order of a [`ColocatedJoin`].
#[derive(Default)]
pub(crate) struct ColocatedPlan<'p> {
    parts: Vec<Part<'p>>,
    /// The [`node_id`] of each join, window and aggregation.
    computed: Vec<usize>,
    /// Another node leads one of its ranges.
    pub is_far: bool,
}

struct Part<'p> {
    /// With its spans in all shards.
    scan: ColocatedScan,
    /// Those that are not read yet.
    sent: Vec<SentTable<'p>>,
    target: ScanTarget,
    /// See [`Pipeline::nodes`].
    nodes: Vec<(usize, usize)>,
}

type Offer<'a, 'p> = BoxFuture<'a, Result<Option<ShardPipeline<'p>>>>;

impl<'p> ColocatedPlan<'p> {
    /// `None` unless the leaseholders can evaluate all of the plan.
    pub async fn of(
        plan: &'p Plan,
        answer: Answer<'p>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<ColocatedPlan<'p>>> {
        let mut all = ColocatedPlan::default();
        let Some(mut last) = all.pipeline(plan, cx).await? else { return Ok(None) };
        let fits = match answer {
            Answer::States(GroupBy { keys, calls }) => last.end_with_states(keys, calls, cx)?,
            Answer::First(top) => last.end_with_first(top, cx)?,
            Answer::Rows => {
                // The top node has an operator, which is measured as usual.
                last.scan.nodes.pop();
                let columns = last.scan.columns.clone();
                last.end_with_rows(columns);
                true
            }
        };
        if !fits || !all.push(last) {
            return Ok(None);
        }
        let only_joins = all.parts.iter().all(|part| part.scan.stages.is_empty() && part.sent.is_empty());
        // A node whose rows are kept for a recheck needs its operator.
        Ok((only_joins || !cx.state.reruns.keeps_any()).then_some(all))
    }

    /// Reads the tables that each shard gets, and reserves their memory. Returns false if one does not fit.
    pub async fn read_sent_tables(&mut self, memory: &mut Reservation, cx: &mut Cx<'_>) -> Result<bool> {
        for part in &mut self.parts {
            for sent in std::mem::take(&mut part.sent) {
                // It stays so unless the plan begins.
                cx.state.unsent_table = Some(node_id(sent.plan));
                let Some(table) = sent.read(cx).await? else { return Ok(false) };
                if memory.grow(table.bytes() as u64).is_err() {
                    return Ok(false);
                }
                if let Some(Step::Probe(probe)) = Arc::make_mut(&mut part.scan.joins).steps.get_mut(sent.step)
                {
                    probe.table = Arc::new(table);
                }
            }
        }
        Ok(self.parts.iter().all(|part| part.scan.joins.is_bounded()))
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
        let scan = |part: &Part<'p>| {
            let ColocatedScan { spans, layout, filter, joins, stages } = &part.scan;
            let start = spans.partition_point(|span| shard_of(&span.start) < shard);
            let end = spans.partition_point(|span| shard_of(&span.start) <= shard);
            let spans = spans[start..end].to_vec();
            let (joins, stages) = (joins.clone(), stages.clone());
            ColocatedScan { spans, layout: layout.clone(), filter: filter.clone(), joins, stages }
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
            first += scan.joins.steps.len() + scan.stages.len() + 2;
        }
        for node in &self.computed {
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
    fn pipeline<'a>(&'a mut self, plan: &'p Plan, cx: &'a mut Cx<'_>) -> Offer<'a, 'p> {
        Box::pin(async move {
            let mut found = match &plan.kind {
                // Only a window can have asked for an order, and its stage sorts.
                PlanKind::Scan(scan) if scan.ordered => {
                    let unordered = Scan { ordered: false, ..Scan::clone(scan) };
                    Pipeline::of_scan(plan, &unordered, &[], cx).await?.map(ShardPipeline::new)
                }
                PlanKind::Scan(scan) => Pipeline::of_scan(plan, scan, &[], cx).await?.map(ShardPipeline::new),
                PlanKind::Sort { input, .. }
                | PlanKind::Filter { input, .. }
                | PlanKind::Project { input, .. }
                | PlanKind::Window { input, .. }
                | PlanKind::Aggregate { input, .. } => {
                    let Some(mut below) = self.pipeline(input, cx).await? else { return Ok(None) };
                    self.add(plan, &mut below, cx)?.then_some(below)
                }
                _ => self.join(plan, cx).await?,
            };
            if let Some(pipeline) = &mut found {
                pipeline.measure(plan);
            }
            Ok(found)
        })
    }

    /// Adds a node to the pipeline of its input. Returns false if it does not fit.
    fn add(&mut self, plan: &Plan, below: &mut ShardPipeline<'p>, cx: &Cx<'_>) -> Result<bool> {
        match &plan.kind {
            PlanKind::Filter { condition, .. } => below.add_filter(condition, cx),
            PlanKind::Project { exprs, .. } => below.add_projection(exprs, cx),
            PlanKind::Window { partition_by, order_by, calls, .. } => {
                self.computed.push(node_id(plan));
                below.add_window((partition_by.as_slice(), order_by.as_slice()), calls, cx)
            }
            PlanKind::Aggregate { group_by, aggregates, .. } => {
                self.computed.push(node_id(plan));
                below.add_groups(group_by, aggregates, cx)
            }
            kind => Ok(matches!(kind, PlanKind::Sort { .. })),
        }
    }

    fn join<'a>(&'a mut self, plan: &'p Plan, cx: &'a mut Cx<'_>) -> Offer<'a, 'p> {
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
            if sent_scan(built).is_some() {
                if cx.state.unsent_table == Some(node_id(built)) || !build_keys.iter().all(Expr::is_immutable)
                {
                    return Ok(None);
                }
                probe.sent.push(SentTable { step: probe.scan.steps.len(), plan: built, keys: build_keys });
            } else {
                let Some(mut build) = self.pipeline(built, cx).await? else { return Ok(None) };
                let Some(entry) = build.entry(build_keys, cx)? else { return Ok(None) };
                build.end_with_rows(entry);
                if !self.push(build) {
                    return Ok(None);
                }
            }

            let table = JoinTable::new(build_keys.len(), built.columns.len());
            let join = probe.scan.fit_join(kind, (probe_keys, residual.as_ref()), (built, &table), cx)?;
            let Some(join) = join else { return Ok(None) };
            probe.scan.add_join(join, table, Budget::new(cx, 0));
            if is_swapped {
                probe.scan.columns.rotate_left(right.columns.len());
            }
            self.computed.push(node_id(plan));
            Ok(Some(probe))
        })
    }

    /// Returns false if the pipeline has not ended.
    fn push(&mut self, pipeline: ShardPipeline<'p>) -> bool {
        let ShardPipeline { scan, sent, output: Some(output), stages } = pipeline else { return false };
        let Pipeline { spans, layout, filter, steps, target, nodes, is_far, .. } = *scan;
        let joins = Arc::new(Joins { key_filters: Vec::new(), steps, output, is_counted: true });
        let scan = ColocatedScan { spans, layout, filter, joins, stages: stages.into() };
        self.is_far |= is_far;
        self.parts.push(Part { scan, sent, target, nodes });
        true
    }
}
