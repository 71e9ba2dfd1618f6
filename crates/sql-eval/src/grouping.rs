//! [`Grouping`]: the hash table of grouped aggregation, for rows as well as for partial states.
//!
//! ```text
//!   group values ── hash ──► number of the group ──► keys[n·width ..]     states[n·aggregates ..]
//! ```
//! Groups are returned in the order in which they first appeared. A group needs no allocation of its own.

mod index;

use datum::batch::Batch;
use datum::error::{Error, Result, sqlstate};
use datum::hash::hash_key;
use datum::value::Datum;

pub(crate) use self::index::GroupIndex;
use crate::aggregate::{Accumulator, AggregateCall};
use crate::expr::EvalContext;

/// The share of a group in the index, at most.
pub(crate) const INDEX_BYTES: usize = 32;

/// Groups with their aggregates' states.
#[derive(Debug)]
pub struct Grouping {
    calls: Vec<AggregateCall>,
    /// How many datums of a partial row belong to each aggregate.
    widths: Vec<usize>,
    key_width: usize,
    index: GroupIndex,
    keys: Vec<Datum>,
    states: Vec<Accumulator>,
    groups: usize,
    key_bytes: usize,
    /// The aggregates whose memory use grows with their input (array_agg, DISTINCT …), and their total memory use.
    growing: Vec<bool>,
    grown_bytes: usize,
}

impl Grouping {
    /// An empty table for keys of this width. With width 0 there is one group from the start.
    pub fn new(key_width: usize, calls: Vec<AggregateCall>) -> Grouping {
        let widths = calls.iter().map(|c| if c.distinct { 1 } else { c.partial_types().len() }).collect();
        let growing = calls.iter().map(|c| Accumulator::new(c).is_growing()).collect();
        let mut grouping = Grouping {
            calls,
            widths,
            key_width,
            index: GroupIndex::default(),
            keys: Vec::new(),
            states: Vec::new(),
            groups: 0,
            key_bytes: 0,
            growing,
            grown_bytes: 0,
        };
        if key_width == 0 {
            grouping.insert(0, &[]);
        }
        grouping
    }

    /// How many groups there are.
    pub fn len(&self) -> usize {
        self.groups
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.groups == 0
    }

    /// Adds a group that does not exist. `hash` is the [`hash_key`] of its key.
    pub(crate) fn insert(&mut self, hash: u64, key: &[Datum]) -> usize {
        if !key.is_empty() {
            self.index.insert(hash, self.groups);
        }
        self.key_bytes += INDEX_BYTES;
        for value in key {
            self.key_bytes += value.memory_size();
            self.keys.push(value.clone());
        }
        for call in &self.calls {
            self.states.push(Accumulator::new(call));
        }
        self.groups += 1;
        self.groups - 1
    }

    /// The group with this hash whose key passes the test, for a caller that has the key in another form.
    #[inline(always)]
    pub(crate) fn find(&self, hash: u64, mut is_key: impl FnMut(&[Datum]) -> bool) -> Option<usize> {
        let width = self.key_width;
        self.index.find(hash, |group| is_key(&self.keys[group * width..(group + 1) * width]))
    }

    /// Finds the numbers of the groups.
    pub(crate) fn index(&self) -> &GroupIndex {
        &self.index
    }

    /// The values of all keys, group by group.
    pub(crate) fn keys(&self) -> &[Datum] {
        &self.keys
    }

    /// The group of a key. It is created if it does not exist.
    #[inline(always)]
    fn group(&mut self, key: &[Datum]) -> usize {
        if key.is_empty() { 0 } else { self.look_up(key) }
    }

    fn look_up(&mut self, key: &[Datum]) -> usize {
        let hash = hash_key(key);
        match self.find(hash, |known| is_same(known, key)) {
            Some(group) => group,
            None => self.insert(hash, key),
        }
    }

    /// Whether there is a group with this key.
    pub fn contains(&self, key: &[Datum]) -> bool {
        key.is_empty() || self.find(hash_key(key), |known| is_same(known, key)).is_some()
    }

    /// Adds a row to the group of its key.
    #[inline]
    pub fn update(&mut self, key: &[Datum], row: &[Datum], ctx: &EvalContext<'_>) -> Result<()> {
        let group = self.group(key);
        let count = self.calls.len();
        for at in 0..count {
            if !self.states[group * count + at].update_plain(&self.calls[at], row) {
                self.change(group, at, |state, call| state.update(call, row, ctx))?;
            }
        }
        Ok(())
    }

