//! The stored record of a sequence, and how values are taken from it.

use bytes::Bytes;
use catalog::SequenceDescriptor;
use datum::Result;
use serde::{Deserialize, Serialize};

use crate::basics::error::corrupt;

/// The first byte of a record.
const PLAIN: u8 = 1;
const SERVED: u8 = 2;

/// The state of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SequenceState {
    /// last_value
    pub last: i64,
    /// is_called: the next value is the one after `last`, not `last` itself.
    pub called: bool,
}

/// What is stored for a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub state: SequenceState,
    /// The state is a bound, and the sequence server may still give out values below it (SQ1, SQ4).
    pub is_served: bool,
}

impl Record {
    pub fn encode(self) -> Bytes {
        let mut out = vec![if self.is_served { SERVED } else { PLAIN }];
        base::encoding::put_i64(&mut out, self.state.last);
        out.push(u8::from(self.state.called));
        out.into()
    }

    pub fn decode(bytes: &[u8]) -> Result<Record> {
        let unknown = || corrupt("a sequence's state has an unknown format");
        let [format @ (PLAIN | SERVED), rest @ .., called] = bytes else { return Err(unknown()) };
        let mut rest = rest;
        let last = base::encoding::take_i64(&mut rest).map_err(|_| unknown())?;
        if !rest.is_empty() || *called > 1 {
            return Err(unknown());
        }
        Ok(Record { state: SequenceState { last, called: *called == 1 }, is_served: *format == SERVED })
    }

    /// The record in what a transaction has read. A sequence that was never used has none.
    pub fn found(stored: Option<Bytes>) -> txn::Result<Option<Record>> {
        stored.map(|bytes| Record::decode(&bytes)).transpose().map_err(txn::Error::User)
    }
}

/// The record of a sequence that nobody serves.
pub fn encode(state: SequenceState) -> Bytes {
    Record { state, is_served: false }.encode()
}

/// The stored state. No value beyond it has been given out.
pub fn decode(bytes: &[u8]) -> Result<SequenceState> {
    Ok(Record::decode(bytes)?.state)
}

/// The part of a descriptor that decides the values. Requests carry it, because it may not be committed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Definition {
    pub(super) id: u32,
    pub(super) counter: u32,
    pub(super) start: i64,
    pub(super) increment: i64,
    pub(super) min: i64,
    pub(super) max: i64,
    pub(super) cycle: bool,
}

impl Definition {
    pub(super) fn of(sequence: &SequenceDescriptor) -> Definition {
        let SequenceDescriptor { id, counter, start, increment, min, max, cycle, .. } = *sequence;
        Definition { id: id.0, counter: counter.0, start, increment, min, max, cycle }
    }

    /// For a request that takes no values.
    pub(super) fn without_options(counter: u32) -> Definition {
        Definition {
            id: counter,
            counter,
            start: 1,
            increment: 1,
            min: i64::MIN,
            max: i64::MAX,
            cycle: false,
        }
    }

    /// The state of a new sequence.
    pub(super) fn initial(&self) -> SequenceState {
        SequenceState { last: self.start, called: false }
    }

    /// Takes up to `want` values, as far as they are within the bounds. `None` if the sequence is used up.
    pub(super) fn take(&self, state: SequenceState, want: u64) -> Option<Block> {
        let next = i128::from(state.last) + i128::from(self.increment);
        let first = if !state.called {
            state.last
        } else if next > i128::from(self.max) {
            self.cycle.then_some(self.min)?
        } else if next < i128::from(self.min) {
            self.cycle.then_some(self.max)?
        } else {
            next as i64
        };
        let end = if self.increment > 0 { self.max } else { self.min };
        let room = (i128::from(end) - i128::from(first)).checked_div(i128::from(self.increment))?;
        let left = i128::from(want).min(room + 1).max(1) as u64;
        Some(Block { next: first, left, increment: self.increment })
    }
}

/// Consecutive values of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub(crate) next: i64,
    pub(crate) left: u64,
    pub(crate) increment: i64,
}

impl Block {
    /// Its last value, even if that has been taken.
    pub(super) fn last(&self) -> i64 {
        self.next.wrapping_add((self.left as i64).wrapping_sub(1).wrapping_mul(self.increment))
    }

    /// The state of the sequence after all its values.
    pub(super) fn end(&self) -> SequenceState {
        SequenceState { last: self.last(), called: true }
    }

    /// Removes up to so many values from its front.
    pub(crate) fn take_front(&mut self, count: u64) -> Block {
        let front = Block { left: count.min(self.left), ..*self };
        self.left -= front.left;
        self.next = front.last().wrapping_add(self.increment);
        front
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(definition: Definition, last: Option<i64>, want: u64) -> Option<(i64, u64)> {
        let state = last.map_or(definition.initial(), |last| SequenceState { last, called: true });
        definition.take(state, want).map(|block| (block.next, block.left))
    }

    #[test]
    fn blocks_stay_within_the_bounds() {
        let up = Definition { id: 1, counter: 1, start: 1, increment: 2, min: 1, max: 10, cycle: false };
        assert_eq!(take(up, None, 32), Some((1, 5)));
        assert_eq!(take(up, Some(9), 32), None);
        assert_eq!(take(Definition { cycle: true, ..up }, Some(9), 2), Some((1, 2)));
        let down = Definition { start: -1, increment: -3, min: -7, max: -1, ..up };
        assert_eq!(take(down, None, 32), Some((-1, 3)));
        let whole = Definition { increment: 1, min: i64::MIN, max: i64::MAX, ..up };
        assert_eq!(take(whole, Some(i64::MAX - 1), 32), Some((i64::MAX, 1)));
    }

    #[test]
    fn a_block_keeps_its_end_while_it_is_used_up() {
        let mut block = Block { next: i64::MAX - 4, left: 3, increment: 2 };
        assert_eq!(block.take_front(2), Block { next: i64::MAX - 4, left: 2, increment: 2 });
        assert_eq!(block.take_front(2), Block { next: i64::MAX, left: 1, increment: 2 });
        assert_eq!((block.left, block.last()), (0, i64::MAX));
    }

    #[test]
    fn records_keep_their_bytes() {
        let state = SequenceState { last: 258, called: true };
        for (format, is_served) in [(1, false), (2, true)] {
            let bytes: [u8; 10] = [format, 0x80, 0, 0, 0, 0, 0, 1, 2, 1];
            assert_eq!(Record::decode(&bytes).expect("reads"), Record { state, is_served });
            assert_eq!(Record { state, is_served }.encode()[..], bytes[..]);
        }
        assert_eq!(decode(&[2, 0]).map_err(|e| e.code()), Err("XX001"));
        assert_eq!(decode(&[3, 0x80, 0, 0, 0, 0, 0, 1, 2, 1]).map_err(|e| e.code()), Err("XX001"));
    }
}
