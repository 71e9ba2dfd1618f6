//! The short form of a write batch with many intents, for the Raft log (format 2, cluster version 7).
//!
//! ```text
//!   format, flag, op…      op   = kind and space (1 byte), key, then except for deletions the value or the end
//!                          each = bytes from the start of the last one, bytes from its end, length, the middle
//! ```
//!
//! "The last one" is that of the last op with the same kind and space. So the fields that the intents of a prepare share
//! are logged once. With the flag, versions lack their values, and a replica takes these from the intents that they replace.
//! Deletions and empty values have nothing to leave out, so the resolution of a mass DELETE makes no replica read intents.

use proto::wire::IntentDecoder;

use super::bulk::advance;
use super::version::{HEADER_LEN, header};
use crate::batch::{DELETE, DELETE_RANGE, Op, PUT, WriteBatch, put_varint, take_slice, take_varint};
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::{Error, Result};
use crate::keys::{INTENT_SUFFIX, SUFFIX_LEN, user_key_prefix};

const FORMAT: u8 = 2;
/// The kind of a version whose value is that of its intent.
const RESOLVED: u8 = 3;
/// Enough for the fields of an intent. Rows are not compared any further.
const SHARED_START_MAX: usize = 192;

/// The last key and value of each kind of op, in each space.
type LastOps<T> = [[(T, T); 3]; 4];

/// Whether these are the bytes of a packed batch.
pub fn is_packed(bytes: &[u8]) -> bool {
    bytes.first() == Some(&FORMAT)
}

/// Whether [`unpack`] reads intents for them.
pub fn needs_intents(bytes: &[u8]) -> bool {
    bytes.starts_with(&[FORMAT, 1])
}

/// Encodes a batch. `resolves`: all that it puts into [`Space::Mvcc`] are the versions of intents that are applied already.
pub fn pack(batch: &WriteBatch, resolves: bool) -> Vec<u8> {
    let mut out = vec![FORMAT, 0];
    let mut last: LastOps<&[u8]> = Default::default();
    for op in batch.iter() {
        let (kind, space, key, value) = match op {
            Op::Put { space: Space::Mvcc, key, value } if resolves && value.len() > HEADER_LEN => {
                out[1] = 1;
                (RESOLVED, Space::Mvcc, key, Some(&value[..HEADER_LEN]))
            }
            Op::Put { space, key, value } => (PUT, space, key, Some(value)),
            Op::Delete { space, key } => (DELETE, space, key, None),
            Op::DeleteRange { space, start, end } => (DELETE_RANGE, space, start, Some(end)),
        };
        out.push((kind << 4) | space as u8);
        let (last_key, last_value) = &mut last[usize::from(kind)][space as usize];
        put_difference(&mut out, std::mem::replace(last_key, key), key);
        if let Some(value) = value {
            put_difference(&mut out, std::mem::replace(last_value, value), value);
        }
    }
    out
}

/// The inverse of [`pack`]. `None` if the snapshot lacks an intent that the batch resolves.
pub fn unpack(bytes: &[u8], snapshot: &dyn Snapshot) -> Result<Option<WriteBatch>> {
    let malformed = || Error::Corrupt("a packed write batch is malformed".into());
    let [FORMAT, 0 | 1, ops @ ..] = bytes else { return Err(malformed()) };
    let mut input = ops;
    let mut intents = None;
    if needs_intents(bytes) {
        let cursor = snapshot.cursor(Space::Mvcc, CursorOptions::default())?;
        intents = Some(Intents { cursor, decoder: IntentDecoder::default(), key: Vec::new() });
    }
    let mut batch = WriteBatch::with_capacity(2 * bytes.len());
    let mut last: LastOps<Vec<u8>> = Default::default();
    while let Some((&tag, rest)) = input.split_first() {
        input = rest;
        let kind = tag >> 4;
        let space = Space::from_u8(tag & 0x0f).filter(|space| *space != Space::Past).ok_or_else(malformed)?;
        let (key, value) = &mut last.get_mut(usize::from(kind)).ok_or_else(malformed)?[space as usize];
        take_difference(&mut input, key).ok_or_else(malformed)?;
        if kind != DELETE {
            take_difference(&mut input, value).ok_or_else(malformed)?;
        }
        match kind {
            PUT => batch.put(space, key, value),
            DELETE => batch.delete(space, key),
            DELETE_RANGE => batch.delete_range(space, key, value),
            _ => {
                let Some(row) = intents.as_mut().ok_or_else(malformed)?.value_for(key, value)? else {
                    return Ok(None);
                };
                batch.put_parts(space, key, &[value.as_slice(), row]);
            }
        }
    }
    Ok(Some(batch))
}

/// Reads intents, best in ascending order.
struct Intents {
    cursor: Box<dyn Cursor>,
    decoder: IntentDecoder,
    /// That of the last one.
    key: Vec<u8>,
}

impl Intents {
    /// The value of the intent that becomes this version. `None` if the key has none of the same transaction and kind.
    fn value_for(&mut self, version_key: &[u8], version_header: &[u8]) -> Result<Option<&[u8]>> {
        let follows = !self.key.is_empty() && self.key.as_slice() < version_key;
        self.key.clear();
        self.key.extend_from_slice(user_key_prefix(version_key));
        self.key.extend_from_slice(&INTENT_SUFFIX);
        if !follows {
            self.cursor.seek(&self.key)?;
        }
        if !advance(&mut *self.cursor, &self.key)? {
            return Ok(None);
        }
        let (intent, value) = self.decoder.decode(self.cursor.value())?;
        let fits = header(intent.txn.id, value.is_none()).as_slice() == version_header;
        Ok(fits.then_some(value.unwrap_or_default()))
    }
}

