//! Sorted entries enter the data instance as files.

use std::path::Path;

use storage::sorted::Sorted;
use storage::{CursorOptions, Engine, HeadCache, Space, WriteBatch, keys};
use storage_rocks::{Options, open};

fn key(i: u32) -> Vec<u8> {
    keys::intent_key(&i.to_be_bytes())
}

/// It cannot be compressed.
fn value(i: u32) -> Vec<u8> {
    let rng = base::env::Rng::new(i.into());
    (0..500).flat_map(|_| rng.next_u64().to_le_bytes()).collect()
}

fn sorted(engine: &dyn Engine, entries: u32) -> Sorted {
    let mut writer = engine.sorted_writer();
    (0..entries).for_each(|i| writer.put(&key(i), &value(i)).unwrap());
    writer.finish().unwrap()
}

fn incoming(directory: &Path) -> usize {
    std::fs::read_dir(directory.join("data/incoming")).map_or(0, Iterator::count)
}

/// Reads as a point read does: through the bloom filters.
fn has(engine: &dyn Engine, i: u32) -> bool {
    let mut cursor = engine.snapshot().unwrap().cursor(Space::Mvcc, CursorOptions::point()).unwrap();
    cursor.seek(&key(i)).unwrap() && cursor.key() == key(i) && cursor.value() == value(i)
}

#[test]
fn files_are_adopted_at_once_and_after_earlier_writes() {
    let directory = tempfile::tempdir().unwrap();
    let data = HeadCache::new(open(directory.path(), &Options::default()).unwrap().engines().data, 24 << 10);
    let entries = sorted(&data, 10_000);
    assert_eq!(incoming(directory.path()), 2);
    let mut earlier = WriteBatch::new();
    earlier.put(Space::Local, b"earlier", b"");
    data.write(&earlier).unwrap();
    let before = data.snapshot().unwrap();
    // The cache remembers that the key is absent.
    assert!(!has(&data, 7));

    data.ingest(&entries).unwrap();
    drop(entries);
    assert_eq!(incoming(directory.path()), 0);
    assert!(has(&data, 7));
    assert_eq!(before.get(Space::Mvcc, &key(7)).unwrap(), None);

    // Closing does not flush, so this is a crash.
    drop((before, data));
    let data = open(directory.path(), &Options::default()).unwrap().data;
    assert!((0..10_000).all(|i| has(&data, i)));
    assert!(data.get(Space::Local, b"earlier").unwrap().is_some());
}

#[test]
fn few_entries_need_no_file_and_files_that_were_not_adopted_are_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let data = open(directory.path(), &Options::default()).unwrap().data;
    let few = sorted(&data, 10);
    assert_eq!(incoming(directory.path()), 0);
    data.ingest(&few).unwrap();
    assert!(has(&data, 9));

    drop(sorted(&data, 2_000));
    assert_eq!(incoming(directory.path()), 0);
    std::mem::forget(sorted(&data, 2_000));
    assert_eq!(incoming(directory.path()), 1);
    drop(data);
    let data = open(directory.path(), &Options::default()).unwrap().data;
    assert_eq!(incoming(directory.path()), 0);
    assert!(!has(&data, 1_000));
}