    /// The accumulator of an aggregate in a group, for a change that needs no memory.
    #[inline(always)]
    pub(crate) fn state_mut(&mut self, group: usize, aggregate: usize) -> &mut Accumulator {
        &mut self.states[group * self.calls.len() + aggregate]
    }

    /// Changes the accumulator of an aggregate in a group, and counts its memory.
    #[inline(always)]
    pub(crate) fn change(
        &mut self,
        group: usize,
        aggregate: usize,
        change: impl FnOnce(&mut Accumulator, &AggregateCall) -> Result<()>,
    ) -> Result<()> {
        let (state, is_growing) =
            (&mut self.states[group * self.calls.len() + aggregate], self.growing[aggregate]);
        let before = if is_growing { state.memory_size() } else { 0 };
        change(state, &self.calls[aggregate])?;
        if is_growing {
            self.grown_bytes = (self.grown_bytes + state.memory_size()).saturating_sub(before);
        }
        Ok(())
    }

    /// Merges a row of partial states: the group's values, then the state of each aggregate. For an aggregate with
    /// DISTINCT the row has one more value instead, and the aggregate's expressions are over that value alone.
    pub fn merge(&mut self, row: &[Datum]) -> Result<()> {
        if row.len() != self.key_width + self.widths.iter().sum::<usize>() {
            return Err(Error::new(
                sqlstate::DATA_CORRUPTED,
                "a row of partial aggregates has another width",
            ));
        }
        let (key, mut rest) = row.split_at(self.key_width);
        let group = self.group(key);
        for at in 0..self.calls.len() {
            let (partial, more) = rest.split_at(self.widths[at]);
            self.change(group, at, |state, call| match call.distinct {
                true => state.update(call, partial, &EvalContext::none()),
                false => state.merge(partial),
            })?;
            rest = more;
        }
        Ok(())
    }

    /// One row for each group: its values, then the aggregates' results.
    pub fn finish(self, ctx: &EvalContext<'_>) -> Result<Batch> {
        let width = self.calls.len();
        self.into_rows(width, |state, call, out| state.finish(call, ctx).map(|result| out.push(result)))
    }

    /// One row for each group: its values, then the aggregates' partial states.
    pub fn finish_partial(self) -> Result<Batch> {
        let width = self.widths.iter().sum();
        self.into_rows(width, |state, _, out| state.append_partial(out))
    }

    /// One row for each group: its values, then `width` more, which `append` makes from its accumulators.
    fn into_rows(
        self,
        width: usize,
        append: impl Fn(&Accumulator, &AggregateCall, &mut Vec<Datum>) -> Result<()>,
    ) -> Result<Batch> {
        let (width, count) = (self.key_width + width, self.calls.len());
        let mut values = Vec::with_capacity(width * self.groups);
        let mut keys = self.keys.into_iter();
        for group in 0..self.groups {
            for value in keys.by_ref().take(self.key_width) {
                values.push(value);
            }
            for (at, call) in self.calls.iter().enumerate() {
                append(&self.states[group * count + at], call, &mut values)?;
            }
        }
        Batch::from_values(width, self.groups, values)
            .ok_or_else(|| Error::internal("a group has another width"))
    }

    /// The key of a group and its accumulators. Groups are numbered in the order in which they appeared.
    pub fn group_at(&self, group: usize) -> (&[Datum], &[Accumulator]) {
        let (width, count) = (self.key_width, self.calls.len());
        (&self.keys[group * width..(group + 1) * width], &self.states[group * count..(group + 1) * count])
    }

    /// [`Accumulator::take_kept`] for one accumulator. These are numbered group by group.
    pub fn take_kept(&mut self, state: usize) -> Vec<Vec<Datum>> {
        self.grown_bytes = self.grown_bytes.saturating_sub(self.states[state].kept_bytes());
        self.states[state].take_kept(&self.calls[state % self.calls.len()])
    }

    /// The memory of all kept rows.
    pub fn kept_bytes(&self) -> usize {
        self.states.iter().map(Accumulator::kept_bytes).sum()
    }

    /// Approximate memory use in bytes.
    pub fn memory_size(&self) -> usize {
        self.key_bytes + self.states.iter().map(Accumulator::memory_size).sum::<usize>()
    }

    /// The same, but fast enough to call after each row.
    #[inline]
    pub fn memory_estimate(&self) -> usize {
        self.key_bytes + self.grown_bytes + self.states.len() * std::mem::size_of::<Accumulator>()
    }
}

/// `a == b`, in a form that is inlined.
#[inline(always)]
fn is_same(a: &[Datum], b: &[Datum]) -> bool {
    a.len() == b.len() && (0..a.len()).all(|at| a[at] == b[at])
}
