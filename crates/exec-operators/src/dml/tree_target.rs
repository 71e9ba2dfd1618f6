//! The input of UPDATE and DELETE of a table with partitions or children: its scans lock rows, as that of one table does.

use sql::plan::{LockWaitPolicy, Plan, PlanKind, RowLock};

use super::{TargetRows, is_narrow};
use crate::project::Project;
use crate::scan::Scan;
use crate::{BoxOperator, Cx, Next, Operator, build};

/// The input for a plan that only scans the tables of a tree; `None` for any other plan.
pub(super) fn scans(plan: &Plan, lock: RowLock) -> Option<(BoxOperator<'_>, TargetRows)> {
    let members = match &plan.kind {
        PlanKind::Append(members) => members.as_slice(),
        _ => std::slice::from_ref(plan),
    };
    let mut found = Vec::with_capacity(members.len());
    for member in members {
        let PlanKind::Project { input, exprs } = &member.kind else { return None };
        let PlanKind::Scan(scan) = &input.kind else { return None };
        found.push((scan, exprs));
    }
    if !found.iter().all(|(scan, _)| is_narrow(scan)) {
        return Some((build(plan), TargetRows::Once));
    }
    let inputs = found.into_iter().rev().map(|(scan, exprs)| -> BoxOperator<'_> {
        Box::new(Project::new(Box::new(Scan::locking(scan, lock, LockWaitPolicy::Block)), exprs, plan.pace))
    });
    Some((Box::new(Chain(inputs.collect())), TargetRows::Locked))
}

/// The rows of several operators, those of the last one first.
struct Chain<'p>(Vec<BoxOperator<'p>>);

impl Operator for Chain<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            while let Some(input) = self.0.last_mut() {
                if let Some(batch) = input.next(cx).await? {
                    return Ok(Some(batch));
                }
                self.0.pop();
            }
            Ok(None)
        })
    }
}
