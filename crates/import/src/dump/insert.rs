//! [`Insert`]: reads the rows of an INSERT statement from its bytes, without a syntax tree.
//!
//! ```text
//!   INSERT INTO t (a, b) VALUES (1,'x'),(2,NULL)
//!   └── Insert::parse ──┘       └ next ┘└ next ┘ ──► Row: values without quotes and escapes
//! ```
//!
//! A value that is not a plain literal becomes [`Value::Expression`]; the dialect reads it with the parser.

use std::ops::Range;

use anyhow::{Result, bail};

use super::names::{self, Quotes};

/// How a dialect writes literals and names.
#[derive(Clone, Copy, Debug)]
pub struct Literals {
    /// In strings, a backslash escapes the next character, as in MySQL.
    pub backslashes: bool,
    /// How names are quoted. If `"` is not one of the quotes, `"…"` is a string.
    pub names: Quotes,
}

/// The words that can be before the name of the table.
const BEFORE_TABLE: &[&str] =
    &["INSERT", "REPLACE", "INTO", "IGNORE", "OR", "LOW_PRIORITY", "DELAYED", "HIGH_PRIORITY"];

/// An INSERT statement whose rows are read one after the other.
#[derive(Debug)]
pub struct Insert<'a> {
    /// The statement up to and including `VALUES`. Statements with the same bytes here have the same table and columns.
    pub header: &'a [u8],
    text: &'a [u8],
    at: usize,
    line: u64,
    literals: Literals,
    is_at_end: bool,
    /// `DEFAULT VALUES`: one row without values. All columns get their defaults.
    pub is_default: bool,
}

