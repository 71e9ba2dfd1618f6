//! Built-in functions that return rows of a type that the call determines: json_populate_record and its family, and
//! functions in FROM that return a composite type.

use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{ArgType, ReturnType};
use sql_eval::functions::populate;

use super::Binder;
use super::call::signature;
use super::coerce::Coercion;
use crate::parse::ast::{self, ExprKind, FunctionCall, Pos};

/// A function in FROM as the plan has it, and the names of its columns.
pub(super) type FromFunction = ((&'static str, Vec<Expr>, Vec<Type>), Vec<String>);

impl Binder<'_> {
    /// A call of json_populate_record or its family outside of FROM. `None` for other functions.
    pub(super) fn populate_value(&mut self, call: &FunctionCall, pos: Pos) -> Result<Option<Expr>> {
        let Some(rows) = self.populate_call(call, &[], pos)? else { return Ok(None) };
        let ty = rows.ty();
        match sql_eval::function::set_function("unnest", &[ty]) {
            Some(unnest) => self.set_call(unnest, vec![(rows, pos)], vec![ty], pos).map(Some),
            None => Ok(Some(rows)),
        }
    }

    /// The same in FROM.
    pub(super) fn populate_in_from(&mut self, function: &ast::TableFunction) -> Result<Option<FromFunction>> {
        let (ExprKind::Function(call), pos) = (&function.call.kind, function.call.pos) else {
            return Ok(None);
        };
        let Some(rows) = self.populate_call(call, &function.columns, pos)? else { return Ok(None) };
        let fields = match &rows {
            Expr::Call { args, .. } => args.first().and_then(|row| self.fields_of(row)),
            _ => None,
        };
        let fields = fields.filter(|_| !function.columns.is_empty() || rows.ty().innermost() != Type::Record);
        let (names, types) = fields
            .ok_or_else(|| list_required(pos))?
            .iter()
            .map(|(name, ty)| (name.to_string(), *ty))
            .unzip();
        Ok(Some(((if rows.ty().is_row() { "" } else { "unnest" }, vec![rows], types), names)))
    }

    /// The row, or the array of all rows.
    fn populate_call(
        &mut self,
        call: &FunctionCall,
        columns: &[(ast::Name, ast::TypeName)],
        pos: Pos,
    ) -> Result<Option<Expr>> {
        let function = match call.name.as_slice() {
            [name] => populate::function(name),
            [schema, name] if schema.text == "pg_catalog" => populate::function(name),
            _ => None,
        };
        let is_plain =
            !call.distinct && call.filter.is_none() && call.over.is_none() && call.order_by.is_empty();
        let Some(function) = function.filter(|_| is_plain && call.args.iter().all(|arg| arg.name.is_none()))
        else {
            return Ok(None);
        };
        let (name, [_, ArgType::Exact(document)]) = (function.name, function.args) else { return Ok(None) };
        let mut args = call.args.iter().map(|arg| self.expr(&arg.value)).collect::<Result<Vec<Expr>>>()?;
        let types: Vec<Type> = args.iter().map(Expr::ty).collect();
        let missing = || {
            Error::new(sqlstate::UNDEFINED_FUNCTION, format!("function {} does not exist", signature(name, &types)))
                .hint("No function matches the given name and argument types. You might need to add explicit type casts.")
                .at(pos as usize)
        };
        if !name.contains("populate") {
            args.insert(0, Expr::Const(Datum::Null, Type::Record));
        } else if args.len() == 3 && *document == Type::Json {
            // The argument use_json_as_text has no effect.
            let unused = args.remove(2);
            self.coerce(unused, pos, Type::Bool)?;
        }
        let [base, json] = <[Expr; 2]>::try_from(args).map_err(|_| missing())?;
        let json = self.try_coerce(json, pos, (*document).into(), Coercion::Implicit)?.ok_or_else(missing)?;
        let (declared, ty) = (self.column_type(&base), base.ty());
        if !ty.is_row() {
            let message = match ty {
                Type::Unknown => {
                    "could not determine polymorphic type because input has type unknown".to_owned()
                }
                _ => format!("first argument of {name} must be a row type"),
            };
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        let args = match columns {
            [] => vec![base, json],
            [(first, _), ..] if ty != Type::Record => return Err(list_redundant(first.pos)),
            _ => {
                let (row, typmods) = self.defined_row(base, columns)?;
                vec![row, json, typmods]
            }
        };
        let ty = if function.ret == ReturnType::AnyArray { ty.array_of().unwrap_or(ty) } else { ty };
        let call = Expr::Call { function, args, ty };
        if declared.domain().is_none() {
            return Ok(Some(call));
        }
        let to = ColumnType { ty, ..declared };
        Ok(Some(sql_eval::domains::check_call(call, to, false, &self.catalog.type_name(to))))
    }

    /// A row with the columns of a definition list and the values of `base`, and the modifiers of the columns.
    fn defined_row(&mut self, base: Expr, columns: &[(ast::Name, ast::TypeName)]) -> Result<(Expr, Expr)> {
        let mismatch = |detail: String| {
            Error::new(
                sqlstate::DATATYPE_MISMATCH,
                "function return row and query-specified return row do not match",
            )
            .detail(detail)
        };
        let given = match base {
            Expr::Const(Datum::Null, _) => None,
            Expr::Row(items, _) if items.len() == columns.len() => Some(items),
            Expr::Row(items, _) => {
                let (has, plural) = (items.len(), if items.len() == 1 { "" } else { "s" });
                return Err(mismatch(format!(
                    "Returned row contains {has} attribute{plural}, but query expects {}.",
                    columns.len()
                )));
            }
            _ => {
                return Err(Error::unsupported(
                    "a column definition list for a record other than NULL or ROW(…)",
                ));
            }
        };
        let (mut fields, mut typmods) = (Vec::new(), Vec::new());
        for (at, (name, ty)) in columns.iter().enumerate() {
            if columns.iter().take(at).any(|(other, _)| other.text == name.text) {
                let message = format!("column name \"{}\" specified more than once", name.text);
                return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message));
            }
            let ty = self.type_of(ty)?;
            let field = given
                .as_ref()
                .and_then(|items| items.get(at).cloned())
                .unwrap_or(Expr::Const(Datum::Null, ty.ty));
            if field.ty() != ty.ty {
                return Err(mismatch(format!(
                    "Returned type {} at ordinal position {}, but query expects {}.",
                    field.ty(),
                    at + 1,
                    ty.ty
                )));
            }
            fields.push(field);
            typmods.push(Datum::Int4(ty.typmod));
        }
        let names = columns.iter().map(|(name, _)| name.text.clone()).collect();
        Ok((
            Expr::Row(fields, Some(names)),
            Expr::Const(Datum::array(Type::Int4, typmods), Type::Array(&Type::Int4)),
        ))
    }
}

/// The columns of a function in FROM whose only result has this type: its fields, if it is a composite type.
pub(super) fn composite_columns(ty: Type) -> Option<Vec<(String, Type)>> {
    Some(ty.composite()?.fields().iter().map(|field| (field.name.to_string(), field.ty.ty)).collect())
}

/// Whether the columns of a built-in function in FROM are the fields of a row.
pub(super) fn is_expanded(
    (name, args, _): &(&'static str, Vec<Expr>, Vec<Type>),
    written: &[ast::TableFunction],
) -> bool {
    written.iter().any(|function| !function.columns.is_empty())
        || *name == sql_eval::sql_json::table::NAME
        || super::result_types::row_of(name, args).is_some()
}

pub(super) fn list_required(pos: Pos) -> Error {
    Error::new(
        sqlstate::SYNTAX_ERROR,
        "a column definition list is required for functions returning \"record\"",
    )
    .at(pos as usize)
}

pub(super) fn list_redundant(pos: Pos) -> Error {
    Error::new(
        sqlstate::SYNTAX_ERROR,
        "a column definition list is redundant for a function returning a named composite type",
    )
    .at(pos as usize)
}
