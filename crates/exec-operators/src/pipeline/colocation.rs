//! [`Colocation`]: which plans can run in each shard by itself.
//!
//! Such a plan has only scans of one group, filters, projections, hash joins that equate distribution columns or have a
//! small table outside of shards, and windows and groups by a distribution column. Rows that match, or that share a
//! partition or a group, then lie in the same shard. So its rows are those that it gives for each shard, taken together.

use catalog::ShardGroup;
use datum::{Shards, Type};
use sql::effects::volatile;
use sql::plan::{JoinKind, KeyBounds, Pace, Plan, PlanKind, STAGE_ROWS_MIN, Scan, is_sent_to_shards};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::program::ProbeKind;

use super::is_large;
use crate::key_filters::key_column;

/// The most levels of such a plan. Each is a level of recursion.
const DEPTH_MAX: usize = 24;
/// The state of an aggregate in a group needs about the memory of so many values, and a row that it keeps half of that.
const STATE_VALUES: usize = 6;

base::threshold! {
    /// Joins on distribution columns run in the shards if their hash tables are estimated to have this many rows.
    /// Smaller tables are built at the gateway, and give key filters.
    BUILT_ROWS_MIN: u32 = 1000, Count "pushdown.colocated_join_rows", drawn 0..=16;
    /// If a partial state of a group stands for more rows, ordinary scans are quicker than a stage in the shards: they
    /// have several threads.
    ROWS_PER_STATE_MAX: u32 = 32, Count "pushdown.colocated_state_rows", pinned 1..=65_536;
}

/// What is known of a plan that can run in each shard.
pub(crate) struct Colocation {
    group: ShardGroup,
    shard_count: u16,
    columns: Vec<ShardColumn>,
    /// The estimated rows of the hash tables that the shards build; `None` without such a join.
    built_rows: Option<f64>,
    /// The estimated values in these rows.
    pub built_values: f64,
    /// The estimated rows that all scans read.
    pub read_rows: f64,
    /// The estimated values that the largest stage holds; 0 without stages.
    pub held_values: f64,
    /// `None` unless its rows come from a window or from groups.
    pub stages: Option<Stages>,
}

/// A column of the output whose values belong to the shard.
#[derive(Clone, Copy)]
struct ShardColumn {
    at: usize,
    /// Its stored type.
    ty: Type,
    /// An outer join may have made it NULL, in any shard.
    may_be_missing: bool,
}

/// The windows and groups above the last scan.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stages {
    /// The estimated rows or partial states that the gateway would fetch for them.
    saved_rows: f64,
    /// The ordinary operators fetch hardly more than they return, with several threads and in pages.
    is_served: bool,
    /// They return rows before they have read all.
    pub stops_early: bool,
    /// They are only groups, whose ordinary operators pass the key filters of a join on to the scan.
    pub takes_key_filters: bool,
    /// A condition follows one of them. Statistics say nothing about its rows.
    pub is_filtered: bool,
}

impl Colocation {
    /// `None` unless the shards should run the plan, for a reader that they run too.
    pub fn of_input(plan: &Plan) -> Option<Colocation> {
        let found = Colocation::of(plan, 0, false)?;
        let joins = found.built_rows.is_some_and(|rows| rows >= f64::from(BUILT_ROWS_MIN.get()));
        let saves = found.stages.is_some_and(|stages| stages.saved_rows >= f64::from(STAGE_ROWS_MIN.get()));
        (joins || (saves && is_large(plan))).then_some(found)
    }

    /// The same for a reader at the gateway.
    pub fn of_rows(plan: &Plan) -> Option<Colocation> {
        match plan.kind {
            PlanKind::HashJoin { .. } => Colocation::of_input(plan),
            _ if !is_large(plan) => None,
            _ => Colocation::of_input(plan).filter(|found| found.stages.is_some_and(|it| !it.is_served)),
        }
    }

