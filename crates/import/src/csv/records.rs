//! [`Records`]: splits CSV text into records and values. Keeps one record in memory.
//!
//! `csv-core` does not say whether a value was quoted, and accepts text after a closing quote. Both matter here: a quoted
//! empty value is not NULL, and a quote that is not doubled must not change a value. The tests compare the two.

use std::io::Read;

use anyhow::{Context as _, Result, bail};

const BUFFER_BYTES: usize = 256 << 10;

/// How a file separates and quotes values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Format {
    /// The separator.
    pub delimiter: u8,
    /// In quotes, a backslash removes the meaning of a quote, a backslash or a line break after it.
    pub has_backslashes: bool,
}

/// A reader that splits CSV text into records and values, one record at a time.
pub struct Records<R> {
    input: R,
    buffer: Vec<u8>,
    /// The part of the buffer after the present record.
    at: usize,
    end: usize,
    is_at_end: bool,
    /// The line where the next record begins, from 1.
    line: u64,
    format: Format,
    bytes_max: usize,
    fields: Vec<Field>,
    /// Quoted values with doubled quotes, as they are without them.
    unescaped: Vec<u8>,
}

/// Where a value is.
#[derive(Clone, Copy, Debug)]
struct Field {
    begin: usize,
    end: usize,
    is_quoted: bool,
    is_unescaped: bool,
}

/// A record of the file.
pub struct Record<'a> {
    /// The line where it begins, from 1.
    pub line: u64,
    /// The text without its line break.
    pub raw: &'a str,
    /// Why it cannot be split. It then has no values.
    pub fault: Option<&'static str>,
    fields: &'a [Field],
    unescaped: &'a str,
}

/// A value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    /// The text without its quotes.
    pub text: &'a str,
    /// Whether it was quoted.
    pub is_quoted: bool,
}

/// The end of a record in the buffer.
struct RecordEnd {
    end: usize,
    next: usize,
    line_breaks: u64,
    fault: Option<&'static str>,
}

const OPEN_QUOTE: &str =
    "a quote is not closed. Double quotes within quoted values, or add --backslashes if the file writes \\\"";
const TOO_LONG: &str = "the row is longer than --max-row-bytes, or a quote is not closed";
const TEXT_AFTER_QUOTE: &str = "text follows a closing quote. Double quotes within quoted values, or add --backslashes if the file writes \\\"";

impl<R: Read> Records<R> {
    /// Reads records from UTF-8 text. A record with more than `bytes_max` bytes is an error.
    pub fn new(input: R, format: Format, bytes_max: usize) -> Records<R> {
        Records {
            input,
            buffer: vec![0; BUFFER_BYTES],
            at: 0,
            end: 0,
            is_at_end: false,
            line: 1,
            format,
            bytes_max,
            fields: Vec::new(),
            unescaped: Vec::new(),
        }
    }

