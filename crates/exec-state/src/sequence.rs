//! Sequences: their state is stored under a key that changes outside of the transactions that use it. A node takes
//! blocks of values and gives them to its sessions.
//!
//! `nextval` is evaluated without waiting: [`Sequences::draw`] returns a reserved value, or `None`. Then the caller
//! reserves the next block ([`Sequences::fetch`]). If other regions are far, that would take long. A node then
//! reserves larger blocks, each before the last one is used up.

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::map::HashMap;
use bytes::Bytes;
use catalog::{DescriptorId, SequenceDescriptor, Snapshot, keys};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use parking_lot::Mutex;
use proto::BoxFuture;
use txn::{Coordinator, TxnOptions};

use crate::error::{corrupt, from_txn};
use crate::node::Node;
use crate::regions::FreshValues;

/// The number of values that a node takes at once, unless the sequence has a larger CACHE. Values that are left when
/// the node stops are lost, as after a crash of PostgreSQL.
const BLOCK: i64 = 32;

/// The state of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SequenceState {
    /// last_value
    pub last: i64,
    /// is_called: the next value is the one after `last`, not `last` itself.
    pub called: bool,
}

/// If a block is used up within this time, the next one is twice as large.
const BLOCK_LASTS: Duration = Duration::from_secs(1);
/// The size of the largest block.
const BLOCK_MAX: i64 = 8192;
/// A sequence that the catalog lacks may belong to an open transaction. It keeps its block for this long, and then has a
/// gap.
const UNKNOWN_KEPT_FOR: Duration = Duration::from_secs(4 * 3600);

/// The smallest and the largest block of a node that fetches ahead.
const BLOCK_AHEAD: (i64, i64) = (256, 1 << 16);
/// Such a block is meant to last this long.
const BLOCK_AHEAD_LASTS: Duration = Duration::from_secs(60);
/// A sequence with fewer values cannot afford to lose such blocks.
const AHEAD_VALUES_MIN: i128 = 1 << 30;

/// The values of one sequence that this node has reserved.
struct Stock {
    block: Block,
    /// The block that was fetched ahead.
    next: Option<Block>,
    /// The next block is fetched when so many values are left. Zero is never.
    refill_at: u64,
}

#[derive(Clone, Copy)]
struct Block {
    next: i64,
    left: u64,
    increment: i64,
}

impl Block {
    fn last(&self) -> i64 {
        let more = self.left.saturating_sub(1) as i64;
        self.next.wrapping_add(more.wrapping_mul(self.increment))
    }
}

type LastBlock = Arc<tokio::sync::Mutex<Option<(i64, Duration)>>>;

/// The sequences, with the values that this node has reserved. An id here is [`SequenceDescriptor::counter`].
pub struct Sequences {
    coordinator: Arc<Coordinator>,
    env: Env,
    blocks: Mutex<HashMap<DescriptorId, Stock>>,
    /// With the id of each counter's descriptor. A task holds the sequence's mutex while it fetches a block. The mutex
    /// contains the size and the time of the last block.
    last_blocks: Mutex<HashMap<DescriptorId, (DescriptorId, LastBlock)>>,
    /// Which of the values need no check in other regions.
    pub fresh: FreshValues,
}

impl Sequences {
    /// Sequences without reserved values.
    pub(crate) fn new(coordinator: &Arc<Coordinator>, env: &Env) -> Arc<Sequences> {
        Arc::new(Sequences {
            coordinator: coordinator.clone(),
            env: env.clone(),
            blocks: Mutex::default(),
            last_blocks: Mutex::default(),
            fresh: FreshValues::default(),
        })
    }

    /// The next value, if one is cached.
    pub(crate) fn draw(self: &Arc<Self>, sequence: &SequenceDescriptor) -> Option<i64> {
        let mut blocks = self.blocks.lock();
        let stock = blocks.get_mut(&sequence.counter)?;
        let value = stock.block.next;
        stock.block.left -= 1;
        stock.block.next = value.wrapping_add(stock.block.increment);
        if stock.block.left == 0 {
            if let Some(block) = stock.next {
                *stock = Stock { block, next: None, refill_at: block.left / 2 };
            } else {
                blocks.remove(&sequence.counter);
            }
        } else if stock.block.left == stock.refill_at && stock.next.is_none() {
            // The next attempt, in case this one fails.
            stock.refill_at /= 2;
            let (this, sequence, after) = (self.clone(), sequence.clone(), stock.block.last());
            self.env.spawn("sequence", async move {
                if let Err(error) = this.refill(&sequence, Some(after)).await {
                    tracing::debug!(%error, "cannot fetch values of a sequence ahead");
                }
            });
        }
        Some(value)
    }

