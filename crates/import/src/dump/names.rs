//! Names of tables and columns: how dialects quote them, and what they are called in the target.

use std::collections::BTreeSet;

/// PostgreSQL cuts longer names.
const NAME_BYTES_MAX: usize = 63;

/// The quotes that a dialect puts around names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quotes {
    backquotes: bool,
    brackets: bool,
    double_quotes: bool,
}

impl Quotes {
    /// MySQL.
    pub const BACKQUOTES: Quotes = Quotes { backquotes: true, brackets: false, double_quotes: false };
    /// SQL Server.
    pub const BRACKETS: Quotes = Quotes { backquotes: false, brackets: true, double_quotes: true };
    /// SQLite.
    pub const ALL: Quotes = Quotes { backquotes: true, brackets: true, double_quotes: true };
    /// MySQL with `ANSI_QUOTES`.
    pub const ANSI: Quotes = Quotes { backquotes: true, brackets: false, double_quotes: true };

    /// The closing quote, if this byte opens a quoted name.
    pub fn close(self, open: u8) -> Option<u8> {
        match open {
            b'`' if self.backquotes => Some(b'`'),
            b'[' if self.brackets => Some(b']'),
            b'"' if self.double_quotes => Some(b'"'),
            _ => None,
        }
    }
}

/// The length of the white space at the beginning.
pub fn space(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_whitespace()).count()
}

/// The word at the beginning: letters, digits, `_`, `$`, `@` and `#`.
pub fn word(text: &[u8]) -> &[u8] {
    let is_part = |byte: &u8| {
        byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | b'@' | b'#') || *byte >= 0x80
    };
    &text[..text.iter().take_while(|byte| is_part(byte)).count()]
}

/// The length of the quoted name at the beginning, with its quotes.
pub fn quoted_len(text: &[u8]) -> Option<usize> {
    let close = match *text.first()? {
        b'[' => b']',
        quote => quote,
    };
    let mut at = 1;
    loop {
        at += memchr::memchr(close, text.get(at..)?)? + 1;
        if text.get(at) != Some(&close) {
            return Some(at);
        }
        at += 1;
    }
}

/// The name at the beginning, after white space, and what follows it.
pub fn name(text: &[u8], quotes: Quotes) -> Option<(String, &[u8])> {
    let text = &text[space(text)..];
    let Some(close) = quotes.close(*text.first()?) else {
        let word = word(text);
        let name = std::str::from_utf8(word).ok().filter(|name| !name.is_empty())?;
        return Some((name.to_owned(), &text[word.len()..]));
    };
    let length = quoted_len(text)?;
    let name = std::str::from_utf8(&text[1..length - 1]).ok()?;
    let close = char::from(close).to_string();
    Some((name.replace(&close.repeat(2), &close), &text[length..]))
}

/// The name as a program sees it that does not quote it: lower case, and at most 63 bytes.
pub fn fold(name: &str) -> String {
    let mut folded = name.to_ascii_lowercase();
    folded.truncate(folded.floor_char_boundary(NAME_BYTES_MAX));
    folded
}

/// The name of a column in the target. Each table there has system columns, so `xmin` becomes `xmin_`.
pub fn fold_column(name: &str) -> String {
    let folded = fold(name);
    if is_system_column(&folded) { folded + "_" } else { folded }
}

/// Whether no table can have a column of its own with this name.
pub fn is_system_column(name: &str) -> bool {
    matches!(name, "ctid" | "xmin" | "xmax" | "cmin" | "cmax" | "tableoid")
}

/// The names in one schema or table.
#[derive(Clone, Debug, Default)]
pub struct Names(BTreeSet<String>);

impl Names {
    /// Whether the folded name is taken.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(&fold(name))
    }

    /// Takes the folded name. If it is taken already, a number is added.
    pub fn take(&mut self, name: &str) -> String {
        let folded = fold(name);
        let mut unique = folded.clone();
        let mut number = 2;
        while !self.0.insert(unique.clone()) {
            let suffix = format!("_{number}");
            let end = folded.floor_char_boundary(NAME_BYTES_MAX - suffix.len());
            unique = format!("{}{suffix}", &folded[..end]);
            number += 1;
        }
        unique
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_quoted_names() {
        assert_eq!(name(b" `a``b` x", Quotes::BACKQUOTES), Some(("a`b".to_owned(), &b" x"[..])));
        assert_eq!(name(b"[a]]b].", Quotes::BRACKETS), Some(("a]b".to_owned(), &b"."[..])));
        assert_eq!(name("Größe,".as_bytes(), Quotes::ALL), Some(("Größe".to_owned(), &b","[..])));
        assert_eq!(name(b"`a", Quotes::BACKQUOTES), None);
        assert_eq!(name(b"(", Quotes::BACKQUOTES), None);
    }

    #[test]
    fn makes_names_unique() {
        let mut names = Names::default();
        assert_eq!(
            ["Orders", "orders", "ORDERS"].map(|name| names.take(name)),
            ["orders", "orders_2", "orders_3"]
        );
        let long = "ä".repeat(40);
        assert_eq!(names.take(&long), "ä".repeat(31));
        assert_eq!(names.take(&long), format!("{}_2", "ä".repeat(30)));
    }
}
