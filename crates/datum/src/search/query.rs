//! [`TsQuery`]: lexemes, combined with `&`, `|`, `!` and `<->`.
//!
//! The tree is a list in postfix order, so copying and dropping it need no recursion. A slice of the list that ends
//! with a node and has that node's size is a subtree.

use std::fmt::{self, Write};

use super::scanner::write_quoted;
use super::vector::{take, take_lexeme, weight_letter};
use crate::error::{Error, Result, sqlstate};
use crate::stack::with_stack;

/// The nodes of one query. This bounds the depth of recursion.
const NODES_MAX: usize = 32_767;
/// The greatest distance in `<N>`.
pub(crate) const DISTANCE_MAX: u32 = 16_384;

/// A value of the type tsquery. It may be empty, and then matches nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TsQuery {
    pub nodes: Vec<Node>,
}

/// A node of a query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    item: Item,
    /// The number of nodes in its subtree.
    size: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Item {
    Word(Word),
    Not,
    Binary(Operator),
}

/// An operand.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Word {
    pub text: String,
    /// One bit for each weight that matches; without a bit, all match.
    pub weights: u8,
    pub is_prefix: bool,
}

impl Word {
    pub fn accepts(&self, weight: u8) -> bool {
        self.weights == 0 || self.weights & (1 << weight) != 0
    }

    pub fn matches(&self, lexeme: &str) -> bool {
        if self.is_prefix { lexeme.starts_with(&self.text) } else { lexeme == self.text }
    }
}

/// An operator with two operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operator {
    Or,
    And,
    /// The right operand follows the left one at this distance.
    Phrase(u16),
}

impl Operator {
    pub fn priority(self) -> u8 {
        match self {
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Phrase(_) => 3,
        }
    }

    /// `<distance>`
    pub fn phrase(distance: i64) -> Result<Operator> {
        match u16::try_from(distance) {
            Ok(distance) if u32::from(distance) <= DISTANCE_MAX => Ok(Operator::Phrase(distance)),
            _ => Err(Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!(
                    "distance in phrase operator must be an integer value between zero and {DISTANCE_MAX} inclusive"
                ),
            )),
        }
    }
}

/// The root of a subtree, and the subtrees of its operands.
pub enum Tree<'q> {
    Empty,
    Word(&'q Word),
    Not(&'q [Node]),
    Binary(&'q [Node], Operator, &'q [Node]),
}

/// Takes a subtree apart.
pub fn tree(nodes: &[Node]) -> Tree<'_> {
    let Some((root, operands)) = nodes.split_last() else { return Tree::Empty };
    match &root.item {
        Item::Word(word) => Tree::Word(word),
        Item::Not => Tree::Not(operands),
        Item::Binary(operator) => {
            let right_size = operands.last().map_or(0, |right| right.size);
            let (left, right) = operands.split_at(operands.len().saturating_sub(right_size));
            Tree::Binary(left, *operator, right)
        }
    }
}

/// Builds a query from its nodes in postfix order, and removes stop words from it.
#[derive(Default)]
pub struct Builder {
    nodes: Vec<Node>,
    operands: Vec<Operand>,
}

/// A subtree that waits for its operator.
#[derive(Clone, Copy, Default)]
struct Operand {
    /// 0 if it has only stop words.
    size: usize,
    /// The distances that removed stop words leave at its two ends.
    before: u16,
    after: u16,
}

impl Builder {
    fn push(&mut self, item: Item, size: usize) -> Result<()> {
        if self.nodes.len() >= NODES_MAX {
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "tsquery is too large"));
        }
        self.nodes.push(Node { item, size });
        Ok(())
    }

    pub fn word(&mut self, word: Word) -> Result<()> {
        self.operands.push(Operand { size: 1, ..Operand::default() });
        self.push(Item::Word(word), 1)
    }

    pub fn stop_word(&mut self) {
        self.operands.push(Operand::default());
    }

    /// Adds a whole query as an operand.
    pub fn subtree(&mut self, nodes: &[Node]) -> Result<()> {
        self.operands.push(Operand { size: nodes.len(), ..Operand::default() });
        nodes.iter().try_for_each(|node| self.push(node.item.clone(), node.size))
    }

    pub fn not(&mut self) -> Result<()> {
        let Some(operand) = self.operands.last_mut().filter(|operand| operand.size > 0) else {
            return Ok(());
        };
        operand.size += 1;
        let size = operand.size;
        self.push(Item::Not, size)
    }

    pub fn binary(&mut self, mut operator: Operator) -> Result<()> {
        let (right, left) =
            (self.operands.pop().unwrap_or_default(), self.operands.pop().unwrap_or_default());
        let across = |distance: u16| {
            distance.saturating_add(left.after).saturating_add(right.before).min(DISTANCE_MAX as u16)
        };
        let size = left.size + right.size + 1;
        let joined = match (left.size, &mut operator, right.size) {
            (0, Operator::Phrase(n), 0) => Operand { size: 0, before: across(*n), after: across(*n) },
            (0, Operator::Phrase(n), _) => Operand { before: across(*n), ..right },
            (_, Operator::Phrase(n), 0) => Operand { after: across(*n), ..left },
            (_, Operator::Phrase(n), _) => {
                *n = across(*n);
                Operand { size, before: left.before, after: right.after }
            }
            (0, _, 0) if left.before != right.before => Operand::default(),
            (0, _, _) => right,
            (_, _, 0) => left,
            _ => Operand { size, ..Operand::default() },
        };
        self.operands.push(joined);
        if joined.size == size { self.push(Item::Binary(operator), size) } else { Ok(()) }
    }

    pub fn done(self) -> TsQuery {
        TsQuery { nodes: self.nodes }
    }
}

