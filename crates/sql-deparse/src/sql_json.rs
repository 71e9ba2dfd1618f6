//! SQL/JSON as text. Bound expressions and syntax trees share the layout, and print only their operands themselves.

use datum::builtin::Builtin;
use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::sql_json::{self, Behavior, Clauses, Form, ItemType, Wrapper};
use sql_parser::ast::{FunctionCall, JsonSyntax};

use super::tree::{Parent, Printer};
use super::{quote_identifier, quote_string};

/// The text of a bound call, if the expression is one. `show` prints an operand.
pub(super) fn bound(expr: &Expr, show: &dyn Fn(&Expr) -> String) -> Option<String> {
    // RETURNING says what the binder's cast or check around the call does.
    let (call, to) = match (expr, sql_eval::domains::as_check_call(expr)) {
        (Expr::Cast { expr, to, explicit: false }, _) => (&**expr, Some(*to)),
        (_, Some(check)) => (check.value, Some(check.to)),
        _ => (expr, None),
    };
    let (header, operands) = sql_json::parts(call)?;
    if to.is_some_and(|to| to != header.returning) {
        return None;
    }
    let clauses = header.clauses;
    let mut written = Written::new(clauses);
    match (clauses.form, operands) {
        (Form::Exists | Form::Value | Form::Query, [document, variables, path, on_empty, on_error]) => {
            let path = match path {
                Expr::Const(Datum::Packed(Builtin::JsonPath, text), _) => {
                    quote_string(&String::from_utf8_lossy(text.as_slice()))
                }
                other => show(other),
            };
            written.operands = vec![show(document), path];
            for (name, value) in fields(variables) {
                written.variables.push(quote_identifier(&name));
                written.operands.push(show(&value));
            }
            let defaults = [(clauses.on_empty, on_empty), (clauses.on_error, on_error)].into_iter();
            written.operands.extend(
                defaults.filter(|(behavior, _)| *behavior == Behavior::Default).map(|(_, value)| show(value)),
            );
        }
        _ => written.operands = operands.iter().map(show).collect(),
    }
    Some(match clauses.form {
        Form::Format | Form::Predicate => written.text(),
        // Without a clause, the call could mean a user's function.
        Form::Parse | Form::Scalar | Form::Exists => format!("pg_catalog.{}", written.text()),
        _ => Written { returning: Some(header.type_name.to_owned()), ..written }.text(),
    })
}

/// The fields of a row, also after it has been folded.
fn fields(row: &Expr) -> Vec<(smol_str::SmolStr, Expr)> {
    match row {
        Expr::Row(values, Some(names)) => names.iter().cloned().zip(values.iter().cloned()).collect(),
        Expr::Const(Datum::Record(row), _) => {
            let field =
                |(at, (value, ty)): (usize, (&Datum, &Type))| (row.name(at), Expr::Const(value.clone(), *ty));
            row.fields.iter().zip(&row.types).enumerate().map(field).collect()
        }
        _ => Vec::new(),
    }
}

impl Printer<'_> {
    /// Prints a call up to FILTER and OVER, if it is known to be one of SQL/JSON.
    pub(super) fn json_call(&mut self, call: &FunctionCall) -> bool {
        let plain = call.plain_json_form().filter(|_| call.name.len() > 1).map(JsonSyntax::of);
        let Some(syntax) = call.json.as_deref().or(plain.as_ref()) else { return false };
        let parent = if syntax.clauses.form == Form::Predicate { Parent::Other } else { Parent::None };
        let written = Written {
            clauses: syntax.clauses,
            operands: call.args.iter().map(|arg| self.captured(|p| p.part(&arg.value, parent))).collect(),
            order_by: self.captured(|p| p.order_by(&call.order_by)),
            returning: syntax.returning.as_ref().map(|ty| self.captured(|p| p.type_name(ty))),
            variables: syntax.variables.iter().map(|name| quote_identifier(name)).collect(),
            label: syntax.label.as_ref().map(|name| quote_identifier(name)),
            is_formatted: syntax.is_formatted,
        };
        self.push(&written.text());
        true
    }

    fn captured(&mut self, print: impl FnOnce(&mut Self)) -> String {
        let before = std::mem::take(&mut self.out);
        print(self);
        std::mem::replace(&mut self.out, before)
    }
}

/// A [`JsonSyntax`] and its operands, with all parts printed.
struct Written {
    clauses: Clauses,
    operands: Vec<String>,
    order_by: String,
    returning: Option<String>,
    variables: Vec<String>,
    label: Option<String>,
    is_formatted: bool,
}

