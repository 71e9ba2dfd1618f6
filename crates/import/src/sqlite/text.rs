//! Reads what is needed from the texts of SQLite's statements, without the parser.

use std::ops::Range;

use crate::dump::names::{self, Quotes};
use crate::scan::{Bodies, Syntax};

/// The bodies of triggers. As in sqlite3, only `; END;` ends one.
pub struct Triggers;

impl Bodies for Triggers {
    fn is_open(&mut self, text: &[u8], from: usize, _: &Syntax) -> bool {
        if from > 0 {
            return !text[from..].trim_ascii().eq_ignore_ascii_case(b"END");
        }
        let is = |part: &[u8], word: &str| part.eq_ignore_ascii_case(word.as_bytes());
        let mut words =
            parts(text).map(|part| &text[part]).filter(|word| !is(word, "TEMP") && !is(word, "TEMPORARY"));
        ["CREATE", "TRIGGER"].iter().all(|word| words.next().is_some_and(|part| is(part, word)))
    }
}

/// The places of the words, quoted texts and other characters of a statement.
fn parts(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let at = end + names::space(&text[end..]);
        let rest = &text[at..];
        end = at
            + match rest.first()? {
                b'\'' | b'"' | b'`' | b'[' => names::quoted_len(rest).unwrap_or(rest.len()),
                _ => names::word(rest).len().max(1),
            };
        Some(at..end)
    })
}

/// Removes the first clause of a table that needs a collation or function of the program that wrote the database. `error` is
/// what SQLite says. Returns the clause.
pub fn remove_unknown(text: &mut Vec<u8>, error: &str) -> Option<String> {
    let (kind, name) = error.strip_prefix("no such ")?.split_once(": ")?;
    let parts: Vec<Range<usize>> = parts(text).collect();
    let is = |at: usize, word: &str| {
        parts.get(at).is_some_and(|part| text[part.clone()].eq_ignore_ascii_case(word.as_bytes()))
    };
    let is_name = |at: usize| {
        let part = parts.get(at).and_then(|part| self::name(&text[part.clone()]));
        part.is_some_and(|(part, _)| part.eq_ignore_ascii_case(name))
    };
    let (first, last) = (0..parts.len()).find_map(|at| {
        if kind != "function" {
            return (is(at, "COLLATE") && is_name(at + 1)).then_some((at, at + 1));
        }
        let mut depth = 0;
        let mut after =
            ((is(at, "CHECK") || is(at, "AS")) && is(at + 1, "(")).then_some(at + 1..parts.len())?;
        let last = after.find(|at| {
            depth += i32::from(is(*at, "(")) - i32::from(is(*at, ")"));
            depth == 0
        })?;
        (at..last).any(is_name).then_some((at, last))
    })?;
    // Rows have no value for a generated column, so it must stay one.
    let instead: &[u8] = if is(first, "AS") { b"AS (NULL)" } else { b"" };
    let clause: Vec<u8> = text.splice(parts[first].start..parts[last].end, instead.iter().copied()).collect();
    (clause != instead).then(|| String::from_utf8_lossy(&clause).into_owned())
}

/// `.recover` and virtual tables quote names like strings: `INSERT INTO 'a'('b') VALUES`.
pub fn unquote_names(text: &mut [u8]) {
    // Other statements have a parenthesis or VALUES before the first string.
    let first = memchr::memchr2(b'\'', b'(', text);
    if !names::word(text).eq_ignore_ascii_case(b"INSERT") || first.is_none_or(|first| text[first] == b'(') {
        return;
    }
    let mut at = 0;
    while let Some(&byte) = text.get(at) {
        let rest = &text[at..];
        let word = names::word(rest);
        if word.eq_ignore_ascii_case(b"VALUES") {
            return;
        }
        let length = match byte {
            b'\'' | b'"' | b'`' | b'[' => names::quoted_len(rest).unwrap_or(rest.len()),
            _ => word.len().max(1),
        };
        if byte == b'\'' && length > 1 && memchr::memchr(b'"', &rest[..length]).is_none() {
            (text[at], text[at + length - 1]) = (b'"', b'"');
        }
        at += length;
    }
}

/// The name of what a statement creates, changes, drops or empties, in lower case, and what follows it.
pub fn created(sql: &[u8]) -> Option<(String, &[u8])> {
    let mut rest = sql;
    loop {
        rest = &rest[names::space(rest)..];
        let word = names::word(rest);
        let is_keyword = [
            "CREATE",
            "ALTER",
            "DROP",
            "DELETE",
            "FROM",
            "TEMP",
            "TEMPORARY",
            "UNIQUE",
            "VIRTUAL",
            "TABLE",
            "INDEX",
            "VIEW",
            "TRIGGER",
            "IF",
            "NOT",
            "EXISTS",
        ]
        .iter()
        .any(|keyword| word.eq_ignore_ascii_case(keyword.as_bytes()));
        if !is_keyword {
            break;
        }
        rest = &rest[word.len()..];
    }
    let (name, rest) = name(rest)?;
    Some((name.to_ascii_lowercase(), rest))
}

/// Whether this is one of the first words.
pub fn has_word(sql: &[u8], word: &[u8]) -> bool {
    let mut words = sql.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).take(8);
    words.any(|other| other.eq_ignore_ascii_case(word))
}

/// The name at the beginning, after the name of a schema, and what follows it.
fn name(text: &[u8]) -> Option<(String, &[u8])> {
    let (name, rest) = match text.strip_prefix(b"'") {
        Some(rest) => {
            let end = memchr::memchr(b'\'', rest)?;
            (String::from_utf8_lossy(&rest[..end]).into_owned(), &rest[end + 1..])
        }
        None => names::name(text, Quotes::ALL)?,
    };
    match rest.strip_prefix(b".") {
        Some(rest) => self::name(rest),
        None => Some((name, rest)),
    }
}

/// The beginning of a statement, for messages.
pub fn beginning(sql: &str) -> String {
    let line = sql.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(60) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}
