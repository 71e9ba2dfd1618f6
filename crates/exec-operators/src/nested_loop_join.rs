//! Joins on any condition: the right side is kept in memory and compared with each left row.
//!
//! If the condition has a band, a [`BandSearch`] leaves out most pairs.

use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use sql::plan::{JoinKind, Pace, Plan};
use sql_eval::{EvalContext, Expr};

use super::band_search::BandSearch;
use super::catalog_join::{Ended, Join};
use super::catalog_links::JoinSide;
use super::{BoxOperator, Cx, Next, Operator, build, collect};

base::threshold! {
    /// The pairs that a nested loop tries before it checks for cancellation.
    TRIED_MAX: usize = 1 << 14, Count "sql.nested_loop_pairs", drawn 1..=64;
}

pub(super) struct NestedLoopJoin<'p> {
    left: BoxOperator<'p>,
    right: BoxOperator<'p>,
    left_width: usize,
    right_plan: &'p Plan,
    kind: JoinKind,
    on: Option<&'p Expr>,
    pace: Pace,
    /// The left input has no effects, so it need not run if no row can come out.
    may_skip_left: bool,
    inner: Option<Inner<'p>>,
    /// The current left batch, the row in it, the next right row to try, and whether the left row has matched.
    batch: Option<(Batch, usize, usize, bool)>,
    /// After the left side: the position in the right rows, of which the unmatched ones are returned.
    tail: usize,
}

struct Inner<'p> {
    rows: Arc<Batch>,
    matched: Vec<bool>,
    band: Option<Box<BandSearch<'p>>>,
    /// The current left row has got its first candidate.
    has_begun: bool,
    _memory: Reservation,
}

impl Inner<'_> {
    /// The first row to try for a left row, or else the number of the rows.
    fn first(&mut self, left: &[Datum], cx: &Cx<'_>) -> usize {
        let Some(band) = &mut self.band else { return 0 };
        let count = self.rows.len();
        let following = |at: u32| (at as usize + 1 < count).then_some(at + 1);
        band.first(0, following, &self.rows, left, cx).map_or(count, |at| at as usize)
    }

    /// The same after this row.
    fn following(&mut self, row: usize) -> usize {
        let Some(band) = &mut self.band else { return row + 1 };
        band.following(Some(row as u32 + 1)).map_or(self.rows.len(), |at| at as usize)
    }
}

impl<'p> NestedLoopJoin<'p> {
    pub fn new(
        (left, top): (&'p Plan, &'p Plan),
        right: &'p Plan,
        kind: JoinKind,
        on: Option<&'p Expr>,
        pace: Pace,
    ) -> NestedLoopJoin<'p> {
        NestedLoopJoin {
            left: super::build_below(left, top),
            right: build(right),
            left_width: left.columns.len(),
            right_plan: right,
            kind,
            on,
            pace,
            may_skip_left: left.pace == Pace::Pure,
            inner: None,
            batch: None,
            tail: 0,
        }
    }

    async fn open(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        let mut memory = cx.state.memory.reservation();
        let mut right = std::mem::replace(&mut self.right, Box::new(Ended));
        let plan = self.right_plan;
        let is_shared = plan.runs_once && super::subquery_cache::is_usable(cx);
        let known = cx.state.subqueries.rows(plan).filter(|_| is_shared);
        let rows = match known {
            Some(rows) => rows,
            None => {
                let rows = Arc::new(collect(&mut *right, plan.columns.len(), cx, &mut memory).await?);
                if is_shared {
                    let kept = std::mem::replace(&mut memory, cx.state.memory.reservation());
                    cx.state.subqueries.keep_rows(plan, rows.clone(), kept);
                }
                rows
            }
        };
        let matched = match self.kind {
            JoinKind::Right | JoinKind::Full => vec![false; rows.len()],
            _ => Vec::new(),
        };
        let band = BandSearch::new(self.on, self.kind, self.left_width, rows.len());
        self.inner = Some(Inner { rows, matched, band, has_begun: false, _memory: memory });
        Ok(())
    }
}

