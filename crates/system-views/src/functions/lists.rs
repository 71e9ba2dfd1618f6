//! Set-returning functions that list keywords, time zones and options.

use datum::{Datum, Result, Type};

use super::{CatalogCall, CatalogFunction, function, rows_of};

/// The functions of this file.
pub(super) static FUNCTIONS: &[CatalogFunction] = &[
    function("pg_get_keywords", |_| Ok(keywords())),
    function("pg_options_to_table", pg_options_to_table),
    function("pg_timezone_abbrevs", pg_timezone_abbrevs),
    function("pg_timezone_names", pg_timezone_names),
];

fn keywords() -> Datum {
    use sql::parse::keywords::{Class, WORDS};
    let types = [Type::Text, Type::Char, Type::Bool, Type::Text, Type::Text];
    rows_of(
        &types,
        WORDS.iter().map(|(word, class, bare)| {
            let (code, description) = match class {
                Class::Unreserved => ("U", "unreserved"),
                Class::ColName => ("C", "unreserved (cannot be function or type name)"),
                Class::TypeFunc => ("T", "reserved (can be function or type name)"),
                Class::Reserved => ("R", "reserved"),
            };
            let bare_text = if *bare { "can be bare label" } else { "requires AS" };
            vec![
                Datum::text(word),
                Datum::text(code),
                Datum::Bool(*bare),
                Datum::text(description),
                Datum::text(bare_text),
            ]
        }),
    )
}

fn pg_options_to_table(call: &CatalogCall<'_>) -> Result<Datum> {
    let [options] = call.args()?;
    let options = options.as_array().map_or(&[][..], |array| &array.items);
    let rows = options.iter().filter_map(Datum::as_str).map(|option| match option.split_once('=') {
        Some((name, value)) => vec![Datum::text(name), Datum::text(value)],
        None => vec![Datum::text(option), Datum::Null],
    });
    Ok(rows_of(&[Type::Text, Type::Text], rows))
}

fn pg_timezone_abbrevs(_: &CatalogCall<'_>) -> Result<Datum> {
    let rows = crate::cluster::zone_abbreviations().into_iter().map(Vec::from);
    Ok(rows_of(&[Type::Text, Type::Interval, Type::Bool], rows))
}

fn pg_timezone_names(call: &CatalogCall<'_>) -> Result<Datum> {
    let rows = crate::cluster::zones(call.session.transaction_timestamp()).into_iter().map(Vec::from);
    Ok(rows_of(&[Type::Text, Type::Text, Type::Interval, Type::Bool], rows))
}
