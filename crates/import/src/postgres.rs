//! [`Source`] for scripts of pg_dump and psql. Their statements run as they are; the rows of `COPY … FROM stdin` are loaded
//! in batches.

pub(crate) mod definition;
mod large_object;
pub(crate) mod reduction;
mod root_role;
mod script;
mod sequences;
pub mod split;

use std::collections::BTreeSet;
use std::io::Read;

use anyhow::{Context as _, Result, bail, ensure};

use self::definition::{CompositeTypes, Definition, list, name_len};
use self::large_object::LargeObjects;
use self::root_role::RootRole;
use self::script::Script;
use self::sequences::Sequences;
use self::split::{Token, text_of, tokens};
use crate::copy_row::CopyRow;
use crate::input::Input;
use crate::losses;
use crate::progress::Progress;
use crate::report::{Note, Plan};
use crate::source::{self, CopyTarget, Kind, Output, Row, Statement};

/// Settings that decide what the statements and values after them mean.
const NEEDED_SETTINGS: &[&str] = &[
    "SEARCH_PATH",
    "SCHEMA",
    "DATESTYLE",
    "INTERVALSTYLE",
    "TIMEZONE",
    "ZONE",
    "LC_MONETARY",
    "ARRAY_NULLS",
];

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
        if tokens(&statement.sql)
            .next()
            .is_some_and(|first| first.is_one_of(&["CREATE", "ALTER", "DROP", "COMMENT"]))
        {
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
    let is_decoded = input.is_utf_16()?;
    let mut script = Script::new(input.read_script(progress)?);
    let (mut database, mut large_objects, mut types) =
        (None, LargeObjects::default(), CompositeTypes::default());
    let (mut root, mut sequences) = (RootRole::default(), Sequences::default());
    while let Some(statement) = script.statement()? {
        let (class, line, sql) = (classify(&statement), statement.line as u64, statement.text.trim_end());
        let mut note = |line, what| notes.insert(Note { line, what });
        let mut run = |sql, kind| out.statement(Statement { sql, line, kind });
        let context = || format!("line {line}");
        root.check(sql).with_context(context)?;
        sequences.note(sql);
        if is_about_journal(sql) {
            note(
                0,
                "schema holdfast_import: it has the records of imports into the other database".to_owned(),
            );
            while class == StatementClass::Rows && script.row()?.is_some() {}
            continue;
        }
        match class {
            StatementClass::Nothing => {}
            StatementClass::Listed(why) => _ = note(line, format!("{sql}: {why}")),
            StatementClass::ForPsql(what) => bail!("line {line}: {what}. Run the script with psql"),
            StatementClass::Connect(name) => {
                // pg_dump --create begins with it. A second one would mix two databases.
                ensure!(
                    *database.get_or_insert_with(|| name.clone()) == name,
                    "line {line}: the script has several databases. Dump them one by one, with pg_dump"
                );
            }
            StatementClass::Encoding(_) if is_decoded => {}
            StatementClass::Encoding(name) => script.set_encoding(&name).with_context(context)?,
            StatementClass::Escapes(has_escapes) => script.splitter.has_escapes = has_escapes,
            StatementClass::Rows => rows(&mut script, sql, line, out)?,
            StatementClass::LargeObject => {
                if let Some(sql) = large_objects.call(sql).with_context(context)? {
                    run(sql, Kind::Needed)?;
                }
            }
            StatementClass::Type => {
                types.add(sql);
                run(sql.to_owned(), Kind::Needed)?;
            }
            StatementClass::Table => match types.expand(sql) {
                Some((sql, what)) => {
                    note(line, what);
                    run(sql, Kind::Needed)?;
                }
                None => run(sql.to_owned(), Kind::Needed)?,
            },
            StatementClass::Setval => run(sql.to_owned(), sequences.kind_of_setval(sql))?,
            StatementClass::Statement(kind) => run(sql.to_owned(), kind)?,
        }
    }
    Ok(())
}