    /// Drops the cached values, because the sequence was changed. Returns those that were next.
    async fn forget(&self, sequence: DescriptorId) -> Option<Block> {
        let (_, last_block) = self.last_blocks.lock().get(&sequence).cloned()?;
        // A block that is being fetched may have been taken before the change.
        let _fetched = last_block.lock().await;
        self.blocks.lock().remove(&sequence).map(|stock| stock.block)
    }

    /// Frees the blocks of the sequences that no longer exist.
    pub(crate) fn forget_dropped(&self, catalog: &Snapshot) {
        let now = self.env.clock().monotonic();
        self.last_blocks.lock().retain(|id, (sequence, last_block)| {
            // A task that is fetching a block has a second reference.
            let last = Arc::get_mut(last_block).and_then(|last| *last.get_mut());
            let exists = catalog.sequence_by_id(*sequence).is_some_and(|it| it.counter == *id);
            let stays = exists || last.is_none_or(|(_, at)| now < at + UNKNOWN_KEPT_FOR);
            if !stays {
                self.blocks.lock().remove(id);
            }
            stays
        });
    }

    /// Reserves the next block of values, unless some are left.
    pub async fn fetch(&self, sequence: &SequenceDescriptor) -> Result<()> {
        self.refill(sequence, None).await
    }

    /// Reserves the next block if `after` is still the last cached value.
    async fn refill(&self, sequence: &SequenceDescriptor, after: Option<i64>) -> Result<()> {
        let id = sequence.counter;
        let unused = || (sequence.id, LastBlock::default());
        let (_, last_block) = self.last_blocks.lock().entry(id).or_insert_with(unused).clone();
        let mut last = last_block.lock().await;
        // Another task may have fetched a block meanwhile, or the sequence may have changed.
        if self.blocks.lock().get(&id).map(|stock| stock.next.unwrap_or(stock.block).last()) != after {
            return Ok(());
        }
        let values = (i128::from(sequence.max) - i128::from(sequence.min)) / i128::from(sequence.increment);
        let is_ahead = self.env.topology().is_distant() && values.abs() >= AHEAD_VALUES_MIN;
        let now = self.env.clock().monotonic();
        let size = match *last {
            Some((size, at)) if is_ahead => size_ahead(size, now.saturating_sub(at)),
            None if is_ahead => BLOCK_AHEAD.0,
            Some((size, at)) if now.saturating_sub(at) < BLOCK_LASTS => (size * 2).min(BLOCK_MAX),
            _ => BLOCK,
        };
        *last = Some((size, now));
        let block = self.reserve(sequence, sequence.cache.max(size)).await?;
        let refill_at = if is_ahead { block.left / 2 } else { 0 };
        let mut blocks = self.blocks.lock();
        match blocks.get_mut(&id) {
            Some(stock)
                if stock.block.increment != block.increment
                    || stock.block.last().checked_add(block.increment) != Some(block.next) =>
            {
                stock.next = Some(block)
            }
            Some(stock) => {
                stock.block.left += block.left;
                stock.refill_at = refill_at;
            }
            None => {
                blocks.insert(id, Stock { block, next: None, refill_at });
            }
        }
        Ok(())
    }

    /// Takes up to so many values from the stored state.
    async fn reserve(&self, sequence: &SequenceDescriptor, want: i64) -> Result<Block> {
        let wants_fresh = self.fresh.is_wanted(sequence.id);
        let taken = self
            .coordinator
            .run(TxnOptions::default(), |txn| {
                let sequence = sequence.clone();
                Box::pin(async move {
                    let key = keys::sequence(sequence.counter);
                    let stored = txn.get(std::slice::from_ref(&key), None).await?;
                    let state = match stored.first().and_then(Option::as_ref) {
                        Some(bytes) => decode(bytes).map_err(txn::Error::User)?,
                        None => initial(&sequence),
                    };
                    let (first, count) = take(&sequence, state, want).map_err(txn::Error::User)?;
                    let last = first + (count - 1) * sequence.increment;
                    txn.put(key, encode(SequenceState { last, called: true }))?;
                    let fresh = if wants_fresh {
                        FreshValues::reserve(txn, sequence.id, first..=last).await?
                    } else {
                        None
                    };
                    Ok((first, count, fresh))
                })
            })
            .await;
        let (first, count, fresh) = taken.map_err(|error| from_txn(&error))?;
        if let Some(fresh) = fresh {
            self.fresh.add(sequence.id, fresh);
        }
        Ok(Block { next: first, left: count as u64, increment: sequence.increment })
    }

