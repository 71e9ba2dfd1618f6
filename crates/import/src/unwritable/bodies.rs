//! [`Bodies`]: what the functions of a dump use. The server accepts a body without looking its names up.
//!
//! Names are compared without their schemas, because the search path of a later call is not known.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use base::unicode;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

use super::{kind_of, last_part, name_after};
use crate::postgres::definition::{list, name_len};
use crate::postgres::split::{Token, tokens};

/// The keywords after which `name(…)` is a call, and not a table with its columns or a type.
const BEFORE_CALL: &[&str] = &[
    "SELECT", "PERFORM", "RETURN", "IF", "ELSIF", "WHEN", "WHERE", "AND", "OR", "NOT", "FROM", "CALL",
    "THEN", "ELSE",
];
/// Words of PL/pgSQL and SQL that may stand before a parenthesis there, and that the server would take for functions.
const NOT_FUNCTIONS: &[&str] = &[
    "IF", "ELSIF", "WHILE", "RETURN", "QUERY", "NEXT", "PERFORM", "EXECUTE", "ASSERT", "INSERT", "LIKE",
    "ILIKE", "ROLLUP", "CUBE",
];
const BEFORE_RELATION: &[&str] = &["FROM", "JOIN", "INTO", "UPDATE", "VIEW"];

pub struct Bodies {
    /// By the name of the function, also of one that was left out.
    bodies: BTreeMap<String, Vec<String>>,
    /// The names of all objects that were created, and of those that were not.
    created: BTreeSet<String>,
    left_out: BTreeSet<String>,
    /// Whether the server lacks a function, for each that was asked about.
    is_missing: BTreeMap<String, bool>,
}

impl Bodies {
    /// Takes the statements that have run, and those that the server has refused.
    pub fn new(created: &[&str], refused: &[&str]) -> Bodies {
        let mut bodies: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut read = |statements: &[&str]| {
            let mut names = BTreeSet::new();
            for sql in statements {
                let words: Vec<Token<'_>> = tokens(sql).collect();
                let Some(kind) = kind_of(&words).filter(|_| words[0].is("CREATE")) else { continue };
                let Some(name) = name_after(&words, kind.text).map(last_part) else { continue };
                if kind.is_one_of(&["FUNCTION", "PROCEDURE"]) {
                    let quoted = name_after(&words, "AS").and_then(|text| unquoted(text.first()?.text));
                    bodies.entry(name.clone()).or_default().push(quoted.unwrap_or_else(|| (*sql).to_owned()));
                }
                names.insert(name);
            }
            names
        };
        let created = read(created);
        let left_out = &read(refused) - &created;
        Bodies { bodies, created, left_out, is_missing: BTreeMap::new() }
    }

    /// Whether a CREATE TRIGGER names a column in the arguments or in the body of its function, in whatever language.
    pub fn may_fill(&self, trigger: &[Token<'_>], column: &str) -> bool {
        let Some(at) = trigger.iter().rposition(|word| word.is("EXECUTE")) else { return false };
        let call = &trigger[at..];
        let names_column = |text: &str| {
            text.split(|c: char| !unicode::is_alphanumeric(c) && c != '_')
                .any(|word| word.eq_ignore_ascii_case(column))
        };
        // The trigger functions that come with PostgreSQL fill the column of their first argument.
        call.iter().find(|word| word.text.starts_with('\'')).is_some_and(|word| names_column(word.text))
            || self.called_in(call).iter().flat_map(|name| &self.bodies[name]).any(|body| names_column(body))
    }

    /// Follows the calls of a statement. Returns each function that uses something missing, with the name of that.
    pub async fn missing_for(
        &mut self,
        statement: &[Token<'_>],
        client: &Client,
    ) -> Result<Vec<(String, String)>> {
        let mut pending = self.called_in(statement);
        let (mut seen, mut missing) = (BTreeSet::new(), Vec::new());
        while let Some(function) = pending.pop() {
            if self.left_out.contains(&function) || !seen.insert(function.clone()) {
                continue;
            }
            for body in self.bodies[&function].clone() {
                let words: Vec<Token<'_>> = tokens(&body).collect();
                pending.extend(self.called_in(&words));
                for at in 1..words.len() {
                    if let Some(name) = self.missing_at(words[at - 1], &words[at..], client).await? {
                        missing.push((function.clone(), name));
                    }
                }
            }
        }
        Ok(missing)
    }

    /// The functions of the dump that these words call.
    fn called_in(&self, words: &[Token<'_>]) -> Vec<String> {
        let calls = words.windows(2).filter(|pair| pair[1].is("(")).map(|pair| pair[0].name());
        calls.filter(|name| self.bodies.contains_key(name)).collect()
    }

    /// The name that `words` begin with, if it means a function or a relation that does not exist.
    async fn missing_at(
        &mut self,
        previous: Token<'_>,
        words: &[Token<'_>],
        client: &Client,
    ) -> Result<Option<String>> {
        let (written, rest) = words.split_at(name_len(words));
        let Some(last) = written
            .last()
            .filter(|it| it.text.starts_with(|c: char| unicode::is_alphabetic(c) || c == '_' || c == '"'))
        else {
            return Ok(None);
        };
        let name = last.name();
        let has_parenthesis = rest.first().is_some_and(|next| next.is("("));
        if self.left_out.contains(&name) && previous.is_one_of(BEFORE_RELATION) {
            return Ok(Some(name));
        }
        let follows_sign = previous.text.ends_with(['=', '(', ',', '|', '+', '-', '*', '/', '<', '>']);
        let is_call = has_parenthesis
            && (follows_sign || previous.is_one_of(BEFORE_CALL))
            && !last.is_one_of(NOT_FUNCTIONS);
        if !is_call || self.created.contains(&name) {
            return Ok(None);
        }
        let (arguments, rest) = list(rest);
        // A further query of WITH: `, name (columns) AS (`.
        if matches!(rest, [word, next, ..] if word.is("AS") && next.is_one_of(&["(", "NOT", "MATERIALIZED"]))
        {
            return Ok(None);
        }
        let is_missing = match self.is_missing.get(&name) {
            Some(known) => *known,
            None => lacks_function(client, *last, arguments.len()).await?,
        };
        self.is_missing.insert(name.clone(), is_missing);
        Ok(is_missing.then_some(name))
    }
}

/// A name that is neither a function nor a keyword may still be a cast, so the server is asked to prepare a call.
async fn lacks_function(client: &Client, name: Token<'_>, arguments: usize) -> Result<bool> {
    let known = "SELECT 1 FROM pg_proc WHERE proname = $1::text \
                 UNION ALL SELECT 1 FROM pg_get_keywords() WHERE word = $1::text";
    if !client.query(known, &[&name.name()]).await?.is_empty() {
        return Ok(false);
    }
    let call = format!("SELECT {}({})", name.text, vec!["NULL"; arguments].join(", "));
    Ok(client.prepare(&call).await.is_err_and(|error| error.code() == Some(&SqlState::UNDEFINED_FUNCTION)))
}

/// The content of a string in single quotes or dollar quotes.
fn unquoted(text: &str) -> Option<String> {
    if let Some(rest) = text.strip_prefix('\'') {
        return Some(rest.strip_suffix('\'')?.replace("''", "'"));
    }
    let (tag, rest) = text.strip_prefix('$')?.split_once('$')?;
    Some(rest.strip_suffix(&format!("${tag}$"))?.to_owned())
}
