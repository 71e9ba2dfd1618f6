//! [`Blocks`]: finds the end of a routine, trigger or event in a script that does not set a `DELIMITER`.

use super::statement::{Token, tokens};
use crate::dump::names;
use crate::scan::{Bodies, Syntax};

/// What `CREATE` and `ALTER` can have a body for, and some other objects.
const ROUTINES: &[&str] = &["TRIGGER", "PROCEDURE", "FUNCTION", "EVENT", "PACKAGE"];
const OTHER_OBJECTS: &[&str] =
    &["TABLE", "VIEW", "INDEX", "DATABASE", "SCHEMA", "SEQUENCE", "USER", "ROLE", "SERVER"];
/// Words that begin a block. `END` repeats each of them but the first.
const BLOCKS: &[&str] = &["BEGIN", "IF", "CASE", "LOOP", "WHILE", "REPEAT", "FOR"];

/// The open blocks of a statement.
#[derive(Default)]
pub struct Blocks {
    is_compound: bool,
    open: Vec<&'static str>,
}

impl Bodies for Blocks {
    fn is_open(&mut self, text: &[u8], from: usize, syntax: &Syntax) -> bool {
        let first = names::word(text);
        if from == 0 {
            self.open.clear();
            let mut beginnings = BLOCKS.iter().chain(&["CREATE", "ALTER"]);
            self.is_compound = beginnings.any(|word| first.eq_ignore_ascii_case(word.as_bytes()));
        }
        if !self.is_compound {
            return false;
        }
        let text = String::from_utf8_lossy(&text[from..]);
        let mut tokens = tokens(&text, syntax.backslashes, syntax.ansi_quotes);
        tokens.retain(|token| !token.text().trim().is_empty());
        if from == 0 && !is_compound(&tokens) {
            self.is_compound = false;
            return false;
        }
        self.follow(&tokens);
        !self.open.is_empty()
    }

    fn is_compound(&self) -> bool {
        self.is_compound
    }
}

impl Blocks {
    /// Reads the tokens between two semicolons. Most of the words also occur in expressions, or as names.
    fn follow(&mut self, tokens: &[Token<'_>]) {
        let (mut depth, mut branches) = (0, 0);
        for (at, token) in tokens.iter().enumerate() {
            let (before, next) =
                (at.checked_sub(1).map(|before| tokens[before]), tokens.get(at + 1).copied());
            let follows = |words: &[&str]| before.is_none_or(|before| before.is_one_of(words));
            let is_name = before.is_some_and(|before| before.text() == "." || before.is("END"))
                || next.is_some_and(|next| matches!(next.text(), "=" | ","));
            match &token.text().to_ascii_uppercase()[..] {
                "(" => depth += 1,
                ")" => depth -= 1,
                _ if depth > 0 || is_name => {}
                "BEGIN" => self.open.push("BEGIN"),
                "LOOP" => self.open.push("LOOP"),
                "WHILE" => self.open.push("WHILE"),
                "REPEAT" if next.is_none_or(|next| next.text() != "(") => self.open.push("REPEAT"),
                "CASE" if follows(&["ROW"]) => self.open.push("CASE"),
                "FOR" if before.is_none() => self.open.push("FOR"),
                // `IF` is also a function, but only the statement has a `THEN` of its own.
                "WHEN" | "ELSEIF" => branches += 1,
                "THEN" if branches > 0 => branches -= 1,
                "THEN" => self.open.push("IF"),
                "END" if follows(&["BEGIN", "ATOMIC"]) || next.is_some_and(|next| next.is("REPEAT")) => {
                    let block = BLOCKS.iter().find(|block| next.is_some_and(|next| next.is(block)));
                    self.open.pop_if(|open| *open == *block.unwrap_or(&"BEGIN"));
                }
                _ => {}
            }
        }
    }
}

/// Whether a statement that begins with `CREATE`, `ALTER` or the word of a block can contain others.
fn is_compound(tokens: &[Token<'_>]) -> bool {
    match tokens {
        [first, rest @ ..] if first.is("BEGIN") => rest.first().is_some_and(|next| next.is("NOT")),
        [first, ..] if first.is_one_of(BLOCKS) => true,
        _ => {
            let object =
                tokens.iter().find(|token| token.is_one_of(ROUTINES) || token.is_one_of(OTHER_OBJECTS));
            object.is_some_and(|object| object.is_one_of(ROUTINES))
        }
    }
}
