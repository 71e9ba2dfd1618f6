//! The heads of keys that lie close together, as those of a mass change do. A step to the next key costs far less than
//! a seek through all levels of the engine, and leaves the cache of heads to other work.

use base::{Key, Span};

use super::bulk::set_intent_key;
use super::reader::{Head, Reader, head_at};
use super::walk::Walk;
use crate::engine::{CursorOptions, Space};
use crate::error::Result;
use crate::keys::{mvcc_span, user_key_prefix};

/// The entries that the walk may pass for each key, on average. More would cost as much as a seek.
const STEPS_PER_KEY: usize = 8;
/// The entries that it may pass beyond these.
const SPARE_STEPS: usize = 64;
/// The values of intents that the result may hold.
const INTENT_BYTES_MAX: usize = 1 << 20;

impl Reader {
    /// [`Reader::head`] for the first of these keys: as long as they ascend within the span, and lie close together.
    pub fn dense_heads<'k>(&self, span: &Span, keys: impl Iterator<Item = &'k Key>) -> Result<Vec<Head>> {
        let (lower, upper) = mvcc_span(span);
        let mut walk = Walk::new(self.snapshot().cursor(Space::Mvcc, CursorOptions::within(lower, upper))?);
        walk.cursor().seek_to_first()?;
        let mut heads = Vec::new();
        let mut target = Vec::new();
        let mut previous: Option<&Key> = None;
        let mut steps = 0;
        let mut intent_bytes: usize = 0;
        for key in keys {
            if previous.replace(key) >= Some(key) || !span.contains(key.as_bytes()) {
                break;
            }
            set_intent_key(&mut target, key.as_bytes());
            let cursor = walk.cursor();
            while cursor.valid() && cursor.key() < target.as_slice() {
                steps += 1;
                if steps > SPARE_STEPS + STEPS_PER_KEY * heads.len() {
                    return Ok(heads);
                }
                cursor.next()?;
            }
            let in_key = cursor.valid() && user_key_prefix(cursor.key()) == user_key_prefix(&target);
            if in_key {
                walk.enter()?;
            }
            let head = head_at(&mut walk, in_key)?;
            intent_bytes +=
                head.intent.as_ref().and_then(|intent| intent.value.as_ref()).map_or(0, |value| value.len());
            heads.push(head);
            if intent_bytes > INTENT_BYTES_MAX {
                break;
            }
        }
        Ok(heads)
    }
}

#[cfg(test)]
mod tests {
    use base::{NodeId, ProcessId, Timestamp, TxnId};
    use proto::{Intent, TxnRef};

    use super::*;
    use crate::mvcc::write::{put_intent, put_version};
    use crate::{Engine, MemEngine, WriteBatch};

    #[test]
    fn a_walk_finds_what_seeks_find_and_ends_at_a_wide_gap() {
        let keys: Vec<Key> = (0..200_u8).map(|n| Key::from(vec![n])).collect();
        let at = Timestamp::new(9, 0);
        let txn = TxnRef { id: TxnId(2), age: at, coordinator: NodeId(1), process: ProcessId(1) };
        let intent =
            Intent { txn, number: 1, prepare_ts: at, anchor: keys[1].clone(), birth: at, value: None };
        let mut batch = WriteBatch::new();
        for (n, key) in (0_u64..).zip(&keys) {
            for wall in 1..=n % 4 {
                put_version(&mut batch, key.as_bytes(), Timestamp::new(wall, 0), TxnId(1), None);
            }
            if n.is_multiple_of(3) {
                put_intent(&mut batch, key.as_bytes(), &intent);
            }
        }
        let engine = MemEngine::new();
        engine.write(&batch).unwrap();
        let mut reader = Reader::new(engine.snapshot().unwrap());
        for (stride, count) in [(1, 200), (2, 100), (99, 1)] {
            let chosen = keys.iter().step_by(stride);
            let expected: Vec<Head> =
                chosen.clone().take(count).map(|key| reader.head(key.as_bytes()).unwrap()).collect();
            assert_eq!(reader.dense_heads(&Span::all(), chosen).unwrap(), expected);
        }
    }
}