    /// Changes a sequence's state immediately, outside of the user's transaction.
    pub async fn set(&self, id: DescriptorId, state: SequenceState) -> Result<()> {
        // A block that is being fetched ahead must not take the first values of the new state.
        self.forget(id).await;
        let done = self
            .coordinator
            .run(TxnOptions::default(), |txn| {
                Box::pin(async move {
                    // The read orders this change against other nodes that take a block.
                    txn.get(&[keys::sequence(id)], None).await?;
                    txn.put(keys::sequence(id), encode(state))
                })
            })
            .await;
        self.forget(id).await;
        done.map_err(|error| from_txn(&error))
    }

    /// Before a change of a sequence's options: drops the cached values, and returns them to the sequence unless another
    /// block was taken after them. Other sessions may take values meanwhile.
    pub async fn give_back(&self, sequence: &SequenceDescriptor) -> Result<()> {
        let block = self.forget(sequence.counter).await;
        let done = self.coordinator.run(TxnOptions::default(), |txn| {
            let sequence = sequence.clone();
            Box::pin(async move {
                let key = keys::sequence(sequence.counter);
                let stored = txn.get(std::slice::from_ref(&key), None).await?;
                let state = match stored.first().and_then(Option::as_ref) {
                    Some(bytes) => seen(&sequence, decode(bytes).map_err(txn::Error::User)?, block),
                    None => initial(&sequence),
                };
                txn.put(key, encode(state))
            })
        });
        done.await.map_err(|error| from_txn(&error))
    }

    /// The state of a sequence as sessions have seen it, without the cached values. A session that continues from this
    /// state (after a restored dump, for example) gets no value that another node may have returned.
    pub async fn state(&self, sequence: &SequenceDescriptor) -> Result<SequenceState> {
        let id = sequence.counter;
        let stored = self
            .coordinator
            .run(TxnOptions { read_only: true, ..TxnOptions::default() }, |txn| {
                Box::pin(async move { txn.get(&[keys::sequence(id)], None).await })
            })
            .await
            .map_err(|error| from_txn(&error))?;
        let stored = match stored.first().and_then(Option::as_ref) {
            Some(bytes) => decode(bytes)?,
            None => return Ok(initial(sequence)),
        };
        let block = self.blocks.lock().get(&id).map(|stock| stock.block);
        Ok(seen(sequence, stored, block))
    }
}

impl Node {
    /// Drops the values that this node has cached for the sequence with this counter.
    pub fn forget_sequence_here(&self, counter: u32) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.sequences.forget(DescriptorId(counter)).await;
        })
    }

    /// After a change of a sequence: makes the other nodes drop their cached values.
    pub fn forget_sequence_elsewhere(&self, counter: DescriptorId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(gateways) = self.gateways.get() {
                gateways.forget_sequence(counter.0).await;
            }
        })
    }
}

/// The size of a block that is fetched ahead, if the last one had `size` values and was fetched so long ago.
fn size_ahead(size: i64, ago: Duration) -> i64 {
    let growth = (BLOCK_AHEAD_LASTS.as_secs_f64() / ago.as_secs_f64()).min(4.0);
    ((size as f64 * growth) as i64).clamp(BLOCK_AHEAD.0, BLOCK_AHEAD.1)
}

/// A stored state without the values that are left in this node's block.
fn seen(sequence: &SequenceDescriptor, stored: SequenceState, block: Option<Block>) -> SequenceState {
    // Other nodes have taken values after this block.
    let Some(block) = block.filter(|block| block.last() == stored.last) else { return stored };
    let last = block.next.wrapping_sub(block.increment);
    if (sequence.min..=sequence.max).contains(&last) {
        SequenceState { last, called: true }
    } else {
        SequenceState { last: block.next, called: false }
    }
}

