//! The syntax tree of a pattern, and which length each node prefers.

use crate::char_set::CharSet;

/// A parsed pattern.
pub(crate) struct Tree {
    pub root: Node,
    /// The sets that [`Node::Set`] refers to.
    pub sets: Vec<CharSet>,
    /// The patterns that [`Constraint::Look`] refers to. An inner one precedes the one that contains it.
    pub looks: Vec<Look>,
    pub groups: usize,
    pub ignores_case: bool,
}

/// The pattern of a look-ahead or a look-behind.
pub(crate) struct Look {
    pub is_ahead: bool,
    pub node: Node,
}

pub(crate) enum Node {
    /// One character of a set.
    Set(u32),
    Constraint(Constraint),
    BackReference(usize),
    /// Parentheses, with their number if they capture.
    Group(Option<usize>, Box<Node>),
    Sequence(Vec<Node>),
    /// Two branches or more.
    Alternatives(Vec<Node>),
    Repeat(Box<Node>, Quantifier),
}

/// A condition on the place between two characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Constraint {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordStart,
    WordEnd,
    WordBoundary,
    NoWordBoundary,
    Look { index: u8, is_negated: bool },
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Quantifier {
    pub min: usize,
    /// `None` is unbounded.
    pub max: Option<usize>,
    /// `{n}` has none: it keeps that of its atom.
    pub preference: Option<Preference>,
}

impl Quantifier {
    pub const ONCE: Quantifier = Quantifier { min: 1, max: Some(1), preference: None };
}

/// Which of its possible matches a node takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preference {
    Longest,
    Shortest,
}

/// What decides how a node takes part in the division of a match.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traits {
    /// That of its first part that has one.
    pub preference: Option<Preference>,
    /// Its parts have both preferences.
    pub is_mixed: bool,
    pub has_group: bool,
    pub has_back_reference: bool,
}

impl Traits {
    /// The traits of a node with these, followed by one with the others.
    pub fn then(self, next: Traits) -> Traits {
        let conflicts = self.preference.zip(next.preference).is_some_and(|(first, second)| first != second);
        Traits {
            preference: self.preference.or(next.preference),
            is_mixed: self.is_mixed || next.is_mixed || conflicts,
            has_group: self.has_group || next.has_group,
            has_back_reference: self.has_back_reference || next.has_back_reference,
        }
    }

    /// Whether it matters how the node matches, and not only where.
    pub fn needs_dissection(self) -> bool {
        self.has_group || self.has_back_reference
    }
}

impl Node {
    pub fn traits(&self) -> Traits {
        let preferring = |preference| Traits { preference, ..Traits::default() };
        let all = |first: Traits, nodes: &[Node]| nodes.iter().map(Node::traits).fold(first, Traits::then);
        match self {
            Node::Set(_) | Node::Constraint(_) | Node::Repeat(_, Quantifier { max: Some(0), .. }) => {
                Traits::default()
            }
            Node::BackReference(_) => Traits { has_back_reference: true, ..Traits::default() },
            Node::Group(number, inner) => {
                Traits { has_group: number.is_some(), ..Traits::default() }.then(inner.traits())
            }
            Node::Sequence(items) => all(Traits::default(), items),
            Node::Alternatives(branches) => all(preferring(Some(Preference::Longest)), branches),
            Node::Repeat(atom, quantifier) => preferring(quantifier.preference).then(atom.traits()),
        }
    }
}
