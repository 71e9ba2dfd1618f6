//! Reads a pattern into a [`Tree`]. `escape.rs` reads what follows a backslash, and `bracket.rs` reads `[…]`.

use std::collections::BTreeMap;

use crate::char_set::{CharSet, Class};
use crate::escape::Escape;
use crate::options::{Flavor, Options};
use crate::syntax::{Constraint, Look, Node, Preference, Quantifier, Tree};
use crate::{Error, Result};

/// Most levels of parentheses. All work on a pattern is recursive.
pub(crate) const DEPTH_MAX: usize = 250;
/// Most look-aheads and look-behinds: a scan has one bit for each.
const LOOKS_MAX: usize = 128;
/// The longest pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;
/// The largest count in braces.
const COUNT_MAX: usize = 255;

pub(crate) fn parse(pattern: &str, mut options: Options) -> Result<Tree> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(Error::TooComplex);
    }
    let rest = options.take_prefixes(pattern)?;
    let mut parser = Parser {
        rest,
        options,
        sets: BTreeMap::new(),
        looks: Vec::new(),
        is_closed: Vec::new(),
        depth: 0,
        is_in_look: false,
    };
    let root = match options.flavor {
        Flavor::Literal => Node::Sequence(rest.chars().map(|c| parser.literal(c.into())).collect()),
        _ => parser.alternatives()?,
    };
    let mut sets: Vec<(CharSet, u32)> = parser.sets.into_iter().collect();
    sets.sort_by_key(|(_, index)| *index);
    Ok(Tree {
        root,
        sets: sets.into_iter().map(|(set, _)| set).collect(),
        looks: parser.looks,
        groups: parser.is_closed.len(),
        ignores_case: options.ignores_case,
    })
}

pub(crate) struct Parser<'p> {
    pub rest: &'p str,
    pub options: Options,
    /// Each different set, with its index.
    sets: BTreeMap<CharSet, u32>,
    looks: Vec<Look>,
    /// For each capturing group so far, whether it has ended.
    pub is_closed: Vec<bool>,
    depth: usize,
    /// Parentheses do not capture there, and there are no back references.
    is_in_look: bool,
}