/// A value, as it was before it was written as a literal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value<'a> {
    /// NULL
    Null,
    /// TRUE or FALSE
    Boolean(bool),
    /// A number as it is written, with its sign.
    Number(&'a str),
    /// A string, without quotes and escapes, in the encoding of the file.
    Text(&'a [u8]),
    /// `0x…`, `X'…'`, `b'…'` and `_binary '…'`.
    Bytes(&'a [u8]),
    /// Anything else, as it is in the file.
    Expression(&'a [u8]),
}

/// The values of a row. Used again for the next row, so that no memory is allocated.
#[derive(Debug, Default)]
pub struct Row {
    /// The line where the row begins, from 1.
    pub line: u64,
    /// Where the row is in the statement, with its parentheses.
    pub raw: Range<usize>,
    text: Vec<u8>,
    values: Vec<(Kind, usize)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Null,
    True,
    False,
    Number,
    Text,
    Bytes,
    Expression,
}

impl Row {
    /// The number of values.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// The value at this place, from 0.
    pub fn get(&self, at: usize) -> Option<Value<'_>> {
        let (kind, end) = *self.values.get(at)?;
        let begin = at.checked_sub(1).map_or(0, |before| self.values[before].1);
        let text = &self.text[begin..end];
        Some(match kind {
            Kind::Null => Value::Null,
            Kind::True => Value::Boolean(true),
            Kind::False => Value::Boolean(false),
            // Only ASCII is accepted in a number.
            Kind::Number => Value::Number(std::str::from_utf8(text).unwrap_or_default()),
            Kind::Text => Value::Text(text),
            Kind::Bytes => Value::Bytes(text),
            Kind::Expression => Value::Expression(text),
        })
    }

    /// All values.
    pub fn iter(&self) -> impl Iterator<Item = Value<'_>> {
        (0..self.values.len()).filter_map(|at| self.get(at))
    }

    fn push(&mut self, kind: Kind) {
        self.values.push((kind, self.text.len()));
    }
}

impl<'a> Insert<'a> {
    /// Reads the beginning of a statement. `None` if this is no INSERT or REPLACE with VALUES.
    pub fn parse(statement: &'a [u8], line: u64, literals: Literals) -> Option<Insert<'a>> {
        let Range { start, end: mut at } = source(statement, literals)?;
        let is = |word: &[u8], other: &str| word.eq_ignore_ascii_case(other.as_bytes());
        let word = &statement[start..at];
        let is_default = is(word, "DEFAULT");
        if is_default {
            at += names::space(&statement[at..]);
            let word = names::word(&statement[at..]);
            at += word.len();
            if !is(word, "VALUES") {
                return None;
            }
        } else if !is(word, "VALUES") && !is(word, "VALUE") {
            return None;
        }
        let header = &statement[..at];
        let line = line + newlines(header);
        Some(Insert { header, text: statement, at, line, literals, is_at_end: false, is_default })
    }

    /// The name of the table, which may have a schema before it, and the names of the columns; none if all are meant.
    /// `header` is [`Insert::header`] as UTF-8.
    ///
    /// # Errors
    /// If the names cannot be read.
    pub fn target(header: &str, quotes: Quotes) -> Result<(Vec<String>, Vec<String>)> {
        let mut rest = header.as_bytes();
        let mut table = Vec::new();
        // INSERT LOW_PRIORITY IGNORE INTO, INSERT OR REPLACE INTO, REPLACE INTO, INSERT
        loop {
            rest = &rest[names::space(rest)..];
            let word = names::word(rest);
            if !BEFORE_TABLE.iter().any(|keyword| word.eq_ignore_ascii_case(keyword.as_bytes())) {
                break;
            }
            rest = &rest[word.len()..];
        }
        loop {
            let Some((name, after)) = names::name(rest, quotes) else {
                bail!("cannot read the name of the table in {header}");
            };
            table.push(name);
            rest = &after[names::space(after)..];
            match rest.strip_prefix(b".") {
                Some(after) => rest = after,
                None => break,
            }
        }
        let mut columns = Vec::new();
        // INSERT INTO t () VALUES ()
        if rest.strip_prefix(b"(").is_some_and(|rest| rest.trim_ascii_start().starts_with(b")")) {
            return Ok((table, columns));
        }
        while let [b'(' | b',', after @ ..] = rest {
            let Some((name, after)) = names::name(after, quotes) else {
                bail!("cannot read the names of the columns in {header}");
            };
            columns.push(name);
            rest = &after[names::space(after)..];
        }
        Ok((table, columns))
    }

    /// Reads the next row. Returns false after the last one.
    ///
    /// # Errors
    /// If the text is not a list of rows. The message names the line.
    pub fn next(&mut self, row: &mut Row) -> Result<bool> {
        row.text.clear();
        row.values.clear();
        if self.is_at_end {
            return Ok(false);
        }
        if self.is_default {
            (row.line, row.raw) = (self.line, self.at..self.at);
            self.space();
            self.is_at_end = true;
            return Ok(true);
        }
        self.space();
        row.line = self.line;
        let begin = self.at;
        let word = names::word(&self.text[self.at..]);
        if word.eq_ignore_ascii_case(b"ROW") {
            // VALUES ROW(1, 2), ROW(3, 4)
            self.at += word.len() + names::space(&self.text[self.at + word.len()..]);
        }
        if self.peek() != Some(b'(') {
            return self.unexpected("a row in parentheses");
        }
        self.at += 1;
        self.space();
        if self.peek() == Some(b')') {
            self.at += 1;
        } else {
            loop {
                self.value(row)?;
                self.at += 1;
                if self.text[self.at - 1] == b')' {
                    break;
                }
            }
        }
        row.raw = begin..self.at;
        self.line += newlines(&self.text[begin..self.at]);
        self.space();
        if self.peek() == Some(b',') {
            self.at += 1;
        } else {
            self.is_at_end = true;
        }
        Ok(true)
    }

    /// What follows the last row, and its line. Empty, or another statement if the dialect needs no separators.
    pub fn rest(&self) -> (&'a [u8], u64) {
        (&self.text[self.at..], self.line)
    }

    /// The bytes of a row, with its parentheses.
    pub fn raw(&self, row: &Row) -> &'a [u8] {
        self.text.get(row.raw.clone()).unwrap_or_default()
    }

    fn peek(&self) -> Option<u8> {
        self.text.get(self.at).copied()
    }

    /// Skips white space between rows, and counts its lines.
    fn space(&mut self) {
        let count = names::space(&self.text[self.at..]);
        if count > 0 {
            self.line += newlines(&self.text[self.at..self.at + count]);
            self.at += count;
        }
    }

    fn unexpected<T>(&self, expected: &str) -> Result<T> {
        let rest = &self.text[self.at.min(self.text.len())..];
        let found = match rest {
            [] => "the end of the statement".to_owned(),
            _ => format!("\"{}\"", String::from_utf8_lossy(&rest[..rest.len().min(20)])),
        };
        bail!("line {}: {expected} was expected, not {found}", self.line)
    }

    /// Reads a value. Afterwards, the next byte is a comma or a parenthesis.
    fn value(&mut self, row: &mut Row) -> Result<()> {
        self.at += names::space(&self.text[self.at..]);
        let (begin, text_begin) = (self.at, row.text.len());
        if let Some(kind) = self.literal(row) {
            self.at += names::space(&self.text[self.at..]);
            if matches!(self.peek(), Some(b',' | b')')) {
                row.push(kind);
                return Ok(());
            }
        }
        // Not a plain literal.
        row.text.truncate(text_begin);
        self.at = begin;
        let rest = &self.text[begin..];
        let Some(length) = expression_len(rest, self.literals) else {
            self.at = self.text.len();
            return self.unexpected("a comma or a closing parenthesis after a value");
        };
        if length == 0 {
            return self.unexpected("a value");
        }
        row.text.extend_from_slice(rest[..length].trim_ascii_end());
        row.push(Kind::Expression);
        self.at = begin + length;
        Ok(())
    }

    /// Reads a literal into the text of the row, if there is one.
    fn literal(&mut self, row: &mut Row) -> Option<Kind> {
        let rest = &self.text[self.at..];
        match *rest.first()? {
            b'\'' => self.string(row).then_some(Kind::Text),
            b'"' if self.literals.names.close(b'"').is_none() => self.string(row).then_some(Kind::Text),
            b'0' if matches!(rest.get(1), Some(b'x' | b'X')) => {
                self.at += 2;
                let digits = self.digits(u8::is_ascii_hexdigit);
                hex(digits, &mut row.text).then_some(Kind::Bytes)
            }
            b'0'..=b'9' | b'-' | b'+' | b'.' => {
                let number = self
                    .digits(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b'+' | b'e' | b'E'));
                row.text.extend_from_slice(number.strip_prefix(b"+").unwrap_or(number));
                is_number(number).then_some(Kind::Number)
            }
            _ => {
                let word = names::word(rest);
                let after = rest.get(word.len()).copied();
                self.at += word.len();
                match word {
                    _ if word.eq_ignore_ascii_case(b"NULL") => Some(Kind::Null),
                    _ if word.eq_ignore_ascii_case(b"TRUE") => Some(Kind::True),
                    _ if word.eq_ignore_ascii_case(b"FALSE") => Some(Kind::False),
                    b"N" | b"n" if after == Some(b'\'') => self.string(row).then_some(Kind::Text),
                    b"X" | b"x" if after == Some(b'\'') => {
                        hex(self.quoted_digits()?, &mut row.text).then_some(Kind::Bytes)
                    }
                    b"B" | b"b" if after == Some(b'\'') => {
                        bits(self.quoted_digits()?, &mut row.text).then_some(Kind::Bytes)
                    }
                    _ if word.eq_ignore_ascii_case(b"_BINARY") => {
                        self.at += names::space(&self.text[self.at..]);
                        match self.literal(row)? {
                            Kind::Text | Kind::Bytes => Some(Kind::Bytes),
                            _ => None,
                        }
                    }
                    _ => None,
                }
            }
        }
    }

    fn digits(&mut self, is_part: impl Fn(&u8) -> bool) -> &'a [u8] {
        let rest = &self.text[self.at..];
        let length = rest.iter().position(|byte| !is_part(byte)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    /// The digits of `X'…'` and `b'…'`, from the quote.
    fn quoted_digits(&mut self) -> Option<&'a [u8]> {
        self.at += 1;
        let digits = self.digits(u8::is_ascii_alphanumeric);
        let is_closed = self.peek() == Some(b'\'');
        self.at += 1;
        is_closed.then_some(digits)
    }

    /// Reads a string in quotes, and removes its escapes. Returns false if it is not closed.
    fn string(&mut self, row: &mut Row) -> bool {
        let quote = self.text[self.at];
        let mut rest = &self.text[self.at + 1..];
        loop {
            let found = if self.literals.backslashes {
                memchr::memchr2(quote, b'\\', rest)
            } else {
                memchr::memchr(quote, rest)
            };
            let Some(at) = found else { return false };
            row.text.extend_from_slice(&rest[..at]);
            let next = rest.get(at + 1).copied();
            if rest[at] == quote {
                if next != Some(quote) {
                    self.at = self.text.len() - rest.len() + at + 1;
                    return true;
                }
                row.text.push(quote);
            } else {
                match next {
                    Some(b'0') => row.text.push(0),
                    Some(b'b') => row.text.push(8),
                    Some(b'n') => row.text.push(b'\n'),
                    Some(b'r') => row.text.push(b'\r'),
                    Some(b't') => row.text.push(b'\t'),
                    Some(b'Z') => row.text.push(26),
                    // Outside of patterns, these keep their backslash.
                    Some(byte @ (b'%' | b'_')) => row.text.extend_from_slice(&[b'\\', byte]),
                    Some(byte) => row.text.push(byte),
                    None => return false,
                }
            }
            rest = &rest[at + 2..];
        }
    }
}

