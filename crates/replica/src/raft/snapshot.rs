//! Sends a snapshot of a range to a replica that needs entries which the log no longer has.
//!
//! ```text
//!   sender                                       receiver
//!     engine snapshot ─► pieces (write batches) ─► staged in its engine, under keys of their own
//!     "these were all n pieces" ───────────────► mark, delete the range's old data ─► write the pieces ─► unmark
//!                                                  └── after a crash in between, the next start finishes this
//! ```
//!
//! The receiver stages the versions and intents apart, as [`Sorted`] entries, which the engine ingests.
//!   - An empty replica has no old data to keep, so it ingests them before the mark. After a crash in between they
//!     belong to no replica, and the next start deletes them.
//!   - Any other replica ingests them after the mark, and [retains](storage::retained) them while the mark exists
//!     (CU1 to CU3).
//!
//! Neither side has more than a few pieces in memory. Staged pieces that were never installed are deleted with the next
//! snapshot of the range, or at the next start.

use std::sync::{Arc, Weak};

use base::{GroupId, Span};
use parking_lot::Mutex;
use proto::wire::Durable;
use proto::wire::replication::Applied;
use proto::{RangeDescriptor, SpanSet};
use storage::keys::{self, RangeState};
use storage::sorted::{Sorted, SortedWriter};
use storage::{Cursor, CursorOptions, Engine, Error, Op, Result, Snapshot, Space, WriteBatch, retained};

use crate::incoming_snapshots::Claim;
use crate::missing_spans;
use crate::planted::{Bug, Bugs};

/// The format of the mark that exists during an installation. All that is still to be written is in the pieces: releases
/// up to 0.3.0 left the versions and intents there too.
const MARK_FORMAT: u8 = 2;
/// The same if the versions and intents are retained. Their receipt is staged after the last piece.
const RETAINING_MARK_FORMAT: u8 = 3;
/// The number of the next piece when no further one is accepted.
const CLOSED: u64 = u64::MAX;
/// In place of the staged piece with this number is the range's descriptor, from an ingestion to the mark.
const INGESTING: u64 = u64::MAX;

base::threshold! {
    /// The size of a piece of a snapshot: a fraction of what a connection transfers between two heartbeats.
    PIECE_BYTES: usize = 512 << 10, Bytes "raft.snapshot_piece_bytes", drawn (4 << 10)..=(64 << 10);
}

/// The contents of a snapshot.
#[derive(Clone, Default)]
pub(crate) enum RangeSnapshot {
    /// None: it only allows openraft to purge the log.
    #[default]
    Virtual,
    /// A snapshot of the sender's engine.
    Here(Arc<dyn Snapshot>),
    /// Staged pieces on the receiver.
    Staged(Staged),
}

/// All pieces of a snapshot, staged on the receiver.
#[derive(Clone)]
pub(crate) struct Staged {
    pub pieces: u64,
    /// How far the sender had applied the range.
    pub applied: Applied,
    /// The range's descriptor at the sender.
    pub descriptor: RangeDescriptor,
    /// The versions and intents. An empty replica takes them when it ingests them.
    sorted: Arc<Mutex<Option<Sorted>>>,
    /// While this exists, no other snapshot replaces these pieces.
    _in_use: Arc<()>,
    _claim: Option<Arc<Claim>>,
}

impl Staged {
    /// Keeps the claim on the keys as long as this exists.
    pub(super) fn claiming(self, claim: Option<Claim>) -> Staged {
        Staged { _claim: claim.map(Arc::new), ..self }
    }
}

/// A span of keys in the engine.
pub(crate) struct DataSpan {
    /// What is stored there: 0 for the state of the range, 1 for versions and intents, and the others for what lies beside
    /// them. Checksums contain these numbers.
    pub part: u8,
    pub space: Space,
    pub start: Vec<u8>,
    pub end: Vec<u8>,
}

/// Where all data of a range lie, if its Raft group has these keys. In the order of the parts, and then of the keys.
pub(crate) fn range_spans(group: GroupId, of: &[Span]) -> Vec<DataSpan> {
    let data_span = |part, space, (start, end)| DataSpan { part, space, start, end };
    let mut spans = vec![data_span(0, Space::Local, keys::range_span(group))];
    for span in of {
        spans.push(data_span(1, Space::Mvcc, keys::mvcc_span(span)));
        spans.extend(
            (2..).zip(keys::local_spans(span)).map(|(part, keys)| data_span(part, Space::Local, keys)),
        );
    }
    spans.sort_by_key(|span| span.part);
    spans
}

