//! The losses for which an import fails although it has run to its end:
//! - A statement that adds rows.
//! - A routine, or the default or the generation expression of a column. Without them, an application would store other
//!   rows than before.
//! - The whole file.

use crate::journal::Journal;
use crate::postgres::split::{Token, tokens};
use crate::report::Plan;
use crate::unwritable::kind_of;

/// The message for a loss of these kinds, if there is one.
pub fn find(plan: &Plan, journal: &Journal) -> Option<String> {
    if let Some(line) = plan.lost_rows_line {
        return Some(format!("the rows of the statement in line {line} are not loaded"));
    }
    if lacks_code(plan, &journal.notes) {
        let message = "the rows are loaded, but a routine or the expression of a column is left out";
        return Some(format!("{message}. Create what the list names"));
    }
    if journal.position.rows > 0
        || !plan.tables.is_empty()
        || !plan.created_and_refused(&journal.notes).0.is_empty()
    {
        return None;
    }
    let left_out = plan.notes.iter().find(|note| note.line > 0).map(ToString::to_string);
    let cause = journal.notes.first().cloned().or(left_out)?;
    Some(format!("nothing was created, and no row was loaded: {cause}"))
}

/// Whether a statement of any dialect seems to add rows. It may have a syntax error, also in its first word.
pub fn adds_rows(sql: &str) -> bool {
    // They can have the words of INSERT with another meaning, or as names: TRUNCATE TABLE `values`.
    const OTHERS: &[&str] = &[
        "CREATE", "ALTER", "DROP", "COMMENT", "GRANT", "REVOKE", "DENY", "SELECT", "FETCH", "TRUNCATE",
        "DELETE", "REFRESH", "SECURITY",
    ];
    let has = |words: &[&str]| tokens(sql).any(|token| token.is_one_of(words));
    match tokens(sql).next() {
        Some(first) if first.is_one_of(OTHERS) => false,
        Some(first) if first.is("COPY") => !has(&["TO"]),
        // MySQL's client runs another file.
        Some(first) if first.is("SOURCE") => true,
        _ => has(&["INSERT", "INTO", "VALUES"]),
    }
}

/// Whether a routine or the expression of a column was left out. `notes` are those of the journal.
fn lacks_code(plan: &Plan, notes: &[String]) -> bool {
    let mut all_notes = plan.notes.iter().map(|note| &note.what).chain(notes);
    plan.lacks_code
        || !plan.lost_defaults.is_empty()
        || all_notes.any(|note| is_about_expression(note))
        || plan.created_and_refused(notes).1.iter().any(|sql| defines_code(sql))
}

/// Whether a note is like `column t.a: DEFAULT f() is left out`.
fn is_about_expression(note: &str) -> bool {
    let clause = note.split_once("column ").and_then(|(_, rest)| rest.split_once(": "));
    clause.is_some_and(|(_, clause)| {
        clause.contains(" is left out")
            && tokens(clause).next().is_some_and(|first| first.is_one_of(&["DEFAULT", "GENERATED", "AS"]))
    })
}

/// Whether a statement creates a routine, or gives a column an expression.
fn defines_code(sql: &str) -> bool {
    let words: Vec<Token<'_>> = tokens(sql).collect();
    let has = |word: &str| words.iter().any(|it| it.is(word));
    match kind_of(&words) {
        Some(kind) if words[0].is("CREATE") => kind.is_one_of(&["FUNCTION", "PROCEDURE", "AGGREGATE"]),
        // A partition and the action of a foreign key can be DEFAULT too.
        Some(kind) if kind.is("TABLE") => {
            (has("DEFAULT") || has("GENERATED"))
                && !["PARTITION", "REFERENCES", "REPLICA"].into_iter().any(has)
        }
        _ => false,
    }
}
