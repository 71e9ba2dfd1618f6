//! Writes and resolves many intents at once. The results are those of [`super::write`] for each key.
//!
//! A load of new rows leaves long runs of intents with no other entry between them. Such a run is removed by one range
//! deletion. That saves two writes for each row, and later scans need not step over a deletion marker for each row.
//! The intents of changed rows lie between older versions. But their marks form such runs too.

use base::{Key, Span};
use proto::wire::{IntentDecoder, IntentEncoder};
use proto::{Decision, Intent};

use super::version::header;
use super::write::remove_intent;
use crate::batch::WriteBatch;
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::keys::{
    INTENT_SUFFIX, intent_key, intent_mark_key, intent_marks_span, mvcc_span, put_intent_mark_key,
    put_user_key, user_key_prefix, version_suffix,
};

/// The default of the threshold `storage.range_deletion_keys`.
pub const RUN_MIN: usize = 512;
/// A seek costs about as much as this many steps.
const STEPS_BEFORE_SEEK: usize = 6;

base::threshold! {
    /// Fewer consecutive intents are removed key by key, because each range deletion slows reads a little until it is
    /// compacted.
    RANGE_DELETION_KEYS: usize = RUN_MIN, Count "storage.range_deletion_keys", drawn 8..=64;
}

/// Writes an intent like `like` on each key, with the value beside the key.
pub fn put_intents<'a>(
    batch: &mut WriteBatch,
    like: &Intent,
    writes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) {
    let (mut encoder, owner) = (IntentEncoder::new(like), like.txn.id.to_bytes());
    let mut entry = Vec::with_capacity(64);
    for (key, value) in writes {
        set_intent_key(&mut entry, key);
        batch.put_parts(Space::Mvcc, &entry, &encoder.encode(value));
        entry.clear();
        put_intent_mark_key(&mut entry, key);
        batch.put(Space::Local, &entry, &owner);
    }
}

/// Resolves the intents on these ascending keys for which `chosen` returns true. The intent that it gets has no value.
/// Returns their number. If it has stopped before the last key, the batch has at least `bytes_max` bytes.
///
/// No entry between the first and the last key may be written between `snapshot` and `batch`.
pub fn resolve_intents(
    batch: &mut WriteBatch,
    snapshot: &dyn Snapshot,
    keys: &[Key],
    decision: Decision,
    bytes_max: usize,
    mut chosen: impl FnMut(&Intent) -> bool,
) -> Result<u64> {
    let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return Ok(0) };
    let (lower, upper) = mvcc_span(&Span::new(first.clone(), last.next()));
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(lower, upper))?;
    cursor.seek_to_first()?;
    let (mut decoder, mut entry) = (IntentDecoder::default(), Vec::with_capacity(64));
    // The keys whose intents are the last entries before the cursor, and the versions that these become.
    let (mut run, mut versions) = (0..0, WriteBatch::new());
    // The keys of shorter runs, which still have their marks.
    let mut marked = Vec::new();
    let mut count = 0;
    for (at, key) in keys.iter().enumerate() {
        if batch.byte_len().max(versions.byte_len()) >= bytes_max {
            break;
        }
        set_intent_key(&mut entry, key.as_bytes());
        let follows = run.end == at && cursor.valid() && cursor.key() == entry;
        if !follows {
            end_run(batch, &keys[run], &mut versions, &mut marked);
            run = at..at;
            if !advance(&mut *cursor, &entry)? {
                continue;
            }
        }
        let (intent, value) = decoder.decode(cursor.value())?;
        if !chosen(intent) {
            continue;
        }
        // An intent above the commit timestamp is a late copy of a prepare (T9).
        if let Decision::Committed(commit_ts) = decision
            && intent.prepare_ts <= commit_ts
        {
            super::write::check_commit_ts(commit_ts);
            entry.truncate(user_key_prefix(&entry).len());
            entry.extend_from_slice(&version_suffix(commit_ts));
            let header = header(intent.txn.id, value.is_none());
            versions.put_parts(Space::Mvcc, &entry, &[&header, value.unwrap_or_default()]);
        }
        run.end = at + 1;
        count += 1;
        cursor.next()?;
    }
    end_run(batch, &keys[run], &mut versions, &mut marked);
    remove_marks(batch, snapshot, &marked)?;
    Ok(count)
}

