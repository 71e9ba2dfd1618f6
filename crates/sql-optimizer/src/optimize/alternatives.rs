//! `a = 1 OR b = 2`: a scan for each alternative, if each has an index.
//!
//! No row appears twice, because each scan leaves out the rows of the scans before it:
//!
//! ```text
//!   a = 1 OR b = 2   ──►   rows with a = 1,  then rows with b = 2 AND (a = 1) IS NOT TRUE
//! ```

use datum::Result;
use sql_eval::Expr;

use super::access::{self, ScanRequest};
use super::decisions::Topic;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use crate::logical::{Rel, conjuncts, is_leakproof, volatile};
use crate::plan::PlanKind;

/// An OR with more branches is a filter.
const SCANS_MAX: usize = 16;

impl Lowering<'_, '_> {
    /// Scans for the branches of an OR at a position that `is_allowed`, in no order, if they cost less than `cost_max`.
    /// `request` has no order.
    pub(super) fn alternatives(
        &mut self,
        scan: &Rel,
        wanted: &ScanRequest<'_>,
        needed: &ColumnSet,
        request: Request<'_>,
        is_allowed: &dyn Fn(usize) -> bool,
        cost_max: Option<f64>,
    ) -> Result<Option<Subplan>> {
        let conds = wanted.conds;
        // A volatile condition may be a policy, which must stay before the others.
        if self.planner.has_barriers
            && conds.iter().any(volatile)
            && !conds.iter().all(|cond| volatile(cond) || is_leakproof(cond))
        {
            return Ok(None);
        }
        for (at, cond) in conds.iter().enumerate() {
            let Expr::Or(branches) = cond else { continue };
            if !is_allowed(at) || branches.len() > SCANS_MAX || volatile(cond) {
                continue;
            }
            let others = || conds.iter().enumerate().filter(|(i, _)| *i != at).map(|(_, c)| c.clone());
            let scans: Vec<Vec<Expr>> = (0..branches.len())
                .map(|i| {
                    // A volatile condition comes last, so that it sees a row in only one of the scans.
                    let (last, mut all): (Vec<Expr>, Vec<Expr>) = others().partition(volatile);
                    conjuncts(branches[i].clone(), &mut all);
                    all.extend(branches[..i].iter().map(is_not_true));
                    all.extend(last);
                    all
                })
                .collect();
            let costs = scans.iter().map(|conds| {
                let path = access::choose(
                    self.planner,
                    &ScanRequest { conds, order: &[], rows: request.rows, ..*wanted },
                );
                if path.used.is_empty() { f64::INFINITY } else { path.cost }
            });
            if cost_max.is_some_and(|cost_max| costs.sum::<f64>() >= cost_max) {
                continue;
            }
            self.planner.decisions.note(Topic::Branches, at as u64 + 1);
            let mut plans = Vec::with_capacity(scans.len());
            let mut cols = Vec::new();
            for conds in &scans {
                let lowered = self.scan(scan, conds, needed, request)?;
                cols = lowered.cols;
                plans.push(lowered.plan);
            }
            let (rows, cost) = (plans.iter().map(|p| p.rows).sum(), plans.iter().map(|p| p.cost).sum());
            return Ok(Some(self.done(PlanKind::Append(plans), cols, rows, cost)));
        }
        Ok(None)
    }
}

fn is_not_true(cond: &Expr) -> Expr {
    Expr::IsDistinct { left: Box::new(cond.clone()), right: Box::new(Expr::bool(true)), negated: false }
}
