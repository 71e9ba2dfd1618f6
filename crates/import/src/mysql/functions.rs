//! Translates functions and operators of MySQL whose result differs in PostgreSQL.

use base::unicode;
use sqlparser::ast::BinaryOperator;

use crate::dump::expr::{Call, Sql, common_type, unify};
use crate::schema::{Type, literal};

/// Translates an operator with these operands.
pub fn operator(op: &BinaryOperator, left: &Sql, right: &Sql) -> Sql {
    use BinaryOperator as Op;
    // A division by zero gives NULL.
    let divisor = match right.literal.as_deref() {
        Some(number) if number.trim_matches(['0', '.', '-']).is_empty() => "NULL".to_owned(),
        Some(_) => right.part(),
        None => format!("nullif({}, 0)", right.text),
    };
    let (left_part, right_part) = (left.part(), right.part());
    match op {
        // 1 / 2 is 0.5.
        Op::Divide if left.is_integer() || left.ty.is_none() => {
            Sql::compound(format!("{left_part} * 1.0 / {divisor}"), Some(Type::Numeric(None)))
        }
        Op::Divide => Sql::compound(format!("{left_part} / {divisor}"), left.ty.clone()),
        Op::MyIntegerDivide => {
            Sql::atom(format!("CAST(trunc({left_part} * 1.0 / {divisor}) AS bigint)"), Some(Type::BigInt))
        }
        Op::Modulo => Sql::compound(format!("{left_part} % {divisor}"), left.ty.clone()),
        Op::Spaceship => {
            Sql::compound(format!("{left_part} IS NOT DISTINCT FROM {right_part}"), Some(Type::Boolean))
        }
        _ => Sql::compound(format!("{left_part} {op} {right_part}"), Some(Type::BigInt)),
    }
}

