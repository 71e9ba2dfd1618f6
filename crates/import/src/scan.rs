//! [`Scanner`]: splits a SQL script into statements, without keeping more than one of them in memory.
//!
//! It knows only what can contain a separator: quotes and comments. The rest is left to the parsers.

use std::io::{self, Read};

use anyhow::{Result, bail};

/// The greatest size of a statement. MySQL accepts 1 GiB at most, and writes 1 MB by default.
const STATEMENT_BYTES_MAX: usize = 1 << 30;
const BUFFER_BYTES: usize = 256 << 10;
/// As many bytes as the scanner looks ahead.
const AHEAD: usize = 64;
/// Conditional comments for versions that begin like this are never executed. MariaDB begins its dumps with one.
const NO_VERSION: &[u8] = b"99";

/// How a dialect writes quotes, comments and ends of statements.
#[derive(Clone, Copy, Debug, Default)]
pub struct Syntax {
    /// In quotes, a backslash escapes the next character. In PostgreSQL that holds only for `E'…'`.
    pub backslashes: bool,
    /// Names are quoted with backquotes.
    pub backquotes: bool,
    /// Names are quoted with brackets.
    pub brackets: bool,
    /// `#` begins a comment.
    pub hash_comments: bool,
    /// `/* /* */ */` is one comment.
    pub nested_comments: bool,
    /// `$tag$ … $tag$` is a string.
    pub dollar_quotes: bool,
    /// `DELIMITER //` changes the separator.
    pub delimiter_command: bool,
    /// A line `GO` ends statements.
    pub go_lines: bool,
    /// A line that begins with INSERT ends an INSERT before it. Such scripts need no separators.
    pub insert_lines: bool,
    /// The text in `/*!40101 … */` and `/*M!100100 … */` is executed.
    pub conditional_comments: bool,
    /// A line that begins with a backslash is a command of its own.
    pub psql_commands: bool,
    /// The comments around a whole dump.
    pub frame: Option<Frame>,
}

/// The comments that a program writes at the beginning and at the end of a dump. A dump without the second one is cut.
#[derive(Clone, Copy, Debug)]
pub struct Frame {
    begins: &'static [&'static str],
    end: &'static str,
}

/// The syntax of scripts for MySQL and MariaDB.
pub const MYSQL: Syntax = Syntax {
    backslashes: true,
    backquotes: true,
    brackets: false,
    hash_comments: true,
    nested_comments: false,
    dollar_quotes: false,
    delimiter_command: true,
    go_lines: false,
    insert_lines: false,
    conditional_comments: true,
    psql_commands: false,
    frame: Some(Frame { begins: &["-- MySQL dump 10.", "-- MariaDB dump 10."], end: "-- Dump completed" }),
};

/// The syntax of scripts for psql.
pub const POSTGRES: Syntax = Syntax {
    backslashes: false,
    backquotes: false,
    brackets: false,
    hash_comments: false,
    nested_comments: true,
    dollar_quotes: true,
    delimiter_command: false,
    go_lines: false,
    insert_lines: false,
    conditional_comments: false,
    psql_commands: true,
    frame: Some(Frame {
        begins: &["-- PostgreSQL database dump"],
        end: "-- PostgreSQL database dump complete",
    }),
};

/// The syntax of the output of SQLite's `.dump`.
pub const SQLITE: Syntax = Syntax { backquotes: true, brackets: true, ..NONE };

/// The syntax of scripts for SQL Server.
pub const MSSQL: Syntax =
    Syntax { brackets: true, nested_comments: true, go_lines: true, insert_lines: true, ..NONE };

const NONE: Syntax = Syntax {
    backslashes: false,
    backquotes: false,
    brackets: false,
    hash_comments: false,
    nested_comments: false,
    dollar_quotes: false,
    delimiter_command: false,
    go_lines: false,
    insert_lines: false,
    conditional_comments: false,
    psql_commands: false,
    frame: None,
};

/// A reader that splits a SQL script into statements, one at a time.
pub struct Scanner<R> {
    input: R,
    buffer: Vec<u8>,
    /// The part of the buffer that is not consumed.
    at: usize,
    end: usize,
    is_at_end: bool,
    /// The present line, from 1.
    line: u64,
    /// Whether the next byte begins a line.
    begins_line: bool,
    syntax: Syntax,
    separator: Vec<u8>,
    /// Whether the present position is in a conditional comment.
    is_conditional: bool,
    /// Whether only a line `GO` ends the present statement.
    reads_batch: bool,
    /// The comment that must still follow, after the first one of a [`Frame`].
    awaited: Option<&'static str>,
}

