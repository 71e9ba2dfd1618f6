//! What RETURNING of MERGE can name.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;

use super::join::MergeJoin;
use crate::bind::Binder;
use crate::bind::dml::ReturnedRow;
use crate::bind::scope::{ScopeCol, ScopeItem};
use crate::bind::writable::WriteTarget;
use crate::logical::ColId;
use crate::parse::ast::{self, Pos};

/// The hidden column that `merge_action()` reads.
const ACTION: &str = "merge_action()";

impl Binder<'_> {
    /// Sets the scope of RETURNING. Returns the ids of the `outcome` of [`crate::logical::Rel::Merge`].
    pub(super) fn merge_outcome(
        &mut self,
        merge: &ast::Merge,
        target: &WriteTarget,
        join: &MergeJoin,
        new: &[ColId],
    ) -> Result<Vec<ColId>> {
        if merge.returning.is_empty() {
            return Ok(Vec::new());
        }
        let mut outcome = self.table_cols(&target.table);
        // A deleted row has the version that it had before, and that is not at hand.
        if !merge.steps.iter().any(|step| matches!(step.action, ast::MergeAction::Delete)) {
            self.note_written_row(&target.table, &outcome);
        }
        self.may_read(target, &outcome)?;
        let own = self.target_item(target, merge.alias.as_ref(), &outcome);
        let id = self.new_col("merge_action", Type::Text.into());
        outcome.push(id);
        let action = ScopeItem::new(None, vec![ScopeCol { name: ACTION.into(), id, hidden: true }]);
        self.level().items = join.source.iter().cloned().chain([own, action]).collect();
        self.add_row_aliases(
            merge.row_aliases.as_deref(),
            target,
            [ReturnedRow::Sometimes(&join.old), ReturnedRow::Sometimes(new)],
        )?;
        Ok(outcome)
    }

    /// `merge_action()`
    pub(in crate::bind) fn merge_action(&self, pos: Pos) -> Result<Expr> {
        let levels = self.levels.iter().rev().take_while(|level| !level.opaque);
        let mut cols = levels.flat_map(|level| &level.items).flat_map(|item| &item.cols);
        let message = "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command";
        let action = cols.find(|col| col.hidden && col.name == ACTION);
        action
            .map(|col| self.column(col.id))
            .ok_or_else(|| Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize))
    }
}
