//! The join of MERGE, and how a row of it tells which sides it has.

use catalog::RelationKind;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::bind::scope::{Clause, ScopeItem};
use crate::bind::writable::WriteTarget;
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, MergeMatch};
use crate::plan::JoinKind;

/// The two sides of the join.
pub(super) struct MergeJoin {
    /// The ids of the target's columns.
    pub old: Vec<ColId>,
    target: ScopeItem,
    pub source: Vec<ScopeItem>,
    lacks_target: Expr,
    /// `None` if each row has a source.
    lacks_source: Option<Expr>,
}

impl MergeJoin {
    /// The items that a WHEN clause can name.
    pub(super) fn scope(&self, rows: MergeMatch) -> Vec<ScopeItem> {
        let shown = |item: &ScopeItem, has_row: bool| ScopeItem {
            rel_visible: item.rel_visible && has_row,
            cols_visible: item.cols_visible && has_row,
            ..item.clone()
        };
        let source = self.source.iter().map(|item| shown(item, rows != MergeMatch::OnlyTarget));
        std::iter::once(shown(&self.target, rows != MergeMatch::OnlySource)).chain(source).collect()
    }

    /// The condition for the rows of a WHEN clause.
    pub(super) fn test(&self, rows: MergeMatch) -> Expr {
        let not = |test: &Expr| Expr::Not(Box::new(test.clone()));
        match (rows, &self.lacks_source) {
            (MergeMatch::OnlySource, _) => self.lacks_target.clone(),
            (MergeMatch::OnlyTarget, Some(lacks_source)) => lacks_source.clone(),
            (_, Some(lacks_source)) => Expr::And(vec![not(&self.lacks_target), not(lacks_source)]),
            (_, None) => not(&self.lacks_target),
        }
    }
}

impl Binder<'_> {
    /// Joins source and target. A side keeps its rows without a match only if there is a WHEN clause for them.
    pub(super) fn merge_join(
        &mut self,
        merge: &ast::Merge,
        written: &WriteTarget,
    ) -> Result<(Rel, MergeJoin)> {
        let (mut rows, old) = self.target_rows(written)?;
        let target = self.target_item(written, merge.alias.as_ref(), &old);
        let mut source_rows = self.from_list(std::slice::from_ref(&merge.source))?;
        let source = std::mem::take(&mut self.level().items);
        if let Some(clash) = source.iter().find(|i| i.rel_visible && i.name == target.name) {
            let name = clash.name.clone().unwrap_or_default();
            return Err(Error::new(
                sqlstate::DUPLICATE_ALIAS,
                format!("name \"{name}\" specified more than once"),
            )
            .detail("The name is used both as MERGE target table and data source."));
        }
        let lacks_target = if matches!(written.table.kind, RelationKind::View { .. }) {
            self.mark_rows(&mut rows)
        } else {
            let key =
                catalog::layout::primary_key_ordinals(&written.table).first().and_then(|at| old.get(*at));
            Expr::is_null_value(
                self.column(*key.ok_or_else(|| Error::internal("a table without a primary index"))?),
            )
        };
        let has_step = |rows: MergeMatch| merge.steps.iter().any(|step| step.rows == rows);
        let lacks_source = has_step(MergeMatch::OnlyTarget).then(|| self.mark_rows(&mut source_rows));
        let mut join = MergeJoin { old, target, source, lacks_target, lacks_source };
        self.level().items = join.scope(MergeMatch::Both);
        let on = self.in_clause(Clause::On, |b| {
            let found = b.expr(&merge.on)?;
            b.coerce_bool(found, merge.on.pos, "JOIN/ON")
        })?;
        let pending = std::mem::take(&mut self.level().pending);
        let (left, right, kind) = match (has_step(MergeMatch::OnlySource), has_step(MergeMatch::OnlyTarget)) {
            (false, false) => (source_rows, rows, JoinKind::Inner),
            (true, false) => (source_rows, rows, JoinKind::Left),
            (false, true) => (rows, source_rows, JoinKind::Left),
            (true, true) => (source_rows, rows, JoinKind::Full),
        };
        for item in &mut join.source {
            item.optional |= join.lacks_source.is_some();
        }
        Ok((self.join_with_pending(left, right, kind, vec![on], pending)?, join))
    }

    /// Adds a column that is never NULL. Returns the test that an outer join has no row of this relation.
    fn mark_rows(&mut self, rel: &mut Rel) -> Expr {
        let mark = self.new_col("present", Type::Bool.into());
        let exprs = rel
            .cols()
            .into_iter()
            .map(|id| (id, self.column(id)))
            .chain([(mark, Expr::bool(true))])
            .collect();
        *rel = Rel::Project { input: Box::new(rel.take()), exprs };
        Expr::is_null_value(self.column(mark))
    }
}
