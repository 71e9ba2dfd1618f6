//! [`RowKeys`]: whole rows as keys of a hash table, for DISTINCT and set operations.

use std::borrow::Cow;

use datum::Datum;
use sql::plan::Plan;

/// The positions of the columns whose trailing blanks must be removed, so that equal rows have equal keys.
pub(super) struct RowKeys(Vec<usize>);

impl RowKeys {
    pub fn new(plan: &Plan) -> RowKeys {
        RowKeys((0..plan.columns.len()).filter(|at| plan.columns[*at].ty.has_any_padding()).collect())
    }

    pub fn of<'r>(&self, row: &'r [Datum]) -> Cow<'r, [Datum]> {
        let mut key = Cow::Borrowed(row);
        for at in &self.0 {
            key.to_mut()[*at] = row[*at].unpadded();
        }
        key
    }
}