/// Where the word is that says what follows the table of an INSERT or REPLACE: VALUES, VALUE, SELECT, SET or DEFAULT.
fn source(statement: &[u8], literals: Literals) -> Option<Range<usize>> {
    let word = names::word(statement);
    if !word.eq_ignore_ascii_case(b"INSERT") && !word.eq_ignore_ascii_case(b"REPLACE") {
        return None;
    }
    let (mut at, mut has_table) = (word.len(), false);
    loop {
        at += names::space(&statement[at..]);
        let rest = &statement[at..];
        match rest.first()? {
            b'(' => at += parentheses(rest, literals)?,
            b'.' | b',' => at += 1,
            quote if literals.names.close(*quote).is_some() => {
                at += names::quoted_len(rest)?;
                has_table = true;
            }
            _ => {
                let word = names::word(rest);
                if word.is_empty() {
                    return None;
                }
                let begin = at;
                at += word.len();
                let is =
                    |words: &[&str]| words.iter().any(|other| word.eq_ignore_ascii_case(other.as_bytes()));
                if has_table && is(&["VALUES", "VALUE", "SELECT", "SET", "DEFAULT"]) {
                    return Some(begin..at);
                }
                has_table |= !is(BEFORE_TABLE);
            }
        }
    }
}

/// `INSERT INTO t SET a = 1, b = 2` of MySQL as `INSERT INTO t (a,b) VALUES (1,2)`. `None` if it is another statement.
pub fn set_as_values(statement: &[u8], literals: Literals) -> Option<Vec<u8>> {
    let word = source(statement, literals)?;
    if !statement[word.clone()].eq_ignore_ascii_case(b"SET") {
        return None;
    }
    let rest = &statement[word.end..];
    let end = on_duplicate(rest, literals).unwrap_or(rest.len());
    // An expression ends before a comma or a parenthesis.
    let assignments = [&rest[..end], b")"].concat();
    let (mut columns, mut values) = (Vec::new(), Vec::new());
    let mut at = 0;
    loop {
        at += names::space(&assignments[at..]);
        let rest = &assignments[at..];
        let length = match literals.names.close(*rest.first()?) {
            Some(_) => names::quoted_len(rest)?,
            None => names::word(rest).len(),
        };
        let name = &rest[..length];
        at += length + names::space(&rest[length..]);
        match assignments.get(at)? {
            // `t.a = 1`
            b'.' if length > 0 => {
                at += 1;
                continue;
            }
            b'=' if length > 0 => at += 1,
            _ => return None,
        }
        let length = expression_len(&assignments[at..], literals)?;
        if !columns.is_empty() {
            columns.push(b',');
            values.push(b',');
        }
        columns.extend_from_slice(name);
        values.extend_from_slice(assignments[at..at + length].trim_ascii());
        at += length + 1;
        if at == assignments.len() {
            break;
        }
    }
    let parts = [
        &statement[..word.start],
        b"(",
        &columns,
        b") VALUES (",
        &values,
        b") ",
        &statement[word.end + end..],
    ];
    Some(parts.concat())
}

