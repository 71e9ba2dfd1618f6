//! Turns a batch into the one that the inner engine gets, and finds the blocks after it.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::metrics::Gauge;
use proto::Intent;
use proto::wire::Durable as _;

use super::BLOCK_INTENTS_MIN;
use super::block::{Block, Blocks, prefix_of, set_key};
use crate::batch::{Op, WriteBatch};
use crate::engine::{CursorOptions, Engine, Space};
use crate::error::Result;
use crate::keys::intent_block_key;
use crate::planted::{self, Bug};

const SPACES: [Space; 2] = [Space::Mvcc, Space::Local];

base::threshold! {
    /// What a batch leaves of a block of intents is stored as a new block at most so often, and then one by one.
    ///
    /// Resolutions and splits cut a block once or twice. Writers that resolve it key by key would store it again for
    /// each key.
    CUTS_MAX: u32 = 3, Count "storage.block_cuts", pinned 0..=16;
}

/// What a write does to the blocks.
pub(super) struct Change {
    /// The blocks after it.
    pub blocks: Blocks,
    /// The number of one block that it adds or removes. That tells whether a snapshot has the write.
    pub block: u64,
    pub adds_block: bool,
    pub new_intents: usize,
}

/// Whether the batch has enough intents for a block.
pub(super) fn has_many_intents(batch: &WriteBatch) -> bool {
    let least = BLOCK_INTENTS_MIN.get();
    batch.len() >= 2 * least && batch.iter().filter_map(written_intent).nth(least - 1).is_some()
}

/// The prefix and the value, if the operation writes an intent.
fn written_intent(op: Op<'_>) -> Option<(&[u8], &[u8])> {
    let Op::Put { space: Space::Mvcc, key, value } = op else { return None };
    Some((prefix_of(Space::Mvcc, key)?, value))
}

/// `None` if the blocks stay as they are. The engine then gets the batch itself.
pub(super) fn rewrite(
    engine: &dyn Engine,
    blocks: &Blocks,
    batch: &WriteBatch,
    (memory, bytes_max): (&Gauge, usize),
    next_number: &mut u64,
) -> Option<(WriteBatch, Change)> {
    let mut rewrite = Rewrite {
        blocks: blocks.clone(),
        out: WriteBatch::new(),
        added: BTreeMap::new(),
        cuts: BTreeMap::new(),
        loose: Vec::new(),
        new_intents: 0,
        next_number,
        memory,
    };
    let ops: Vec<Op<'_>> = batch.iter().collect();
    let mut rest = ops.as_slice();
    while !rest.is_empty() {
        let prepare = Prepare::at_start_of(rest);
        let (taken, later) = rest.split_at(prepare.as_ref().map_or(1, |prepare| 2 * prepare.intents.len()));
        match prepare {
            Some(prepare) if rewrite.add(engine, &prepare, bytes_max) => {}
            _ => taken.iter().for_each(|op| rewrite.pass(*op)),
        }
        rest = later;
    }
    rewrite.finish()
}

/// Enough intents for a block. They ascend, differ only in their values, and each is followed by its mark.
struct Prepare<'a> {
    shared: Vec<u8>,
    mark: &'a [u8],
    /// The prefixes, each with what follows `shared` in its intent.
    intents: Vec<(&'a [u8], &'a [u8])>,
}

impl<'a> Prepare<'a> {
    fn at_start_of(ops: &[Op<'a>]) -> Option<Prepare<'a>> {
        let [first, Op::Put { value: mark, .. }, ..] = *ops else { return None };
        let first = written_intent(first)?.1;
        let mut last: &[u8] = &[];
        let pairs = ops.iter().zip(&ops[1..]).step_by(2).map_while(move |(intent, next)| {
            let (prefix, intent) = written_intent(*intent)?;
            let Op::Put { space: Space::Local, key, value } = *next else { return None };
            let is_marked = prefix_of(Space::Local, key) == Some(prefix) && value == mark;
            (is_marked && std::mem::replace(&mut last, prefix) < prefix).then_some((prefix, intent))
        });
        // The intents of small commits are not decoded.
        pairs.clone().nth(BLOCK_INTENTS_MIN.get() - 1)?;
        let shared = Intent { value: None, ..Intent::decode(first).ok()? }.encode();
        let rests = pairs.map_while(|(prefix, intent)| Some((prefix, intent.strip_prefix(&shared[..])?)));
        let intents: Vec<_> = rests.collect();
        (intents.len() >= BLOCK_INTENTS_MIN.get()).then_some(Prepare { shared, mark, intents })
    }
}

/// A block of which the batch writes some entries.
struct Cut {
    block: Arc<Block>,
    /// For each place, whether its intent and its mark were written or deleted.
    gone: Vec<[bool; 2]>,
}

/// Whether the entries of a block's places are gone.
fn gone<'c>(cuts: &'c mut BTreeMap<u64, Cut>, block: &Arc<Block>) -> &'c mut [[bool; 2]] {
    let whole = || Cut { block: block.clone(), gone: vec![[false; 2]; block.count()] };
    &mut cuts.entry(block.number).or_insert_with(whole).gone
}

