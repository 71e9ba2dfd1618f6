//! CREATE COLLATION, ALTER COLLATION, and the collations of the keys of indexes and partitions.

use std::collections::BTreeMap;

use catalog::{KeyCollation, KeyCollations};
use datum::collation::{Collation, DEFAULT_OID, Definition};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Columns;
use crate::bind::Binder;
use crate::bind::collation::not_collatable;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, CollationOption, ExprKind, Name};
use crate::statement::{CreateCollation, Statement};

const OPTIONS: [&str; 7] =
    ["from", "locale", "lc_collate", "lc_ctype", "provider", "deterministic", "version"];

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message.into())
}

fn redundant() -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options")
}

impl Binder<'_> {
    pub(crate) fn create_collation(
        &mut self,
        name: &[Name],
        if_not_exists: bool,
        options: &[CollationOption],
    ) -> Result<Statement> {
        let name = self.new_name(name, false).map_err(without_position)?;
        let (mut values, mut from) = (BTreeMap::new(), None);
        for option in options {
            let (key, value, pos) = match option {
                CollationOption::From(other, pos) => {
                    from = Some(other);
                    ("from", "", *pos)
                }
                CollationOption::Value(key, value) => (key.text.as_str(), value.as_str(), key.pos),
            };
            if key == "rules" {
                return Err(Error::unsupported("a collation with RULES").at(pos as usize));
            }
            if !OPTIONS.contains(&key) {
                let message = format!("collation attribute \"{key}\" not recognized");
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize));
            }
            if values.insert(key, value).is_some() {
                return Err(redundant().at(pos as usize));
            }
        }
        let definition = match from {
            Some(_) if values.len() > 1 => {
                return Err(redundant().detail("FROM cannot be specified together with any other options."));
            }
            Some(other) => match self.named_collation(other)? {
                other if other.id.0 == DEFAULT_OID => {
                    return Err(invalid("collation \"default\" cannot be copied"));
                }
                other => other.definition.clone(),
            },
            None => definition(&values)?,
        };
        let version = values.get("version").map(|version| (*version).to_owned());
        Ok(Statement::CreateCollation(Box::new(CreateCollation { name, if_not_exists, definition, version })))
    }

    pub(crate) fn alter_collation(
        &mut self,
        name: &[Name],
        action: Option<&ast::AlterAction>,
    ) -> Result<Statement> {
        let collation = self.named_collation(name)?;
        let change = action.map(|action| self.name_change(action)).transpose()?.flatten();
        Ok(Statement::AlterCollation { collation, change })
    }

    /// The collations of these keys of a table: the written ones, or else those of their columns and expressions.
    pub(super) fn key_collations(
        &mut self,
        table: &str,
        known: &Columns,
        keys: &[ast::IndexElement],
    ) -> Result<KeyCollations> {
        let mut collations = KeyCollations::default();
        for (at, key) in keys.iter().enumerate() {
            let (key, written) = without_collate(&key.expr);
            let value = self.over_row(table, known, key, Clause::IndexExpr)?;
            let written = written.map(|name| self.used_collation(name)).transpose();
            let written = written.map_err(without_position)?.flatten();
            if written.is_some() && !value.ty().is_collatable() {
                return Err(not_collatable(value.ty()));
            }
            let own = match self.own_collation(&value, known.iter().map(|column| column.1)) {
                Err(error) if written.is_some() && error.code() == sqlstate::INDETERMINATE_COLLATION => {
                    collations.set(at, written.map(|collation| KeyCollation { collation, is_written: true }));
                    continue;
                }
                own => own?,
            };
            let written = written.filter(|written| Some(*written) != own.or(Collation::of_type(value.ty())));
            let key =
                written.or(own).map(|collation| KeyCollation { collation, is_written: written.is_some() });
            collations.set(at, key);
        }
        Ok(collations)
    }
}

/// A key without the COLLATE clauses around it, and the name in the outermost one.
pub(super) fn without_collate(key: &ast::Expr) -> (&ast::Expr, Option<&[Name]>) {
    let (mut key, mut outermost) = (key, None);
    while let ExprKind::Collate(inner, name) = &key.kind {
        (key, outermost) = (&**inner, outermost.or(Some(name.as_slice())));
    }
    (key, outermost)
}

fn definition(values: &BTreeMap<&str, &str>) -> Result<Definition> {
    let locale = values.get("locale");
    if locale.is_some() && (values.contains_key("lc_collate") || values.contains_key("lc_ctype")) {
        return Err(redundant().detail("LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE."));
    }
    let is_deterministic =
        values.get("deterministic").map_or(Some(true), |value| catalog::option_flag(value));
    let is_deterministic = is_deterministic
        .ok_or_else(|| Error::new(sqlstate::SYNTAX_ERROR, "deterministic requires a Boolean value"))?;
    let required = |name: &str| {
        let value = values.get(name).or(locale).map(|value| (*value).to_owned());
        value.ok_or_else(|| invalid(format!("parameter \"{name}\" must be specified")))
    };
    match values.get("provider").copied().unwrap_or("libc") {
        icu if icu.eq_ignore_ascii_case("icu") => {
            Ok(Definition { is_deterministic, ..Definition::icu(&required("locale")?) })
        }
        libc if libc.eq_ignore_ascii_case("libc") => {
            let (collate, ctype) = (required("lc_collate")?, required("lc_ctype")?);
            require_deterministic(is_deterministic)?;
            Ok(Definition { icu_locale: None, collate, ctype, is_deterministic })
        }
        builtin if builtin.eq_ignore_ascii_case("builtin") => {
            let locale = required("locale")?;
            require_deterministic(is_deterministic)?;
            Definition::builtin(&locale).ok_or_else(|| {
                Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("invalid locale name \"{locale}\" for builtin provider"),
                )
            })
        }
        other => Err(invalid(format!("unrecognized collation provider: {other}"))),
    }
}

fn require_deterministic(is_deterministic: bool) -> Result<()> {
    if is_deterministic {
        return Ok(());
    }
    let message = "nondeterministic collations not supported with this provider";
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}
