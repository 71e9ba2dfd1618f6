//! Names of tables and columns, from headers, file names and `--table`.

use std::collections::BTreeSet;

use base::unicode;
use unicode_normalization::UnicodeNormalization as _;

use crate::dump::names::fold_column;
use crate::schema::Name;

/// PostgreSQL cuts longer names.
const NAME_BYTES_MAX: usize = 63;

/// Makes a name that needs no quotes: `Preis (netto)` becomes `preis_netto`. Empty if there are no letters or digits.
pub fn identifier(text: &str) -> String {
    let mut name = String::new();
    // macOS stores `ü` in file names as two characters.
    for c in text.nfc() {
        if unicode::is_alphanumeric(c) {
            name.extend(unicode::lowercase_chars(c));
        } else if !name.is_empty() && !name.ends_with('_') {
            name.push('_');
        }
    }
    let name = name.trim_end_matches('_');
    // `SELECT 2026` would be a number.
    let name =
        if name.starts_with(|c: char| c.is_ascii_digit()) { format!("_{name}") } else { name.to_owned() };
    cut(&name, NAME_BYTES_MAX).to_owned()
}

fn cut(name: &str, bytes: usize) -> &str {
    &name[..name.floor_char_boundary(bytes)]
}

/// Makes names of columns that differ from each other. Those without a name get one.
pub fn unique(names: &[String]) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let identifiers: Vec<String> = names.iter().map(|name| fold_column(&identifier(name))).collect();
    let mut out = Vec::new();
    for (at, name) in identifiers.iter().enumerate() {
        let name = if name.is_empty() { format!("column_{}", at + 1) } else { name.clone() };
        let mut candidate = name.clone();
        let mut number = 2;
        while taken.contains(&candidate) || candidate != name && identifiers.contains(&candidate) {
            let suffix = format!("_{number}");
            candidate = format!("{}{suffix}", cut(&name, NAME_BYTES_MAX - suffix.len()));
            number += 1;
        }
        taken.insert(candidate.clone());
        out.push(candidate);
    }
    out
}

/// What two spellings of a name have in common: `Kunden-Nr.` and `kunden_nr` are the same column.
pub fn folded(name: &str) -> String {
    name.nfc().filter(|c| unicode::is_alphanumeric(*c)).flat_map(unicode::lowercase_chars).collect()
}

/// Reads the name of a table as SQL does: `Shop.Orders` is `shop.orders`, and `"Orders"` keeps its case.
pub fn table(text: &str) -> Option<Name> {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' if is_quoted && chars.peek() == Some(&'"') => {
                chars.next();
                part.push('"');
            }
            '"' => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            c if is_quoted => part.push(c),
            c => part.push(c.to_ascii_lowercase()),
        }
    }
    parts.push(part);
    if is_quoted || parts.iter().any(String::is_empty) {
        return None;
    }
    match &mut parts[..] {
        [name] => Some(Name::plain(std::mem::take(name))),
        [schema, name] => Some(Name { schema: Some(std::mem::take(schema)), name: std::mem::take(name) }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn makes_names() {
        let names =
            ["Kunden-Nr.", "Preis (€)", "Preis", "", "2026", "preis_2", "STRAßE Ä", "%", "Gu\u{308}te"];
        let names: Vec<String> = names.iter().map(ToString::to_string).collect();
        let expected =
            ["kunden_nr", "preis", "preis_3", "column_4", "_2026", "preis_2", "straße_ä", "column_8", "güte"];
        assert_eq!(unique(&names), expected);
        let long = "ä".repeat(40);
        let names = unique(&[long.clone(), long]);
        assert!(names.iter().all(|name| name.len() <= 63) && names[0] != names[1]);
    }

    #[test]
    fn reads_names_of_tables() {
        assert_eq!(table("Orders").unwrap().to_string(), "\"orders\"");
        assert_eq!(table("Shop.\"My \"\"T.\"").unwrap().to_string(), "\"shop\".\"My \"\"T.\"");
        assert_eq!(table("a.").or(table("\"a")).or(table("a.b.c")), None);
    }

    #[test]
    fn folds_names() {
        assert_eq!(folded("Kunden-Nr."), folded("kunden_nr"));
    }
}