impl Written {
    fn new(clauses: Clauses) -> Written {
        Written {
            clauses,
            operands: Vec::new(),
            order_by: String::new(),
            returning: None,
            variables: Vec::new(),
            label: None,
            is_formatted: false,
        }
    }

    fn text(&self) -> String {
        let form = self.clauses.form;
        let first = self.operands.first().map_or("", String::as_str);
        let others = self.operands.get(1..).unwrap_or_default();
        let unique = if self.clauses.unique_keys { " WITH UNIQUE KEYS" } else { "" };
        let returning = self.returning.as_ref().map_or_else(String::new, |ty| format!(" RETURNING {ty}"));
        let named = self.label.as_ref().map_or_else(String::new, |label| format!(" AS {label}"));
        let inside = match (form, &self.label) {
            (Form::Format, _) => return format!("{first} FORMAT JSON"),
            (Form::Predicate, _) => {
                let item = match self.clauses.item {
                    ItemType::Any => "",
                    ItemType::Scalar => " SCALAR",
                    ItemType::Array => " ARRAY",
                    ItemType::Object => " OBJECT",
                };
                return format!("({first} IS JSON{item}{unique})");
            }
            (Form::Nested, _) => {
                return format!("NESTED PATH {first}{named} COLUMNS ({})", others.join(", "));
            }
            (Form::Ordinality, Some(column)) => return format!("{column} FOR ORDINALITY"),
            (Form::Exists | Form::Value | Form::Query, Some(column)) => {
                let ty = self.returning.as_deref().unwrap_or_default();
                let exists = if form == Form::Exists { " EXISTS" } else { "" };
                let format = if self.is_formatted { " FORMAT JSON" } else { "" };
                return format!("{column} {ty}{exists}{format} PATH {first}{}", self.behaviors(others));
            }
            (Form::Exists | Form::Value | Form::Query | Form::Table, _) => {
                let path = others.first().map_or("", String::as_str);
                let passed = others.iter().skip(1).zip(&self.variables);
                let passed: Vec<String> = passed.map(|(value, name)| format!("{value} AS {name}")).collect();
                let passing =
                    if passed.is_empty() { String::new() } else { format!(" PASSING {}", passed.join(", ")) };
                let rest = others.get(1 + passed.len()..).unwrap_or_default();
                let result =
                    if form == Form::Table { format!(" COLUMNS ({})", rest.join(", ")) } else { returning };
                format!("{first}, {path}{named}{passing}{result}{}", self.behaviors(rest))
            }
            _ => format!("{}{unique}{returning}", self.members()),
        };
        format!("{}({inside})", form.name().to_ascii_uppercase())
    }

    /// The operands of a constructor, with their order and what happens to NULL.
    fn members(&self) -> String {
        let width = if matches!(self.clauses.form, Form::Object | Form::ObjectAgg) { 2 } else { 1 };
        let members: Vec<String> = self.operands.chunks(width).map(|member| member.join(" : ")).collect();
        let order = if self.order_by.is_empty() { "" } else { " ORDER BY " };
        let on_null = match (Clauses::of(self.clauses.form).absent_on_null, self.clauses.absent_on_null) {
            (false, true) => " ABSENT ON NULL",
            (true, false) => " NULL ON NULL",
            _ => "",
        };
        format!("{}{order}{}{on_null}", members.join(", "), self.order_by)
    }

    /// The wrapper, the quotes, `ON EMPTY` and `ON ERROR`.
    fn behaviors(&self, defaults: &[String]) -> String {
        let clauses = self.clauses;
        let mut out = String::new();
        if clauses.form == Form::Query {
            out.push_str(match clauses.wrapper {
                Wrapper::Without => " WITHOUT WRAPPER",
                Wrapper::Conditional => " WITH CONDITIONAL WRAPPER",
                Wrapper::Unconditional => " WITH UNCONDITIONAL WRAPPER",
            });
            out.push_str(if clauses.omit_quotes { " OMIT QUOTES" } else { " KEEP QUOTES" });
        }
        let plain = Clauses::of(clauses.form);
        let mut defaults = defaults.iter();
        for (event, behavior, implied) in
            [("EMPTY", clauses.on_empty, plain.on_empty), ("ERROR", clauses.on_error, plain.on_error)]
        {
            if behavior == Behavior::Default
                && let Some(value) = defaults.next()
            {
                out.push_str(&format!(" DEFAULT {value} ON {event}"));
            } else if behavior != implied {
                out.push_str(&format!(" {} ON {event}", behavior.words()));
            }
        }
        out
    }
}
