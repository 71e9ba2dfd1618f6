//! Row-level security: the conditions that policies add to a statement.
//!
//! ```text
//!   rows that are read:     Barrier ◄── Filter (USING) ◄── Scan
//!   rows that are written:  Insert, Update, Merge ◄── Filter (fails for a row that WITH CHECK refuses) ◄── new values
//! ```
//! Two rules keep a statement from getting around a policy:
//! - A condition of the statement passes a [`Rel::Barrier`] only if it cannot fail. An error could show a hidden value.
//! - A new value is computed once, and that result is checked and written. A second evaluation could give another one.

use std::sync::Arc;

use catalog::access::{Policy, Privileges, Rights};
use catalog::{DescriptorId, TableDescriptor};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{ArgType, Function, ReturnType};

use super::definition::Definition;
use super::from::without_position;
use super::scope::{Clause, Level, PendingSubquery};
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel};
use crate::parse::keywords::K;
use crate::parse::{ast, lexer, parse_expr};
use crate::stack::with_stack;

/// Fails with its argument as the message, unless that is NULL. It is volatile, so that it stays in its place.
static REFUSE: Function = Function {
    name: "row_security_check",
    oid: 0,
    args: &[ArgType::Exact(Type::Text)],
    variadic: false,
    ret: ReturnType::Exact(Type::Bool),
    strict: false,
    volatility: Volatility::Volatile,
    eval: |args, _| match args.first().and_then(Datum::as_str) {
        Some(message) => Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message)),
        None => Ok(Datum::Bool(true)),
    },
    typed: None,
    comparison: None,
    operator: None,
};

/// The policies of a table that apply to the role that uses it.
pub(super) struct Policies {
    table: Arc<TableDescriptor>,
    /// A row must pass each set. A read of the past can have two.
    sets: Vec<Vec<Policy>>,
    /// See [`Binder::view_owner`].
    role: Option<DescriptorId>,
}

/// Which condition of the policies of a command a row must meet, and how its refusal is worded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Test {
    /// WITH CHECK, for a new row.
    New(Privileges),
    /// USING of SELECT, for a new row that the statement reads.
    NewVisible,
    /// USING, for the row that ON CONFLICT finds.
    Conflicting(Privileges),
    /// USING, for the row that MERGE finds.
    Target(Privileges),
}

/// A condition over a row whose columns have the ids from `first` on.
pub(super) struct OverRow {
    pub first: ColId,
    pub condition: Expr,
    pub subqueries: Vec<PendingSubquery>,
}

/// The expression that fails if `message` is not NULL, and is true otherwise.
pub(super) fn refusal(message: Expr) -> Expr {
    Expr::Call { function: &REFUSE, args: vec![message], ty: Type::Bool }
}

/// The error for a read of the past to which the policies of a table cannot be applied.
fn refused_past(table: &TableDescriptor, detail: &str) -> Error {
    let message = format!("row-level security forbids a read of the past of table \"{}\"", table.name);
    Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message).detail(detail)
}

/// The functions that the condition of a policy calls. In a read of the past they are those of that time, so this fails if
/// one has changed since.
fn past_calls(condition: &Expr, table: &TableDescriptor, rights: &Rights) -> Result<Vec<DescriptorId>> {
    let mut called = Vec::new();
    condition.walk(&mut |part| {
        if let Expr::Call { function, args, .. } = part
            && function.name == sql_eval::routine::NAME
        {
            called.extend(sql_eval::routine::parts(args).map(|(id, ..)| DescriptorId(id)));
        }
    });
    if called.iter().any(|id| rights.runs_changed_routine(*id)) {
        return Err(refused_past(table, "A function of a policy has changed since that time."));
    }
    Ok(called)
}

