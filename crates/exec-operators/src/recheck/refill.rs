//! [`Refill`]: SELECT … FOR with a LIMIT finds the rows that take the places of those that it has left out.
//!
//! The optimiser passes the LIMIT down to scans and sorts, so the input lacks these rows. It begins again without the
//! limits, at the same snapshot, and skips the rows that it has returned before.

use base::map::HashMap;
use datum::{Batch, Result};
use sql::plan::{Pace, Plan, PlanKind};
use sql_eval::Expr;

use super::LockedTable;
use super::joined::{RowKeys, keys_of};
use super::rerun::Rerun;
use super::route::{Route, limit_of};
use crate::{BoxOperator, Cx};

/// The limits of an input, and the rows that it has returned with them.
pub(super) struct Refill<'p> {
    plan: &'p Plan,
    limits: Vec<&'p Expr>,
    /// A join can return the same locked rows several times.
    found: HashMap<RowKeys, usize>,
    has_begun: bool,
    /// One of the limits is that of a subquery, so it also decides which rows qualify.
    pub has_own_limit: bool,
}

impl<'p> Refill<'p> {
    /// `None` if the route has no limit.
    pub fn of(route: &Route<'p>) -> Option<Refill<'p>> {
        let limits: Vec<&Expr> = route.nodes.iter().copied().filter_map(limit_of).collect();
        if limits.is_empty() {
            return None;
        }
        // Below an Append of partitions, a Limit is one that was passed down.
        let is_in_partition = |node: &Plan| {
            let trees = route.nodes.iter().filter(|tree| matches!(tree.kind, PlanKind::Append(_)));
            trees.flat_map(|tree| tree.subtree()).any(|below| std::ptr::eq(below, node))
        };
        let has_own_limit = route
            .nodes
            .iter()
            .any(|node| matches!(node.kind, PlanKind::Limit { .. }) && !is_in_partition(node));
        Some(Refill { plan: route.plan, limits, found: HashMap::default(), has_begun: false, has_own_limit })
    }

    /// Whether a second run would repeat the effects of functions for all rows of a sort.
    pub fn sorts_effects(&self) -> bool {
        self.plan.pace != Pace::Pure
            && self.plan.subtree().into_iter().any(|node| {
                node.pace != Pace::Pure && matches!(node.kind, PlanKind::Sort { limit: Some(_), .. })
            })
    }

    /// The input without limits. `None` if it has been given out already.
    pub fn begin(&mut self) -> Option<BoxOperator<'p>> {
        if std::mem::replace(&mut self.has_begun, true) {
            return None;
        }
        Some(Box::new(Rerun::new(self.plan, None, &self.limits)))
    }

    /// The rows of a batch that are new. They are about to be locked.
    pub fn new_rows(&mut self, mut batch: Batch, tables: &[LockedTable<'_>], cx: &Cx<'_>) -> Result<Batch> {
        if !self.has_begun {
            for row in batch.rows() {
                *self.found.entry(keys_of(row, tables, cx)?).or_default() += 1;
            }
        } else if !self.found.is_empty() {
            let mut are_new = Vec::with_capacity(batch.len());
            for row in batch.rows() {
                let count = self.found.get_mut(&keys_of(row, tables, cx)?).filter(|count| **count > 0);
                are_new.push(count.is_none());
                count.into_iter().for_each(|count| *count -= 1);
            }
            batch.retain(|at| are_new[at]);
        }
        Ok(batch)
    }
}
