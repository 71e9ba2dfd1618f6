//! [`Definition`]: what only the text of `CREATE TABLE` says. The rest comes from SQLite's pragmas, see
//! [`catalog`](super::catalog).

use std::collections::{BTreeMap, BTreeSet};

use sqlparser::ast::Expr;
use sqlparser::dialect::SQLiteDialect;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, Tokenizer};

/// The properties of a table that only the text of its `CREATE TABLE` shows. The names of columns are in lower case.
#[derive(Debug, Default, PartialEq)]
pub struct Definition {
    /// Check constraints with their names.
    pub checks: Vec<(Option<String>, Expr)>,
    /// The expressions of generated columns.
    pub generated: BTreeMap<String, Expr>,
    /// Columns whose comparisons ignore case.
    pub ignoring_case: BTreeSet<String>,
    /// The foreign keys that are checked at the commit: their columns, and the table that they refer to.
    pub deferred_keys: Vec<(Vec<String>, String)>,
    /// What constraints do in place of an error: `REPLACE` or `IGNORE`.
    pub conflict_actions: BTreeSet<&'static str>,
    /// What cannot be read.
    pub unknown: Vec<String>,
}

impl Definition {
    /// Reads a `CREATE TABLE` statement.
    pub fn read(sql: &str) -> Definition {
        let mut definition = Definition::default();
        let tokens = match Tokenizer::new(&SQLiteDialect {}, sql).tokenize() {
            Ok(tokens) => tokens,
            Err(error) => {
                definition.unknown.push(format!("its definition ({error})"));
                return definition;
            }
        };
        let tokens: Vec<Token> =
            tokens.into_iter().filter(|token| !matches!(token, Token::Whitespace(_))).collect();
        let Some(begin) = tokens.iter().position(|token| *token == Token::LParen) else { return definition };
        let mut items = &tokens[begin + 1..];
        while !items.is_empty() {
            let length = closing(items, true);
            definition.item(&items[..length]);
            match items.get(length) {
                Some(Token::Comma) => items = &items[length + 1..],
                _ => break,
            }
        }
        definition
    }

    /// Reads the definition of one column, or a constraint.
    fn item(&mut self, tokens: &[Token]) {
        let column = tokens.first().and_then(text).unwrap_or_default().to_ascii_lowercase();
        let (mut at, mut name) = (0, None);
        let (mut key_columns, mut referred) = (vec![column.clone()], String::new());
        while let Some(token) = tokens.get(at) {
            let next = tokens.get(at + 1);
            let is_before_parenthesis = next == Some(&Token::LParen);
            let has_words = |words: &[&str]| {
                words
                    .iter()
                    .enumerate()
                    .all(|(n, word)| tokens.get(at + n).is_some_and(|it| is_word(it, word)))
            };
            if *token == Token::LParen {
                at += 1 + closing(&tokens[at + 1..], false);
            } else if is_word(token, "CONSTRAINT") {
                name = next.and_then(text).map(str::to_owned);
                at += 1;
            } else if is_word(token, "COLLATE") && next.is_some_and(|next| is_word(next, "NOCASE")) {
                self.ignoring_case.insert(column.clone());
            } else if has_words(&["FOREIGN", "KEY"]) {
                let list = tokens[at + 2..].iter().take_while(|token| **token != Token::RParen);
                key_columns = list.filter_map(text).map(str::to_ascii_lowercase).collect();
            } else if is_word(token, "REFERENCES") {
                referred = next.and_then(text).unwrap_or_default().to_ascii_lowercase();
            } else if has_words(&["NOT", "DEFERRABLE"]) {
                at += 1;
            } else if has_words(&["DEFERRABLE", "INITIALLY", "DEFERRED"]) {
                self.deferred_keys.push((key_columns.clone(), referred.clone()));
            } else if has_words(&["ON", "CONFLICT"]) {
                let actions = ["IGNORE", "REPLACE"].into_iter();
                self.conflict_actions.extend(actions.filter(|action| has_words(&["ON", "CONFLICT", action])));
            } else if is_before_parenthesis && (is_word(token, "CHECK") || is_word(token, "AS")) {
                let inner = &tokens[at + 2..];
                let inner = &inner[..closing(inner, false)];
                let is_check = is_word(token, "CHECK");
                match parse(inner.to_vec()) {
                    Some(expression) if is_check => self.checks.push((name.take(), expression)),
                    Some(expression) => _ = self.generated.insert(column.clone(), expression),
                    None if is_check => self.unknown.push(format!("CHECK ({})", join(inner))),
                    None => self.unknown.push(format!("the expression of column {column}: {}", join(inner))),
                }
                at += 2 + inner.len();
            }
            at += 1;
        }
    }
}

/// Parses an expression of SQLite.
pub fn expression(sql: &str) -> Option<Expr> {
    parse(Tokenizer::new(&SQLiteDialect {}, sql).tokenize().ok()?)
}

fn parse(tokens: Vec<Token>) -> Option<Expr> {
    let dialect = SQLiteDialect {};
    let mut parser = Parser::new(&dialect).with_tokens(tokens);
    let expression = parser.parse_expr().ok()?;
    (parser.peek_token_ref().token == Token::EOF).then_some(expression)
}

/// The number of tokens up to the parenthesis that closes the list, or up to a comma.
fn closing(tokens: &[Token], stops_at_comma: bool) -> usize {
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        match token {
            Token::Comma if stops_at_comma && depth == 0 => return at,
            Token::RParen if depth == 0 => return at,
            Token::RParen => depth -= 1,
            Token::LParen => depth += 1,
            _ => {}
        }
    }
    tokens.len()
}

fn is_word(token: &Token, keyword: &str) -> bool {
    matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(keyword))
}

/// The name that a token says.
fn text(token: &Token) -> Option<&str> {
    match token {
        Token::Word(word) => Some(&word.value),
        Token::SingleQuotedString(text) => Some(text),
        _ => None,
    }
}

fn join(tokens: &[Token]) -> String {
    tokens.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_pragmas_do_not_say() {
        let sql = "CREATE TABLE \"a(b\" ( -- comment, CHECK (x)
            Id INTEGER PRIMARY KEY AUTOINCREMENT, [check] VARCHAR(3) COLLATE nocase DEFAULT (1+(2)) CHECK ([check] <> ','),
            g INT GENERATED ALWAYS AS (id * (2 + 1)) STORED, h AS (id || ')'),
            CONSTRAINT \"Positive\" CHECK (id > 0), CHECK (id NOT OVER 1), UNIQUE (id, g))";
        let definition = Definition::read(sql);
        let checks: Vec<_> =
            definition.checks.iter().map(|(name, check)| (name.as_deref(), check.to_string())).collect();
        assert_eq!(checks, [(None, "[check] <> ','".to_owned()), (Some("Positive"), "id > 0".to_owned())]);
        let generated: Vec<_> =
            definition.generated.iter().map(|(name, e)| (&name[..], e.to_string())).collect();
        assert_eq!(generated, [("g", "id * (2 + 1)".to_owned()), ("h", "id || ')'".to_owned())]);
        assert_eq!(definition.ignoring_case.into_iter().collect::<Vec<_>>(), ["check"]);
        assert_eq!(definition.unknown, ["CHECK (id NOT OVER 1)"]);
    }
}
