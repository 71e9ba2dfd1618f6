//! The terms of a value of ltree, or of an array of such: each path, and each of its labels.
//!
//! ```text
//!   'P' · the path as it is stored
//!   'l' · a label in lower case
//! ```
//! The descendants of a path are a span of terms, and its ancestors are single terms. The labels serve ltxtquery, and the
//! parts of an lquery that follow its fixed prefix.

use datum::extensions::condition::Condition;
use datum::extensions::ltree::lquery::{Level, Pattern};
use datum::extensions::ltree::{LABEL_END, Path, Word};
use datum::text::lower;
use datum::{Datum, Result};

use super::{LABEL, PATH, TERM_BYTES_MAX, TermOperator, TermQuery, beginning_with, term};
use crate::extensions::ltree::elements;
use crate::function::{Comparison, Function};

/// An ltxtquery with more words and operators is not searched for, and neither are further levels of an lquery.
const NODES_MAX: usize = 256;

/// See [`super::TermClass::operator`]. The operators that begin with `^` use no index.
pub(super) fn operator(function: &Function, is_left: bool) -> Option<TermOperator> {
    if !datum::extensions::LTREE.has(function.oid) {
        return None;
    }
    Some(match (function.operator?, is_left) {
        ("@>", true) | ("<@", false) => TermOperator::Contains,
        ("<@", true) | ("@>", false) => TermOperator::ContainedIn,
        ("~" | "?", _) => TermOperator::Like,
        ("@", _) => TermOperator::Matches,
        _ => {
            let comparison = function.comparison.filter(|found| *found != Comparison::Ne)?;
            TermOperator::Compare(if is_left { comparison } else { comparison.commuted() })
        }
    })
}

pub(super) fn terms(value: &Datum) -> Result<Vec<Vec<u8>>> {
    let mut out = Vec::new();
    for element in elements(value)? {
        let path = Path::of(element)?;
        out.push(path_term(path));
        out.extend(path.labels().map(label_term));
    }
    Ok(out)
}

pub(super) fn query(operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
    // The filter raises the error, if there is a row.
    let Ok(operands) = elements(operand) else { return Ok(TermQuery::All) };
    match operands {
        [only] => of_one(operator, only),
        _ => operands.iter().map(|one| of_one(operator, one)).collect::<Result<_>>().map(TermQuery::Or),
    }
}

fn of_one(operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
    Ok(match operator {
        TermOperator::Like => of_pattern(Pattern::of(operand)?)?,
        TermOperator::Matches => of_search(Condition::of(operand)?)?,
        TermOperator::ContainedIn => below(Path::of(operand)?),
        TermOperator::Contains => {
            let path = Path::of(operand)?;
            // All longer ancestors have the term of the path itself.
            let is_short =
                |ancestor: &Path<'_>| ancestor.stored().len() < path.stored().len().min(TERM_BYTES_MAX);
            let ancestors = path.ancestors().take_while(is_short).chain([path]);
            TermQuery::Or(ancestors.map(path_term).map(TermQuery::term).collect())
        }
        TermOperator::Compare(comparison) => {
            let own = path_term(Path::of(operand)?);
            match comparison {
                Comparison::Eq => TermQuery::term(own),
                Comparison::Lt | Comparison::Le => TermQuery::Between(vec![PATH], own),
                Comparison::Gt | Comparison::Ge => TermQuery::Between(own, vec![PATH + 1]),
                Comparison::Ne => TermQuery::All,
            }
        }
        _ => TermQuery::All,
    })
}

fn below(path: Path<'_>) -> TermQuery {
    let span = beginning_with(path_term(path));
    match path.labels().next_back() {
        // The term lacks the end of a long path.
        Some(last) if path.stored().len() > TERM_BYTES_MAX => {
            TermQuery::And(vec![span, TermQuery::term(label_term(last))])
        }
        _ => span,
    }
}

fn of_pattern(pattern: Pattern<'_>) -> Result<TermQuery> {
    let (prefix, mut parts) = (pattern.prefix()?, Vec::new());
    if !prefix.is_empty() {
        parts.push(beginning_with(term(PATH, prefix.as_bytes())));
    }
    let in_prefix = prefix.split_terminator(LABEL_END).count();
    for level in pattern.levels().skip(in_prefix).take(NODES_MAX) {
        parts.extend(of_level(level?));
    }
    Ok(if parts.is_empty() { TermQuery::All } else { TermQuery::And(parts) })
}

/// `None` if a path needs no certain label for it.
fn of_level(level: Level<'_>) -> Option<TermQuery> {
    let words: Vec<TermQuery> = level.words().map(of_word).collect::<Option<_>>()?;
    (level.low > 0 && !level.is_negated && !words.is_empty()).then_some(TermQuery::Or(words))
}

fn of_search(search: Condition<'_>) -> Result<TermQuery> {
    if search.nodes() > NODES_MAX {
        return Ok(TermQuery::All);
    }
    super::conditions::query(search, |shown| Ok(of_word(Word::read(shown))))
}

/// `None` for a word that matches parts of labels.
fn of_word(word: Word<'_>) -> Option<TermQuery> {
    match (word.by_parts, word.is_prefix) {
        (true, _) => None,
        (false, true) => Some(beginning_with(label_term(word.text))),
        (false, false) => Some(TermQuery::term(label_term(word.text))),
    }
}

fn path_term(path: Path<'_>) -> Vec<u8> {
    term(PATH, path.stored().as_bytes())
}

fn label_term(label: &str) -> Vec<u8> {
    term(LABEL, lower(label).as_bytes())
}
