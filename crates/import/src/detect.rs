//! Recognizes the format of a file from its first bytes.

use anyhow::{Result, bail};
use base::unicode;

use crate::options::Format;

/// The beginning of a SQLite database file.
pub const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

/// Texts that begin the output of a program, in upper case. They decide.
const PROGRAMS: &[(&str, Format)] = &[
    ("-- MYSQL DUMP", Format::Mysql),
    ("-- MARIADB DUMP", Format::Mysql),
    ("/*M!999999", Format::Mysql),
    ("-- PHPMYADMIN SQL DUMP", Format::Mysql),
    ("PRAGMA FOREIGN_KEYS", Format::Sqlite),
    (".DBCONFIG ", Format::Sqlite),
    ("-- POSTGRESQL DATABASE DUMP", Format::Postgres),
];

/// Words that occur at the beginning of dumps, in upper case without repeated blanks, with the format that they speak for.
const SIGNS: &[(&str, Format)] = &[
    ("/*!40", Format::Mysql),
    ("ENGINE=", Format::Mysql),
    ("ENGINE =", Format::Mysql),
    ("AUTO_INCREMENT", Format::Mysql),
    (" UNSIGNED", Format::Mysql),
    ("CREATE TABLE `", Format::Mysql),
    ("CREATE TABLE IF NOT EXISTS `", Format::Mysql),
    ("\nDELIMITER ", Format::Mysql),
    ("AUTOINCREMENT", Format::Sqlite),
    // Not a type of PostgreSQL. MySQL and SQL Server have it, too, but their scripts have other signs.
    (" DATETIME", Format::Sqlite),
    ("] INTEGER", Format::Sqlite),
    ("FROM STDIN", Format::Postgres),
    ("SELECT PG_CATALOG.", Format::Postgres),
    ("\nGO\n", Format::Mssql),
    ("\nGO\r\n", Format::Mssql),
    ("[DBO]", Format::Mssql),
    ("SET IDENTITY_INSERT", Format::Mssql),
    (" IDENTITY(", Format::Mssql),
    (" IDENTITY (", Format::Mssql),
    ("] [INT]", Format::Mssql),
    ("] [VARCHAR]", Format::Mssql),
    ("NVARCHAR(", Format::Mssql),
];

/// How statements begin.
const KEYWORDS: &[&str] = &[
    "CREATE",
    "INSERT",
    "DROP",
    "SET",
    "BEGIN",
    "USE",
    "ALTER",
    "PRAGMA",
    "START",
    "COPY",
    "SELECT",
    "IF",
    "DELETE",
    "TRUNCATE",
    "LOCK",
    "COMMENT",
    "GRANT",
    "REPLACE",
    "GO",
    "EXEC",
    "DECLARE",
    "PRINT",
    "DELIMITER",
    "UPDATE",
    "REVOKE",
    "ANALYZE",
    "DO",
    "WITH",
    "CALL",
    "EXECUTE",
];

/// The format of a file that begins with these bytes. `name` is its name: a file `.sql` is never read as CSV.
///
/// # Errors
/// If another program is needed first.
pub fn format(head: &[u8], name: &str) -> Result<Format> {
    if head.starts_with(SQLITE_MAGIC) {
        return Ok(Format::Sqlite);
    }
    if head.starts_with(b"PGDMP") {
        bail!(
            "this is a pg_dump archive. Convert it with `pg_restore -f dump.sql ARCHIVE`, or load it with pg_restore"
        );
    }
    let text = unicode::to_uppercase(&text(head));
    if text.starts_with("<?XML") {
        bail!("this is an XML file. If it is a dump of MySQL, dump again without --xml");
    }
    let beginning: String = text.chars().take(200).collect();
    if let Some((_, format)) = PROGRAMS.iter().find(|(sign, _)| beginning.contains(sign)) {
        return Ok(*format);
    }
    if !is_script(name) && !begins_with_statement(&text) {
        return Ok(Format::Csv);
    }
    // The method `iterdump` of Python.
    if text.starts_with("BEGIN TRANSACTION;") && text.contains("\" VALUES(") {
        return Ok(Format::Sqlite);
    }
    let text = single_blanks(&text);
    let votes = |format| SIGNS.iter().filter(|(sign, of)| *of == format && text.contains(sign)).count();
    // If two have as many signs, the later one is taken.
    let formats = [Format::Sqlite, Format::Mssql, Format::Mysql, Format::Postgres];
    let best = formats.into_iter().max_by_key(|format| votes(*format));
    Ok(best.unwrap_or(Format::Postgres))
}

