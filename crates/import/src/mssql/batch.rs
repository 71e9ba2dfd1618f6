//! Splits a batch of a SQL Server script into statements. They need no separators, only `GO` ends a batch.

use crate::dump::names::{self, Quotes};
use crate::scan::{Bodies, Syntax};

/// Words that begin a statement.
const BEGINNINGS: &[&str] = &[
    "ALTER",
    "BEGIN",
    "CHECKPOINT",
    "COMMIT",
    "CREATE",
    "DBCC",
    "DECLARE",
    "DELETE",
    "DENY",
    "DISABLE",
    "DROP",
    "ELSE",
    "ENABLE",
    "END",
    "EXEC",
    "EXECUTE",
    "GRANT",
    "IF",
    "INSERT",
    "MERGE",
    "PRINT",
    "RAISERROR",
    "REVOKE",
    "ROLLBACK",
    "SET",
    "TRUNCATE",
    "UPDATE",
    "USE",
    "WHILE",
];

/// Statements that go on to the end of the batch.
const ROUTINES: &[&str] = &["PROC", "PROCEDURE", "FUNCTION", "TRIGGER"];
/// Words after a `BEGIN` that begins no block.
const TRANSACTION: &[&str] = &["TRAN", "TRANSACTION", "DISTRIBUTED"];

/// A part of a statement: a word, a quoted name or string, or another character.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Part<'a> {
    text: &'a [u8],
    at: usize,
    /// The number of open parentheses before it.
    depth: usize,
    begins_line: bool,
}

impl Part<'_> {
    fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word.as_bytes())
    }

    fn is_one_of(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }
}

/// Splits a text into parts.
struct Parts<'a> {
    text: &'a [u8],
    at: usize,
    depth: usize,
}

impl<'a> Iterator for Parts<'a> {
    type Item = Part<'a>;

    fn next(&mut self) -> Option<Part<'a>> {
        let space = names::space(&self.text[self.at..]);
        let begins_line = self.at == 0 || self.text[self.at..self.at + space].contains(&b'\n');
        self.at += space;
        let rest = &self.text[self.at..];
        let length = match *rest.first()? {
            quote if quote == b'\'' || Quotes::BRACKETS.close(quote).is_some() => {
                names::quoted_len(rest).unwrap_or(rest.len())
            }
            _ => names::word(rest).len().max(1),
        };
        let part = Part { text: &rest[..length], at: self.at, depth: self.depth, begins_line };
        match rest[0] {
            b'(' => self.depth += 1,
            b')' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        self.at += length;
        Some(part)
    }
}

fn parts(text: &[u8]) -> Parts<'_> {
    Parts { text, at: 0, depth: 0 }
}

/// The length of the first statement.
pub fn statement_len(text: &[u8]) -> usize {
    let mut parts = parts(text).peekable();
    let Some(first) = parts.next() else { return text.len() };
    if first.is("BEGIN") || first.is("END") {
        // A block. Its statements follow.
        let is_transaction = parts.peek().is_some_and(|next| next.is_one_of(TRANSACTION));
        if !is_transaction {
            let last = parts.next_if(|next| next.is_one_of(&["TRY", "CATCH"])).unwrap_or(first);
            return last.at + last.text.len();
        }
    }
    let (mut has_set, mut has_case, mut is_view, mut count) = (false, false, false, 0);
    let mut names_object = first.is_one_of(&["CREATE", "ALTER"]);
    while let Some(part) = parts.next() {
        count += 1;
        if names_object && part.is_one_of(ROUTINES) {
            return text.len();
        }
        is_view |= names_object && part.is("VIEW");
        names_object &= part.is_one_of(&["OR", "ALTER"]);
        has_case |= part.is("CASE");
        if part.text == b";" && part.depth == 0 {
            return part.at + 1;
        }
        if is_view || names_object || part.depth > 0 || !part.is_one_of(BEGINNINGS) {
            continue;
        }
        // Within a line, only the words count that decide which rows there are.
        let is_certain = match part.text.to_ascii_uppercase().as_slice() {
            b"INSERT" => !first.is_one_of(&["GRANT", "DENY", "REVOKE", "BULK", "WITH"]),
            b"IF" => !first.is_one_of(&["CREATE", "DROP", "ALTER"]),
            b"BEGIN" | b"WHILE" => true,
            b"ELSE" | b"END" => !has_case,
            _ => false,
        };
        if !part.begins_line && !is_certain {
            continue;
        }
        let next = parts.peek();
        let next_is = |words: &[&str]| next.is_some_and(|next| next.is_one_of(words));
        let goes_on = match first.text.to_ascii_uppercase().as_slice() {
            b"ALTER" => next_is(&["COLUMN", "CONSTRAINT", "("]),
            b"UPDATE" => part.is("SET") && !has_set,
            b"MERGE" => true,
            // INSERT … EXEC
            b"INSERT" => count < 30 && part.is_one_of(&["EXEC", "EXECUTE"]),
            _ => false,
        };
        has_set |= part.is("SET");
        if !goes_on {
            return part.at;
        }
    }
    text.len()
}