    /// `is_sorted_again`: only a window relies on the order of the rows, and in a shard that sorts them itself.
    fn of(plan: &Plan, depth: usize, is_sorted_again: bool) -> Option<Colocation> {
        match &plan.kind {
            _ if plan.pace != Pace::Pure || (plan.runs_once && depth > 0) || depth > DEPTH_MAX => None,
            PlanKind::Scan(scan) if is_sorted_again || !scan.ordered => Colocation::of_scan(scan, plan.cost),
            PlanKind::Sort { input, presorted: 1.., limit: None, .. } if is_sorted_again => {
                Colocation::of(input, depth + 1, true)
            }
            PlanKind::Filter { input, condition } => {
                let mut below = Colocation::of(input, depth + 1, is_sorted_again)?;
                if let Some(stages) = &mut below.stages {
                    let is_rank = matches!(input.kind, PlanKind::Window { .. });
                    stages.is_served &= is_rank && !matches!(condition, Expr::And(_));
                    stages.is_filtered = true;
                }
                Some(below)
            }
            PlanKind::Project { input, exprs } => {
                let below = Colocation::of(input, depth + 1, is_sorted_again)?;
                Some(Colocation { columns: below.columns_among(exprs), ..below })
            }
            PlanKind::HashJoin { .. } => Colocation::of_join(plan, depth),
            PlanKind::Window { input, partition_by, order_by, flow, .. }
                if is_sorted_again || !flow.is_order_used =>
            {
                let below = Colocation::of(input, depth + 1, flow.is_presorted)?;
                let values = input.rows * (plan.columns.len() + partition_by.len() + order_by.len()) as f64;
                let own = Stages {
                    saved_rows: input.rows,
                    is_served: flow.last_rank.is_some(),
                    stops_early: flow.is_presorted,
                    ..Stages::default()
                };
                below.with_stage(partition_by, own, values)
            }
            PlanKind::Aggregate { input, group_by, grouping_sets, aggregates, presorted, .. }
                if presorted.is_empty()
                    && grouping_sets.len() <= 1
                    && grouping_sets.iter().all(|set| set.iter().copied().eq(0..group_by.len())) =>
            {
                Colocation::of(input, depth + 1, false)?.grouped((plan, input), group_by, aggregates)
            }
            _ => None,
        }
    }

    fn of_scan(scan: &Scan, read_rows: f64) -> Option<Colocation> {
        let table = &scan.table;
        let sharding = scan.shard_count().and(table.sharding)?;
        // The bounds are computed again for the shards that are joined at the gateway.
        if exprs_of(scan).any(Expr::calls_routine) || table.equality(sharding.column).is_some() {
            return None;
        }
        let ordinal = table.column_ordinal(sharding.column)?;
        let at = scan.output.iter().position(|own| *own == ordinal)?;
        Some(Colocation {
            group: table.shard_group()?,
            shard_count: sharding.shard_count,
            columns: vec![ShardColumn { at, ty: table.columns[ordinal].ty.ty, may_be_missing: false }],
            built_rows: None,
            built_values: 0.0,
            read_rows,
            held_values: 0.0,
            stages: None,
        })
    }

    fn of_join(plan: &Plan, depth: usize) -> Option<Colocation> {
        let PlanKind::HashJoin { left, right, kind, left_keys, right_keys, .. } = &plan.kind else {
            return None;
        };
        let (probe_kind, is_swapped) = probe_kind(*kind)?;
        if is_large(plan)
            && let Some(scan) = sent_scan(right)
        {
            let first = Colocation::of(left, depth + 1, false)?;
            let is_sent = is_sent_to_shards(&scan.table, right.rows, first.shard_count, first.read_rows);
            return (is_sent && !is_swapped && first.stages.is_none()).then_some(first);
        }
        let second = Colocation::of(right, depth + 1, false)?;
        let first = Colocation::of(left, depth + 1, false)?;
        let is_equated = left_keys.iter().zip(right_keys).any(|(a, b)| {
            first.column(a).zip(second.column(b)).is_some_and(|(a, b)| Shards::hash_alike(a.ty, b.ty))
        });
        // Only a scan can probe.
        let probed = if is_swapped { &second } else { &first };
        if first.group != second.group || !is_equated || probed.stages.is_some() {
            return None;
        }
        let joined = |column: &ShardColumn, shift: usize, is_optional: bool| ShardColumn {
            at: column.at + shift,
            ty: column.ty,
            may_be_missing: column.may_be_missing || is_optional,
        };
        let columns = match (probe_kind.is_semi(), is_swapped) {
            (true, false) => first.columns.clone(),
            (true, true) => second.columns.clone(),
            (false, _) => {
                let shift = left.columns.len();
                let before = first.columns.iter().map(|own| joined(own, 0, *kind == JoinKind::Right));
                let behind = second.columns.iter().map(|own| joined(own, shift, *kind == JoinKind::Left));
                before.chain(behind).collect()
            }
        };
        let built = if is_swapped { left } else { right };
        let below = first.built_rows.unwrap_or(0.0) + second.built_rows.unwrap_or(0.0);
        let values = built.rows * (left_keys.len() + built.columns.len()) as f64;
        Some(Colocation {
            group: first.group,
            shard_count: first.shard_count,
            columns,
            built_rows: Some(below + built.rows),
            built_values: first.built_values + second.built_values + values,
            read_rows: first.read_rows + second.read_rows,
            held_values: first.held_values.max(second.held_values),
            stages: None,
        })
    }

