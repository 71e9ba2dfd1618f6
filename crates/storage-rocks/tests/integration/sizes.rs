//! The size of a span before compression, in memory and in files; the size of the cache.

use base::{Key, Span, Timestamp};
use storage::keys::{intent_key, version_key};
use storage::{CursorOptions, Engine, Space, WriteBatch, size};
use storage_rocks::{Options, open};
use tempfile::TempDir;

/// Writes rows that compress well, and returns their size.
fn write(engine: &dyn Engine, table: u8, rows: std::ops::Range<u32>) -> u64 {
    let (mut batch, mut bytes) = (WriteBatch::new(), 0);
    for row in rows {
        let key = version_key(&[&[table][..], &row.to_be_bytes()].concat(), Timestamp::new(1, 0));
        batch.put(Space::Mvcc, &key, &[b'x'; 1000]);
        bytes += key.len() as u64 + 1000;
    }
    engine.write(&batch).unwrap();
    bytes
}

#[test]
fn a_flush_does_not_change_the_size_of_a_span() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    let size = |table: u8| size::uncompressed(&engine, &Span::prefix(Key::from(vec![table]))).unwrap();
    let (small, mut large) = (write(&engine, 1, 0..3), write(&engine, 2, 1000..6000));
    assert_eq!([size(1), size(2), size(3)], [small, large, 0]);

    engine.sync().unwrap();
    assert_eq!(engine.unflushed_size(Space::Mvcc, &[], &[]).unwrap(), 0);
    assert_eq!([size(1), size(3)], [small, 0]);
    assert!(size(2).abs_diff(large) < large / 5, "{} for {large}", size(2));

    // The first rows, which are the sample, are in memory again.
    large += write(&engine, 2, 0..1000);
    assert!(size(2).abs_diff(large) < large / 5, "{} for {large}", size(2));
}

#[test]
fn resolved_intents_that_are_still_in_files_do_not_count() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    let intents = || (1000..8000_u32).map(|row| intent_key(&[&[1][..], &row.to_be_bytes()].concat()));
    let (mut prepare, mut resolve) = (WriteBatch::new(), WriteBatch::new());
    for key in intents() {
        prepare.put(Space::Mvcc, &key, &[b'x'; 1000]);
        resolve.delete(Space::Mvcc, &key);
    }
    let mut bytes = write(&engine, 1, 0..1000);
    engine.write_synced(&prepare).unwrap();
    engine.write(&resolve).unwrap();
    bytes += write(&engine, 1, 1000..8000);
    for _ in 0..2 {
        let size = size::uncompressed(&engine, &Span::prefix(Key::from(vec![1]))).unwrap();
        assert!(size.abs_diff(bytes) < bytes / 4, "{size} for {bytes}");
        engine.sync().unwrap();
    }
}

/// Steady writes filled a cache of any size with the blocks of files that no longer existed.
#[test]
fn the_blocks_of_a_replaced_file_leave_the_cache() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    for _ in 0..5 {
        let bytes = write(&engine, 1, 0..2000);
        engine.compact(Space::Mvcc).unwrap();
        let mut cursor = engine.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::default()).unwrap();
        assert!(cursor.seek_to_first().unwrap());
        while cursor.next().unwrap() {}
        // RocksDB may still be removing the file of the round before.
        let cached = engine.stats().block_cache_bytes;
        assert!((bytes / 2..3 * bytes).contains(&cached), "{cached} for {bytes}");
    }
}

#[test]
fn the_block_cache_lends_at_most_half_of_its_memory() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options { cache_bytes: 8 << 20, ..Options::default() }).unwrap().data;
    let size_after = |lent_bytes| {
        engine.lend_cache(lent_bytes);
        engine.stats().block_cache_bytes_max
    };
    assert_eq!([1 << 20, 6 << 20, 0].map(size_after), [7 << 20, 4 << 20, 8 << 20]);
}

#[test]
fn deletions_of_spans_do_not_pile_up_in_the_memtable() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    write(&engine, 1, 0..1);
    // Writes wait when three memtables are full, so the first flush has ended after these.
    for table in 0..5000_u32 {
        let [start, end] =
            [0, 1].map(|last: u8| intent_key(&[&[2][..], &table.to_be_bytes(), &[last]].concat()));
        let mut batch = WriteBatch::new();
        batch.delete_range(Space::Mvcc, &start, &end);
        engine.write(&batch).unwrap();
    }
    assert!(engine.stats().disk_bytes > 0);
}
