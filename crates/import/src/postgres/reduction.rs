//! [`Reduction`]: a definition that the server has refused, without the clauses that it refuses.
//!
//! Only the server knows what it accepts. The loader begins with the least that can hold the rows: columns of type `text`.
//! Then it adds the clauses in groups, and halves each group that is refused.

use super::definition::{Definition, outermost};
use super::split::{Token, text_of, tokens};
use crate::report::beginning;

/// Words that begin a clause of a column or a domain.
const COLUMN_CLAUSES: &[&str] = &[
    "CONSTRAINT",
    "NOT",
    "DEFAULT",
    "CHECK",
    "UNIQUE",
    "PRIMARY",
    "REFERENCES",
    "GENERATED",
    "COLLATE",
    "COMPRESSION",
    "STORAGE",
];
/// Words that begin a clause after the columns.
const TABLE_CLAUSES: &[&str] = &["INHERITS", "PARTITION", "USING", "WITH", "WITHOUT", "ON", "TABLESPACE"];
/// Words that begin a constraint of a table.
const CONSTRAINTS: &[&str] = &["CONSTRAINT", "CHECK", "UNIQUE", "PRIMARY", "FOREIGN", "NOT"];

/// A statement whose clauses can be left out.
#[derive(Default)]
pub struct Reduction {
    parts: Vec<Part>,
    /// What differs from the statement.
    pub notes: Vec<String>,
}

#[derive(Default)]
struct Part {
    text: String,
    /// `None` if it cannot be left out.
    role: Option<Role>,
    is_kept: bool,
    /// Whether it begins a column or a constraint in the list.
    begins_item: bool,
    /// The part without which rows would not satisfy it.
    needs: Option<usize>,
    /// What it belongs to: `column t.a`.
    owner: String,
}

/// What a clause is, in the order in which clauses depend on each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Statement,
    Type,
    TableClause,
    Clause,
}

impl Reduction {
    /// Begins without any clause. `None` if the statement has nothing that rows can do without.
    pub fn new(sql: &str) -> Option<Reduction> {
        let mut first = tokens(sql);
        let kind = first.next().filter(|token| token.is("CREATE")).and_then(|_| first.next())?;
        let mut reduction = Reduction::default();
        if kind.is_one_of(&["TYPE", "SEQUENCE"]) {
            reduction.push(sql, Some(Role::Statement), "");
            return Some(reduction);
        }
        let tokens: Vec<Token<'_>> = tokens(sql).collect();
        let definition = Definition::read(&tokens)?;
        let name = text_of(sql, definition.name);
        reduction.push(text_of(sql, definition.head), None, "");
        if kind.is("DOMAIN") {
            reduction.column(sql, definition.tail, &format!("domain {name}"));
            return Some(reduction);
        }
        // The rows of `CREATE TABLE … AS` are in the statement.
        if !definition.has_list(&tokens)
            || definition.head.iter().chain(definition.tail).any(|token| token.is("AS"))
        {
            return None;
        }
        reduction.table(sql, &definition, name);
        Some(reduction)
    }

    /// The clauses, in the order in which they are to be tried.
    pub fn clauses(&self) -> Vec<usize> {
        let mut clauses: Vec<usize> =
            (0..self.parts.len()).filter(|at| self.parts[*at].role.is_some()).collect();
        clauses.sort_by_key(|at| self.parts[*at].role);
        clauses
    }

    /// Adds or removes clauses.
    pub fn keep(&mut self, clauses: &[usize], is_kept: bool) {
        clauses.iter().for_each(|at| self.parts[*at].is_kept = is_kept);
    }

    /// Notes why a clause stays out.
    pub fn refuse(&mut self, clause: usize, why: &str) {
        let Part { text, role, owner, .. } = &self.parts[clause];
        let text = beginning(text);
        self.notes.push(match role {
            Some(Role::Statement) => format!("{text}: {why}"),
            Some(Role::Type) => format!("{owner}: its type is text instead of {text}: {why}"),
            _ => format!("{owner}: {text} is left out: {why}"),
        });
    }

    /// The statement with the clauses that are kept.
    pub fn sql(&self) -> String {
        let (mut sql, mut has_item) = (String::new(), false);
        for part in &self.parts {
            let is_kept = part.is_kept && part.needs.is_none_or(|other| self.parts[other].is_kept);
            let text = match part.role {
                _ if is_kept => &part.text,
                Some(Role::Statement) => "SELECT 1",
                Some(Role::Type) => "text",
                _ => continue,
            };
            sql += if part.begins_item && has_item { ", " } else { " " };
            sql += text;
            has_item |= part.begins_item;
        }
        sql
    }

    fn push(&mut self, text: &str, role: Option<Role>, owner: &str) -> &mut Part {
        let at = self.parts.len();
        let (text, owner) = (text.to_owned(), owner.to_owned());
        self.parts.push(Part { text, role, is_kept: role.is_none(), owner, ..Part::default() });
        &mut self.parts[at]
    }