/// Routines and blocks. A text that ends within one of them goes on to the end of its batch.
pub struct Batch;

impl Bodies for Batch {
    fn is_open(&mut self, text: &[u8], from: usize, _: &Syntax) -> bool {
        if from > 0 {
            return true;
        }
        let (mut before, mut awaits_body) = (None::<Part<'_>>, false);
        for part in parts(text).filter(|part| part.depth == 0) {
            let follows = |words: &[&str]| before.is_some_and(|before| before.is_one_of(words));
            if part.is_one_of(ROUTINES) && follows(&["CREATE", "ALTER"]) {
                return true;
            }
            if part.is_one_of(BEGINNINGS) {
                awaits_body =
                    part.is_one_of(&["IF", "ELSE", "WHILE"]) && !follows(&["TABLE", "VIEW", "INDEX"]);
            }
            before = Some(part);
        }
        awaits_body || open_blocks(parts(text)).1 > 0
    }
}

/// Whether the text begins with `BEGIN CATCH`.
pub fn is_catch(text: &[u8]) -> bool {
    parts(text).nth(1).is_some_and(|part| part.is("CATCH"))
}

/// Whether a body adds rows, also by a statement in a string.
pub fn has_insert(body: &[u8]) -> bool {
    let is_insert =
        |word: &[u8]| word[..6].eq_ignore_ascii_case(b"INSERT") && !word[6].is_ascii_alphanumeric();
    body.windows(7).any(is_insert)
}

/// Whether the statement is `ALTER TABLE … NOCHECK CONSTRAINT` or the reverse.
pub fn switches_constraint(text: &[u8]) -> bool {
    let parts: Vec<Part<'_>> = parts(text).take(12).collect();
    parts.first().is_some_and(|first| first.is("ALTER"))
        && parts.windows(2).any(|pair| pair[0].is_one_of(&["CHECK", "NOCHECK"]) && pair[1].is("CONSTRAINT"))
}

/// The end of the first block, and the number of blocks that are not closed.
fn open_blocks(parts: Parts<'_>) -> (Option<usize>, usize) {
    let (mut parts, mut depth, mut end) = (parts.peekable(), 0_usize, None);
    while let Some(part) = parts.next() {
        if part.is("CASE") {
            depth += 1;
        } else if part.is("BEGIN") {
            let is_transaction = parts.peek().is_none_or(|next| next.is_one_of(TRANSACTION));
            depth += usize::from(!is_transaction);
        } else if part.is("END") && depth > 0 {
            depth -= 1;
            if depth == 0 && end.is_none() {
                let last = parts.next_if(|next| next.is_one_of(&["TRY", "CATCH"])).unwrap_or(part);
                end = Some(last.at + last.text.len());
            }
        }
    }
    (end, depth)
}

/// What `IF` does in a database without tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    True,
    False,
    Unknown,
}

impl Condition {
    /// What its `ELSE` does.
    pub fn negated(self) -> Condition {
        match self {
            Condition::True => Condition::False,
            Condition::False => Condition::True,
            Condition::Unknown => Condition::Unknown,
        }
    }
}

/// Evaluates the condition of an IF statement, and returns its length with the word IF.
pub fn condition(text: &[u8]) -> (Condition, usize) {
    let mut words = Vec::new();
    let mut length = text.len();
    for part in parts(text).skip(1) {
        if part.depth == 0 && (part.is_one_of(BEGINNINGS) || part.is_one_of(&["SELECT", "RETURN", "THROW"])) {
            length = part.at;
            break;
        }
        words.push(part);
    }
    let mut real = words.iter().filter(|word| word.text != b"(");
    let first = real.next();
    let ends_with = |end: &[&str]| {
        let tail = words.iter().rev().filter(|word| word.text != b")");
        tail.zip(end.iter().rev()).filter(|(word, end)| word.is(end)).count() == end.len()
    };
    let is_first = |word: &str| first.is_some_and(|first| first.is(word));
    let asks_for_object = words
        .iter()
        .any(|word| word.is_one_of(&["OBJECT_ID", "DB_ID", "SCHEMA_ID", "TYPE_ID", "COL_LENGTH"]));
    let is_option = words.iter().any(|word| word.is("FULLTEXTSERVICEPROPERTY"));
    let condition = if is_first("NOT") && real.next().is_some_and(|next| next.is("EXISTS")) {
        Condition::True
    } else if is_first("EXISTS") || is_option || (asks_for_object && ends_with(&["IS", "NOT", "NULL"])) {
        Condition::False
    } else if asks_for_object && ends_with(&["IS", "NULL"]) {
        Condition::True
    } else {
        Condition::Unknown
    };
    (condition, length)
}

