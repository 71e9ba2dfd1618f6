//! [`Constant`]: computes expressions without columns, as people write them into rows: `NOW()`, `MD5('x')`, `5 * 10`.
//!
//! Only what is known to give the result of MySQL is computed. Everything else is an error, which says what is missing.

use base::unicode;
use jiff::Span;
use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::strtime;
use jiff::tz::Offset;
use md5::{Digest as _, Md5};
use serde_json::Value as Json;
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512};
use sqlparser::ast::{
    BinaryOperator as Op, CeilFloorKind, DataType, Expr, Function, FunctionArg, FunctionArgExpr,
    FunctionArguments, Interval, TrimWhereField, UnaryOperator, Value as Literal,
};

use super::decimal::Decimal;
use super::session::Session;
use super::types::{Mysql, unit};
use crate::dump::ddl::parse_expression;
use crate::dump::insert::Value;

/// A value that was computed.
#[derive(Clone, Debug, PartialEq)]
pub enum Constant {
    Null,
    Boolean(bool),
    Number(Decimal),
    Text(String),
    Bytes(Vec<u8>),
    Date(Date),
    Time(Time),
    Moment(DateTime),
    Json(Json),
}

/// The reason why an expression cannot be computed: `the function "x" has no equivalent`.
type Computed = Result<Constant, String>;

impl Constant {
    /// Computes an expression that is in a row, in the encoding of the session.
    ///
    /// # Errors
    /// See [`Computed`].
    pub fn read(expression: &[u8], session: &Session) -> Computed {
        let sql = session.decode(expression).map_err(|error| error.to_string())?;
        let sql = super::statement::with_backslashes(&sql, session.literals);
        let parsed = parse_expression(&Mysql, &sql).map_err(|error| error.to_string())?;
        Constant::of(&parsed, session)
    }

    /// Computes an expression.
    ///
    /// # Errors
    /// See [`Computed`].
    pub fn of(expression: &Expr, session: &Session) -> Computed {
        let of = |expression: &Expr| Constant::of(expression, session);
        match expression {
            Expr::Nested(inner) | Expr::Collate { expr: inner, .. } => of(inner),
            Expr::Prefixed { prefix, value } if !prefix.value.eq_ignore_ascii_case("_binary") => of(value),
            Expr::Convert { expr, data_type: None, charset: Some(_), .. } => of(expr),
            Expr::Value(value) => literal(&value.value),
            Expr::TypedString(typed) => cast(literal(&typed.value.value)?, &typed.data_type),
            Expr::Cast { expr, data_type, .. } | Expr::Convert { expr, data_type: Some(data_type), .. } => {
                cast(of(expr)?, data_type)
            }
            Expr::UnaryOp { op: UnaryOperator::Plus, expr } => of(expr),
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => {
                of(expr)?.map_number(|number| Some(number.negate()))
            }
            Expr::BinaryOp { left, op: op @ (Op::Plus | Op::Minus), right } => match (&**left, &**right) {
                (left, Expr::Interval(interval)) => {
                    add(of(left)?, interval, matches!(op, Op::Minus), session)
                }
                (Expr::Interval(interval), right) if matches!(op, Op::Plus) => {
                    add(of(right)?, interval, false, session)
                }
                _ => arithmetic(of(left)?, op, of(right)?),
            },
            Expr::BinaryOp { left, op, right } => arithmetic(of(left)?, op, of(right)?),
            Expr::Ceil { expr, field: CeilFloorKind::DateTimeField(_) } => {
                of(expr)?.map_number(|number| Some(number.negate().floor()?.negate()))
            }
            Expr::Floor { expr, field: CeilFloorKind::DateTimeField(_) } => {
                of(expr)?.map_number(Decimal::floor)
            }
            Expr::Trim { trim_where: None | Some(TrimWhereField::Both), trim_what: None, expr, .. } => {
                of(expr)?.map_text(|text| text.trim_matches(' ').to_owned())
            }
            Expr::Subquery(_) => Err("it is a query".to_owned()),
            // A word in double quotes is a text.
            Expr::Identifier(name) if name.quote_style == Some('"') => Ok(Constant::Text(name.value.clone())),
            Expr::Identifier(name) if name.quote_style.is_none() => {
                call(&name.value.to_ascii_lowercase(), &[], session)
            }
            Expr::Function(function) => {
                let name = function.name.to_string().to_ascii_lowercase();
                match (&name[..], &arguments(function)[..]) {
                    ("date_add" | "adddate", [value, Expr::Interval(interval)]) => {
                        add(of(value)?, interval, false, session)
                    }
                    ("date_sub" | "subdate", [value, Expr::Interval(interval)]) => {
                        add(of(value)?, interval, true, session)
                    }
                    (name, arguments) => {
                        let arguments: Vec<Constant> =
                            arguments.iter().map(|argument| of(argument)).collect::<Result<_, _>>()?;
                        call(name, &arguments, session)
                    }
                }
            }
            _ => Err("only plain values and some functions can be loaded".to_owned()),
        }
    }