    fn table(&mut self, sql: &str, definition: &Definition<'_, '_>, name: &str) {
        let owner = format!("table {name}");
        let mut not_null = Vec::new();
        self.push("(", None, "");
        for item in &definition.items {
            let text = text_of(sql, item);
            let is_exclusion =
                item[0].is("EXCLUDE") && item.get(1).is_some_and(|next| next.is_one_of(&["USING", "("]));
            match unnamed(item) {
                // PostgreSQL 18 writes this for a column that is inherited.
                [not, _, column] if not.is("NOT") => not_null.push(column.text),
                _ if item[0].is("LIKE") => self.push(text, None, "").begins_item = true,
                _ if item[0].is_one_of(CONSTRAINTS) || is_exclusion => {
                    self.push(text, Some(Role::Clause), &owner).begins_item = true;
                }
                _ => {
                    self.push(item[0].text, None, "").begins_item = true;
                    self.column(sql, &item[1..], &format!("column {name}.{}", item[0].text));
                }
            }
        }
        self.push(")", None, "");
        for clause in split(definition.tail, |at| definition.tail[at].is_one_of(TABLE_CLAUSES)) {
            self.push(text_of(sql, clause), Some(Role::TableClause), &owner);
        }
        for column in not_null {
            self.push(
                &format!("; ALTER TABLE {name} ALTER {column} SET NOT NULL"),
                Some(Role::Clause),
                &owner,
            );
        }
    }

    /// Adds the type and the clauses of a column or a domain.
    fn column(&mut self, sql: &str, tokens: &[Token<'_>], owner: &str) {
        let is_at = |at: Option<usize>, words: &[&str]| {
            at.and_then(|at| tokens.get(at)).is_some_and(|token| token.is_one_of(words))
        };
        let clauses = split(tokens, |at| {
            is_at(Some(at), COLUMN_CLAUSES)
                && !is_at(at.checked_sub(1), &[".", ":", "SET", "BY", "IS", "CONSTRAINT"])
                && !is_at(at.checked_sub(2), &["CONSTRAINT"])
                && (!tokens[at].is("NOT") || is_at(Some(at + 1), &["NULL"]))
        });
        let (mut generated, mut not_null) = (None, None);
        for (at, clause) in clauses.into_iter().enumerate() {
            let mut text = text_of(sql, clause).to_owned();
            match unnamed(clause) {
                [first, ..] if first.is("NOT") => not_null = Some(self.parts.len()),
                [first, _, _, open, .., last] if first.is("GENERATED") && open.is("(") => {
                    generated = Some(self.parts.len());
                    if !last.is("STORED") {
                        let end = clause.len() - usize::from(last.is("VIRTUAL"));
                        text = format!("{} STORED", text_of(sql, &clause[..end]));
                        self.notes.push(format!("{owner}: it is stored, not virtual"));
                    }
                }
                _ => {}
            }
            self.push(&text, Some(if at == 0 { Role::Type } else { Role::Clause }), owner);
        }
        // A dump has no values of a generated column.
        if let Some(not_null) = not_null {
            self.parts[not_null].needs = generated;
        }
    }
}

/// A constraint without `CONSTRAINT name`.
fn unnamed<'t, 'a>(clause: &'t [Token<'a>]) -> &'t [Token<'a>] {
    match clause {
        [first, _, rest @ ..] if first.is("CONSTRAINT") => rest,
        _ => clause,
    }
}

/// Splits before the outermost tokens that begin a clause.
fn split<'t, 'a>(tokens: &'t [Token<'a>], begins: impl Fn(usize) -> bool) -> Vec<&'t [Token<'a>]> {
    let mut places: Vec<usize> = outermost(tokens).filter(|at| *at == 0 || begins(*at)).collect();
    places.push(tokens.len());
    places.windows(2).map(|pair| &tokens[pair[0]..pair[1]]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The statement without the clauses that have the word `bad`.
    fn reduced(sql: &str) -> String {
        let mut reduction = Reduction::new(sql).unwrap();
        for clause in reduction.clauses() {
            reduction.keep(&[clause], !reduction.parts[clause].text.contains("bad"));
        }
        reduction.sql().trim().to_owned()
    }

    #[test]
    fn leaves_out_single_clauses() {
        for (sql, expected) in [
            (
                "CREATE TABLE s.t (CHECK (bad), a s.bad(1, 2)[] NOT NULL, b int DEFAULT CASE WHEN bad IS NOT NULL THEN 1 END \
                 CONSTRAINT n NOT NULL, c int REFERENCES bad ON DELETE SET DEFAULT NOT DEFERRABLE) USING bad WITH (a=1)",
                "CREATE TABLE s.t ( a text NOT NULL, b int CONSTRAINT n NOT NULL, c int ) WITH (a=1)",
            ),
            (
                "CREATE TABLE t (a int GENERATED ALWAYS AS (bad) STORED NOT NULL, b int GENERATED ALWAYS AS (1))",
                "CREATE TABLE t ( a int, b int GENERATED ALWAYS AS (1) STORED )",
            ),
            (
                "CREATE TABLE c (CONSTRAINT n NOT NULL id) INHERITS (p)",
                "CREATE TABLE c ( ) INHERITS (p) ; ALTER TABLE c ALTER id SET NOT NULL",
            ),
            ("CREATE DOMAIN d AS int CONSTRAINT c CHECK (bad) NOT NULL", "CREATE DOMAIN d AS int NOT NULL"),
            ("CREATE TYPE bad", "SELECT 1"),
        ] {
            assert_eq!(reduced(sql), expected);
        }
        for sql in [
            "CREATE TABLE t (a) AS SELECT 1",
            "CREATE TABLE t AS (SELECT 1)",
            "CREATE TABLE t PARTITION OF p",
        ] {
            assert!(Reduction::new(sql).is_none(), "{sql}");
        }
    }
}
