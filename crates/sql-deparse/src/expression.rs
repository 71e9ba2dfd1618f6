//! Bound expressions as text that binds to the same again: every cast is written, every operator in parentheses.

use datum::{Datum, Type};
use sql_eval::Expr;
use sql_eval::collation::calls;
use sql_eval::deparse::constant;
use sql_eval::operand::OperandCase;
use sql_eval::search::definitions;
use sql_parser::stack::with_stack;

use super::{quote_identifier, quote_string};
use crate::{TABLE_OID, is_table_oid};

/// Names that a bound expression does not contain.
#[derive(Clone, Copy)]
pub struct Names<'a> {
    /// Name of a column of the input row, quoted and qualified as it is to be shown.
    pub column: &'a dyn Fn(u32) -> String,
    /// Name of an object by the type of its reference (regclass …) and OID, quoted and qualified; `None` shows the
    /// number.
    pub object: &'a dyn Fn(Type, u32) -> Option<String>,
}

/// An expression as PostgreSQL would deparse it without pretty-printing: `(price > (0)::numeric)`. A cast at the top
/// that was not written (an assignment's) is left out.
pub fn expression(expr: &Expr, names: Names<'_>) -> String {
    let mut out = String::new();
    Show { names, out: &mut out }.show(expr, false);
    out
}

/// The same for a text that is not stored: it has the names of users' functions in place of their ids, and does not
/// name the extension of a function or an operator.
pub fn explained(expr: &Expr, names: Names<'_>) -> String {
    let mut text = expression(expr, names);
    expr.walk(&mut |part| {
        if let Expr::Call { function, .. } = part
            && sql_eval::recent::yields_to_routines(function.oid)
        {
            text = text.replace(&format!("pg_catalog.{}(", function.name), &format!("{}(", function.name));
        }
        if let Expr::Call { function, .. } | Expr::AnyAll { function, .. } = part
            && let Some(extension) = datum::extensions::of_member(function.oid)
        {
            let (symbol, name) =
                (function.operator.unwrap_or(function.name), quote_identifier(function.name));
            text = text.replace(&operator(symbol, function.oid), symbol);
            text = text.replace(&format!("{}.{name}(", extension.qualifier()), &format!("{name}("));
        }
        if let (Some(id), Expr::Call { function, args, .. }) = (sql_eval::routine::called(part), part) {
            let name = quote_identifier(sql_eval::routine::shown(function.name, args).0);
            text = text.replace(&crate::stored_routine_name(catalog::DescriptorId(id)), &name);
        }
    });
    text
}

/// An operator, with its extension if the OID is that of a member of one.
fn operator(symbol: &str, oid: u32) -> String {
    match datum::extensions::of_member(oid) {
        Some(extension) => format!("OPERATOR({}.{symbol})", extension.qualifier()),
        None => symbol.to_owned(),
    }
}

struct Show<'a> {
    names: Names<'a>,
    out: &'a mut String,
}