    /// Gives the value as a literal, whose text is UTF-8.
    pub fn with<T>(&self, take: impl FnOnce(Value<'_>) -> T) -> T {
        match self {
            Constant::Null => take(Value::Null),
            Constant::Boolean(value) => take(Value::Boolean(*value)),
            Constant::Number(number) => take(Value::Number(&number.to_string())),
            Constant::Bytes(bytes) => take(Value::Bytes(bytes)),
            value => take(Value::Text(value.text().as_bytes())),
        }
    }

    /// The value as a text.
    fn text(&self) -> String {
        match self {
            Constant::Null => String::new(),
            Constant::Boolean(value) => u8::from(*value).to_string(),
            Constant::Number(number) => number.text(),
            Constant::Text(text) => text.clone(),
            Constant::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            Constant::Date(date) => date.to_string(),
            Constant::Time(time) => time.to_string(),
            Constant::Moment(moment) => format!("{} {}", moment.date(), moment.time()),
            Constant::Json(json) => json.to_string(),
        }
    }

    fn bytes(&self) -> Vec<u8> {
        match self {
            Constant::Bytes(bytes) => bytes.clone(),
            value => value.text().into_bytes(),
        }
    }

    fn number(&self) -> Result<Decimal, String> {
        let number = match self {
            Constant::Boolean(value) => Some(Decimal::from(i64::from(*value))),
            Constant::Number(number) => Some(*number),
            Constant::Text(text) => Decimal::parse(text.trim()),
            _ => None,
        };
        number.ok_or_else(|| format!("\"{}\" is no number", self.text()))
    }

    fn whole(&self) -> Result<i64, String> {
        self.number()?.whole().ok_or_else(|| format!("\"{}\" is no whole number", self.text()))
    }

    fn moment(&self) -> Result<DateTime, String> {
        match self {
            Constant::Date(date) => Ok(date.to_datetime(Time::midnight())),
            Constant::Moment(moment) => Ok(*moment),
            value => {
                let text = value.text();
                text.parse().map_err(|_| format!("\"{text}\" is no date"))
            }
        }
    }

    fn json(&self) -> Result<Json, String> {
        Ok(match self {
            Constant::Null => Json::Null,
            Constant::Boolean(value) => Json::Bool(*value),
            Constant::Number(number) => {
                let text = number.to_string();
                serde_json::from_str(&text).map_err(|_| format!("\"{text}\" is no number of JSON"))?
            }
            Constant::Json(json) => json.clone(),
            value => Json::String(value.text()),
        })
    }

    fn map_number(self, map: impl FnOnce(Decimal) -> Option<Decimal>) -> Computed {
        match self {
            Constant::Null => Ok(Constant::Null),
            value => number(map(value.number()?)),
        }
    }

    fn map_text(self, map: impl FnOnce(String) -> String) -> Computed {
        match self {
            Constant::Null => Ok(Constant::Null),
            value => Ok(Constant::Text(map(value.text()))),
        }
    }
}

fn number(number: Option<Decimal>) -> Computed {
    number.map(Constant::Number).ok_or_else(|| "the number is too large".to_owned())
}

/// MySQL changes the case of each character by itself, so `ß` stays.
fn with_case(text: &str, change: fn(char) -> char) -> String {
    text.chars().map(change).collect()
}

fn literal(value: &Literal) -> Computed {
    match value {
        Literal::Null => Ok(Constant::Null),
        Literal::Boolean(value) => Ok(Constant::Boolean(*value)),
        // A number with an exponent stays as it is.
        Literal::Number(text, _) => {
            Ok(Decimal::parse(text).map_or_else(|| Constant::Text(text.clone()), Constant::Number))
        }
        Literal::SingleQuotedString(text)
        | Literal::DoubleQuotedString(text)
        | Literal::NationalStringLiteral(text) => Ok(Constant::Text(text.clone())),
        Literal::HexStringLiteral(digits) => Constant::Text(digits.clone()).unhex(),
        _ => Err(format!("the value {value} is unknown")),
    }
}

/// The arguments of a function. Others than plain ones are left out, so that their number does not fit.
fn arguments(function: &Function) -> Vec<&Expr> {
    let FunctionArguments::List(list) = &function.args else { return Vec::new() };
    let plain = list.args.iter().filter_map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expression)) => Some(expression),
        _ => None,
    });
    plain.collect()
}

