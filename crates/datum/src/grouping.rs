//! [`Grouping`]: the hash table of grouped aggregation, for rows as well as for partial states.
//!
//! ```text
//!   group values ── hash ──► number of the group ──► keys[n·width ..]     states[n·aggregates ..]
//! ```
//! Groups are returned in the order in which they first appeared. A single integer key is not hashed as a datum.

use base::map::HashMap;

use crate::aggregate::{Accumulator, AggregateCall};
use crate::batch::Batch;
use crate::error::{Error, Result, sqlstate};
use crate::expr::EvalContext;
use crate::value::Datum;

/// Groups with their aggregates' states.
#[derive(Debug)]
pub struct Grouping {
    calls: Vec<AggregateCall>,
    /// How many datums of a partial row belong to each aggregate.
    widths: Vec<usize>,
    key_width: usize,
    ints: HashMap<i64, u32>,
    /// The last integer key and its group. Rows of one group often follow each other.
    last_int: Option<(i64, usize)>,
    others: HashMap<Box<[Datum]>, u32>,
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
        let widths = calls.iter().map(|c| c.partial_types().len()).collect();
        let growing = calls.iter().map(|c| Accumulator::new(c).is_growing()).collect();
        let mut grouping = Grouping {
            calls,
            widths,
            key_width,
            ints: HashMap::default(),
            last_int: None,
            others: HashMap::default(),
            keys: Vec::new(),
            states: Vec::new(),
            groups: 0,
            key_bytes: 0,
            growing,
            grown_bytes: 0,
        };
        if key_width == 0 {
            grouping.insert(&[]);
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

    fn insert(&mut self, key: &[Datum]) -> usize {
        self.keys.extend_from_slice(key);
        self.key_bytes += 64 + 2 * key.iter().map(Datum::memory_size).sum::<usize>();
        self.states.extend(self.calls.iter().map(Accumulator::new));
        self.groups += 1;
        self.groups - 1
    }

    /// The group of a key. It is created if it does not exist.
    #[inline(always)]
    fn group(&mut self, key: &[Datum]) -> usize {
        match (key, self.last_int) {
            ([], _) => 0,
            ([Datum::Int4(int)], Some((last, group))) if i64::from(*int) == last => group,
            ([Datum::Int8(int)], Some((last, group))) if *int == last => group,
            _ => self.look_up(key),
        }
    }

    fn look_up(&mut self, key: &[Datum]) -> usize {
        match key {
            [Datum::Int4(_) | Datum::Int8(_) | Datum::Int2(_)] => {
                // One column has one type, so that widths do not mix.
                let int = key[0].as_i64().unwrap_or_default();
                let group = match self.ints.get(&int) {
                    Some(group) => *group as usize,
                    None => {
                        let group = self.insert(key);
                        self.ints.insert(int, group as u32);
                        group
                    }
                };
                self.last_int = Some((int, group));
                group
            }
            key => {
                if let Some(group) = self.others.get(key) {
                    return *group as usize;
                }
                let group = self.insert(key);
                self.others.insert(key.into(), group as u32);
                group
            }
        }
    }

    /// Whether there is a group with this key.
    pub fn contains(&self, key: &[Datum]) -> bool {
        match key {
            [] => true,
            [int @ (Datum::Int4(_) | Datum::Int8(_) | Datum::Int2(_))] => {
                self.ints.contains_key(&int.as_i64().unwrap_or_default())
            }
            key => self.others.contains_key(key),
        }
    }

    /// Adds a row to the group of its key.
    #[inline]
    pub fn update(&mut self, key: &[Datum], row: &[Datum], ctx: &EvalContext<'_>) -> Result<()> {
        let group = self.group(key);
        let count = self.calls.len();
        let states = &mut self.states[group * count..(group + 1) * count];
        for (i, (state, call)) in states.iter_mut().zip(&self.calls).enumerate() {
            if state.update_plain(call, row) {
                continue;
            }
            if self.growing[i] {
                let before = state.memory_size();
                state.update(call, row, ctx)?;
                self.grown_bytes = (self.grown_bytes + state.memory_size()).saturating_sub(before);
            } else {
                state.update(call, row, ctx)?;
            }
        }
        Ok(())
    }

    /// Merges a row of partial states: the group's values, then the state of each aggregate.
    pub fn merge(&mut self, row: &[Datum]) -> Result<()> {
        if row.len() != self.key_width + self.widths.iter().sum::<usize>() {
            return Err(Error::new(
                sqlstate::DATA_CORRUPTED,
                "a row of partial aggregates has another width",
            ));
        }
        let (key, mut rest) = row.split_at(self.key_width);
        let group = self.group(key);
        let count = self.calls.len();
        for (i, width) in self.widths.iter().enumerate() {
            let (state, more) = rest.split_at(*width);
            let own = &mut self.states[group * count + i];
            let before = if self.growing[i] { own.memory_size() } else { 0 };
            own.merge(state)?;
            if self.growing[i] {
                self.grown_bytes = (self.grown_bytes + own.memory_size()).saturating_sub(before);
            }
            rest = more;
        }
        Ok(())
    }

    /// One row for each group: its values, then the aggregates' results.
    pub fn finish(self, ctx: &EvalContext<'_>) -> Result<Batch> {
        let count = self.calls.len();
        let mut out = Batch::with_capacity(self.key_width + count, self.groups);
        let mut keys = self.keys.into_iter();
        for group in 0..self.groups {
            let states = &self.states[group * count..(group + 1) * count];
            let results = states
                .iter()
                .zip(&self.calls)
                .map(|(s, c)| s.finish(c, ctx))
                .collect::<Result<Vec<Datum>>>()?;
            out.push(keys.by_ref().take(self.key_width).chain(results));
        }
        Ok(out)
    }

    /// One row for each group: its values, then the aggregates' partial states.
    pub fn finish_partial(self) -> Result<Batch> {
        let count = self.calls.len();
        let width = self.key_width + self.widths.iter().sum::<usize>();
        let mut out = Batch::with_capacity(width, self.groups);
        let mut keys = self.keys.into_iter();
        for group in 0..self.groups {
            let mut row: Vec<Datum> = keys.by_ref().take(self.key_width).collect();
            for state in &self.states[group * count..(group + 1) * count] {
                row.extend(state.partial()?);
            }
            out.push(row);
        }
        Ok(out)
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
