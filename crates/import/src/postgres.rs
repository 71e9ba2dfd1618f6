//! [`Source`] for scripts of pg_dump and psql. Their statements run as they are; the rows of `COPY … FROM stdin` are loaded
//! in batches.

use std::collections::BTreeSet;
use std::io::Read;

use anyhow::{Context as _, Result, bail};
use encoding_rs::{Encoding, UTF_8};

use crate::copy_row::CopyRow;
use crate::input::Input;
use crate::progress::Progress;
use crate::report::{Note, Plan};
use crate::scan::{self, Scanner};
use crate::source::{self, CopyTarget, Kind, Output, Row, Statement};

/// A script of pg_dump or psql as the source of an import.
pub struct Source(Input);

impl Source {
    pub fn new(input: Input) -> Source {
        Source(input)
    }
}

impl source::Source for Source {
    fn plan(&mut self, progress: &Progress) -> Result<Plan> {
        let (mut counting, mut notes) = (Counting::default(), BTreeSet::new());
        run(&self.0, progress, &mut counting, &mut notes)?;
        Ok(Plan { notes, ..counting.0 })
    }

    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        run(&self.0, progress, out, &mut BTreeSet::new())
    }
}

/// Counts the rows, and keeps the statements that change the schema, for `--dry-run`.
#[derive(Default)]
struct Counting(Plan);

impl Output for Counting {
    fn statement(&mut self, statement: Statement) -> Result<()> {
        if let Some(table) = created_table(&statement.sql) {
            self.0.tables.push((table.to_owned(), 0));
        }
        if ["CREATE", "ALTER", "DROP", "COMMENT"].iter().any(|word| without(&statement.sql, word).is_some()) {
            self.0.schema.later.push(statement);
        }
        Ok(())
    }

    /// The table of the rows that follow becomes the last one.
    fn copy(&mut self, target: &CopyTarget) -> Result<()> {
        let tables = &mut self.0.tables;
        match tables.iter().position(|(table, _)| *table == target.table) {
            Some(at) => tables[at..].rotate_left(1),
            None => tables.push((target.table.clone(), 0)),
        }
        Ok(())
    }

    fn row(&mut self, _: &Row<'_>) -> Result<()> {
        if let Some((_, rows)) = self.0.tables.last_mut() {
            *rows += 1;
        }
        Ok(())
    }

    fn bad_row(&mut self, _: source::BadRow<'_>) -> Result<()> {
        Ok(())
    }
}

fn run(input: &Input, progress: &Progress, out: &mut dyn Output, notes: &mut BTreeSet<Note>) -> Result<()> {
    let mut database = None;
    let is_decoded = input.is_utf_16()?;
    let mut scanner = Scanner::new(input.read_script(progress)?, scan::POSTGRES)?;
    let (mut text, mut encoding) = (Vec::new(), UTF_8);
    while let Some(line) = scanner.statement(&mut text)? {
        let sql = decode(encoding, &text).with_context(|| format!("line {line}"))?.trim().to_owned();
        match statement(&sql) {
            StatementClass::Database => {
                notes.insert(Note {
                    line,
                    what: format!("{sql}: the rows are loaded into the database of --url"),
                });
            }
            StatementClass::Connect(name) => {
                // pg_dump --create begins with it. A second one would mix two databases.
                if database.as_ref().is_some_and(|other| *other != name) {
                    bail!(
                        "line {line}: the script has several databases. Dump them one by one, with pg_dump"
                    );
                }
                database = Some(name);
            }
            StatementClass::Command => command(&sql, line)?,
            StatementClass::Encoding(_) if is_decoded => {}
            StatementClass::Encoding(name) => {
                encoding = encoding_of(&name).with_context(|| format!("line {line}"))?
            }
            StatementClass::Transaction => {}
            StatementClass::Rows => rows(&mut scanner, &sql, encoding, out)?,
            StatementClass::Statement(kind) => out.statement(Statement { sql, line, kind })?,
        }
    }
    Ok(())
}

