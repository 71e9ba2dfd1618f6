//! Subqueries that a query level has more than once, as in `SELECT (SELECT …) … GROUP BY (SELECT …)`.
//!
//! Each subquery becomes a column of its own. Where SQL asks whether two expressions are the same, such columns must
//! count as one.

use sql_eval::Expr;

use super::apply_out;
use super::scope::PendingSubquery;
use crate::logical::{ColId, same_expr_with, same_subquery};

/// The column of each repetition, with that of the first such subquery.
#[derive(Default)]
pub(super) struct Repetitions(Vec<(ColId, ColId)>);

impl Repetitions {
    /// A subquery must come after those whose results it reads.
    pub(super) fn among<'s>(subqueries: impl IntoIterator<Item = &'s PendingSubquery>) -> Repetitions {
        let mut found = Repetitions::default();
        let mut firsts: Vec<&PendingSubquery> = Vec::new();
        for own in subqueries {
            let same_column = |a, b| found.same_column(a, b);
            let first = firsts
                .iter()
                .find(|first| {
                    same_subquery((&first.inner, &first.kind), (&own.inner, &own.kind), &same_column)
                })
                .and_then(|first| apply_out(&first.kind));
            match apply_out(&own.kind).zip(first) {
                Some(pair) => found.0.push(pair),
                None => firsts.push(own),
            }
        }
        found
    }

    pub(super) fn contains(&self, id: ColId) -> bool {
        self.0.iter().any(|(own, _)| *own == id)
    }

    pub(super) fn same_column(&self, a: ColId, b: ColId) -> bool {
        let first = |id| self.0.iter().find(|(own, _)| *own == id).map_or(id, |(_, first)| *first);
        first(a) == first(b)
    }

    pub(super) fn same_expr(&self, a: &Expr, b: &Expr) -> bool {
        same_expr_with(a, b, &|a, b| self.same_column(a, b))
    }
}