fn cast(value: Constant, ty: &DataType) -> Computed {
    Ok(match (value, ty) {
        (Constant::Null, _) => Constant::Null,
        (value, DataType::Date) => Constant::Date(value.moment()?.date()),
        (value, DataType::Datetime(_) | DataType::Timestamp(..)) => Constant::Moment(value.moment()?),
        (value @ Constant::Text(_), DataType::Time(..) | DataType::JSON) => value,
        (Constant::Moment(moment), DataType::Time(..)) => Constant::Time(moment.time()),
        (value, DataType::Char(None) | DataType::Character(None)) => Constant::Text(value.text()),
        (
            value,
            DataType::Signed
            | DataType::SignedInteger
            | DataType::Unsigned
            | DataType::UnsignedInteger
            | DataType::Int(None)
            | DataType::Integer(None),
        ) => return value.map_number(|number| number.round(0)),
        _ => return Err(format!("a cast to {ty} is unknown")),
    })
}

fn arithmetic(left: Constant, op: &Op, right: Constant) -> Computed {
    if left == Constant::Null || right == Constant::Null {
        return Ok(Constant::Null);
    }
    let (left, right) = (left.number()?, right.number()?);
    let is_division = matches!(op, Op::Divide | Op::MyIntegerDivide | Op::Modulo);
    number(match op {
        _ if is_division && right.is_zero() => return Ok(Constant::Null),
        Op::Plus => left.add(right),
        Op::Minus => left.add(right.negate()),
        Op::Multiply => left.multiply(right),
        Op::Divide => left.divide(right),
        Op::MyIntegerDivide => left.divide_whole(right),
        Op::Modulo => left.remainder(right),
        _ => return Err(format!("the operator {op} is unknown")),
    })
}