pub fn encode(state: SequenceState) -> Bytes {
    let mut out = vec![1];
    base::encoding::put_i64(&mut out, state.last);
    out.push(u8::from(state.called));
    out.into()
}

pub fn decode(bytes: &[u8]) -> Result<SequenceState> {
    let unknown = || corrupt("a sequence's state has an unknown format");
    let [1, rest @ .., called] = bytes else { return Err(unknown()) };
    let mut rest = rest;
    let last = base::encoding::take_i64(&mut rest).map_err(|_| unknown())?;
    if !rest.is_empty() || *called > 1 {
        return Err(unknown());
    }
    Ok(SequenceState { last, called: *called == 1 })
}

/// The initial state of a new sequence.
fn initial(sequence: &SequenceDescriptor) -> SequenceState {
    SequenceState { last: sequence.start, called: false }
}

/// Takes up to `want` values. Returns the first one, and how many there are within the bounds.
fn take(sequence: &SequenceDescriptor, state: SequenceState, want: i64) -> Result<(i64, i64)> {
    let first = if !state.called {
        state.last
    } else {
        let next = i128::from(state.last) + i128::from(sequence.increment);
        if next > i128::from(sequence.max) {
            if !sequence.cycle {
                return Err(exhausted("maximum", sequence, sequence.max));
            }
            sequence.min
        } else if next < i128::from(sequence.min) {
            if !sequence.cycle {
                return Err(exhausted("minimum", sequence, sequence.min));
            }
            sequence.max
        } else {
            next as i64
        }
    };
    let end = if sequence.increment > 0 { sequence.max } else { sequence.min };
    let room = (i128::from(end) - i128::from(first)) / i128::from(sequence.increment);
    let count = i128::from(want).min(room + 1).max(1) as i64;
    Ok((first, count))
}

fn exhausted(which: &str, sequence: &SequenceDescriptor, bound: i64) -> Error {
    Error::new(
        sqlstate::SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
        format!("nextval: reached {which} value of sequence \"{}\" ({bound})", sequence.name),
    )
}

pub fn undefined(id: DescriptorId) -> Error {
    Error::new(sqlstate::UNDEFINED_TABLE, format!("could not open relation with OID {}", id.0))
}

/// The smallest and largest value of a sequence's type.
pub fn type_bounds(ty: Type) -> (i64, i64) {
    match ty {
        Type::Int2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
        Type::Int4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
        _ => (i64::MIN, i64::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sequence(increment: i64, min: i64, max: i64, cycle: bool) -> SequenceDescriptor {
        SequenceDescriptor {
            id: DescriptorId(1),
            database: DescriptorId(1),
            schema: DescriptorId(1),
            name: "s".into(),
            owner: "root".into(),
            ty: Type::Int8,
            start: if increment > 0 { min } else { max },
            increment,
            min,
            max,
            cycle,
            cache: 1,
            owned_by: None,
            counter: DescriptorId(1),
        }
    }

    #[test]
    fn blocks_stay_within_the_bounds() {
        let up = sequence(2, 1, 10, false);
        assert_eq!(take(&up, initial(&up), 32).expect("some"), (1, 5));
        let last = SequenceState { last: 9, called: true };
        assert_eq!(take(&up, last, 32).map_err(|e| e.code()), Err("2200H"));
        assert_eq!(take(&sequence(2, 1, 10, true), last, 2).expect("cycles"), (1, 2));
        let down = sequence(-3, -7, -1, false);
        assert_eq!(take(&down, initial(&down), 32).expect("some"), (-1, 3));
        let whole = sequence(1, i64::MIN, i64::MAX, false);
        let end = SequenceState { last: i64::MAX - 1, called: true };
        assert_eq!(take(&whole, end, 32).expect("one"), (i64::MAX, 1));
    }

    #[test]
    fn a_block_that_is_fetched_ahead_lasts_a_minute() {
        let sizes = [0, 30, 120, 9999].map(|seconds| size_ahead(1000, Duration::from_secs(seconds)));
        assert_eq!(sizes, [4000, 2000, 500, 256]);
    }

    #[test]
    fn a_sequence_state_survives_encoding() {
        let state = SequenceState { last: -5, called: true };
        assert_eq!(decode(&encode(state)).expect("reads"), state);
        assert_eq!(decode(&[2, 0]).map_err(|e| e.code()), Err("XX001"));
    }
}
