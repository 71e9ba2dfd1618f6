//! [`Block`]: the intents of one prepare with their marks, stored and in memory. [`Blocks`]: all of an engine.
//!
//! ```text
//!   format (1), shared start of the intents, value of the marks, then for each intent: prefix, rest of the intent
//! ```
//!
//! Each field after the format begins with its length. A *prefix* is an encoded user key, and the prefixes ascend. The
//! keys of an intent and of its mark both follow from it.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;
use std::sync::Arc;

use base::metrics::Gauge;
use bytes::Bytes;
use imbl::OrdMap;

use crate::batch::{Op, put_varint, take_slice};
use crate::engine::Space;
use crate::error::{Error, Result};
use crate::keys::{INTENT_MARK, INTENT_SUFFIX, SUFFIX_LEN};

const FORMAT: u8 = 1;
/// About the memory of a block without its entries.
const BLOCK_BYTES: usize = 256;

/// The prefix in the key of an intent or a mark. `None` for other keys.
pub(super) fn prefix_of(space: Space, key: &[u8]) -> Option<&[u8]> {
    match space {
        Space::Mvcc => key.strip_suffix(&INTENT_SUFFIX),
        Space::Local => key.strip_prefix(&[INTENT_MARK]),
        Space::Log | Space::Past => None,
    }
}

/// Replaces `out` by the key of an intent in [`Space::Mvcc`], or else by that of a mark.
pub(super) fn set_key(out: &mut Vec<u8>, space: Space, prefix: &[u8]) {
    let parts =
        if space == Space::Mvcc { [prefix, &INTENT_SUFFIX[..]] } else { [&[INTENT_MARK][..], prefix] };
    out.clear();
    parts.into_iter().for_each(|part| out.extend_from_slice(part));
}

/// The prefixes at or above the result are those whose entries in this space lie at or above `key`. `None` if no
/// prefix is so great.
pub(super) fn prefix_bound(space: Space, key: &[u8]) -> Option<&[u8]> {
    match (space, key) {
        (Space::Mvcc, _) => {
            let zeros = key.iter().rev().take(SUFFIX_LEN).take_while(|byte| **byte == 0).count();
            Some(&key[..key.len() - zeros])
        }
        (Space::Local, [INTENT_MARK, rest @ ..]) => Some(rest),
        (Space::Local, _) if key.first() < Some(&INTENT_MARK) => Some(&[]),
        _ => None,
    }
}

/// Intents with their marks. It has at least one, and never changes.
pub(super) struct Block {
    pub number: u64,
    /// How often parts of the prepare were taken out since this process has read or made its block.
    pub cuts: u8,
    stored: Box<[u8]>,
    /// Where each intent begins in `stored`.
    starts: Box<[u32]>,
    /// Counts its memory for as long as the engine or a snapshot has it.
    memory: Gauge,
}

impl Drop for Block {
    fn drop(&mut self) {
        self.memory.add(-self.memory_bytes());
    }
}

impl Block {
    /// `intents` has each prefix with what follows `shared` in its intent.
    pub fn new<'a>(
        number: u64,
        (shared, mark): (&[u8], &[u8]),
        intents: impl Iterator<Item = (&'a [u8], &'a [u8])>,
        memory: &Gauge,
    ) -> Block {
        let put = |stored: &mut Vec<u8>, field: &[u8]| {
            put_varint(stored, field.len());
            stored.extend_from_slice(field);
        };
        let (mut stored, mut starts) = (vec![FORMAT], Vec::new());
        put(&mut stored, shared);
        put(&mut stored, mark);
        for (prefix, rest) in intents {
            starts.push(stored.len() as u32);
            put(&mut stored, prefix);
            put(&mut stored, rest);
        }
        Block::counted(number, stored.into(), starts, memory)
    }

    pub fn decode(number: u64, stored: &[u8], memory: &Gauge) -> Result<Block> {
        let malformed = || Error::Corrupt("a block of intents is malformed, or has an unknown format".into());
        let mut input = stored.strip_prefix(&[FORMAT]).ok_or_else(malformed)?;
        take_pair(&mut input).ok_or_else(malformed)?;
        let (mut starts, mut last) = (Vec::new(), None);
        while !input.is_empty() || starts.is_empty() {
            starts.push(u32::try_from(stored.len() - input.len()).map_err(|_| malformed())?);
            let (prefix, _) = take_pair(&mut input).ok_or_else(malformed)?;
            if last.replace(prefix) >= Some(prefix) {
                return Err(malformed());
            }
        }
        Ok(Block::counted(number, stored.into(), starts, memory))
    }

    fn counted(number: u64, stored: Box<[u8]>, starts: Vec<u32>, memory: &Gauge) -> Block {
        let block = Block { number, cuts: 0, stored, starts: starts.into(), memory: memory.clone() };
        memory.add(block.memory_bytes());
        block
    }

    pub fn stored(&self) -> &[u8] {
        &self.stored
    }

    pub fn count(&self) -> usize {
        self.starts.len()
    }

    fn memory_bytes(&self) -> i64 {
        (BLOCK_BYTES + self.stored.len() + size_of_val(&*self.starts)) as i64
    }

    fn pair_at(&self, start: u32) -> (&[u8], &[u8]) {
        take_pair(&mut &self.stored[start as usize..])
            .expect("the fields were checked when the block was made")
    }

    /// The start that the intents share, and the value of the marks.
    pub fn shared(&self) -> (&[u8], &[u8]) {
        self.pair_at(1)
    }

    /// The prefix of an intent, and what follows the shared start in it.
    pub fn intent(&self, at: usize) -> (&[u8], &[u8]) {
        self.pair_at(self.starts[at])
    }

    pub fn prefix(&self, at: usize) -> &[u8] {
        self.intent(at).0
    }

    pub fn last_prefix(&self) -> &[u8] {
        self.prefix(self.count() - 1)
    }

    /// The parts of an intent in [`Space::Mvcc`], or else those of its mark's value.
    pub fn value(&self, space: Space, at: usize) -> [&[u8]; 2] {
        let (shared, mark) = self.shared();
        if space == Space::Mvcc { [shared, self.intent(at).1] } else { [mark, &[]] }
    }

    /// How many prefixes lie below this one.
    pub fn rank(&self, prefix: &[u8]) -> usize {
        self.starts.partition_point(|start| self.pair_at(*start).0 < prefix)
    }
}

