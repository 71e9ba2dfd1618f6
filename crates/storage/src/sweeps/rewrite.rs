//! Translates a batch that concerns entries which may have moved to [`Space::Past`].
//!
//! | operation in [`Space::Mvcc`] | what the inner engine gets |
//! |---|---|
//! | deletion of a version | a deletion in each space that has it (SW4), since scans step over needless ones |
//! | deletion of a span | the same, also in [`Space::Past`] if that has an entry there |
//! | version at or below its horizon | first, the newer versions of its key that have moved (SW5) |

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Timestamp;

use super::horizons::Horizons;
use super::is_intent;
use crate::batch::{Op, WriteBatch};
use crate::engine::{Cursor, CursorOptions, Engine, Snapshot, Space};
use crate::error::Result;
use crate::keys::{INTENT_SUFFIX, Suffix, split_mvcc, user_key_prefix};
use crate::mvcc::bulk::advance;
use crate::planted::{self, Bug};

/// Whether the batch needs [`rewrite`]. Commits of the present, and the removal of their intents, do not.
pub(super) fn concerns_past(horizons: &Horizons, batch: &WriteBatch) -> bool {
    horizons.latest().is_some_and(|latest| batch.iter().any(|op| concerns(horizons, latest, op)))
}

fn concerns(horizons: &Horizons, latest: Timestamp, op: Op<'_>) -> bool {
    match op {
        Op::Put { space: Space::Mvcc, key, .. } => {
            commit_ts(key).is_some_and(|commit_ts| commit_ts <= latest && Some(commit_ts) <= horizons.at(key))
        }
        Op::Delete { space: Space::Mvcc, key } => !is_intent(key) && horizons.at(key).is_some(),
        Op::DeleteRange { space: Space::Mvcc, start, end } => horizons.is_past_needed(start, end, None),
        _ => false,
    }
}

/// The timestamp in the key of a version.
pub(super) fn commit_ts(key: &[u8]) -> Option<Timestamp> {
    match split_mvcc(key) {
        Ok((_, Suffix::Version(commit_ts))) => Some(commit_ts),
        _ => None,
    }
}

/// The batch for the inner engine. A deletion does not fail if the engine cannot be read: a damaged replica must go.
pub(super) fn rewrite(engine: &dyn Engine, horizons: &Horizons, batch: &WriteBatch) -> Result<WriteBatch> {
    let snapshot = engine.snapshot()?;
    let latest = horizons.latest().unwrap_or_default();
    let mut past = Probe::new(&snapshot, Space::Past, batch);
    let mut present = Probe::new(&snapshot, Space::Mvcc, batch);
    let mut out = WriteBatch::with_capacity(batch.byte_len());
    // The user keys to which the batch adds versions. The snapshot does not tell all about them.
    let mut written = BTreeSet::new();
    // The versions come back first, so that each deletion of the batch acts on them.
    for op in batch.iter() {
        if let Op::Put { space: Space::Mvcc, key, .. } = op {
            written.insert(user_key_prefix(key));
            if concerns(horizons, latest, op) && !planted::on(Bug::LateVersionLeavesGap) {
                bring_back(&*snapshot, key, &mut out)?;
            }
        }
    }
    for op in batch.iter() {
        let is_concerned = concerns(horizons, latest, op) && !planted::on(Bug::DeletionSkipsPast);
        match op {
            Op::Delete { key, .. } if is_concerned && past.may_have(key) => {
                out.delete(Space::Past, key);
                if !written.contains(user_key_prefix(key)) && !present.may_have(key) {
                    continue;
                }
            }
            Op::DeleteRange { start, end, .. } if is_concerned => {
                let past = snapshot.cursor(Space::Past, CursorOptions::within(start.to_vec(), end.to_vec()));
                if past.and_then(|mut past| past.seek_to_first()) != Ok(false) {
                    out.delete_range(Space::Past, start, end);
                }
            }
            _ => {}
        }
        out.push(op);
    }
    Ok(out)
}

/// Writes the versions that have moved, and are newer than the one with this key, to [`Space::Mvcc`] again.
fn bring_back(snapshot: &dyn Snapshot, key: &[u8], out: &mut WriteBatch) -> Result<()> {
    let mut past = snapshot.cursor(Space::Past, CursorOptions::point())?;
    let mut more = past.seek(&[user_key_prefix(key), &INTENT_SUFFIX].concat())?;
    while more && past.key() < key {
        if snapshot.get(Space::Mvcc, past.key())?.is_none() {
            out.put(Space::Mvcc, past.key(), past.value());
        }
        more = past.next()?;
    }
    Ok(())
}

/// Tells whether a space has the versions that a batch deletes. These mostly follow each other.
struct Probe {
    /// `None` after an error.
    cursor: Option<Box<dyn Cursor>>,
    /// The cursor is on the first entry at or above this key. Empty before its first move.
    target: Vec<u8>,
}

impl Probe {
    fn new(snapshot: &Arc<dyn Snapshot>, space: Space, batch: &WriteBatch) -> Probe {
        let deleted = || {
            batch.iter().filter_map(|op| match op {
                Op::Delete { space: Space::Mvcc, key } if !is_intent(key) => Some(key),
                _ => None,
            })
        };
        let cursor = deleted().min().zip(deleted().max()).and_then(|(first, last)| {
            let bounds = CursorOptions::within(first.to_vec(), [last, &[0]].concat());
            snapshot.cursor(space, CursorOptions { bypass_cache: true, ..bounds }).ok()
        });
        Probe { cursor, target: Vec::new() }
    }

    fn may_have(&mut self, key: &[u8]) -> bool {
        let Some(cursor) = &mut self.cursor else { return true };
        let found = match !self.target.is_empty() && self.target.as_slice() <= key {
            true => advance(&mut **cursor, key),
            false => cursor.seek(key).map(|is_valid| is_valid && cursor.key() == key),
        };
        key.clone_into(&mut self.target);
        found.inspect_err(|_| self.cursor = None).unwrap_or(true)
    }
}
