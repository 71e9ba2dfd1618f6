//! INSERT, UPDATE, DELETE.

mod insert;
mod on_conflict;
mod row_aliases;
mod update;
mod xmax;

use catalog::access::Privileges;
use catalog::{ColumnDescriptor, RelationKind, TableDescriptor, TriggerEvent};
use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::errors::missing_column;
use super::join::join;
use super::scope::{Clause, Level, PendingSubquery, ScopeCol, ScopeItem};
use super::writable::WriteTarget;
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, Name, Target};
use crate::plan::JoinKind;

pub(super) use row_aliases::ReturnedRow;

impl Binder<'_> {
    /// Binds a statement that writes, in a scope of its own that contains the expressions of its WITH.
    pub(super) fn in_scope_of(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<Rel>,
    ) -> Result<Rel> {
        let mark = self.cte_scope.len();
        let out = self.with(with).and_then(|()| {
            self.levels.push(Level::new());
            let out = bind(self);
            self.levels.pop();
            out.and_then(|rel| self.refuse_computed_subqueries(&rel).map(|()| rel))
        });
        self.cte_scope.truncate(mark);
        out
    }

    /// A table that can be written.
    pub(super) fn target_table(&mut self, name: &[Name], verb: &str, only: bool) -> Result<WriteTarget> {
        if let [only] = name
            && self.cte_scope.iter().any(|c| c.name == only.text)
            && self.find_table(name)?.is_none()
        {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("relation \"{}\" cannot be the target of a modifying statement", only.text),
            )
            .at(only.pos as usize));
        }
        let table = self.table(name)?;
        self.note_object(table.id, name, false);
        self.writes = true;
        self.writable(table, verb, only)
    }

    fn target_column(&mut self, table: &TableDescriptor, target: &Target) -> Result<usize> {
        self.note_target_column(table.id, &target.name);
        let found =
            table.columns.iter().position(|c| c.name == target.name.text.as_str() && c.is_addressable());
        found.ok_or_else(|| missing_column(&target.name.text, &table.name).at(target.name.pos as usize))
    }

    pub(super) fn table_item(
        name: &str,
        alias: Option<&Name>,
        table: &TableDescriptor,
        ids: &[ColId],
    ) -> ScopeItem {
        let name = alias.map_or_else(|| SmolStr::new(name), |a| a.text.clone());
        let column = |(c, id): (&ColumnDescriptor, &ColId)| ScopeCol {
            name: SmolStr::new(&c.name),
            id: *id,
            hidden: c.hidden,
        };
        let cols = table.columns.iter().zip(ids).map(column).collect();
        ScopeItem { table: Some(table.id), ..ScopeItem::new(Some(name), cols) }
    }

    /// RETURNING: the node's own output, and a projection on top where it has subqueries.
    #[allow(clippy::type_complexity)]
    pub(super) fn returning(
        &mut self,
        items: &[ast::SelectItem],
        available: &[ColId],
    ) -> Result<(Vec<(ColId, Expr)>, Option<(Vec<PendingSubquery>, Vec<(ColId, Expr)>)>)> {
        if items.is_empty() {
            return Ok((Vec::new(), None));
        }
        self.level().clause = Clause::Returning;
        let out = self.returning_items(items)?;
        let pending = std::mem::take(&mut self.level().pending);
        if pending.is_empty() {
            return Ok((out, None));
        }
        let raw = available.iter().map(|id| (*id, self.column(*id))).collect();
        Ok((raw, Some((pending, out))))
    }
}

pub(super) fn finish_returning(rel: Rel, wrap: Option<(Vec<PendingSubquery>, Vec<(ColId, Expr)>)>) -> Rel {
    match wrap {
        None => rel,
        Some((pending, exprs)) => Rel::Project { input: Box::new(attach_all(rel, pending)), exprs },
    }
}