/// Adds an interval to a date or a time.
fn add(value: Constant, interval: &Interval, is_negative: bool, session: &Session) -> Computed {
    let count = Constant::of(&interval.value, session)?;
    if value == Constant::Null || count == Constant::Null {
        return Ok(Constant::Null);
    }
    let (unit, count) = (unit(interval)?, count.whole()?);
    let count = if is_negative { -count } else { count };
    let span = Span::new();
    let span = match unit {
        "microsecond" => span.try_microseconds(count),
        "second" => span.try_seconds(count),
        "minute" => span.try_minutes(count),
        "hour" => span.try_hours(count),
        "day" => span.try_days(count),
        "week" => span.try_weeks(count),
        "month" => span.try_months(count),
        _ => span.try_years(count),
    };
    let moment = value.moment()?;
    let sum = span.and_then(|span| moment.checked_add(span)).map_err(|error| error.to_string())?;
    let is_date = match &value {
        Constant::Date(_) => true,
        Constant::Text(text) => text.len() == 10,
        _ => false,
    };
    Ok(match unit {
        "day" | "week" | "month" | "year" if is_date => Constant::Date(sum.date()),
        _ => Constant::Moment(sum),
    })
}

/// Computes a function.
fn call(name: &str, arguments: &[Constant], session: &Session) -> Computed {
    let text = |text: String| Ok(Constant::Text(text));
    let whole = |number: i64| Ok(Constant::Number(number.into()));
    let has_null = arguments.contains(&Constant::Null);
    match (name, arguments) {
        // Those for which NULL is a value like others.
        ("ifnull" | "coalesce", [.., _]) => {
            Ok(arguments.iter().find(|value| **value != Constant::Null).cloned().unwrap_or(Constant::Null))
        }
        ("if", [condition, yes, no]) => {
            let is_true = *condition != Constant::Null && !condition.number()?.is_zero();
            Ok(if is_true { yes } else { no }.clone())
        }
        ("nullif", [left, right]) => Ok(if left == right { Constant::Null } else { left.clone() }),
        ("concat_ws", [separator, parts @ ..]) if *separator != Constant::Null => {
            let parts = parts.iter().filter(|part| **part != Constant::Null);
            text(parts.map(Constant::text).collect::<Vec<_>>().join(&separator.text()))
        }
        ("json_array", values) => {
            Ok(Constant::Json(Json::Array(values.iter().map(Constant::json).collect::<Result<_, _>>()?)))
        }
        ("json_object", pairs) if pairs.len() % 2 == 0 => {
            let pairs = pairs.as_chunks().0.iter().map(|[key, value]| Ok((key.text(), value.json()?)));
            Ok(Constant::Json(Json::Object(pairs.collect::<Result<_, String>>()?)))
        }
        _ if has_null => Ok(Constant::Null),

        ("now" | "current_timestamp" | "localtimestamp" | "localtime" | "sysdate", digits @ ([] | [_])) => {
            Ok(Constant::Moment(rounded(local_time(session), digits)?))
        }
        ("utc_timestamp", digits @ ([] | [_])) => {
            Ok(Constant::Moment(rounded(Offset::UTC.to_datetime(session.start.time), digits)?))
        }
        ("curdate" | "current_date", []) => Ok(Constant::Date(local_time(session).date())),
        ("utc_date", []) => Ok(Constant::Date(Offset::UTC.to_datetime(session.start.time).date())),
        ("curtime" | "current_time", digits @ ([] | [_])) => {
            Ok(Constant::Time(rounded(local_time(session), digits)?.time()))
        }
        ("unix_timestamp", []) => whole(session.start.time.as_second()),
        ("unix_timestamp", [value]) => {
            let time = offset(session).to_timestamp(value.moment()?).map_err(|error| error.to_string())?;
            whole(time.as_second())
        }
        ("from_unixtime", [value]) => {
            let time = jiff::Timestamp::from_second(value.whole()?).map_err(|error| error.to_string())?;
            Ok(Constant::Moment(offset(session).to_datetime(time)))
        }
        ("date", [value]) => Ok(Constant::Date(value.moment()?.date())),
        ("time", [value @ Constant::Moment(_)]) => Ok(Constant::Time(value.moment()?.time())),
        ("timestamp", [value]) => Ok(Constant::Moment(value.moment()?)),
        ("year", [value]) => whole(value.moment()?.year().into()),
        ("month", [value]) => whole(value.moment()?.month().into()),
        ("day" | "dayofmonth", [value]) => whole(value.moment()?.day().into()),
        ("hour", [value]) => whole(value.moment()?.hour().into()),
        ("minute", [value]) => whole(value.moment()?.minute().into()),
        ("last_day", [value]) => Ok(Constant::Date(value.moment()?.date().last_of_month())),
        ("str_to_date", [value, format]) => {
            let (value, format) = (value.text(), strtime_format(&format.text(), false)?);
            let parsed =
                strtime::parse(&format, &value).map_err(|_| format!("\"{value}\" has another format"))?;
            let moment = match parsed.hour() {
                Some(_) => parsed.to_datetime().map(Constant::Moment),
                None => parsed.to_date().map(Constant::Date),
            };
            moment.map_err(|error| error.to_string())
        }
        ("date_format", [value, format]) => {
            let format = strtime_format(&format.text(), true)?;
            text(strtime::format(&format, value.moment()?).map_err(|error| error.to_string())?)
        }

        ("uuid", []) => text(session.start.uuid(session.next_place())),
        ("uuid_to_bin", [value]) => Constant::Text(value.text().replace('-', "")).unhex(),
        // As many digits as a double has.
        ("rand", []) => {
            let random = session.start.random(session.next_place()) % 1_000_000_000_000_000;
            number(Decimal::parse(&format!("0.{random:015}")))
        }

        ("md5", [value]) => text(hex(&Md5::digest(value.bytes()))),
        ("sha1" | "sha", [value]) => text(hex(&Sha1::digest(value.bytes()))),
        ("sha2", [value, bits]) => {
            let bytes = value.bytes();
            text(match bits.whole()? {
                224 => hex(&Sha224::digest(bytes)),
                0 | 256 => hex(&Sha256::digest(bytes)),
                384 => hex(&Sha384::digest(bytes)),
                512 => hex(&Sha512::digest(bytes)),
                _ => return Ok(Constant::Null),
            })
        }
        ("hex", [Constant::Number(value)]) => match value.whole() {
            Some(value) => text(format!("{value:X}")),
            None => Err("hex of a fraction is unknown".to_owned()),
        },
        ("hex", [value]) => text(hex(&value.bytes()).to_ascii_uppercase()),
        ("unhex", [value]) => value.clone().unhex(),

        ("concat", [_, ..]) if !arguments.iter().any(|value| matches!(value, Constant::Bytes(_))) => {
            text(arguments.iter().map(Constant::text).collect())
        }
        ("lower" | "lcase", [value]) => text(with_case(&value.text(), unicode::lower_char)),
        ("upper" | "ucase", [value]) => text(with_case(&value.text(), unicode::upper_char)),
        ("ltrim", [value]) => text(value.text().trim_start_matches(' ').to_owned()),
        ("rtrim", [value]) => text(value.text().trim_end_matches(' ').to_owned()),
        ("replace", [value, from, to]) if !from.text().is_empty() => {
            text(value.text().replace(&from.text(), &to.text()))
        }
        ("left", [value, count]) => {
            let count = usize::try_from(count.whole()?).unwrap_or_default();
            text(value.text().chars().take(count).collect())
        }
        ("repeat", [value, count]) => {
            let (value, count) = (value.text(), usize::try_from(count.whole()?).unwrap_or_default());
            let is_small = value.len().checked_mul(count).is_some_and(|bytes| bytes <= REPEATED_BYTES_MAX);
            if is_small { text(value.repeat(count)) } else { Err("the text is too long".to_owned()) }
        }
        ("char", codes @ [_, ..]) => {
            let code = |code: &Constant| {
                u8::try_from(code.whole()?)
                    .ok()
                    .filter(u8::is_ascii)
                    .map(char::from)
                    .ok_or_else(|| "char of a code above 127 is unknown".to_owned())
            };
            text(codes.iter().map(code).collect::<Result<_, _>>()?)
        }
        ("char_length" | "character_length", [value]) => {
            whole(i64::try_from(value.text().chars().count()).unwrap_or(i64::MAX))
        }
        ("length" | "octet_length", [value]) => whole(i64::try_from(value.bytes().len()).unwrap_or(i64::MAX)),

        ("abs", [value]) => number(Some(value.number()?.abs())),
        ("ceiling", [value]) => number(value.number()?.negate().floor().map(Decimal::negate)),
        ("round", [value, places @ ..]) if places.len() < 2 => {
            let places = places.first().map_or(Ok(0), Constant::whole)?;
            match u32::try_from(places) {
                Ok(places) => number(value.number()?.round(places)),
                Err(_) => Err("round to tens is unknown".to_owned()),
            }
        }
        ("mod", [left, right]) => arithmetic(left.clone(), &Op::Modulo, right.clone()),
        ("last_insert_id", []) => Err("write the number itself in place of last_insert_id()".to_owned()),
        _ if name.starts_with('@') => Err(format!("write the value itself in place of {name}")),
        _ => Err(format!("the function {name} is unknown")),
    }
}