impl Show<'_> {
    fn push(&mut self, text: &str) {
        self.out.push_str(text);
    }

    fn list(&mut self, items: &[Expr]) {
        for (i, item) in items.iter().enumerate() {
            if i > 0 {
                self.push(", ");
            }
            self.show(item, true);
        }
    }

    fn call(&mut self, name: &str, args: &[Expr]) {
        self.push(name);
        self.push("(");
        self.list(args);
        self.push(")");
    }

    fn junction(&mut self, parts: &[Expr], word: &str) {
        self.push("(");
        for (i, part) in parts.iter().enumerate() {
            if i > 0 {
                self.push(word);
            }
            self.show(part, false);
        }
        self.push(")");
    }

    fn constant(&mut self, value: &Datum, ty: Type) {
        let text = match (value, ty) {
            (Datum::Oid(oid), object) if object.is_object() => {
                let name =
                    (self.names.object)(ty, *oid).or_else(|| datum::search::names::object_name(ty, *oid));
                let name = name.unwrap_or_else(|| oid.to_string());
                format!("{}::{ty}", quote_string(&name))
            }
            (Datum::Null, Type::Unknown) => "NULL".to_owned(),
            (Datum::Text(text), Type::Unknown) => quote_string(text),
            _ => constant(value, ty),
        };
        self.push(&text);
    }

    /// `left symbol right` in parentheses.
    fn infix(&mut self, left: &Expr, word: &str, right: &Expr) {
        self.push("(");
        self.show(left, true);
        self.push(word);
        self.show(right, true);
        self.push(")");
    }

    /// `left = ANY (…)`, `left <> ALL (…)`. PostgreSQL has no operators of varchar: it compares as text.
    fn members(&mut self, left: &Expr, items: &[Expr], negated: bool) {
        let as_text = left.ty() == Type::Varchar;
        let (open, close, array) = if as_text { ("((", ")::text", ")::text[]") } else { ("(", "", "") };
        self.push(open);
        self.show(left, true);
        self.push(close);
        let (symbol, word) = if negated { ("<>", "ALL") } else { ("=", "ANY") };
        self.push(&format!(" {} {word} (", operator(symbol, left.ty().oid())));
        self.push(if as_text { "(ARRAY[" } else { "ARRAY[" });
        self.list(items);
        self.push("]");
        self.push(array);
        self.push("))");
    }

    /// `implicit`: a cast that the user did not write is shown all the same.
    fn show(&mut self, expr: &Expr, implicit: bool) {
        with_stack(|| self.show_here(expr, implicit));
    }

    fn show_here(&mut self, expr: &Expr, implicit: bool) {
        if let Some(cast) = sql_eval::semantics::legacy::written_cast(expr) {
            return self.show(&cast, implicit);
        }
        if let Some(written) = calls::as_written(expr) {
            return self.show(written, implicit);
        }
        if let Some(collated) = calls::as_collated(expr) {
            if !collated.is_explicit {
                return self.show(collated.value, implicit);
            }
            self.push("(");
            self.show(collated.value, true);
            return self
                .push(&format!(" COLLATE {})", crate::stored_collation_name(collated.collation.oid())));
        }
        if let Some((before, operand, after)) = calls::shown(expr) {
            self.push(&before);
            self.show(operand, implicit);
            return self.push(&after);
        }
        let names = self.names;
        let operand = |operand: &Expr| {
            let mut text = String::new();
            Show { names, out: &mut text }.show(operand, true);
            text
        };
        if let Some(text) = super::sql_json::bound(expr, &operand) {
            return self.push(&text);
        }
        if let Some(check) = sql_eval::domains::as_check_call(expr) {
            if check.to.named_domain().is_none() || !(check.explicit || implicit) {
                return self.show(check.value, implicit);
            }
            self.push("(");
            self.show(check.value, false);
            return self.push(&format!(")::{}", check.shown));
        }
        match expr {
            Expr::Const(value, ty) => self.constant(value, *ty),
            Expr::Column(i, _) => {
                let name = (self.names.column)(*i);
                self.push(&name);
            }
            Expr::Param(i, _) => self.push(&format!("${}", i + 1)),
            Expr::Register(i, _) => self.push(&format!("${i}")),
            Expr::Call { function, args, .. } if function.name == sql_eval::routine::NAME => {
                let (id, _, args) = sql_eval::routine::parts(args).unwrap_or_default();
                self.call(&crate::stored_routine_name(catalog::DescriptorId(id)), args);
            }
            Expr::Call { .. } if sql_eval::variadic::parts(expr).is_some() => {
                let Some((name, first, array)) = sql_eval::variadic::parts(expr) else { return };
                self.push(&format!("{}(", quote_identifier(name)));
                self.list(first);
                self.push(if first.is_empty() { "VARIADIC " } else { ", VARIADIC " });
                self.show(array, true);
                self.push(")");
            }
            Expr::Call { function, args, .. } => {
                match (function.operator, function.name, definitions::written(function, args)) {
                    (Some(symbol), _, [left, right])
                        if calls::as_key(left).or(calls::as_key(right)).is_some() =>
                    {
                        self.infix(left, &format!(" {symbol} "), right)
                    }
                    (Some(symbol), _, [left, right]) => {
                        self.infix(left, &format!(" {} ", operator(symbol, function.oid)), right)
                    }
                    (Some(symbol), _, [right]) => {
                        self.push(&format!("({} ", operator(symbol, function.oid)));
                        self.show(right, true);
                        self.push(")");
                    }
                    (_, name, args) if let Some(extension) = datum::extensions::of_member(function.oid) => {
                        self.call(&format!("{}.{}", extension.qualifier(), quote_identifier(name)), args);
                    }
                    (_, name, args) if sql_eval::recent::yields_to_routines(function.oid) => {
                        self.call(&format!("pg_catalog.{}", quote_identifier(name)), args);
                    }
                    (_, "timezone", [zone, time]) => self.infix(time, " AT TIME ZONE ", zone),
                    (_, "extract", [Expr::Const(Datum::Text(field), _), from]) => {
                        self.push(&format!("EXTRACT({} FROM ", quote_identifier(field)));
                        self.show(from, true);
                        self.push(")");
                    }
                    // SQL's words without parentheses. Most have no OID.
                    (_, name, []) if function.oid == 0 || matches!(name, "current_user" | "session_user") => {
                        self.push(&name.to_ascii_uppercase());
                    }
                    (_, name, args) => self.call(&quote_identifier(name), args),
                }
            }
            Expr::And(parts) => self.junction(parts, " AND "),
            Expr::Or(parts) => self.junction(parts, " OR "),
            Expr::Not(inner) => match &**inner {
                Expr::IsNull(tested) => {
                    self.push("(");
                    self.show(tested, true);
                    self.push(" IS NOT NULL)");
                }
                Expr::In { left, list } => self.members(left, &list.items, true),
                other => {
                    self.push("(NOT ");
                    self.show(other, false);
                    self.push(")");
                }
            },
            Expr::IsNull(inner) => {
                self.push("(");
                self.show(inner, true);
                self.push(" IS NULL)");
            }
            Expr::IsDistinct { left, right, negated } => {
                // IS TRUE and IS FALSE are bound as this.
                match (&**right, negated) {
                    (Expr::Const(Datum::Bool(truth), _), negated) => {
                        self.push("(");
                        self.show(left, false);
                        let not = if *negated { "" } else { "NOT " };
                        self.push(&format!(" IS {not}{})", if *truth { "TRUE" } else { "FALSE" }));
                    }
                    (_, true) => {
                        self.push("(NOT ");
                        self.infix(left, " IS DISTINCT FROM ", right);
                        self.push(")");
                    }
                    (_, false) => self.infix(left, " IS DISTINCT FROM ", right),
                }
            }
            Expr::Case { whens, otherwise, ty } => {
                let case = OperandCase::of(whens, otherwise.as_deref());
                if let Some(args) = case.and_then(|case| case.nullif_args()) {
                    return self.call("NULLIF", &args);
                }
                if let Some(case) = case.filter(OperandCase::is_not_null_test) {
                    self.push("(");
                    self.show(case.operand, true);
                    return self.push(" IS NOT NULL)");
                }
                self.push("CASE");
                if let Some(case) = case {
                    self.push(" ");
                    self.show(case.operand, true);
                }
                for (condition, result) in case.map_or(&whens[..], |case| case.whens) {
                    self.push(" WHEN ");
                    self.show(
                        if case.is_some() { OperandCase::value_in(condition) } else { condition },
                        false,
                    );
                    self.push(" THEN ");
                    self.show(result, true);
                }
                self.push(" ELSE ");
                match otherwise {
                    Some(otherwise) => self.show(otherwise, true),
                    None => self.constant(&Datum::Null, *ty),
                }
                self.push(" END");
            }
            Expr::Coalesce(args, _) => self.call("COALESCE", args),
            Expr::MinMax { greatest, args, .. } => {
                self.call(if *greatest { "GREATEST" } else { "LEAST" }, args)
            }
            Expr::Cast { .. } if is_table_oid(expr) => self.push(TABLE_OID),
            Expr::Cast { expr, to, explicit } => {
                if to.ty == Type::Record {
                    return self.show(expr, implicit);
                }
                if matches!(**expr, Expr::Row(..)) && to.ty.is_row() {
                    self.show(expr, false);
                    return self.push(&format!("::{to}"));
                }
                if !explicit && !implicit {
                    return self.show(expr, false);
                }
                match &**expr {
                    // A literal of the type with a modifier, or of a name: no parentheses.
                    Expr::Const(Datum::Text(text), ty) if *ty == to.ty || *ty == Type::Unknown => {
                        self.push(&format!("{}::{to}", quote_string(text)));
                    }
                    Expr::Const(Datum::Text(text), Type::Text) if to.ty.is_object() => {
                        self.push(&format!("{}::{to}", quote_string(text)));
                    }
                    inner => {
                        self.push("(");
                        self.show(inner, false);
                        self.push(&format!(")::{to}"));
                    }
                }
            }
            Expr::AnyAll { left, function, array, all } => {
                self.push("(");
                self.show(left, true);
                let symbol = operator(function.operator.unwrap_or(function.name), function.oid);
                self.push(&format!(" {symbol} {} (", if *all { "ALL" } else { "ANY" }));
                self.show(array, true);
                self.push("))");
            }
            Expr::In { left, list } => self.members(left, &list.items, false),
            Expr::Array(items, element) => {
                self.push("ARRAY[");
                self.list(items);
                self.push("]");
                if items.is_empty() {
                    self.push(&format!("::{}[]", datum::ColumnType::plain(**element)));
                }
            }
            Expr::Subscript { array, index, .. } => {
                self.subscripted(array);
                for index in per_dimension(Some(index)).into_iter().flatten() {
                    self.push("[");
                    self.show(index, false);
                    self.push("]");
                }
            }
            Expr::Slice { array, lower, upper, .. } => {
                self.subscripted(array);
                for (lower, upper) in
                    per_dimension(lower.as_deref()).into_iter().zip(per_dimension(upper.as_deref()))
                {
                    for (before, bound, omitted) in [("[", lower, i32::MIN), (":", upper, i32::MAX)] {
                        self.push(before);
                        match bound {
                            Some(Expr::Const(Datum::Int4(n), _)) if *n == omitted => {}
                            Some(bound) => self.show(bound, false),
                            None => {}
                        }
                    }
                    self.push("]");
                }
            }
            Expr::Row(items, _) => self.call("ROW", items),
            Expr::Field(inner, i, _) => {
                self.push("(");
                self.show(inner, true);
                match inner.ty().composite().and_then(|found| found.fields().get(*i as usize)) {
                    Some(field) => self.push(&format!(").{}", quote_identifier(&field.name))),
                    None => self.push(&format!(").f{}", i + 1)),
                }
            }
        }
    }

    fn subscripted(&mut self, array: &Expr) {
        let bare = matches!(array, Expr::Column(..) | Expr::Field(..));
        if !bare {
            self.push("(");
        }
        self.show(array, true);
        if !bare {
            self.push(")");
        }
    }
}

/// The subscript or bound of each dimension.
fn per_dimension(bound: Option<&Expr>) -> Vec<Option<&Expr>> {
    match bound {
        Some(Expr::Array(all, _)) => all.iter().map(Some).collect(),
        one => vec![one],
    }
}
