//! [`Walk`]: a cursor that moves by user keys.

use base::metrics::Counter;
use base::{Key, Span, Timestamp};
use proto::Intent;
use proto::wire::{Durable as _, IntentDecoder};

use super::version::version_value;
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::keys::{
    INTENT_SUFFIX, SUFFIX_LEN, Suffix, decode_mvcc_prefix, mvcc_span, split_mvcc, suffix_rank, version_suffix,
};

/// A seek costs about as much as this many steps.
const STEPS_BEFORE_SEEK: usize = 6;

/// How many keys a key with this stored value counts for, when work is limited: one more for each KiB.
#[inline(always)]
fn weight(stored: &[u8]) -> usize {
    1 + stored.len() / 1024
}

/// The last eight bytes of an encoded user key, or 0 if it is shorter.
#[inline(always)]
fn last_word(prefix: &[u8]) -> u64 {
    match prefix.last_chunk::<8>() {
        Some(word) => u64::from_ne_bytes(*word),
        None => 0,
    }
}

/// A cursor over all entries of the keys in the span.
pub(super) fn span_cursor(snapshot: &dyn Snapshot, span: &Span) -> Result<Box<dyn Cursor>> {
    let (lower, upper) = mvcc_span(span);
    snapshot.cursor(Space::Mvcc, CursorOptions::within(lower, upper))
}

/// A cursor over the span for reads at or above `read_ts`. It may leave out the entries that these do not see.
pub(super) fn scan_cursor(
    snapshot: &dyn Snapshot,
    span: &Span,
    read_ts: Timestamp,
) -> Result<Box<dyn Cursor>> {
    let (lower, upper) = mvcc_span(span);
    snapshot
        .cursor(Space::Mvcc, CursorOptions { since: Some(read_ts), ..CursorOptions::within(lower, upper) })
}

/// Counts the deleted keys that a scan meets in a row.
#[derive(Default)]
pub(super) struct DeadRun {
    current: u64,
    pub longest: u64,
}

impl DeadRun {
    #[inline]
    pub fn note(&mut self, is_deleted: bool) {
        if is_deleted {
            self.current += 1;
            self.longest = self.longest.max(self.current);
        } else {
            self.current = 0;
        }
    }
}

/// A cursor in the Mvcc space, and its current user key.
pub(super) struct Walk {
    cursor: Box<dyn Cursor>,
    /// The encoded user key.
    prefix: Vec<u8>,
    /// A buffer for seeks.
    target: Vec<u8>,
    intents: IntentDecoder,
    pub dead_run: DeadRun,
    /// The hidden versions and the tombstones that a scan has stepped on.
    pub dead_entries: u64,
    /// The number of user keys that it has entered.
    keys: u64,
    /// Gets that number at the end.
    counter: Option<Counter>,
}

impl Drop for Walk {
    fn drop(&mut self) {
        if let Some(counter) = &self.counter {
            counter.add(self.keys);
        }
    }
}

impl Walk {
    pub fn new(cursor: Box<dyn Cursor>) -> Walk {
        let (prefix, target) = (Vec::with_capacity(64), Vec::with_capacity(80));
        let (intents, dead_run) = Default::default();
        Walk { cursor, prefix, target, intents, dead_run, dead_entries: 0, keys: 0, counter: None }
    }

    /// Adds the keys that it enters to the counter.
    pub fn counted(mut self, counter: &Counter) -> Walk {
        self.counter = Some(counter.clone());
        self
    }

    pub fn cursor(&mut self) -> &mut dyn Cursor {
        &mut *self.cursor
    }

    /// The stored value at the cursor.
    pub fn value(&self) -> &[u8] {
        self.cursor.value()
    }

    /// The size of the key and the value at the cursor.
    pub fn entry_bytes(&self) -> u64 {
        (self.cursor.key().len() + self.value().len()) as u64
    }

    /// The [`weight`] of the entry at the cursor.
    pub fn weight(&self) -> usize {
        weight(self.value())
    }

    /// Moves to the first entry of this user key, if it has any.
    pub fn seek_key(&mut self, key: &[u8]) -> Result<bool> {
        self.prefix.clear();
        crate::keys::put_user_key(&mut self.prefix, key);
        self.seek_in_key(INTENT_SUFFIX)
    }

    /// Moves to the first entry of the current user key at or after this suffix.
    pub fn seek_in_key(&mut self, suffix: [u8; SUFFIX_LEN]) -> Result<bool> {
        self.target.clear();
        self.target.extend_from_slice(&self.prefix);
        self.target.extend_from_slice(&suffix);
        Ok(self.cursor.seek(&self.target)? && self.in_key())
    }

    /// Moves to the last entry before the current user key.
    pub fn seek_before_key(&mut self) -> Result<bool> {
        self.target.clear();
        self.target.extend_from_slice(&self.prefix);
        self.cursor.seek_before(&self.target)
    }