    /// After the aggregation `plan` of these rows, which are those of `input`.
    fn grouped(
        self,
        (plan, input): (&Plan, &Plan),
        keys: &[Expr],
        calls: &[AggregateCall],
    ) -> Option<Colocation> {
        let is_partial =
            self.stages.is_none() && calls.iter().all(|it| it.function.partial && !it.keeps_rows());
        let states = plan.rows * (keys.len() + 1 + calls.len() * STATE_VALUES) as f64;
        let kept = calls.iter().filter(|call| call.keeps_rows()).count() * STATE_VALUES / 2;
        let (saved_rows, values) = match is_partial {
            true if plan.rows * f64::from(ROWS_PER_STATE_MAX.get()) < self.read_rows => (0.0, states),
            true => (plan.rows, states),
            false => (input.rows, states + input.rows * input.columns.len().max(kept) as f64),
        };
        let own = Stages { saved_rows, is_served: is_partial, takes_key_filters: true, ..Stages::default() };
        let columns = self.columns_among(keys);
        Some(Colocation { columns, ..self.with_stage(keys, own, values)? })
    }

    /// After a stage that needs all rows with equal keys together. `None` if they may lie in several shards (RA8).
    fn with_stage(self, keys: &[Expr], own: Stages, held_values: f64) -> Option<Colocation> {
        if !keys.iter().any(|key| self.column(key).is_some_and(|column| !column.may_be_missing)) {
            return None;
        }
        let stages = self.stages.map_or(own, |below| Stages {
            is_served: false,
            stops_early: below.stops_early && own.stops_early,
            takes_key_filters: below.takes_key_filters && own.takes_key_filters,
            ..below
        });
        Some(Colocation { held_values: self.held_values.max(held_values), stages: Some(stages), ..self })
    }

    /// The distribution column that an expression is.
    fn column(&self, expr: &Expr) -> Option<ShardColumn> {
        let at = key_column(expr)?;
        self.columns.iter().find(|column| column.at == at).copied()
    }

    /// The distribution columns of a row with these expressions.
    fn columns_among(&self, exprs: &[Expr]) -> Vec<ShardColumn> {
        exprs.iter().enumerate().filter_map(|(at, it)| Some(ShardColumn { at, ..self.column(it)? })).collect()
    }
}

/// The scan, if a plan reads a table outside of shards, and gives the same rows each time.
pub(super) fn sent_scan(plan: &Plan) -> Option<&Scan> {
    let PlanKind::Scan(scan) = &plan.kind else { return None };
    let is_plain = plan.pace == Pace::Pure && !plan.runs_once && !scan.skips_locked && scan.limit.is_none();
    let varies = |expr: &Expr| volatile(expr) || expr.calls_routine();
    (is_plain && scan.table.sharding.is_none() && !exprs_of(scan).any(varies)).then_some(&**scan)
}

fn exprs_of(scan: &Scan) -> impl Iterator<Item = &Expr> {
    scan.bounds.iter().flat_map(KeyBounds::exprs).chain(&scan.filter)
}

/// A join as a probe, and whether its left input is the table then.
pub(super) fn probe_kind(kind: JoinKind) -> Option<(ProbeKind, bool)> {
    let probe = match kind {
        JoinKind::Inner => ProbeKind::Inner,
        JoinKind::Left | JoinKind::Right => ProbeKind::Left,
        JoinKind::Semi | JoinKind::RightSemi => ProbeKind::Semi,
        JoinKind::Anti | JoinKind::RightAnti => ProbeKind::Anti,
        JoinKind::Full | JoinKind::NullAwareAnti => return None,
    };
    Some((probe, matches!(kind, JoinKind::Right | JoinKind::RightSemi | JoinKind::RightAnti)))
}
