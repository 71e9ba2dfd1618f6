//! The input of a sort with a limit. If it is a large scan, each range returns only its own first rows.
//!
//! ```text
//!   Sort ◄── projections ◄── FirstRows ◄── pipeline: a scan with its filters and hash joins
//! ```
//! The sort is the same with and without this, and only gets fewer rows. See docs/internals/execution.md.

use base::version::Version;
use datum::Result;
use datum::error::sqlstate;
use sql::effects::volatile;
use sql::plan::{Pace, Plan, PlanKind, SortKey};
use sql_eval::Expr;

use super::context::Monitor;
use super::pipeline::{is_large, is_short};
use super::project::Project;
use super::{BoxOperator, Cx, Next, Operator, build, eval_count};

base::threshold! {
    /// Up to this LIMIT, with its OFFSET, the ranges of a large scan return only their first rows for ORDER BY.
    LIMIT_MAX: u64 = 4096, Count "pushdown.top_rows", drawn 1..=64;
}

/// An operator that gives at least the first `limit` rows of a plan in the order of `keys`. They need not be sorted.
pub(super) fn input<'p>(plan: &'p Plan, keys: &[SortKey], limit: &'p Expr) -> BoxOperator<'p> {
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
            let projection = Project::new(input(source, &keys, limit), exprs, plan.pace);
            Box::new(Monitor::new(plan, Box::new(projection)))
        }
        _ => Box::new(FirstRows { input: build(plan), keys: Some(keys.to_vec()), limit }),
    }
}

struct FirstRows<'p> {
    input: BoxOperator<'p>,
    /// `None` after the start.
    keys: Option<Vec<SortKey>>,
    limit: &'p Expr,
}

impl FirstRows<'_> {
    async fn open(&mut self, keys: &[SortKey], cx: &mut Cx<'_>) -> Result<()> {
        let limit = eval_count(self.limit, cx, sqlstate::INVALID_ROW_COUNT_IN_LIMIT, "LIMIT").await?;
        let Some(limit) = limit.filter(|rows| (1..=LIMIT_MAX.get()).contains(rows)) else { return Ok(()) };
        if !cx.node.version.is_active(Version::RELEASE_0_4) {
            return Ok(());
        }
        let Some(pipeline) = self.input.pipeline(cx).await? else { return Ok(()) };
        self.input = pipeline.into_first_rows(keys, limit, cx)?;
        Ok(())
    }
}

impl Operator for FirstRows<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if let Some(keys) = self.keys.take() {
                self.open(&keys, cx).await?;
            }
            self.input.next(cx).await
        })
    }
}
