//! [`Rescan`]: the scan of a subquery, for one outer row after the other.

use datum::Result;
use exec_state::basics::bounds;
use exec_state::node::pushdown;
use sql::plan;
use sql_eval::Expr;

use super::{Open, Source};
use crate::homes::Access;
use crate::subquery_cache::is_correlated;
use crate::{Cx, shards};

/// It keeps its program and its decoders, if only its bounds depend on the outer row.
pub(crate) struct Rescan<'p> {
    plan: &'p plan::Scan,
    has_fixed_program: bool,
    last: Option<Run>,
}

struct Run {
    open: Open,
    /// That of the plan, with the values of the parameters.
    filter: Option<Expr>,
    /// Those with which it began.
    limit: Option<u64>,
    first_rows: u64,
}

impl<'p> Rescan<'p> {
    pub fn new(plan: &'p plan::Scan) -> Rescan<'p> {
        let is_plain = !plan.searches() && !plan.finds_homes();
        let has_fixed_program = is_plain && !plan.filter.iter().chain(&plan.limit).any(is_correlated);
        Rescan { plan, has_fixed_program, last: None }
    }

    /// Begins the scan for the values that the registers have now.
    pub async fn begin(&mut self, cx: &mut Cx<'_>) -> Result<&mut Open> {
        if let Some(mut run) = self.last.take().filter(|_| self.has_fixed_program)
            && run.set_bounds(self.plan, cx)?
        {
            return Ok(&mut self.last.insert(run).open);
        }
        let open = Box::pin(Open::new(self.plan, None, cx)).await?;
        let filter = self.plan.filter.as_ref().filter(|_| self.has_fixed_program);
        let filter = filter.map(|filter| pushdown::fold(filter, &cx.eval())).transpose()?;
        let (limit, first_rows) = (open.limit, open.first_rows);
        Ok(&mut self.last.insert(Run { open, filter, limit, first_rows }).open)
    }
}

impl Run {
    /// Returns `false` if the new bounds need another kind of scan.
    fn set_bounds(&mut self, plan: &plan::Scan, cx: &mut Cx<'_>) -> Result<bool> {
        let (open, filter) = (&mut self.open, self.filter.as_ref());
        let index = open.layout.row_layout(plan.index)?;
        match (&mut open.source, &mut open.fetcher) {
            (Source::Points(left), Some(fetcher)) => {
                let Some(mut keys) = bounds::points(index, &plan.bounds, filter, &cx.eval())? else {
                    return Ok(false);
                };
                shards::sort_keys(plan, &mut keys);
                if plan.reverse {
                    keys.reverse();
                }
                (fetcher.listed_keys, open.limit) = (keys.len(), self.limit);
                *left = keys.into_iter();
            }
            (Source::Spans { .. }, _) if open.watch.is_none() => {
                let mut spans = bounds::spans(index, &plan.bounds, filter, &cx.eval())?;
                if shards::are_spread(&spans) && (plan.ordered || shards::is_merged(plan)) {
                    return Ok(false);
                }
                cx.require_home_spans(&plan.table, &spans, Access::Read)?;
                if plan.reverse {
                    spans.reverse();
                }
                open.restart(spans, self.limit, self.first_rows);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

impl Open {
    /// Adds its first reads to the next read ahead. Returns whether any is not in memory.
    pub(crate) fn want(&self, cx: &mut Cx<'_>) -> bool {
        let tx = cx.tx.tx();
        match &self.source {
            _ if self.limit == Some(0) => false,
            Source::Points(keys) => keys.as_slice().iter().fold(false, |any, key| any | tx.want_row(key)),
            Source::Spans { left, .. } => tx.want_scans(left.as_slice(), &self.options()),
            Source::Merge(_) => false,
        }
    }
}