// -- the sender ---------------------------------------------------------------------------------------------

/// Divides a snapshot into pieces.
pub(crate) struct Pieces {
    group: GroupId,
    contents: Arc<dyn Snapshot>,
    left: std::vec::IntoIter<DataSpan>,
    at: Option<(Space, Box<dyn Cursor>)>,
    pub applied: Applied,
    pub descriptor: RangeDescriptor,
}

impl Pieces {
    pub fn new(group: GroupId, contents: Arc<dyn Snapshot>) -> Result<Pieces> {
        let get = |state| {
            let found = contents.get(Space::Local, &keys::range_state_key(group, state))?;
            found.ok_or_else(|| Error::Corrupt(format!("{group} lacks its {state:?}")))
        };
        let applied = Applied::decode(&get(RangeState::Applied)?)?;
        let descriptor = RangeDescriptor::decode(&get(RangeState::Descriptor)?)?;
        let mut left = range_spans(group, descriptor.spans());
        if Bugs::default().has(Bug::SnapshotWithoutGuests) {
            left = range_spans(group, std::slice::from_ref(&descriptor.span));
        }
        if Bugs::default().has(Bug::SnapshotWithoutRecords) {
            left.retain(|span| span.part < 2);
        }
        let left = left.into_iter();
        Ok(Pieces { group, left, at: None, applied, descriptor, contents })
    }

    /// Whether there are pieces after the one that was taken last.
    pub fn has_more(&self) -> bool {
        self.at.is_some()
    }

    /// The next piece, as a write batch; `None` after the last.
    pub fn next(&mut self) -> Result<Option<WriteBatch>> {
        let mut piece = WriteBatch::with_capacity(PIECE_BYTES.get() + (64 << 10));
        loop {
            let Some((space, cursor)) = &mut self.at else {
                let Some(DataSpan { space, start, end, .. }) = self.left.next() else { break };
                let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(start, end) };
                let mut cursor = self.contents.cursor(space, options)?;
                if cursor.seek_to_first()? {
                    self.at = Some((space, cursor));
                }
                continue;
            };
            let space = *space;
            if !is_private(self.group, space, cursor.key()) {
                piece.put(space, cursor.key(), cursor.value());
            }
            if !cursor.next()? {
                self.at = None;
            }
            if piece.byte_len() >= PIECE_BYTES.get() {
                break;
            }
        }
        Ok((!piece.is_empty()).then_some(piece))
    }
}

/// State of the sender's replica that is not part of a snapshot.
fn is_private(group: GroupId, space: Space, key: &[u8]) -> bool {
    let private = [RangeState::Replication, RangeState::Overtaken, RangeState::Quarantined];
    space == Space::Local && private.iter().any(|state| key == keys::range_state_key(group, *state))
}

// -- the receiver -------------------------------------------------------------------------------------------

/// Stages pieces until all have arrived.
pub(crate) struct Staging {
    group: GroupId,
    data: Arc<dyn Engine>,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    id: u64,
    /// The number of the next piece.
    next: u64,
    /// Takes the versions and intents.
    writer: Option<Box<dyn SortedWriter>>,
    in_use: Weak<()>,
}

impl Staging {
    pub fn new(group: GroupId, data: Arc<dyn Engine>) -> Staging {
        Staging { group, data, progress: Mutex::default() }
    }

    /// Stages a piece. `false` if it does not follow the last one: the sender has to start again.
    pub fn take(&self, id: u64, number: u64, writes: &[u8]) -> Result<bool> {
        let mut progress = self.progress.lock();
        let mut batch = WriteBatch::new();
        if number == 0 {
            if progress.in_use.strong_count() > 0 {
                return Ok(false);
            }
            let (start, end) = keys::staged_span(self.group);
            batch.delete_range(Space::Local, &start, &end);
            progress.writer = Some(self.data.sorted_writer());
        } else if (progress.id, progress.next) != (id, number) || number == CLOSED {
            // `true` if this is the last piece again, because the answer was lost.
            return Ok(progress.id == id && progress.next.checked_sub(1) == Some(number));
        }
        // After an error the snapshot has to start again: the writer may have a part of the piece.
        let Some(mut writer) = progress.writer.take() else { return Ok(false) };
        progress.next = CLOSED;
        let rest = divert(writes, &mut *writer)?;
        batch.put(Space::Local, &keys::staged_key(self.group, number), rest.as_bytes());
        self.data.write(&batch)?;
        (progress.id, progress.next, progress.writer) = (id, number + 1, Some(writer));
        Ok(true)
    }

