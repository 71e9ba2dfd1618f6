//! [`BlockSnapshot`]: shows the intents and marks of blocks among the entries of a snapshot.

use std::sync::Arc;

use bytes::Bytes;

use super::block::{Block, Blocks, Place, prefix_bound, set_key};
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::merge::{Layer, MergeCursor};

pub(super) struct BlockSnapshot {
    pub inner: Arc<dyn Snapshot>,
    pub blocks: Blocks,
}

impl Snapshot for BlockSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        match self.blocks.find(space, key) {
            Some((block, at)) => Ok(Some(block.value(space, at).concat().into())),
            None => self.inner.get(space, key),
        }
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        let over = BlockCursor::new(&self.blocks, space, &options);
        let base = self.inner.cursor(space, options)?;
        Ok(match over {
            Some(over) => Box::new(MergeCursor::new(base, over)),
            None => base,
        })
    }
}

struct BlockCursor {
    blocks: Blocks,
    space: Space,
    /// The bounds, as prefixes.
    lower: Vec<u8>,
    upper: Option<Vec<u8>>,
    place: Option<(Arc<Block>, usize)>,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl BlockCursor {
    /// `None` if no block has an entry within the bounds.
    fn new(blocks: &Blocks, space: Space, options: &CursorOptions) -> Option<BlockCursor> {
        let lower = prefix_bound(space, &options.lower)?;
        let upper = prefix_bound(space, &options.upper).filter(|_| !options.upper.is_empty());
        let (block, at) = blocks.first_from(lower)?;
        upper.is_none_or(|upper| block.prefix(at) < upper).then(|| BlockCursor {
            blocks: blocks.clone(),
            space,
            lower: lower.to_vec(),
            upper: upper.map(<[u8]>::to_vec),
            place: None,
            key: Vec::new(),
            value: Vec::new(),
        })
    }

    fn move_to(&mut self, place: Option<(Arc<Block>, usize)>) {
        self.place = place.filter(|(block, at)| {
            let prefix = block.prefix(*at);
            set_key(&mut self.key, self.space, prefix);
            self.lower.as_slice() <= prefix && self.upper.as_deref().is_none_or(|upper| prefix < upper)
        });
    }
}

fn owned((block, at): Place<'_>) -> (Arc<Block>, usize) {
    (block.clone(), at)
}

impl Layer for BlockCursor {
    fn move_to_key(&mut self, key: &[u8]) -> Result<()> {
        let prefix = prefix_bound(self.space, key).map(|prefix| prefix.max(self.lower.as_slice()));
        self.move_to(prefix.and_then(|prefix| self.blocks.first_from(prefix)).map(owned));
        Ok(())
    }

    fn move_before(&mut self, key: Option<&[u8]>) -> Result<()> {
        let ends = [key.and_then(|key| prefix_bound(self.space, key)), self.upper.as_deref()];
        self.move_to(self.blocks.last_below(ends.into_iter().flatten().min()).map(owned));
        Ok(())
    }

    fn advance(&mut self, forward: bool) -> Result<()> {
        let Some((block, at)) = self.place.take() else { return Ok(()) };
        let next = match forward {
            true if at + 1 < block.count() => Some((block, at + 1)),
            true => self.blocks.reaching(block.last_prefix()).nth(1).map(|next| (next.clone(), 0)),
            false if at > 0 => Some((block, at - 1)),
            false => self.blocks.last_below(Some(block.prefix(0))).map(owned),
        };
        self.move_to(next);
        Ok(())
    }

    fn current_key(&self) -> Option<&[u8]> {
        self.place.as_ref().map(|_| self.key.as_slice())
    }

    fn load_value(&mut self) -> bool {
        self.value.clear();
        for part in self.place.iter().flat_map(|(block, at)| block.value(self.space, *at)) {
            self.value.extend_from_slice(part);
        }
        true
    }

    fn loaded_value(&self) -> &[u8] {
        &self.value
    }
}
