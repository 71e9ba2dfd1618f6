//! Full-text search.
//!
//! ```text
//!   text ── tokenizer ──► tokens ── config ──► lexemes ──► vector ──┐
//!                                                 │                 ├──► matching, rank, headline
//!   text ── to_query ─────────────────────────────┴──────► query ───┘
//! ```
//! [`datum::search`] has the stored form of both types, and `functions` the SQL functions.

pub mod config;
pub mod definitions;
pub mod dictionary;
pub(crate) mod functions;
mod headline;
mod json;
pub mod language;
pub(crate) mod matching;
mod rank;
pub(crate) mod registry;
mod to_query;
pub(crate) mod tokenizer;

use datum::search::query::{Node, Operator, Tree, tree};
use datum::stack::with_stack;
use datum::value::Datum;

pub use self::functions::PARSER_OID;

/// A condition on the terms of an inverted index. It holds for each row that matches, and may hold for others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Terms {
    /// Any row, also one without terms.
    All,
    /// The row has this term.
    Term(String),
    /// The row has a term that begins with this text.
    Prefix(String),
    /// All of these hold.
    And(Vec<Terms>),
    /// One of these holds.
    Or(Vec<Terms>),
}

/// The tsvector of a text.
///
/// # Errors
/// 54000 if it is too large.
pub fn to_tsvector(config: &config::Config, text: &str) -> datum::Result<Datum> {
    datum::answer::Answer::answer(config.vector_of(text))
}

/// The lexemes of a tsvector. NULL has none.
pub(crate) fn vector_terms(vector: &Datum) -> Vec<String> {
    datum::search::types::vector(vector)
        .unwrap_or_default()
        .lexemes
        .into_iter()
        .map(|lexeme| lexeme.text)
        .collect()
}

/// The lexemes that a tsquery requires.
pub(crate) fn query_terms(query: &Datum) -> Terms {
    datum::search::types::query(query).map_or(Terms::All, |query| required(&query.nodes, 0))
}

fn required(nodes: &[Node], depth: usize) -> Terms {
    /// Deeper parts are not used, so that callers can walk the result recursively.
    const DEPTH_MAX: usize = 32;
    match tree(nodes) {
        Tree::Empty => Terms::Or(Vec::new()),
        Tree::Word(word) if word.is_prefix => Terms::Prefix(word.text.clone()),
        Tree::Word(word) => Terms::Term(word.text.clone()),
        Tree::Binary(_, operator, _) if depth < DEPTH_MAX => {
            let is_or = operator == Operator::Or;
            let (mut parts, mut rest) = (Vec::new(), nodes);
            while let Tree::Binary(left, operator, right) = tree(rest)
                && (operator == Operator::Or) == is_or
            {
                parts.push(with_stack(|| required(right, depth + 1)));
                rest = left;
            }
            parts.push(required(rest, depth + 1));
            let count = parts.len();
            parts.retain(|part| *part != Terms::All);
            parts.reverse();
            match is_or {
                true if parts.len() == count => Terms::Or(parts),
                false if !parts.is_empty() => Terms::And(parts),
                _ => Terms::All,
            }
        }
        _ => Terms::All,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negated_parts_require_no_terms() {
        let terms = |text| required(&datum::search::query_parser::parse(text).unwrap().nodes, 0);
        let term = |text: &str| Terms::Term(text.into());
        assert_eq!(
            terms("a & !b <-> c:*"),
            Terms::And(vec![term("a"), Terms::And(vec![Terms::Prefix("c".into())])])
        );
        assert_eq!(terms("a | b | c"), Terms::Or(vec![term("a"), term("b"), term("c")]));
        assert_eq!(terms("a | !b"), Terms::All);
        assert_eq!(terms("!a & !b"), Terms::All);
    }
}