pub(super) fn set_intent_key(entry: &mut Vec<u8>, key: &[u8]) {
    entry.clear();
    put_user_key(entry, key);
    entry.extend_from_slice(&INTENT_SUFFIX);
}

/// Moves forward to the first entry at or above `target`. Returns whether that is `target`.
pub(crate) fn advance(cursor: &mut dyn Cursor, target: &[u8]) -> Result<bool> {
    for _ in 0..STEPS_BEFORE_SEEK {
        if !cursor.valid() || cursor.key() >= target {
            return Ok(cursor.valid() && cursor.key() == target);
        }
        cursor.next()?;
    }
    Ok(cursor.seek(target)? && cursor.key() == target)
}

/// Removes the intents of a run, and then writes its versions, which a later range deletion would remove too.
/// A short run keeps its marks, and its keys are added to `marked`.
fn end_run<'k>(batch: &mut WriteBatch, run: &'k [Key], versions: &mut WriteBatch, marked: &mut Vec<&'k Key>) {
    match run {
        [first, .., last] if run.len() >= RANGE_DELETION_KEYS.get() => {
            // The deletion ends before the last key, which may have older versions. RocksDB seeks to the end of a
            // deletion, and its filters would hide those versions if that end had another user key prefix.
            let (first, last) = (first.as_bytes(), last.as_bytes());
            batch.delete_range(Space::Mvcc, &intent_key(first), &intent_key(last));
            batch.delete_range(Space::Local, &intent_mark_key(first), &intent_mark_key(last));
            remove_intent(batch, last);
        }
        _ => {
            run.iter().for_each(|key| batch.delete(Space::Mvcc, &intent_key(key.as_bytes())));
            marked.extend(run);
        }
    }
    batch.append(versions);
    versions.clear();
}

/// Removes the marks of these ascending keys, and keeps those between them.
fn remove_marks(batch: &mut WriteBatch, snapshot: &dyn Snapshot, keys: &[&Key]) -> Result<()> {
    let mut start = 0;
    if let [first, .., last] = keys
        && keys.len() >= RANGE_DELETION_KEYS.get()
    {
        let (lower, upper) = intent_marks_span(&Span::new((*first).clone(), last.next()));
        let mut cursor = snapshot.cursor(Space::Local, CursorOptions::within(lower, upper))?;
        cursor.seek_to_first()?;
        let mut mark = Vec::with_capacity(64);
        for (at, key) in keys.iter().enumerate() {
            mark.clear();
            put_intent_mark_key(&mut mark, key.as_bytes());
            if !(cursor.valid() && cursor.key() == mark) {
                remove_adjacent_marks(batch, &keys[start..at]);
                start = at;
                if !advance(&mut *cursor, &mark)? {
                    continue;
                }
            }
            cursor.next()?;
        }
    }
    remove_adjacent_marks(batch, &keys[start..]);
    Ok(())
}

/// Removes the marks of keys between which no other key has one, or of too few keys for a range deletion.
fn remove_adjacent_marks(batch: &mut WriteBatch, keys: &[&Key]) {
    let mut single = keys;
    if let [first, .., last] = keys
        && keys.len() >= RANGE_DELETION_KEYS.get()
    {
        batch.delete_range(
            Space::Local,
            &intent_mark_key(first.as_bytes()),
            &intent_mark_key(last.as_bytes()),
        );
        single = std::slice::from_ref(last);
    }
    single.iter().for_each(|key| batch.delete(Space::Local, &intent_mark_key(key.as_bytes())));
}