    /// The staged snapshot, if all pieces have arrived.
    pub fn finish(
        &self,
        id: u64,
        pieces: u64,
        applied: Applied,
        descriptor: RangeDescriptor,
    ) -> Result<Option<Staged>> {
        let mut progress = self.progress.lock();
        if (progress.id, progress.next) != (id, pieces)
            || pieces == CLOSED
            || progress.in_use.strong_count() > 0
        {
            return Ok(None);
        }
        progress.next = CLOSED;
        let Some(writer) = progress.writer.take() else { return Ok(None) };
        let sorted = Arc::new(Mutex::new(Some(writer.finish()?)));
        let in_use = Arc::new(());
        progress.in_use = Arc::downgrade(&in_use);
        Ok(Some(Staged { pieces, applied, descriptor, sorted, _in_use: in_use, _claim: None }))
    }
}

/// Gives the versions and intents of a piece to `writer`. Returns the rest.
fn divert(piece: &[u8], writer: &mut dyn SortedWriter) -> Result<WriteBatch> {
    let mut rest = WriteBatch::new();
    for op in WriteBatch::from_bytes(piece)?.iter() {
        match op {
            Op::Put { space: Space::Mvcc, key, value } => writer.put(key, value)?,
            Op::Put { space, key, value } => rest.put(space, key, value),
            _ => return Err(Error::Corrupt("a piece of a snapshot deletes keys".into())),
        }
    }
    Ok(rest)
}

/// Ingests the versions and intents of a range that has no data here, unless that is done.
fn ingest(data: &dyn Engine, range: &RangeDescriptor, sorted: &mut Option<Sorted>) -> Result<()> {
    let Some(entries) = sorted else { return Ok(()) };
    let mut batch = WriteBatch::new();
    batch.put(Space::Local, &keys::staged_key(range.id, INGESTING), &range.encode());
    for (start, end) in range.spans().iter().map(keys::mvcc_span) {
        // Only if it is needed: the engine would compact all new files with a range deletion.
        let within = CursorOptions::within(start.clone(), end.clone());
        if data.snapshot()?.cursor(Space::Mvcc, within)?.seek_to_first()? {
            batch.delete_range(Space::Mvcc, &start, &end);
        }
    }
    data.write_reserved(&batch, false)?;
    data.ingest_within(entries, range.spans())?;
    *sorted = None;
    Ok(())
}

/// Replaces all data of the range by the staged pieces. Durable when it returns, before the log is reset (T13). `old`
/// is the range's descriptor here. Returns whether keys may be missing now because of a split that was never applied
/// here. Can be repeated if the disk was full.
pub(crate) fn install(
    data: &dyn Engine,
    group: GroupId,
    old: Option<&RangeDescriptor>,
    staged: &Staged,
) -> Result<bool> {
    let new = &staged.descriptor;
    let mut batch = WriteBatch::new();
    let mut receipt = None;
    if old.is_none() {
        ingest(data, new, &mut staged.sorted.lock())?;
        batch.delete(Space::Local, &keys::staged_key(group, INGESTING));
    } else {
        let sorted = staged.sorted.lock();
        let used = || Error::Corrupt(format!("the snapshot of {group} was ingested by an empty replica"));
        // CU1
        let retained = retained::retain(data, sorted.as_ref().ok_or_else(used)?)?;
        batch.put(Space::Local, &keys::staged_key(group, staged.pieces), &retained);
        receipt = Some(retained);
    }
    let keeps_rows = old.is_none() || Bugs::default().has(Bug::SnapshotKeepsOldRows);
    let replaced: SpanSet = old.into_iter().chain([new]).flat_map(RangeDescriptor::spans).cloned().collect();
    for DataSpan { space, start, end, .. } in range_spans(group, replaced.spans()) {
        if space != Space::Mvcc || !keeps_rows {
            batch.delete_range(space, &start, &end);
        }
    }
    let overtaken = missing_spans::note(data, old, Some(new), &mut batch)?;
    let format = if receipt.is_some() { RETAINING_MARK_FORMAT } else { MARK_FORMAT };
    let mark = [&[format][..], &staged.pieces.to_be_bytes()].concat();
    batch.put(Space::Local, &keys::range_state_key(group, RangeState::Replication), &mark);
    // This sync makes the staged pieces durable too.
    data.write_reserved(&batch, true)?;
    if let Some(receipt) = &receipt {
        base::sometimes!("a returning replica ingested its snapshot");
        data.ingest_within(&retained::recall(data, receipt)?, new.spans())?;
    }
    // Pieces without rows may use the reserve of the disk: each further attempt would ingest the files again.
    write_pieces(data, group, staged.pieces, |piece| {
        if receipt.is_some() { data.write_reserved(piece, false) } else { data.write(piece) }
    })?;
    // CU3
    if let Some(Err(error)) = receipt.map(|receipt| retained::release(data, &receipt)) {
        tracing::warn!(range = %group, %error, "cannot delete the files of a snapshot; the next start does it");
    }
    Ok(overtaken)
}

