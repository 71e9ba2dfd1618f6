//! Statements that write row by row ([`Rel::ByRow`]), and the plans that they run for each row.
//!
//! A BEFORE trigger can change a row after the input has computed it. So policies and CHECK OPTION cannot be filters of
//! the input here. Each becomes a small plan that reads the final row as outer columns.

use datum::Result;
use sql_eval::Expr;

use super::row_security::{Policies, Test, refusal};
use super::scope::PendingSubquery;
use super::writable::WriteTarget;
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel};
use crate::plan::RowStep;

/// The plans of a [`Rel::ByRow`].
pub(super) type RowPlans = Vec<(RowStep, Rel)>;

impl Binder<'_> {
    /// Makes a statement write row by row. `new` are the ids of the new row; `found` are those of the row that
    /// ON CONFLICT finds.
    pub(super) fn by_row(
        &mut self,
        write: Rel,
        target: &WriteTarget,
        (new, found): (&[ColId], &[ColId]),
        mut plans: RowPlans,
    ) -> Result<Rel> {
        if !new.is_empty()
            && let Some((view, subqueries)) = self.violated_view(target, new)?
        {
            plans.push((RowStep::CheckOption, self.row_plan(vec![view], subqueries)));
        }
        Ok(Rel::ByRow { write: Box::new(write), row: [new, found].concat(), plans })
    }

    /// A plan that returns one row with these values.
    pub(super) fn row_plan(&mut self, values: Vec<Expr>, subqueries: Vec<PendingSubquery>) -> Rel {
        let exprs = values.into_iter().map(|value| (self.column_for("", &value), value)).collect();
        Rel::Project { input: Box::new(attach_all(Rel::unit(), subqueries)), exprs }
    }

    /// A plan that fails if a row does not pass these tests.
    pub(super) fn policy_plan(&mut self, policies: &Policies, tests: &[Test], row: &[ColId]) -> Result<Rel> {
        let mut subqueries = Vec::new();
        let violation = self.violation(policies, tests, &self.columns(row), &mut subqueries)?;
        Ok(self.row_plan(vec![refusal(violation)], subqueries))
    }
}
