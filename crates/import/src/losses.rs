//! The losses for which an import fails although it has loaded all rows: a routine, or the default or the generation
//! expression of a column. Without them, an application would store other rows than before.

use crate::postgres::split::{Token, tokens};
use crate::report::Plan;
use crate::unwritable::kind_of;

/// Whether something of these kinds was left out. `notes` are those of the journal.
pub fn exist(plan: &Plan, notes: &[String]) -> bool {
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