/// Finishes installations that a crash interrupted, and deletes other staged pieces. Call this before any replica is
/// opened. It may use the reserve of the disk: a node must be able to start on a full disk, for reads.
pub(crate) fn recover_snapshots(data: &dyn Engine) -> Result<()> {
    let (start, end) = keys::all_ranges_span();
    let mut cursor = data.snapshot()?.cursor(Space::Local, CursorOptions::within(start, end))?;
    let mut more = cursor.seek_to_first()?;
    while more {
        let (range, state) = keys::decode_range_state_key(cursor.key())?;
        if state == RangeState::Replication as u8 {
            resume(data, range, cursor.value())?;
        }
        more = cursor.next()?;
    }
    retained::release_all(data)?;
    delete_staged(data)
}

/// Finishes an interrupted installation, which has left `mark`.
fn resume(data: &dyn Engine, group: GroupId, mark: &[u8]) -> Result<()> {
    let unknown =
        || Error::Corrupt(format!("the mark of the unfinished snapshot of {group} has an unknown format"));
    let [format @ (MARK_FORMAT | RETAINING_MARK_FORMAT), pieces @ ..] = mark else { return Err(unknown()) };
    let pieces = u64::from_be_bytes(pieces.try_into().map_err(|_| unknown())?);
    if *format == RETAINING_MARK_FORMAT && !Bugs::default().has(Bug::ResumeWithoutIngesting) {
        base::sometimes!("a start ingested the rows of an interrupted snapshot");
        // CU2: nothing else has written to these keys since the mark, so a second ingestion changes nothing.
        data.ingest(&retained::recall(data, &staged_piece(data, group, pieces)?)?)?;
    }
    write_pieces(data, group, pieces, |piece| data.write_reserved(piece, false))
}

fn staged_piece(data: &dyn Engine, group: GroupId, number: u64) -> Result<bytes::Bytes> {
    let piece = data.get(Space::Local, &keys::staged_key(group, number))?;
    piece.ok_or_else(|| Error::Corrupt(format!("a piece of the snapshot of {group} is missing")))
}

fn write_pieces(
    data: &dyn Engine,
    group: GroupId,
    pieces: u64,
    write: impl Fn(&WriteBatch) -> Result<()>,
) -> Result<()> {
    for number in 0..pieces {
        write(&WriteBatch::from_bytes(&staged_piece(data, group, number)?)?)?;
    }
    let mut last = WriteBatch::new();
    last.delete(Space::Local, &keys::range_state_key(group, RangeState::Replication));
    let (start, end) = keys::staged_span(group);
    last.delete_range(Space::Local, &start, &end);
    data.write_reserved(&last, true)
}