    /// Makes the user key at the cursor the current one.
    pub fn enter(&mut self) -> Result<()> {
        let (prefix, _) = split_mvcc(self.cursor.key())?;
        self.prefix.clear();
        self.prefix.extend_from_slice(prefix);
        self.keys += 1;
        Ok(())
    }

    /// Whether the cursor is on an entry of the current user key.
    #[inline]
    pub fn in_key(&self) -> bool {
        self.cursor.valid() && {
            let key = self.cursor.key();
            key.len() == self.prefix.len() + SUFFIX_LEN && key.starts_with(&self.prefix)
        }
    }

    /// The kind of the entry at the cursor.
    pub fn suffix(&self) -> Result<Suffix> {
        Ok(split_mvcc(self.cursor.key())?.1)
    }

    /// Moves one entry forward. Returns whether that is still in the current user key.
    #[inline]
    pub fn next_in_key(&mut self) -> Result<bool> {
        Ok(self.cursor.next()? && self.in_key())
    }

    /// Moves forward to the first version at or below `ts`. Returns whether there is one.
    pub fn skip_to(&mut self, ts: Timestamp) -> Result<bool> {
        for _ in 0..STEPS_BEFORE_SEEK {
            match self.suffix()? {
                Suffix::Version(at) if at <= ts => return Ok(true),
                _ => {}
            }
            if !self.next_in_key()? {
                return Ok(false);
            }
        }
        self.seek_in_key(version_suffix(ts))
    }

    /// Moves forward to the first entry of the next user key. Returns whether there is one.
    pub fn skip_key(&mut self) -> Result<bool> {
        if !self.in_key() {
            return Ok(self.cursor.valid());
        }
        for _ in 0..STEPS_BEFORE_SEEK {
            if !self.next_in_key()? {
                return Ok(self.cursor.valid());
            }
            self.dead_entries += 1;
        }
        // This target is longer than any key with the prefix, and no other user key has the same prefix.
        self.target.clear();
        self.target.extend_from_slice(&self.prefix);
        self.target.extend_from_slice(&[0xff; SUFFIX_LEN + 1]);
        self.cursor.seek(&self.target)
    }

    /// From an entry of the current user key, moves over the following keys whose first entry is a version at or below
    /// `ts`. Calls `each` with the encoded user key and the value of those that are not deleted.
    ///
    /// Returns false when `each` does, and when the keys have used up `budget`. Returns true at the first entry that
    /// needs more care, and at the end. Then [`Walk::skip_key`] moves to the next key that was not handled.
    #[inline]
    pub fn visit_newest(
        &mut self,
        ts: Timestamp,
        budget: &mut usize,
        mut each: impl FnMut(&[u8], &[u8]) -> Result<bool>,
    ) -> Result<bool> {
        // At least 1, which excludes intents.
        let newest = suffix_rank(&version_suffix(ts)).max(1);
        let mut older = 0;
        while let Some((entry, stored)) = self.cursor.next_entry()? {
            let Some((prefix, suffix)) = entry.split_last_chunk::<SUFFIX_LEN>() else { break };
            let has_same_len = prefix.len() == self.prefix.len();
            // Neighbours mostly differ at their ends, and that comparison needs no call.
            if has_same_len && last_word(prefix) == last_word(&self.prefix) && prefix == self.prefix {
                older += 1;
                self.dead_entries += 1;
                if older < STEPS_BEFORE_SEEK {
                    continue;
                }
                break;
            }
            if suffix_rank(suffix) < newest {
                break;
            }
            older = 0;
            // Neighbours mostly have the same length.
            if !has_same_len {
                self.prefix.resize(prefix.len(), 0);
            }
            self.prefix.copy_from_slice(prefix);
            let value = version_value(stored)?;
            self.keys += 1;
            self.dead_run.note(value.is_none());
            self.dead_entries += u64::from(value.is_none());
            if let Some(value) = value
                && !each(prefix, value)?
            {
                return Ok(false);
            }
            *budget = budget.saturating_sub(weight(stored));
            if *budget == 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The current user key, encoded.
    pub fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// Appends the current user key to `out`.
    pub fn decode_key(&self, out: &mut Vec<u8>) -> Result<()> {
        Ok(decode_mvcc_prefix(&self.prefix, out)?)
    }

    /// The current user key.
    pub fn key(&self) -> Result<Key> {
        let mut out = Vec::new();
        self.decode_key(&mut out)?;
        Ok(Key::from(out))
    }

    /// The intent at the cursor.
    pub fn intent(&self) -> Result<Intent> {
        Ok(Intent::decode(self.cursor.value())?)
    }

    /// The intent at the cursor without its value, and the value. Faster over the intents of a bulk write.
    pub fn intent_ref(&mut self) -> Result<(&Intent, Option<&[u8]>)> {
        Ok(self.intents.decode(self.cursor.value())?)
    }
}
