//! [`Scanner`]: splits a SQL script into statements, without keeping more than one of them in memory.
//!
//! It knows only what can contain a separator: quotes, comments, and [`Bodies`]. The rest is left to the parsers. Scripts of
//! PostgreSQL have the [`Splitter`](crate::Splitter), which the shell uses too.

use std::io::{self, Read};

use anyhow::{Result, bail, ensure};

/// The greatest size of a statement. MySQL accepts 1 GiB at most, and writes 1 MB by default.
pub const STATEMENT_BYTES_MAX: usize = 1 << 30;
const BUFFER_BYTES: usize = 256 << 10;
/// As many bytes as the scanner looks ahead.
const AHEAD: usize = 64;
/// Conditional comments for versions that begin like this are never executed. MariaDB begins its dumps with one.
const NO_VERSION: &[u8] = b"99";

/// How a dialect writes quotes, comments and ends of statements.
#[derive(Clone, Copy, Debug, Default)]
pub struct Syntax {
    /// In quotes, a backslash escapes the next character.
    pub backslashes: bool,
    /// `"…"` is a name, in which a backslash escapes nothing.
    pub ansi_quotes: bool,
    /// Whether a byte begins a character of two bytes, whose second one can look like a backslash.
    pub is_lead_byte: Option<fn(u8) -> bool>,
    /// Names are quoted with backquotes.
    pub backquotes: bool,
    /// Names are quoted with brackets.
    pub brackets: bool,
    /// `#` begins a comment.
    pub hash_comments: bool,
    /// `/* /* */ */` is one comment.
    pub nested_comments: bool,
    /// `DELIMITER //` changes the separator.
    pub delimiter_command: bool,
    /// A line `GO` ends statements.
    pub go_lines: bool,
    /// A line that begins with INSERT ends an INSERT before it. Such scripts need no separators.
    pub insert_lines: bool,
    /// The text in `/*!40101 … */` and `/*M!100100 … */` is executed.
    pub conditional_comments: bool,
    /// A line that begins with a dot is a command of its own.
    pub dot_commands: bool,
    /// The comments around a whole dump.
    pub frame: Option<Frame>,
}

/// The comments that a program writes at the beginning and at the end of a dump. A dump without the second one is cut.
#[derive(Clone, Copy, Debug)]
pub struct Frame {
    begins: &'static [&'static str],
    end: &'static str,
    is_open: bool,
}

impl Frame {
    pub const fn new(begins: &'static [&'static str], end: &'static str) -> Frame {
        Frame { begins, end, is_open: false }
    }

    /// Looks at a text that may begin with one of the comments.
    pub fn follow(&mut self, text: &[u8]) {
        if text.starts_with(self.end.as_bytes()) {
            self.is_open = false;
        } else if self.begins.iter().any(|begin| text.starts_with(begin.as_bytes())) {
            self.is_open = true;
        }
    }

    /// The script ends at this line.
    ///
    /// # Errors
    /// If it is cut.
    pub fn check(&self, line: u64) -> Result<()> {
        ensure!(!self.is_open, "line {line}: {}", incomplete(self.end));
        Ok(())
    }
}

/// Knows the statements of a dialect that contain others: routines, triggers and blocks.
pub trait Bodies {
    /// Whether a statement goes on after this text, although a semicolon or another INSERT follows. The part before `from`
    /// was seen in earlier calls; with 0, this is a new statement.
    fn is_open(&mut self, text: &[u8], from: usize, syntax: &Syntax) -> bool;

    /// Whether the last statement can contain others. Then only the separator of a `DELIMITER` command ends it.
    fn is_compound(&self) -> bool {
        false
    }
}

/// The syntax of scripts for MySQL and MariaDB.
pub const MYSQL: Syntax = Syntax {
    backslashes: true,
    backquotes: true,
    hash_comments: true,
    delimiter_command: true,
    conditional_comments: true,
    frame: Some(Frame::new(&["-- MySQL dump 10.", "-- MariaDB dump 10."], "-- Dump completed")),
    ..NONE
};

/// The syntax of the output of SQLite's `.dump`.
pub const SQLITE: Syntax = Syntax { backquotes: true, brackets: true, dot_commands: true, ..NONE };

/// The syntax of scripts for SQL Server.
pub const MSSQL: Syntax =
    Syntax { brackets: true, nested_comments: true, go_lines: true, insert_lines: true, ..NONE };

const NONE: Syntax = Syntax {
    backslashes: false,
    ansi_quotes: false,
    is_lead_byte: None,
    backquotes: false,
    brackets: false,
    hash_comments: false,
    nested_comments: false,
    delimiter_command: false,
    go_lines: false,
    insert_lines: false,
    conditional_comments: false,
    dot_commands: false,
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
    /// Statements can change it.
    pub syntax: Syntax,
    bodies: Box<dyn Bodies>,
    separator: Vec<u8>,
    /// Whether the present position is in a conditional comment.
    is_conditional: bool,
}