/// Whether a pair of rows satisfies the condition; `None` for NULL.
fn holds(on: Option<&Expr>, pair: &[Datum], eval: &EvalContext<'_>) -> Result<Option<bool>> {
    match on {
        None => Ok(Some(true)),
        Some(on) => Ok(on.eval(pair, eval)?.as_bool()),
    }
}

impl<'p> Join<'p> for NestedLoopJoin<'p> {
    fn input(&mut self, side: JoinSide) -> &mut BoxOperator<'p> {
        if side == JoinSide::Left { &mut self.left } else { &mut self.right }
    }
}

impl Operator for NestedLoopJoin<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.inner.is_none() {
                self.open(cx).await?;
            }
            let Some(inner) = &mut self.inner else { return Ok(None) };
            if self.may_skip_left
                && inner.rows.is_empty()
                && matches!(self.kind, JoinKind::Inner | JoinKind::Semi)
            {
                return Ok(None);
            }
            let right_width = inner.rows.width();
            let semi = matches!(self.kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti);
            let width = if semi { self.left_width } else { self.left_width + right_width };
            let mut out = Batch::new(width);
            let mut pair: Vec<Datum> = Vec::with_capacity(self.left_width + right_width);
            let mut tried = 0usize;
            let rows_max = cx.batch_rows(self.pace);
            loop {
                if self.batch.is_none() {
                    match self.left.next(cx).await? {
                        Some(batch) => self.batch = Some((batch, 0, 0, false)),
                        None => break,
                    }
                }
                let Some((batch, row, from, matched)) = &mut self.batch else { continue };
                while *row < batch.len() && out.len() < rows_max && tried < TRIED_MAX.get() {
                    let left = batch.row(*row);
                    if !std::mem::replace(&mut inner.has_begun, true) {
                        *from = inner.first(left, cx);
                    }
                    pair.clear();
                    pair.extend_from_slice(left);
                    // A comparison returned NULL, so NOT IN is not true.
                    let mut unknown = false;
                    while *from < inner.rows.len() && out.len() < rows_max && tried < TRIED_MAX.get() {
                        pair.truncate(self.left_width);
                        pair.extend_from_slice(inner.rows.row(*from));
                        tried += 1;
                        let on = self.on;
                        let holds = cx.waiting(|cx| holds(on, &pair, &cx.eval())).await?;
                        if holds == Some(true) {
                            *matched = true;
                            if let Some(flag) = inner.matched.get_mut(*from) {
                                *flag = true;
                            }
                            if semi {
                                break;
                            }
                            out.push_row(&pair);
                        } else if holds.is_none() && self.kind == JoinKind::NullAwareAnti {
                            unknown = true;
                            break;
                        }
                        *from = inner.following(*from);
                    }
                    if !*matched && !unknown && *from < inner.rows.len() {
                        // The output is full, or it is time to yield: continue with this row later.
                        break;
                    }
                    if *matched && !semi && *from < inner.rows.len() {
                        break;
                    }
                    match self.kind {
                        JoinKind::Left | JoinKind::Full if !*matched => {
                            pair.truncate(self.left_width);
                            pair.resize(self.left_width + right_width, Datum::Null);
                            out.push_row(&pair);
                        }
                        JoinKind::Semi if *matched => out.push_row(left),
                        JoinKind::Anti if !*matched => out.push_row(left),
                        JoinKind::NullAwareAnti if !*matched && !unknown => out.push_row(left),
                        _ => {}
                    }
                    *row += 1;
                    inner.has_begun = false;
                    *matched = false;
                }
                if *row >= batch.len() {
                    self.batch = None;
                }
                if out.len() >= rows_max {
                    return Ok(Some(out));
                }
                if tried >= TRIED_MAX.get() {
                    tried = 0;
                    cx.yield_point().await?;
                }
            }
            // Return the right rows without a match.
            while self.tail < inner.matched.len() && out.len() < rows_max {
                if !inner.matched[self.tail] {
                    let nulls = std::iter::repeat_n(Datum::Null, self.left_width);
                    out.push(nulls.chain(inner.rows.row(self.tail).iter().cloned()));
                }
                self.tail += 1;
            }
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