    /// The next record.
    ///
    /// # Errors
    /// If the file cannot be read, or the record is too long.
    pub fn next(&mut self) -> Result<Option<Record<'_>>> {
        let scanned = loop {
            if let Some(scanned) = self.scan() {
                break scanned;
            }
            if self.is_at_end {
                return Ok(None);
            }
            if self.end - self.at > self.bytes_max {
                let found = self.first_line(TOO_LONG);
                break found.with_context(|| {
                    format!("line {}: the row is longer than --max-row-bytes", self.line)
                })?;
            }
            self.fill().with_context(|| format!("cannot read after line {}", self.line))?;
        };
        let (begin, line) = (self.at, self.line);
        self.at = scanned.next;
        self.line += scanned.line_breaks;
        let Ok(raw) = std::str::from_utf8(&self.buffer[begin..scanned.end]) else {
            bail!("line {line}: the text is not valid UTF-8. Name its encoding by --encoding")
        };
        // The parts of valid text between quotes are valid.
        let unescaped = std::str::from_utf8(&self.unescaped).unwrap_or_default();
        Ok(Some(Record { line, raw, fault: scanned.fault, fields: &self.fields, unescaped }))
    }

    /// Reads until the buffer is full.
    fn fill(&mut self) -> std::io::Result<()> {
        self.buffer.copy_within(self.at..self.end, 0);
        self.end -= self.at;
        self.at = 0;
        if self.end * 2 > self.buffer.len() {
            self.buffer.resize(self.buffer.len() * 2, 0);
        }
        while self.end < self.buffer.len() {
            match self.input.read(&mut self.buffer[self.end..]) {
                Ok(0) => {
                    self.is_at_end = true;
                    break;
                }
                Ok(count) => self.end += count,
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Splits the record that begins at `at`. Returns nothing if its end is not in the buffer.
    fn scan(&mut self) -> Option<RecordEnd> {
        self.fields.clear();
        self.unescaped.clear();
        let text = &self.buffer[self.at..self.end];
        if text.is_empty() {
            return None;
        }
        let (mut at, mut line_breaks) = (0, 0);
        loop {
            let mut begin = at;
            if text.get(at) == Some(&b' ') {
                // `a, "b"`
                let spaces = text[at..].iter().take_while(|byte| **byte == b' ').count();
                match text.get(at + spaces) {
                    Some(b'"') => begin += spaces,
                    None if !self.is_at_end => return None,
                    _ => {}
                }
            }
            if text.get(begin) == Some(&b'"') {
                let Some(end) = quoted(text, begin + 1, self.format, &mut self.unescaped, &mut self.fields)
                else {
                    return if self.is_at_end { self.first_line(OPEN_QUOTE) } else { None };
                };
                line_breaks += count_line_breaks(&text[begin..end]);
                at = end + text[end..].iter().take_while(|byte| **byte == b' ').count();
                match text.get(at) {
                    None if !self.is_at_end => return None,
                    None | Some(b'\n' | b'\r') => {}
                    Some(byte) if *byte == self.format.delimiter => {}
                    Some(_) => return self.first_line(TEXT_AFTER_QUOTE),
                }
            } else {
                let found = memchr::memchr3(self.format.delimiter, b'\n', b'\r', &text[at..]);
                if found.is_none() && !self.is_at_end {
                    return None;
                }
                at = found.map_or(text.len(), |found| at + found);
                self.fields.push(Field { begin, end: at, is_quoted: false, is_unescaped: false });
            }
            let line_break = match (text.get(at), text.get(at + 1)) {
                (None, _) => 0,
                (Some(b'\r'), None) if !self.is_at_end => return None,
                (Some(b'\r'), Some(b'\n')) => 2,
                (Some(b'\r' | b'\n'), _) => 1,
                (Some(_), next) => {
                    at += 1;
                    if next.is_none() && !self.is_at_end {
                        return None;
                    }
                    continue;
                }
            };
            let (end, next) = (self.at + at, self.at + at + line_break);
            return Some(RecordEnd { end, next, line_breaks: line_breaks + 1, fault: None });
        }
    }

    /// A record that cannot be split ends at its first line break, so that the rows after it are read.
    fn first_line(&mut self, fault: &'static str) -> Option<RecordEnd> {
        self.fields.clear();
        self.unescaped.clear();
        let text = &self.buffer[self.at..self.end];
        let length = match memchr::memchr2(b'\n', b'\r', text) {
            Some(length) => length,
            None if self.is_at_end => text.len(),
            None => return None,
        };
        let line_break = if text[length..].starts_with(b"\r\n") { 2 } else { 1 };
        let (end, next) = (self.at + length, (self.at + length + line_break).min(self.end));
        Some(RecordEnd { end, next, line_breaks: 1, fault: Some(fault) })
    }
}

/// Adds the quoted value whose text begins at `begin`. Returns the place after its closing quote.
fn quoted(
    text: &[u8],
    begin: usize,
    format: Format,
    unescaped: &mut Vec<u8>,
    fields: &mut Vec<Field>,
) -> Option<usize> {
    let (mut from, unescaped_begin, mut is_unescaped) = (begin, unescaped.len(), false);
    let mut search = begin;
    loop {
        let rest = text.get(search..)?;
        let found = if format.has_backslashes {
            memchr::memchr2(b'"', b'\\', rest)
        } else {
            memchr::memchr(b'"', rest)
        };
        let at = search + found?;
        let is_escape = match (text[at], text.get(at + 1)) {
            (b'"', next) => next == Some(&b'"'),
            (_, Some(b'"' | b'\\' | b'\n' | b'\r')) => true,
            _ => {
                search = at + 1;
                continue;
            }
        };
        if is_escape {
            // Without the first of the two characters.
            unescaped.extend_from_slice(&text[from..at]);
            (from, search, is_unescaped) = (at + 1, at + 2, true);
            continue;
        }
        let (begin, end) = if is_unescaped {
            unescaped.extend_from_slice(&text[from..at]);
            (unescaped_begin, unescaped.len())
        } else {
            (begin, at)
        };
        fields.push(Field { begin, end, is_quoted: true, is_unescaped });
        return Some(at + 1);
    }
}

/// Counts `\n`, `\r\n` and `\r`.
fn count_line_breaks(text: &[u8]) -> u64 {
    let is_break = |at: usize| text[at] == b'\n' || text.get(at + 1) != Some(&b'\n');
    memchr::memchr2_iter(b'\n', b'\r', text).filter(|at| is_break(*at)).count() as u64
}

impl<'a> Record<'a> {
    /// The number of values.
    pub fn len(&self) -> usize {
        self.fields.len()
    }

    /// A value. Empty if the record has fewer.
    pub fn get(&self, at: usize) -> Value<'a> {
        let Some(field) = self.fields.get(at) else { return Value { text: "", is_quoted: false } };
        let text = if field.is_unescaped { self.unescaped } else { self.raw };
        // Values end at ASCII characters, so the range is valid.
        Value { text: text.get(field.begin..field.end).unwrap_or_default(), is_quoted: field.is_quoted }
    }

    /// All values.
    pub fn values(&self) -> impl Iterator<Item = Value<'a>> + '_ {
        (0..self.len()).map(|at| self.get(at))
    }

    /// Whether it has no values: an empty line, only separators, or only lines that are drawn.
    pub fn is_empty(&self) -> bool {
        self.fault.is_none()
            && (self.is_rule()
                || self
                    .values()
                    .all(|value| value.text.trim().is_empty() && (self.len() > 1 || !value.is_quoted)))
    }

    /// Whether this is a line between the rows of a table that a program has drawn: `+----+------+`, `|---|:--:|`.
    pub fn is_rule(&self) -> bool {
        let is_drawn = |byte: u8| matches!(byte, b'-' | b'+' | b'=' | b':' | b'|' | b' ');
        // Most rows end the search at their first character.
        self.raw.bytes().next().is_some_and(is_drawn)
            && self.raw.contains("--")
            && (self.len() > 1 || self.raw.contains("-+"))
            && self.values().all(|value| {
                let text = value.text.trim();
                text.is_empty() || text.contains("--") && text.bytes().all(is_drawn)
            })
    }

    /// The line where a value begins.
    pub fn line_of(&self, at: usize) -> u64 {
        // Values before it that have line breaks are quoted, and appear in the raw text.
        let before = match self.fields.get(at) {
            Some(field) if !field.is_unescaped => field.begin,
            _ => 0,
        };
        self.line + count_line_breaks(&self.raw.as_bytes()[..before])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives one byte at a time, so that everything is cut somewhere.
    struct Slow<'a>(&'a [u8]);
    impl Read for Slow<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
            let Some((first, rest)) = self.0.split_first() else { return Ok(0) };
            (buffer[0], self.0) = (*first, rest);
            Ok(1)
        }
    }

    const COMMAS: Format = Format { delimiter: b',', has_backslashes: false };

    fn split(text: &str) -> Vec<(u64, Vec<String>)> {
        split_as(text, COMMAS)
    }

    fn split_as(text: &str, format: Format) -> Vec<(u64, Vec<String>)> {
        let mut records = Records::new(Slow(text.as_bytes()), format, 1 << 20);
        // So small that it is filled again for each record.
        records.buffer = vec![0; 2];
        let mut out = Vec::new();
        while let Some(record) = records.next().unwrap() {
            let values = record.values().map(|value| value.text.to_owned());
            let values = match record.fault {
                Some(fault) => vec![fault.to_owned(), record.raw.to_owned()],
                None => values.collect(),
            };
            out.push((record.line, values));
        }
        out
    }

    fn expected(records: &[(u64, &[&str])]) -> Vec<(u64, Vec<String>)> {
        records
            .iter()
            .map(|(line, values)| (*line, values.iter().map(ToString::to_string).collect()))
            .collect()
    }

    #[test]
    fn splits_records() {
        let text = "a,b\r\n\"x\r\ny\",\"say \"\"hi\"\"\"\n, \"p, q\" ,5\" disk\r\"\"\n\n1,";
        let records: &[(u64, &[&str])] = &[
            (1, &["a", "b"]),
            (2, &["x\r\ny", "say \"hi\""]),
            (4, &["", "p, q", "5\" disk"]),
            (5, &[""]),
            (6, &[""]),
            (7, &["1", ""]),
        ];
        assert_eq!(split(text), expected(records));
    }

    #[test]
    fn reads_backslashes() {
        let text = r#""a \"b\", ""c"" \x\\","\"#.to_owned() + "\n\",d\n";
        let records: &[(u64, &[&str])] = &[(1, &["a \"b\", \"c\" \\x\\", "\n", "d"])];
        assert_eq!(split_as(&text, Format { has_backslashes: true, ..COMMAS }), expected(records));
    }

    #[test]
    fn continues_after_a_wrong_quote() {
        let records: &[(u64, &[&str])] = &[
            (1, &["1", "a"]),
            (2, &[TEXT_AFTER_QUOTE, "2,\"a\" b"]),
            (3, &[OPEN_QUOTE, "3,\"a"]),
            (4, &["4", "b"]),
        ];
        assert_eq!(split("1,a\n2,\"a\" b\n3,\"a\n4,b\n"), expected(records));
    }

    #[test]
    fn limits_the_size_of_a_row() {
        let text = format!("1,a\n2,{}\n", "x".repeat(1 << 20));
        let mut records = Records::new(text.as_bytes(), COMMAS, 1000);
        assert!(records.next().unwrap().is_some());
        let error = records.next().err().unwrap().to_string();
        assert_eq!(error, "line 2: the row is longer than --max-row-bytes");
    }

    #[test]
    fn agrees_with_csv_core() {
        let parts = ["", "a", "ü", "\"", ",", "\n", "\r\n", " ", "xyz"];
        let mut state = 1_u64;
        let mut random = |below: usize| {
            state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            usize::try_from(state >> 33).unwrap() % below
        };
        for _ in 0..300 {
            let rows: Vec<Vec<String>> = (0..random(5) + 1)
                .map(|_| {
                    (0..3).map(|_| (0..random(4)).map(|_| parts[random(parts.len())]).collect()).collect()
                })
                .collect();
            let (mut writer, mut text, mut out) = (csv_core::Writer::new(), Vec::new(), [0; 4096]);
            for row in &rows {
                for (at, value) in row.iter().enumerate() {
                    if at > 0 {
                        let (_, count) = writer.delimiter(&mut out);
                        text.extend_from_slice(&out[..count]);
                    }
                    let (_, _, count) = writer.field(value.as_bytes(), &mut out);
                    text.extend_from_slice(&out[..count]);
                }
                let (_, count) = writer.terminator(&mut out);
                text.extend_from_slice(&out[..count]);
            }
            let (_, count) = writer.finish(&mut out);
            text.extend_from_slice(&out[..count]);
            let text = String::from_utf8(text).unwrap();
            let read: Vec<Vec<String>> = split(&text).into_iter().map(|(_, values)| values).collect();
            assert_eq!(read, rows, "{text:?}");
        }
    }
}