fn put_difference(out: &mut Vec<u8>, last: &[u8], next: &[u8]) {
    let start = last.iter().zip(next).take(SHARED_START_MAX).take_while(|(a, b)| a == b).count();
    // The end of a user key, and the timestamp.
    let ends = last[start..].iter().rev().zip(next[start..].iter().rev()).take(2 + SUFFIX_LEN);
    let end = ends.take_while(|(a, b)| a == b).count();
    let middle = &next[start..next.len() - end];
    for number in [start, end, middle.len()] {
        put_varint(out, number);
    }
    out.extend_from_slice(middle);
}

/// Turns the last key or value into the next one.
fn take_difference(input: &mut &[u8], last: &mut Vec<u8>) -> Option<()> {
    let start = take_varint(input)?;
    let end = take_varint(input)?;
    let middle = take_slice(input)?;
    let old_end = last.len().checked_sub(end).filter(|at| *at >= start)?..last.len();
    let new_end = start + middle.len();
    last.resize(old_end.end.max(new_end + end), 0);
    last.copy_within(old_end, new_end);
    last.truncate(new_end + end);
    last[start..new_end].copy_from_slice(middle);
    Some(())
}

#[cfg(test)]
mod tests {
    use base::{Key, NodeId, ProcessId, Timestamp, TxnId};
    use proto::{Decision, Intent, TxnRef};

    use super::*;
    use crate::mvcc::bulk::{put_intents, resolve_intents};
    use crate::{Engine as _, MemEngine};

    const ROWS: usize = 1_000;

    #[test]
    fn a_row_of_100_bytes_takes_less_than_140_in_the_log() {
        let at = Timestamp::new(1 << 60, 0);
        let keys: Vec<Key> = (0..ROWS).map(|row| Key::from(format!("table/{row:08}").into_bytes())).collect();
        let rows: Vec<Vec<u8>> = (0..ROWS).map(|row| vec![row as u8; 99 + row % 3]).collect();
        let txn = TxnRef { id: TxnId(7), age: at, coordinator: NodeId(1), process: ProcessId(1) };
        let like = Intent { txn, number: 1, prepare_ts: at, anchor: keys[0].clone(), birth: at, value: None };
        let mut prepare = WriteBatch::new();
        let writes = (0..ROWS).map(|row| (keys[row].as_bytes(), (row != 5).then_some(rows[row].as_slice())));
        put_intents(&mut prepare, &like, writes);
        let engine = MemEngine::new();
        let empty = engine.snapshot().unwrap();
        engine.write(&prepare).unwrap();
        let prepared = engine.snapshot().unwrap();
        let mut resolution = WriteBatch::new();
        resolve_intents(&mut resolution, &*prepared, &keys, Decision::Committed(at), usize::MAX, |_| true)
            .unwrap();

        let (first, second) = (pack(&prepare, false), pack(&resolution, true));
        assert!(first.len() + second.len() < 140 * ROWS, "{} and {}", first.len(), second.len());
        assert_eq!(unpack(&first, &*empty).unwrap(), Some(prepare));
        assert_eq!(unpack(&second, &*prepared).unwrap(), Some(resolution));
        assert_eq!(unpack(&second, &*empty).unwrap(), None);
    }

    #[test]
    fn a_mass_delete_is_resolved_without_reading_intents_and_with_one_deletion_of_marks() {
        let at = Timestamp::new(1 << 60, 0);
        let keys: Vec<Key> = (0..ROWS).map(|row| Key::from(format!("table/{row:08}").into_bytes())).collect();
        let txn = TxnRef { id: TxnId(7), age: at, coordinator: NodeId(1), process: ProcessId(1) };
        let like = Intent { txn, number: 1, prepare_ts: at, anchor: keys[0].clone(), birth: at, value: None };
        let (engine, mut batch) = (MemEngine::new(), WriteBatch::new());
        for key in &keys {
            crate::mvcc::write::put_version(
                &mut batch,
                key.as_bytes(),
                Timestamp::new(1, 0),
                TxnId(1),
                Some(b"row"),
            );
        }
        put_intents(&mut batch, &like, keys.iter().map(|key| (key.as_bytes(), None)));
        engine.write(&batch).unwrap();
        let (prepared, mut resolution) = (engine.snapshot().unwrap(), WriteBatch::new());
        resolve_intents(&mut resolution, &*prepared, &keys, Decision::Committed(at), usize::MAX, |_| true)
            .unwrap();
        assert_eq!(resolution.len(), 2 * ROWS + 2);
        let packed = pack(&resolution, true);
        assert!(!needs_intents(&packed));
        assert_eq!(unpack(&packed, &*prepared).unwrap(), Some(resolution));
    }

    #[test]
    fn the_format_keeps_its_bytes_and_damage_is_refused() {
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, b"a1z", b"v");
        batch.put(Space::Local, b"a22z", b"v");
        batch.delete(Space::Mvcc, b"k");
        let bytes = b"\x02\0\x01\0\0\x03a1z\0\0\x01v\x01\x01\x01\x0222\x01\0\0\x10\0\0\x01k";
        assert_eq!(pack(&batch, false), bytes);
        let snapshot = MemEngine::new().snapshot().unwrap();
        assert_eq!(unpack(bytes, &*snapshot).unwrap(), Some(batch));
        let damaged: [&[u8]; 4] = [&bytes[..7], &[2, 2], &[2, 0, 0x10, 1, 0, 0], &[2, 0, 0x40, 0, 0, 0]];
        assert!(damaged.iter().all(|bytes| unpack(bytes, &*snapshot).is_err()));
    }
}
