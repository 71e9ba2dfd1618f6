//! [`Mysql`]: the types of MySQL and MariaDB, and the expressions that are not functions.

use sqlparser::ast::{
    BinaryLength, BinaryOperator, CharacterLength, DataType, DateTimeField, ExactNumberInfo, Expr, Interval,
    Value,
};
use sqlparser::dialect::MySqlDialect;

use super::functions;
use crate::dump::Dialect;
use crate::dump::expr::{Call, Sql, Translator};
use crate::schema::{Name, Type, literal};

/// PostgreSQL's limits for `numeric(p,s)` and `varchar(n)`.
const PRECISION_MAX: u64 = 1000;
const LENGTH_MAX: u64 = 10_485_760;

/// The dialect of MySQL and MariaDB.
pub struct Mysql;

/// Whether a type is one of the spatial types, whose values are an SRID and WKB.
pub fn is_spatial(ty: &DataType) -> bool {
    let name = ty.to_string().to_ascii_lowercase();
    [
        "geometry",
        "point",
        "linestring",
        "polygon",
        "multipoint",
        "multilinestring",
        "multipolygon",
        "geometrycollection",
        "geomcollection",
    ]
    .contains(&&name[..])
}

impl Dialect for Mysql {
    fn parser(&self) -> &dyn sqlparser::dialect::Dialect {
        &MySqlDialect {}
    }

    fn column_type(&self, ty: &DataType) -> (Type, Option<String>) {
        let ty = match ty {
            // Whether it is a boolean is known from the rows.
            DataType::TinyInt(_)
            | DataType::TinyIntUnsigned(_)
            | DataType::SmallInt(_)
            | DataType::Int2(_) => Type::SmallInt,
            DataType::SmallIntUnsigned(_)
            | DataType::Int2Unsigned(_)
            | DataType::MediumInt(_)
            | DataType::MediumIntUnsigned(_)
            | DataType::Int(_)
            | DataType::Integer(_)
            | DataType::Int4(_) => Type::Integer,
            DataType::IntUnsigned(_)
            | DataType::IntegerUnsigned(_)
            | DataType::Int4Unsigned(_)
            | DataType::BigInt(_)
            | DataType::Int8(_)
            | DataType::Signed
            | DataType::SignedInteger => Type::BigInt,
            // It becomes bigint if all values fit.
            DataType::BigIntUnsigned(_)
            | DataType::Int8Unsigned(_)
            | DataType::Unsigned
            | DataType::UnsignedInteger => Type::Numeric(Some((20, 0))),
            DataType::Decimal(info)
            | DataType::DecimalUnsigned(info)
            | DataType::Numeric(info)
            | DataType::Dec(info)
            | DataType::DecUnsigned(info) => match *info {
                ExactNumberInfo::None => Type::Numeric(Some((10, 0))),
                ExactNumberInfo::Precision(precision) => {
                    Type::Numeric(Some((small(precision, PRECISION_MAX), 0)))
                }
                ExactNumberInfo::PrecisionAndScale(precision, scale) => Type::Numeric(Some((
                    small(precision, PRECISION_MAX),
                    small(scale.try_into().unwrap_or_default(), PRECISION_MAX),
                ))),
            },
            DataType::Float(ExactNumberInfo::Precision(25..))
            | DataType::FloatUnsigned(ExactNumberInfo::Precision(25..)) => Type::Double,
            DataType::Float(_) | DataType::FloatUnsigned(_) => Type::Real,
            DataType::Double(_)
            | DataType::DoubleUnsigned(_)
            | DataType::DoublePrecision
            | DataType::DoublePrecisionUnsigned
            | DataType::Real
            | DataType::RealUnsigned => Type::Double,
            DataType::Zerofill(inner) => {
                let note = "ZEROFILL: numbers are shown without leading zeros".to_owned();
                return (self.column_type(inner).0, Some(note));
            }
            DataType::Bool | DataType::Boolean => Type::SmallInt,
            DataType::Bit(None | Some(0 | 1)) => Type::Boolean,
            DataType::Bit(Some(64..)) => Type::Numeric(Some((20, 0))),
            DataType::Bit(_) => Type::BigInt,
            // MySQL returns CHAR without the spaces at its end, but PostgreSQL adds them.
            DataType::Char(None) | DataType::Character(None) => Type::Varchar(1),
            DataType::Char(Some(length))
            | DataType::Character(Some(length))
            | DataType::Varchar(Some(length))
            | DataType::CharVarying(Some(length))
            | DataType::CharacterVarying(Some(length))
            | DataType::Nvarchar(Some(length)) => match length {
                CharacterLength::IntegerLength { length, .. } => Type::Varchar(small(*length, LENGTH_MAX)),
                CharacterLength::Max => Type::Text,
            },
            DataType::Text
            | DataType::TinyText
            | DataType::MediumText
            | DataType::LongText
            | DataType::Set(_) => Type::Text,
            DataType::Binary(_)
            | DataType::Varbinary(_)
            | DataType::Blob(_)
            | DataType::TinyBlob
            | DataType::MediumBlob
            | DataType::LongBlob => Type::Bytea,
            DataType::Date => Type::Date,
            // Longer ones than a day are known from the rows.
            DataType::Time(..) => Type::Time,
            DataType::Datetime(_) => Type::Timestamp,
            DataType::Timestamp(..) => Type::TimestampTz,
            DataType::JSON => Type::Jsonb,
            DataType::Uuid => Type::Uuid,
            DataType::Enum(..) => Type::Enum(Name::plain("")),
            ty if is_spatial(ty) => {
                return (Type::Bytea, Some(format!("type {ty}: the values are loaded as WKB, in a bytea")));
            }
            DataType::Custom(name, _) => match &name.to_string().to_ascii_lowercase()[..] {
                "year" => Type::SmallInt,
                "inet4" | "inet6" => Type::Text,
                "serial" => Type::BigInt,
                "vector" => {
                    let note = format!("type {ty}: the values are loaded as bytes, four for each number");
                    return (Type::Bytea, Some(note));
                }
                _ => return (Type::Text, Some(format!("type {ty}: the values are loaded as text"))),
            },
            _ => return (Type::Text, Some(format!("type {ty}: the values are loaded as text"))),
        };
        (ty, None)
    }

