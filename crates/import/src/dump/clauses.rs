//! Reads a `CREATE TABLE` statement without the clauses that the parser does not know, so that they do not cost the rows.
//!
//! Each column, each constraint and the options are tried by themselves, in a table of their own. Nothing says where an
//! unknown clause ends. So words are added as long as the parser takes them, and the others are left out.

use sqlparser::ast::Statement;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::Dialect;
use super::parse::parse_tokens;
use crate::report::beginning;

/// The most words of a known clause, if a list in parentheses counts as a part of its word.
const CLAUSE_WORDS_MAX: usize = 12;

type Tokens = [TokenWithSpan];

/// What a part of the statement is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Column,
    Constraint,
    Options,
}

/// The tokens that the parser knows, and a note on each other clause. `None` if this is no table with a list of columns.
pub fn known(dialect: &dyn Dialect, tokens: &Tokens) -> Option<(Vec<TokenWithSpan>, Vec<String>)> {
    let tokens: Vec<TokenWithSpan> =
        tokens.iter().filter(|token| !matches!(token.token, Token::Whitespace(_))).cloned().collect();
    let open = tokens.iter().position(|token| token.token == Token::LParen)?;
    let close = open + group_len(&tokens[open..]) - 1;
    let (head, list, options) = (&tokens[..=open], tokens.get(open + 1..close)?, &tokens[close + 1..]);
    let is_table = is(&head[0], &["CREATE"]) && head.iter().take(4).any(|token| is(token, &["TABLE"]));
    if !is_table || tokens[close].token != Token::RParen || tokens.iter().any(|token| is(token, &["SELECT"]))
    {
        return None;
    }
    let mut reader = Reader { dialect, notes: Vec::new() };
    let (mut known, mut rest) = (head.to_vec(), list);
    while !rest.is_empty() {
        let mut length = 0;
        while rest.get(length).is_some_and(|token| token.token != Token::Comma) {
            length += group_len(&rest[length..]);
        }
        let item = reader.item(&rest[..length])?;
        if !item.is_empty() && known.len() > head.len() {
            known.push(TokenWithSpan::wrap(Token::Comma));
        }
        known.extend(item);
        rest = rest.get(length + 1..).unwrap_or_default();
    }
    known.push(tokens[close].clone());
    known.extend(reader.extend(Part::Options, Vec::new(), options, ""));
    Some((known, reader.notes))
}

struct Reader<'a> {
    dialect: &'a dyn Dialect,
    notes: Vec<String>,
}

