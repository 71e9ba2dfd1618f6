//! Operators around the nodes that have effects, or have such inputs. See [`Pace`] and docs/internals/effects.md.

use datum::Batch;
use exec_state::basics::bounds::Preconditions;
use sql::plan::{JoinKind, Pace, Plan, PlanKind};
use sql_eval::Expr;

use super::catalog_join::{Ended, Join, Replay, with_catalog_keys};
use super::catalog_links::JoinSide;
use super::sort::Sort;
use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, batch_bytes};

impl Cx<'_> {
    /// Whether a node of this pace returns each row before it causes an effect for the next one.
    pub(super) fn is_stepwise(&self, pace: Pace) -> bool {
        match pace {
            Pace::Pure => false,
            Pace::Batches => self.state.calls.is_one_by_one,
            Pace::AsFetched => self.state.calls.is_one_by_one || self.state.is_fetched_in_parts,
            Pace::Rows => true,
        }
    }

    /// The most rows that a node of this pace gathers for one batch.
    pub(super) fn batch_rows(&self, pace: Pace) -> usize {
        if self.is_stepwise(pace) { 1 } else { BATCH_ROWS.get() }
    }
}

/// Completes the operator of a node that is not pure.
pub(super) fn around<'p>(plan: &'p Plan, operator: BoxOperator<'p>) -> BoxOperator<'p> {
    let operator: BoxOperator<'p> = match &plan.kind {
        PlanKind::Filter { condition, .. } => Box::new(Gate { rows: operator, condition: Some(condition) }),
        _ => operator,
    };
    match &plan.kind {
        // PostgreSQL reads all of their input before it returns a row. So does a sort without keys.
        PlanKind::Distinct { .. } | PlanKind::SetOp { .. } if plan.pace > Pace::Batches => {
            Box::new(Sort::new(operator, plan.columns.len(), &[], 0, None))
        }
        PlanKind::Filter { input, .. }
        | PlanKind::Project { input, .. }
        | PlanKind::Limit { input, .. }
        | PlanKind::Apply { input, .. }
            if input.pace > plan.pace =>
        {
            Box::new(Gather { rows: operator, pace: plan.pace })
        }
        _ => operator,
    }
}

/// The operator of a hash join or of nested loops.
pub(super) fn join<'p>(
    plan: &'p Plan,
    left: &Plan,
    kind: JoinKind,
    join: impl Join<'p> + 'p,
) -> BoxOperator<'p> {
    let needs_left = matches!(kind, JoinKind::Left | JoinKind::Anti | JoinKind::NullAwareAnti);
    if left.pace != Pace::Pure || (needs_left && plan.pace != Pace::Pure) {
        return Box::new(LeftFirst { join: Some(Box::new(join)), needs_left, has_begun: false });
    }
    with_catalog_keys(plan, join)
}

/// A join that begins its left input before it builds from the right one. So in
/// `FROM (SELECT pg_advisory_xact_lock(1)) l, t` the lock is taken before `t` is read, whichever side it is on.
struct LeftFirst<'p> {
    /// `None` if it has no rows.
    join: Option<Box<dyn Join<'p> + 'p>>,
    /// Without a left row, the right input does not run.
    needs_left: bool,
    has_begun: bool,
}

impl Operator for LeftFirst<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let Some(join) = &mut self.join else { return Ok(None) };
            if !std::mem::replace(&mut self.has_begun, true) {
                let left = join.input(JoinSide::Left);
                let mut rest = std::mem::replace(left, Box::new(Ended));
                let first = rest.next(cx).await?;
                if let Some(batch) = first {
                    *left = Box::new(Replay {
                        batches: [batch].into(),
                        memory: cx.state.memory.reservation(),
                        rest,
                    });
                } else if self.needs_left {
                    self.join = None;
                    return Ok(None);
                }
            }
            join.next(cx).await
        })
    }
}

/// A filter that does not begin its input if a part of its condition is false for all rows, as in `WHERE $1 AND …`.
struct Gate<'p> {
    rows: BoxOperator<'p>,
    /// `None` once it is tested.
    condition: Option<&'p Expr>,
}

impl Operator for Gate<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        let Some(condition) = self.condition.take() else { return self.rows.next(cx) };
        Box::pin(async move {
            let parts = Preconditions::of_scan(&[], Some(condition));
            if cx.waiting(|cx| parts.exclude_all(&[], &cx.eval())).await? {
                self.rows = Box::new(Ended);
            }
            self.rows.next(cx).await
        })
    }
}

/// Puts single rows into batches again, for a reader that takes them all. An INSERT needs a request for each batch.
struct Gather<'p> {
    rows: BoxOperator<'p>,
    pace: Pace,
}

impl Operator for Gather<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            let mut out: Option<Batch> = None;
            let mut bytes = 0;
            while out.as_ref().map_or(0, Batch::len) < cx.batch_rows(self.pace)
                && bytes < BATCH_BYTES.get() as u64
            {
                let next = self.rows.next(cx).await?;
                let Some(batch) = next else {
                    self.rows = Box::new(Ended);
                    break;
                };
                bytes += batch_bytes(&batch);
                out.get_or_insert_with(|| Batch::new(batch.width())).append(batch);
            }
            Ok(out)
        })
    }
}