impl Binder<'_> {
    /// The rows that a statement can change, and the ids of the table's columns.
    pub(super) fn target_rows(&mut self, written: &WriteTarget) -> Result<(Rel, Vec<ColId>)> {
        let (scan, old) = match &written.table.kind {
            RelationKind::View { query, search_path } => self.view(&written.table, query, search_path)?,
            _ => self.scan(&written.table),
        };
        self.may_read(written, &old)?;
        Ok((self.seen_rows(written, scan, &old)?, old))
    }

    /// The target's scan and the items of FROM or USING, joined.
    fn target_and_from(
        &mut self,
        written: &WriteTarget,
        alias: Option<&Name>,
        from: &[ast::TableRef],
    ) -> Result<(Rel, Vec<ColId>, Vec<ScopeItem>)> {
        let (mut rel, old) = self.target_rows(written)?;
        let item = self.target_item(written, alias, &old);

        let mut items = Vec::new();
        if !from.is_empty() {
            let source = self.from_list(from)?;
            items = std::mem::take(&mut self.level().items);
            if let Some(clash) = items.iter().find(|i| i.rel_visible && i.name == item.name) {
                let name = clash.name.clone().unwrap_or_default();
                return Err(Error::new(
                    sqlstate::DUPLICATE_ALIAS,
                    format!("table name \"{name}\" specified more than once"),
                ));
            }
            rel = join(rel, source, JoinKind::Inner, Vec::new());
        }
        self.level().items.push(item);
        self.level().items.extend(items.iter().cloned());
        Ok((rel, old, items))
    }

    /// Hides the rows of the target that policies do not let a statement change, or not read if it `reads` them.
    fn hide_targets(
        &mut self,
        rel: &mut Rel,
        target: &WriteTarget,
        old: &[ColId],
        command: Privileges,
        reads: bool,
    ) -> Result<()> {
        let (Some(policies), Some(first)) = (&target.policies, old.first()) else { return Ok(()) };
        self.hide_rows(rel, *first, policies, command)?;
        if reads { self.hide_rows(rel, *first, policies, Privileges::SELECT) } else { Ok(()) }
    }

    fn filtered(
        &mut self,
        mut rel: Rel,
        filter: Option<&ast::Expr>,
        (target, old): (&WriteTarget, &[ColId]),
    ) -> Result<Rel> {
        if let Some(ast::ExprKind::CurrentOf(cursor)) = filter.map(|filter| &filter.kind) {
            rel = Rel::Filter { input: Box::new(rel), conds: self.current_of(cursor, target, old)? };
        } else if let Some(e) = filter {
            let bound = self.in_clause(Clause::Where, |b| b.expr(e))?;
            let condition = self.coerce_bool(bound, e.pos, "WHERE")?;
            rel = self.attach(rel);
            rel = Rel::Filter { input: Box::new(rel), conds: vec![condition] };
        }
        Ok(rel)
    }

    pub(crate) fn delete(&mut self, delete: &ast::Delete) -> Result<Rel> {
        self.in_scope_of(delete.with.as_deref(), |b| b.delete_inner(delete))
    }

    fn delete_inner(&mut self, delete: &ast::Delete) -> Result<Rel> {
        let target = self.target_table(&delete.table, "delete from", delete.only)?;
        self.note_target_alias(delete.alias.as_ref());
        let table = target.table.clone();
        let (rel, old, _) = self.target_and_from(&target, delete.alias.as_ref(), &delete.using)?;
        let mut input = self.filtered(rel, delete.filter.as_ref(), (&target, &old))?;
        let available = input.cols();
        self.add_row_aliases(
            delete.row_aliases.as_deref(),
            &target,
            [ReturnedRow::Always(&old), ReturnedRow::Never],
        )?;
        let (returning, wrap) = self.returning(&delete.returning, &available)?;
        self.need(&target, Privileges::DELETE, &[]);
        self.hide_targets(&mut input, &target, &old, Privileges::DELETE, self.reads_any(&old))?;
        let mut rel = Rel::Delete { table, input: Box::new(input), old, returning };
        if target.is_by_row(&[TriggerEvent::Delete]) {
            rel = self.by_row(rel, &target, (&[], &[]), Vec::new())?;
        }
        Ok(finish_returning(rel, wrap))
    }
}