/// The length of the statement or the block that follows a condition.
pub fn body_len(text: &[u8]) -> usize {
    // An ELSE belongs to the last IF that has none.
    let (mut length, mut open_ifs) = (0, 0);
    loop {
        let rest = &text[length..];
        let mut first = parts(rest);
        let Some(word) = first.next() else { return text.len() };
        if word.is_one_of(&["IF", "WHILE"]) {
            open_ifs += usize::from(word.is("IF"));
            length += condition(rest).1;
            continue;
        }
        let is_block = word.is("BEGIN") && !first.next().is_some_and(|next| next.is_one_of(TRANSACTION));
        length +=
            if is_block { open_blocks(parts(rest)).0.unwrap_or(rest.len()) } else { statement_len(rest) };
        match parts(&text[length..]).find(|part| part.text != b";") {
            Some(next) if next.is("ELSE") && open_ifs > 0 => {
                open_ifs -= 1;
                length += next.at + next.text.len();
            }
            _ => return length,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(mut text: &str) -> Vec<&str> {
        let mut out = Vec::new();
        while !text.trim_start().is_empty() {
            let (statement, rest) = text.split_at(statement_len(text.as_bytes()));
            out.push(statement.trim());
            text = rest;
        }
        out
    }

    #[test]
    fn finds_statements_without_separators() {
        let batch = "SET IDENTITY_INSERT [a;b] ON \n\nALTER TABLE t WITH CHECK ADD CONSTRAINT [f] FOREIGN KEY([set])\n\
                     REFERENCES [u] ([id])\nON DELETE SET NULL\nALTER TABLE t\nDROP CONSTRAINT c\nUPDATE t\nSET a = 1\n\
                     SET NOCOUNT ON; PRINT 'x\nSET'\nCREATE TABLE x(\n[a] int,\nEND int)\nBEGIN TRAN\nCOMMIT";
        let expected = [
            "SET IDENTITY_INSERT [a;b] ON",
            "ALTER TABLE t WITH CHECK ADD CONSTRAINT [f] FOREIGN KEY([set])\nREFERENCES [u] ([id])\nON DELETE SET NULL",
            "ALTER TABLE t\nDROP CONSTRAINT c",
            "UPDATE t\nSET a = 1",
            "SET NOCOUNT ON;",
            "PRINT 'x\nSET'",
            "CREATE TABLE x(\n[a] int,\nEND int)",
            "BEGIN TRAN",
            "COMMIT",
        ];
        assert_eq!(split(batch), expected);
        let procedure = "CREATE OR ALTER PROCEDURE p AS\nSET NOCOUNT ON;\nSELECT 1";
        assert_eq!(split(procedure), [procedure]);
    }

    #[test]
    fn evaluates_conditions_for_an_empty_database() {
        for (text, condition, body) in [
            (
                "IF NOT EXISTS (SELECT * FROM sys.objects WHERE a = 1)\nBEGIN\nCREATE TABLE t(a int)\nEND x",
                Condition::True,
                "BEGIN\nCREATE TABLE t(a int)\nEND",
            ),
            ("IF  EXISTS (SELECT 1)\nDROP TABLE t\nSET a ON", Condition::False, "DROP TABLE t\n"),
            ("IF OBJECT_ID('t', 'U') IS NOT NULL DROP TABLE t", Condition::False, "DROP TABLE t"),
            ("IF (OBJECT_ID('t') IS NULL) CREATE TABLE t(a int)", Condition::True, "CREATE TABLE t(a int)"),
            ("IF @a = 1 EXEC p", Condition::Unknown, "EXEC p"),
        ] {
            let (found, length) = super::condition(text.as_bytes());
            let rest = &text[length..];
            assert_eq!((found, &rest[..body_len(rest.as_bytes())]), (condition, body), "{text}");
        }
    }
}
