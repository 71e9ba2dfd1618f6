//! Keys with WITHOUT OVERLAPS, and foreign keys with PERIOD.

use catalog::{IndexEntries, IndexMethod, KeyRules, ReferentialAction};
use datum::builtin::range;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Columns;
use super::names::strings;
use crate::bind::Binder;
use crate::parse::ast::{self, ExprKind};
use crate::statement::{ConstraintKind, IndexKeySpec, IndexKeySpecKind, IndexSpec};

impl Binder<'_> {
    /// `(room, during WITHOUT OVERLAPS)` is enforced like `EXCLUDE USING gist (room WITH =, during WITH &&)`.
    pub(super) fn temporal_key(
        &mut self,
        table: &str,
        key: &ast::KeyConstraint,
        primary: bool,
        known: &Columns,
    ) -> Result<ConstraintKind> {
        let [_, .., period] = key.columns.as_slice() else {
            let message = "constraint using WITHOUT OVERLAPS needs at least two columns";
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
        };
        if key.buckets.is_some() {
            return Err(Error::unsupported("WITHOUT OVERLAPS with buckets"));
        }
        let mut method = IndexMethod {
            name: "gist".to_owned(),
            entries: IndexEntries::Exclusion,
            ..IndexMethod::default()
        };
        let (mut keys, mut elements) = (Vec::new(), Vec::new());
        for column in &key.columns {
            let Some(ty) = known.iter().find(|it| it.0 == column.text).map(|it| it.1.ty) else { continue };
            let is_period = column.text == period.text;
            if is_period && range::family(ty).is_none() {
                let message = format!(
                    "column \"{}\" in WITHOUT OVERLAPS is not a range or multirange type",
                    column.text
                );
                return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(column.pos as usize));
            }
            self.operator_class("gist", "", ty)?;
            method.exclusion.push(if is_period { "&&" } else { "=" }.to_owned());
            let what = IndexKeySpecKind::Column(column.text.to_string());
            keys.push(IndexKeySpec { what, desc: false, nulls_first: false });
            let expr = ast::Expr { kind: ExprKind::Column(vec![column.clone()]), pos: column.pos };
            elements.push(ast::IndexElement {
                expr,
                opclass: None,
                options: Vec::new(),
                desc: false,
                nulls_first: None,
            });
        }
        method.collations = self.key_collations(table, known, &elements)?;
        let index = IndexSpec {
            name: None,
            unique: false,
            rules: KeyRules::default(),
            keys,
            method,
            buckets: None,
            include: strings(&key.include),
            predicate: None,
        };
        Ok(ConstraintKind::Temporal { primary, index: Box::new(index) })
    }
}

/// As in PostgreSQL, a foreign key with a period has no actions.
pub(super) fn check_actions(references: &ast::References) -> Result<()> {
    for (event, action) in [("UPDATE", references.on_update), ("DELETE", references.on_delete)] {
        if references.period && action != ReferentialAction::NoAction {
            let message = format!("unsupported ON {event} action for foreign key constraint using PERIOD");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
    }
    Ok(())
}
