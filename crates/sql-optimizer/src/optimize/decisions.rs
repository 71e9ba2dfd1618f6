//! [`Decisions`]: all that the optimiser decides by estimates, so that a [`Pin`] can have it decide the same again.
//!
//! Without a pin, each rule notes what it has decided. With one, it reads that instead of comparing costs. It still
//! makes all other checks, so a pin only chooses among the plans that some estimates would have led to.
//!
//! The decisions of one [`Topic`] are read in the order in which they were noted. Those of a plan that was tried and
//! dropped are forgotten, and with a pin that plan is not tried.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use datum::Result;
use smallvec::SmallVec;

use super::lower::Lowering;
use crate::plan::Pin;

/// Each decision with its topic. Those of a statement on one table need no allocation.
pub(crate) type Log = SmallVec<(u8, u64), 6>;

/// What a decision is about. Pins store these numbers, so a new topic comes last.
#[derive(Clone, Copy)]
pub(super) enum Topic {
    /// The signature of the path of a scan.
    Path,
    /// 1 + the position of the OR whose branches are scanned one by one, or 0.
    Branches,
    /// A list: see [`super::scan_choice`].
    Search,
    /// The signature of the index of a lookup join.
    Lookup,
    /// A list in postfix order: 1 + a leaf, or 0 for a join.
    JoinOrder,
    /// Two inputs of a join change places.
    Swap,
    /// See [`super::join_method::JoinChoice`].
    JoinMethod,
    /// All runs of a join use one table.
    SharedBuild,
    /// A node is planned for its first rows.
    FirstRows,
    /// A plan that depends on early rows is replaced, or gets a way out.
    WayOut,
    /// A list: the rounds of that way out.
    Rounds,
    /// `min` and `max` read the ends of indexes.
    Extremes,
    /// Leaseholders rank rows, or compute a window.
    AtLeaseholders,
    /// A subquery becomes a join.
    SubqueryAsJoin,
    /// A subquery moves below a join.
    EarlySubquery,
    /// EXISTS becomes IN.
    HashedExists,
    /// A join reads only the best row of each group.
    GroupExtremes,
    /// The only row of one input bounds the scan of the other.
    OneRow,
    /// The rows of a subquery below OR become an array, which bounds a scan.
    InAsArray,
    /// A subquery with ORDER BY and LIMIT becomes a join.
    FirstOfEach,
    /// Scalar subqueries that aggregate the same rows are merged.
    SiblingAggregates,
    /// A LATERAL subquery with aggregates may become a join.
    LateralAggregates,
    /// A subquery with aggregates becomes a join that is grouped by the outer row.
    AggregatesByRow,
    /// A vector index chooses the first rows.
    VectorSearch,
    /// An index of cubes finds the nearest rows.
    Nearest,
}

const TOPICS: usize = Topic::Nearest as usize + 1;

/// For each topic, where its next decision is searched among those of the pin.
pub(super) type Positions = [usize; TOPICS];

/// The decisions of one planning.
pub(super) struct Decisions {
    pin: Option<Arc<Pin>>,
    positions: RefCell<Positions>,
    /// It stays empty with a pin.
    log: RefCell<Log>,
}

impl Decisions {
    pub(super) fn new(pin: Option<Arc<Pin>>) -> Decisions {
        Decisions { pin, positions: RefCell::new([0; TOPICS]), log: RefCell::default() }
    }

    pub(super) fn is_pinned(&self) -> bool {
        self.pin.is_some()
    }

    /// Whether something that is allowed is also worth doing.
    pub(super) fn decide(&self, topic: Topic, by_cost: impl FnOnce() -> bool) -> bool {
        let is_done = self.pinned(topic).map_or_else(by_cost, |value| value != 0);
        self.note(topic, u64::from(is_done));
        is_done
    }

    /// The next decision of the pin, or 0 if it has no more. `None` without a pin.
    pub(super) fn pinned(&self, topic: Topic) -> Option<u64> {
        self.pin.as_ref().map(|pin| self.next(pin, topic).unwrap_or(0))
    }

    /// The same for [`Decisions::note_list`].
    pub(super) fn pinned_list(&self, topic: Topic) -> Option<Vec<u64>> {
        let pin = self.pin.as_ref()?;
        let count = self.next(pin, topic).unwrap_or(0);
        Some((0..count).map_while(|_| self.next(pin, topic)).collect())
    }

    fn next(&self, pin: &Pin, topic: Topic) -> Option<u64> {
        let mut positions = self.positions.borrow_mut();
        let from = &mut positions[topic as usize];
        while let Some((own, value)) = pin.decisions.get(*from) {
            *from += 1;
            if *own == topic as u8 {
                return Some(*value);
            }
        }
        None
    }

    pub(super) fn note(&self, topic: Topic, value: u64) {
        self.note_at(self.mark(), topic, value);
    }

    pub(super) fn note_list(&self, topic: Topic, values: &[u64]) {
        self.note(topic, values.len() as u64);
        values.iter().for_each(|value| self.note(topic, *value));
    }

    /// Notes a decision that a pin must tell before those since the mark.
    pub(super) fn note_at(&self, mark: usize, topic: Topic, value: u64) {
        if self.pin.is_none() {
            self.log.borrow_mut().insert(mark, (topic as u8, value));
        }
    }

    /// The place of the next note.
    pub(super) fn mark(&self) -> usize {
        self.log.borrow().len()
    }

    /// Forgets the notes between two marks.
    pub(super) fn forget(&self, marks: Range<usize>) {
        self.log.borrow_mut().drain(marks).for_each(drop);
    }

    pub(super) fn forget_since(&self, mark: usize) {
        self.log.borrow_mut().truncate(mark);
    }

    pub(super) fn positions(&self) -> Positions {
        *self.positions.borrow()
    }

    /// The decisions since then will be read again.
    pub(super) fn rewind(&self, positions: Positions) {
        *self.positions.borrow_mut() = positions;
    }

    pub(super) fn take_log(&self) -> Log {
        self.log.take()
    }
}

impl Lowering<'_, '_> {
    /// Tries a plan that `make` may give up. A pin tries it only if it was not given up.
    pub(super) fn attempt<T>(
        &mut self,
        topic: Topic,
        make: impl FnOnce(&mut Self) -> Result<Option<T>>,
    ) -> Result<Option<T>> {
        if self.planner.decisions.pinned(topic) == Some(0) {
            return Ok(None);
        }
        let start = self.planner.decisions.mark();
        let made = make(self)?;
        if made.is_none() {
            self.planner.decisions.forget_since(start);
        }
        self.planner.decisions.note_at(start, topic, u64::from(made.is_some()));
        Ok(made)
    }
}
