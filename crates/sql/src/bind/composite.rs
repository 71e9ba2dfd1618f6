//! Rows as values: their fields, and their conversion to composite types and domains.

use datum::composite::CompositeType;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::domains::{as_check_call, check_call};

use super::Binder;
use super::coerce::Coercion;
use crate::parse::ast::{NO_POS, Name, Pos};

impl Binder<'_> {
    /// `(value).name`
    pub(crate) fn field(&mut self, whole: Expr, name: &Name, pos: Pos) -> Result<Expr> {
        let ty = self.column_type(&whole);
        if !ty.ty.is_row() {
            let message = format!(
                "column notation .{} applied to type {}, which is not a composite type",
                name.text,
                self.catalog.type_name(ty)
            );
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message).at(pos as usize));
        }
        if let Some(fields) = self.fields_of(&whole)
            && let Some((at, (_, ty))) = fields.iter().enumerate().find(|(_, field)| field.0 == name.text)
        {
            self.depend_on_type_of(whole.ty().into());
            self.note_field(whole.ty(), at, name.pos);
            return Ok(Expr::Field(Box::new(whole), at as u32, *ty));
        }
        let message = match ty.ty {
            Type::Record => format!("could not identify column \"{}\" in record data type", name.text),
            _ => format!("column \"{}\" not found in data type {}", name.text, self.catalog.type_name(ty)),
        };
        Err(Error::new(sqlstate::UNDEFINED_COLUMN, message).at(pos as usize))
    }

    /// `(value).*`: the names and the values of the fields.
    pub(crate) fn all_fields(&mut self, whole: Expr, pos: Pos) -> Result<Vec<(smol_str::SmolStr, Expr)>> {
        let Some(fields) = self.fields_of(&whole) else {
            let message = match whole.ty() {
                Type::Record => "record type has not been registered".to_owned(),
                other => format!("type {other} is not composite"),
            };
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message).at(pos as usize));
        };
        self.depend_on_type_of(whole.ty().into());
        self.note_field_star(pos, fields.iter().map(|(name, _)| name));
        (0..fields.len()).for_each(|at| self.note_field(whole.ty(), at, NO_POS));
        let field = |(at, (name, ty)): (u32, &(smol_str::SmolStr, Type))| {
            (name.clone(), Expr::Field(Box::new(whole.clone()), at, *ty))
        };
        Ok((0..).zip(fields.iter()).map(field).collect())
    }

    /// Converts ROW(…) to a composite type, field by field.
    pub(super) fn row_to_composite(
        &mut self,
        items: Vec<Expr>,
        pos: Pos,
        to: &'static CompositeType,
        how: Coercion,
    ) -> Result<Expr> {
        to.check_width(items.len()).map_err(|e| e.at(pos as usize))?;
        let positions = self.field_positions(pos, items.len());
        let mut fields = Vec::with_capacity(items.len());
        for (at, (item, field)) in items.into_iter().zip(to.fields()).enumerate() {
            let item = self.untyped_field(item);
            let from = item.ty();
            // The caller checks the domains of the whole value.
            let plain = ColumnType { typmod: field.ty.shown_typmod(), ..field.ty };
            let own_pos = positions.as_ref().map_or(pos, |positions| positions[at]);
            let own_how = super::catalog_types::coercion_to_field(from, plain.ty, how);
            let found = self.try_coerce(item, own_pos, plain, own_how)?;
            fields.push(found.ok_or_else(|| to.wrong_field(at, from, field.ty.ty).at(pos as usize))?);
        }
        let (row, explicit) = (Box::new(Expr::Row(fields, None)), how == Coercion::Explicit);
        Ok(Expr::Cast { expr: row, to: Type::Composite(to).into(), explicit })
    }

    /// Prepares the operands of an operator if one has a composite type. ROW(…) gets that type, if it can. Rows are
    /// compared by their values, so the fields of two types must match.
    pub(crate) fn comparable_rows(&mut self, left: (Expr, Pos), right: (Expr, Pos)) -> Result<(Expr, Expr)> {
        match (left.0.ty().composite(), right.0.ty().composite()) {
            (Some(to), None) => Ok((left.0, self.like_composite(right, to)?)),
            (None, Some(to)) => Ok((self.like_composite(left, to)?, right.0)),
            (Some(a), Some(b)) if a != b => {
                let mut pairs = a.fields().iter().zip(b.fields()).zip(1..);
                let message = match pairs.find(|((x, y), _)| x.ty.ty != y.ty.ty) {
                    Some(((x, y), n)) => format!(
                        "cannot compare dissimilar column types {} and {} at record column {n}",
                        x.ty.ty, y.ty.ty
                    ),
                    None if a.fields().len() == b.fields().len() => return Ok((left.0, right.0)),
                    None => "cannot compare record types with different numbers of columns".to_owned(),
                };
                Err(Error::new(sqlstate::DATATYPE_MISMATCH, message))
            }
            _ => Ok((left.0, right.0)),
        }
    }

    fn like_composite(&mut self, (value, pos): (Expr, Pos), to: &'static CompositeType) -> Result<Expr> {
        let Expr::Row(items, _) = value else { return Ok(value) };
        if items.len() != to.fields().len() {
            let message = "cannot compare record types with different numbers of columns";
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        // No modifier applies: a value that is too long or too exact is not equal.
        let mut fields = Vec::with_capacity(items.len());
        for ((item, field), n) in items.into_iter().zip(to.fields()).zip(1..) {
            let (from, item) = (item.ty(), self.untyped_field(item));
            fields.push(match self.coerce_to_base(item, pos, field.ty.ty.into(), Coercion::Implicit)? {
                Some(found) if self.converts_padding() => super::padding::padded(found, field.ty.typmod),
                Some(found) => found,
                None => {
                    let to = field.ty.ty;
                    let message = format!(
                        "cannot compare dissimilar column types {to} and {from} at record column {n}"
                    );
                    return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
                }
            });
        }
        Ok(Expr::Row(fields, None))
    }

    /// ROW makes text of literals and parameters without a type. This undoes it.
    fn untyped_field(&mut self, item: Expr) -> Expr {
        match item {
            Expr::Const(value @ (Datum::Text(_) | Datum::Null), Type::Text) => {
                Expr::Const(value, Type::Unknown)
            }
            Expr::Param(i, Type::Text) if self.row_params.contains(&i) => {
                self.row_params.retain(|other| *other != i);
                if let Some(ty) = self.params.get_mut(i as usize) {
                    *ty = None;
                }
                Expr::Param(i, Type::Unknown)
            }
            other => other,
        }
    }

    /// Converts a value to a type that is or contains a domain. `None` if there is no such coercion.
    pub(super) fn coerce_to_domains(
        &mut self,
        expr: Expr,
        pos: Pos,
        to: ColumnType,
        how: Coercion,
    ) -> Result<Option<Expr>> {
        let is_checked = match &expr {
            // The client's values have not been checked.
            Expr::Param(..) if self.routine.variables.is_none() => false,
            _ if to.named_domain().is_none() => expr.ty() == to.ty,
            Expr::Column(..) | Expr::Field(..) => self.column_type(&expr) == to,
            other => as_check_call(other).is_some_and(|call| call.to == to),
        };
        if is_checked {
            return Ok(Some(expr));
        }
        self.depend_on_type_of(to);
        let value = self.coerce_to_base(expr, pos, to.ty.into(), how)?;
        Ok(value.map(|value| check_call(value, to, how == Coercion::Explicit, &self.catalog.type_name(to))))
    }

    /// A parameter, with the check of its domain if the client has declared one.
    pub(super) fn with_declared_domain(&mut self, index: u32, ty: Type) -> Expr {
        let param = Expr::Param(index, ty);
        let Some(&(_, typmod)) = self.param_domains.iter().find(|(at, _)| *at == index) else { return param };
        let to = ColumnType::with_typmod(ty, typmod);
        self.depend_on_type_of(to);
        check_call(param, to, false, &self.catalog.type_name(to))
    }

    /// The OID of an expression's type, if that is a domain or an array of one.
    pub(super) fn domain_oid(&self, value: &Expr) -> Option<u32> {
        // A direct call of a routine has its domain in older definitions too.
        let callee = sql_eval::routine::called(value).filter(|_| !self.keeps_domains());
        let declared =
            callee.and_then(|id| self.catalog.routine_by_id(catalog::DescriptorId(id))?.returns.declared());
        self.oid_of_domain(declared.unwrap_or_else(|| self.column_type(value)))
    }

    /// The same for a type.
    pub(super) fn oid_of_domain(&self, ty: ColumnType) -> Option<u32> {
        let domain = self.catalog.type_by_id(catalog::DescriptorId(ty.named_domain()?))?;
        Some(if ty.domain().is_some() { domain.id.0 } else { domain.array_id.0 })
    }

    /// Records that the statement uses a type, if it is a user-defined one.
    pub(crate) fn depend_on_type_of(&mut self, ty: ColumnType) {
        if let Some(id) = catalog::user_type_id(ty) {
            self.depend_on_type(id);
        }
    }
}

/// The whole row of a table without the cast to the table's row type. Any other expression stays as it is.
pub(crate) fn untyped_row(value: Expr) -> Expr {
    match value {
        Expr::Cast { expr, to, explicit: false } if to.ty.is_row() && is_whole_row(&expr) => *expr,
        other => other,
    }
}

fn is_whole_row(value: &Expr) -> bool {
    match value {
        Expr::Case { otherwise: Some(row), .. } => matches!(**row, Expr::Row(_, Some(_))),
        other => matches!(other, Expr::Row(_, Some(_))),
    }
}
