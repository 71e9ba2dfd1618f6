//! ltxtquery: a condition on the labels of a path, wherever they are.
//!
//! A value is stored in postfix order, with a space after each item. So nothing here recurses.
//!
//! ```text
//!   Europe & !(rail* | road)   is stored as   Europe rail* road | ! &
//! ```

use super::scanner::{Scanner, is_label_char};
use super::word::{self, MODIFIERS};
use super::{BINARY_VERSION, Path, Word, received};
use crate::builtin::{Builtin, Definition, damaged, facts, is_space};
use crate::error::{Error, Result, invalid, sqlstate};
use crate::value::Datum;
use crate::{get, interrupt};

/// PostgreSQL's limits for one word, and for all words before the last.
const WORD_BYTES_MAX: usize = 255;
const WORDS_BYTES_MAX: usize = 65_535;
/// The most operators and opening parentheses.
const OPERATORS_MAX: usize = 1 << 18;

const FUNCTIONS: [&str; 4] = ["ltxtq_in", "ltxtq_out", "ltxtq_recv", "ltxtq_send"];

pub(crate) static LTXTQUERY: Definition = Definition {
    binary_text_at: Some(1),
    ..Definition::new(
        facts(Builtin::Ltxtquery, "ltxtquery", 15_498, 15_499, 'U', FUNCTIONS),
        |text, _| parse(text),
        |bytes, _, out| write(bytes, out),
        |bytes| parse(received("ltxtquery", bytes)?),
        |bytes, out| {
            out.push(BINARY_VERSION);
            write(bytes, out)
        },
    )
};

/// A value of ltxtquery.
#[derive(Clone, Copy, Debug)]
pub struct Search<'a>(&'a str);

/// A word, or an operator with what its operands gave.
#[derive(Clone, Copy, Debug)]
pub enum Node<'a, T> {
    /// A word as it is shown, and what that means.
    Word(&'a str, Word<'a>),
    /// `!`
    Not(T),
    /// `&`
    And(T, T),
    /// `|`
    Or(T, T),
}

impl<'a> Search<'a> {
    /// The search in a value that is not NULL.
    pub fn of(value: &'a Datum) -> Result<Search<'a>> {
        Search::read(get::packed(value)?)
    }

    fn read(bytes: &'a [u8]) -> Result<Search<'a>> {
        std::str::from_utf8(bytes).map(Search).map_err(|_| damaged())
    }

    /// The number of its words and operators.
    pub fn nodes(self) -> usize {
        self.0.split_terminator(' ').count()
    }

    /// Whether it holds for a path.
    pub fn matches(self, path: Path<'_>) -> Result<bool> {
        self.fold(|node: Node<'a, bool>| {
            interrupt::check()?;
            Ok(match node {
                Node::Word(_, word) => path.labels().any(|label| word.matches(label)),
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
                _ => Node::Word(item, Word::read(item)),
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

fn write(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    let mut nodes: Vec<Node<'_, usize>> = Vec::new();
    let top = Search::read(bytes)?.fold(|node| {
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
                Node::Word(shown, _) => out.extend_from_slice(shown.as_bytes()),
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

/// Dijkstra's shunting yard. `!` binds most tightly, and then `&`.
fn parse(text: &str) -> Result<Vec<u8>> {
    if text.matches(['!', '&', '|', '(']).count() > OPERATORS_MAX {
        return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "ltxtquery has too many operators"));
    }
    let (mut scanner, mut out) = (Scanner::new("ltxtquery", text), String::new());
    let (mut pending, mut words_bytes) = (Vec::<char>::new(), 0);
    loop {
        pending
            .extend(scanner.run(|c| is_space(c) || matches!(c, '!' | '(')).chars().filter(|c| !is_space(*c)));
        if words_bytes > WORDS_BYTES_MAX {
            return Err(invalid("value is too big"));
        }
        words_bytes += parse_word(&mut scanner, &mut out)? + 1;
        for _ in scanner.run(|c| is_space(c) || c == ')').matches(')') {
            flush(&mut pending, "!&|", &mut out);
            pending.pop().ok_or_else(|| syntax_error("syntax error"))?;
        }
        if scanner.eat('&') {
            flush(&mut pending, "!&", &mut out);
            pending.push('&');
            continue;
        }
        flush(&mut pending, "!&|", &mut out);
        if scanner.eat('|') {
            pending.push('|');
        } else if scanner.peek().is_none() && pending.is_empty() {
            return Ok(out.into_bytes());
        } else {
            return Err(syntax_error("syntax error"));
        }
    }
}

/// Returns the length of the word without its modifiers.
fn parse_word(scanner: &mut Scanner<'_>, out: &mut String) -> Result<usize> {
    let text = scanner.run(is_label_char);
    if text.is_empty() {
        return Err(syntax_error("operand syntax error"));
    }
    word::write(text, scanner.run(|c| MODIFIERS.contains(&c)), out);
    out.push(' ');
    match text.len() {
        _ if scanner.peek().is_some_and(is_label_char) => Err(syntax_error("modifiers syntax error")),
        length if length > WORDS_BYTES_MAX => Err(invalid("word is too long")),
        length if length > WORD_BYTES_MAX => Err(invalid("operand is too long")),
        length => Ok(length),
    }
}

/// Writes the last pending operators, as long as they are among these.
fn flush(pending: &mut Vec<char>, operators: &str, out: &mut String) {
    while let Some(operator) = pending.pop_if(|last| operators.contains(*last)) {
        out.extend([operator, ' ']);
    }
}

fn syntax_error(message: &str) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}