impl Parser<'_> {
    pub fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    pub fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn is_basic(&self) -> bool {
        self.options.flavor == Flavor::Basic
    }

    pub fn is_advanced(&self) -> bool {
        self.options.flavor == Flavor::Advanced
    }

    /// Skips the white space and the comments of the expanded syntax.
    fn skip_space(&mut self) {
        while self.options.is_expanded {
            self.rest = self.rest.trim_start_matches(|c| Class::Space.contains(c));
            if !self.eat("#") {
                break;
            }
            self.rest = self.rest.trim_start_matches(|c| c != '\n');
        }
    }

    /// Skips all that means nothing between two tokens.
    fn skip(&mut self) {
        self.skip_space();
        while self.is_advanced() && self.eat("(?#") {
            self.rest = self.rest.split_once(')').map_or("", |(_, rest)| rest);
            self.skip_space();
        }
    }

    fn closing(&self) -> &'static str {
        if self.is_basic() { "\\)" } else { ")" }
    }

    fn alternatives(&mut self) -> Result<Node> {
        let first = self.branch()?;
        let mut others = Vec::new();
        while self.eat("|") {
            others.push(self.branch()?);
        }
        if others.is_empty() {
            return Ok(first);
        }
        others.insert(0, first);
        Ok(Node::Alternatives(others))
    }

    fn branch(&mut self) -> Result<Node> {
        let mut items = Vec::new();
        loop {
            self.skip();
            let is_closed = self.depth > 0 && self.rest.starts_with(self.closing());
            if self.rest.is_empty() || is_closed || !self.is_basic() && self.rest.starts_with('|') {
                return Ok(Node::Sequence(items));
            }
            let atom = if self.is_basic() { self.basic_atom(&items)? } else { self.atom()? };
            let quantifier = if matches!(atom, Node::Constraint(_)) { None } else { self.quantifier()? };
            items.push(match quantifier {
                Some(quantifier) => Node::Repeat(Box::new(atom), quantifier),
                None => atom,
            });
        }
    }

    fn atom(&mut self) -> Result<Node> {
        if self.eat_brace() {
            return Err(Error::Quantifier);
        }
        match self.next().ok_or(Error::Parentheses)? {
            '(' => self.parentheses(),
            ')' if self.is_advanced() => Err(Error::Parentheses),
            '*' | '+' | '?' => Err(Error::Quantifier),
            '^' => Ok(self.line_start()),
            '$' => Ok(self.line_end()),
            '\\' => match self.escape()? {
                Escape::Char(code) => Ok(self.literal(code)),
                Escape::Constraint(constraint) => Ok(Node::Constraint(constraint)),
                Escape::BackReference(number) => self.back_reference(number),
                Escape::Shorthand(letter) => {
                    let mut set = CharSet::default();
                    set.add_shorthand(letter);
                    Ok(self.set(set))
                }
            },
            other => self.common_atom(other),
        }
    }

    /// In a basic expression `^`, `$` and `*` are special only in some places. `before` is the branch so far.
    fn basic_atom(&mut self, before: &[Node]) -> Result<Node> {
        let is_first =
            matches!(before, [] | [Node::Constraint(Constraint::TextStart | Constraint::LineStart)]);
        match self.next().ok_or(Error::Parentheses)? {
            '*' if !is_first => Err(Error::Quantifier),
            '^' if before.is_empty() => Ok(self.line_start()),
            '$' => {
                self.skip_space();
                let is_last = self.rest.is_empty() || self.rest.starts_with("\\)");
                Ok(if is_last { self.line_end() } else { self.literal('$'.into()) })
            }
            '\\' => match self.next().ok_or(Error::Escape)? {
                '(' => self.parentheses(),
                ')' => Err(Error::Parentheses),
                '{' => Err(Error::Quantifier),
                '<' => Ok(Node::Constraint(Constraint::WordStart)),
                '>' => Ok(Node::Constraint(Constraint::WordEnd)),
                digit @ '1'..='9' => self.back_reference(digit as usize - '0' as usize),
                other => Ok(self.literal(other.into())),
            },
            other => self.common_atom(other),
        }
    }

    fn common_atom(&mut self, first: char) -> Result<Node> {
        let mut set = match first {
            '[' if self.eat("[:<:]]") => return Ok(Node::Constraint(Constraint::WordStart)),
            '[' if self.eat("[:>:]]") => return Ok(Node::Constraint(Constraint::WordEnd)),
            '[' => self.bracket()?,
            '.' => CharSet { is_negated: true, ..CharSet::default() },
            other => return Ok(self.literal(other.into())),
        };
        if set.is_negated && self.options.stops_at_newline {
            set.add_char('\n'.into(), false);
        }
        Ok(self.set(set))
    }

    fn line_start(&self) -> Node {
        Node::Constraint(if self.options.anchors_at_lines {
            Constraint::LineStart
        } else {
            Constraint::TextStart
        })
    }

    fn line_end(&self) -> Node {
        Node::Constraint(if self.options.anchors_at_lines {
            Constraint::LineEnd
        } else {
            Constraint::TextEnd
        })
    }

    fn literal(&mut self, code: u32) -> Node {
        let mut set = CharSet::default();
        set.add_char(code, self.options.ignores_case);
        self.set(set)
    }

    fn set(&mut self, set: CharSet) -> Node {
        let next = self.sets.len() as u32;
        Node::Set(*self.sets.entry(set).or_insert(next))
    }

    fn back_reference(&self, number: usize) -> Result<Node> {
        let is_valid = !self.is_in_look && self.is_closed.get(number - 1) == Some(&true);
        if is_valid { Ok(Node::BackReference(number)) } else { Err(Error::BackReference) }
    }

    /// What follows an opening parenthesis.
    fn parentheses(&mut self) -> Result<Node> {
        const LOOKS: [(&str, bool, bool); 4] =
            [("?=", true, false), ("?!", true, true), ("?<=", false, false), ("?<!", false, true)];
        if let Some((_, is_ahead, is_negated)) =
            LOOKS.into_iter().find(|look| self.is_advanced() && self.eat(look.0))
        {
            let outer = std::mem::replace(&mut self.is_in_look, true);
            let node = self.enclosed()?;
            self.is_in_look = outer;
            if self.looks.len() == LOOKS_MAX {
                return Err(Error::TooComplex);
            }
            self.looks.push(Look { is_ahead, node });
            return Ok(Node::Constraint(Constraint::Look {
                index: (self.looks.len() - 1) as u8,
                is_negated,
            }));
        }
        if self.is_advanced() && self.eat("?:") || self.is_in_look {
            return Ok(Node::Group(None, Box::new(self.enclosed()?)));
        }
        self.is_closed.push(false);
        let number = self.is_closed.len();
        let inner = self.enclosed()?;
        self.is_closed[number - 1] = true;
        Ok(Node::Group(Some(number), Box::new(inner)))
    }

    fn enclosed(&mut self) -> Result<Node> {
        if self.depth == DEPTH_MAX {
            return Err(Error::TooComplex);
        }
        self.depth += 1;
        let inner = self.alternatives()?;
        self.depth -= 1;
        if self.eat(self.closing()) { Ok(inner) } else { Err(Error::Parentheses) }
    }

    /// Takes the brace that begins a bound. Before anything but a digit, `{` is an ordinary character.
    fn eat_brace(&mut self) -> bool {
        if self.is_basic() {
            return self.eat("\\{");
        }
        let before = self.rest;
        if self.eat("{") {
            self.skip_space();
            if self.rest.starts_with(|c: char| c.is_ascii_digit()) {
                return true;
            }
        }
        self.rest = before;
        false
    }

    fn quantifier(&mut self) -> Result<Option<Quantifier>> {
        self.skip();
        let greedy = |min, max| Quantifier { min, max, preference: Some(Preference::Longest) };
        let mut quantifier = if self.eat("*") {
            greedy(0, None)
        } else if !self.is_basic() && self.eat("+") {
            greedy(1, None)
        } else if !self.is_basic() && self.eat("?") {
            greedy(0, Some(1))
        } else if self.eat_brace() {
            self.bound()?
        } else {
            return Ok(None);
        };
        if self.is_advanced() && self.eat("?") {
            quantifier.preference = quantifier.preference.and(Some(Preference::Shortest));
        }
        Ok(Some(quantifier))
    }

    /// `m}`, `m,}` or `m,n}`.
    fn bound(&mut self) -> Result<Quantifier> {
        let min = self.count()?.unwrap_or(0);
        let (max, preference) =
            if self.eat(",") { (self.count()?, Some(Preference::Longest)) } else { (Some(min), None) };
        if max.is_some_and(|max| max < min) || !self.eat(if self.is_basic() { "\\}" } else { "}" }) {
            return Err(Error::Count);
        }
        Ok(Quantifier { min, max, preference })
    }

    fn count(&mut self) -> Result<Option<usize>> {
        let mut count = None;
        loop {
            self.skip_space();
            let Some(digit) = self.rest.chars().next().ok_or(Error::Braces)?.to_digit(10) else {
                return if count > Some(COUNT_MAX) { Err(Error::Count) } else { Ok(count) };
            };
            if count >= Some(COUNT_MAX) {
                return Err(Error::Count);
            }
            self.next();
            count = Some(count.unwrap_or(0) * 10 + digit as usize);
        }
    }
}
