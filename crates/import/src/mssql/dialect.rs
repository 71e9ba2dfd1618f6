//! [`Mssql`]: the types and functions of SQL Server.

use std::collections::BTreeMap;

use sqlparser::ast::{BinaryOperator, CastKind, DataType, Expr};
use sqlparser::dialect::{Dialect as Parsed, MsSqlDialect};

use crate::dump::Dialect;
use crate::dump::expr::{Call, Sql, Translator, arithmetic};
use crate::schema::Type;

/// The dialect of SQL Server: its types and functions.
#[derive(Debug, Default)]
pub struct Mssql {
    /// Types that the script defines, by their names in lower case.
    pub types: BTreeMap<String, DataType>,
}

/// Stands for the type of a computed column, which a script does not say.
pub const COMPUTED: &str = "computed";

/// The name of a type in lower case, without its schema and brackets, and its arguments.
pub fn type_parts(ty: &DataType) -> (String, Vec<String>) {
    let text = ty.to_string().to_ascii_lowercase();
    let (name, arguments) = text.split_once('(').unwrap_or((&text, ""));
    let name = name.rsplit('.').next().unwrap_or(name).trim().trim_matches(['[', ']', '"']);
    let arguments = arguments.trim_end_matches(')').split(',').map(|argument| argument.trim().to_owned());
    (name.to_owned(), arguments.filter(|argument| !argument.is_empty()).collect())
}

/// Whether the server fills columns of this type itself.
pub fn is_row_version(ty: &DataType) -> bool {
    let (name, _) = type_parts(ty);
    matches!(&name[..], "rowversion" | "timestamp")
}

impl Dialect for Mssql {
    fn parser(&self) -> &dyn Parsed {
        &MsSqlDialect {}
    }

    fn column_type(&self, ty: &DataType) -> (Type, Option<String>) {
        let (name, arguments) = type_parts(ty);
        let number = |at: usize| arguments.get(at).and_then(|argument| argument.parse::<u32>().ok());
        let is_max = arguments.first().is_some_and(|argument| argument == "max");
        let plain = |ty| (ty, None);
        match &name[..] {
            "bit" => plain(Type::Boolean),
            "tinyint" | "smallint" => plain(Type::SmallInt),
            "int" | "integer" => plain(Type::Integer),
            "bigint" => plain(Type::BigInt),
            "decimal" | "numeric" | "dec" => {
                plain(Type::Numeric(Some((number(0).unwrap_or(18), number(1).unwrap_or(0)))))
            }
            "money" => plain(Type::Numeric(Some((19, 4)))),
            "smallmoney" => plain(Type::Numeric(Some((10, 4)))),
            "real" => plain(Type::Real),
            "float" if number(0).is_some_and(|bits| bits <= 24) => plain(Type::Real),
            "float" | "double precision" => plain(Type::Double),
            "date" => plain(Type::Date),
            "time" => plain(Type::Time),
            "datetime" | "smalldatetime" | "datetime2" => plain(Type::Timestamp),
            "datetimeoffset" => plain(Type::TimestampTz),
            "char" | "nchar" => plain(Type::Char(number(0).unwrap_or(1))),
            "varchar" | "nvarchar" | "character varying" if !is_max => {
                plain(Type::Varchar(number(0).unwrap_or(1)))
            }
            "varchar" | "nvarchar" | "text" | "ntext" => plain(Type::Text),
            "sysname" => plain(Type::Varchar(128)),
            "binary" | "varbinary" | "image" => plain(Type::Bytea),
            "uniqueidentifier" => plain(Type::Uuid),
            "rowversion" | "timestamp" => (
                Type::Bytea,
                Some("the server does not fill it any more: its type was rowversion".to_owned()),
            ),
            // The type of a computed column is found later.
            COMPUTED => plain(Type::Text),
            "xml" => (Type::Text, Some("the type xml is text now".to_owned())),
            "sql_variant" => (Type::Text, Some("the type sql_variant is text now".to_owned())),
            "hierarchyid" | "geography" | "geometry" => {
                (Type::Bytea, Some(format!("the type {name} is bytea now, with the bytes of SQL Server")))
            }
            _ => match self.types.get(&name) {
                Some(ty) => self.column_type(ty),
                None => (Type::Text, Some(format!("the type {name} is unknown, and is text now"))),
            },
        }
    }

    fn expression(&self, expression: &Expr, translator: &Translator<'_>) -> Result<Option<Sql>, String> {
        match expression {
            Expr::BinaryOp { left, op: BinaryOperator::Plus, right } => {
                let (left, right) = (translator.expression(left)?, translator.expression(right)?);
                let is_text = |sql: &Sql| match sql.ty {
                    Some(Type::Text | Type::Varchar(_) | Type::Char(_)) => true,
                    None => sql.literal.is_some(),
                    _ => false,
                };
                let is_number = |sql: &Sql| {
                    sql.is_integer() || matches!(sql.ty, Some(Type::Numeric(_) | Type::Real | Type::Double))
                };
                if is_number(&left) || is_number(&right) || !(is_text(&left) || is_text(&right)) {
                    return Ok(Some(arithmetic(&left, &BinaryOperator::Plus, &right)));
                }
                // PostgreSQL removes the spaces at the end of a char(n).
                let text = |sql: &Sql| match sql.ty {
                    Some(Type::Char(length)) => format!("rpad({}, {length})", sql.as_text()),
                    _ => sql.as_text(),
                };
                let text = format!("{} || {}", text(&left), text(&right));
                Ok(Some(Sql::compound(text, Some(Type::Text))))
            }
            Expr::Convert { styles, .. } if !styles.is_empty() => Err("CONVERT with a style".to_owned()),
            // They give NULL where a cast fails.
            Expr::Cast { kind: CastKind::TryCast, .. } => Err("TRY_CAST".to_owned()),
            Expr::Convert { is_try: true, .. } => Err("TRY_CONVERT".to_owned()),
            _ => Ok(None),
        }
    }

