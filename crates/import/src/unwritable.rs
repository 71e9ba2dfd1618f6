//! Finds the tables in which an application's writes will fail because the import has left something out.
//!
//! | left out | why a write fails |
//! |---|---|
//! | a default, an identity, or a trigger that fills a column | the column is NOT NULL |
//! | a partition | no partition takes the row |
//! | a function, an extension, a view or a foreign table | a trigger, default, check or index uses it in a body |
//!
//! It reads texts and the catalog. It tries no write, because that would run the dump's triggers.

mod bodies;

use std::collections::BTreeSet;

use anyhow::Result;
use tokio_postgres::Client;

use self::bodies::Bodies;
use crate::load;
use crate::postgres::definition::name_len;
use crate::postgres::split::{Token, text_of, tokens};
use crate::report::Plan;

/// One line for each table and cause. `notes` are those of the journal.
pub async fn find(url: &str, plan: &Plan, notes: &[String]) -> Result<BTreeSet<String>> {
    let (created, refused) = plan.created_and_refused(notes);
    let created: Vec<&str> = created.iter().map(String::as_str).collect();
    let refused: Vec<&str> = refused.iter().map(String::as_str).collect();
    let client = load::connect(url).await?;
    let mut bodies = Bodies::new(&created, &refused);
    let mut lines = BTreeSet::new();
    let mut lost_defaults = plan.lost_defaults.clone();
    lost_defaults.extend(notes.iter().filter_map(|note| lost_clause(note)));
    for sql in refused {
        let words: Vec<Token<'_>> = tokens(sql).collect();
        let Some(table) = table_of(sql, &words) else { continue };
        let after = |word: &str| name_after(&words, word);
        if let Some((column, _)) = after("COLUMN").zip(after("DEFAULT").or(after("GENERATED"))) {
            lost_defaults.push((table.to_owned(), last_part(column)));
        } else if let Some((_, partition)) = after("ATTACH").zip(after("PARTITION")) {
            lines.insert(format!("{table}: its partition {} is not attached", text_of(sql, partition)));
        } else if let Some((trigger, _)) = after("TRIGGER").zip(after("BEFORE").and(after("INSERT"))) {
            let trigger = text_of(sql, trigger);
            for column in required_columns(&client, table).await? {
                if bodies.may_fill(&words, &column) {
                    lines.insert(format!("{table}: column {column} is NOT NULL, and trigger {trigger}, which may fill it, is left out"));
                }
            }
        }
    }
    for (table, column) in lost_defaults {
        if required_columns(&client, &table).await?.contains(&column) {
            lines.insert(format!("{table}: column {column} is NOT NULL, and its default is left out"));
        }
    }
    for sql in created {
        let words: Vec<Token<'_>> = tokens(sql).collect();
        let Some(table) = table_of(sql, &words) else { continue };
        for (function, missing) in bodies.missing_for(&words, &client).await? {
            lines.insert(format!("{table}: its function {function} uses {missing}, which does not exist"));
        }
    }
    Ok(lines)
}

/// The columns that an INSERT must name.
async fn required_columns(client: &Client, table: &str) -> Result<Vec<String>> {
    let query = "SELECT attname::text FROM pg_attribute WHERE attrelid = to_regclass($1::text) AND attnum > 0 \
                 AND attnotnull AND NOT atthasdef AND attidentity NOT IN ('a', 'd')";
    Ok(client.query(query, &[&table]).await?.iter().map(|row| row.get(0)).collect())
}

/// The table and the column of a note such as `line 9: column t.a: DEFAULT f() is left out`.
fn lost_clause(note: &str) -> Option<(String, String)> {
    let (_, rest) = note.split_once(": column ")?;
    let words: Vec<Token<'_>> = tokens(rest).collect();
    let ([table @ .., _, column], [_, clause, ..]) = words.split_at(name_len(&words)) else { return None };
    clause.is_one_of(&["DEFAULT", "GENERATED"]).then(|| (text_of(rest, table).to_owned(), column.name()))
}

/// The table that a statement defines, alters, or gives a trigger or an index.
fn table_of<'a>(sql: &'a str, words: &[Token<'_>]) -> Option<&'a str> {
    let kind = kind_of(words)?;
    let before_name = match kind {
        _ if kind.is("TABLE") => "TABLE",
        _ if kind.is_one_of(&["TRIGGER", "INDEX"]) => "ON",
        _ => return None,
    };
    Some(text_of(sql, name_after(words, before_name)?))
}

/// The word for the kind of object that a statement creates or alters.
pub fn kind_of<'a>(words: &[Token<'a>]) -> Option<Token<'a>> {
    let modifiers = ["OR", "REPLACE", "UNIQUE", "UNLOGGED", "CONSTRAINT", "FOREIGN", "MATERIALIZED"];
    let (_, rest) = words.split_first().filter(|(verb, _)| verb.is_one_of(&["CREATE", "ALTER"]))?;
    rest.iter().copied().find(|word| !word.is_one_of(&modifiers))
}

/// The name, with its schema, that follows a keyword.
fn name_after<'t, 'a>(words: &'t [Token<'a>], keyword: &str) -> Option<&'t [Token<'a>]> {
    let rest = &words[words.iter().position(|word| word.is(keyword))? + 1..];
    let rest = &rest[rest.iter().position(|word| !word.is_one_of(&["ONLY", "IF", "NOT", "EXISTS"]))?..];
    Some(&rest[..name_len(rest)])
}

fn last_part(name: &[Token<'_>]) -> String {
    name.last().map(Token::name).unwrap_or_default()
}
