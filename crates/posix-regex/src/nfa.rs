//! [`Nfa`]: the automaton of a pattern, which can be followed in both directions.

use crate::char_set::CharSet;
use crate::syntax::{Constraint, Node, Quantifier, Tree};
use crate::{Error, Result};

/// Most transitions. Counts in braces multiply them.
const TRANSITIONS_MAX: usize = 500_000;

pub(crate) type State = u32;

/// The automaton of a part of the pattern. It is left only through its exit, and entered only through its entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fragment {
    pub entry: State,
    pub exit: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    Forward,
    Backward,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Label {
    Empty,
    Set(u32),
    AnyChar,
    Constraint(Constraint),
}

pub(crate) struct Nfa {
    /// For each direction.
    transitions: [Transitions; 2],
    pub sets: Vec<CharSet>,
    /// The patterns of look-arounds, each with the direction in which a scan finds the places where it holds.
    pub looks: Vec<(Fragment, Direction)>,
    pub has_constraints: bool,
    pub ignores_case: bool,
}

/// Transitions, sorted by the state that they leave.
struct Transitions {
    /// Where those of each state begin.
    offsets: Vec<u32>,
    all: Vec<(Label, State)>,
}

impl Nfa {
    pub fn size(&self) -> usize {
        self.transitions[0].all.len()
    }

    pub fn states(&self) -> usize {
        self.transitions[0].offsets.len() - 1
    }

    pub fn transitions(&self, from: State, direction: Direction) -> &[(Label, State)] {
        let Transitions { offsets, all } = &self.transitions[direction as usize];
        &all[offsets[from as usize] as usize..offsets[from as usize + 1] as usize]
    }
}

impl Transitions {
    fn new(states: State, mut all: Vec<(State, Label, State)>) -> Transitions {
        all.sort_by_key(|(from, ..)| *from);
        let offsets =
            (0..=states).map(|state| all.partition_point(|(from, ..)| *from < state) as u32).collect();
        Transitions { offsets, all: all.into_iter().map(|(_, label, to)| (label, to)).collect() }
    }
}

pub(crate) struct Builder<'t> {
    tree: &'t Tree,
    /// The content of each capturing group.
    groups: Vec<&'t Node>,
    states: State,
    transitions: Vec<(State, Label, State)>,
    /// It builds the copy of a group that stands for a back reference.
    is_in_copy: bool,
}

impl<'t> Builder<'t> {
    pub fn new(tree: &'t Tree) -> Builder<'t> {
        let (mut groups, mut pending) = (vec![&tree.root; tree.groups + 1], vec![&tree.root]);
        while let Some(node) = pending.pop() {
            match node {
                Node::Group(number, inner) => {
                    groups[number.unwrap_or(0)] = inner;
                    pending.push(inner);
                }
                Node::Repeat(atom, _) => pending.push(atom),
                Node::Sequence(nodes) | Node::Alternatives(nodes) => pending.extend(nodes),
                Node::Set(_) | Node::Constraint(_) | Node::BackReference(_) => {}
            }
        }
        Builder { tree, groups, states: 0, transitions: Vec::new(), is_in_copy: false }
    }

    pub fn finish(mut self) -> Result<Nfa> {
        let mut looks = Vec::new();
        for look in &self.tree.looks {
            let direction = if look.is_ahead { Direction::Backward } else { Direction::Forward };
            looks.push((self.sequence(std::slice::from_ref(&look.node))?, direction));
        }
        let reversed = self.transitions.iter().map(|(from, label, to)| (*to, *label, *from)).collect();
        Ok(Nfa {
            has_constraints: self
                .transitions
                .iter()
                .any(|(_, label, _)| matches!(label, Label::Constraint(_))),
            transitions: [
                Transitions::new(self.states, self.transitions),
                Transitions::new(self.states, reversed),
            ],
            sets: self.tree.sets.clone(),
            looks,
            ignores_case: self.tree.ignores_case,
        })
    }

    /// Two new states without transitions.
    pub fn fragment(&mut self) -> Fragment {
        Fragment { entry: self.state(), exit: self.state() }
    }

    pub fn link(&mut self, from: State, to: State) -> Result<()> {
        self.add(from, Label::Empty, to)
    }

    /// A new fragment for nodes that follow each other.
    pub fn sequence(&mut self, nodes: &[Node]) -> Result<Fragment> {
        let fragment = self.fragment();
        self.add_sequence(nodes, fragment.entry, fragment.exit).map(|()| fragment)
    }

    /// A new fragment for a repeated node.
    pub fn repeat(&mut self, atom: &Node, quantifier: Quantifier) -> Result<Fragment> {
        let fragment = self.fragment();
        self.add_repeat(atom, quantifier, fragment.entry, fragment.exit).map(|()| fragment)
    }

    fn state(&mut self) -> State {
        self.states += 1;
        self.states - 1
    }

    fn add(&mut self, from: State, label: Label, to: State) -> Result<()> {
        self.transitions.push((from, label, to));
        if self.transitions.len() > TRANSITIONS_MAX { Err(Error::TooComplex) } else { Ok(()) }
    }

    /// Adds the paths of a node between two states. None of them enters the first or leaves the second.
    fn add_node(&mut self, node: &Node, from: State, to: State) -> Result<()> {
        match node {
            Node::Set(set) => self.add(from, Label::Set(*set), to),
            // A back reference repeats the text of its group, not its constraints.
            Node::Constraint(_) if self.is_in_copy => self.link(from, to),
            Node::Constraint(constraint) => self.add(from, Label::Constraint(*constraint), to),
            Node::BackReference(_) if self.is_in_copy => {
                let any = self.state();
                self.link(from, any)?;
                self.add(any, Label::AnyChar, any)?;
                self.link(any, to)
            }
            // The automaton accepts whatever the group could match. The dissection compares the texts.
            Node::BackReference(number) => {
                self.is_in_copy = true;
                let added = self.add_node(self.groups[*number], from, to);
                self.is_in_copy = false;
                added
            }
            Node::Group(_, inner) => self.add_node(inner, from, to),
            Node::Sequence(items) => self.add_sequence(items, from, to),
            Node::Alternatives(branches) => {
                branches.iter().try_for_each(|branch| self.add_node(branch, from, to))
            }
            Node::Repeat(atom, quantifier) => self.add_repeat(atom, *quantifier, from, to),
        }
    }

    fn add_sequence(&mut self, items: &[Node], mut from: State, to: State) -> Result<()> {
        let Some((last, others)) = items.split_last() else { return self.link(from, to) };
        for item in others {
            let next = self.state();
            self.add_node(item, from, next)?;
            from = next;
        }
        self.add_node(last, from, to)
    }

    fn add_repeat(&mut self, atom: &Node, quantifier: Quantifier, mut from: State, to: State) -> Result<()> {
        let Quantifier { min, max, .. } = quantifier;
        for done in 0..max.unwrap_or(min.saturating_sub(1)) {
            if done >= min {
                self.link(from, to)?;
            }
            let next = self.state();
            self.add_node(atom, from, next)?;
            from = next;
        }
        if max.is_none() {
            let again = self.fragment();
            self.link(from, again.entry)?;
            self.add_node(atom, again.entry, again.exit)?;
            self.link(again.exit, again.entry)?;
            self.link(again.exit, to)?;
        }
        if max.is_some() || min == 0 { self.link(from, to) } else { Ok(()) }
    }
}
