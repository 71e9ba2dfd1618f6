//! [`Translator`]: expressions of other databases as PostgreSQL writes them.
//!
//! Only what is known to mean the same is translated. Everything else is an error, from which a note is made: an
//! expression that PostgreSQL accepts but computes in another way would be worse than none.

use sqlparser::ast::{
    BinaryOperator, CeilFloorKind, DataType, DuplicateTreatment, Expr, Function, FunctionArg,
    FunctionArgExpr, FunctionArgumentClause, FunctionArguments, Ident, InTarget, ObjectName, OrderByExpr,
    Query, TrimWhereField, UnaryOperator,
};

use super::Dialect;
use super::names::{fold, fold_column};
pub use super::sql::{Sql, common_type, unify, value_of};
use crate::schema::{Name, Table, Type, quote};

/// A translation can repeat an argument, so that nested calls double its length on each level.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// A call of a function, with translated arguments.
#[derive(Debug)]
pub struct Call {
    /// The name in lower case, without a schema.
    pub name: String,
    /// The arguments. For `count(*)`, there are none.
    pub args: Vec<Sql>,
    /// Whether there is a `*` in place of the arguments.
    pub star: bool,
    /// Whether there is a `DISTINCT` before the arguments.
    pub distinct: bool,
    /// ` ORDER BY …` within the parentheses, or nothing.
    pub order_by: String,
    /// The separator of MySQL's `group_concat`.
    pub separator: Option<String>,
    /// What follows the parentheses: ` OVER (…)`.
    pub suffix: String,
}

/// Finds tables by the names that a dump has for them.
pub trait Relations {
    /// The name in the target, and the columns if they are known.
    fn find(&self, name: &ObjectName) -> (Name, Option<&Table>);
}

/// Translates expressions of another SQL dialect to those of PostgreSQL.
pub struct Translator<'a> {
    pub dialect: &'a dyn Dialect,
    pub relations: &'a dyn Relations,
    /// The tables whose columns can be used, each with its name in the expression, folded.
    pub tables: Vec<(String, &'a Table)>,
}

/// Functions that mean the same in MySQL, SQLite, SQL Server and PostgreSQL, with the type of their result.
const SHARED: &[(&str, Result_)] = &[
    ("abs", Result_::First),
    ("avg", Result_::Is(Type::Numeric(None))),
    ("ceil", Result_::First),
    ("ceiling", Result_::First),
    ("coalesce", Result_::First),
    ("count", Result_::Is(Type::BigInt)),
    ("dense_rank", Result_::Is(Type::BigInt)),
    ("exp", Result_::Is(Type::Double)),
    ("first_value", Result_::First),
    ("floor", Result_::First),
    ("lag", Result_::First),
    ("last_value", Result_::First),
    ("lead", Result_::First),
    ("lower", Result_::Is(Type::Text)),
    ("ltrim", Result_::Is(Type::Text)),
    ("max", Result_::First),
    ("min", Result_::First),
    ("ntile", Result_::Is(Type::Integer)),
    ("nullif", Result_::First),
    ("power", Result_::Is(Type::Double)),
    ("rank", Result_::Is(Type::BigInt)),
    ("replace", Result_::Is(Type::Text)),
    ("round", Result_::First),
    ("row_number", Result_::Is(Type::BigInt)),
    ("rtrim", Result_::Is(Type::Text)),
    ("sign", Result_::First),
    ("sqrt", Result_::Is(Type::Double)),
    ("sum", Result_::Sum),
    ("trim", Result_::Is(Type::Text)),
    ("upper", Result_::Is(Type::Text)),
];

/// The type of the result of a function.
enum Result_ {
    /// That of the first argument.
    First,
    /// The next larger one.
    Sum,
    Is(Type),
}