/// Where `ON DUPLICATE KEY` begins, outside of quotes.
fn on_duplicate(text: &[u8], literals: Literals) -> Option<usize> {
    let mut at = 0;
    while let Some(byte) = text.get(at) {
        let word = names::word(&text[at..]);
        if word.eq_ignore_ascii_case(b"ON") {
            let rest = &text[at + word.len()..];
            if names::word(&rest[names::space(rest)..]).eq_ignore_ascii_case(b"DUPLICATE") {
                return Some(at);
            }
        }
        at += match byte {
            _ if !word.is_empty() => word.len(),
            quote if literals.names.close(*quote).is_some() => names::quoted_len(&text[at..])?,
            quote @ (b'\'' | b'"') => {
                let mut end = at + 1;
                while text.get(end)? != quote {
                    end += if text[end] == b'\\' && literals.backslashes { 2 } else { 1 };
                }
                end + 1 - at
            }
            _ => 1,
        };
    }
    None
}

/// Counts line breaks.
pub fn newlines(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}

/// Whether this is a number: `-1`, `.5`, `1e-7`.
pub fn is_number(text: &[u8]) -> bool {
    let digits = |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let text = text.strip_prefix(b"-").or_else(|| text.strip_prefix(b"+")).unwrap_or(text);
    let whole = digits(text);
    let (fraction, rest) = match &text[whole..] {
        [b'.', rest @ ..] => (digits(rest), &rest[digits(rest)..]),
        rest => (0, rest),
    };
    if whole + fraction == 0 {
        return false;
    }
    match rest {
        [] => true,
        [b'e' | b'E', b'-' | b'+', rest @ ..] | [b'e' | b'E', rest @ ..] => {
            !rest.is_empty() && digits(rest) == rest.len()
        }
        _ => false,
    }
}