impl<R: Read> Scanner<R> {
    /// Reads a script from its beginning. A byte order mark is skipped.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn new(input: R, syntax: Syntax, bodies: impl Bodies + 'static) -> io::Result<Scanner<R>> {
        let mut scanner = Scanner {
            input,
            buffer: vec![0; BUFFER_BYTES],
            at: 0,
            end: 0,
            is_at_end: false,
            line: 1,
            begins_line: true,
            syntax,
            bodies: Box::new(bodies),
            separator: b";".to_vec(),
            is_conditional: false,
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
        // The text up to `seen` is the beginning of a body.
        let (mut begin, mut seen) = (0, 0);
        loop {
            self.fill()?;
            let ahead = self.ahead();
            let Some(&byte) = ahead.first() else {
                self.syntax.frame.map_or(Ok(()), |frame| frame.check(self.line))?;
                if seen > 0 && !self.syntax.go_lines && self.bodies.is_open(text, seen, &self.syntax) {
                    bail!("line {begin}: the body of this statement has no END. The file may be incomplete");
                }
                return Ok((!text.is_empty()).then_some(begin));
            };
            if text.is_empty() {
                if byte.is_ascii_whitespace() {
                    self.consume(1, None);
                    continue;
                }
                if self.syntax.dot_commands && byte == b'.' {
                    begin = self.line;
                    self.line(text)?;
                    return Ok(Some(begin));
                }
                if self.syntax.delimiter_command && word(ahead).eq_ignore_ascii_case(b"DELIMITER") {
                    let mut command = Vec::new();
                    self.line(&mut command)?;
                    let argument = command[b"DELIMITER".len()..].trim_ascii();
                    match argument.split(u8::is_ascii_whitespace).next().unwrap_or_default() {
                        [] => {}
                        [b'"', inner @ .., b'"'] | [b'\'', inner @ .., b'\''] if !inner.is_empty() => {
                            self.separator = inner.to_vec();
                        }
                        separator => self.separator = separator.to_vec(),
                    }
                    continue;
                }
            }
            if self.syntax.go_lines
                && self.begins_line
                && let Some(count) = go_count(ahead)
            {
                ensure!(
                    matches!(count, b"" | b"1"),
                    "line {}: GO repeats its batch. Run the script in SQL Server, and generate a script of the result",
                    self.line
                );
                self.line(&mut Vec::new())?;
                if text.is_empty() {
                    continue;
                }
                return Ok(Some(begin));
            }
            if self.syntax.insert_lines && self.begins_line && is_insert(ahead) && is_insert(text) {
                if !self.bodies.is_open(text, seen, &self.syntax) {
                    return Ok(Some(begin));
                }
                seen = text.len();
            }
            if self.conditional_comment() {
                if text.last().is_some_and(|last| !last.is_ascii_whitespace()) {
                    text.push(b' ');
                }
                continue;
            }
            let has_delimiter = self.separator != b";";
            let is_delimiter = has_delimiter && self.ahead().starts_with(&self.separator);
            if is_delimiter || byte == b';' && !self.is_conditional {
                let is_open = !is_delimiter
                    && !text.is_empty()
                    && (self.bodies.is_open(text, seen, &self.syntax)
                        || has_delimiter && self.bodies.is_compound());
                if is_open {
                    self.consume(1, Some(text));
                    seen = text.len();
                    continue;
                }
                self.consume(if is_delimiter { self.separator.len() } else { 1 }, None);
                self.is_conditional = false;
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
    fn line(&mut self, text: &mut Vec<u8>) -> Result<bool> {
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
            b'\'' => self.quoted(byte, syntax.backslashes, text),
            b'"' => self.quoted(byte, syntax.backslashes && !syntax.ansi_quotes, text),
            b'`' if syntax.backquotes => self.quoted(b'`', false, text),
            b'[' if syntax.brackets => self.quoted(b']', false, text),
            // What follows may be a line `GO`.
            b'\n' => {
                self.consume(1, Some(text));
                Ok(())
            }
            _ => {
                let separator = self.separator[0];
                let is_special = |byte: &u8| {
                    matches!(byte, b'\'' | b'"' | b'`' | b'[' | b';' | b'-' | b'/' | b'#' | b'*' | b'\n')
                        || *byte == separator
                };
                let rest = &self.buffer[self.at + 1..self.end];
                let count = 1 + rest.iter().position(is_special).unwrap_or(rest.len());
                self.consume(count, Some(text));
                Ok(())
            }
        }
    }

    /// Copies a quoted text.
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
            let found = match self.syntax.is_lead_byte {
                Some(is_lead) => rest
                    .iter()
                    .position(|byte| *byte == close || is_escaped && *byte == b'\\' || is_lead(*byte)),
                None if is_escaped => memchr::memchr2(close, b'\\', rest),
                None => memchr::memchr(close, rest),
            };
            match found {
                Some(at) => {
                    // The next byte may not be in the buffer yet.
                    self.consume(at, Some(text));
                    self.fill()?;
                    let ahead = self.ahead();
                    if ahead[0] == close && ahead.get(1) != Some(&close) {
                        self.consume(1, Some(text));
                        return Ok(());
                    }
                    self.consume(ahead.len().min(2), Some(text));
                }
                None => self.consume(rest.len(), Some(text)),
            }
            if text.len() > STATEMENT_BYTES_MAX {
                bail!("line {begin}: the value is longer than 1 GiB");
            }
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

    fn skip_comment(&mut self, comment: Comment) -> Result<()> {
        if comment == Comment::Line {
            if let Some(frame) = &mut self.syntax.frame {
                frame.follow(&self.buffer[self.at..self.end]);
            }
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

/// The number after `GO`, which may be empty, if the text begins with such a line.
fn go_count(text: &[u8]) -> Option<&[u8]> {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default().trim_ascii();
    let (_, rest) = line.split_at_checked(2).filter(|(go, _)| go.eq_ignore_ascii_case(b"GO"))?;
    let rest = rest.trim_ascii();
    let (count, rest) = rest.split_at(rest.iter().take_while(|byte| byte.is_ascii_digit()).count());
    matches!(rest.trim_ascii(), [] | [b';'] | [b'-', b'-', ..]).then_some(count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{mssql, mysql, sqlite};

    fn split(script: &str, syntax: Syntax, bodies: impl Bodies + 'static) -> Vec<(u64, String)> {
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
        let mut scanner = Scanner::new(Slow(script.as_bytes()), syntax, bodies).unwrap();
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
        assert_eq!(split(script, MYSQL, mysql::Blocks::default()), lines(&expected));
    }

    #[test]
    fn a_body_is_a_part_of_its_statement() {
        let whole = |first: &str| lines(&[(1, first), (2, "INSERT z")]);
        for first in [
            "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW BEGIN SET new.end = IF(a, 1, 2); INSERT x; END",
            "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW IF a THEN INSERT x; ELSEIF b THEN INSERT y; END IF",
            "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW SET a = CASE WHEN IF(a, 1, 2) THEN repeat(b, 2) END",
            "CREATE PROCEDURE p(begin int) l: BEGIN CASE a WHEN 1 THEN BEGIN END; END CASE; \
             REPEAT SELECT CASE WHEN a THEN 1 END; UNTIL a END REPEAT; WHILE a DO INSERT x; END WHILE; END l",
            "BEGIN NOT ATOMIC INSERT x; END",
            "BEGIN",
        ] {
            assert_eq!(split(&format!("{first};\nINSERT z"), MYSQL, mysql::Blocks::default()), whole(first));
        }
        let script = "DELIMITER '$$'\nSET a = 1; CREATE EVENT e DO a; b$$";
        let expected = [(2, "SET a = 1"), (2, "CREATE EVENT e DO a; b")];
        assert_eq!(split(script, MYSQL, mysql::Blocks::default()), lines(&expected));
        let first = "create temp trigger g insert on t begin select case when 1 then 2 end; insert x; end";
        assert_eq!(split(&format!("{first};\nINSERT z"), SQLITE, sqlite::Triggers), whole(first));
        for first in [
            "CREATE PROC [a]]'] AS SELECT 1",
            "CREATE PROC p AS a; INSERT x;",
            "SET a ON IF b BEGIN c; INSERT x; END",
        ] {
            let expected = lines(&[(1, first), (3, "INSERT z")]);
            assert_eq!(split(&format!("{first}\nGO\nINSERT z"), MSSQL, mssql::Batch), expected);
        }
    }

    #[test]
    fn mssql() {
        let script = "USE [a;b]\r\nGO\r\n\r\nINSERT [t] VALUES (N'GO\nINSERT\n')\nINSERT [t] VALUES (1)\ngo 1 -- c\n\
                      SELECT 1 -- c\nGO\n";
        let expected = [
            (1, "USE [a;b]"),
            (4, "INSERT [t] VALUES (N'GO\nINSERT\n')"),
            (7, "INSERT [t] VALUES (1)"),
            (9, "SELECT 1"),
        ];
        assert_eq!(split(script, MSSQL, mssql::Batch), lines(&expected));
    }

    #[test]
    fn names_the_line_of_an_open_quote() {
        let mut scanner = Scanner::new(&b"SELECT 1;\nSELECT 'a"[..], SQLITE, sqlite::Triggers).unwrap();
        let mut text = Vec::new();
        assert_eq!(scanner.statement(&mut text).unwrap(), Some(1));
        assert_eq!(
            scanner.statement(&mut text).unwrap_err().to_string(),
            "line 2: the quote ' is not closed. The file may be incomplete"
        );
    }
}