impl Translator<'_> {
    /// Translates an expression.
    ///
    /// # Errors
    /// What has no equivalent.
    pub fn expression(&self, expression: &Expr) -> Result<Sql, String> {
        // A list of a thousand conditions is a tree with a thousand levels.
        let sql = stacker::maybe_grow(1 << 20, 8 << 20, || self.translate(expression))?;
        if sql.text.len() > TEXT_BYTES_MAX {
            return Err("such a long expression".to_owned());
        }
        Ok(sql)
    }

    fn translate(&self, expression: &Expr) -> Result<Sql, String> {
        if is_ambiguous(expression) {
            return Err("a comparison with the result of another one, without parentheses,".to_owned());
        }
        if let Some(sql) = self.dialect.expression(expression, self)? {
            return Ok(sql);
        }
        let boolean = |text: String| Ok(Sql::compound(text, Some(Type::Boolean)));
        let part = |expression: &Expr| Ok::<_, String>(self.expression(expression)?.part());
        match expression {
            Expr::Identifier(name) => Ok(self.column(None, name)),
            Expr::CompoundIdentifier(names) => match &names[..] {
                [.., table, column] => Ok(self.column(Some(table), column)),
                _ => Err(format!("the name {expression}")),
            },
            Expr::Nested(inner) => {
                let inner = self.expression(inner)?;
                Ok(inner.nested())
            }
            Expr::Value(value) => value_of(&value.value),
            Expr::Prefixed { prefix, value } if !prefix.value.eq_ignore_ascii_case("_binary") => {
                self.expression(value)
            }
            Expr::TypedString(typed) => {
                let value = value_of(&typed.value.value)?;
                self.cast(&value, &typed.data_type)
            }
            Expr::Collate { expr, .. } => self.expression(expr),
            Expr::IsNull(inner) => boolean(format!("{} IS NULL", part(inner)?)),
            Expr::IsNotNull(inner) => boolean(format!("{} IS NOT NULL", part(inner)?)),
            Expr::IsTrue(inner) => boolean(format!("{} IS TRUE", self.condition(inner)?.part())),
            Expr::IsNotTrue(inner) => boolean(format!("{} IS NOT TRUE", self.condition(inner)?.part())),
            Expr::IsFalse(inner) => boolean(format!("{} IS FALSE", self.condition(inner)?.part())),
            Expr::IsNotFalse(inner) => boolean(format!("{} IS NOT FALSE", self.condition(inner)?.part())),
            Expr::IsDistinctFrom(left, right) => {
                boolean(format!("{} IS DISTINCT FROM {}", part(left)?, part(right)?))
            }
            Expr::IsNotDistinctFrom(left, right) => {
                boolean(format!("{} IS NOT DISTINCT FROM {}", part(left)?, part(right)?))
            }
            Expr::In { expr, target, negated, .. } => {
                let (left, not) = (self.expression(expr)?, if *negated { "NOT " } else { "" });
                let (left, list) = match target {
                    InTarget::List(list) => {
                        let mut values = vec![left];
                        for value in list {
                            values.push(self.expression(value)?);
                        }
                        let mut parts = unify(values).into_iter().map(|value| value.part());
                        let left = parts.next().unwrap_or_default();
                        (left, parts.collect::<Vec<_>>().join(", "))
                    }
                    InTarget::Subquery(query) => (left.part(), self.query(query)?),
                    _ => return Err(format!("the expression {expression}")),
                };
                boolean(format!("{left} {not}IN ({list})"))
            }
            Expr::Between { expr, negated, low, high } => {
                let not = if *negated { "NOT " } else { "" };
                boolean(format!("{} {not}BETWEEN {} AND {}", part(expr)?, part(low)?, part(high)?))
            }
            // The usual collations of the other databases ignore case here.
            Expr::Like { negated, any: false, expr, pattern, escape_char }
            | Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                let not = if *negated { "NOT " } else { "" };
                let escape = match escape_char {
                    Some(escape) => format!(" ESCAPE {}", part(escape)?),
                    None => String::new(),
                };
                let (text, pattern) = (self.expression(expr)?.as_text(), self.expression(pattern)?.as_text());
                boolean(format!("{text} {not}ILIKE {pattern}{escape}"))
            }
            Expr::BinaryOp { left, op, right } => self.operator(left, op, right),
            Expr::UnaryOp { op, expr } => match op {
                UnaryOperator::Not | UnaryOperator::BangNot => {
                    boolean(format!("NOT {}", self.condition(expr)?.part()))
                }
                UnaryOperator::Plus => self.expression(expr),
                UnaryOperator::Minus => {
                    let inner = self.expression(expr)?.as_number();
                    match &inner.literal {
                        Some(number) if inner.ty.is_some() && !number.starts_with('-') => {
                            Ok(Sql::number(&format!("-{number}")))
                        }
                        _ => Ok(Sql::compound(format!("- {}", inner.part()), inner.ty)),
                    }
                }
                _ => Err(format!("the operator {op}")),
            },
            Expr::Case { operand, conditions, else_result, .. } => {
                let results = conditions.iter().map(|when| &when.result).chain(else_result.as_deref());
                let results = unify(results.map(|result| self.expression(result)).collect::<Result<_, _>>()?);
                let (mut text, mut whens) = ("CASE".to_owned(), Vec::new());
                for when in conditions {
                    whens.push(match operand {
                        Some(_) => self.expression(&when.condition)?,
                        None => self.condition(&when.condition)?,
                    });
                }
                if let Some(operand) = operand {
                    whens.insert(0, self.expression(operand)?);
                    whens = unify(whens);
                    text += &format!(" {}", whens.remove(0).part());
                }
                for (when, result) in whens.iter().zip(&results) {
                    text += &format!(" WHEN {} THEN {}", when.text, result.text);
                }
                if let Some(result) = results.get(whens.len()) {
                    text += &format!(" ELSE {}", result.text);
                }
                Ok(Sql::atom(text + " END", common_type(&results)))
            }
            Expr::Exists { subquery, negated } => {
                let not = if *negated { "NOT " } else { "" };
                boolean(format!("{not}EXISTS ({})", self.query(subquery)?))
            }
            Expr::Subquery(query) => Ok(Sql::atom(format!("({})", self.query(query)?), None)),
            Expr::Tuple(parts) => {
                let parts: Result<Vec<_>, _> = parts.iter().map(part).collect();
                Ok(Sql::atom(format!("({})", parts?.join(", ")), None))
            }
            Expr::Cast { expr, data_type, .. } | Expr::Convert { expr, data_type: Some(data_type), .. } => {
                self.cast(&self.expression(expr)?, data_type)
            }
            Expr::Extract { field, expr, .. } => {
                let text = format!("EXTRACT({field} FROM {})", self.expression(expr)?.text);
                Ok(Sql::atom(text, Some(Type::Numeric(None))))
            }
            Expr::Ceil { expr, field: CeilFloorKind::DateTimeField(_) } => self.rounded("ceil", expr),
            Expr::Floor { expr, field: CeilFloorKind::DateTimeField(_) } => self.rounded("floor", expr),
            Expr::Position { expr, r#in } => {
                let (part, text) = (self.expression(expr)?.as_text(), self.expression(r#in)?.as_text());
                Ok(Sql::atom(format!("strpos({text}, {part})"), Some(Type::Integer)))
            }
            Expr::Substring { expr, substring_from: Some(from), substring_for, .. } => {
                let mut args = vec![self.expression(expr)?, self.expression(from)?];
                if let Some(length) = substring_for {
                    args.push(self.expression(length)?);
                }
                self.call(call("substring", args))
            }
            Expr::Trim { trim_where, trim_what, expr, trim_characters: None } => {
                let place = match trim_where {
                    None | Some(TrimWhereField::Both) => "btrim",
                    Some(TrimWhereField::Leading) => "ltrim",
                    Some(TrimWhereField::Trailing) => "rtrim",
                };
                let what = match trim_what.as_deref().map(|what| self.expression(what)).transpose()? {
                    None => String::new(),
                    Some(what) if what.literal.as_ref().is_some_and(|what| what.chars().count() == 1) => {
                        format!(", {}", what.text)
                    }
                    // PostgreSQL removes each of the characters.
                    Some(_) => return Err("trim of a longer text".to_owned()),
                };
                let text = format!("{place}({}{what})", self.expression(expr)?.as_text());
                Ok(Sql::atom(text, Some(Type::Text)))
            }
            Expr::Function(function) => self.function(function),
            _ => Err(format!("the expression {expression}")),
        }
    }

    /// Translates a condition.
    ///
    /// # Errors
    /// What has no equivalent.
    pub fn condition(&self, expression: &Expr) -> Result<Sql, String> {
        Ok(self.expression(expression)?.condition())
    }

    /// Translates a query, for a view or a part of an expression.
    ///
    /// # Errors
    /// What has no equivalent.
    pub fn query(&self, query: &Query) -> Result<String, String> {
        super::query::translate(self, query)
    }

    /// Casts to a type of the dialect.
    ///
    /// # Errors
    /// If the type has no equivalent.
    pub fn cast(&self, value: &Sql, ty: &DataType) -> Result<Sql, String> {
        let ty = match self.dialect.column_type(ty) {
            (_, Some(_)) => return Err(format!("a cast to {ty}")),
            (ty, None) => ty,
        };
        let value = if matches!(ty, Type::Boolean) { value.clone() } else { value.as_number().for_type(&ty) };
        Ok(Sql::atom(format!("CAST({} AS {ty})", value.text), Some(ty)))
    }

    /// Translates two values that are compared.
    ///
    /// # Errors
    /// What has no equivalent.
    pub fn pair(&self, left: &Expr, right: &Expr) -> Result<(Sql, Sql), String> {
        let (left, right) = (self.expression(left)?, self.expression(right)?);
        match <[Sql; 2]>::try_from(unify(vec![left, right])) {
            Ok([left, right]) => Ok((left, right)),
            Err(_) => Err("a comparison".to_owned()),
        }
    }

    fn column(&self, table: Option<&Ident>, column: &Ident) -> Sql {
        let (table, column) = (table.map(|table| fold(&table.value)), fold_column(&column.value));
        let mut found = self
            .tables
            .iter()
            .filter(|(name, _)| table.as_ref().is_none_or(|table| table == name))
            .filter_map(|(_, table)| table.columns.iter().find(|other| other.name == column))
            .map(|column| &column.ty);
        let first = found.next().cloned();
        let ty = first.filter(|first| found.all(|ty| ty == first));
        let table = table.map(|table| format!("{}.", quote(&table))).unwrap_or_default();
        Sql::atom(format!("{table}{}", quote(&column)), ty)
    }

    fn rounded(&self, function: &str, argument: &Expr) -> Result<Sql, String> {
        self.call(call(function, vec![self.expression(argument)?]))
    }

    fn operator(&self, left: &Expr, op: &BinaryOperator, right: &Expr) -> Result<Sql, String> {
        use BinaryOperator as Op;
        let (ty, left, right) = match op {
            Op::And | Op::Or => (Some(Type::Boolean), self.condition(left)?, self.condition(right)?),
            Op::Eq | Op::NotEq | Op::Lt | Op::LtEq | Op::Gt | Op::GtEq => {
                let (left, right) = self.pair(left, right)?;
                (Some(Type::Boolean), left, right)
            }
            Op::Plus | Op::Minus | Op::Multiply | Op::Divide | Op::Modulo => {
                return Ok(arithmetic(&self.expression(left)?, op, &self.expression(right)?));
            }
            Op::StringConcat => {
                let text = |sql: Sql| Sql::atom(sql.as_text(), Some(Type::Text));
                (Some(Type::Text), text(self.expression(left)?), text(self.expression(right)?))
            }
            _ => return Err(format!("the operator {op}")),
        };
        Ok(Sql::compound(format!("{} {op} {}", left.part(), right.part()), ty))
    }

    fn function(&self, function: &Function) -> Result<Sql, String> {
        let name = function.name.0.last().and_then(|part| part.as_ident());
        let name = name.map(|name| name.value.to_ascii_lowercase()).unwrap_or_default();
        let mut call = call(&name, Vec::new());
        let unknown = || format!("the function call {function}");
        match &function.args {
            FunctionArguments::None => {}
            FunctionArguments::Subquery(_) => return Err(unknown()),
            FunctionArguments::List(list) => {
                call.distinct = list.duplicate_treatment == Some(DuplicateTreatment::Distinct);
                for arg in &list.args {
                    match arg {
                        FunctionArg::Unnamed(FunctionArgExpr::Expr(arg)) => {
                            call.args.push(self.expression(arg)?)
                        }
                        FunctionArg::Unnamed(FunctionArgExpr::Wildcard) => call.star = true,
                        _ => return Err(unknown()),
                    }
                }
                for clause in &list.clauses {
                    match clause {
                        FunctionArgumentClause::OrderBy(keys) => {
                            call.order_by = format!(" ORDER BY {}", self.order_by(keys)?);
                        }
                        FunctionArgumentClause::Separator(separator) => {
                            call.separator = value_of(&separator.value)?.literal;
                        }
                        _ => return Err(unknown()),
                    }
                }
            }
        }
        if let Some(filter) = &function.filter {
            call.suffix += &format!(" FILTER (WHERE {})", self.condition(filter)?.text);
        }
        if let Some(window) = &function.over {
            call.suffix += &format!(" OVER {}", super::query::window(self, window)?);
        }
        let is_plain = function.within_group.is_empty() && function.null_treatment.is_none();
        if !is_plain || !matches!(function.parameters, FunctionArguments::None) {
            return Err(unknown());
        }
        self.call(call)
    }

    /// Translates a list of keys for sorting. In the other databases, NULL is the least value.
    ///
    /// # Errors
    /// What has no equivalent.
    pub fn order_by(&self, keys: &[OrderByExpr]) -> Result<String, String> {
        use sqlparser::ast::OrderBySort;
        let keys = keys.iter().map(|key| {
            let (order, nulls) = match (&key.options.sort, key.options.nulls_first) {
                (Some(OrderBySort::Desc), None | Some(false)) => (" DESC", " NULLS LAST"),
                (Some(OrderBySort::Desc), Some(true)) => (" DESC", ""),
                (_, None | Some(true)) => ("", " NULLS FIRST"),
                (_, Some(false)) => ("", ""),
            };
            Ok(format!("{}{order}{nulls}", self.expression(&key.expr)?.text))
        });
        Ok(keys.collect::<Result<Vec<String>, String>>()?.join(", "))
    }

    /// Translates a call: by the dialect, or because it means the same.
    fn call(&self, call: Call) -> Result<Sql, String> {
        if let Some(sql) = self.dialect.function(&call)? {
            return Ok(sql);
        }
        let name = &call.name;
        if call.args.is_empty() && !call.star {
            match &name[..] {
                "current_timestamp" => return Ok(Sql::atom("CURRENT_TIMESTAMP", Some(Type::TimestampTz))),
                "current_date" => return Ok(Sql::atom("CURRENT_DATE", Some(Type::Date))),
                "current_time" => return Ok(Sql::atom("LOCALTIME", Some(Type::Time))),
                _ => {}
            }
        }
        let Some((_, result)) = SHARED.iter().find(|(shared, _)| shared == name) else {
            return Err(format!("the function {name}"));
        };
        let is_text = matches!(&name[..], "lower" | "upper" | "trim" | "ltrim" | "rtrim" | "replace");
        let takes_booleans = matches!(&name[..], "count" | "coalesce" | "nullif" | "lag" | "lead");
        let args: Vec<Sql> = call
            .args
            .iter()
            .map(|arg| match (is_text, takes_booleans) {
                (true, _) => Sql::atom(arg.as_text(), Some(Type::Text)),
                (_, true) => arg.clone(),
                _ => arg.as_number(),
            })
            .collect();
        let args = if name == "coalesce" || name == "nullif" { unify(args) } else { args };
        let ty = match result {
            Result_::First if name == "coalesce" => common_type(&args),
            Result_::Sum => args.first().and_then(|arg| match &arg.ty {
                Some(Type::SmallInt | Type::Integer) => Some(Type::BigInt),
                Some(Type::BigInt) => Some(Type::Numeric(None)),
                ty => ty.clone(),
            }),
            Result_::First => args.first().and_then(|arg| arg.ty.clone()),
            Result_::Is(ty) => Some(ty.clone()),
        };
        Ok(Sql::atom(call.with(name, &args), ty))
    }
}