/// Adds the bytes of hexadecimal digits. Returns false if there is something else.
fn hex(digits: &[u8], out: &mut Vec<u8>) -> bool {
    let value = |digit: u8| char::from(digit).to_digit(16).map(|value| value as u8);
    let (first, pairs) = digits.split_at(digits.len() % 2);
    for digit in first {
        let Some(value) = value(*digit) else { return false };
        out.push(value);
    }
    out.reserve(pairs.len() / 2);
    for [high, low] in pairs.as_chunks().0 {
        let (Some(high), Some(low)) = (value(*high), value(*low)) else { return false };
        out.push(high << 4 | low);
    }
    true
}

/// Adds the bytes of binary digits. Returns false if there is something else.
fn bits(digits: &[u8], out: &mut Vec<u8>) -> bool {
    let (first, rest) = digits.split_at(digits.len() % 8);
    for byte in std::iter::once(first).filter(|first| !first.is_empty()).chain(rest.chunks(8)) {
        let mut value = 0;
        for digit in byte {
            if !matches!(digit, b'0' | b'1') {
                return false;
            }
            value = value << 1 | (digit - b'0');
        }
        out.push(value);
    }
    true
}

/// The length of a text in parentheses.
fn parentheses(text: &[u8], literals: Literals) -> Option<usize> {
    let length = 1 + expression_list_len(&text[1..], literals)?;
    Some(length + 1)
}

