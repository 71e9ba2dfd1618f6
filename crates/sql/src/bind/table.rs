//! Expressions over one table's row: defaults, CHECK conditions, generated columns, keys and predicates of indexes.
//! Bound, their columns are positions in the table's columns.

use std::sync::Arc;

use catalog::{
    CatalogView, ColumnDescriptor, Generated, IndexDescriptor, IndexExprs, IndexKeyKind, TableDescriptor,
};
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;
use sql_eval::expr::NoSession;

use super::Binder;
use super::collation::column_types;
use super::from::without_position;
use super::scope::{Clause, Level, ScopeCol, ScopeItem};
use super::semantics::needs_mark;
use super::uses::NEXT_IDENTITY;
use crate::BindContext;
use crate::logical::SpecialIndex;
use crate::parse::{ast, parse_expr};
use crate::statement::BoundText;

/// Runs `f` with a new binder, for stored text.
pub(super) fn alone<T>(catalog: &dyn CatalogView, f: impl FnOnce(&mut Binder<'_>) -> Result<T>) -> Result<T> {
    let ctx = BindContext {
        params: &[],
        settings: datum::settings::default_settings(),
        session: &NoSession,
        user: "",
    };
    let mut binder = Binder::new(catalog, &ctx, Arc::from(""));
    binder.stored_text = true;
    datum::interrupt::compiling(0, || f(&mut binder)).map_err(without_position)
}

/// Binds stored text over a table's row: a CHECK condition, a generated column, an index key or predicate.
///
/// # Errors Those of binding. None are expected: the text was bound when it was stored.
pub fn bind_table_expr(text: &str, table: &TableDescriptor, catalog: &dyn CatalogView) -> Result<Expr> {
    alone(catalog, |b| {
        let bound = b.stored(text, table)?;
        b.evaluated(bound, column_types(table))
    })
}

/// The same for a text that a user has just written, whose literals are read with the settings of the session.
///
/// # Errors
/// Those of binding.
pub fn bind_new_table_expr(
    text: &str,
    table: &TableDescriptor,
    catalog: &dyn CatalogView,
    settings: &datum::FormatSettings,
) -> Result<Expr> {
    let ctx = BindContext { params: &[], settings, session: &NoSession, user: "" };
    let mut binder = Binder::new(catalog, &ctx, Arc::from(""));
    let bound = binder.stored(text, table)?;
    binder.evaluated(bound, column_types(table))
}

/// Binds a DEFAULT as a value of the column's type.
///
/// # Errors
/// Those of binding.
pub fn bind_default(text: &str, ty: ColumnType, catalog: &dyn CatalogView) -> Result<Expr> {
    alone(catalog, |b| {
        let parsed = parse_expr(text)?;
        b.level().opaque = true;
        let bound = b.in_clause(Clause::Default, |b| b.expr(&parsed))?;
        let bound = b.coerce_assignment(bound, 0, ty, "")?;
        b.evaluated(bound, [])
    })
}

/// Binds a stored expression of a domain. Its only column is the value, which has the base type.
///
/// # Errors
/// Those of binding.
pub fn bind_domain_expr(text: &str, base: ColumnType, catalog: &dyn CatalogView) -> Result<Expr> {
    // As in PostgreSQL, VALUE does not have the collation of the domain.
    let base = base.collated(None);
    alone(catalog, |b| {
        let bound = b.text_over_row("", &[(crate::DOMAIN_VALUE.into(), base)], text)?;
        b.evaluated(bound, [base])
    })
}

/// Binds the value of a column that a statement does not set.
///
/// # Errors
/// Those of binding.
pub fn bind_column_default(column: &ColumnDescriptor, catalog: &dyn CatalogView) -> Result<Expr> {
    alone(catalog, |b| {
        let bound = b.default_of(column)?;
        b.evaluated(bound, [])
    })
}

/// The type of the first key of an index, with the modifier that a descriptor does not store for an expression.
///
/// # Errors
/// Those of binding.
pub fn first_key_type(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    catalog: &dyn CatalogView,
) -> Result<ColumnType> {
    let ty = match index.keys.first().map(|key| &key.what) {
        Some(IndexKeyKind::Column(id)) => table.column_ordinal(*id).map(|at| table.columns[at].ty),
        Some(IndexKeyKind::Expression(text, _)) => Some(alone(catalog, |b| {
            let bound = b.stored(text, table)?;
            Ok(b.column_type(&bound))
        })?),
        None => None,
    };
    ty.ok_or_else(|| catalog::corrupt(format!("index \"{}\" lacks a key", index.name)))
}

/// Binds the expressions of an index.
///
/// # Errors
/// Those of binding.
pub fn bind_index(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    catalog: &dyn CatalogView,
) -> Result<IndexExprs> {
    let mut keys = Vec::new();
    for key in &index.keys {
        if let IndexKeyKind::Expression(text, _) = &key.what {
            keys.push(bind_table_expr(text, table, catalog)?);
        }
    }
    let predicate = index.predicate.as_ref().map(|p| bind_table_expr(p, table, catalog)).transpose()?;
    Ok(IndexExprs { keys, predicate })
}

impl Binder<'_> {
    /// The expressions of special indexes of the tables that the statement scans. An index whose text can no longer be
    /// bound is left out: no condition fits it.
    pub(super) fn special_indexes(&self) -> Vec<SpecialIndex> {
        let mut out: Vec<SpecialIndex> = Vec::new();
        for (i, (_, table)) in self.scans.iter().enumerate() {
            if self.scans[..i].iter().any(|(_, known)| known.id == table.id) {
                continue;
            }
            for index in table.indexes.iter().filter(|index| is_special(index)) {
                if let Ok(exprs) = bind_index(table, index, self.catalog) {
                    out.push(SpecialIndex { table: table.id, index: index.id, exprs });
                }
            }
        }
        out
    }

    /// Stored text over a table's row; columns are positions.
    pub(crate) fn stored(&mut self, text: &str, table: &TableDescriptor) -> Result<Expr> {
        let name = |c: &ColumnDescriptor| match c.hidden && table.column_named(&c.name).is_some() {
            true => SmolStr::default(),
            false => SmolStr::new(&c.name),
        };
        let columns: Vec<(SmolStr, ColumnType)> = table.columns.iter().map(|c| (name(c), c.ty)).collect();
        let before = std::mem::replace(&mut self.stored_text, true);
        let bound = self.text_over_row(&table.name, &columns, text);
        self.stored_text = before;
        bound.map(|bound| super::table_oid::for_table(bound, text, table.id)).map_err(without_position)
    }

    fn text_over_row(&mut self, table: &str, columns: &[(SmolStr, ColumnType)], text: &str) -> Result<Expr> {
        let parsed = parse_expr(text)?;
        self.in_semantics(Semantics::of_text(text), |b| {
            b.bind_over_row(table, columns, &parsed, Clause::Check)
        })
    }

    /// Binds syntax over a row of these columns; columns are positions.
    pub(crate) fn over_row(
        &mut self,
        table: &str,
        columns: &[(SmolStr, ColumnType)],
        e: &ast::Expr,
        clause: Clause,
    ) -> Result<Expr> {
        let is_stored =
            matches!(clause, Clause::Check | Clause::Generated | Clause::IndexExpr | Clause::IndexPredicate);
        let semantics = if is_stored { Semantics::Current } else { self.semantics };
        self.in_semantics(semantics, |b| b.bind_over_row(table, columns, e, clause))
    }

    fn bind_over_row(
        &mut self,
        table: &str,
        columns: &[(SmolStr, ColumnType)],
        e: &ast::Expr,
        clause: Clause,
    ) -> Result<Expr> {
        let first = self.cols.len() as u32;
        for (name, ty) in columns {
            self.new_col(name.as_str(), *ty);
        }
        // The row id of a table that the statement changes is not part of its whole row.
        let changed = self.depends.first().and_then(|(id, _)| self.catalog.table_by_id(*id));
        let changed = changed.filter(|changed| changed.name == table);
        let is_hidden = |at: usize, name: &str| {
            changed.as_ref().and_then(|t| t.columns.get(at)).is_some_and(|c| c.hidden && c.name == name)
        };
        let cols = columns
            .iter()
            .enumerate()
            .map(|(i, (name, _))| ScopeCol {
                name: name.clone(),
                id: first + i as u32,
                hidden: is_hidden(i, name),
            })
            .collect();
        let mut level = Level::new();
        level.clause = clause;
        level.opaque = true;
        level.items.push(ScopeItem::new(Some(table.into()), cols));
        self.levels.push(level);
        let bound = self.expr(e);
        self.levels.pop();
        // A literal in USING or GENERATED gets the type of the column.
        let bound = if matches!(clause, Clause::Using | Clause::Generated) {
            bound?
        } else {
            self.resolve_unknown(bound?)?
        };
        Ok(bound.remap_columns(&|id| id.wrapping_sub(first)))
    }

    /// [`Binder::default_of`] for a new row of this table. Since PostgreSQL 17, a partition draws from the identity of
    /// its partitioned table.
    pub(crate) fn default_in(&mut self, table: &TableDescriptor, column: &ColumnDescriptor) -> Result<Expr> {
        let identity = self.inherited_identity(table, column);
        self.default_of(identity.as_ref().unwrap_or(column))
    }

    /// The identity column of a table above a partition, which this column of the partition stands for.
    pub(crate) fn inherited_identity(
        &self,
        table: &TableDescriptor,
        column: &ColumnDescriptor,
    ) -> Option<ColumnDescriptor> {
        let may_inherit = column.default.is_none() && column.generated == Generated::No && !column.nullable;
        if !may_inherit || !table.is_partition() || !self.compatibility().is_18() {
            return None;
        }
        let parent = |child: &TableDescriptor| self.catalog.table_by_id(*child.inheritance.parents.first()?);
        std::iter::successors(parent(table), |child| parent(child.as_ref())).find_map(|above| {
            let same = above.columns.get(above.column_named(&column.name)?)?;
            matches!(same.generated, Generated::Identity { .. }).then(|| same.clone())
        })
    }

    /// The value of a column that a statement does not set: its default, the next value of its sequence, or NULL. The
    /// caller computes stored generated columns.
    pub(crate) fn default_of(&mut self, column: &ColumnDescriptor) -> Result<Expr> {
        let sequence = match &column.generated {
            Generated::Identity { sequence, .. } => Some(*sequence),
            _ => column.owned_sequence.filter(|own| {
                column.default.as_ref().is_some_and(|text| *text == catalog::serial_default(*own))
            }),
        };
        if let Some(sequence) = sequence {
            let oid = Expr::Const(Datum::Oid(sequence.0), Type::RegClass);
            let call = match column.generated {
                Generated::Identity { .. } => {
                    Expr::Call { function: &NEXT_IDENTITY, args: vec![oid], ty: Type::Int8 }
                }
                _ => self.function_by_name("nextval", vec![(oid, 0)], 0)?,
            };
            return self.coerce_assignment(call, 0, column.ty, &column.name);
        }
        let domain = column.ty.domain().and_then(|oid| self.catalog.type_by_id(catalog::DescriptorId(oid)));
        let of_domain = || domain.as_ref()?.domain()?.default.as_ref();
        let Some(text) = column.default.as_ref().or_else(of_domain) else {
            let null = Expr::Const(Datum::Null, column.ty.ty);
            return if domain.is_some() {
                self.coerce_assignment(null, 0, column.ty, &column.name)
            } else {
                Ok(null)
            };
        };
        let parsed = parse_expr(text).map_err(without_position)?;
        let mut level = Level::new();
        level.clause = Clause::Default;
        level.opaque = true;
        self.levels.push(level);
        let before = std::mem::replace(&mut self.stored_text, true);
        let bound = self.expr(&parsed).and_then(|e| self.coerce_assignment(e, 0, column.ty, &column.name));
        self.stored_text = before;
        self.levels.pop();
        bound.map_err(without_position)
    }

    /// CHECK conditions of a table over a row with these column ids, in the order of their names.
    pub(crate) fn checks(&mut self, table: &TableDescriptor, ids: &[u32]) -> Result<Vec<(String, Expr)>> {
        table.enforced_checks(|text| {
            let bound = self.stored(text, table)?;
            let bound = self.coerce_bool(bound, ast::NO_POS, "CHECK")?;
            Ok(bound.remap_columns(&|i| ids.get(i as usize).copied().unwrap_or(i)))
        })
    }

    /// The value of a stored generated column, given the row's other values by position.
    pub(crate) fn generated_value(
        &mut self,
        table: &TableDescriptor,
        ordinal: usize,
        row: &[Expr],
    ) -> Result<Expr> {
        let column = &table.columns[ordinal];
        let Generated::Stored { expr } = &column.generated else {
            return Err(Error::internal("not a generated column"));
        };
        let bound = self.stored(expr, table)?;
        let before = std::mem::replace(&mut self.stored_text, true);
        let bound = self.coerce_assignment(bound, ast::NO_POS, column.ty, &column.name);
        self.stored_text = before;
        let bound = bound?;
        let value =
            |at: u32| Some(self.as_column(row.get(at as usize)?.clone(), table.columns.get(at as usize)?.ty));
        Ok(bound.replace_columns(&value))
    }

    /// A condition of CHECK, bound and shown.
    pub(crate) fn check_text(
        &mut self,
        table: &str,
        columns: &[(SmolStr, ColumnType)],
        e: &ast::Expr,
        clause: Clause,
        what: &str,
    ) -> Result<BoundText> {
        let bound = self.over_row(table, columns, e, clause)?;
        let bound = self.coerce_bool(bound, e.pos, what)?;
        let bound = self.evaluated(bound, columns.iter().map(|column| column.1))?;
        self.bound_text(bound, columns)
    }

    pub(crate) fn bound_text(&self, bound: Expr, columns: &[(SmolStr, ColumnType)]) -> Result<BoundText> {
        self.require_storable_types(&bound)?;
        let domain = |at: u32| Some(columns.get(at as usize)?.1).filter(|ty| ty.domain().is_some());
        let text = crate::deparse::expression(
            &super::base_casts::with_base_casts(&bound, &domain, self.catalog),
            crate::deparse::Names {
                column: &|i| {
                    columns
                        .get(i as usize)
                        .map_or_else(String::new, |c| crate::deparse::quote_identifier(&c.0))
                },
                object: &|_, _| None,
            },
        );
        let text = if needs_mark(&bound, &text, self.is_before_version_9) {
            Semantics::Current.mark(&text)
        } else {
            text
        };
        Ok(BoundText { text, expr: bound })
    }

    /// A default as written, bound and shown.
    pub(crate) fn default_text(&mut self, e: &ast::Expr, ty: ColumnType, column: &str) -> Result<BoundText> {
        let mut level = Level::new();
        level.clause = Clause::Default;
        level.opaque = true;
        self.levels.push(level);
        let bound = self.expr(e);
        self.levels.pop();
        let bound = match bound {
            // A missing relation is one of `nextval('name')`, a missing table one of `table.column`.
            Err(err)
                if err.code() == sqlstate::UNDEFINED_COLUMN
                    || err.code() == sqlstate::UNDEFINED_TABLE
                        && !err.fields().message.starts_with("relation ") =>
            {
                return Err(Error::new(
                    sqlstate::FEATURE_NOT_SUPPORTED,
                    "cannot use column reference in DEFAULT expression",
                )
                .at(e.pos as usize));
            }
            other => other?,
        };
        let from = bound.ty();
        let shown = bound.clone();
        let expr = match self.try_coerce(bound, e.pos, ty, super::coerce::Coercion::Assignment)? {
            Some(found) => found,
            None => {
                return Err(Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!(
                        "column \"{column}\" is of type {} but default expression is of type {from}",
                        ty.ty
                    ),
                )
                .hint("You will need to rewrite or cast the expression."));
            }
        };
        let has_cast = self.user_cast(from, ty.ty, super::coerce::Coercion::Assignment).is_some();
        // The text omits the cast of the assignment, which the user did not write. A literal is shown with its type.
        let shown = match shown {
            // With its type, a row can follow changes of the type's fields.
            _ if ty.ty.innermost().is_row() => expr.clone(),
            _ if has_cast => expr.clone(),
            // The length or precision of the column applies later, and may change.
            Expr::Const(Datum::Text(text), Type::Unknown)
                if ty.typmod >= 0 && ty.ty.innermost() != Type::Interval =>
            {
                self.literal(&text, ty.ty.into(), false)?
            }
            Expr::Const(..) if from == Type::Unknown => match &expr {
                // The name of a relation that is yet to be created keeps its type.
                Expr::Cast { expr, .. } if ty.ty != Type::RegClass => (**expr).clone(),
                other => other.clone(),
            },
            other => other,
        };
        self.require_storable_types(&shown)?;
        let text = match e.kind {
            // CURRENT_DATE and its relatives are bound as calls, but shown as they were written.
            ast::ExprKind::SqlValue(value, precision) if !has_cast => {
                crate::deparse::sql_value(value, precision)
            }
            _ => crate::deparse::expression(
                &shown,
                crate::deparse::Names { column: &|_| String::new(), object: &|_, _| None },
            ),
        };
        Ok(BoundText { text, expr: self.evaluated(expr, [])? })
    }

    /// Fails if an expression is not immutable, as generated columns and index expressions must be.
    pub(crate) fn require_immutable(&self, e: &Expr, what: &str, pos: ast::Pos) -> Result<()> {
        // A call of a routine is always evaluated in a session, which can also check domains.
        let volatility = if e.calls_routine() {
            without_domain_checks(e).declared_volatility()
        } else {
            e.declared_volatility()
        };
        if volatility == Volatility::Immutable {
            return Ok(());
        }
        Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, what.to_owned()).at(pos as usize))
    }
}

/// An expression with the values of its casts to domains in their place.
pub(super) fn without_domain_checks(e: &Expr) -> Expr {
    e.transform(&mut |part| {
        let value = sql_eval::domains::as_check_call(&part).map(|call| call.value.clone());
        value.unwrap_or(part)
    })
}

/// Whether an index has expressions: as keys, or as its WHERE.
fn is_special(index: &IndexDescriptor) -> bool {
    index.predicate.is_some() || index.keys.iter().any(|k| matches!(k.what, IndexKeyKind::Expression(..)))
}