fn delete_staged(data: &dyn Engine) -> Result<()> {
    let (start, end) = keys::all_staged_span();
    let mut cursor =
        data.snapshot()?.cursor(Space::Local, CursorOptions::within(start.clone(), end.clone()))?;
    if !cursor.seek_to_first()? {
        return Ok(());
    }
    let mut batch = WriteBatch::new();
    batch.delete_range(Space::Local, &start, &end);
    loop {
        if cursor.key().ends_with(&INGESTING.to_be_bytes()) {
            let ingested = RangeDescriptor::decode(cursor.value())?;
            let here = crate::descriptors(data).map_err(|e| Error::Corrupt(e.to_string()))?;
            for span in ingested.spans().iter().filter(|span| !here.iter().any(|range| range.overlaps(span)))
            {
                let (start, end) = keys::mvcc_span(span);
                batch.delete_range(Space::Mvcc, &start, &end);
            }
        }
        if !cursor.next()? {
            return data.write_reserved(&batch, false);
        }
    }
}

/// Transfers a snapshot without a network.
#[cfg(test)]
pub(crate) fn transfer(group: GroupId, from: Arc<dyn Snapshot>, to: Arc<dyn Engine>) -> Staged {
    let (mut pieces, staging) = (Pieces::new(group, from).unwrap(), Staging::new(group, to));
    let mut number = 0;
    while let Some(piece) = pieces.next().unwrap() {
        assert!(staging.take(1, number, piece.as_bytes()).unwrap());
        number += 1;
    }
    staging.finish(1, number, pieces.applied, pieces.descriptor).unwrap().expect("all pieces have arrived")
}

#[cfg(test)]
mod tests {
    use base::{Key, NodeId};
    use proto::ReplicaDescriptor;
    use storage::MemEngine;
    use storage::fault::{Call, FaultEngine};

    use super::*;

    const RANGE: GroupId = GroupId(7);

    fn descriptor(end: &str) -> RangeDescriptor {
        let span = Span::new(Key::from(&b"a"[..]), Key::from(end.as_bytes()));
        let replicas = vec![ReplicaDescriptor { node: NodeId(1), voter: true }];
        RangeDescriptor { id: RANGE, span, replicas, generation: 3, raft_group: None }
    }

    fn engine(end: &str, keys_of: impl Iterator<Item = String>) -> MemEngine {
        let engine = MemEngine::new();
        let mut batch = WriteBatch::new();
        let state = |state| keys::range_state_key(RANGE, state);
        batch.put(Space::Local, &state(RangeState::Descriptor), &descriptor(end).encode());
        batch.put(Space::Local, &state(RangeState::Applied), &Applied::default().encode());
        for key in keys_of {
            batch.put(Space::Mvcc, &keys::intent_key(key.as_bytes()), &[7; 1000]);
            batch.put(Space::Local, &keys::intent_mark_key(key.as_bytes()), &[]);
        }
        engine.write_synced(&batch).unwrap();
        engine
    }

    fn contents(engine: &MemEngine) -> Vec<(Vec<u8>, Vec<u8>)> {
        let all = [Space::Mvcc, Space::Local].map(|space| engine.dump(space));
        all.into_iter().flatten().map(|(k, v)| (k.to_vec(), v.to_vec())).collect()
    }

    fn staging(disk: &MemEngine) -> Staging {
        Staging::new(RANGE, Arc::new(disk.clone()))
    }

    fn send(from: &MemEngine, to: &Staging, id: u64) -> Staged {
        let mut pieces = Pieces::new(RANGE, from.snapshot().unwrap()).unwrap();
        let mut number = 0;
        while let Some(piece) = pieces.next().unwrap() {
            for _ in 0..2 {
                assert!(to.take(id, number, piece.as_bytes()).unwrap(), "a repeated piece is accepted");
            }
            assert!(!to.take(id, number + 7, piece.as_bytes()).unwrap(), "a piece is missing");
            number += 1;
        }
        assert!(number > 1);
        to.finish(id, number, pieces.applied, pieces.descriptor).unwrap().expect("all pieces have arrived")
    }