impl Call {
    /// The same call of another function, or with other arguments.
    pub fn with(&self, name: &str, args: &[Sql]) -> String {
        let args = match self.star {
            true => "*".to_owned(),
            false => args.iter().map(|arg| &arg.text[..]).collect::<Vec<_>>().join(", "),
        };
        let distinct = if self.distinct { "DISTINCT " } else { "" };
        format!("{name}({distinct}{args}{}){}", self.order_by, self.suffix)
    }
}

/// An operator between two numbers.
pub fn arithmetic(left: &Sql, op: &BinaryOperator, right: &Sql) -> Sql {
    let operands = [left.as_number(), right.as_number()];
    Sql::compound(format!("{} {op} {}", operands[0].part(), operands[1].part()), common_type(&operands))
}

fn call(name: &str, args: Vec<Sql>) -> Call {
    let (order_by, suffix) = (String::new(), String::new());
    Call { name: name.to_owned(), args, star: false, distinct: false, order_by, separator: None, suffix }
}

/// Whether a comparison is a direct part of another one: `a = b IN (1, 2)`. The databases and the parser do not agree on
/// its meaning.
fn is_ambiguous(expression: &Expr) -> bool {
    let parts: &[&Expr] = match expression {
        Expr::BinaryOp { left, op, right } if is_comparison(op) => &[left, right],
        Expr::Like { expr, pattern, .. }
        | Expr::ILike { expr, pattern, .. }
        | Expr::RLike { expr, pattern, .. } => &[expr, pattern],
        Expr::In { expr, .. } => &[expr],
        Expr::Between { expr, low, high, .. } => &[expr, low, high],
        Expr::IsNull(expr) | Expr::IsNotNull(expr) | Expr::UnaryOp { op: UnaryOperator::BangNot, expr } => {
            &[expr]
        }
        _ => &[],
    };
    parts.iter().any(|part| match part {
        Expr::BinaryOp { op, .. } => is_comparison(op),
        Expr::Like { .. }
        | Expr::ILike { .. }
        | Expr::RLike { .. }
        | Expr::In { .. }
        | Expr::Between { .. }
        | Expr::IsNull(_)
        | Expr::IsNotNull(_) => true,
        _ => false,
    })
}

fn is_comparison(op: &BinaryOperator) -> bool {
    use BinaryOperator as Op;
    matches!(op, Op::Eq | Op::NotEq | Op::Lt | Op::LtEq | Op::Gt | Op::GtEq | Op::Spaceship)
}