/// The length up to the parenthesis that closes the list.
fn expression_list_len(text: &[u8], literals: Literals) -> Option<usize> {
    let mut at = 0;
    loop {
        at += expression_len(&text[at..], literals)?;
        match text[at] {
            b')' => return Some(at),
            _ => at += 1,
        }
    }
}

/// The length of an expression up to the comma or the closing parenthesis after it.
fn expression_len(text: &[u8], literals: Literals) -> Option<usize> {
    let (mut at, mut depth) = (0, 0);
    loop {
        match *text.get(at)? {
            b',' | b')' if depth == 0 => return Some(at),
            b'(' => depth += 1,
            b')' => depth -= 1,
            quote @ (b'\'' | b'"') if literals.backslashes => {
                at += 1;
                while *text.get(at)? != quote {
                    at += if text[at] == b'\\' { 2 } else { 1 };
                }
            }
            quote @ (b'\'' | b'"') => at += 1 + memchr::memchr(quote, &text[at + 1..])?,
            quote if literals.names.close(quote).is_some() => at += names::quoted_len(&text[at..])? - 1,
            _ => {}
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MYSQL: Literals = Literals { backslashes: true, names: Quotes::BACKQUOTES };
    const MSSQL: Literals = Literals { backslashes: false, names: Quotes::BRACKETS };

    fn rows(statement: &str, literals: Literals) -> Vec<(u64, Vec<String>)> {
        let mut insert = Insert::parse(statement.as_bytes(), 1, literals).unwrap();
        let (mut row, mut out) = (Row::default(), Vec::new());
        while insert.next(&mut row).unwrap() {
            let values = row.iter().map(|value| match value {
                Value::Text(text) => format!("text {:?}", String::from_utf8_lossy(text)),
                Value::Expression(text) => format!("expression {}", String::from_utf8_lossy(text)),
                value => format!("{value:?}"),
            });
            out.push((row.line, values.collect()));
        }
        out
    }

    #[test]
    fn reads_literals_of_mysql() {
        let statement = r#"INSERT IGNORE INTO `a(b` (`x,y`, z) VALUES
            (1, -2.5e+3,'it''s \'a\' \\ \n\%',"q''""")
            ,(NULL,true,0xAbc, X'00ff'),(b'101', _binary '\0ÿ',_utf8mb4'x' , N'n')"#;
        let expected: [(u64, &[&str]); 3] = [
            (2, &["Number(\"1\")", "Number(\"-2.5e+3\")", r#"text "it's 'a' \\ \n\\%""#, r#"text "q''\"""#]),
            (3, &["Null", "Boolean(true)", "Bytes([10, 188])", "Bytes([0, 255])"]),
            (3, &["Bytes([5])", "Bytes([0, 195, 191])", "expression _utf8mb4'x'", "text \"n\""]),
        ];
        let found = rows(statement, MYSQL);
        assert_eq!(found.len(), expected.len());
        for ((line, values), (expected_line, expected)) in found.iter().zip(expected) {
            assert_eq!((*line, &values[..]), (expected_line, &expected.map_to_strings()[..]));
        }
        let target =
            Insert::target("INSERT IGNORE INTO `s`.`a(b` (`x,y`, z) VALUES", Quotes::BACKQUOTES).unwrap();
        assert_eq!(target, (vec!["s".into(), "a(b".into()], vec!["x,y".into(), "z".into()]));
    }

    trait MapToStrings {
        fn map_to_strings(&self) -> Vec<String>;
    }

    impl MapToStrings for &[&str] {
        fn map_to_strings(&self) -> Vec<String> {
            self.iter().map(|text| (*text).to_owned()).collect()
        }
    }

    #[test]
    fn finds_a_table_with_the_name_of_a_keyword() {
        assert_eq!(rows("insert into value values (1)", MYSQL).len(), 1);
        assert_eq!(rows("replace `values` value (1),(2)", MYSQL).len(), 2);
    }

    #[test]
    fn leaves_expressions_and_the_next_statement() {
        let statement = "INSERT [dbo].[t]([a]) VALUES (CAST(N'a,)\\' AS Date)), (1+2)\nINSERT [u] VALUES (1)";
        let expected = ["expression CAST(N'a,)\\' AS Date)", "expression 1+2"];
        let found = rows(statement, MSSQL);
        assert_eq!(found.iter().map(|(_, values)| &values[0][..]).collect::<Vec<_>>(), expected);
        let mut insert = Insert::parse(statement.as_bytes(), 7, MSSQL).unwrap();
        assert_eq!(Insert::target("INSERT [dbo].[t]([a]) VALUES", Quotes::BRACKETS).unwrap().0, ["dbo", "t"]);
        let mut row = Row::default();
        while insert.next(&mut row).unwrap() {}
        assert_eq!(insert.rest(), (&b"INSERT [u] VALUES (1)"[..], 8));
    }

    #[test]
    fn reads_other_forms() {
        for (statement, expected) in [
            (
                "INSERT t SET a=1, `b,c` = 'x, y' , t.d = f(1, 2)",
                "INSERT t (a,`b,c`,d) VALUES (1,'x, y',f(1, 2)) ",
            ),
            (
                "REPLACE INTO `set` SET a='on duplicate \\' key' ON DUPLICATE KEY UPDATE a=VALUES(a), b=2",
                "REPLACE INTO `set` (a) VALUES ('on duplicate \\' key') ON DUPLICATE KEY UPDATE a=VALUES(a), b=2",
            ),
        ] {
            let found = set_as_values(statement.as_bytes(), MYSQL).unwrap();
            assert_eq!(String::from_utf8(found).unwrap(), expected);
        }
        for statement in
            ["INSERT t SET", "INSERT t SET a", "INSERT t SET a=1,", "INSERT t VALUES (1)", "SET a=1"]
        {
            assert_eq!(set_as_values(statement.as_bytes(), MYSQL), None, "{statement}");
        }
        assert_eq!(rows("INSERT INTO t VALUES ROW(1,2), row (3,4)", MYSQL).len(), 2);
        assert_eq!(rows("INSERT INTO t\nDEFAULT VALUES\n", MSSQL), [(2, Vec::new())]);
        assert_eq!(Insert::target("INSERT INTO t ( ) VALUES", Quotes::BACKQUOTES).unwrap().1.len(), 0);
        assert!(Insert::parse(b"INSERT INTO t DEFAULT", 1, MSSQL).is_none());
    }

    #[test]
    fn refuses_what_is_no_row() {
        for (statement, error) in [
            (
                "INSERT INTO t VALUES",
                "line 1: a row in parentheses was expected, not the end of the statement",
            ),
            ("INSERT INTO t VALUES (1),\n2", "line 2: a row in parentheses was expected, not \"2\""),
            ("INSERT INTO t VALUES (1,)", "line 1: a value was expected, not \")\""),
            (
                "INSERT INTO t VALUES ('a",
                "line 1: a comma or a closing parenthesis after a value was expected, not the end of the statement",
            ),
        ] {
            let mut insert = Insert::parse(statement.as_bytes(), 1, MYSQL).unwrap();
            let mut row = Row::default();
            let found = loop {
                match insert.next(&mut row) {
                    Ok(true) => {}
                    Ok(false) => panic!("{statement} was accepted"),
                    Err(error) => break error.to_string(),
                }
            };
            assert_eq!(found, error);
        }
        for statement in
            ["INSERT INTO t SELECT 1", "UPDATE t SET a = 1", "INSERT INTO t SET a = 1", "INSERT", ""]
        {
            assert!(Insert::parse(statement.as_bytes(), 1, MYSQL).is_none(), "{statement}");
        }
    }
}
