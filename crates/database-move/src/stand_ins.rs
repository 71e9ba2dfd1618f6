//! [`Draft`]: a statement with stand-ins for its constants and variables, which PostgreSQL can prepare.
//!
//! pg_stat_statements writes `$1` for each constant, also where no parameter can stand, as in `interval $1`. The
//! statements of a routine name variables. PostgreSQL's errors say where a stand-in is missing, so this file needs no
//! grammar: it mends one place for each error.
//!
//! No string of a user reaches PostgreSQL. That reads a constant while it prepares, and for an array of a domain it
//! would run the domain's checks with the rights of the move.

use crate::server::Refusal;

/// A constant, until the statement has no syntax error.
const PARAMETER: &str = "$1";
/// A constant afterwards. Like a string, it takes its type from the context.
const UNTYPED: &str = "(NULL)";

/// A name in a statement that may be a variable of its routine.
pub(crate) struct Variable {
    pub name: String,
    pub ty: String,
}

pub(crate) struct Draft<'a> {
    pub text: String,
    variables: &'a [Variable],
}

impl<'a> Draft<'a> {
    /// `None` if the statement may still have a string.
    pub fn of(statement: &str, variables: &'a [Variable]) -> Option<Draft<'a>> {
        let mut text = String::new();
        let mut rest = statement;
        while !rest.is_empty() {
            let (length, kind) = first_token(rest);
            let (token, after) = rest.split_at_checked(length)?;
            match (kind, variables.iter().find(|variable| variable.name == token)) {
                (Token::Parameter, Some(variable)) => text += &variable.stand_in(),
                (Token::Parameter | Token::String, _) => text += PARAMETER,
                (Token::Comment, _) => text.push(' '),
                (Token::Other, _) if token.contains(['\'', '$']) => return None,
                (Token::Other, _) => text += token,
            }
            rest = after;
        }
        Some(Draft { text, variables })
    }

    /// Changes the text after PostgreSQL has accepted it, or has refused it with this error. Returns false if nothing
    /// is left to change.
    pub fn mend(&mut self, refusal: Option<&Refusal>) -> bool {
        let code = refusal.map_or("", |refusal| refusal.code.as_str());
        let position = refusal.and_then(|refusal| refusal.position).unwrap_or(1);
        let at = self.text.char_indices().nth(position.saturating_sub(1)).map_or(0, |(at, _)| at);
        let (before, rest) = self.text.split_at(at);
        let (at, length, stand_in) = match code {
            "42601" if rest.starts_with(PARAMETER) => {
                (at, PARAMETER.len(), constant_after(before).to_owned())
            }
            "42601" => return false,
            _ if self.text.contains(PARAMETER) => {
                self.text = self.text.replace(PARAMETER, UNTYPED);
                return true;
            }
            // An unknown column, or an unknown table before a field.
            "42703" | "42P01" => {
                let is_here = |variable: &&Variable| {
                    rest.strip_prefix(variable.name.as_str())
                        .is_some_and(|after| !after.starts_with(is_in_word))
                };
                let found = self.variables.iter().filter(is_here).max_by_key(|variable| variable.name.len());
                let Some(variable) = found else { return false };
                (at, variable.name.len(), variable.stand_in())
            }
            // No function or operator fits, or several do. The constant was probably a number.
            "42725" | "42883" | "42804" => {
                let Some(next) = rest.find(UNTYPED).map(|next| at + next).or_else(|| before.rfind(UNTYPED))
                else {
                    return false;
                };
                (next, UNTYPED.len(), "(1)".to_owned())
            }
            _ => return false,
        };
        self.text.replace_range(at..at + length, &stand_in);
        true
    }
}

impl Variable {
    fn stand_in(&self) -> String {
        format!("(NULL::{})", self.ty)
    }
}

/// A constant that can follow this text where no parameter can.
fn constant_after(text: &str) -> &'static str {
    let last = text.trim_end().rsplit(|c| !is_in_word(c)).next().unwrap_or_default();
    match last.to_ascii_lowercase().as_str() {
        "date" | "time" | "timetz" | "timestamp" | "timestamptz" | "zone" => "'2000-01-01 00:00'",
        "uuid" => "'00000000000000000000000000000000'",
        "savepoint" | "release" | "deallocate" => "name",
        // The field of EXTRACT.
        "" if text.trim_end().ends_with('(') => "'epoch'",
        _ => "'1'",
    }
}

#[derive(Clone, Copy)]
enum Token {
    String,
    Parameter,
    Comment,
    Other,
}

/// The length and the kind of the token with which a text begins. A token without an end takes all of the text.
fn first_token(text: &str) -> (usize, Token) {
    let through =
        |start: usize, end: &str| text[start..].find(end).map_or(text.len(), |at| start + at + end.len());
    let word_from = |start: usize| text[start..].find(|c| !is_in_word(c)).map_or(text.len(), |at| start + at);
    match text.as_bytes() {
        [b'\'', ..] => (string_length(text, 1, false), Token::String),
        [b'e' | b'E', b'\'', ..] => (string_length(text, 2, true), Token::String),
        [b'b' | b'B' | b'x' | b'X' | b'n' | b'N', b'\'', ..] => {
            (string_length(text, 2, false), Token::String)
        }
        [b'$', b'0'..=b'9', ..] => (word_from(1), Token::Parameter),
        [b'$', ..] => (through(through(1, "$"), &text[..through(1, "$")]), Token::String),
        [b'-', b'-', ..] => (through(2, "\n"), Token::Comment),
        [b'/', b'*', ..] => (through(2, "*/"), Token::Comment),
        [b'"', ..] => (through(1, "\""), Token::Other),
        _ => (word_from(0).max(1), Token::Other),
    }
}

fn string_length(text: &str, start: usize, has_escapes: bool) -> usize {
    let mut at = start;
    loop {
        match text.as_bytes().get(at..).unwrap_or_default() {
            [] => return text.len(),
            [b'\'', b'\'', ..] => at += 2,
            [b'\\', ..] if has_escapes => at += 2,
            [b'\'', ..] => return at + 1,
            _ => at += 1,
        }
    }
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii()
}

/// The first word of a statement, in upper case.
pub(crate) fn verb(statement: &str) -> String {
    words(statement).next().unwrap_or_default().to_ascii_uppercase()
}

/// The words and quoted names of a statement.
pub(crate) fn words(statement: &str) -> impl Iterator<Item = &str> {
    let mut rest = statement;
    std::iter::from_fn(move || {
        while !rest.is_empty() {
            let (length, kind) = first_token(rest);
            let (token, after) = rest.split_at_checked(length)?;
            rest = after;
            if matches!(kind, Token::Other) && token.starts_with(|c| is_in_word(c) || c == '"') {
                return Some(token);
            }
        }
        None
    })
}