impl<R: Read> Scanner<R> {
    /// Reads a script from its beginning. A byte order mark is skipped.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn new(input: R, syntax: Syntax) -> io::Result<Scanner<R>> {
        let mut scanner = Scanner {
            input,
            buffer: vec![0; BUFFER_BYTES],
            at: 0,
            end: 0,
            is_at_end: false,
            line: 1,
            begins_line: true,
            syntax,
            separator: b";".to_vec(),
            is_conditional: false,
            reads_batch: false,
            awaited: None,
        };
        scanner.fill()?;
        if scanner.ahead().starts_with(b"\xef\xbb\xbf") {
            scanner.at += 3;
        }
        Ok(scanner)
    }

    /// Reads the next statement into `text`, without its separator and its comments. Their line breaks stay, so that lines
    /// can be counted in the statement. The text in a conditional comment of MySQL (`/*!40101 … */`) is a part of the
    /// statement. Returns the line where it begins.
    ///
    /// # Errors
    /// If the script cannot be read, a statement is too long, or the dump is cut.
    pub fn statement(&mut self, text: &mut Vec<u8>) -> Result<Option<u64>> {
        text.clear();
        let mut begin = 0;
        loop {
            self.fill()?;
            let ahead = self.ahead();
            let Some(&byte) = ahead.first() else {
                if let Some(end) = self.awaited {
                    bail!("line {}: {}", self.line, incomplete(end));
                }
                return Ok((!text.is_empty()).then_some(begin));
            };
            if text.is_empty() {
                if byte.is_ascii_whitespace() {
                    self.consume(1, None);
                    continue;
                }
                if self.syntax.psql_commands && byte == b'\\' {
                    begin = self.line;
                    self.line(text)?;
                    return Ok(Some(begin));
                }
                if self.syntax.delimiter_command && word(ahead).eq_ignore_ascii_case(b"DELIMITER") {
                    let mut command = Vec::new();
                    self.line(&mut command)?;
                    let separator = command[b"DELIMITER".len()..].trim_ascii();
                    if !separator.is_empty() {
                        self.separator = separator.to_vec();
                    }
                    continue;
                }
            }
            if self.syntax.go_lines && self.begins_line && is_go(ahead) {
                self.line(&mut Vec::new())?;
                if text.is_empty() && !self.reads_batch {
                    continue;
                }
                return Ok(Some(begin));
            }
            let is_next_insert = self.syntax.insert_lines && self.begins_line && is_insert(ahead);
            if is_next_insert && is_insert(text) && !self.reads_batch {
                return Ok(Some(begin));
            }
            if self.conditional_comment() {
                if text.last().is_some_and(|last| !last.is_ascii_whitespace()) {
                    text.push(b' ');
                }
                continue;
            }
            if !self.is_conditional && !self.reads_batch && self.ahead().starts_with(&self.separator) {
                self.consume(self.separator.len(), None);
                if text.is_empty() {
                    continue;
                }
                return Ok(Some(begin));
            }
            if let Some(comment) = self.comment() {
                let line = self.line;
                self.skip_comment(comment)?;
                if !text.is_empty() {
                    text.push(b' ');
                    text.extend((line..self.line).map(|_| b'\n'));
                }
                continue;
            }
            if begin == 0 {
                begin = self.line;
            }
            self.token(text)?;
            if text.len() > STATEMENT_BYTES_MAX {
                bail!("line {begin}: the statement is longer than 1 GiB");
            }
        }
    }

    /// Reads the rest of the present line into `text`, without the line break. Returns false at the end of the script.
    ///
    /// # Errors
    /// If the script cannot be read.
    pub fn line(&mut self, text: &mut Vec<u8>) -> Result<bool> {
        text.clear();
        loop {
            self.fill()?;
            if self.ahead().is_empty() {
                return Ok(!text.is_empty());
            }
            let rest = self.ahead();
            let found = memchr::memchr(b'\n', rest);
            let count = found.map_or(rest.len(), |at| at + 1);
            self.consume(count, Some(text));
            if found.is_some() {
                text.pop();
                if text.last() == Some(&b'\r') {
                    text.pop();
                }
                return Ok(true);
            }
            if text.len() > STATEMENT_BYTES_MAX {
                bail!("line {}: the line is longer than 1 GiB", self.line);
            }
        }
    }

    /// Reads everything up to the next line `GO` into `text`: the rest of a procedure, for example.
    ///
    /// # Errors
    /// If the script cannot be read, or the batch is too long.
    pub fn batch(&mut self, text: &mut Vec<u8>) -> Result<()> {
        self.reads_batch = true;
        let read = self.statement(text);
        self.reads_batch = false;
        read.map(|_| ())
    }

    /// The number of the line that is read next.
    pub fn line_number(&self) -> u64 {
        self.line
    }

    /// The next bytes.
    fn ahead(&self) -> &[u8] {
        &self.buffer[self.at..self.end]
    }

    /// Reads until there are at least [`AHEAD`] next bytes, or the script ends.
    fn fill(&mut self) -> io::Result<()> {
        while self.end - self.at < AHEAD && !self.is_at_end {
            self.buffer.copy_within(self.at..self.end, 0);
            (self.at, self.end) = (0, self.end - self.at);
            match self.input.read(&mut self.buffer[self.end..]) {
                Ok(0) => self.is_at_end = true,
                Ok(count) => self.end += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn consume(&mut self, count: usize, text: Option<&mut Vec<u8>>) {
        let bytes = &self.buffer[self.at..self.at + count];
        self.line += memchr::memchr_iter(b'\n', bytes).count() as u64;
        self.begins_line = bytes.last().map_or(self.begins_line, |last| *last == b'\n');
        if let Some(text) = text {
            text.extend_from_slice(bytes);
        }
        self.at += count;
    }

    /// Copies one token: a string or a quoted name, or everything up to a byte that needs a decision.
    fn token(&mut self, text: &mut Vec<u8>) -> Result<()> {
        let syntax = self.syntax;
        let ahead = self.ahead();
        let byte = ahead[0];
        match byte {
            b'\'' | b'"' => {
                let is_escaped =
                    syntax.backslashes || (syntax.dollar_quotes && byte == b'\'' && is_escape_prefix(text));
                self.quoted(byte, is_escaped, text)
            }
            b'`' if syntax.backquotes => self.quoted(b'`', false, text),
            b'[' if syntax.brackets => self.quoted(b']', false, text),
            b'$' if syntax.dollar_quotes => match dollar_tag(ahead, text) {
                Some(length) => {
                    let tag = ahead[..length].to_vec();
                    self.consume(length, Some(text));
                    self.until(&tag, text)
                }
                None => {
                    self.consume(1, Some(text));
                    Ok(())
                }
            },
            // What follows may be a line `GO`.
            b'\n' => {
                self.consume(1, Some(text));
                Ok(())
            }
            _ => {
                let separator = self.separator[0];
                let is_special = |byte: &u8| {
                    matches!(byte, b'\'' | b'"' | b'`' | b'[' | b'$' | b'-' | b'/' | b'#' | b'*' | b'\n')
                        || *byte == separator
                };
                let rest = &self.buffer[self.at + 1..self.end];
                let count = 1 + rest.iter().position(is_special).unwrap_or(rest.len());
                self.consume(count, Some(text));
                Ok(())
            }
        }
    }

    /// Copies a quoted text. A doubled quote looks like two texts side by side, which makes no difference here.
    fn quoted(&mut self, close: u8, is_escaped: bool, text: &mut Vec<u8>) -> Result<()> {
        let begin = self.line;
        self.consume(1, Some(text));
        loop {
            self.fill()?;
            if self.ahead().is_empty() {
                bail!(
                    "line {begin}: the quote {} is not closed. The file may be incomplete",
                    char::from(close)
                );
            }
            let rest = self.ahead();
            let found =
                if is_escaped { memchr::memchr2(close, b'\\', rest) } else { memchr::memchr(close, rest) };
            match found {
                Some(at) if rest[at] == close => {
                    self.consume(at + 1, Some(text));
                    return Ok(());
                }
                Some(at) => {
                    // The byte after a backslash may not be in the buffer yet.
                    self.consume(at, Some(text));
                    self.fill()?;
                    let count = self.ahead().len().min(2);
                    self.consume(count, Some(text));
                }
                None => self.consume(rest.len(), Some(text)),
            }
            if text.len() > STATEMENT_BYTES_MAX {
                bail!("line {begin}: the value is longer than 1 GiB");
            }
        }
    }

    /// Copies everything up to and including `end`.
    fn until(&mut self, end: &[u8], text: &mut Vec<u8>) -> Result<()> {
        let begin = self.line;
        loop {
            self.fill()?;
            let ahead = self.ahead();
            if ahead.is_empty() {
                bail!("line {begin}: {} is not closed", String::from_utf8_lossy(end));
            }
            if ahead.starts_with(end) {
                self.consume(end.len(), Some(text));
                return Ok(());
            }
            let rest = &self.buffer[self.at + 1..self.end];
            let count = 1 + memchr::memchr(end[0], rest).unwrap_or(rest.len());
            self.consume(count, Some(text));
        }
    }

    /// Skips the beginning or the end of a conditional comment. Returns whether there was one.
    fn conditional_comment(&mut self) -> bool {
        if !self.syntax.conditional_comments {
            return false;
        }
        let ahead = self.ahead();
        if self.is_conditional && ahead.starts_with(b"*/") {
            self.is_conditional = false;
            self.consume(2, None);
            return true;
        }
        let rest = ahead.strip_prefix(b"/*!").or_else(|| ahead.strip_prefix(b"/*M!"));
        let Some(rest) = rest else { return false };
        let digits = rest.iter().take(6).take_while(|byte| byte.is_ascii_digit()).count();
        if rest[..digits].starts_with(NO_VERSION) {
            return false;
        }
        let count = ahead.len() - rest.len() + digits;
        self.is_conditional = true;
        self.consume(count, None);
        true
    }

    /// The comment that begins here.
    fn comment(&self) -> Option<Comment> {
        let syntax = self.syntax;
        match self.ahead() {
            // MySQL needs a space after the dashes.
            [b'-', b'-', rest @ ..]
                if !syntax.hash_comments || rest.first().is_none_or(u8::is_ascii_whitespace) =>
            {
                Some(Comment::Line)
            }
            [b'#', ..] if syntax.hash_comments => Some(Comment::Line),
            [b'/', b'*', ..] => Some(Comment::Block),
            _ => None,
        }
    }

    /// Looks at the comment that begins here.
    fn follow_frame(&mut self) {
        let Some(Frame { begins, end }) = self.syntax.frame else { return };
        if self.ahead().starts_with(end.as_bytes()) {
            self.awaited = None;
        } else if begins.iter().any(|begin| self.ahead().starts_with(begin.as_bytes())) {
            self.awaited = Some(end);
        }
    }

    fn skip_comment(&mut self, comment: Comment) -> Result<()> {
        if comment == Comment::Line {
            self.follow_frame();
            // The line break stays: it may be followed by `GO`.
            loop {
                self.fill()?;
                let rest = self.ahead();
                let found = memchr::memchr(b'\n', rest);
                let count = found.unwrap_or(rest.len());
                self.consume(count, None);
                if found.is_some() || count == 0 {
                    return Ok(());
                }
            }
        }
        let (begin, mut depth) = (self.line, 0);
        loop {
            self.fill()?;
            match self.ahead() {
                [] => bail!("line {begin}: the comment is not closed"),
                [b'*', b'/', ..] => {
                    self.consume(2, None);
                    depth -= 1;
                }
                [b'/', b'*', ..] if depth == 0 || self.syntax.nested_comments => {
                    self.consume(2, None);
                    depth += 1;
                }
                _ => self.consume(1, None),
            }
            if depth == 0 {
                return Ok(());
            }
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comment {
    Line,
    Block,
}

/// The message for a dump that lacks this last line.
pub fn incomplete(end: &str) -> String {
    format!(
        "the dump is not complete: it ends without \"{end}\". Dump again. To import this part of it, add that line \
         to its end"
    )
}

/// The word at the beginning.
fn word(text: &[u8]) -> &[u8] {
    let end =
        text.iter().position(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_').unwrap_or(text.len());
    &text[..end]
}

fn is_insert(text: &[u8]) -> bool {
    word(text).eq_ignore_ascii_case(b"INSERT")
}

/// Whether the text begins with a line `GO` or `GO 5`.
fn is_go(text: &[u8]) -> bool {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
    let Some((go, rest)) = line.split_at_checked(2) else { return false };
    let rest = rest.trim_ascii();
    go.eq_ignore_ascii_case(b"GO") && (rest == b";" || rest.iter().all(u8::is_ascii_digit))
}

/// Whether the text before a quote makes it a string with escapes: `E'…'`.
fn is_escape_prefix(text: &[u8]) -> bool {
    match text {
        [.., before, b'E' | b'e'] => !before.is_ascii_alphanumeric() && *before != b'_',
        [b'E' | b'e'] => true,
        _ => false,
    }
}

/// The length of the tag `$…$` that begins here, if it is one.
fn dollar_tag(ahead: &[u8], before: &[u8]) -> Option<usize> {
    if before.last().is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_') {
        return None;
    }
    let end = 1 + ahead[1..].iter().position(|byte| *byte == b'$')?;
    let tag = &ahead[1..end];
    let is_name = tag.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_' || *byte >= 0x80);
    (is_name && !tag.first().is_some_and(u8::is_ascii_digit)).then_some(end + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(script: &str, syntax: Syntax) -> Vec<(u64, String)> {
        /// Gives one byte at a time, so that every token is cut somewhere.
        struct Slow<'a>(&'a [u8]);
        impl Read for Slow<'_> {
            fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
                let (count, _) =
                    (self.0.len().min(1), buffer[0] = self.0.first().copied().unwrap_or_default());
                self.0 = &self.0[count..];
                Ok(count)
            }
        }
        let mut scanner = Scanner::new(Slow(script.as_bytes()), syntax).unwrap();
        let (mut text, mut out) = (Vec::new(), Vec::new());
        while let Some(line) = scanner.statement(&mut text).unwrap() {
            out.push((line, String::from_utf8(text.clone()).unwrap().trim_end().to_owned()));
        }
        out
    }

    fn lines(statements: &[(u64, &str)]) -> Vec<(u64, String)> {
        statements.iter().map(|(line, text)| (*line, (*text).to_owned())).collect()
    }

    #[test]
    fn mysql() {
        let script = "/*M!999999\\- sandbox */\n-- a; b\n/*!40101 SET NAMES utf8 */;\nINSERT INTO `a;b` VALUES ('x\\';','it''s;',\"q;\");\n\
                      DELIMITER ;;\n/*!50003 CREATE*/ /*!50017 DEFINER=`a`@`*/`*/ /*!50003 TRIGGER t BEGIN /* a */ b; END */;;\n\
                      delimiter ;\nSELECT 1--2 /* a\n; */ + 3";
        let expected = [
            (3, "SET NAMES utf8"),
            (4, "INSERT INTO `a;b` VALUES ('x\\';','it''s;',\"q;\")"),
            (6, "CREATE   DEFINER=`a`@`*/`   TRIGGER t BEGIN   b; END"),
            (8, "SELECT 1--2  \n + 3"),
        ];
        assert_eq!(split(script, MYSQL), lines(&expected));
    }

    #[test]
    fn postgres() {
        let script = "\\restrict abc\nSELECT 'a\\', E'b\\';', $1 ; /* a /* ; */ ; */\nDO $x$ a; $$ ; $$ $x$;";
        let expected =
            [(1, "\\restrict abc"), (2, "SELECT 'a\\', E'b\\';', $1"), (3, "DO $x$ a; $$ ; $$ $x$")];
        assert_eq!(split(script, POSTGRES), lines(&expected));
    }

    #[test]
    fn mssql() {
        let script = "USE [a;b]\r\nGO\r\n\r\nINSERT [t] VALUES (N'GO\nINSERT\n')\nINSERT [t] VALUES (1)\ngo 2\n\
                      SELECT 1 -- c\nGO\n";
        let expected = [
            (1, "USE [a;b]"),
            (4, "INSERT [t] VALUES (N'GO\nINSERT\n')"),
            (7, "INSERT [t] VALUES (1)"),
            (9, "SELECT 1"),
        ];
        assert_eq!(split(script, MSSQL), lines(&expected));
    }

    #[test]
    fn names_the_line_of_an_open_quote() {
        let mut scanner = Scanner::new(&b"SELECT 1;\nSELECT 'a"[..], SQLITE).unwrap();
        let mut text = Vec::new();
        assert_eq!(scanner.statement(&mut text).unwrap(), Some(1));
        assert_eq!(
            scanner.statement(&mut text).unwrap_err().to_string(),
            "line 2: the quote ' is not closed. The file may be incomplete"
        );
    }
}
