//! [`Sql`]: a translated expression, with its type as far as it is known.

use sqlparser::ast::Value;

use crate::copy_row::in_microseconds;
use crate::schema::{Type, literal};

/// An expression of PostgreSQL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sql {
    /// The expression.
    pub text: String,
    /// Its type, if it is known.
    pub ty: Option<Type>,
    /// The value, if this is a literal.
    pub literal: Option<String>,
    /// Whether it needs parentheses before it can be a part of another expression.
    is_compound: bool,
}

impl Sql {
    /// An expression that can be a part of another one without parentheses: a name, a call.
    pub fn atom(text: impl Into<String>, ty: Option<Type>) -> Sql {
        Sql { text: text.into(), ty, literal: None, is_compound: false }
    }

    /// An expression with operators.
    pub fn compound(text: impl Into<String>, ty: Option<Type>) -> Sql {
        Sql { is_compound: true, ..Sql::atom(text, ty) }
    }

    /// A string.
    pub fn string(value: &str) -> Sql {
        Sql { literal: Some(value.to_owned()), ..Sql::atom(literal(value), None) }
    }

    /// A number, as it is written.
    pub fn number(value: &str) -> Sql {
        let ty = if value.parse::<i32>().is_ok() { Type::Integer } else { Type::Numeric(None) };
        let sql = Sql { literal: Some(value.to_owned()), ..Sql::atom(value, Some(ty)) };
        Sql { is_compound: value.starts_with('-'), ..sql }
    }

    /// The text as a part of another expression.
    pub fn part(&self) -> String {
        if self.is_compound { format!("({})", self.text) } else { self.text.clone() }
    }

    /// The same expression, in parentheses if it needs them.
    pub fn nested(self) -> Sql {
        Sql { text: self.part(), is_compound: false, ..self }
    }

    /// The text with a cast to `text`, unless it is one.
    pub fn as_text(&self) -> String {
        match self.ty {
            Some(Type::Text | Type::Varchar(_)) => self.part(),
            None if self.literal.is_some() => self.part(),
            _ => format!("{}::text", self.part()),
        }
    }

    /// The expression as a condition: numbers other than 0 are true.
    pub fn condition(&self) -> Sql {
        match (&self.ty, self.literal.as_deref()) {
            (Some(Type::Boolean), _) => self.clone(),
            (_, Some("0")) => Sql::atom("false", Some(Type::Boolean)),
            (_, Some("1")) => Sql::atom("true", Some(Type::Boolean)),
            _ if self.text == "NULL" => self.clone(),
            _ => Sql::compound(format!("{} <> 0", self.part()), Some(Type::Boolean)),
        }
    }

    /// The expression as a number: true is 1.
    pub fn as_number(&self) -> Sql {
        match self.ty {
            Some(Type::Boolean) => Sql::atom(format!("{}::integer", self.part()), Some(Type::Integer)),
            _ => self.clone(),
        }
    }

    /// The expression as a value of this type: a time loses the digits that the server would round.
    pub fn for_type(&self, ty: &Type) -> Sql {
        match (&self.literal, ty) {
            (Some(text), Type::Time | Type::Timestamp | Type::TimestampTz) if self.ty.is_none() => {
                Sql::string(&in_microseconds(text))
            }
            _ => self.clone(),
        }
    }

    /// Whether the value is a whole number.
    pub fn is_integer(&self) -> bool {
        matches!(self.ty, Some(Type::SmallInt | Type::Integer | Type::BigInt))
    }
}

/// Makes all values booleans or numbers, if only some of them are booleans: `active = 1`.
pub fn unify(mut values: Vec<Sql>) -> Vec<Sql> {
    let is_boolean = |sql: &Sql| sql.ty == Some(Type::Boolean);
    let is_bit = |sql: &Sql| matches!(sql.literal.as_deref(), Some("0" | "1"));
    let is_number = |sql: &Sql| !is_boolean(sql) && (sql.ty.is_some() || is_bit(sql));
    if !values.iter().any(is_boolean) || !values.iter().any(is_number) {
        return values;
    }
    let is_condition = values.iter().filter(|value| is_number(value)).all(is_bit);
    for value in &mut values {
        *value = if is_condition { value.condition() } else { value.as_number() };
    }
    values
}

/// The type that these have in common, if it is known.
pub fn common_type(values: &[Sql]) -> Option<Type> {
    let rank = |ty: &Type| match ty {
        Type::SmallInt => Some(0),
        Type::Integer => Some(1),
        Type::BigInt => Some(2),
        Type::Numeric(_) => Some(3),
        Type::Real => Some(4),
        Type::Double => Some(5),
        _ => None,
    };
    let mut common: Option<Type> = None;
    for value in values.iter().filter(|value| value.text != "NULL") {
        let ty = value.ty.as_ref()?;
        common = Some(match common {
            None => ty.clone(),
            Some(before) if before == *ty => before,
            Some(before) => match (rank(&before)?, rank(ty)?) {
                (3, 3) => Type::Numeric(None),
                (before_rank, rank) if before_rank > rank => before,
                _ => ty.clone(),
            },
        });
    }
    common
}

/// Translates a literal.
///
/// # Errors
/// If there is no equivalent.
pub fn value_of(value: &Value) -> Result<Sql, String> {
    match value {
        Value::Number(number, _) => Ok(Sql::number(number)),
        Value::SingleQuotedString(text)
        | Value::NationalStringLiteral(text)
        | Value::EscapedStringLiteral(text)
        | Value::DoubleQuotedString(text) => match text.contains('\0') {
            true => Err("a text with the character NUL".to_owned()),
            false => Ok(Sql::string(text)),
        },
        Value::HexStringLiteral(digits) if digits.len() % 2 == 0 => {
            Ok(Sql::atom(format!("'\\x{digits}'::bytea"), Some(Type::Bytea)))
        }
        Value::Boolean(value) => Ok(Sql::atom(if *value { "true" } else { "false" }, Some(Type::Boolean))),
        Value::Null => Ok(Sql::atom("NULL", None)),
        _ => Err(format!("the value {value}")),
    }
}