impl Reader<'_> {
    /// What is known of a column or a constraint.
    fn item(&mut self, item: &Tokens) -> Option<Vec<TokenWithSpan>> {
        let (name, rest) = item.split_first()?;
        if is_constraint(item) {
            // Options follow the columns of a key. Without the columns, nothing is left.
            let open = item.iter().position(|token| token.token == Token::LParen).unwrap_or(0);
            let (key, options) = item.split_at(open + group_len(&item[open..]));
            return Some(
                match self.check(Part::Constraint, item).or_else(|_| self.check(Part::Constraint, key)) {
                    Ok(()) => self.extend(Part::Constraint, key.to_vec(), options, ""),
                    Err(why) => {
                        self.notes.push(format!("{} is left out: {why}", text(item)));
                        Vec::new()
                    }
                },
            );
        }
        let owner = format!("column {}: ", name.token);
        let (ty, options) = rest.split_at(word_len(rest));
        let mut column = item[..=ty.len()].to_vec();
        if self.check(Part::Column, item).is_err() && self.check(Part::Column, &column).is_err() {
            self.notes.push(format!("{owner}its type is text instead of {}", text(ty)));
            column = vec![name.clone(), TokenWithSpan::wrap(Token::make_keyword("TEXT"))];
        }
        Some(self.extend(Part::Column, column, options, &owner))
    }

    /// Adds the clauses of `rest` that are known.
    fn extend(
        &mut self,
        part: Part,
        mut known: Vec<TokenWithSpan>,
        mut rest: &Tokens,
        owner: &str,
    ) -> Vec<TokenWithSpan> {
        let mut unknown = Vec::new();
        while !rest.is_empty() {
            let next = |end: &usize| (*end < rest.len()).then(|| end + word_len(&rest[*end..]));
            let mut ends: Vec<usize> = std::iter::successors(next(&0), next).take(CLAUSE_WORDS_MAX).collect();
            let word = ends[0];
            ends.extend(unknown.is_empty().then_some(rest.len()));
            let end =
                ends.into_iter().rfind(|end| self.check(part, &[&known, &rest[..*end]].concat()).is_ok());
            match end {
                Some(end) => known.extend_from_slice(&rest[..end]),
                None => unknown.extend_from_slice(&rest[..word]),
            }
            rest = &rest[end.unwrap_or(word)..];
            if !unknown.is_empty() && (end.is_some() || rest.is_empty()) {
                self.notes.push(format!("{owner}{} is left out", text(&std::mem::take(&mut unknown))));
            }
        }
        known
    }

    /// Parses a table with only this part.
    fn check(&self, part: Part, tokens: &Tokens) -> Result<(), String> {
        let word = |word: &str| TokenWithSpan::wrap(Token::make_keyword(word));
        let mut table = vec![word("CREATE"), word("TABLE"), word("t"), TokenWithSpan::wrap(Token::LParen)];
        let close = [TokenWithSpan::wrap(Token::RParen)];
        table.extend(if part == Part::Options {
            [&close, tokens].concat()
        } else {
            [tokens, &close].concat()
        });
        match parse_tokens(self.dialect, table).map_err(|error| error.to_string())? {
            // The parser takes the first word of an unknown constraint for the name of a column.
            Statement::CreateTable(table) if table.columns.len() == usize::from(part == Part::Column) => {
                Ok(())
            }
            _ => Err("it is unknown".to_owned()),
        }
    }
}

fn is_constraint(item: &Tokens) -> bool {
    match item {
        [first, ..]
            if is(first, &["CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "CHECK", "KEY", "INDEX"]) =>
        {
            true
        }
        [first, second, ..] if is(first, &["PERIOD", "FULLTEXT", "SPATIAL", "VECTOR"]) => {
            is(second, &["FOR", "KEY", "INDEX"]) || second.token == Token::LParen
        }
        _ => false,
    }
}

fn is(token: &TokenWithSpan, words: &[&str]) -> bool {
    matches!(&token.token, Token::Word(word)
        if word.quote_style.is_none() && words.iter().any(|other| word.value.eq_ignore_ascii_case(other)))
}

/// The number of tokens in the parentheses at the beginning, with them. 1 for another token.
fn group_len(tokens: &Tokens) -> usize {
    let mut depth = 0;
    let last = tokens.iter().position(|token| {
        depth += i32::from(token.token == Token::LParen) - i32::from(token.token == Token::RParen);
        depth <= 0
    });
    last.map_or(tokens.len(), |last| last + 1)
}

/// The number of tokens of the word at the beginning, with its value or its list: `A=1`, `A(1, 2)`.
fn word_len(tokens: &Tokens) -> usize {
    let length = group_len(tokens);
    match tokens.get(length).map(|token| &token.token) {
        Some(Token::Eq) => length + 1 + group_len(&tokens[length + 1..]),
        Some(Token::LParen) => length + group_len(&tokens[length..]),
        _ => length,
    }
}

/// The tokens for a note.
fn text(tokens: &Tokens) -> String {
    let mut text = String::new();
    for token in tokens {
        let is_joined =
            matches!(token.token, Token::Eq | Token::Comma | Token::RParen) || text.ends_with(['=', '(']);
        text += &format!("{}{}", if is_joined { "" } else { " " }, token.token);
    }
    beginning(&text)
}
