//! The terms that a value needs to satisfy an ltxtquery or a query_int.

use datum::Result;
use datum::extensions::condition::{Condition, Node};

use super::TermQuery;

/// Readers of a [`TermQuery`] recurse. So a part in which `&` and `|` take turns more often is not searched for.
const DEPTH_MAX: usize = 32;

/// The terms for a part of a condition, and their depth. `None` if a value needs no certain term for it.
type Part = Option<(TermQuery, usize)>;

/// `of_word` gives the terms for one word, if a value needs any.
pub(super) fn query(
    condition: Condition<'_>,
    of_word: impl Fn(&str) -> Result<Option<TermQuery>>,
) -> Result<TermQuery> {
    let top = condition.fold(|node: Node<'_, Part>| {
        let part = match node {
            Node::Word(word) => of_word(word)?.map(|terms| (terms, 0)),
            Node::And(Some(left), Some(right)) => Some(joined(true, left, right)),
            Node::And(left, right) => left.or(right),
            Node::Or(Some(left), Some(right)) => Some(joined(false, left, right)),
            Node::Or(..) | Node::Not(_) => None,
        };
        Ok(part.filter(|(_, depth)| *depth <= DEPTH_MAX))
    })?;
    Ok(top.map_or(TermQuery::All, |(terms, _)| terms))
}

/// A chain of one operator becomes one list.
fn joined(is_and: bool, left: (TermQuery, usize), right: (TermQuery, usize)) -> (TermQuery, usize) {
    let listed = |(terms, depth): (TermQuery, usize)| match (terms, is_and) {
        (TermQuery::And(parts), true) | (TermQuery::Or(parts), false) => (parts, depth),
        (other, _) => (vec![other], depth + 1),
    };
    let (mut parts, left_depth) = listed(left);
    let (mut more, right_depth) = listed(right);
    if parts.len() < more.len() {
        std::mem::swap(&mut parts, &mut more);
    }
    parts.append(&mut more);
    (if is_and { TermQuery::And(parts) } else { TermQuery::Or(parts) }, left_depth.max(right_depth))
}