impl Binder<'_> {
    /// The policies of a table for the owner of a view, or for the current user; `None` if it sees all rows.
    pub(super) fn policies(
        &self,
        table: &Arc<TableDescriptor>,
        role: Option<DescriptorId>,
    ) -> Result<Option<Policies>> {
        // The text of a view or policy is bound without running it.
        let rights = self.catalog.rights().filter(|_| self.mentions.is_none());
        let Some(rights) = rights.filter(|rights| rights.has_row_security(table.id)) else { return Ok(None) };
        let owner = role.map(|role| rights.of(role));
        let who = owner.as_ref().unwrap_or(&rights.user);
        let Some(sets) = rights.policies(who, table.id) else { return Ok(None) };
        if self.ctx.session.setting("row_security").as_deref() == Some("off") {
            let message =
                format!("query would be affected by row-level security policy for table \"{}\"", table.name);
            let error = Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message);
            return Err(match rights.object(table.id).is_some_and(|table| who.roles.contains(&table.owner)) {
                true => error.hint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY."),
                false => error,
            });
        }
        if rights.was_renamed() {
            // A condition on current_user would find the rows of the role that had this name.
            return Err(refused_past(table, "The role had another name at that time."));
        }
        let sets = sets.into_iter().map(|set| set.into_iter().cloned().collect()).collect();
        Ok(Some(Policies { table: table.clone(), sets, role }))
    }

    /// Hides the rows that the policies of a command do not allow, in the scan of `rel` that begins with this column.
    pub(super) fn hide_rows(
        &mut self,
        rel: &mut Rel,
        first: ColId,
        policies: &Policies,
        command: Privileges,
    ) -> Result<()> {
        let ids = match rel {
            Rel::Scan { table, cols, .. } if cols.first() == Some(&first) => {
                cols[..cols.len() - usize::from(table.has_xmin())].to_vec()
            }
            _ => {
                let mut inputs = rel.inputs_mut().into_iter();
                return with_stack(|| {
                    inputs.try_for_each(|input| self.hide_rows(input, first, policies, command))
                });
            }
        };
        let (row, mut subqueries) = (self.columns(&ids), Vec::new());
        let conditions = self.conditions(policies, command, false, &row, &mut subqueries)?;
        let input = Box::new(attach_all(rel.take(), subqueries));
        let conds = conditions.into_iter().map(|(_, condition)| condition).collect();
        *rel = Rel::Barrier { input: Box::new(Rel::Filter { input, conds }) };
        Ok(())
    }

    /// The message for a row that fails one of these tests, or NULL. Adds the subqueries that it needs.
    pub(super) fn violation(
        &mut self,
        policies: &Policies,
        tests: &[Test],
        row: &[Expr],
        subqueries: &mut Vec<PendingSubquery>,
    ) -> Result<Expr> {
        let mut whens = Vec::new();
        for test in tests {
            let (command, what, which) = match *test {
                Test::New(command) => (command, "new", ""),
                Test::NewVisible => (Privileges::SELECT, "new", ""),
                Test::Conflicting(command) => (command, "new", " (USING expression)"),
                Test::Target(command) => (command, "target", " (USING expression)"),
            };
            for (name, condition) in
                self.conditions(policies, command, matches!(test, Test::New(_)), row, subqueries)?
            {
                let (name, table) =
                    (name.map(|name| format!(" \"{name}\"")).unwrap_or_default(), &policies.table.name);
                let message = format!(
                    "{what} row violates row-level security policy{name}{which} for table \"{table}\""
                );
                let fails =
                    Expr::Not(Box::new(Expr::Coalesce(vec![condition, Expr::bool(false)], Type::Bool)));
                whens.push((fails, Expr::Const(Datum::text(message), Type::Text)));
            }
        }
        Ok(Expr::Case { whens, otherwise: None, ty: Type::Text })
    }

    /// Lets the rows of `input` pass if the new row, which these expressions compute, passes the tests. Else the
    /// statement fails. The expressions are replaced by columns.
    pub(super) fn check_new_rows(
        &mut self,
        input: Rel,
        row: &mut [Expr],
        policies: &Policies,
        tests: &[Test],
    ) -> Result<Rel> {
        let input = self.compute_once(input, row.iter_mut());
        let mut subqueries = Vec::new();
        let conds = vec![refusal(self.violation(policies, tests, row, &mut subqueries)?)];
        Ok(Rel::Filter { input: Box::new(attach_all(input, subqueries)), conds })
    }

    /// Adds a column to `input` for each of these values, and replaces the value by it.
    pub(super) fn compute_once<'e>(&mut self, input: Rel, values: impl Iterator<Item = &'e mut Expr>) -> Rel {
        let mut exprs: Vec<(ColId, Expr)> =
            input.cols().into_iter().map(|id| (id, self.column(id))).collect();
        for value in values.filter(|value| !matches!(value, Expr::Column(..) | Expr::Const(..))) {
            let id = self.column_for("", value);
            exprs.push((id, std::mem::replace(value, self.column(id))));
        }
        Rel::Project { input: Box::new(input), exprs }
    }

    /// Reads these columns.
    pub(super) fn columns(&self, ids: &[ColId]) -> Vec<Expr> {
        ids.iter().map(|id| self.column(*id)).collect()
    }

    /// What a row must meet in each set: one of the permissive policies, then each restrictive one, with its name.
    fn conditions(
        &mut self,
        policies: &Policies,
        command: Privileges,
        is_new: bool,
        row: &[Expr],
        subqueries: &mut Vec<PendingSubquery>,
    ) -> Result<Vec<(Option<String>, Expr)>> {
        let mut conditions = Vec::new();
        for set in &policies.sets {
            let (mut any, mut all) = (Vec::new(), Vec::new());
            for policy in set.iter().filter(|policy| policy.command.is_none_or(|own| own == command)) {
                let Some(text) = policy.check.as_ref().filter(|_| is_new).or(policy.using.as_ref()) else {
                    continue;
                };
                let condition = self.condition(policies, text, row, subqueries).map_err(without_position)?;
                match policy.permissive {
                    true => any.push(condition),
                    false => all.push((Some(policy.name.clone()), condition)),
                }
            }
            let permitted =
                if any.len() > 1 { Expr::Or(any) } else { any.pop().unwrap_or(Expr::bool(false)) };
            conditions.extend(std::iter::once((None, permitted)).chain(all));
        }
        Ok(conditions)
    }

    fn condition(
        &mut self,
        policies: &Policies,
        text: &str,
        row: &[Expr],
        subqueries: &mut Vec<PendingSubquery>,
    ) -> Result<Expr> {
        let table = &policies.table;
        let has_subquery =
            lexer::tokens(text)?.iter().any(|token| matches!(token.kw, K::SELECT | K::TABLE | K::VALUES));
        if has_subquery && self.policies.tables.contains(&table.id) {
            let message = format!("infinite recursion detected in policy for relation \"{}\"", table.name);
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        if has_subquery && self.catalog.rights().is_some_and(|rights| rights.is_as_of) {
            // The subquery would read the past too, when the role may have had other rights.
            let what =
                format!("a read of the past of table \"{}\", whose policy has a subquery,", table.name);
            return Err(Error::unsupported(what));
        }
        self.search_for_xmin(text);
        let (parsed, outer) = (parse_expr(text)?, (self.path.take(), self.policies.view_owner));
        (self.path, self.policies.view_owner) = (Some(self.policy_path()), policies.role);
        self.policies.tables.push(table.id);
        let definition = Definition::of_policy(text, table, self.catalog);
        let bound = self.in_definition(definition, |binder| binder.over_policy_row(table, &parsed));
        self.policies.tables.pop();
        (self.path, self.policies.view_owner) = outer;
        let OverRow { first, condition, subqueries: own } = bound?;
        if let Some(rights) = self.catalog.rights().filter(|rights| rights.is_as_of) {
            let called = past_calls(&condition, table, rights)?;
            self.note_policy_routines(&called);
        }
        let replaced =
            |expr: &Expr| expr.replace_columns(&|id| row.get(id.checked_sub(first)? as usize).cloned());
        for PendingSubquery { inner, kind } in own {
            let mut apply = Rel::Apply { input: Box::new(Rel::unit()), inner: Box::new(inner), kind };
            apply.map_exprs(&mut |expr| replaced(expr));
            if let Rel::Apply { inner, kind, .. } = apply {
                subqueries.push(PendingSubquery { inner: *inner, kind });
            }
        }
        Ok(replaced(&condition))
    }

    /// The search path for the stored text of a policy. Only types in the schema public lack their schema there.
    pub(super) fn policy_path(&self) -> Vec<Arc<catalog::SchemaDescriptor>> {
        ["pg_catalog", "public"].iter().filter_map(|name| self.catalog.schema(name)).collect()
    }

    /// Binds the condition of a policy over new columns, which need no privileges. It sees no names of the statement.
    pub(super) fn over_policy_row(&mut self, table: &TableDescriptor, expr: &ast::Expr) -> Result<OverRow> {
        let first = self.cols.len() as ColId;
        let ids: Vec<ColId> =
            table.columns.iter().map(|column| self.new_col(&column.name, column.ty)).collect();
        let mut item = Binder::table_item(&table.name, None, table, &ids);
        item.schema = self.schema_name(table);
        self.note_table(table, &item);
        self.levels.push(Level { clause: Clause::Policy, opaque: true, items: vec![item], ..Level::new() });
        let outer = (std::mem::take(&mut self.cte_scope), std::mem::replace(&mut self.lateral, false));
        let condition = self.expr(expr).and_then(|bound| self.coerce_bool(bound, expr.pos, "POLICY"));
        (self.cte_scope, self.lateral) = outer;
        let subqueries = self.levels.pop().map(|level| level.pending).unwrap_or_default();
        Ok(OverRow { first, condition: condition?, subqueries })
    }
}
