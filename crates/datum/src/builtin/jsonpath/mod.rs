//! jsonpath: the SQL/JSON path language.
//!
//! The stored bytes are the text in its normal form, as the output function shows it.

mod lexer;
mod parse;
mod print;

use smol_str::SmolStr;

use super::{Builtin, Definition, damaged, facts, send_as_stored, take};
use crate::binary::check_text;
use crate::error::{Error, Result};
use crate::json::Jsonb;

const FUNCTIONS: [&str; 4] = ["jsonpath_in", "jsonpath_out", "jsonpath_recv", "jsonpath_send"];

pub(super) static JSONPATH: Definition = Definition {
    binary_text_at: Some(1),
    ..Definition::new(
        facts(Builtin::JsonPath, "jsonpath", 4072, 4073, 'U', FUNCTIONS),
        |text, _| normal_form(text),
        |bytes, _, out| send_as_stored(bytes, out),
        |mut bytes| match take(&mut bytes)? {
            [1] => normal_form(check_text(bytes)?),
            [version] => Err(Error::internal(format!("unsupported jsonpath version number: {version}"))),
        },
        |bytes, out| {
            out.push(1);
            send_as_stored(bytes, out)
        },
    )
};

fn normal_form(text: &str) -> Result<Vec<u8>> {
    Ok(print::print(&parse::parse(text)?))
}

pub fn read(bytes: &[u8]) -> Result<Path> {
    parse::parse(std::str::from_utf8(bytes).map_err(|_| damaged())?)
}

/// A parsed path.
pub struct Path {
    pub strict: bool,
    pub root: Node,
}

/// An expression, which gives a sequence of items, or a predicate.
pub enum Node {
    Literal(Jsonb),
    /// `$`
    Root,
    /// `@`
    Current,
    Last,
    Variable(SmolStr),
    /// Accessors, filters and methods after an expression.
    Steps(Box<Node>, Vec<Step>),
    /// `+` or `-` before an expression.
    Sign(&'static str, Box<Node>),
    /// An operator by its symbol: arithmetic, a comparison, `starts with`, `&&` or `||`.
    Binary(&'static str, Box<Node>, Box<Node>),
    Not(Box<Node>),
    IsUnknown(Box<Node>),
    Exists(Box<Node>),
    /// The operand, the pattern and the flags.
    LikeRegex(Box<Node>, SmolStr, String),
}

pub enum Step {
    Key(SmolStr),
    /// `.*`
    AnyKey,
    /// `[*]`
    AnyElement,
    /// `[a, b to c]`
    Elements(Vec<(Node, Option<Node>)>),
    /// `.**{a to b}`; [`LAST_LEVEL`] is `last`.
    Levels(u32, u32),
    Filter(Node),
    /// A method by its name, with the template of `datetime`.
    Method(&'static str, Option<SmolStr>),
    /// One of the [`CONVERSIONS`], with its precision and scale.
    Convert(&'static str, Vec<i32>),
}

/// The methods that convert an item to another type, and how many arguments each may have.
pub const CONVERSIONS: [(&str, usize); 11] = [
    ("bigint", 0),
    ("boolean", 0),
    ("date", 0),
    ("decimal", 2),
    ("integer", 0),
    ("number", 0),
    ("string", 0),
    ("time", 1),
    ("time_tz", 1),
    ("timestamp", 1),
    ("timestamp_tz", 1),
];

/// The names of the methods that a path in its normal form calls.
pub fn methods(bytes: &[u8]) -> Vec<SmolStr> {
    let mut rest = std::str::from_utf8(bytes).unwrap_or_default();
    let mut names = Vec::new();
    let mut follows_dot = false;
    while !rest.is_empty()
        && let Ok((token, text)) = lexer::next(&mut rest)
    {
        // Keys have quotes in the normal form.
        if follows_dot && let lexer::Token::Word(name) = token {
            names.push(name);
        }
        follows_dot = text == ".";
    }
    names
}

pub const LAST_LEVEL: u32 = u32::MAX;

/// How strongly an operator binds.
pub fn priority(symbol: &str) -> u8 {
    match symbol {
        "||" => 0,
        "&&" => 1,
        "+" | "-" => 3,
        "*" | "/" | "%" => 4,
        _ => COMPARISON,
    }
}

pub const COMPARISON: u8 = 2;

impl Node {
    fn is_predicate(&self) -> bool {
        match self {
            Node::Binary(symbol, ..) => priority(symbol) <= COMPARISON,
            Node::Not(_) | Node::IsUnknown(_) | Node::Exists(_) | Node::LikeRegex(..) => true,
            _ => false,
        }
    }
}

/// The flags of `like_regex`, which are XQuery's, as those of PostgreSQL's regular expressions.
pub fn regex_flags(flags: &str) -> String {
    let mode = match (flags.contains('s'), flags.contains('m')) {
        _ if flags.contains('q') => 'q',
        (true, true) => 'w',
        (true, false) => 's',
        (false, true) => 'n',
        (false, false) => 'p',
    };
    format!("{mode}{}", if flags.contains('i') { "i" } else { "" })
}
