//! The input of a sort of which only the first rows are needed: below LIMIT, DISTINCT ON, or a bound on a window's rank. If
//! it is a large scan, each range returns only its own first rows.
//!
//! ```text
//!   Sort ◄── projections ◄── FirstRows ◄── pipeline: a scan with its filters and hash joins
//! ```
//! The sort is the same with and without this, and only gets fewer rows. See docs/internals/execution.md.

use datum::Result;
use datum::error::sqlstate;
use sql::effects::volatile;
use sql::plan::{Pace, Plan, PlanKind, SortKey, TOP_ROWS_MAX, begins_with, pays_to_rank};
use sql_eval::Expr;
use sql_eval::program::{Rank, Ranking, TopN};

use super::context::Monitor;
use super::pipeline::colocated::Answer;
use super::pipeline::colocation::Colocation;
use super::pipeline::{is_large, is_short};
use super::project::Project;
use super::shard_join::ShardJoin;
use super::sort::Sort;
use super::{BoxOperator, Cx, Next, Operator, build, eval_count};

/// Which rows of a sort are needed.
#[derive(Clone, Copy)]
pub(super) enum First<'p> {
    Limit(&'p Expr),
    /// Those up to this rank.
    Ranks(Ranking, &'p Expr),
    /// The first one for each value of so many keys.
    OfEach(usize),
}

/// The input of DISTINCT ON.
pub(super) fn below_distinct<'p>(plan: &Plan, sorted: &'p Plan, on: &[Expr]) -> BoxOperator<'p> {
    let PlanKind::Sort { input: source, keys, presorted: 0, limit: None } = &sorted.kind else {
        return build(sorted);
    };
    if !begins_with(keys, on) || !pays_to_rank(sorted.rows, plan.rows) {
        return build(sorted);
    }
    let rows = input(source, keys, First::OfEach(on.len()));
    Box::new(Monitor::new(sorted, Box::new(Sort::new(rows, source.columns.len(), keys, 0, None))))
}

/// An operator that gives at least the first rows of a plan in the order of `keys`. They need not be sorted.
pub(super) fn input<'p>(plan: &'p Plan, keys: &[SortKey], first: First<'p>) -> BoxOperator<'p> {
    if !is_large(plan)
        || plan.pace != Pace::Pure
        || keys.iter().any(|key| volatile(&key.expr) || !is_short(&key.expr))
    {
        return build(plan);
    }
    match &plan.kind {
        PlanKind::Project { exprs, .. } if exprs.iter().any(volatile) => build(plan),
        PlanKind::Project { input: source, exprs } => {
            let computed = |column: u32| exprs.get(column as usize).cloned();
            let below = |key: &SortKey| SortKey { expr: key.expr.replace_columns(&computed), ..key.clone() };
            let keys: Vec<SortKey> = keys.iter().map(below).collect();
            let projection = Project::new(input(source, &keys, first), exprs, plan.pace);
            Box::new(Monitor::new(plan, Box::new(projection)))
        }
        _ => Box::new(FirstRows {
            plan,
            input: build(plan),
            in_shards: None,
            keys: Some(keys.to_vec()),
            first,
        }),
    }
}

struct FirstRows<'p> {
    plan: &'p Plan,
    input: BoxOperator<'p>,
    /// Set if the shards compute the windows or groups of the plan, and pick their first rows.
    in_shards: Option<ShardJoin<'p>>,
    /// `None` after the start.
    keys: Option<Vec<SortKey>>,
    first: First<'p>,
}

impl FirstRows<'_> {
    async fn open(&mut self, keys: &[SortKey], cx: &mut Cx<'_>) -> Result<()> {
        let (limit, ranking) = match self.first {
            First::Limit(limit) => (
                eval_count(limit, cx, sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT").await?,
                Ranking::default(),
            ),
            // The filter above the window reports an error of the bound, if it gets a row.
            First::Ranks(ranking, bound) => {
                let bound = cx.guess(|cx| bound.eval(&[], &cx.eval())).and_then(|bound| bound.as_i64());
                (bound.and_then(|bound| u64::try_from(bound).ok()), ranking)
            }
            First::OfEach(partition_keys) => (Some(1), Ranking { partition_keys, rank: Rank::RowNumber }),
        };
        let Some(limit) = limit.filter(|rows| (1..=TOP_ROWS_MAX.get()).contains(rows)) else { return Ok(()) };
        if let Some(colocation) = Colocation::of_input(self.plan).filter(|found| found.stages.is_some()) {
            let keys = keys.iter().map(|key| (key.expr.clone(), key.desc, key.nulls_first)).collect();
            let answer = Answer::First(TopN { keys, limit, ranking });
            self.in_shards = ShardJoin::begin(self.plan, &colocation, answer, cx).await?;
            if self.in_shards.is_some() {
                return Ok(());
            }
        }
        let Some(pipeline) = self.input.pipeline(cx).await? else { return Ok(()) };
        self.input = pipeline.into_first_rows(keys, (limit, ranking), cx)?;
        Ok(())
    }
}

impl Operator for FirstRows<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(keys) = self.keys.take() {
                self.open(&keys, cx).await?;
            }
            match &mut self.in_shards {
                Some(shards) => shards.next(&mut self.input, cx).await,
                None => self.input.next(cx).await,
            }
        })
    }
}
