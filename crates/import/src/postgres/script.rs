//! [`Script`]: the statements of a script for psql, and the lines of rows between them, as UTF-8.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{BufRead as _, BufReader, Read};

use anyhow::{Context as _, Result, bail, ensure};
use encoding_rs::{Encoding, UTF_8};

use super::split::{Splitter, Statement, tokens};
use crate::scan::{Frame, STATEMENT_BYTES_MAX};

const FRAME: Frame = Frame::new(&["-- PostgreSQL database dump"], "-- PostgreSQL database dump complete");

/// A reader of a script for psql.
pub struct Script<R> {
    input: BufReader<R>,
    pub splitter: Splitter,
    /// Statements that have ended in the last line.
    pending: VecDeque<Statement>,
    /// `None` is Latin-1, which the encodings of browsers lack.
    encoding: Option<&'static Encoding>,
    frame: Frame,
    /// The last line with its line break, and its number.
    bytes: Vec<u8>,
    line: u64,
}

impl<R: Read> Script<R> {
    pub fn new(input: R) -> Script<R> {
        Script {
            input: BufReader::with_capacity(256 << 10, input),
            splitter: Splitter::default(),
            pending: VecDeque::new(),
            encoding: Some(UTF_8),
            frame: FRAME,
            bytes: Vec::new(),
            line: 0,
        }
    }

    /// The next statement or command.
    ///
    /// # Errors
    /// If the script cannot be read or decoded, or is not complete.
    pub fn statement(&mut self) -> Result<Option<Statement>> {
        let (mut length, mut invalid_line) = (0, None);
        while self.pending.is_empty() {
            if !self.read_line()? {
                let last = self.last()?;
                self.pending.extend(last);
                break;
            }
            if self.splitter.is_empty() {
                self.frame.follow(&self.bytes);
                (length, invalid_line) = (0, None);
            }
            length += self.bytes.len();
            ensure!(length <= STATEMENT_BYTES_MAX, "line {}: the statement is longer than 1 GiB", self.line);
            let (text, is_invalid) = decode(self.encoding, &self.bytes);
            invalid_line = invalid_line.or(is_invalid.then_some(self.line));
            let text = text.strip_prefix('\u{feff}').filter(|_| self.line == 1).unwrap_or(&text);
            self.pending.extend(self.splitter.push(text, self.line as usize));
        }
        if let Some(line) = invalid_line {
            // Comments may have any encoding.
            let is_damaged = |sql: &str| tokens(sql).any(|token| token.text.contains('\u{fffd}'));
            if !self.splitter.is_empty() || self.pending.iter().any(|statement| is_damaged(&statement.text)) {
                return Err(self.invalid(line));
            }
        }
        Ok(self.pending.pop_front())
    }

    /// The next row of a COPY statement with its line, without the line break. `None` after the last one.
    ///
    /// # Errors
    /// If the script cannot be read or decoded, or ends before `\.`.
    pub fn row(&mut self) -> Result<Option<(u64, Cow<'_, str>)>> {
        if !self.read_line()? {
            bail!("line {}: the script ends within the rows of COPY; it is not complete", self.line + 1);
        }
        let row = self
            .bytes
            .strip_suffix(b"\n")
            .map_or(&self.bytes[..], |row| row.strip_suffix(b"\r").unwrap_or(row));
        match decode(self.encoding, row) {
            (_, true) => Err(self.invalid(self.line)),
            (text, _) => Ok((text != "\\.").then_some((self.line, text))),
        }
    }

    /// Reads the next lines in the encoding that has this name in PostgreSQL.
    ///
    /// # Errors
    /// If it is unknown.
    pub fn set_encoding(&mut self, name: &str) -> Result<()> {
        self.encoding = encoding_of(&name.to_ascii_uppercase())?;
        Ok(())
    }

    fn read_line(&mut self) -> Result<bool> {
        self.bytes.clear();
        let count = (&mut self.input).take(STATEMENT_BYTES_MAX as u64).read_until(b'\n', &mut self.bytes)?;
        self.line += u64::from(count > 0);
        ensure!(count < STATEMENT_BYTES_MAX, "line {}: the line is longer than 1 GiB", self.line);
        Ok(count > 0)
    }

    /// The statement without a semicolon at the end of the script.
    fn last(&mut self) -> Result<Option<Statement>> {
        let splitter = std::mem::take(&mut self.splitter);
        let is_open = splitter.is_quoted() || splitter.is_nested();
        let last = splitter.finish();
        if let Some(Statement { line, .. }) = last.as_ref().filter(|_| is_open) {
            bail!(
                "line {line}: a quote, comment, parenthesis or body of this statement is not closed. The file may be \
                 incomplete"
            );
        }
        self.frame.check(self.line + 1)?;
        Ok(last)
    }

    fn invalid(&self, line: u64) -> anyhow::Error {
        let name = self.encoding.map_or("LATIN1", Encoding::name);
        anyhow::anyhow!("line {line}: the text is not valid {name}. Set client_encoding in the script")
    }
}

/// The text, and whether it has bytes that are not valid.
fn decode<'a>(encoding: Option<&'static Encoding>, bytes: &'a [u8]) -> (Cow<'a, str>, bool) {
    match encoding {
        Some(encoding) => encoding.decode_without_bom_handling(bytes),
        None => (encoding_rs::mem::decode_latin1(bytes), false),
    }
}

/// An encoding by its name in PostgreSQL.
fn encoding_of(name: &str) -> Result<Option<&'static Encoding>> {
    let other =
        name.strip_prefix("WIN").map_or_else(|| name.replace('_', "-"), |page| format!("windows-{page}"));
    let label = match name {
        "LATIN1" => return Ok(None),
        "UTF8" | "UNICODE" | "SQL_ASCII" => "utf-8",
        "KOI8R" => "koi8-r",
        "KOI8U" => "koi8-u",
        "LATIN7" => "iso-8859-13",
        "LATIN8" => "iso-8859-14",
        "LATIN9" => "iso-8859-15",
        "LATIN10" => "iso-8859-16",
        "WIN866" => "ibm866",
        "EUC_CN" => "gb2312",
        "UHC" => "euc-kr",
        _ => &other,
    };
    Encoding::for_label(label.as_bytes()).map(Some).with_context(|| format!("unknown client_encoding {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn knows_the_encodings_of_postgresql() {
        for (name, bytes, expected) in [
            ("UTF8", "ä".as_bytes(), "ä"),
            ("LATIN1", b"\xe4\x80", "ä\u{80}"),
            ("WIN1251", b"\xe4", "д"),
            ("LATIN2", b"\xb3", "ł"),
            ("EUC_JP", b"\xc6\xfc", "日"),
        ] {
            assert_eq!(decode(encoding_of(name).unwrap(), bytes).0, expected, "{name}");
        }
    }

    #[test]
    fn only_comments_may_have_another_encoding() {
        let mut script = Script::new(&b"-- \xe4\nSELECT 1 -- \xe4\n;\nSELECT\n'\xe4';"[..]);
        assert_eq!(script.statement().unwrap().unwrap().line, 2);
        assert!(
            script.statement().unwrap_err().to_string().starts_with("line 5: the text is not valid UTF-8")
        );
    }
}
