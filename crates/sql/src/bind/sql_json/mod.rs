//! SQL/JSON: the types of its operands and results. [`sql_eval::sql_json`] describes the calls that come of it.
//!
//! This file has the constructors, their aggregates and `IS JSON`. `query` has the functions that take a path.

mod query;

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::sql_json::{self, Clauses, Form, Header};
use sql_eval::{Expr, domains};

use super::Binder;
use crate::parse::ast::{Arg, ExprKind, FunctionCall, JsonSyntax, Name, Pos};

impl Binder<'_> {
    /// A construct of SQL/JSON in an expression.
    pub(super) fn json_call(&mut self, call: &FunctionCall, syntax: &JsonSyntax, pos: Pos) -> Result<Expr> {
        let form = syntax.clauses.form;
        let returning = self.json_returning(syntax)?;
        match form {
            Form::ObjectAgg | Form::ArrayAgg => {
                return self.json_aggregate(call, syntax.clauses, returning, pos);
            }
            _ if !call.is_plain() => {
                let message = format!("{} is not an aggregate function", form.name());
                return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message).at(pos as usize));
            }
            Form::Exists | Form::Value | Form::Query => {
                return self.json_query(&call.args, syntax, returning, pos);
            }
            Form::Table => {
                return Err(
                    Error::new(sqlstate::SYNTAX_ERROR, "JSON_TABLE is allowed only in FROM").at(pos as usize)
                );
            }
            _ => {}
        }
        let mut operands = Vec::with_capacity(call.args.len());
        for arg in &call.args {
            let value = self.json_operand(arg)?;
            if !matches!(form, Form::Object | Form::Array | Form::Scalar) && !holds_json(value.ty()) {
                return Err(not_json(form, value.ty()).at(arg.value.pos as usize));
            }
            operands.push(value);
        }
        let default = match form {
            Form::Predicate => Type::Bool,
            Form::Serialize => Type::Text,
            Form::Object | Form::Array => json_type_for(&operands),
            _ => Type::Json,
        };
        Ok(self.json_result(syntax.clauses, returning.unwrap_or(default.into()), operands))
    }

    /// A literal stays without a type, so that a stored text shows it as it was written.
    fn json_operand(&mut self, arg: &Arg) -> Result<Expr> {
        let value = self.expr(&arg.value)?;
        if matches!(arg.value.kind, ExprKind::String(_)) { Ok(value) } else { self.resolve_unknown(value) }
    }

    /// The type of RETURNING or of a column, if the form can return it.
    fn json_returning(&mut self, syntax: &JsonSyntax) -> Result<Option<ColumnType>> {
        let Some(name) = &syntax.returning else { return Ok(None) };
        let returning = self.type_of(name)?;
        let ty = returning.ty;
        match syntax.clauses.form {
            _ if matches!(ty.innermost(), Type::Record | Type::Void | Type::Unknown) => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "returning pseudo-types is not supported in SQL/JSON functions",
            )),
            Form::Serialize if !ty.is_textual() && ty != Type::Bytea => {
                let message = format!("cannot use type {ty} in RETURNING clause of JSON_SERIALIZE()");
                Err(Error::new(sqlstate::DATATYPE_MISMATCH, message)
                    .hint("Try returning a string type or bytea."))
            }
            Form::Object | Form::Array | Form::ObjectAgg | Form::ArrayAgg if !holds_json(ty) => {
                Err(Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type json to {ty}")))
            }
            _ => Ok(Some(returning)),
        }
    }

    /// The call, inside of what tells the rest of the binder its modifier or domain.
    fn json_result(&self, clauses: Clauses, returning: ColumnType, operands: Vec<Expr>) -> Expr {
        let is_domain = returning.named_domain().is_some();
        let type_name = if is_domain { self.catalog.type_name(returning) } else { returning.to_string() };
        let call =
            sql_json::call(&Header { clauses, returning, type_name: &type_name, column: "" }, operands);
        if is_domain {
            domains::check_call(call, returning, false, &type_name)
        } else if returning.typmod >= 0 {
            Expr::Cast { expr: Box::new(call), to: returning, explicit: false }
        } else {
            call
        }
    }

    /// `JSON_OBJECTAGG` and `JSON_ARRAYAGG` are `json_object_agg`, `json_agg` or one of their variants.
    fn json_aggregate(
        &mut self,
        call: &FunctionCall,
        clauses: Clauses,
        returning: Option<ColumnType>,
        pos: Pos,
    ) -> Result<Expr> {
        let function = [
            if returning.is_some_and(|to| to.ty == Type::Jsonb) { "jsonb" } else { "json" },
            if clauses.form == Form::ObjectAgg { "_object_agg" } else { "_agg" },
            if clauses.unique_keys { "_unique" } else { "" },
            if clauses.absent_on_null { "_strict" } else { "" },
        ];
        let name =
            vec![Name { text: "pg_catalog".into(), pos }, Name { text: function.concat().into(), pos }];
        let value = self.named_call(&FunctionCall { name, json: None, ..call.clone() }, pos)?;
        let to = returning
            .unwrap_or_else(|| json_type_for(self.aggregate_arguments(&value).unwrap_or_default()).into());
        if to.ty == value.ty() && to.named_domain().is_none() {
            return Ok(value);
        }
        Ok(self.json_result(Clauses::of(Form::Serialize), to, vec![value]))
    }
}

/// Without RETURNING, a constructor gives jsonb if one of its operands is.
fn json_type_for(operands: &[Expr]) -> Type {
    if operands.iter().any(|operand| operand.ty() == Type::Jsonb) { Type::Jsonb } else { Type::Json }
}

/// Whether a value of this type can be a JSON text.
fn holds_json(ty: Type) -> bool {
    ty.is_textual() || matches!(ty, Type::Json | Type::Jsonb | Type::Bytea | Type::Unknown)
}

fn not_json(form: Form, ty: Type) -> Error {
    match form {
        Form::Predicate => {
            Error::new(sqlstate::DATATYPE_MISMATCH, format!("cannot use type {ty} in IS JSON predicate"))
        }
        Form::Format => Error::new(
            sqlstate::DATATYPE_MISMATCH,
            "cannot use non-string types with explicit FORMAT JSON clause",
        ),
        Form::Parse | Form::Serialize => {
            Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type {ty} to json"))
        }
        _ => Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type {ty} to jsonb")),
    }
}
