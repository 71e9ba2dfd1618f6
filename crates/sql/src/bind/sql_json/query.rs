//! `JSON_EXISTS`, `JSON_VALUE`, `JSON_QUERY` and `JSON_TABLE`.

use datum::builtin::Builtin;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;
use sql_eval::sql_json::{Behavior, Clauses, Form, Header, Wrapper, table};

use super::{holds_json, not_json};
use crate::bind::Binder;
use crate::bind::call::null_of;
use crate::bind::coerce::Coercion;
use crate::bind::populate::FromFunction;
use crate::logical::{expr_cols, volatile};
use crate::parse::ast::{self, Arg, ExprKind, JsonSyntax, NO_POS, Pos};
use crate::stack::with_stack;

const PATH: Type = Type::Builtin(Builtin::JsonPath);

/// What all four begin with.
struct Input<'a> {
    /// The document, and the row of the variables.
    operands: Vec<Expr>,
    path: &'a Arg,
    /// The defaults, or the columns.
    rest: &'a [Arg],
}

impl Binder<'_> {
    pub(super) fn json_query(
        &mut self,
        args: &[Arg],
        syntax: &JsonSyntax,
        returning: Option<ColumnType>,
        pos: Pos,
    ) -> Result<Expr> {
        check_clauses(syntax.clauses).map_err(|error| error.at(pos as usize))?;
        let default = match syntax.clauses.form {
            Form::Exists => Type::Bool,
            Form::Value => Type::Text,
            _ => Type::Jsonb,
        };
        let returning = returning.unwrap_or(default.into());
        let Input { mut operands, path, rest } = self.json_input(args, syntax)?;
        operands.push(self.json_path(path)?);
        operands.extend(self.json_defaults(syntax.clauses, rest, returning)?);
        Ok(self.json_result(syntax.clauses, returning, operands))
    }

    /// `JSON_TABLE` in FROM. `None` for other functions.
    pub(in crate::bind) fn json_table(
        &mut self,
        function: &ast::TableFunction,
    ) -> Result<Option<FromFunction>> {
        let Some((syntax, args)) =
            construct(&function.call).filter(|(syntax, _)| syntax.clauses.form == Form::Table)
        else {
            return Ok(None);
        };
        if !function.columns.is_empty() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "a column definition list is not allowed for JSON_TABLE",
            )
            .at(function.call.pos as usize));
        }
        check_clauses(syntax.clauses).map_err(|error| error.at(function.call.pos as usize))?;
        let Input { mut operands, path, rest } = self.json_input(args, syntax)?;
        if !matches!(path.value.kind, ExprKind::String(_)) {
            let message = "only string constants are supported in JSON_TABLE path specification";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(path.value.pos as usize));
        }
        let mut labels: Vec<SmolStr> = syntax.label.iter().map(|label| label.text.clone()).collect();
        let top = self.json_table_level(syntax.clauses, path, rest, &mut labels)?;
        let (names, types): (Vec<String>, Vec<Type>) =
            table::columns(&top).iter().map(|header| (header.column.to_owned(), header.returning.ty)).unzip();
        operands.push(top);
        Ok(Some(((table::NAME, operands, types), names)))
    }

    /// A path with its members. The columns come before those of its nested paths, wherever they are written.
    fn json_table_level(
        &mut self,
        clauses: Clauses,
        path: &Arg,
        members: &[Arg],
        labels: &mut Vec<SmolStr>,
    ) -> Result<Expr> {
        let header = Header { clauses, returning: Type::Jsonb.into(), type_name: "", column: "" };
        let mut fields = vec![header.constant(), self.json_path(path)?];
        let mut nested = Vec::new();
        for member in members {
            let (syntax, args) = construct(&member.value).ok_or_else(malformed)?;
            if let Some(label) = &syntax.label {
                if labels.contains(&label.text) {
                    let message = format!("duplicate JSON_TABLE column or path name: {}", label.text);
                    return Err(Error::new(sqlstate::DUPLICATE_ALIAS, message).at(label.pos as usize));
                }
                labels.push(label.text.clone());
            }
            match (syntax.clauses.form, args) {
                (Form::Nested, [path, rest @ ..]) => {
                    nested.push(with_stack(|| self.json_table_level(syntax.clauses, path, rest, labels))?)
                }
                _ => fields.push(
                    self.json_table_column(syntax, args)
                        .map_err(|error| error.at(member.value.pos as usize))?,
                ),
            }
        }
        fields.extend(nested);
        Ok(Expr::Row(fields, None))
    }

    fn json_table_column(&mut self, syntax: &JsonSyntax, args: &[Arg]) -> Result<Expr> {
        let returning = self.json_returning(syntax)?.unwrap_or(Type::Int4.into());
        let mut clauses = syntax.clauses;
        if clauses.form == Form::Value
            && matches!(returning.ty, Type::Json | Type::Jsonb | Type::Array(_) | Type::Composite(_))
        {
            clauses.form = Form::Query;
        }
        check_clauses(clauses)?;
        let column = syntax.label.as_ref().map_or("", |label| label.text.as_str());
        // Constants are compared by their values, so the name must tell different types apart.
        let type_name = returning.ty.to_string();
        let mut fields = vec![Header { clauses, returning, type_name: &type_name, column }.constant()];
        if let [path, defaults @ ..] = args {
            fields.push(self.json_path(path)?);
            fields.extend(self.json_defaults(clauses, defaults, returning)?);
        }
        Ok(Expr::Row(fields, None))
    }

    fn json_input<'s>(&mut self, args: &'s [Arg], syntax: &JsonSyntax) -> Result<Input<'s>> {
        let [document, path, rest @ ..] = args else { return Err(malformed()) };
        let (variables, rest) = rest.split_at_checked(syntax.variables.len()).ok_or_else(malformed)?;
        let pos = document.value.pos;
        let mut document = self.expr(&document.value)?;
        if !holds_json(document.ty()) {
            return Err(not_json(syntax.clauses.form, document.ty()).at(pos as usize));
        }
        // As in PostgreSQL, a literal is jsonb and a parameter is text.
        if document.ty() == Type::Unknown {
            let ty = if matches!(document, Expr::Const(..)) { Type::Jsonb } else { Type::Text };
            document = self.coerce(document, pos, ty)?;
        }
        let mut values = Vec::with_capacity(variables.len());
        for variable in variables {
            let value = self.expr(&variable.value)?;
            values.push(self.resolve_unknown(value)?);
        }
        let names = syntax.variables.iter().map(|name| name.text.clone()).collect();
        Ok(Input { operands: vec![document, Expr::Row(values, Some(names))], path, rest })
    }

    /// The conversion has no position, so that the definition of a view does not show it as a cast.
    fn json_path(&mut self, arg: &Arg) -> Result<Expr> {
        let pos = arg.value.pos as usize;
        if let ExprKind::String(text) = &arg.value.kind {
            return self.literal(text, PATH.into(), false).map_err(|error| error.at(pos));
        }
        let path = self.expr(&arg.value)?;
        let message = format!("JSON path expression must be of type jsonpath, not of type {}", path.ty());
        self.try_coerce(path, NO_POS, PATH.into(), Coercion::Explicit)?
            .ok_or_else(|| Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos))
    }

    /// The values of DEFAULT for `ON EMPTY` and `ON ERROR`, or NULL.
    fn json_defaults(&mut self, clauses: Clauses, written: &[Arg], to: ColumnType) -> Result<Vec<Expr>> {
        let mut written = written.iter();
        let mut values = Vec::with_capacity(2);
        for behavior in [clauses.on_empty, clauses.on_error] {
            values.push(match behavior {
                Behavior::Default => self.json_default(&written.next().ok_or_else(malformed)?.value, to)?,
                _ => null_of(to.ty),
            });
        }
        Ok(values)
    }

    fn json_default(&mut self, written: &ast::Expr, to: ColumnType) -> Result<Expr> {
        let pos = written.pos as usize;
        let value = self.expr(written)?;
        if !expr_cols(&value).is_empty() {
            let message =
                "can only specify a constant, non-aggregate function, or operator expression for DEFAULT";
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos));
        }
        // It is an operand, so it is evaluated also for the rows that do not need it.
        if volatile(&value) {
            return Err(Error::unsupported("a volatile function in DEFAULT of SQL/JSON").at(pos));
        }
        let from = value.ty();
        // The call checks the domain when it uses the value.
        let base = ColumnType::with_typmod(to.ty, to.shown_typmod());
        let how = if to.ty.is_textual() { Coercion::Assignment } else { Coercion::Explicit };
        self.try_coerce(value, NO_POS, base, how)?.ok_or_else(|| {
            Error::new(
                sqlstate::CANNOT_COERCE,
                format!("cannot cast behavior expression of type {from} to {}", to.ty),
            )
            .hint(format!("You will need to explicitly cast the expression to type {}.", to.ty))
            .at(pos)
        })
    }
}

