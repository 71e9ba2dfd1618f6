//! Garbage collection: versions that no read at or above a threshold can see.
//!
//! ```text
//!            threshold 6
//!                │
//!   @9 "x"  @7 ✕ │ @5 "y"  @4 "z"  @2 ✕       @9, @7: above, stay
//!                │  keep    gone    gone       @5: what a read at 6 sees, stays
//!                │ @5 ✕    @4 "z"              a tombstone that a read at 6 sees is removed too, but never
//!                │  gone    gone               before the versions that it hides
//! ```
//!
//! Before this, the caller has durably raised the range's threshold (T8), refuses writes at or below it, and has
//! respected protected timestamps.

use std::sync::Arc;

use base::{Key, Span, Timestamp};

use super::garbage::Garbage;
use super::version::decode_version;
use super::walk::Walk;
use crate::batch::WriteBatch;
use crate::engine::{CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::keys::{Suffix, mvcc_span};

/// A collection counts this many young versions of a key, and seeks past the rest (A1).
const COUNTED_MAX: usize = 32;

/// The progress of a collection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Collected {
    /// The number of versions that the batch removes.
    pub versions: u64,
    /// Where to continue, if a limit was reached before the end of the span.
    pub resume: Option<Key>,
    /// What only a later threshold removes.
    pub left: Garbage,
    /// Some key has more of that than was counted.
    pub is_count_cut: bool,
}

/// Adds the removal of garbage in `span` to `batch`, until the batch has about `bytes_max` bytes, or `keys_max` keys
/// were checked. A large value counts as several keys.
pub fn collect(
    batch: &mut WriteBatch,
    snapshot: &Arc<dyn Snapshot>,
    span: &Span,
    threshold: Timestamp,
    bytes_max: usize,
    keys_max: usize,
) -> Result<Collected> {
    let mut collected = Collected::default();
    if span.is_empty() {
        return Ok(collected);
    }
    let (lower, upper) = mvcc_span(span);
    let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(lower, upper) };
    let mut walk = Walk::new(snapshot.cursor(Space::Mvcc, options)?);
    let mut more = walk.cursor().seek_to_first()?;
    let mut keys = 0;
    while more {
        walk.enter()?;
        if batch.byte_len() >= bytes_max || keys + collected.left.versions as usize >= keys_max {
            collected.resume = Some(walk.key()?);
            break;
        }
        keys += walk.weight();
        let (versions, all) = match pass_young(&mut walk, threshold, &mut collected)? {
            true => collect_key(batch, &mut walk, bytes_max)?,
            false => (0, true),
        };
        collected.versions += versions;
        if !all {
            collected.resume = Some(walk.key()?);
            break;
        }
        more = walk.skip_key()?;
    }
    Ok(collected)
}

/// Moves from the first entry of a key to the version that a read at the threshold sees, and counts the garbage that is
/// too young. Returns whether there is such a version.
fn pass_young(walk: &mut Walk, threshold: Timestamp, collected: &mut Collected) -> Result<bool> {
    let mut hidden_at = None;
    for _ in 0..COUNTED_MAX {
        hidden_at = Some(match walk.suffix()? {
            Suffix::Intent => walk.intent_ref()?.0.prepare_ts,
            Suffix::Version(commit_ts) => {
                let is_young = commit_ts > threshold;
                let is_young_tombstone = is_young && decode_version(walk.value())?.1.is_none();
                if let Some(at) = is_young_tombstone.then_some(commit_ts).or(hidden_at) {
                    collected.left.join(Garbage::one(walk.entry_bytes(), at));
                }
                if !is_young {
                    return Ok(true);
                }
                commit_ts
            }
        });
        if !walk.next_in_key()? {
            return Ok(false);
        }
    }
    collected.is_count_cut = true;
    collected.left.join(Garbage::one(walk.entry_bytes(), threshold.next()));
    walk.skip_to(threshold)
}

/// Collects what the version at the cursor hides. Returns the number of versions, and whether that was all.
fn collect_key(batch: &mut WriteBatch, walk: &mut Walk, bytes_max: usize) -> Result<(u64, bool)> {
    let visible = walk.cursor().key().to_vec();
    let tombstone = decode_version(walk.value())?.1.is_none();
    let mut versions = 0;
    while walk.next_in_key()? {
        // The visible version stays until everything that it hides is removed, over several batches too.
        if batch.byte_len() >= bytes_max {
            return Ok((versions, false));
        }
        batch.delete(Space::Mvcc, walk.cursor().key());
        versions += 1;
    }
    if tombstone {
        batch.delete(Space::Mvcc, &visible);
        versions += 1;
    }
    Ok((versions, true))
}