#[derive(PartialEq, Eq)]
enum StatementClass {
    /// BEGIN or COMMIT, for example. The import has its own transactions.
    Nothing,
    /// It does not run, for this reason.
    Listed(&'static str),
    /// The result of the script would be another one without it.
    ForPsql(String),
    /// `\connect`, with the name of the database.
    Connect(String),
    /// `SET client_encoding`. The import sends UTF-8 itself.
    Encoding(String),
    /// `SET standard_conforming_strings`: whether backslashes escape in all strings.
    Escapes(bool),
    /// `COPY … FROM stdin`
    Rows,
    /// A call that needs the descriptor of a large object.
    LargeObject,
    Type,
    Table,
    Setval,
    Statement(Kind),
}

fn classify(statement: &split::Statement) -> StatementClass {
    let sql = statement.text.trim_end();
    if statement.has_command {
        return command(sql);
    }
    match statement.copy_direction() {
        Some("FROM") => return StatementClass::Rows,
        Some(_) => return StatementClass::Listed("an import has no output"),
        None => {}
    }
    let value =
        || tokens(sql).last().map_or("", |token| token.text.trim_start_matches("E'").trim_matches('\''));
    let mut words = statement.words();
    words.retain(|word| *word != "PG_CATALOG");
    match &words[..] {
        ["SET", "CLIENT_ENCODING" | "NAMES", ..] => StatementClass::Encoding(value().to_owned()),
        ["SET", "STANDARD_CONFORMING_STRINGS", ..] => {
            StatementClass::Escapes(matches!(&value().to_ascii_lowercase()[..], "off" | "false" | "no" | "0"))
        }
        ["SET", rest @ ..] if rest.iter().take(3).any(|word| NEEDED_SETTINGS.contains(word)) => {
            StatementClass::Statement(Kind::Session)
        }
        ["SET" | "RESET", ..] => StatementClass::Statement(Kind::OptionalSession),
        ["SELECT", "SET_CONFIG", ..] => StatementClass::Statement(Kind::Session),
        ["SELECT", "LO_OPEN" | "LOWRITE" | "LO_CLOSE", ..] => StatementClass::LargeObject,
        // The statistics that PostgreSQL 18 can dump.
        ["SELECT", "FROM", "PG_RESTORE_RELATION_STATS" | "PG_RESTORE_ATTRIBUTE_STATS", ..] => {
            StatementClass::Nothing
        }
        ["CREATE" | "DROP" | "ALTER", "DATABASE", ..] => {
            StatementClass::Listed("the rows are loaded into the database of --url")
        }
        ["BEGIN" | "COMMIT" | "END" | "SAVEPOINT" | "RELEASE", ..] | ["START", "TRANSACTION", ..] => {
            StatementClass::Nothing
        }
        ["ROLLBACK" | "ABORT", ..] => {
            StatementClass::ForPsql("an import cannot roll statements back".to_owned())
        }
        ["CREATE", "TABLE", ..] | ["CREATE", "UNLOGGED", "TABLE", ..] => StatementClass::Table,
        ["CREATE", "TYPE", ..] => StatementClass::Type,
        // Some versions of pg_dump create the schema that each database has.
        ["CREATE", "SCHEMA", "PUBLIC"] => StatementClass::Statement(Kind::Optional),
        ["SELECT", "SETVAL", ..] => StatementClass::Setval,
        ["CREATE", "SCHEMA" | "SEQUENCE" | "DOMAIN", ..]
        | ["SELECT", "LO_CREATE" | "LO_PUT" | "LO_FROM_BYTEA", ..]
        | ["INSERT" | "UPDATE" | "DELETE", ..] => StatementClass::Statement(Kind::Needed),
        _ if losses::adds_rows(sql) => StatementClass::Statement(Kind::Needed),
        _ => StatementClass::Statement(Kind::Optional),
    }
}

/// What a command of psql is, or a statement that ends with one.
fn command(sql: &str) -> StatementClass {
    let begin = tokens(sql).find(|token| token.is("\\")).map_or(0, |token| token.at);
    let words: Vec<&str> = sql[begin..].trim_end_matches(';').split_whitespace().collect();
    match (begin, &words[..]) {
        (0, ["\\c" | "\\connect", .., name]) => StatementClass::Connect((*name).to_owned()),
        (0, ["\\encoding", name]) => StatementClass::Encoding((*name).to_owned()),
        (0, ["\\restrict" | "\\unrestrict" | "\\echo" | "\\." | "\\c" | "\\connect", ..])
        | (0, ["\\set", "ON_ERROR_STOP", ..]) => StatementClass::Nothing,
        _ => StatementClass::ForPsql(format!("{} is a command of psql", words.first().unwrap_or(&"\\"))),
    }
}

/// Whether the statement belongs to the journal of the database that was dumped. It would collide with that of this import.
fn is_about_journal(sql: &str) -> bool {
    let first: Vec<Token<'_>> = tokens(sql).take(8).collect();
    let is_journal = |token: &Token<'_>| token.is_one_of(&["holdfast_import", "\"holdfast_import\""]);
    first.iter().position(is_journal).is_some_and(|at| {
        first[..at].iter().any(|token| token.is("SCHEMA"))
            || first.get(at + 1).is_some_and(|next| next.is("."))
    })
}

/// Gives the rows that follow a COPY statement, up to the line `\.`.
fn rows(script: &mut Script<impl Read>, sql: &str, line: u64, out: &mut dyn Output) -> Result<()> {
    let Some(target) = copy_target(sql) else {
        bail!("line {line}: COPY with options cannot be imported. Run the script with psql");
    };
    out.copy(&target)?;
    // The file for bad rows is a script, too.
    let (mut raw, mut values) = (format!("{sql};\n").into_bytes(), CopyRow::default());
    let header = raw.len();
    while let Some((line, text)) = script.row()? {
        values.line(text.as_bytes());
        raw.truncate(header);
        raw.extend_from_slice(text.as_bytes());
        raw.extend_from_slice(b"\n\\.");
        out.row(&Row { line, values: &values, raw: &raw })?;
    }
    Ok(())
}

/// The table that the statement creates.
fn created_table(sql: &str) -> Option<&str> {
    let first: Vec<Token<'_>> = tokens(sql).take(12).collect();
    let is_table =
        first.first()?.is("CREATE") && first[1..].iter().find(|token| !token.is("UNLOGGED"))?.is("TABLE");
    Some(text_of(sql, Definition::read(&first).filter(|_| is_table)?.name))
}

/// The table and the columns of `COPY table (columns) FROM stdin`. `None` if it has options.
fn copy_target(sql: &str) -> Option<CopyTarget> {
    let tokens: Vec<Token<'_>> = tokens(sql).skip(1).collect();
    let (table, rest) = tokens.split_at(name_len(&tokens));
    let (columns, [_, _]) = list(rest) else { return None };
    let columns = columns.iter().map(|column| column[0].name()).collect();
    Some(CopyTarget { table: text_of(sql, table).to_owned(), columns, header: Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_target_of_copy() {
        let target = copy_target("COPY public.\"a b\" (id, \"X,y\"\"\") FROM stdin").unwrap();
        assert_eq!(target.table, "public.\"a b\"");
        assert_eq!(target.columns, ["id", "X,y\""]);
        assert_eq!(copy_target("copy t from stdin").unwrap().table, "t");
        assert_eq!(copy_target("copy t from stdin with csv"), None);
    }
}