fn construct(e: &ast::Expr) -> Option<(&JsonSyntax, &[Arg])> {
    let ExprKind::Function(call) = &e.kind else { return None };
    Some((call.json.as_deref()?, call.args.as_slice()))
}

fn malformed() -> Error {
    Error::internal("the syntax tree of SQL/JSON lacks an operand")
}

/// Returns 42601 for clauses that the form does not allow.
fn check_clauses(clauses: Clauses) -> Result<()> {
    use Behavior as B;
    if clauses.omit_quotes && clauses.wrapper != Wrapper::Without {
        return Err(Error::new(
            sqlstate::SYNTAX_ERROR,
            "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used",
        ));
    }
    let (allowed, listed): (&[Behavior], &str) = match clauses.form {
        Form::Exists => (&[B::Error, B::True, B::False, B::Unknown], "ERROR, TRUE, FALSE, or UNKNOWN"),
        Form::Query => (
            &[B::Error, B::Null, B::EmptyArray, B::EmptyObject, B::Default],
            "ERROR, NULL, EMPTY ARRAY, EMPTY OBJECT, or DEFAULT expression",
        ),
        Form::Table => (&[B::Error, B::EmptyArray], "EMPTY [ ARRAY ] or ERROR"),
        _ => (&[B::Error, B::Null, B::Default], "ERROR, NULL, or DEFAULT expression"),
    };
    let event = match (
        clauses.on_empty == B::Null || allowed.contains(&clauses.on_empty),
        allowed.contains(&clauses.on_error),
    ) {
        (false, _) => "EMPTY",
        (_, false) => "ERROR",
        _ => return Ok(()),
    };
    let detail =
        format!("Only {listed} is allowed in ON {event} for {}().", clauses.form.name().to_ascii_uppercase());
    Err(Error::new(sqlstate::SYNTAX_ERROR, format!("invalid ON {event} behavior")).detail(detail))
}