/// Translates a function. `None` if it means the same.
///
/// # Errors
/// If there is no equivalent.
pub fn translate(call: &Call) -> Result<Option<Sql>, String> {
    let unknown = || Err(format!("this use of the function {}", call.name));
    let text = |text: String| Ok(Some(Sql::atom(text, Some(Type::Text))));
    let integer = |text: String| Ok(Some(Sql::atom(text, Some(Type::Integer))));
    let extract = |field: &str, of: &Sql| format!("CAST(extract({field} FROM {}) AS integer)", of.text);
    match (&call.name[..], &call.args[..]) {
        ("ifnull", args @ [_, _]) => {
            let args = unify(args.to_vec());
            Ok(Some(Sql::atom(format!("coalesce({}, {})", args[0].text, args[1].text), common_type(&args))))
        }
        ("if", [condition, results @ ..]) if results.len() == 2 => {
            let results = unify(results.to_vec());
            let (condition, yes, no) = (condition.condition().text, &results[0].text, &results[1].text);
            let text = format!("CASE WHEN {condition} THEN {yes} ELSE {no} END");
            Ok(Some(Sql::atom(text, common_type(&results))))
        }
        ("isnull", [value]) => {
            Ok(Some(Sql::compound(format!("{} IS NULL", value.part()), Some(Type::Boolean))))
        }
        // NULL if one argument is NULL, as with the operator.
        ("concat", args @ [_, ..]) => {
            let parts: Vec<String> = args.iter().map(|arg| arg.as_number().as_text()).collect();
            match &parts[..] {
                [part] => text(part.clone()),
                _ => Ok(Some(Sql::compound(parts.join(" || "), Some(Type::Text)))),
            }
        }
        ("concat_ws", args @ [_, _, ..]) => {
            let parts: Vec<String> = args.iter().map(|arg| arg.as_number().as_text()).collect();
            text(format!("concat_ws({})", parts.join(", ")))
        }
        ("lcase", [value]) => text(format!("lower({})", value.as_text())),
        ("ucase", [value]) => text(format!("upper({})", value.as_text())),
        ("char_length" | "character_length", [value]) => integer(format!("char_length({})", value.as_text())),
        ("length" | "octet_length", [value]) if value.ty == Some(Type::Bytea) => {
            integer(format!("octet_length({})", value.text))
        }
        ("length" | "octet_length", [value]) => integer(format!("octet_length({})", value.as_text())),
        ("left" | "right", [value, length]) => {
            text(format!("{}({}, {})", call.name, value.as_text(), count(length)))
        }
        ("substr" | "substring" | "mid", [value, from, length @ ..]) => {
            let begin = from.literal.as_ref().and_then(|from| from.parse::<i64>().ok());
            match (begin, length) {
                (Some(1..), []) => text(format!("substr({}, {})", value.as_text(), from.text)),
                (Some(1..), [length]) => {
                    text(format!("substr({}, {}, {})", value.as_text(), from.text, count(length)))
                }
                (Some(i64::MIN..=-1), []) => {
                    let count = from.text.trim_start_matches('-');
                    // A place before the beginning gives the empty text.
                    let value = value.as_text();
                    text(format!(
                        "CASE WHEN length({value}) < {count} THEN '' ELSE right({value}, {count}) END"
                    ))
                }
                _ => unknown(),
            }
        }
        ("locate", [part, value]) | ("instr", [value, part]) => {
            integer(format!("strpos(lower({}), lower({}))", value.as_text(), part.as_text()))
        }
        ("lpad" | "rpad", [value, length, fill]) if length.literal.is_some() && fill.literal.is_some() => {
            text(format!("{}({}, {}, {})", call.name, value.as_text(), length.text, fill.text))
        }
        ("reverse" | "md5", [value]) => text(format!("{}({})", call.name, value.as_text())),
        ("group_concat", [value]) => {
            let separator = literal(call.separator.as_deref().unwrap_or(","));
            let distinct = if call.distinct { "DISTINCT " } else { "" };
            text(format!("string_agg({distinct}{}, {separator}{})", value.as_text(), call.order_by))
        }
        ("group_concat", _) => unknown(),
        ("count", [_, _, ..]) => unknown(),
        ("greatest" | "least", args @ [_, _, ..]) => {
            let list = |separator: &str, suffix: &str| {
                args.iter().map(|arg| format!("{}{suffix}", arg.part())).collect::<Vec<_>>().join(separator)
            };
            let (nulls, values) = (list(" OR ", " IS NULL"), list(", ", ""));
            let sql = format!("CASE WHEN {nulls} THEN NULL ELSE {}({values}) END", call.name);
            Ok(Some(Sql::atom(sql, args[0].ty.clone())))
        }
        ("round" | "truncate", [value, places]) => {
            let name = if call.name == "round" { "round" } else { "trunc" };
            let sql = format!("{name}(CAST({} AS numeric), {})", value.as_number().text, places.text);
            Ok(Some(Sql::atom(sql, Some(Type::Numeric(None)))))
        }
        ("pow", [base, exponent]) => {
            Ok(Some(Sql::atom(format!("power({}, {})", base.text, exponent.text), Some(Type::Double))))
        }
        ("mod", [left, right]) => Ok(Some(operator(&BinaryOperator::Modulo, left, right))),
        ("rand", []) => Ok(Some(Sql::atom("random()", Some(Type::Double)))),
        ("uuid", []) => Ok(Some(Sql::atom("gen_random_uuid()", Some(Type::Uuid)))),
        ("std" | "stddev", [value]) => {
            Ok(Some(Sql::atom(format!("stddev_pop({})", value.text), Some(Type::Numeric(None)))))
        }
        ("last_day", [value]) => {
            let text =
                format!("CAST(date_trunc('month', {}) + interval '1 month - 1 day' AS date)", value.text);
            Ok(Some(Sql::atom(text, Some(Type::Date))))
        }
        ("json_valid", [value]) if value.ty == Some(Type::Jsonb) => {
            Ok(Some(Sql::compound(format!("{} IS NOT NULL", value.part()), Some(Type::Boolean))))
        }
        (name, _) if name.starts_with("json_") => json(call),
        _ => date(call, extract),
    }
}

/// A number of characters. A negative one is 0.
fn count(length: &Sql) -> String {
    match &length.literal {
        Some(length) if length.starts_with('-') => "0".to_owned(),
        Some(_) => length.text.clone(),
        None => format!("greatest({}, 0)", length.text),
    }
}