    fn expression(&self, expression: &Expr, translator: &Translator<'_>) -> Result<Option<Sql>, String> {
        use BinaryOperator as Op;
        let sql = match expression {
            Expr::Value(value) => match &value.value {
                Value::SingleQuotedByteStringLiteral(bits) => match i64::from_str_radix(bits, 2) {
                    Ok(number) => Sql::number(&number.to_string()),
                    Err(_) => return Err(format!("the value {value}")),
                },
                _ => return Ok(None),
            },
            Expr::Convert { expr, data_type: None, charset: Some(_), .. } => translator.expression(expr)?,
            Expr::Cast { expr, data_type, .. } | Expr::Convert { expr, data_type: Some(data_type), .. } => {
                let value = translator.expression(expr)?;
                match data_type {
                    DataType::Char(None) | DataType::Character(None) | DataType::Nvarchar(None) => {
                        Sql::atom(format!("CAST({} AS text)", value.as_number().text), Some(Type::Text))
                    }
                    DataType::Binary(_) | DataType::Varbinary(Some(BinaryLength::IntegerLength { .. })) => {
                        return Err("a cast to binary".to_owned());
                    }
                    _ => translator.cast(&value, data_type)?,
                }
            }
            Expr::BinaryOp { left, op: op @ (Op::Plus | Op::Minus), right } => match &**right {
                Expr::Interval(interval) => {
                    let (mut left, unit) = (translator.expression(left)?, unit(interval)?);
                    if left.ty.is_none() && left.literal.is_some() {
                        left = Sql::atom(format!("CAST({} AS timestamp)", left.text), Some(Type::Timestamp));
                    }
                    let interval = self::interval(interval, unit, translator)?;
                    let text = format!("{} {op} {interval}", left.part());
                    match left.ty {
                        // A date stays a date.
                        Some(Type::Date) if matches!(unit, "day" | "week" | "month" | "year") => {
                            Sql::atom(format!("CAST({text} AS date)"), left.ty)
                        }
                        Some(Type::Date) => Sql::compound(text, Some(Type::Timestamp)),
                        ty => Sql::compound(text, ty),
                    }
                }
                _ => return Ok(None),
            },
            Expr::BinaryOp { left, op, right } => {
                let (left, right) = match op {
                    Op::Divide | Op::MyIntegerDivide | Op::Modulo | Op::BitwiseAnd | Op::BitwiseOr => {
                        (translator.expression(left)?.as_number(), translator.expression(right)?.as_number())
                    }
                    Op::Spaceship => translator.pair(left, right)?,
                    // The parser gives it the wrong precedence.
                    Op::Xor => return Err("the operator XOR".to_owned()),
                    // It means OR, unless PIPES_AS_CONCAT is set.
                    Op::StringConcat => return Err("the operator ||".to_owned()),
                    _ => return Ok(None),
                };
                functions::operator(op, &left, &right)
            }
            Expr::RLike { negated, expr, pattern, .. } => {
                let (value, pattern) = (translator.expression(expr)?, translator.expression(pattern)?);
                if pattern.literal.as_ref().is_none_or(|pattern| pattern.contains(['\\', '['])) {
                    return Err("this regular expression".to_owned());
                }
                let not = if *negated { "!" } else { "" };
                Sql::compound(format!("{} {not}~* {}", value.as_text(), pattern.text), Some(Type::Boolean))
            }
            _ => return Ok(None),
        };
        Ok(Some(sql))
    }

    fn function(&self, call: &Call) -> Result<Option<Sql>, String> {
        functions::translate(call)
    }
}

fn small(value: u64, max: u64) -> u32 {
    u32::try_from(value.min(max)).unwrap_or(u32::MAX)
}

/// The unit of an interval, in lower case.
///
/// # Errors
/// If it has several.
pub fn unit(interval: &Interval) -> Result<&'static str, String> {
    Ok(match &interval.leading_field {
        Some(DateTimeField::Microsecond | DateTimeField::Microseconds) => "microsecond",
        Some(DateTimeField::Second | DateTimeField::Seconds) => "second",
        Some(DateTimeField::Minute | DateTimeField::Minutes) => "minute",
        Some(DateTimeField::Hour | DateTimeField::Hours) => "hour",
        Some(DateTimeField::Day | DateTimeField::Days) => "day",
        Some(DateTimeField::Week(_) | DateTimeField::Weeks) => "week",
        Some(DateTimeField::Month | DateTimeField::Months) => "month",
        Some(DateTimeField::Year | DateTimeField::Years) => "year",
        _ => return Err(format!("the interval {interval}")),
    })
}

fn interval(interval: &Interval, unit: &str, translator: &Translator<'_>) -> Result<String, String> {
    let value = translator.expression(&interval.value)?;
    Ok(match &value.literal {
        Some(number) => format!("interval {}", literal(&format!("{number} {unit}"))),
        None => format!("{} * interval '1 {unit}'", value.part()),
    })
}
