//! [`WayOut`]: a plan that is only fast if its first rows come early, and another plan for the case that they do not.

use super::{ApplyKind, Plan, PlanKind, Scan};

/// Two plans for the same rows in the same order. A plan is tried until it has the rows that are wanted, or until its
/// [leading scan](Plan::leading_scan) has passed too many. Its rows are held back meanwhile, so all rows come from one
/// plan. Neither plan writes, locks or calls a volatile function.
#[derive(Clone, Debug)]
pub struct WayOut {
    /// The plan that is expected to end early.
    pub early: Plan,
    /// The plan that reads all matching rows. It runs to its end if all tries fail.
    pub whole: Plan,
    /// A try has succeeded with so many rows, or with as many as the reader wants.
    pub rows_wanted: u64,
    /// For each round of tries, the rows that a leading scan may pass.
    pub rounds: Vec<u64>,
    /// Each round tries `whole` first, because only its search can tell whether few rows match.
    pub tries_whole: bool,
}

/// How much of its bounds a scan is expected to read before its reader stops.
#[derive(Clone, Copy, Debug)]
pub struct EarlyEnd {
    /// The rows that it passes until then.
    pub passed: f64,
    /// The rows within its bounds.
    pub all: f64,
}

impl Plan {
    /// The scan that drives it: the nodes above only filter, extend or sort its rows, or look up others for them.
    pub fn leading_scan(&self) -> Option<&Scan> {
        let mut plan = self;
        loop {
            plan = match &plan.kind {
                PlanKind::Scan(scan) => return Some(scan),
                // Subqueries have run first, for the bounds of the scan.
                PlanKind::Apply { input, inner, kind: ApplyKind::Lateral { .. }, .. }
                    if input.is_one_row() =>
                {
                    inner
                }
                PlanKind::Filter { input, .. }
                | PlanKind::Project { input, .. }
                | PlanKind::Sort { input, .. }
                | PlanKind::Apply { input, .. }
                | PlanKind::LookupJoin { left: input, .. } => input,
                _ => return None,
            };
        }
    }

    /// Whether it is one row of constants and results of subqueries.
    pub(crate) fn is_one_row(&self) -> bool {
        let mut plan = self;
        loop {
            plan = match &plan.kind {
                PlanKind::Values(rows) => return rows.len() == 1,
                PlanKind::Apply { kind: ApplyKind::Lateral { .. }, .. } => return false,
                PlanKind::Project { input, .. } | PlanKind::Apply { input, .. } => input,
                _ => return false,
            };
        }
    }
}