/// Functions of JSON values.
fn json(call: &Call) -> Result<Option<Sql>, String> {
    let is_json = |value: &Sql| value.ty == Some(Type::Jsonb);
    let list = || call.args.iter().map(|arg| &arg.text[..]).collect::<Vec<_>>().join(", ");
    let json = |text: String| Ok(Some(Sql::compound(text, Some(Type::Jsonb))));
    match (&call.name[..], &call.args[..]) {
        ("json_object", []) => json("'{}'::jsonb".to_owned()),
        ("json_array", []) => json("'[]'::jsonb".to_owned()),
        ("json_object", _) => json(format!("jsonb_build_object({})", list())),
        ("json_array", _) => json(format!("jsonb_build_array({})", list())),
        ("json_extract", [value, path]) if is_json(value) => {
            match path.literal.as_deref().and_then(json_path) {
                Some(path) => json(format!("{} #> {}", value.part(), literal(&path))),
                None => Err("this JSON path".to_owned()),
            }
        }
        // The text of a JSON null is "null" there.
        ("json_unquote", [value]) if is_json(value) => {
            let value = value.part();
            Ok(Some(Sql::atom(format!("coalesce({value} #>> '{{}}', {value}::text)"), Some(Type::Text))))
        }
        _ => Ok(None),
    }
}

/// The path `{a,b,1}` for `$.a.b[1]`.
fn json_path(path: &str) -> Option<String> {
    let mut rest = path.strip_prefix('$')?;
    let mut steps = Vec::new();
    while let Some(first) = rest.chars().next() {
        let (step, after) = match first {
            '.' if rest.starts_with(".\"") => rest[2..].split_once('"')?,
            '.' => rest[1..].split_at(rest[1..].find(['.', '[']).unwrap_or(rest.len() - 1)),
            '[' => rest[1..].split_once(']').filter(|(index, _)| index.parse::<u32>().is_ok())?,
            _ => return None,
        };
        if step.is_empty() || step.contains(['"', '\\', '*', '{', '}']) {
            return None;
        }
        steps.push(format!("\"{step}\""));
        rest = after;
    }
    Some(format!("{{{}}}", steps.join(",")))
}

