//! The terms that a document has in an inverted index, if `@?` or `@@` is true for it.
//!
//! The index has each scalar with the keys that lead to it. So it serves comparisons by `==` with a literal, at the end
//! of a path of keys and elements.

use datum::Result;
use datum::builtin::jsonpath::{Node, Step};

use crate::inverted::{FNV_START, TermQuery, below_key, scalar_term};

/// Deeper parts of a path are not searched for.
const DEPTH_MAX: usize = 16;

/// For `document @? path`.
pub(crate) fn of_exists(path: &[u8]) -> Result<TermQuery> {
    Ok(TermQuery::And(Scope::TOP.items(&datum::builtin::jsonpath::read(path)?.root)?.1))
}

/// For `document @@ path`.
pub(crate) fn of_match(path: &[u8]) -> Result<TermQuery> {
    Scope::TOP.truth(&datum::builtin::jsonpath::read(path)?.root)
}

/// The hash of the keys that lead to an item, if they are known.
type Place = Option<u64>;

#[derive(Clone, Copy)]
struct Scope {
    /// The place of `@`.
    current: Place,
    depth: usize,
}

impl Scope {
    const TOP: Scope = Scope { current: None, depth: 0 };

    /// The place of the items of a node, and what holds if it has one.
    fn items(self, node: &Node) -> Result<(Place, Vec<TermQuery>)> {
        let inner = Scope { depth: self.depth + 1, ..self };
        let (head, steps) = match node {
            Node::Root => return Ok((Some(FNV_START), Vec::new())),
            Node::Current => return Ok((self.current, Vec::new())),
            Node::Steps(head, steps) if self.depth < DEPTH_MAX => (head, steps),
            _ => return Ok((None, Vec::new())),
        };
        let (mut place, mut known) = inner.items(head)?;
        for step in steps {
            match step {
                Step::Key(key) => place = place.map(|path| below_key(path, key)),
                Step::AnyElement | Step::Elements(_) => {}
                Step::Filter(condition) => known.push(Scope { current: place, ..inner }.truth(condition)?),
                Step::AnyKey | Step::Levels(..) | Step::Method(..) | Step::Convert(..) => place = None,
            }
        }
        Ok((place, known))
    }

    /// What holds if a predicate is true.
    fn truth(self, node: &Node) -> Result<TermQuery> {
        let inner = Scope { depth: self.depth + 1, ..self };
        Ok(match node {
            _ if self.depth >= DEPTH_MAX => TermQuery::All,
            Node::Binary("&&", left, right) => TermQuery::And(vec![inner.truth(left)?, inner.truth(right)?]),
            Node::Binary("||", left, right) => TermQuery::Or(vec![inner.truth(left)?, inner.truth(right)?]),
            Node::Binary("==", left, right) => match (&**left, &**right) {
                (other, Node::Literal(value)) | (Node::Literal(value), other) => {
                    let (place, mut known) = inner.items(other)?;
                    if let Some(path) = place {
                        known.extend(scalar_term(path, value)?.map(TermQuery::term));
                    }
                    TermQuery::And(known)
                }
                _ => TermQuery::All,
            },
            Node::Exists(path) => TermQuery::And(inner.items(path)?.1),
            _ => TermQuery::All,
        })
    }
}