struct Rewrite<'a> {
    /// With the added blocks, and the whole of the cut ones.
    blocks: Blocks,
    out: WriteBatch,
    added: BTreeMap<u64, Arc<Block>>,
    cuts: BTreeMap<u64, Cut>,
    /// The prefixes of the intents in `out`.
    loose: Vec<&'a [u8]>,
    new_intents: usize,
    next_number: &'a mut u64,
    memory: &'a Gauge,
}

impl<'a> Rewrite<'a> {
    /// Makes a block of a prepare, if that is allowed.
    fn add(&mut self, engine: &dyn Engine, prepare: &Prepare<'_>, bytes_max: usize) -> bool {
        let (first, last) = (prepare.intents[0].0, prepare.intents[prepare.intents.len() - 1].0);
        let bytes: usize = prepare.intents.iter().map(|(prefix, rest)| prefix.len() + rest.len()).sum();
        let fits = self.memory.get() as usize + bytes <= bytes_max
            && self.blocks.reaching(first).next().is_none_or(|next| last < next.prefix(0))
            && (self.has_intents(engine, first, last) == Ok(false) || planted::on(Bug::BlockHidesIntent));
        if fits {
            let shared = (prepare.shared.as_slice(), prepare.mark);
            self.insert(Block::new(*self.next_number, shared, prepare.intents.iter().copied(), self.memory));
            self.new_intents += prepare.intents.len();
        }
        fits
    }

    /// BL2: whether the engine may have an intent between these prefixes. It would come back when a block above it
    /// is removed.
    fn has_intents(&self, engine: &dyn Engine, first: &[u8], last: &[u8]) -> Result<bool> {
        if self.loose.iter().any(|prefix| (first..=last).contains(prefix)) {
            return Ok(true);
        }
        let mut bounds = CursorOptions::default();
        set_key(&mut bounds.lower, Space::Local, first);
        set_key(&mut bounds.upper, Space::Local, last);
        bounds.upper.push(0);
        engine.snapshot()?.cursor(Space::Local, bounds)?.seek_to_first()
    }

    fn insert(&mut self, block: Block) {
        *self.next_number += 1;
        let block = Arc::new(block);
        self.added.insert(block.number, block.clone());
        self.blocks.insert(block);
    }

    /// Hands an operation on, unless it only deletes an entry of a block.
    fn pass(&mut self, op: Op<'a>) {
        self.loose.extend(written_intent(op).map(|(prefix, _)| prefix));
        let mut take = |space: Space, key: &[u8]| {
            self.blocks.find(space, key).is_some_and(|(block, at)| {
                !std::mem::replace(&mut gone(&mut self.cuts, block)[at][space as usize], true)
            })
        };
        match op {
            Op::Put { space, key, value } => {
                take(space, key);
                self.out.put(space, key, value);
            }
            Op::Delete { space, key } => {
                if !take(space, key) {
                    self.out.delete(space, key);
                }
            }
            Op::DeleteRange { space, start, end } => {
                for (block, places) in self.blocks.within(space, start, end) {
                    gone(&mut self.cuts, block)[places]
                        .iter_mut()
                        .for_each(|gone| gone[space as usize] = true);
                }
                self.out.delete_range(space, start, end);
            }
        }
    }

    /// Stores what is left of a block: as a new block, or one by one.
    fn keep_rest(&mut self, Cut { block, mut gone }: Cut) {
        base::sometimes!("a block of intents was cut or resolved");
        let whole: Vec<usize> = (0..block.count()).filter(|at| gone[*at] == [false; 2]).collect();
        if whole.len() >= BLOCK_INTENTS_MIN.get() && u32::from(block.cuts) < CUTS_MAX.get() {
            let mut rest = Block::new(
                *self.next_number,
                block.shared(),
                whole.iter().map(|at| block.intent(*at)),
                self.memory,
            );
            rest.cuts = block.cuts + 1;
            self.insert(rest);
            whole.into_iter().for_each(|at| gone[at] = [true; 2]);
        }
        let mut key = Vec::new();
        for (at, gone) in gone.into_iter().enumerate() {
            for space in SPACES.into_iter().filter(|space| !gone[*space as usize]) {
                set_key(&mut key, space, block.prefix(at));
                self.out.put_parts(space, &key, &block.value(space, at));
            }
        }
    }

    fn finish(mut self) -> Option<(WriteBatch, Change)> {
        let mut changed = None;
        for (number, cut) in std::mem::take(&mut self.cuts) {
            self.blocks.remove(&cut.block);
            if self.added.remove(&number).is_none() {
                // By range, because only then the engine counts the bytes as garbage, and gives their space back.
                self.out.delete_range(Space::Local, &intent_block_key(number), &intent_block_key(number + 1));
                changed = Some((number, false));
            }
            self.keep_rest(cut);
        }
        for (number, block) in self.added {
            self.out.put(Space::Local, &intent_block_key(number), block.stored());
            changed = Some((number, true));
        }
        let (block, adds_block) = changed?;
        Some((self.out, Change { blocks: self.blocks, block, adds_block, new_intents: self.new_intents }))
    }
}
