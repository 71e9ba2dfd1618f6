//! CREATE POLICY, ALTER POLICY and DROP POLICY: the text that the catalog keeps.

use std::ops::Range;

use catalog::{RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::errors::system_catalog;
use crate::bind::from::without_position;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast;
use crate::statement::{PolicyAction, PolicyChange, Statement};

impl Binder<'_> {
    pub(crate) fn policy(&mut self, policy: &ast::Policy) -> Result<Statement> {
        let Some(table) = self.find_table(&policy.table)? else {
            if let PolicyAction::Drop { if_exists: true } = policy.action {
                return Ok(super::alter_table::skipped(&policy.table));
            }
            return Err(without_position(missing_relation(&policy.table)));
        };
        match table.kind {
            RelationKind::Table => {}
            RelationKind::Virtual => return Err(system_catalog(&table.name)),
            RelationKind::View { .. } => {
                return Err(Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("\"{}\" is not a table", table.name),
                ));
            }
        }
        let [using, check] = policy.conditions.each_ref().map(|condition| {
            condition.as_ref().map(|(expr, place)| self.policy_text(&table, expr, place.clone())).transpose()
        });
        Ok(Statement::Policy(Box::new(PolicyChange {
            table: table.id,
            name: policy.name.text.to_string(),
            action: policy.action.clone(),
            roles: policy.roles.iter().map(|role| self.role_name(role)).collect(),
            using: using.map_err(without_position)?,
            check: check.map_err(without_position)?,
        })))
    }

    /// A condition in a form that means the same under any search path.
    fn policy_text(
        &mut self,
        table: &TableDescriptor,
        expr: &ast::Expr,
        place: Range<usize>,
    ) -> Result<String> {
        self.mentions = Some(Box::default());
        let bound = self.over_policy_row(table, expr);
        let (mentions, bound) = (self.mentions.take().unwrap_or_default(), bound?);
        // A bound row lists the columns of today.
        if bound.subqueries.is_empty() && !mentions.has_whole_rows() {
            let columns: Vec<_> = table.columns.iter().map(|c| (c.name.as_str().into(), c.ty)).collect();
            let shown = self.bound_text(bound.condition.remap_columns(&|id| id - bound.first), &columns)?;
            return Ok(datum::semantics::unmarked(&shown.text).to_owned());
        }
        let is_temporary = |id| {
            let schema =
                self.catalog.table_by_id(id).and_then(|table| self.catalog.schema_by_id(table.schema));
            schema.is_some_and(|schema| schema.temporary.is_some())
        };
        if !is_temporary(table.id) && self.depends.iter().any(|(id, _)| is_temporary(*id)) {
            return Err(Error::unsupported("a policy that reads a temporary table"));
        }
        let text = mentions.qualified(&self.source, place, &|id| self.name_to_store(id, &[]))?;
        Ok(self.with_choices(text, mentions.choices()))
    }
}