    /// Whichever write fails, an empty receiver has all of the sender's data after a start, or none. If only the disk
    /// was full, the next attempt succeeds.
    #[test]
    fn an_empty_replica_keeps_no_part_of_a_snapshot() {
        let from = engine("m", (0..2000).map(|i| format!("b{i}")));
        let data = |engine: &MemEngine| {
            let mut there = contents(engine);
            there.retain(|(key, _)| *key != keys::range_state_key(RANGE, RangeState::Overtaken));
            there
        };
        for (failing, repeats) in (0..).flat_map(|failing| [(failing, false), (failing, true)]) {
            let disk = MemEngine::new();
            let mut left_over = WriteBatch::new();
            left_over.put(Space::Mvcc, &keys::intent_key(b"c"), b"of an earlier replica");
            disk.write(&left_over).unwrap();
            let before = data(&disk);
            let staged = send(&from, &staging(&disk), 5);
            assert_eq!(disk.dump(Space::Mvcc).len(), 1, "staged versions are not visible");
            let to = FaultEngine::new(Arc::new(disk.clone()));
            to.fail_nth(Call::Write, failing, Error::DiskFull);
            if install(&to, RANGE, None, &staged).is_ok() {
                assert!(failing > 3 && data(&disk) == contents(&from));
                return;
            }
            if repeats {
                install(&disk, RANGE, None, &staged).unwrap();
            }
            // All writes so far survive, as those of files do.
            recover_snapshots(&disk).unwrap();
            let there = data(&disk);
            let has_none = there.is_empty() || there == before;
            assert!(there == contents(&from) || (has_none && !repeats), "write {failing} has failed");
        }
    }

    #[test]
    fn a_start_with_a_full_disk_deletes_staged_pieces() {
        let (from, disk) = (engine("m", (0..2000).map(|i| format!("b{i}"))), MemEngine::new());
        send(&from, &staging(&disk), 5);
        assert!(!contents(&disk).is_empty());
        disk.set_capacity(Some(0));
        assert_eq!(recover_snapshots(&disk), Ok(()));
        assert!(contents(&disk).is_empty());
    }

    /// Release 0.3.0 has staged the rows in the pieces, and has stopped after the mark.
    #[test]
    fn a_start_with_a_full_disk_finishes_an_installation() {
        let (from, disk) = (engine("m", (0..2000).map(|i| format!("b{i}"))), MemEngine::new());
        let mut pieces = Pieces::new(RANGE, from.snapshot().unwrap()).unwrap();
        let mut left = WriteBatch::new();
        let mut count = 0_u64;
        while let Some(piece) = pieces.next().unwrap() {
            left.put(Space::Local, &keys::staged_key(RANGE, count), piece.as_bytes());
            count += 1;
        }
        let mark = [&[2][..], &count.to_be_bytes()].concat();
        left.put(Space::Local, &keys::range_state_key(RANGE, RangeState::Replication), &mark);
        disk.write_synced(&left).unwrap();
        disk.set_capacity(Some(0));
        // If the reserve is too small, nothing is lost: a later start finishes it.
        disk.set_reserve(Some(0));
        assert_eq!(recover_snapshots(&disk), Err(Error::DiskFull));
        disk.set_reserve(None);
        assert_eq!(recover_snapshots(&disk), Ok(()));
        assert!(contents(&disk) == contents(&from));
    }

    /// The receiver ends with the sender's data, whichever write a crash interrupts (CU1, CU2).
    #[test]
    fn a_snapshot_is_complete_after_a_crash_at_any_write() {
        let from = engine("m", (0..2000).map(|i| format!("b{i}")));
        let expected = contents(&from);
        for crash_after in 0.. {
            let disk = engine("z", (0..50).map(|i| format!("c{i}")).chain(["x".to_owned()]));
            let staging = staging(&disk);
            let staged = send(&from, &staging, 5);
            assert!(!staging.take(6, 0, &[1]).unwrap(), "the pieces are in use");
            let to = FaultEngine::new(Arc::new(disk.clone()));
            to.fail_nth(Call::Write, crash_after, Error::Io("the machine is gone".into()));
            let installed = install(&to, RANGE, Some(&descriptor("z")), &staged);
            let to = disk.fork_crashed();
            let begun = to.get(Space::Local, &keys::range_state_key(RANGE, RangeState::Replication)).unwrap();
            assert!(begun.as_ref().is_none_or(|mark| mark[0] == 3 && mark.len() == 9));
            recover_snapshots(&to).unwrap();
            let mut there = contents(&to);
            if installed.is_err() && begun.is_none() && there.len() < expected.len() {
                // The installation had not begun yet.
                continue;
            }
            // The receiver also records the keys that it lost to a split.
            there.retain(|(key, _)| *key != keys::range_state_key(RANGE, RangeState::Overtaken));
            assert!(there == expected, "after {crash_after} writes");
            if installed.is_ok() {
                assert!(crash_after > 3);
                return;
            }
        }
    }
}