/// Functions of dates and times.
fn date(call: &Call, extract: impl Fn(&str, &Sql) -> String) -> Result<Option<Sql>, String> {
    let integer = |text: String| Ok(Some(Sql::atom(text, Some(Type::Integer))));
    match (&call.name[..], &call.args[..]) {
        ("now" | "current_timestamp" | "localtimestamp" | "localtime" | "sysdate", [] | [_]) => {
            Ok(Some(Sql::atom("CURRENT_TIMESTAMP", Some(Type::TimestampTz))))
        }
        ("curdate", []) => Ok(Some(Sql::atom("CURRENT_DATE", Some(Type::Date)))),
        ("curtime" | "current_time", [] | [_]) => Ok(Some(Sql::atom("LOCALTIME", Some(Type::Time)))),
        ("utc_timestamp", [] | [_]) => {
            Ok(Some(Sql::atom("(CURRENT_TIMESTAMP AT TIME ZONE 'UTC')", Some(Type::Timestamp))))
        }
        ("date", [value]) => Ok(Some(Sql::atom(format!("CAST({} AS date)", value.text), Some(Type::Date)))),
        ("year" | "month" | "day" | "hour" | "minute" | "quarter", [value]) => {
            integer(extract(&call.name, value))
        }
        ("dayofmonth", [value]) => integer(extract("day", value)),
        ("dayofyear", [value]) => integer(extract("doy", value)),
        ("second", [value]) => {
            integer(format!("CAST(floor(extract(second FROM {})) AS integer)", value.text))
        }
        // Sunday is 1.
        ("dayofweek", [value]) => {
            Ok(Some(Sql::compound(format!("{} + 1", extract("dow", value)), Some(Type::Integer))))
        }
        // Monday is 0.
        ("weekday", [value]) => {
            Ok(Some(Sql::compound(format!("{} - 1", extract("isodow", value)), Some(Type::Integer))))
        }
        ("monthname", [value]) => {
            Ok(Some(Sql::atom(format!("to_char({}, 'FMMonth')", value.text), Some(Type::Text))))
        }
        ("dayname", [value]) => {
            Ok(Some(Sql::atom(format!("to_char({}, 'FMDay')", value.text), Some(Type::Text))))
        }
        // 366 is the first day of the year 1.
        ("to_days", [value]) => {
            let text = format!("CAST({} AS date) - DATE '0001-01-01' + 366", value.text);
            Ok(Some(Sql::compound(text, Some(Type::Integer))))
        }
        ("datediff", [left, right]) => {
            let text = format!("CAST({} AS date) - CAST({} AS date)", left.text, right.text);
            Ok(Some(Sql::compound(text, Some(Type::Integer))))
        }
        ("date_format", [value, format]) => {
            let Some(format) = format.literal.as_deref().and_then(date_format) else {
                return Err("this format of date_format".to_owned());
            };
            let text = format!("to_char({}, {})", value.text, literal(&format));
            Ok(Some(Sql::atom(text, Some(Type::Text))))
        }
        ("from_unixtime", [value]) => {
            Ok(Some(Sql::atom(format!("to_timestamp({})", value.text), Some(Type::TimestampTz))))
        }
        ("unix_timestamp", [value]) if value.ty == Some(Type::TimestampTz) => Ok(Some(Sql::atom(
            format!("CAST(floor(extract(epoch FROM {})) AS bigint)", value.text),
            Some(Type::BigInt),
        ))),
        ("unix_timestamp", []) => {
            let text = "CAST(floor(extract(epoch FROM CURRENT_TIMESTAMP)) AS bigint)";
            Ok(Some(Sql::atom(text, Some(Type::BigInt))))
        }
        _ => Ok(None),
    }
}

/// The format of `to_char` for one of `date_format`.
fn date_format(format: &str) -> Option<String> {
    let mut out = String::new();
    let mut chars = format.chars();
    let mut plain = String::new();
    loop {
        let c = chars.next();
        let pattern = match c {
            Some('%') => match chars.next()? {
                'Y' => "YYYY",
                'y' => "YY",
                'm' => "MM",
                'c' => "FMMM",
                'd' => "DD",
                'e' => "FMDD",
                'H' => "HH24",
                'k' => "FMHH24",
                'h' | 'I' => "HH12",
                'l' => "FMHH12",
                'i' => "MI",
                's' | 'S' => "SS",
                'f' => "US",
                'p' => "AM",
                'M' => "FMMonth",
                'b' => "Mon",
                'W' => "FMDay",
                'a' => "Dy",
                'j' => "DDD",
                'T' => "HH24:MI:SS",
                'r' => "HH12:MI:SS AM",
                '%' => {
                    plain.push('%');
                    continue;
                }
                _ => return None,
            },
            Some('"' | '\\') => return None,
            Some(c) => {
                plain.push(c);
                continue;
            }
            None => "",
        };
        if plain.contains(|c: char| unicode::is_alphanumeric(c)) {
            out += &format!("\"{plain}\"");
        } else {
            out += &plain;
        }
        plain.clear();
        out += pattern;
        if c.is_none() {
            return Some(out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn translates_date_formats() {
        assert_eq!(date_format("%d.%m.%Y at %H:%i").as_deref(), Some("DD.MM.YYYY\" at \"HH24:MI"));
        assert_eq!(date_format("100%%").as_deref(), Some("\"100%\""));
        assert_eq!(date_format("%u"), None);
    }

    #[test]
    fn translates_json_paths() {
        assert_eq!(json_path("$.a.\"b c\"[1]").as_deref(), Some(r#"{"a","b c","1"}"#));
        assert_eq!(json_path("$").as_deref(), Some("{}"));
        for path in ["a", "$.*", "$[*]", "$..a", "$[last]"] {
            assert_eq!(json_path(path), None, "{path}");
        }
    }
}
