//! Turns the text of a search into a [`TsQuery`] of lexemes: to_tsquery and its relatives.

use datum::error::Result;
use datum::search::query::{Builder, Operator, TsQuery, Word};
use datum::search::query_parser::{Parser, Pending, parse_with};
use datum::search::scanner::OPERATORS;

use super::config::Config;
use super::tokenizer::is_alphanumeric;

/// to_tsquery: reads the syntax of the type, and turns each operand into its lexemes.
pub(crate) fn with_operators(text: &str, config: &Config) -> Result<TsQuery> {
    parse_with(text, &|builder, word| add_lexemes(builder, config, &word, Operator::Phrase(1)))
}

/// plainto_tsquery and phraseto_tsquery: all lexemes of a text, joined by one operator.
pub(crate) fn plain(text: &str, config: &Config, operator: Operator) -> Result<TsQuery> {
    let mut builder = Builder::default();
    add_lexemes(&mut builder, config, &bare(text), operator)?;
    Ok(builder.done())
}

/// websearch_to_tsquery: words, `"phrases"`, `or` and `-`. No text is a syntax error.
pub(crate) fn web_search(text: &str, config: &Config) -> Result<TsQuery> {
    let is_ignored = |c: char| c.is_whitespace() || OPERATORS.contains(c);
    let (mut rest, mut parser) = (text, Parser::default());
    loop {
        rest = rest.trim_start_matches(is_ignored);
        if let Some(after) = rest.strip_prefix('-') {
            parser.open(Pending::Not)?;
            rest = after;
            continue;
        }
        let (operand, after) = match rest.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => {
                let end = rest.char_indices().skip(1).find(|(_, c)| is_ignored(*c) || matches!(c, '"' | ':'));
                rest.split_at(end.map_or(rest.len(), |(at, _)| at))
            }
        };
        add_lexemes(&mut parser.builder, config, &bare(operand), Operator::Phrase(1))?;
        rest = after.trim_start_matches(is_ignored);
        if rest.is_empty() {
            parser.reduce(0)?;
            return Ok(parser.builder.done());
        }
        let after_or = after_or(rest);
        parser.binary(if after_or.is_some() { Operator::Or } else { Operator::And })?;
        rest = after_or.unwrap_or(rest);
    }
}

/// The text after the word `or`, if that comes first and something follows.
fn after_or(text: &str) -> Option<&str> {
    let (word, rest) = text.split_at_checked(2)?;
    let mut chars = rest.chars();
    let ends = chars.next().is_some_and(|c| !is_alphanumeric(c) && c != '-' && c != '_');
    (word.eq_ignore_ascii_case("or") && ends && chars.any(|c| !c.is_whitespace())).then_some(rest)
}

fn bare(text: &str) -> Word {
    Word { text: text.to_owned(), weights: 0, is_prefix: false }
}

/// Adds the lexemes of an operand as one subtree. Stop words between them add to the distance in a phrase.
fn add_lexemes(builder: &mut Builder, config: &Config, operand: &Word, operator: Operator) -> Result<()> {
    let mut last = None;
    for word in config.analyze(&operand.text) {
        let Some(text) = word.lexeme else { continue };
        builder.word(Word { text, weights: operand.weights, is_prefix: operand.is_prefix })?;
        match (last.replace(word.position), operator) {
            (None, _) => {}
            (Some(last), Operator::Phrase(_)) => builder.binary(Operator::Phrase(word.position - last))?,
            (Some(_), _) => builder.binary(operator)?,
        }
    }
    if last.is_none() {
        builder.stop_word();
    }
    Ok(())
}
