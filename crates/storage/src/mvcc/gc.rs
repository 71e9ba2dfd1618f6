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

/// The progress of a collection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Collected {
    /// The number of versions that the batch removes.
    pub versions: u64,
    /// Where to continue, if a limit was reached before the end of the span.
    pub resume: Option<Key>,
    /// If that was within a key: its versions above this timestamp have been counted.
    pub counted_above: Option<Timestamp>,
    /// What only a later threshold removes.
    pub left: Garbage,
}

/// Where a walk over the young versions of a key has ended.
enum Reached {
    /// The version that a read at the threshold sees.
    Visible,
    /// The end of the key.
    End,
    /// A young version that is not counted yet, because the budget is used up (A1).
    Uncounted(Timestamp),
}

/// Adds the removal of garbage in `span` to `batch`, until the batch has about `bytes_max` bytes, or `entries_max`
/// entries were checked. A large value counts as several. `counted_above` is that of the collection which this continues.
pub fn collect(
    batch: &mut WriteBatch,
    snapshot: &Arc<dyn Snapshot>,
    span: &Span,
    mut counted_above: Option<Timestamp>,
    threshold: Timestamp,
    bytes_max: usize,
    entries_max: usize,
) -> Result<Collected> {
    let mut collected = Collected::default();
    if span.is_empty() {
        return Ok(collected);
    }
    let (lower, upper) = mvcc_span(span);
    let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(lower, upper) };
    let mut walk = Walk::new(snapshot.cursor(Space::Mvcc, options)?);
    let mut more = walk.cursor().seek_to_first()?;
    let mut budget = entries_max;
    while more {
        walk.enter()?;
        if batch.byte_len() >= bytes_max || budget == 0 {
            (collected.resume, collected.counted_above) = (Some(walk.key()?), counted_above);
            break;
        }
        let from = match counted_above.take() {
            Some(from) if walk.key()? == span.start => Some(from),
            _ => None,
        };
        collected.counted_above =
            match pass_young(&mut walk, from, threshold, &mut budget, &mut collected.left)? {
                Reached::Visible => {
                    let (versions, all) = collect_key(batch, &mut walk, bytes_max)?;
                    collected.versions += versions;
                    (!all).then_some(threshold)
                }
                Reached::End => None,
                Reached::Uncounted(commit_ts) => Some(commit_ts),
            };
        if collected.counted_above.is_some() {
            collected.resume = Some(walk.key()?);
            break;
        }
        more = walk.skip_key()?;
    }
    Ok(collected)
}

/// Moves from the first entry of a key, or `from` this timestamp, to the version that a read at the threshold sees. It
/// counts the garbage that is too young.
fn pass_young(
    walk: &mut Walk,
    from: Option<Timestamp>,
    threshold: Timestamp,
    budget: &mut usize,
    left: &mut Garbage,
) -> Result<Reached> {
    let mut hidden_at = from.filter(|from| *from > threshold);
    let mut more = from.map_or(Ok(true), |from| walk.skip_to(from))?;
    while more {
        hidden_at = Some(match walk.suffix()? {
            Suffix::Intent => walk.intent_ref()?.0.prepare_ts,
            Suffix::Version(commit_ts) if commit_ts <= threshold => {
                if let Some(at) = hidden_at {
                    left.join(Garbage::one(walk.entry_bytes(), at));
                }
                *budget = budget.saturating_sub(walk.weight());
                return Ok(Reached::Visible);
            }
            Suffix::Version(commit_ts) if *budget == 0 => return Ok(Reached::Uncounted(commit_ts)),
            Suffix::Version(commit_ts) => {
                let is_tombstone = decode_version(walk.value())?.1.is_none();
                if let Some(at) = is_tombstone.then_some(commit_ts).or(hidden_at) {
                    left.join(Garbage::one(walk.entry_bytes(), at));
                }
                commit_ts
            }
        });
        *budget = budget.saturating_sub(walk.weight());
        more = walk.next_in_key()?;
    }
    Ok(Reached::End)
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
