//! The names that only the standard body of a routine has: targets of writes, and parameters.

use catalog::{ColumnId, DescriptorId, TableDescriptor};
use sql_eval::Expr;

use super::{Edit, Mentions};
use crate::bind::Binder;
use crate::logical::ColId;
use crate::parse::ast::{self, ExprKind, Name};
use crate::parse::lexer::Token;

impl Mentions {
    /// `$1` for the parameters with these names.
    pub(super) fn parameter_edits(&self, text: &str, tokens: &[Token], names: &[&str]) -> Vec<Edit> {
        let mut edits = Vec::new();
        for token in tokens {
            if let Some((name, index)) = self.parameters.get(&token.pos)
                && names.contains(&name.as_str())
            {
                edits.push((token.pos as usize..token.end as usize, format!("${}", index + 1)));
                edits.extend(self.alias_edit(text, tokens, token));
            }
        }
        edits
    }
}

impl Binder<'_> {
    /// The ids for the columns of a table or view that is written.
    pub(crate) fn note_written_columns(
        &mut self,
        table: DescriptorId,
        columns: impl Iterator<Item = (ColId, ColumnId)>,
    ) {
        if let Some(mentions) = self.noted() {
            mentions.known.extend(columns.map(|(id, column)| (id, (table, column))));
        }
    }

    /// Call it before an expression of ON CONFLICT is bound over the columns of `shown`.
    pub(crate) fn note_conflict_row(&mut self, shown: &TableDescriptor) {
        let Some(table) = self.is_noting().then(|| self.catalog.table_by_id(shown.id)).flatten() else {
            return;
        };
        let ids = (self.cols.len() as ColId..).zip(&shown.columns).filter(|(_, column)| !column.hidden);
        let own = |name: &str| Some(table.columns[table.column_named(name)?].id);
        self.note_written_columns(table.id, ids.filter_map(|(id, column)| Some((id, own(&column.name)?))));
    }

    /// A column in the list of INSERT, or on the left of SET.
    pub(crate) fn note_target_column(&mut self, table: DescriptorId, name: &Name) {
        if self.is_noting()
            && let Some(table) = self.catalog.table_by_id(table)
            && let Some(at) = table.column_named(&name.text)
            && let Some(mentions) = self.noted()
        {
            mentions.fields.push((table.id, table.columns[at].id, name.pos));
        }
    }

    /// Call it after the target of a statement was found. Without an alias, it needs one if it is renamed.
    pub(crate) fn note_target_alias(&mut self, alias: Option<&Name>) {
        if let Some(mentions) = self.noted()
            && let Some(target) = mentions.objects.last_mut()
        {
            target.3 = alias.is_none();
            mentions.targets.push(target.1);
        }
    }

    /// A name that means a parameter.
    pub(crate) fn note_parameter(&mut self, written: &ast::Expr, value: &Expr) {
        let ExprKind::Column(name) = &written.kind else { return };
        if let (Expr::Field(row, at, _), [_, .., field]) = (value, name.as_slice()) {
            self.note_field(row.ty(), *at as usize, field.pos);
        }
        let Some(mentions) = self.noted() else { return };
        match name.as_slice() {
            [name] => value.walk(&mut |part| {
                if let Expr::Param(index, _) = part {
                    mentions.parameters.insert(name.pos, (name.text.clone(), *index));
                }
            }),
            [routine, _, _] => mentions.own_names.push(routine.pos),
            [routine, _] if !matches!(value, Expr::Field(..)) => mentions.own_names.push(routine.pos),
            _ => {}
        }
    }
}