fn take_pair<'a>(input: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    Some((take_slice(input)?, take_slice(input)?))
}

/// An intent and its mark, by their position in a block.
pub(super) type Place<'a> = (&'a Arc<Block>, usize);

/// Blocks whose prefixes do not interleave. A clone is cheap and independent.
#[derive(Clone, Default)]
pub(super) struct Blocks {
    by_last: OrdMap<Bytes, Arc<Block>>,
}

impl Blocks {
    pub fn is_empty(&self) -> bool {
        self.by_last.is_empty()
    }

    pub fn insert(&mut self, block: Arc<Block>) {
        self.by_last.insert(Bytes::copy_from_slice(block.last_prefix()), block);
    }

    pub fn remove(&mut self, block: &Block) {
        self.by_last.remove(block.last_prefix());
    }

    /// The blocks that end at or above a prefix, in order.
    pub fn reaching<'a>(&'a self, prefix: &[u8]) -> impl Iterator<Item = &'a Arc<Block>> + use<'a> {
        self.by_last.range::<_, [u8]>((Included(prefix), Unbounded)).map(|(_, block)| block)
    }

    /// The first place at or above a prefix.
    pub fn first_from(&self, prefix: &[u8]) -> Option<Place<'_>> {
        self.reaching(prefix).next().map(|block| (block, block.rank(prefix)))
    }

    /// The last place below a prefix; `None` = the last one of all.
    pub fn last_below(&self, prefix: Option<&[u8]>) -> Option<Place<'_>> {
        if let Some((block, at @ 1..)) = prefix.and_then(|prefix| self.first_from(prefix)) {
            return Some((block, at - 1));
        }
        let (_, block) =
            self.by_last.range::<_, [u8]>((Unbounded, prefix.map_or(Unbounded, Excluded))).next_back()?;
        Some((block, block.count() - 1))
    }

    /// The place with this key.
    pub fn find(&self, space: Space, key: &[u8]) -> Option<Place<'_>> {
        let prefix = prefix_of(space, key)?;
        self.first_from(prefix).filter(|(block, at)| block.prefix(*at) == prefix)
    }

    /// The places with keys in `[start, end)`.
    pub fn within<'a>(
        &'a self,
        space: Space,
        start: &'a [u8],
        end: &'a [u8],
    ) -> impl Iterator<Item = (&'a Arc<Block>, Range<usize>)> {
        let (lower, upper) = (prefix_bound(space, start), prefix_bound(space, end));
        let places = move |lower: &'a [u8]| {
            let end = move |block: &Block| upper.map_or(block.count(), |upper| block.rank(upper));
            self.reaching(lower).map(move |block| (block, block.rank(lower)..end(block)))
        };
        lower.into_iter().flat_map(places).take_while(|(_, places)| !places.is_empty())
    }

    pub fn is_written_by(&self, op: Op<'_>) -> bool {
        match op {
            Op::Put { space, key, .. } | Op::Delete { space, key } => self.find(space, key).is_some(),
            Op::DeleteRange { space, start, end } => self.within(space, start, end).next().is_some(),
        }
    }

    /// About the stored size of the intents in `[start, end)` of [`Space::Mvcc`].
    pub fn intent_bytes(&self, start: &[u8], end: &[u8]) -> usize {
        let average = |block: &Block| block.stored.len() / block.count();
        self.within(Space::Mvcc, start, end).map(|(block, places)| places.len() * average(block)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_keeps_its_bytes_and_damage_is_refused() {
        let memory = Gauge::default();
        let intents: [(&[u8], &[u8]); 2] = [(b"a\0\0", b""), (b"b\0\0", b"row")];
        let stored = b"\x01\x02in\x03txn\x03a\0\0\0\x03b\0\0\x03row";
        assert_eq!(Block::new(7, (b"in", b"txn"), intents.into_iter(), &memory).stored(), stored);
        let block = Block::decode(7, stored, &memory).unwrap();
        assert_eq!([block.intent(0), block.intent(1)], intents);
        assert_eq!(block.value(Space::Mvcc, 1).concat(), b"inrow");
        assert_eq!(block.value(Space::Local, 1).concat(), b"txn");
        let damaged: [&[u8]; 4] =
            [b"\x02\0\0\x01a\0", &stored[..8], &stored[..15], b"\x01\0\0\x01b\0\x01a\0"];
        assert!(damaged.iter().all(|stored| Block::decode(7, stored, &memory).is_err()));
        assert_eq!(memory.get(), block.memory_bytes());
    }
}
