//! Writes a pattern in the syntax of the crate `regex`, which is faster where it only matters whether a text matches.

use std::fmt::Write as _;

use crate::char_set::{CharSet, CodeRange};
use crate::syntax::{Constraint, Node, Tree};

/// A longer pattern is not worth a second compilation.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// A pattern for the crate `regex`.
#[derive(Clone, Debug)]
pub struct LinearPattern {
    /// Its text.
    pub text: String,
    /// It has classes or word boundaries, and is right only for texts in ASCII.
    pub needs_ascii: bool,
}

/// `None` for a pattern with a back reference or a look-around.
pub(crate) fn pattern(tree: &Tree) -> Option<LinearPattern> {
    let mut out = LinearPattern { text: String::new(), needs_ascii: false };
    out.node(&tree.root, tree).map(|()| out)
}

impl LinearPattern {
    fn node(&mut self, node: &Node, tree: &Tree) -> Option<()> {
        match node {
            Node::Set(set) => self.set(&tree.sets[*set as usize])?,
            Node::Constraint(constraint) => self.constraint(*constraint)?,
            Node::BackReference(_) => return None,
            Node::Group(_, inner) => {
                self.text.push_str("(?:");
                self.node(inner, tree)?;
                self.text.push(')');
            }
            Node::Sequence(items) => items.iter().try_for_each(|item| self.node(item, tree))?,
            Node::Alternatives(branches) => {
                for (at, branch) in branches.iter().enumerate() {
                    self.text.push_str(if at > 0 { "|" } else { "" });
                    self.node(branch, tree)?;
                }
            }
            Node::Repeat(atom, quantifier) => {
                self.node(atom, tree)?;
                let max = quantifier.max.map_or_else(String::new, |max| max.to_string());
                write!(self.text, "{{{},{max}}}", quantifier.min).ok()?;
            }
        }
        (self.text.len() <= PATTERN_BYTES_MAX).then_some(())
    }

    fn constraint(&mut self, constraint: Constraint) -> Option<()> {
        let text = match constraint {
            Constraint::TextStart => r"\A",
            Constraint::TextEnd => r"\z",
            Constraint::LineStart => "(?m:^)",
            Constraint::LineEnd => "(?m:$)",
            Constraint::WordStart => r"(?-u:\b{start})",
            Constraint::WordEnd => r"(?-u:\b{end})",
            Constraint::WordBoundary => r"(?-u:\b)",
            Constraint::NoWordBoundary => r"(?-u:\B)",
            Constraint::Look { .. } => return None,
        };
        self.needs_ascii |= text.starts_with("(?-u");
        self.text.push_str(text);
        Some(())
    }

    fn set(&mut self, set: &CharSet) -> Option<()> {
        let is_explicit = set.classes.is_empty() && set.caseless_ranges.is_empty();
        self.needs_ascii |= !is_explicit;
        let mut ranges: Vec<CodeRange> = if is_explicit { set.ranges.clone() } else { Vec::new() };
        for code in (0..0x80_u8).filter(|code| !is_explicit && set.contains(char::from(*code))).map(u32::from)
        {
            match ranges.last_mut() {
                Some((_, last)) if *last + 1 == code => *last = code,
                _ => ranges.push((code, code)),
            }
        }
        let is_negated = is_explicit && set.is_negated;
        if ranges.is_empty() {
            self.text.push_str(if is_negated { "(?s:.)" } else { r"[^\s\S]" });
            return Some(());
        }
        self.text.push_str(if is_negated { "[^" } else { "[" });
        for (first, last) in ranges {
            char::from_u32(first).and(char::from_u32(last))?;
            write!(self.text, r"\x{{{first:x}}}-\x{{{last:x}}}").ok()?;
        }
        self.text.push(']');
        Some(())
    }
}
