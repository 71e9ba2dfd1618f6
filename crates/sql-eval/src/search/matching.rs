//! Whether a document matches a query.

use std::collections::BTreeSet;

use datum::error::{Error, Result, sqlstate};
use datum::search::query::{Node, Operator, Tree, TsQuery, Word, tree};
use datum::search::vector::TsVector;
use datum::stack::with_stack;

/// A document or a part of it, as a query sees it.
pub(crate) trait Document {
    /// Whether a word occurs.
    fn has(&self, word: &Word) -> bool;
    /// The positions of a word; `None` if it occurs without positions.
    fn positions(&self, word: &Word) -> Option<BTreeSet<u32>>;
}

impl Document for TsVector {
    fn has(&self, word: &Word) -> bool {
        self.find(&word.text, word.is_prefix).iter().any(|lexeme| {
            lexeme.positions.is_empty() || lexeme.positions.iter().any(|p| word.accepts(p.weight))
        })
    }

    fn positions(&self, word: &Word) -> Option<BTreeSet<u32>> {
        let lexemes = self.find(&word.text, word.is_prefix);
        let positions =
            lexemes.iter().flat_map(|lexeme| &lexeme.positions).filter(|p| word.accepts(p.weight));
        lexemes
            .iter()
            .all(|lexeme| !lexeme.positions.is_empty())
            .then(|| positions.map(|p| p.at.into()).collect())
    }
}

/// `@@`
pub(crate) fn matches(document: &impl Document, query: &TsQuery) -> bool {
    holds(document, &query.nodes)
}

fn holds(document: &impl Document, nodes: &[Node]) -> bool {
    with_stack(|| match tree(nodes) {
        Tree::Empty => false,
        Tree::Word(word) => document.has(word),
        Tree::Not(operand) => !holds(document, operand),
        Tree::Binary(left, Operator::And, right) => holds(document, left) && holds(document, right),
        Tree::Binary(left, Operator::Or, right) => holds(document, left) || holds(document, right),
        Tree::Binary(_, Operator::Phrase(_), _) => {
            places(document, nodes).is_some_and(|found| !found.is_empty())
        }
    })
}

/// Where a part of a phrase matches.
#[derive(Default)]
struct Places {
    /// The positions of its last word.
    ends: BTreeSet<u32>,
    /// It matches everywhere except at `ends`.
    is_negated: bool,
    /// The distance from its first word to its last.
    width: u32,
}

impl Places {
    fn is_empty(&self) -> bool {
        self.ends.is_empty() && !self.is_negated
    }

    fn moved(&self, by: u32) -> BTreeSet<u32> {
        self.ends.iter().map(|end| end.saturating_add(by)).collect()
    }
}

/// `None` if the answer depends on a lexeme without positions.
fn places(document: &impl Document, nodes: &[Node]) -> Option<Places> {
    let (left, operator, right) = match tree(nodes) {
        Tree::Empty => return Some(Places::default()),
        Tree::Word(word) => return Some(Places { ends: document.positions(word)?, ..Places::default() }),
        Tree::Not(operand) => {
            let found = with_stack(|| places(document, operand))?;
            return Some(Places { is_negated: !found.is_negated, ..found });
        }
        Tree::Binary(left, operator, right) => (left, operator, right),
    };
    let (left, right) = with_stack(|| (places(document, left), places(document, right)));
    let is_or = operator == Operator::Or;
    if !is_or && [&left, &right].into_iter().flatten().any(Places::is_empty) {
        return Some(Places::default());
    }
    let (left, right) = (left?, right?);
    let width_of = |side: &Places| if side.is_empty() { 0 } else { side.width };
    let (left_width, right_width) = (width_of(&left), width_of(&right));
    let (width, a, b) = match operator {
        Operator::Phrase(distance) => {
            let shift = right_width.saturating_add(distance.into());
            (left_width.saturating_add(shift), left.moved(shift), right.moved(0))
        }
        _ => {
            let width = left_width.max(right_width);
            (width, left.moved(width - left_width), right.moved(width - right_width))
        }
    };
    // `x | y` is `!(!x & !y)`.
    let (ends, is_negated) = match (left.is_negated != is_or, right.is_negated != is_or) {
        (false, false) => (&a & &b, false),
        (false, true) => (&a - &b, false),
        (true, false) => (&b - &a, false),
        (true, true) => (&a | &b, true),
    };
    Some(Places { ends, is_negated: is_negated != is_or, width })
}

/// Limits the work of a search for covers. It can be quadratic in the size of the document.
pub(crate) struct Budget(usize);

impl Budget {
    pub fn new() -> Budget {
        Budget(200_000_000)
    }

    /// Takes some steps from the budget.
    pub fn spend(&mut self, steps: usize) -> Result<()> {
        datum::interrupt::check()?;
        self.0 = self.0.checked_sub(steps).ok_or_else(|| {
            Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "text search query is too complex for this document")
        })?;
        Ok(())
    }
}

/// A part of a document: occurrences of lexemes, in the order of their positions.
pub(crate) struct Window<'w, 'd>(pub &'w [Occurrence<'d>]);

/// A lexeme at one position.
#[derive(Clone, Copy)]
pub(crate) struct Occurrence<'d> {
    pub lexeme: &'d str,
    pub at: u16,
    /// `None` matches all weights.
    pub weight: Option<u8>,
}

impl Occurrence<'_> {
    pub fn is_of(&self, word: &Word) -> bool {
        word.matches(self.lexeme) && self.weight.is_none_or(|weight| word.accepts(weight))
    }
}

impl Window<'_, '_> {
    /// Whether it matches a query.
    pub fn covers(&self, query: &TsQuery, budget: &mut Budget) -> Result<bool> {
        budget.spend(self.0.len().saturating_mul(query.nodes.len()))?;
        Ok(matches(self, query))
    }
}

impl Document for Window<'_, '_> {
    fn has(&self, word: &Word) -> bool {
        self.0.iter().any(|occurrence| occurrence.is_of(word))
    }

    fn positions(&self, word: &Word) -> Option<BTreeSet<u32>> {
        Some(self.0.iter().filter(|found| found.is_of(word)).map(|found| found.at.into()).collect())
    }
}
