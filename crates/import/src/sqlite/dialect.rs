//! [`Sqlite`]: how SQLite's expressions differ from those of PostgreSQL.

use base::unicode;
use sqlparser::ast::{DataType, Expr};
use sqlparser::dialect::{Dialect as Parsed, SQLiteDialect};

use super::declared::Declared;
use crate::dump::Dialect;
use crate::dump::expr::{Call, Sql, Translator};
use crate::dump::names::fold_column;
use crate::schema::{Type, literal};

/// The dialect of SQLite's expressions.
pub struct Sqlite;

/// The present time. SQLite's times are in UTC.
const NOW: &str = "(now() AT TIME ZONE 'UTC')";

impl Dialect for Sqlite {
    fn parser(&self) -> &dyn Parsed {
        &SQLiteDialect {}
    }

    fn column_type(&self, ty: &DataType) -> (Type, Option<String>) {
        let ty = match Declared::read(&ty.to_string()) {
            Declared::Integer => Type::BigInt,
            declared => declared.empty_type(),
        };
        (ty, None)
    }

    fn expression(&self, expression: &Expr, translator: &Translator<'_>) -> Result<Option<Sql>, String> {
        match expression {
            // SQLite reads a name in double quotes as a string if there is no such column.
            Expr::Identifier(name) if name.quote_style == Some('"') => {
                let folded = fold_column(&name.value);
                let mut columns = translator.tables.iter().flat_map(|(_, table)| &table.columns);
                let is_column = columns.any(|column| column.name == folded);
                Ok((!is_column).then(|| Sql::string(&name.value)))
            }
            // SQLite cuts the fraction, PostgreSQL rounds.
            Expr::Cast { expr, data_type, .. } => {
                let (ty, _) = self.column_type(data_type);
                let value = translator.expression(expr)?;
                let is_cut = matches!(ty, Type::SmallInt | Type::Integer | Type::BigInt)
                    && matches!(value.ty, Some(Type::Numeric(_) | Type::Real | Type::Double));
                if is_cut {
                    return Ok(Some(Sql::atom(format!("CAST(trunc({}) AS {ty})", value.text), Some(ty))));
                }
                translator.cast(&value, data_type).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn function(&self, call: &Call) -> Result<Option<Sql>, String> {
        let text = |text: String| Ok(Some(Sql::atom(text, Some(Type::Text))));
        let whole = |text: String| Ok(Some(Sql::atom(text, Some(Type::BigInt))));
        let args = &call.args[..];
        match (&call.name[..], args) {
            ("ifnull", [first, _]) => Ok(Some(Sql::atom(call.with("coalesce", args), first.ty.clone()))),
            ("iif" | "if", [condition, yes, no]) => {
                let case = format!(
                    "CASE WHEN {} THEN {} ELSE {} END",
                    condition.condition().text,
                    yes.text,
                    no.text
                );
                Ok(Some(Sql::atom(case, yes.ty.clone())))
            }
            ("min" | "max", [first, _, ..]) => {
                // With a NULL among them, the result is NULL.
                let known: Vec<String> =
                    args.iter().map(|arg| format!("{} IS NOT NULL", arg.part())).collect();
                let function = call.with(if call.name == "min" { "least" } else { "greatest" }, args);
                let case = format!("CASE WHEN {} THEN {function} END", known.join(" AND "));
                Ok(Some(Sql::atom(case, first.ty.clone())))
            }
            ("length", [value]) if value.ty == Some(Type::Bytea) => whole(format!("length({})", value.text)),
            ("length", [value]) => whole(format!("length({})", value.as_text())),
            ("substr" | "substring", [value, from, rest @ ..]) => {
                let is_plain = |sql: &Sql, least: i64| {
                    sql.literal.as_ref().and_then(|text| text.parse().ok()).is_some_and(|n: i64| n >= least)
                };
                if !is_plain(from, 1) || !rest.iter().all(|length| is_plain(length, 0)) {
                    return Err("substr that counts from the end".to_owned());
                }
                let length = rest.first().map(|length| format!(", {}", length.text)).unwrap_or_default();
                text(format!("substr({}, {}{length})", value.as_text(), from.text))
            }
            ("instr", [value, part]) => whole(format!("strpos({}, {})", value.as_text(), part.as_text())),
            ("unicode", [value]) => whole(format!("ascii({})", value.as_text())),
            ("char", [_, ..]) => {
                let parts: Vec<String> = args.iter().map(|code| format!("chr({})", code.text)).collect();
                text(format!("({})", parts.join(" || ")))
            }
            ("hex", [value]) => {
                let bytes = match value.ty {
                    Some(Type::Bytea) => value.text.clone(),
                    _ => format!("convert_to({}, 'UTF8')", value.as_text()),
                };
                text(format!("upper(encode({bytes}, 'hex'))"))
            }
            // The usual default of a column with random keys: lower(hex(randomblob(16))).
            ("randomblob", [length]) if length.text == "16" => {
                let bytes = "decode(replace(gen_random_uuid()::text, '-', ''), 'hex')";
                Ok(Some(Sql::atom(bytes, Some(Type::Bytea))))
            }
            ("round", [value, rest @ ..]) => {
                let digits = rest.first().map_or("0", |digits| &digits.text);
                let rounded = format!("round({}::numeric, {digits})", value.part());
                Ok(Some(Sql::atom(rounded, Some(Type::Numeric(None)))))
            }
            ("total", [_]) => {
                let sum = format!("coalesce({}, 0)::double precision", call.with("sum", args));
                Ok(Some(Sql::atom(sum, Some(Type::Double))))
            }
            ("group_concat" | "string_agg", [value, rest @ ..]) => {
                let separator = rest.first().cloned().unwrap_or_else(|| Sql::string(","));
                let args = [Sql::atom(value.as_text(), Some(Type::Text)), separator];
                text(call.with("string_agg", &args))
            }
            ("current_timestamp", []) => moment_text("datetime", NOW).map(Some),
            ("current_date", []) => moment_text("date", NOW).map(Some),
            ("current_time", []) => moment_text("time", NOW).map(Some),
            ("date" | "time" | "datetime" | "julianday" | "unixepoch", args) => {
                moment_text(&call.name, &moment(args)?).map(Some)
            }
            ("strftime", [format, args @ ..]) => {
                let Some(format) = &format.literal else {
                    return Err("strftime with a variable format".to_owned());
                };
                let moment = moment(args)?;
                match &format[..] {
                    "%s" => moment_text("unixepoch", &moment).map(Some),
                    "%J" => moment_text("julianday", &moment).map(Some),
                    _ => text(format!("to_char({moment}, {})", literal(&pattern(format)?))),
                }
            }
            _ => Ok(None),
        }
    }
}

/// The result of a function for dates and times.
fn moment_text(function: &str, moment: &str) -> Result<Sql, String> {
    let (text, ty) = match function {
        "date" => (format!("{moment}::date"), Type::Date),
        "time" => (format!("date_trunc('second', {moment})::time"), Type::Time),
        "datetime" => (format!("date_trunc('second', {moment})"), Type::Timestamp),
        "unixepoch" => (format!("floor(extract(epoch FROM {moment}))::bigint"), Type::BigInt),
        "julianday" => {
            (format!("(extract(epoch FROM {moment}) / 86400.0 + 2440587.5)::double precision"), Type::Double)
        }
        _ => return Err(format!("the function {function}")),
    };
    Ok(Sql::atom(text, Some(ty)))
}

/// The timestamp, without an offset, that a time value and its modifiers mean.
fn moment(args: &[Sql]) -> Result<String, String> {
    let Some((value, modifiers)) = args.split_first() else { return Ok(NOW.to_owned()) };
    let modifiers: Option<Vec<String>> = modifiers
        .iter()
        .map(|modifier| modifier.literal.as_ref().map(|text| text.to_ascii_lowercase()))
        .collect();
    let modifiers = modifiers.ok_or("a date function with a variable modifier")?;
    let is_now = value.literal.as_ref().is_some_and(|text| text.eq_ignore_ascii_case("now"));
    let (mut moment, modifiers) = match (&value.ty, &modifiers[..]) {
        _ if is_now && modifiers.first().is_some_and(|first| first == "localtime") => {
            ("LOCALTIMESTAMP".to_owned(), &modifiers[1..])
        }
        (_, modifiers) if is_now => (NOW.to_owned(), modifiers),
        (Some(Type::Integer | Type::BigInt | Type::Numeric(_) | Type::Double), [first, rest @ ..])
            if first == "unixepoch" =>
        {
            (format!("(to_timestamp({}) AT TIME ZONE 'UTC')", value.text), rest)
        }
        (Some(Type::TimestampTz), modifiers) => (format!("({} AT TIME ZONE 'UTC')", value.part()), modifiers),
        (Some(Type::Timestamp), modifiers) => (value.part(), modifiers),
        (Some(Type::Date | Type::Text | Type::Varchar(_)) | None, modifiers) => {
            (format!("{}::timestamp", value.part()), modifiers)
        }
        _ => return Err(format!("a date function of {}", value.text)),
    };
    for modifier in modifiers {
        let words: Vec<&str> = modifier.split_whitespace().collect();
        moment = match &words[..] {
            ["start", "of", unit @ ("day" | "month" | "year")] => format!("date_trunc('{unit}', {moment})"),
            // Months are added in another way: 31 January and one month is 3 March.
            [number, unit]
                if number.parse::<i64>().is_ok()
                    && ["day", "hour", "minute", "second"].contains(&unit.trim_end_matches('s')) =>
            {
                format!("({moment} + interval '{number} {unit}')")
            }
            _ => return Err(format!("the date modifier '{modifier}'")),
        };
    }
    Ok(moment)
}

/// The pattern of `to_char` for a format of `strftime`.
fn pattern(format: &str) -> Result<String, String> {
    let mut pattern = String::new();
    let mut rest = format;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        if c != '%' {
            // Letters would be read as a part of the pattern.
            match c {
                '"' | '\\' => return Err(format!("the format '{format}'")),
                c if unicode::is_alphabetic(c) => pattern.extend(['"', c, '"']),
                c => pattern.push(c),
            }
            continue;
        }
        let Some(code) = rest.chars().next() else { return Err(format!("the format '{format}'")) };
        rest = &rest[code.len_utf8()..];
        pattern.push_str(match code {
            'Y' => "YYYY",
            'm' => "MM",
            'd' => "DD",
            'H' => "HH24",
            'M' => "MI",
            'S' => "SS",
            'f' => "SS.MS",
            'j' => "DDD",
            'F' => "YYYY-MM-DD",
            'T' => "HH24:MI:SS",
            'R' => "HH24:MI",
            '%' => "%",
            _ => return Err(format!("the format '{format}'")),
        });
    }
    Ok(pattern)
}

#[cfg(test)]
mod tests {
    use sqlparser::ast::ObjectName;

    use super::*;
    use crate::dump::expr::Relations;
    use crate::schema::{Column, Name, Table};
    use crate::sqlite::definition;

    struct NoTables;

    impl Relations for NoTables {
        fn find(&self, name: &ObjectName) -> (Name, Option<&Table>) {
            (Name::plain(name.to_string()), None)
        }
    }

    #[test]
    fn translates_expressions() {
        let columns =
            [("name", Type::Text), ("active", Type::Boolean), ("at", Type::Timestamp), ("x", Type::Double)];
        let columns = columns.map(|(name, ty)| Column::new(name, ty));
        let table = Table::new(Name::plain("t"), 0, columns.to_vec());
        let translator =
            Translator { dialect: &Sqlite, relations: &NoTables, tables: vec![("t".to_owned(), &table)] };
        for (sql, expected) in [
            ("\"NAME\" = \"abc\"", Ok("\"name\" = 'abc'")),
            ("active IN (0, 1)", Ok("\"active\" IN (false, true)")),
            ("CAST(x AS INTEGER)", Ok("CAST(trunc(\"x\") AS bigint)")),
            ("max(x, 1)", Ok("CASE WHEN \"x\" IS NOT NULL AND 1 IS NOT NULL THEN greatest(\"x\", 1) END")),
            ("datetime('now')", Ok("date_trunc('second', (now() AT TIME ZONE 'UTC'))")),
            ("date(at, '-7 days')", Ok("(\"at\" + interval '-7 days')::date")),
            ("strftime('%Y-%mT', at)", Ok("to_char(\"at\", 'YYYY-MM\"T\"')")),
            ("date(at, '+1 month')", Err("the date modifier '+1 month'")),
            ("substr(name, -3)", Err("substr that counts from the end")),
            ("typeof(name) = 'text'", Err("the function typeof")),
            ("name GLOB 'a*'", Err("the operator GLOB")),
        ] {
            let expression = definition::expression(sql).unwrap();
            let found = translator.expression(&expression).map(|sql| sql.text);
            assert_eq!(found.as_ref().map(|text| &text[..]).map_err(|why| &why[..]), expected, "{sql}");
        }
    }
}