enum StatementClass {
    /// `CREATE DATABASE` and the like.
    Database,
    /// `\connect`, with the name of the database.
    Connect(String),
    /// Another command of psql.
    Command,
    /// `SET client_encoding`. The import sends UTF-8 itself.
    Encoding(String),
    /// BEGIN or COMMIT. The import has its own transactions.
    Transaction,
    /// `COPY … FROM stdin`
    Rows,
    Statement(Kind),
}

fn statement(sql: &str) -> StatementClass {
    if sql.starts_with('\\') {
        let mut words = sql.trim_end_matches(';').split_whitespace();
        return match words.next() {
            Some("\\c" | "\\connect") => {
                StatementClass::Connect(words.next_back().unwrap_or_default().to_owned())
            }
            _ => StatementClass::Command,
        };
    }
    let upper: String = sql.chars().take(300).collect::<String>().to_uppercase();
    let words: Vec<&str> =
        upper.split(|c: char| c.is_whitespace() || c == '=').filter(|w| !w.is_empty()).collect();
    match &words[..] {
        ["SET", "CLIENT_ENCODING", rest @ ..] => {
            let name = rest.iter().find(|word| **word != "TO").copied().unwrap_or_default();
            StatementClass::Encoding(name.trim_matches('\'').to_owned())
        }
        ["SET" | "RESET", ..] => StatementClass::Statement(Kind::Session),
        ["SELECT", function, ..] if function.contains("SET_CONFIG(") => {
            StatementClass::Statement(Kind::Session)
        }
        ["CREATE" | "DROP" | "ALTER", "DATABASE", ..] => StatementClass::Database,
        ["BEGIN" | "COMMIT" | "END", ..] | ["START", "TRANSACTION", ..] => StatementClass::Transaction,
        ["COPY", .., "FROM", "STDIN"] => StatementClass::Rows,
        ["COPY", ..] if upper.contains("FROM STDIN") => StatementClass::Rows,
        ["CREATE", "TABLE" | "TYPE" | "SCHEMA" | "SEQUENCE" | "DOMAIN", ..]
        | ["INSERT" | "UPDATE" | "DELETE", ..] => StatementClass::Statement(Kind::Needed),
        _ => StatementClass::Statement(Kind::Optional),
    }
}

fn command(sql: &str, line: u64) -> Result<()> {
    let name = sql.split_whitespace().next().unwrap_or_default();
    match name {
        "\\restrict" | "\\unrestrict" | "\\echo" | "\\." => Ok(()),
        _ => bail!("line {line}: {name} is a command of psql. Run the script with psql"),
    }
}

/// Gives the rows that follow a COPY statement, up to the line `\.`.
fn rows(
    scanner: &mut Scanner<impl Read>,
    sql: &str,
    encoding: &'static Encoding,
    out: &mut dyn Output,
) -> Result<()> {
    let begin = scanner.line_number();
    let (target, options) = copy_target(sql).with_context(|| format!("line {begin}: cannot read {sql}"))?;
    if !options.trim().is_empty() {
        bail!("line {begin}: COPY with options cannot be imported. Run the script with psql");
    }
    out.copy(&target)?;
    let (mut line, mut raw, mut values) = (Vec::new(), Vec::new(), CopyRow::default());
    // The rest of the line with the statement.
    scanner.line(&mut line)?;
    loop {
        let number = scanner.line_number();
        if !scanner.line(&mut line)? {
            bail!("line {number}: the script ends within the rows of COPY; it is not complete");
        }
        if line == b"\\." {
            return Ok(());
        }
        let text = decode(encoding, &line).with_context(|| format!("line {number}"))?;
        values.line(text.as_bytes());
        // The file for bad rows is a script, too.
        raw.clear();
        for part in [sql, ";\n", &text, "\n\\."] {
            raw.extend_from_slice(part.as_bytes());
        }
        out.row(&Row { line: number, values: &values, raw: &raw })?;
    }
}