/// The longest text that `repeat` makes.
const REPEATED_BYTES_MAX: usize = 1 << 20;

impl Constant {
    /// The bytes of hexadecimal digits. NULL if there is something else, as in MySQL.
    fn unhex(self) -> Computed {
        let text = self.text();
        let digits = if text.len() % 2 == 1 { format!("0{text}") } else { text };
        let pairs = digits.as_bytes().as_chunks().0.iter().map(|&[high, low]| {
            let digit = |digit: u8| char::from(digit).to_digit(16);
            u8::try_from(digit(high)? << 4 | digit(low)?).ok()
        });
        Ok(pairs.collect::<Option<_>>().map_or(Constant::Null, Constant::Bytes))
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The offset of the time zone of the session.
fn offset(session: &Session) -> Offset {
    let seconds = session.time_zone.as_deref().and_then(|zone| {
        let (hours, minutes) = zone.get(1..)?.split_once(':')?;
        let seconds = hours.parse::<i32>().ok()? * 3600 + minutes.parse::<i32>().ok()? * 60;
        Some(if zone.starts_with('-') { -seconds } else { seconds })
    });
    seconds.and_then(|seconds| Offset::from_seconds(seconds).ok()).unwrap_or(Offset::UTC)
}

fn local_time(session: &Session) -> DateTime {
    offset(session).to_datetime(session.start.time)
}

/// Cuts a time after so many digits of its seconds; without an argument, after the seconds.
fn rounded(time: DateTime, digits: &[Constant]) -> Result<DateTime, String> {
    let digits = u32::try_from(digits.first().map_or(Ok(0), Constant::whole)?).unwrap_or_default().min(6);
    let unit = 10_i32.pow(9 - digits);
    let time = time.with().subsec_nanosecond(time.subsec_nanosecond() / unit * unit).build();
    time.map_err(|error| error.to_string())
}

/// The format of `strftime` for one of MySQL. For writing, numbers without a leading zero need a flag.
fn strtime_format(format: &str, is_writing: bool) -> Result<String, String> {
    let (mut out, mut chars) = (String::new(), format.chars());
    while let Some(c) = chars.next() {
        if c != '%' {
            out.push(c);
            continue;
        }
        let code = chars.next().unwrap_or('%');
        let short = |code: &'static str| if is_writing { format!("%-{code}") } else { format!("%{code}") };
        out += &match code {
            'Y' | 'y' | 'm' | 'd' | 'H' | 'I' | 'p' | 'T' | 'b' | 'a' | 'j' | '%' => format!("%{code}"),
            'f' => if is_writing { "%6f" } else { "%f" }.to_owned(),
            'i' => "%M".to_owned(),
            's' | 'S' => "%S".to_owned(),
            'h' => "%I".to_owned(),
            'M' => "%B".to_owned(),
            'W' => "%A".to_owned(),
            'c' => short("m"),
            'e' => short("d"),
            'k' => short("H"),
            'l' => short("I"),
            _ => return Err(format!("the format %{code} is unknown")),
        };
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::start::Start;

    fn computed(sql: &str) -> String {
        let mut session = Session::new(Start::fixed());
        session.set("SET time_zone = '+02:00'");
        match Constant::read(sql.as_bytes(), &session) {
            Ok(Constant::Null) => "NULL".to_owned(),
            Ok(Constant::Bytes(bytes)) => format!("0x{}", hex(&bytes)),
            Ok(value) => value.text(),
            Err(why) => format!("error: {why}"),
        }
    }

    #[test]
    fn computes_what_people_write_into_rows() {
        for (sql, expected) in [
            ("NOW()", "2026-01-02 05:04:05"),
            ("CURRENT_TIMESTAMP", "2026-01-02 05:04:05"),
            ("current_timestamp(6)", "2026-01-02 05:04:05"),
            ("UTC_TIMESTAMP", "2026-01-02 03:04:05"),
            ("CURDATE()", "2026-01-02"),
            ("CURRENT_DATE", "2026-01-02"),
            ("CURTIME()", "05:04:05"),
            ("UNIX_TIMESTAMP()", "1767323045"),
            ("UNIX_TIMESTAMP('2026-01-02 05:04:05')", "1767323045"),
            ("FROM_UNIXTIME(1767323045)", "2026-01-02 05:04:05"),
            ("NOW() - INTERVAL 3 DAY", "2025-12-30 05:04:05"),
            ("DATE_ADD('2026-01-31', INTERVAL 1 MONTH)", "2026-02-28"),
            ("DATE_SUB(CURDATE(), INTERVAL 1 HOUR)", "2026-01-01 23:00:00"),
            ("STR_TO_DATE('24/12/2026', '%d/%m/%Y')", "2026-12-24"),
            ("STR_TO_DATE('24.12.2026 10:30', '%d.%m.%Y %H:%i')", "2026-12-24 10:30:00"),
            ("DATE_FORMAT(NOW(), '%e.%c.%Y')", "2.1.2026"),
            ("YEAR(NOW())", "2026"),
            ("MD5('secret')", "5ebe2294ecd0e0f08eab7690d2a6ee69"),
            ("SHA1('secret')", "e5e9fa1ba31ecd1ae84f75caaa474f3a663f05f4"),
            ("UPPER(SHA2('', 256))", "E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855"),
            ("UNHEX('4D7953')", "0x4d7953"),
            ("CONCAT('a', 1, 'b')", "a1b"),
            ("CONCAT('a', NULL)", "NULL"),
            ("19.99 * (1 + 2)", "59.97"),
            ("60*60*24", "86400"),
            ("1/0", "NULL"),
            ("-(5)", "-5"),
            ("FLOOR(2.7)", "2"),
            ("ROUND(10/3, 2)", "3.33"),
            ("IF(1, 'yes', 'no')", "yes"),
            ("CAST('2026-01-02' AS DATE)", "2026-01-02"),
            ("JSON_OBJECT('a', 1, 'b', JSON_ARRAY(TRUE, 'x'))", "{\"a\":1,\"b\":[true,\"x\"]}"),
            ("_utf8mb4'x'", "x"),
            ("PASSWORD('x')", "error: the function password is unknown"),
            ("(SELECT MAX(id) FROM t)", "error: it is a query"),
            ("LAST_INSERT_ID()", "error: write the number itself in place of last_insert_id()"),
            ("@id", "error: write the value itself in place of @id"),
            ("REPEAT('x', 1000000000)", "error: the text is too long"),
        ] {
            assert_eq!(computed(sql), expected, "{sql}");
        }
        let uuid = computed("UUID()");
        assert!(uuid.len() == 36 && computed("UUID_TO_BIN(UUID())").len() == 34, "{uuid}");
        assert!(computed("RAND()").starts_with("0."));
    }
}
