//! [`JoinChoice`]: the way in which two inputs are joined, as a pin keeps it.

use super::decisions::{Decisions, Topic};

/// Pins store these numbers, so a new method comes last.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinMethod {
    NestedLoop,
    Hash,
    Lookup,
    /// A semi join looks up its distinct right rows in its left table.
    FewWanted,
    Range,
    Rescan,
}

#[derive(Clone, Copy)]
pub(super) struct JoinChoice {
    pub(super) method: JoinMethod,
    /// The right input is the outer one, or the one that probes.
    pub(super) is_turned: bool,
}

/// What the caller knows about a join.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JoinHint {
    None,
    /// An input has effects, and a LIMIT may end the join early.
    Cut,
    /// The costs are compared already: the right input goes into a hash table.
    Hashed,
}

impl Decisions {
    /// `None` without a pin.
    pub(super) fn pinned_join(&self) -> Option<JoinChoice> {
        use JoinMethod::{FewWanted, Hash, Lookup, NestedLoop, Range, Rescan};
        let value = self.pinned(Topic::JoinMethod)?;
        let mut all = [NestedLoop, Hash, Lookup, FewWanted, Range, Rescan].into_iter();
        let method = all.find(|method| *method as u64 == value / 2).unwrap_or(Hash);
        Some(JoinChoice { method, is_turned: value % 2 == 1 })
    }

    /// Notes a join whose planning has begun at the mark.
    pub(super) fn note_join(&self, mark: usize, method: JoinMethod, is_turned: bool) {
        self.note_at(mark, Topic::JoinMethod, 2 * method as u64 + u64::from(is_turned));
    }
}
