//! The block of a load on RocksDB: a crash after each step of its ingestion (IN4), and a full disk.

use std::path::Path;
use std::sync::Arc;

use base::{Timestamp, TxnId};
use proto::{BlockBuilder, Load};
use storage::mvcc::load;
use storage::{CursorOptions, Engine, Health, Space, WriteBatch, keys};
use storage_rocks::{Options, open};

const KEYS: u32 = 1_200;

fn block() -> Load {
    let mut builder = BlockBuilder::default();
    for number in 0..KEYS {
        builder.add(&number.to_be_bytes(), &[7; 4_000]);
    }
    Load { id: TxnId(1), commit_ts: Timestamp::new(5, 0), block: builder.finish().unwrap() }
}

fn count(engine: &dyn Engine) -> u32 {
    let mut cursor = engine.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::default()).unwrap();
    let mut count = u32::from(cursor.seek_to_first().unwrap());
    while cursor.valid() && cursor.next().unwrap() {
        count += 1;
    }
    count
}

/// Applies what is left of a log of two entries, and stops after so many steps. The first entry may clear the span,
/// and the second one loads it.
fn apply(engine: &dyn Engine, block: &Load, clears: bool, steps: usize) {
    let applied = engine.get(Space::Local, b"applied").unwrap().map_or(0, |index| index[0]);
    let mut batch = WriteBatch::new();
    if applied == 0 {
        if clears {
            let (start, end) = keys::mvcc_span(&block.block.span);
            batch.delete_range(Space::Mvcc, &start, &end);
        }
        batch.put(Space::Local, b"applied", &[1]);
        engine.write(&batch).unwrap();
    }
    if applied == 2 || steps == 1 {
        return;
    }
    let sorted = load::versions(block, engine.sorted_writer()).unwrap();
    if steps >= 3 {
        engine.ingest_ahead(&sorted, &block.block.span).unwrap();
    }
    // A crash runs no destructor that would delete the file.
    std::mem::forget(sorted);
    if steps >= 4 {
        batch.clear();
        batch.put(Space::Local, b"applied", &[2]);
        engine.write_reserved(&batch, steps == 5).unwrap();
    }
}

#[test]
fn a_replay_completes_an_ingestion_that_a_crash_has_stopped_at_any_step() {
    let block = block();
    for (steps, clears) in (1..=5).flat_map(|steps| [(steps, false), (steps, true)]) {
        let directory = tempfile::tempdir().unwrap();
        let start = || open(directory.path(), &Options::default()).unwrap().data;
        // Closing does not flush, so it is a crash.
        apply(&start(), &block, clears, steps);
        let data = start();
        assert_eq!(count(&data), if steps >= 3 { KEYS } else { 0 }, "after {steps} steps");
        let is_flushed = data.get(Space::Local, b"applied").unwrap().is_some();
        assert_eq!(is_flushed, steps == 5 || (clears && steps >= 3), "after {steps} steps");
        apply(&data, &block, clears, 5);
        assert_eq!(count(&data), KEYS, "replayed after {steps} steps");
    }
}

#[test]
fn a_committed_block_may_use_the_reserve_of_a_full_disk() {
    let directory = tempfile::tempdir().unwrap();
    let free = Options::default().free_bytes_min - 1;
    let options = Options { free_bytes: Arc::new(move |_: &Path| Some(free)), ..Options::default() };
    drop(open(directory.path(), &Options::default()).unwrap());
    let data = open(directory.path(), &options).unwrap().data;
    assert_ne!(data.health(), Health::Ok);
    load::ingest(&data, &block()).unwrap();
    assert_eq!(count(&data), KEYS);
}
