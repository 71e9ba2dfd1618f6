//! The lines of the banner for statements that have got a much slower plan.

use std::collections::{BTreeMap, BTreeSet};

use history::StatementInterval;
use server::worse_plans::{CALLS_MIN, WorsePlan};

use super::costs::{self, Cost};
use super::html::{Tone, code, small};
use super::past::Past;
use super::problems::{NAMED_MAX, Problem, State};
use super::window::{SECOND, Window};
use super::{Visit, statement, units};

const STATEMENT_BYTES_MAX: usize = 100;
/// The evidence of an old change has this much time on each side of it.
const MARGIN: i64 = 1800 * SECOND;

/// The last recorded change to each plan, by database, statement and plan.
type Recorded = BTreeMap<(u32, u64, u64), WorsePlan>;

/// Those that still hold come first, and then those with the highest total time.
pub fn problems(visit: &Visit<'_>, past: &Past) -> Vec<Problem> {
    let window = visit.window();
    let events = past.node_events.iter().filter_map(|(_, event)| WorsePlan::of_event(event));
    let recorded: Recorded = events
        .filter(|it| it.since <= window.to)
        .map(|it| ((it.database, it.query_id, it.plan_id), it))
        .collect();
    let statements = Cost::by(past.statements.iter().map(|(_, it)| it), |it| (it.database, it.query_id));
    let mut all: Vec<Problem> =
        statements.iter().filter_map(|cost| problem(visit, cost, &recorded)).collect();
    all.sort_by_key(|problem| problem.state);
    all.truncate(NAMED_MAX);
    all
}

fn problem(visit: &Visit<'_>, cost: &Cost<'_>, recorded: &Recorded) -> Option<Problem> {
    let window = visit.window();
    let change_to = |plan_id: u64| recorded.get(&(cost.last.database, cost.last.query_id, plan_id));
    let used: BTreeSet<u64> = cost.intervals.iter().map(|it| it.plan_id).collect();
    let before: Vec<StatementInterval> = used.into_iter().filter_map(change_to).map(earlier_calls).collect();
    let plans = costs::plans(before.iter().chain(cost.intervals.iter().copied()));
    let (old, new) = plans
        .iter()
        .filter_map(|new| Some((plans.iter().find(|old| new.is_worse_than(old))?, new)))
        .max_by_key(|(_, new)| new.last.at)?;
    let since = change_to(new.last.plan_id).map_or(new.first.at, |change| change.since.min(new.first.at));
    let is_in_use = plans.iter().all(|plan| plan.last.at <= new.last.at);
    let when = match is_in_use {
        true => format!("since {}", window.label(since)),
        false => format!("from {} to {}", window.label(since), window.label(new.last.at)),
    };
    let misfit = visit.parts().sql.plan_misfit(&old.last.outline).filter(|_| is_in_use);
    let shown =
        if since - MARGIN >= window.widened().from { window } else { Window::around(since, since, MARGIN) };
    Some(Problem {
        tone: Tone::Warn,
        state: if is_in_use { State::at_end_of(window) } else { State::Over },
        title: "Worse plan",
        detail: html!(
            "A call {} {} in place of {}, {}: {}{}",
            if is_in_use && window.is_live { "takes" } else { "took" },
            units::millis(new.work_millis()),
            units::millis(old.work_millis()),
            when,
            code(&new.last.text, STATEMENT_BYTES_MAX),
            small(misfit.map(|why| format!("The quicker plan is no longer possible: {why}.")))
        ),
        evidence: statement::link(shown, new.last.query_id),
        runbook: "slow-statements",
    })
}

/// Stands for the calls with the quicker plan, which may have run long before the window.
fn earlier_calls(change: &WorsePlan) -> StatementInterval {
    StatementInterval {
        database: change.database,
        query_id: change.query_id,
        plan_id: change.earlier_plan_id,
        calls: CALLS_MIN,
        total_us: change.earlier_work_us.saturating_mul(CALLS_MIN),
        ..StatementInterval::default()
    }
}