    fn function(&self, call: &Call) -> Result<Option<Sql>, String> {
        let args = &call.args[..];
        let atom = |text: String, ty| Ok(Some(Sql::atom(text, Some(ty))));
        let fixed = |text: &str, ty| atom(text.to_owned(), ty);
        let number = |field: &str, value: &Sql| format!("extract({field} FROM {})::integer", value.text);
        match (&call.name[..], args) {
            ("getdate" | "sysdatetime" | "current_timestamp", []) => fixed("LOCALTIMESTAMP", Type::Timestamp),
            ("getutcdate" | "sysutcdatetime", []) => fixed("(now() AT TIME ZONE 'UTC')", Type::Timestamp),
            ("sysdatetimeoffset", []) => fixed("now()", Type::TimestampTz),
            ("newid" | "newsequentialid", []) => fixed("gen_random_uuid()", Type::Uuid),
            (
                "suser_sname" | "suser_name" | "user_name" | "original_login" | "system_user"
                | "current_user",
                [],
            ) => fixed("current_user::text", Type::Text),
            ("isnull", [first, _]) => Ok(Some(Sql::atom(call.with("coalesce", args), first.ty.clone()))),
            ("iif", [condition, yes, no]) => {
                let condition = condition.condition().text;
                let case = format!("CASE WHEN {condition} THEN {} ELSE {} END", yes.text, no.text);
                Ok(Some(Sql::atom(case, yes.ty.clone())))
            }
            // Spaces at the end do not count.
            ("len", [value]) => atom(format!("length(rtrim({}))", value.as_text()), Type::Integer),
            ("charindex", [part, text]) => {
                // The usual collations ignore case.
                atom(format!("strpos(lower({}), lower({}))", text.as_text(), part.as_text()), Type::Integer)
            }
            ("left" | "right", [text, length]) => {
                atom(format!("{}({}, {})", call.name, text.as_text(), length.text), Type::Text)
            }
            ("substring", [text, from, length]) => {
                let is_plain = from
                    .literal
                    .as_ref()
                    .and_then(|from| from.parse().ok())
                    .is_some_and(|from: i64| from > 0);
                if !is_plain {
                    return Err("SUBSTRING with a variable beginning".to_owned());
                }
                atom(format!("substr({}, {}, {})", text.as_text(), from.text, length.text), Type::Text)
            }
            ("concat", [_, ..]) => atom(call.with("concat", args), Type::Text),
            ("replicate", [text, count]) => {
                atom(format!("repeat({}, {})", text.as_text(), count.text), Type::Text)
            }
            ("reverse", [text]) => atom(format!("reverse({})", text.as_text()), Type::Text),
            ("nchar", [code]) => atom(format!("chr({})", code.text), Type::Text),
            ("unicode", [text]) => atom(format!("ascii({})", text.as_text()), Type::Integer),
            ("year" | "month" | "day", [value]) => atom(number(&call.name, value), Type::Integer),
            ("datepart", [unit, value]) => atom(number(date_unit(unit)?, value), Type::Integer),
            ("dateadd", [unit, count, value]) => {
                let sum = format!("{} + {} * interval '1 {}'", value.part(), count.part(), date_unit(unit)?);
                match value.ty {
                    Some(Type::Date) => atom(format!("({sum})::date"), Type::Date),
                    _ => Ok(Some(Sql::compound(sum, value.ty.clone()))),
                }
            }
            ("datediff", [unit, from, to]) => {
                let months =
                    |value: &Sql| format!("{} * 12 + {}", number("year", value), number("month", value));
                let difference = match date_unit(unit)? {
                    "day" => format!("{}::date - {}::date", to.part(), from.part()),
                    "month" => format!("({}) - ({})", months(to), months(from)),
                    "year" => format!("{} - {}", number("year", to), number("year", from)),
                    unit => return Err(format!("DATEDIFF in units of {unit}")),
                };
                Ok(Some(Sql::compound(difference, Some(Type::Integer))))
            }
            // The average of integers is one.
            ("avg", [value]) if value.is_integer() => {
                atom(format!("trunc({})::bigint", call.with("avg", args)), Type::BigInt)
            }
            ("count_big", _) => atom(call.with("count", args), Type::BigInt),
            ("stdev", [_]) => atom(call.with("stddev_samp", args), Type::Double),
            ("var", [_]) => atom(call.with("var_samp", args), Type::Double),
            ("string_agg", [value, separator]) => {
                let args = [Sql::atom(value.as_text(), Some(Type::Text)), separator.clone()];
                atom(call.with("string_agg", &args), Type::Text)
            }
            ("round", [_, _, _]) => Err("ROUND that cuts".to_owned()),
            _ => Ok(None),
        }
    }
}

/// The unit of a date function, which the parser reads as a column.
fn date_unit(unit: &Sql) -> Result<&'static str, String> {
    Ok(match unit.text.trim_matches('"') {
        "year" | "yy" | "yyyy" => "year",
        "month" | "mm" | "m" => "month",
        "day" | "dd" | "d" => "day",
        "hour" | "hh" => "hour",
        "minute" | "mi" | "n" => "minute",
        "second" | "ss" | "s" => "second",
        other => return Err(format!("a date function in units of {other}")),
    })
}