/// The table that the statement creates.
fn created_table(sql: &str) -> Option<&str> {
    let mut rest = sql;
    for word in ["CREATE", "TABLE"] {
        rest = without(rest, word)?;
    }
    for word in ["IF", "NOT", "EXISTS"] {
        rest = without(rest, word).unwrap_or(rest);
    }
    Some(&rest[..name_end(rest)])
}

/// The text after this word.
fn without<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let (first, rest) = text.split_at_checked(word.len())?;
    let is_word = first.eq_ignore_ascii_case(word) && rest.starts_with(char::is_whitespace);
    is_word.then(|| rest.trim_start())
}

/// The table and the columns of `COPY table (columns) FROM stdin`, and what follows.
fn copy_target(sql: &str) -> Option<(CopyTarget, &str)> {
    let rest = sql.get(4..)?.trim_start();
    let (table, rest) = rest.split_at(name_end(rest));
    let rest = rest.trim_start();
    let (columns, rest) = match rest.strip_prefix('(') {
        Some(rest) => {
            let mut columns = Vec::new();
            let mut rest = rest;
            loop {
                rest = rest.trim_start();
                let (name, after) = rest.split_at(name_end(rest));
                columns.push(unquote(name));
                let after = after.trim_start();
                match after.strip_prefix(',') {
                    Some(next) => rest = next,
                    None => break (columns, after.strip_prefix(')')?),
                }
            }
        }
        None => (Vec::new(), rest),
    };
    let rest = rest.trim_start();
    let rest = rest.get("FROM".len()..)?.trim_start().get("STDIN".len()..)?;
    Some((CopyTarget { table: table.to_owned(), columns, header: Vec::new() }, rest))
}

/// The length of a name, which may be quoted and have a schema.
fn name_end(text: &str) -> usize {
    let mut is_quoted = false;
    for (at, c) in text.char_indices() {
        match c {
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            c if c.is_whitespace() || matches!(c, '(' | ')' | ',') => return at,
            _ => {}
        }
    }
    text.len()
}

fn unquote(name: &str) -> String {
    match name.strip_prefix('"').and_then(|name| name.strip_suffix('"')) {
        Some(name) => name.replace("\"\"", "\""),
        None => name.to_lowercase(),
    }
}

fn decode(encoding: &'static Encoding, bytes: &[u8]) -> Result<String> {
    let Some(text) = encoding.decode_without_bom_handling_and_without_replacement(bytes) else {
        bail!("the text is not valid {}. Set client_encoding in the script", encoding.name());
    };
    Ok(text.into_owned())
}

/// An encoding by its name in PostgreSQL.
fn encoding_of(name: &str) -> Result<&'static Encoding> {
    let label = match name {
        "UTF8" | "UNICODE" | "SQL_ASCII" => "utf-8".to_owned(),
        "KOI8R" => "koi8-r".to_owned(),
        "KOI8U" => "koi8-u".to_owned(),
        "LATIN9" => "iso-8859-15".to_owned(),
        "LATIN10" => "iso-8859-16".to_owned(),
        _ => match name.strip_prefix("WIN") {
            Some(page) => format!("windows-{page}"),
            None => name.replace('_', "-"),
        },
    };
    Encoding::for_label(label.as_bytes()).with_context(|| format!("unknown client_encoding {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_target_of_copy() {
        let (target, options) = copy_target("COPY public.\"a b\" (id, \"X,y\"\"\") FROM stdin").unwrap();
        assert_eq!((&target.table[..], options), ("public.\"a b\"", ""));
        assert_eq!(target.columns, ["id", "X,y\""]);
        let (target, options) = copy_target("copy t from stdin with csv").unwrap();
        assert_eq!((&target.table[..], target.columns.len(), options), ("t", 0, " with csv"));
    }

    #[test]
    fn knows_the_encodings_of_postgresql() {
        for (name, expected) in
            [("UTF8", "UTF-8"), ("WIN1251", "windows-1251"), ("LATIN2", "ISO-8859-2"), ("EUC_JP", "EUC-JP")]
        {
            assert_eq!(encoding_of(name).unwrap().name(), expected);
        }
    }
}
