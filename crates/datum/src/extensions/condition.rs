//! [`Condition`]: words that are combined with `!`, `&`, `|` and parentheses. That is the form of ltxtquery and query_int.
//!
//! A value is stored in postfix order, with a space after each item. So nothing here recurses.
//!
//! ```text
//!   Europe & !(rail* | road)   is stored as   Europe rail* road | ! &
//! ```

use crate::builtin::damaged;
use crate::error::{Error, Result, sqlstate};
use crate::value::Datum;
use crate::{get, interrupt};

/// The most operators and opening parentheses.
const OPERATORS_MAX: usize = 1 << 18;

/// A value of ltxtquery or query_int.
#[derive(Clone, Copy, Debug)]
pub struct Condition<'a>(&'a str);

/// A word, or an operator with what its operands gave.
#[derive(Clone, Copy, Debug)]
pub enum Node<'a, T> {
    /// A word as it is shown.
    Word(&'a str),
    /// `!`
    Not(T),
    /// `&`
    And(T, T),
    /// `|`
    Or(T, T),
}

impl<'a> Condition<'a> {
    /// The condition in a value that is not NULL.
    pub fn of(value: &'a Datum) -> Result<Condition<'a>> {
        Condition::read(get::packed(value)?)
    }

    fn read(bytes: &'a [u8]) -> Result<Condition<'a>> {
        std::str::from_utf8(bytes).map(Condition).map_err(|_| damaged())
    }

    /// The number of its words and operators.
    pub fn nodes(self) -> usize {
        self.0.split_terminator(' ').count()
    }

    /// Whether it holds, if `has` tells which words do.
    pub fn holds(self, has: impl Fn(&'a str) -> Result<bool>) -> Result<bool> {
        self.fold(|node: Node<'a, bool>| {
            interrupt::check()?;
            Ok(match node {
                Node::Word(word) => has(word)?,
                Node::Not(holds) => !holds,
                Node::And(left, right) => left && right,
                Node::Or(left, right) => left || right,
            })
        })
    }

    /// Computes a result for each node, from the words up, and returns that of the top.
    pub fn fold<T>(self, mut compute: impl FnMut(Node<'a, T>) -> Result<T>) -> Result<T> {
        let mut results: Vec<T> = Vec::new();
        for item in self.0.split_terminator(' ') {
            let mut operand = || results.pop().ok_or_else(damaged);
            let node = match item {
                "!" => Node::Not(operand()?),
                "&" | "|" => {
                    let (right, left) = (operand()?, operand()?);
                    if item == "&" { Node::And(left, right) } else { Node::Or(left, right) }
                }
                _ => Node::Word(item),
            };
            results.push(compute(node)?);
        }
        results.pop().ok_or_else(damaged)
    }
}

/// What remains to be written.
enum Piece {
    Text(&'static str),
    /// The position of a node, and whether it needs parentheses.
    Node(usize, bool),
}

/// Appends the text of a value.
pub(super) fn write(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let mut nodes: Vec<Node<'_, usize>> = Vec::new();
    let top = Condition::read(bytes)?.fold(|node| {
        nodes.push(node);
        Ok(nodes.len() - 1)
    })?;
    let operand = |at: usize| Piece::Node(at, matches!(nodes[at], Node::Or(..)));
    let mut pending = vec![Piece::Node(top, false)];
    while let Some(piece) = pending.pop() {
        match piece {
            Piece::Text(text) => out.extend_from_slice(text.as_bytes()),
            Piece::Node(at, true) => {
                pending.extend([Piece::Text(" )"), Piece::Node(at, false), Piece::Text("( ")])
            }
            Piece::Node(at, false) => match nodes[at] {
                Node::Word(shown) => out.extend_from_slice(shown.as_bytes()),
                Node::Not(inner) => {
                    pending.extend([
                        Piece::Node(inner, !matches!(nodes[inner], Node::Word(..))),
                        Piece::Text("!"),
                    ]);
                }
                Node::And(left, right) => pending.extend([operand(right), Piece::Text(" & "), operand(left)]),
                Node::Or(left, right) => pending.extend([operand(right), Piece::Text(" | "), operand(left)]),
            },
        }
    }
    Ok(())
}

/// Dijkstra's shunting yard. `!` binds most tightly, and then `&`. `word` appends the word at the start of a text, and
/// returns the number of bytes that it has read.
pub(super) fn parse(
    ty: &str,
    text: &str,
    is_space: fn(char) -> bool,
    mut word: impl FnMut(&str, &mut String) -> Result<usize>,
) -> Result<Vec<u8>> {
    if text.matches(['!', '&', '|', '(']).count() > OPERATORS_MAX {
        return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, format!("{ty} has too many operators")));
    }
    let (mut rest, mut out) = (text, String::new());
    let mut pending = Vec::<char>::new();
    loop {
        let opening = take_while(&mut rest, |c| is_space(c) || matches!(c, '!' | '('));
        pending.extend(opening.chars().filter(|c| !is_space(*c)));
        rest = &rest[word(rest, &mut out)?..];
        out.push(' ');
        for _ in take_while(&mut rest, |c| is_space(c) || c == ')').matches(')') {
            flush(&mut pending, "!&|", &mut out);
            pending.pop().ok_or_else(syntax_error)?;
        }
        let next = rest.chars().next();
        flush(&mut pending, if next == Some('&') { "!&" } else { "!&|" }, &mut out);
        match next {
            Some(operator @ ('&' | '|')) => pending.push(operator),
            None if pending.is_empty() => return Ok(out.into_bytes()),
            _ => return Err(syntax_error()),
        }
        rest = &rest[1..];
    }
}

pub(super) fn syntax_error() -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, "syntax error")
}

fn take_while<'a>(rest: &mut &'a str, test: impl Fn(char) -> bool) -> &'a str {
    let text = *rest;
    let (taken, after) = text.split_at(text.find(|c: char| !test(c)).unwrap_or(text.len()));
    *rest = after;
    taken
}

/// Writes the last pending operators, as long as they are among these.
fn flush(pending: &mut Vec<char>, operators: &str, out: &mut String) {
    while let Some(operator) = pending.pop_if(|last| operators.contains(*last)) {
        out.extend([operator, ' ']);
    }
}
