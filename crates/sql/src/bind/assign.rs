//! Assignment to a part of a column or variable: an element, a slice, a field, or a place in jsonb.

use std::sync::Arc;

use catalog::{ColumnDescriptor, Generated, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::domains::{as_check_call, check_call};
use sql_eval::functions::assign::{Step, assign_call};

use super::Binder;
use super::coerce::Coercion;
use super::expr::array::{cannot_subscript, is_slice};
use crate::parse::ast;
use crate::parse::ast::{ExprKind, Indirection, Pos, SetExpr, Subscript, Target};

impl Binder<'_> {
    /// The value `whole`, which has the type `ty` and is called `name`, with `value` in place of one of its parts.
    pub(crate) fn assign_part(
        &mut self,
        whole: Expr,
        ty: ColumnType,
        name: &str,
        path: &[Indirection],
        value: Expr,
        pos: Pos,
    ) -> Result<Expr> {
        let (to, last) = self.part_type(ty, name, path, pos)?;
        let from = value.ty();
        let Some(value) = self.try_coerce(value, pos, to, Coercion::Assignment)? else {
            let to = self.catalog.type_name(to);
            let message = match path.last() {
                Some(Indirection::Field(_)) => format!("subfield \"{last}\" is of type {to}"),
                _ => format!("subscripted assignment to \"{last}\" requires type {to}"),
            };
            return Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!("{message} but expression is of type {from}"),
            )
            .hint("You will need to rewrite or cast the expression.")
            .at(pos as usize));
        };
        let steps = self.steps(ty.ty, path)?;
        // Of several assignments to one value, only the result must satisfy the domains.
        let whole = as_check_call(&whole).map_or(&whole, |call| call.value).clone();
        let assigned = assign_call(whole, steps, value);
        Ok(if ty.has_domains() {
            check_call(assigned, ty, false, &self.catalog.type_name(ty))
        } else {
            assigned
        })
    }

    /// The type of a part, and the name of the last field on the way to it.
    pub(super) fn part_type<'n>(
        &self,
        mut ty: ColumnType,
        mut name: &'n str,
        path: &'n [Indirection],
        pos: Pos,
    ) -> Result<(ColumnType, &'n str)> {
        for step in path {
            ty = match (step, ty.element().filter(|_| matches!(ty.ty, Type::Array(_)))) {
                (Indirection::Subscripts(_), _) if ty.ty == Type::Jsonb => Type::Jsonb.into(),
                (Indirection::Subscripts(all), Some(element)) if is_slice(all) => {
                    ColumnType { ty: ty.ty, ..element }
                }
                (Indirection::Subscripts(_), Some(element)) => element,
                (Indirection::Subscripts(_), _)
                    if ty.ty == Type::Builtin(datum::builtin::Builtin::Hstore) =>
                {
                    return Err(Error::unsupported("assignment to a subscript of hstore").at(pos as usize));
                }
                (Indirection::Subscripts(_), None) => return Err(cannot_subscript(ty.ty, pos)),
                (Indirection::Field(field), _) => {
                    let (shown, start) = (
                        self.catalog.type_name(ty),
                        format!("cannot assign to field \"{}\" of column \"{name}\" because", field.text),
                    );
                    let Some(composite) = ty.ty.composite() else {
                        let message = format!("{start} its type {shown} is not a composite type");
                        return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos as usize));
                    };
                    let Some(found) = composite.fields().iter().find(|known| known.name == field.text) else {
                        let message = format!("{start} there is no such column in data type {shown}");
                        return Err(Error::new(sqlstate::UNDEFINED_COLUMN, message).at(pos as usize));
                    };
                    name = field.text.as_str();
                    found.ty
                }
            };
        }
        Ok((ty, name))
    }

    /// Binds a path that [`Binder::part_type`] has accepted.
    fn steps(&mut self, mut ty: Type, path: &[Indirection]) -> Result<Vec<Step>> {
        let mut steps = Vec::new();
        for step in path {
            match step {
                Indirection::Field(name) => {
                    let fields = ty.composite().map_or(&[][..], |composite| composite.fields());
                    if let Some((at, field)) =
                        fields.iter().enumerate().find(|(_, field)| field.name == name.text)
                    {
                        self.note_field(ty, at, name.pos);
                        steps.push(Step::Field(at));
                        ty = field.ty.ty;
                    }
                }
                Indirection::Subscripts(all) if ty == Type::Jsonb => {
                    for subscript in all {
                        steps.push(Step::Key(self.jsonb_key(subscript)?));
                    }
                }
                Indirection::Subscripts(all) => {
                    datum::arrays::check_dimensions(all.len())?;
                    for subscript in all {
                        steps.push(match subscript {
                            Subscript::Index(index) if !is_slice(all) => {
                                Step::Index(self.array_subscript(index)?)
                            }
                            other => {
                                self.slice_bounds(other).map(|(lower, upper)| Step::Slice(lower, upper))?
                            }
                        });
                    }
                    ty = ty.innermost();
                }
            }
        }
        Ok(steps)
    }

    /// Prepares an INSERT that sets parts of columns. The result has one more column for each part, and `targets` is
    /// changed to name these. So the source is bound as if it set whole columns.
    pub(super) fn table_with_parts(
        &self,
        table: &Arc<TableDescriptor>,
        insert: &ast::Insert,
        targets: &mut [usize],
    ) -> Result<Arc<TableDescriptor>> {
        let mut table = table.clone();
        for (at, (target, ordinal)) in
            insert.columns.iter().zip(targets).enumerate().filter(|(_, (target, _))| !target.path.is_empty())
        {
            if let Some(SetExpr::Values(rows)) = insert.source.as_ref().map(|query| &query.body) {
                rows.iter()
                    .filter_map(|row| row.get(at))
                    .try_for_each(|value| refuse_default(target, value))?;
            }
            let column = &table.columns[*ordinal];
            let (ty, _) = self.part_type(column.ty, &column.name, &target.path, target.name.pos)?;
            let part = ColumnDescriptor { ty, default: None, generated: Generated::No, ..column.clone() };
            *ordinal = table.columns.len();
            Arc::make_mut(&mut table).columns.push(part);
        }
        Ok(table)
    }

    /// Puts the parts that an INSERT sets together: the first value for each column becomes the whole value.
    pub(super) fn join_parts(
        &mut self,
        table: &TableDescriptor,
        columns: &[Target],
        targets: &[usize],
        values: &mut [Expr],
    ) -> Result<()> {
        for (at, (target, ordinal)) in
            columns.iter().zip(targets).enumerate().filter(|(_, (target, _))| !target.path.is_empty())
        {
            let column = &table.columns[*ordinal];
            let first = targets.iter().position(|other| other == ordinal).unwrap_or(at);
            let whole =
                if first == at { Expr::Const(Datum::Null, column.ty.ty) } else { values[first].clone() };
            values[first] = self.assign_part(
                whole,
                column.ty,
                &column.name,
                &target.path,
                values[at].clone(),
                target.name.pos,
            )?;
        }
        Ok(())
    }
}

/// Returns 0A000 if a part of a column is set to DEFAULT.
pub(super) fn refuse_default(target: &Target, value: &ast::Expr) -> Result<()> {
    let what = match (&value.kind, target.path.first()) {
        (ExprKind::Default, Some(Indirection::Field(_))) => "a subfield",
        (ExprKind::Default, Some(Indirection::Subscripts(_))) => "an array element",
        _ => return Ok(()),
    };
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("cannot set {what} to DEFAULT"))
        .at(target.name.pos as usize))
}