impl TsQuery {
    /// Its operands, from left to right.
    pub fn words(&self) -> impl Iterator<Item = &Word> {
        self.nodes.iter().filter_map(|node| if let Item::Word(word) = &node.item { Some(word) } else { None })
    }

    /// Joins two queries. If one is empty, the result is the other.
    pub fn join(&self, operator: Operator, right: &TsQuery) -> Result<TsQuery> {
        let mut builder = Builder::default();
        builder.subtree(&self.nodes)?;
        builder.subtree(&right.nodes)?;
        builder.binary(operator)?;
        Ok(builder.done())
    }

    /// `!!`
    pub fn negated(&self) -> Result<TsQuery> {
        let mut builder = Builder::default();
        builder.subtree(&self.nodes)?;
        builder.not()?;
        Ok(builder.done())
    }

    /// The query without its negated parts: what an index can search for.
    pub fn indexable(&self) -> Result<TsQuery> {
        fn keep(nodes: &[Node]) -> Result<TsQuery> {
            with_stack(|| match tree(nodes) {
                Tree::Empty | Tree::Not(_) => Ok(TsQuery::default()),
                Tree::Word(_) => Ok(TsQuery { nodes: nodes.to_vec() }),
                Tree::Binary(left, operator, right) => {
                    let (mut left, right) = (keep(left)?, keep(right)?);
                    if left.nodes.is_empty() || right.nodes.is_empty() {
                        let other = if left.nodes.is_empty() { right } else { left };
                        return Ok(if operator == Operator::Or { TsQuery::default() } else { other });
                    }
                    left.nodes.extend(right.nodes);
                    left.nodes.push(Node { item: Item::Binary(operator), size: left.nodes.len() + 1 });
                    Ok(left)
                }
            })
        }
        keep(&self.nodes)
    }

    /// Appends PostgreSQL's binary format: the nodes from the last to the first.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.extend((self.nodes.len() as u32).to_be_bytes());
        for node in self.nodes.iter().rev() {
            match &node.item {
                Item::Word(word) => {
                    out.extend([1, word.weights, u8::from(word.is_prefix)]);
                    out.extend(word.text.bytes().chain([0]));
                }
                Item::Not => out.extend([2, 1]),
                Item::Binary(Operator::And) => out.extend([2, 2]),
                Item::Binary(Operator::Or) => out.extend([2, 3]),
                Item::Binary(Operator::Phrase(n)) => out.extend([2, 4].into_iter().chain(n.to_be_bytes())),
            }
        }
    }

    /// Reads PostgreSQL's binary format.
    pub(crate) fn read(mut bytes: &[u8]) -> Option<TsQuery> {
        let input = &mut bytes;
        let count = Some(u32::from_be_bytes(take(input)?)).filter(|count| *count as usize <= NODES_MAX)?;
        let items = (0..count).map(|_| {
            Some(match take(input)? {
                [1, weights @ 0..16] => {
                    let is_prefix = take(input)? != [0];
                    Item::Word(Word { text: take_lexeme(input)?, weights, is_prefix })
                }
                [2, 1] => Item::Not,
                [2, 2] => Item::Binary(Operator::And),
                [2, 3] => Item::Binary(Operator::Or),
                [2, 4] => Item::Binary(Operator::phrase(u16::from_be_bytes(take(input)?).into()).ok()?),
                _ => return None,
            })
        });
        let mut builder = Builder::default();
        for item in items.collect::<Option<Vec<Item>>>()?.into_iter().rev() {
            match (item, builder.operands.len()) {
                (Item::Word(word), _) => builder.word(word).ok()?,
                (Item::Not, 1..) => builder.not().ok()?,
                (Item::Binary(operator), 2..) => builder.binary(operator).ok()?,
                _ => return None,
            }
        }
        (input.is_empty() && builder.operands.len() <= 1).then(|| builder.done())
    }
}

impl fmt::Display for TsQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        show(&self.nodes, 0, f)
    }
}

/// Writes a subtree, in parentheses if its operator has less than this priority.
fn show(nodes: &[Node], priority: u8, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    const ABOVE_ALL: u8 = 4;
    with_stack(|| match tree(nodes) {
        Tree::Empty => Ok(()),
        Tree::Word(word) => {
            write_quoted(&word.text, f)?;
            f.write_str(if word.is_prefix {
                ":*"
            } else if word.weights != 0 {
                ":"
            } else {
                ""
            })?;
            let mut weights = (0..4).rev().filter(|weight| word.weights & (1 << weight) != 0);
            weights.try_for_each(|weight| f.write_char(weight_letter(weight)))
        }
        Tree::Not(operand) => {
            f.write_char('!')?;
            show(operand, ABOVE_ALL, f)
        }
        Tree::Binary(left, operator, right) => {
            let own = operator.priority();
            f.write_str(if own < priority { "( " } else { "" })?;
            show(left, own, f)?;
            match operator {
                Operator::Or => f.write_str(" | ")?,
                Operator::And => f.write_str(" & ")?,
                Operator::Phrase(1) => f.write_str(" <-> ")?,
                Operator::Phrase(distance) => write!(f, " <{distance}> ")?,
            }
            // Phrases are not associative.
            show(right, if matches!(operator, Operator::Phrase(_)) { ABOVE_ALL } else { own }, f)?;
            f.write_str(if own < priority { " )" } else { "" })
        }
    })
}
