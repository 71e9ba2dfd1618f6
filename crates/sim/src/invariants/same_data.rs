//! Replicas of a range that have applied the same log entries contain the same bytes.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, TxnId};
use bytes::Bytes;
use proto::RangeDescriptor;
use storage::keys::{self, RangeState};
use storage::mvcc::decode_version;
use storage::sorted::Sorted;
use storage::{CursorOptions, Op, Snapshot, Space};

use super::Disks;

thread_local! {
    /// The writers of all blocks that any disk has ingested.
    static BLOCKS: RefCell<BTreeSet<TxnId>> = const { RefCell::new(BTreeSet::new()) };
}

/// Compares the replicas of each range, without the blocks of loads. A disk has these before its applied index says
/// so, and after a crash until the log is replayed (IN4).
///
/// # Errors
/// The first difference.
pub fn same_data(disks: &Disks<'_>) -> Result<(), String> {
    BLOCKS.with_borrow(|blocks| compare(disks, blocks))
}

/// Compares all data. That must succeed once all nodes run and the loads have ended.
///
/// # Errors
/// The first difference.
pub fn same_data_with_blocks(disks: &Disks<'_>) -> Result<(), String> {
    compare(disks, &BTreeSet::new())
}

/// A disk ingests the block of a load.
pub fn note_block(sorted: &Sorted) {
    if let Sorted::Batch(batch) = sorted
        && let Some(Op::Put { value, .. }) = batch.iter().next()
        && let Ok((writer, _)) = decode_version(value)
    {
        BLOCKS.with_borrow_mut(|blocks| blocks.insert(writer));
    }
}

fn compare(disks: &Disks<'_>, ignored: &BTreeSet<TxnId>) -> Result<(), String> {
    let mut seen: BTreeMap<(GroupId, Bytes), (&str, Vec<(Bytes, Bytes)>)> = BTreeMap::new();
    for (node, data) in disks {
        let failed = |error: &dyn std::fmt::Display| format!("{node}: {error}");
        // A broken disk is checked later, when it works again.
        let Ok(snapshot) = crate::disk::snapshot_with_blocks(data) else { continue };
        for range in replica::descriptors(*data).map_err(|e| failed(&e))? {
            let applied = keys::range_state_key(range.id, RangeState::Applied);
            let Some(applied) = snapshot.get(Space::Local, &applied).map_err(|e| failed(&e))? else {
                continue;
            };
            // An interrupted snapshot is checked after the next start has finished it.
            let mark = keys::range_state_key(range.id, RangeState::Replication);
            if snapshot.get(Space::Local, &mark).map_err(|e| failed(&e))?.is_some() {
                continue;
            }
            let mut here = contents(&*snapshot, &range).map_err(|e| failed(&e))?;
            if !ignored.is_empty() {
                here.retain(|(_, value)| {
                    !decode_version(value).is_ok_and(|(writer, _)| ignored.contains(&writer))
                });
            }
            let Some((other, there)) = seen.get(&(range.id, applied.clone())) else {
                seen.insert((range.id, applied), (node, here));
                continue;
            };
            if *there != here {
                let differs = there.iter().zip(&here).position(|(a, b)| a != b);
                let at = differs.unwrap_or(there.len().min(here.len()));
                let (there, here) = (there.get(at), here.get(at));
                return Err(format!(
                    "{other} and {node} have applied the same entries of range {} but differ: {there:x?} and {here:x?}",
                    range.id
                ));
            }
        }
    }
    Ok(())
}

/// All keys and values of a range, except for the private state of a replica.
fn contents(snapshot: &dyn Snapshot, range: &RangeDescriptor) -> storage::Result<Vec<(Bytes, Bytes)>> {
    let (start, end) = keys::range_span(range.id);
    let mut spans = vec![(Space::Local, start, end)];
    for span in range.spans() {
        let (start, end) = keys::mvcc_span(span);
        spans.push((Space::Mvcc, start, end));
        spans.extend(keys::local_spans(span).map(|(start, end)| (Space::Local, start, end)));
    }
    let private = [RangeState::Replication, RangeState::Overtaken, RangeState::Quarantined];
    let private = private.map(|state| keys::range_state_key(range.id, state));
    let mut found = Vec::new();
    for (space, start, end) in spans {
        let mut cursor = snapshot.cursor(space, CursorOptions::within(start, end))?;
        let mut more = cursor.seek_to_first()?;
        while more {
            if space != Space::Local || private.iter().all(|key| key != cursor.key()) {
                found.push((Bytes::copy_from_slice(cursor.key()), Bytes::copy_from_slice(cursor.value())));
            }
            more = cursor.next()?;
        }
    }
    Ok(found)
}
