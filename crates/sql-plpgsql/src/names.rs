//! [`Names`]: which variable or label a name means at each place of a routine.
//!
//! Each entry links to the entry that was visible before it. So a [`Scope`] is just the last visible entry, and stays
//! valid after the parser has left its block.

use smol_str::SmolStr;

use super::program::{LabelId, Variable, VariableId};

/// The names that are visible at one place of a routine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scope(Option<usize>);

/// All names of a routine.
#[derive(Debug, Default)]
pub(super) struct Names {
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    /// Empty for a block or loop without a label.
    name: SmolStr,
    meaning: Meaning,
    previous: Scope,
}

/// What a name stands for. A label comes before the variables of its block.
#[derive(Clone, Copy, Debug)]
pub(super) enum Meaning {
    Variable(VariableId),
    Block,
    Loop,
}

impl Names {
    /// Adds a name to a scope, and returns its index.
    pub fn add(&mut self, scope: &mut Scope, name: &str, meaning: Meaning) -> usize {
        self.entries.push(Entry { name: name.into(), meaning, previous: *scope });
        *scope = Scope(Some(self.entries.len() - 1));
        self.entries.len() - 1
    }

    /// The number of names.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// The visible entries, innermost first.
    fn visible(&self, scope: Scope) -> impl Iterator<Item = (usize, &Entry)> {
        let entry = |scope: Scope| scope.0.and_then(|at| Some((at, self.entries.get(at)?)));
        std::iter::successors(entry(scope), move |(_, last)| entry(last.previous))
    }

    /// The variable that a name begins with, and the number of parts that name it: `v`, or `label.v`. Only a record
    /// can be followed by more parts.
    pub fn find(&self, scope: Scope, name: &[&str], variables: &[Variable]) -> Option<(VariableId, usize)> {
        let fits = |id: VariableId, parts: usize| {
            name.len() == parts || variables.get(id).is_some_and(|variable| variable.ty.ty.is_row())
        };
        let mut qualified = None;
        for (_, entry) in self.visible(scope) {
            let is_part = |at: usize| name.get(at) == Some(&entry.name.as_str());
            match entry.meaning {
                Meaning::Variable(id) if is_part(0) && fits(id, 1) => return Some((id, 1)),
                Meaning::Variable(id) if is_part(1) && fits(id, 2) => qualified = qualified.or(Some((id, 2))),
                Meaning::Variable(_) => {}
                _ if is_part(0) && qualified.is_some() => return qualified,
                _ => qualified = None,
            }
        }
        None
    }

    /// Whether the innermost block declares this name.
    pub fn is_declared_here(&self, scope: Scope, name: &str) -> bool {
        self.visible(scope)
            .take_while(|(_, entry)| matches!(entry.meaning, Meaning::Variable(_)))
            .any(|(_, entry)| entry.name == name)
    }

    /// The block or loop with this label, or the innermost loop.
    pub fn label(&self, scope: Scope, name: Option<&str>) -> Option<(LabelId, Meaning)> {
        let found = self.visible(scope).find(|(_, entry)| match (entry.meaning, name) {
            (Meaning::Variable(_), _) => false,
            (_, Some(name)) => entry.name == name,
            (meaning, None) => matches!(meaning, Meaning::Loop),
        });
        found.map(|(id, entry)| (id, entry.meaning))
    }
}