/// Whether the name is that of a SQL script, packed or not.
fn is_script(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let unpacked = name.strip_suffix(".gz").or_else(|| name.strip_suffix(".zst")).unwrap_or(&name);
    unpacked.ends_with(".sql")
}

/// The text with one blank where it has several blanks and tabs, as in columns that are aligned.
fn single_blanks(text: &str) -> String {
    let is_blank = |c: char| c == ' ' || c == '\t';
    let mut last = '\n';
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if !is_blank(c) {
            out.push(c);
        } else if !is_blank(last) {
            out.push(' ');
        }
        last = c;
    }
    out
}

/// The text of a file, whose encoding is known from its first bytes or does not matter here.
fn text(head: &[u8]) -> String {
    let (encoding, skipped) = encoding_rs::Encoding::for_bom(head).unwrap_or((encoding_rs::WINDOWS_1252, 0));
    encoding.decode_without_bom_handling(&head[skipped..]).0.into_owned()
}

/// Whether the text, after comments, begins with a SQL statement.
fn begins_with_statement(text: &str) -> bool {
    let mut rest = text.trim_start();
    loop {
        // `#` begins a comment in MySQL.
        let after = if let Some(comment) = rest.strip_prefix("--").or_else(|| rest.strip_prefix('#')) {
            comment.split_once('\n').map_or("", |(_, after)| after)
        } else if rest.starts_with("/*!") || rest.starts_with("/*M!") {
            return true;
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.split_once("*/").map_or("", |(_, after)| after)
        } else {
            break;
        };
        rest = after.trim_start();
    }
    let word = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next().unwrap_or_default();
    // A CSV file may begin with a column `set`, but then a separator follows.
    KEYWORDS.contains(&word) && rest[word.len()..].starts_with(|c: char| c.is_whitespace() || c == ';')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_formats() {
        let cases: &[(&[u8], Format)] = &[
            (b"SQLite format 3\0\x10\0", Format::Sqlite),
            (b"-- MySQL dump 10.13\n--\n/*!40101 SET NAMES utf8 */;\n", Format::Mysql),
            (b"/*M!999999\\- enable the sandbox mode */ \n-- MariaDB dump 10.19\n", Format::Mysql),
            (b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\n", Format::Sqlite),
            (
                b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a NVARCHAR(9));\n",
                Format::Sqlite,
            ),
            (b".dbconfig defensive off\nBEGIN;\nPRAGMA writable_schema = on;\n", Format::Sqlite),
            (b"USE [shop]\r\nGO\r\nCREATE TABLE [dbo].[t]([a] [int])\r\nGO\r\n", Format::Mssql),
            (b"\xff\xfeU\0S\0E\0 \0[\0s\0]\0\n\0G\0O\0\n\0", Format::Mssql),
            (b"--\n-- PostgreSQL database dump\n--\nSET statement_timeout = 0;\n", Format::Postgres),
            (b"CREATE TABLE t (a int);", Format::Postgres),
            (b"# The schema\n\nCREATE TABLE `t` (`a` int);\n", Format::Mysql),
            (b"/* The schema */\nDELIMITER //\nDROP FUNCTION f//\n", Format::Mysql),
            (b"CREATE TABLE t (a int  unsigned, b datetime);", Format::Mysql),
            (b"CREATE TABLE t (a integer PRIMARY KEY, b datetime);", Format::Sqlite),
            (b"CREATE TABLE [t] ([a] INTEGER NOT NULL, [b] NVARCHAR(9), [c] DATETIME);", Format::Sqlite),
            (b"CREATE TABLE [t] (\n\t[a] [int] IDENTITY (1, 1),\n\t[b] [datetime]);", Format::Mssql),
            (b"# a comment\nid,name\n1,x\n", Format::Csv),
            (b"id;name\n1;x\n", Format::Csv),
            (b"set,value\n1,2\n", Format::Csv),
            (b"\xef\xbb\xbfid,name\n", Format::Csv),
        ];
        for (head, expected) in cases {
            assert_eq!(format(head, "file").unwrap(), *expected, "{}", String::from_utf8_lossy(head));
        }
        for (name, expected) in
            [("a.sql", Format::Postgres), ("A.SQL.gz", Format::Postgres), ("a", Format::Csv)]
        {
            assert_eq!(format(b"VACUUM;\n", name).unwrap(), expected, "{name}");
        }
        assert!(
            format(b"<?xml version=\"1.0\"?>\n<mysqldump>", "a").unwrap_err().to_string().contains("--xml")
        );
        assert!(format(b"PGDMP\x01", "a").unwrap_err().to_string().contains("pg_restore"));
    }
}
