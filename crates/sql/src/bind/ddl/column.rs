//! A column of CREATE TABLE or ADD COLUMN: its type, default, identity or generated value, and its constraints.

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::Columns;
use super::constraint::{constraint_spec, multiple_primary_keys, read_columns};

use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, ColumnConstraintKind, ExprKind};
use crate::statement::{BoundText, ColumnSpec, ConstraintKind, ConstraintSpec, GeneratedSpec};

/// Most columns of a table, as in PostgreSQL.
pub(super) const COLUMNS_MAX: usize = 1600;

impl Binder<'_> {
    /// A column with its constraints. `known`: the columns that expressions may read.
    pub(super) fn column_spec(
        &mut self,
        table: &str,
        def: &ast::ColumnDef,
        known: &Columns,
        this: Option<&Arc<TableDescriptor>>,
        primary: bool,
    ) -> Result<(ColumnSpec, Vec<ConstraintSpec>)> {
        let name = def.name.text.to_string();
        let (ty, serial) = match known.iter().find(|c| c.0 == def.name.text) {
            Some((_, inherited)) if def.ty.name.is_empty() => (*inherited, false),
            _ => self.column_type_of(&def.ty)?,
        };
        let mut spec = ColumnSpec {
            name: name.clone(),
            ty,
            not_null: serial,
            default: None,
            generated: if serial { GeneratedSpec::Serial } else { GeneratedSpec::No },
            comment: None,
            commutative: false,
            is_virtual: false,
        };
        let mut constraints = Vec::new();
        let mut null_at = None;
        for constraint in &def.constraints {
            let pos = constraint.pos as usize;
            let conflict = |what: String| Err(Error::new(sqlstate::SYNTAX_ERROR, what).at(pos));
            let null_conflict = || {
                conflict(format!(
                    "conflicting NULL/NOT NULL declarations for column \"{name}\" of table \"{table}\""
                ))
            };
            let mut push = |kind| {
                constraints.push(constraint_spec(constraint.name.as_ref(), kind, constraint.attributes))
            };
            match &constraint.kind {
                ColumnConstraintKind::NotNull => {
                    if null_at.is_some() {
                        return null_conflict();
                    }
                    spec.not_null = true;
                    let no_inherit = constraint.attributes.no_inherit;
                    if constraint.name.is_some() || no_inherit {
                        push(ConstraintKind::NotNull { column: name.clone(), no_inherit });
                    }
                }
                ColumnConstraintKind::Null => {
                    if spec.not_null {
                        return null_conflict();
                    }
                    null_at = Some(pos);
                }
                ColumnConstraintKind::Default(e) => {
                    if spec.default.is_some() || serial {
                        return conflict(format!(
                            "multiple default values specified for column \"{name}\" of table \"{table}\""
                        ));
                    }
                    // DEFAULT NULL is the same as no default, unless it overrides that of a domain.
                    let text = self.default_text(e, ty, &name)?;
                    if !matches!(e.kind, ExprKind::Null) || ty.domain().is_some() {
                        spec.default = Some(text);
                    }
                }
                ColumnConstraintKind::Identity(always, options) => {
                    if !matches!(spec.generated, GeneratedSpec::No) {
                        return conflict(format!(
                            "multiple identity specifications for column \"{name}\" of table \"{table}\""
                        ));
                    }
                    require_identity_type(ty.ty)?;
                    if null_at.is_some() {
                        return null_conflict();
                    }
                    spec.generated =
                        GeneratedSpec::Identity { always: *always, options: self.sequence_options(options)? };
                    spec.not_null = true;
                }
                ColumnConstraintKind::Stored(e) | ColumnConstraintKind::Virtual(e) => {
                    // Without the switch the last clause wins.
                    if !matches!(spec.generated, GeneratedSpec::No) && self.compatibility().is_18() {
                        let what = match spec.generated {
                            GeneratedSpec::Stored(_) => "multiple generation clauses",
                            GeneratedSpec::Serial => "both default and generation expression",
                            _ => "both identity and generation expression",
                        };
                        return conflict(format!(
                            "{what} specified for column \"{name}\" of table \"{table}\""
                        ));
                    }
                    spec.is_virtual = matches!(constraint.kind, ColumnConstraintKind::Virtual(_));
                    let value = self.generated_text(table, known, &name, ty, e)?;
                    spec.generated = GeneratedSpec::Stored(value);
                }
                ColumnConstraintKind::PrimaryKey(buckets) => {
                    if primary {
                        let error = multiple_primary_keys(table);
                        return Err(if this.is_some() { error } else { error.at(pos) });
                    }
                    push(ConstraintKind::PrimaryKey {
                        columns: vec![name.clone()],
                        include: Vec::new(),
                        buckets: *buckets,
                    });
                }
                ColumnConstraintKind::Unique(buckets) => {
                    push(ConstraintKind::Unique {
                        columns: vec![name.clone()],
                        include: Vec::new(),
                        buckets: *buckets,
                    });
                }
                ColumnConstraintKind::Check(e) => {
                    let expr = self.check_text(table, known, e, Clause::Check, "CHECK")?;
                    let columns = read_columns(&expr, known);
                    push(ConstraintKind::Check {
                        expr,
                        columns,
                        is_not_null: false,
                        no_inherit: constraint.attributes.no_inherit,
                    });
                }
                ColumnConstraintKind::References(references) => {
                    let given = constraint.name.as_ref();
                    let kind = self.foreign_key(
                        table,
                        given,
                        std::slice::from_ref(&def.name),
                        references,
                        known,
                        this,
                    )?;
                    push(kind);
                }
            }
        }
        // A key overrides NULL, which generators write for each column without NOT NULL.
        spec.not_null |= constraints.iter().any(|c| matches!(c.kind, ConstraintKind::PrimaryKey { .. }));
        if spec.default.is_some() {
            match &spec.generated {
                GeneratedSpec::Identity { .. } => {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        format!(
                            "both default and identity specified for column \"{name}\" of table \"{table}\""
                        ),
                    ));
                }
                GeneratedSpec::Stored(_) => {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        format!(
                            "both default and generation expression specified for column \"{name}\" of table \"{table}\""
                        ),
                    ));
                }
                _ => {}
            }
        }
        Ok((spec, constraints))
    }

    pub(super) fn generated_text(
        &mut self,
        table: &str,
        known: &Columns,
        name: &str,
        ty: ColumnType,
        e: &ast::Expr,
    ) -> Result<BoundText> {
        let mut bound = self.over_row(table, known, e, Clause::Generated)?;
        if bound.ty() == Type::Unknown {
            bound = self.coerce(bound, e.pos, if ty.ty.is_textual() { Type::Text } else { ty.ty })?;
        }
        let unchecked = crate::bind::table::without_domain_checks(&bound);
        self.require_immutable(&unchecked, "generation expression is not immutable", ast::NO_POS)?;
        if let Some(own) = known.iter().position(|c| c.0 == name)
            && crate::logical::expr_cols(&bound).contains(&(own as u32))
        {
            return Err(Error::new(
                sqlstate::INVALID_OBJECT_DEFINITION,
                format!("cannot use generated column \"{name}\" in column generation expression"),
            )
            .at(e.pos as usize));
        }
        let shown = self.bound_text(bound.clone(), known)?;
        let from = bound.ty();
        let expr = self.try_coerce(bound, e.pos, ty, Coercion::Assignment)?.ok_or_else(|| {
            Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!("column \"{name}\" is of type {} but default expression is of type {from}", ty.ty),
            )
            .hint("You will need to rewrite or cast the expression.")
        })?;
        let shown = if ty.ty.is_row() || self.user_cast(from, ty.ty, Coercion::Assignment).is_some() {
            self.bound_text(expr.clone(), known)?
        } else {
            shown
        };
        Ok(BoundText { text: shown.text, expr: self.evaluated(expr, known.iter().map(|column| column.1))? })
    }

    /// A column's type; serial types are the integer ones with a sequence.
    pub(super) fn column_type_of(&mut self, ty: &ast::TypeName) -> Result<(ColumnType, bool)> {
        if let [name] = ty.name.as_slice()
            && let Some(integer) = match &*name.text {
                "smallserial" | "serial2" => Some(Type::Int2),
                "serial" | "serial4" => Some(Type::Int4),
                "bigserial" | "serial8" => Some(Type::Int8),
                _ => None,
            }
        {
            if ty.array {
                return Err(Error::new(
                    sqlstate::FEATURE_NOT_SUPPORTED,
                    "array of serial is not implemented",
                )
                .at(ty.pos as usize));
            }
            return Ok((ColumnType::plain(integer), true));
        }
        if ty.setof {
            return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, "column cannot be declared SETOF")
                .at(ty.pos as usize));
        }
        let found = self.type_of(ty)?;
        if found.ty == Type::Record || found.ty.innermost() == datum::builtin::cstring::TYPE {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                format!("column has pseudo-type {}", found.ty),
            )
            .at(ty.pos as usize));
        }
        Ok((found, false))
    }
}

pub(crate) fn system_column(name: &str) -> bool {
    matches!(name, "ctid" | "xmin" | "xmax" | "cmin" | "cmax" | "tableoid")
}

pub(super) fn too_many_columns() -> Error {
    Error::new(sqlstate::TOO_MANY_COLUMNS, format!("tables can have at most {COLUMNS_MAX} columns"))
}

pub(super) fn system_column_name(name: &str) -> Error {
    Error::new(
        sqlstate::DUPLICATE_COLUMN,
        format!("column name \"{name}\" conflicts with a system column name"),
    )
}

/// Identity columns are integers.
pub(super) fn require_identity_type(ty: Type) -> Result<()> {
    if matches!(ty, Type::Int2 | Type::Int4 | Type::Int8) {
        return Ok(());
    }
    Err(Error::new(
        sqlstate::INVALID_PARAMETER_VALUE,
        "identity column type must be smallint, integer, or bigint",
    ))
}
