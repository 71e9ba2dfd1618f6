//! Readers between two writes share a snapshot and its cursors.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{Key, Span, Timestamp};
use storage::keys::{intent_key, version_key};
use storage::mvcc::write::remove_intent;
use storage::{CursorOptions, Engine, Reader, Snapshot, Space, WriteBatch};
use storage_rocks::{Options, open};
use tempfile::TempDir;

fn write(engine: &dyn Engine, key: &[u8], number: u64) {
    let mut batch = WriteBatch::new();
    batch.put(Space::Mvcc, &version_key(key, Timestamp::new(number, 0)), &number.to_be_bytes());
    engine.write(&batch).unwrap();
}

fn newest(snapshot: &Arc<dyn Snapshot>, key: &[u8]) -> u64 {
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::point()).unwrap();
    assert!(!cursor.valid());
    assert!(cursor.seek(&intent_key(key)).unwrap());
    u64::from_be_bytes(cursor.value().try_into().unwrap())
}

#[test]
fn a_snapshot_is_shared_until_a_write_or_a_health_check() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    write(&engine, b"a", 1);
    write(&engine, b"b", 2);
    let first = engine.snapshot().unwrap();
    assert!(Arc::ptr_eq(&first, &engine.snapshot().unwrap()));
    assert_eq!([newest(&first, b"b"), newest(&first, b"a")], [2, 1]);
    write(&engine, b"a", 3);
    assert_eq!([newest(&first, b"a"), newest(&engine.snapshot().unwrap(), b"a")], [1, 3]);
    let second = Arc::downgrade(&engine.snapshot().unwrap());
    assert!(second.upgrade().is_some());
    engine.health();
    assert!(second.upgrade().is_none(), "an idle node keeps no old files");
    newest(&engine.snapshot().unwrap(), b"a");
    drop((first, engine));
    open(dir.path(), &Options::default()).expect("the instance is closed");
}

#[test]
fn a_snapshot_has_each_write_that_has_returned() {
    const WRITES: u64 = 30_000;
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    write(&engine, b"k", 1);
    let written = AtomicU64::new(1);
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                while let before @ ..WRITES = written.load(Ordering::SeqCst) {
                    assert!(newest(&engine.snapshot().unwrap(), b"k") >= before);
                }
            });
        }
        for number in 2..=WRITES {
            write(&engine, b"k", number);
            written.store(number, Ordering::SeqCst);
        }
    });
}

#[test]
fn a_cursor_keeps_to_its_own_bounds_after_one_with_others() {
    const KEYS: u16 = 400;
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    let key = |number: u16| intent_key(&number.to_be_bytes());
    // Several blocks in the last level, a range deletion above them, and newer entries.
    let is_deleted = |number: u16| (100..150).contains(&number) && number != 120;
    let mut batch = WriteBatch::new();
    for number in 0..KEYS {
        batch.put(Space::Mvcc, &key(number), &[7; 200]);
    }
    engine.write(&batch).unwrap();
    engine.sync().unwrap();
    engine.compact(Space::Mvcc).unwrap();
    let mut batch = WriteBatch::new();
    batch.delete_range(Space::Mvcc, &key(100), &key(150));
    batch.put(Space::Mvcc, &key(120), b"newer");
    engine.write(&batch).unwrap();

    let snapshot = engine.snapshot().unwrap();
    for round in 0..2000_u32 {
        // Mostly near the last bounds, so that the iterator stays on its block.
        let start = ((round / 16 * 37 + round * 7 % 5) % u32::from(KEYS)) as u16;
        let end = start + [200, 3, 9, 1, 60][round as usize % 5];
        let expected: Vec<_> =
            (start..end.min(KEYS)).filter(|number| !is_deleted(*number)).map(key).collect();
        let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(key(start), key(end))).unwrap();
        assert!(!cursor.valid());
        let mut found = Vec::new();
        match round % 3 {
            0 => {
                let mut more = cursor.seek_to_first().unwrap();
                while more {
                    found.push(cursor.key().to_vec());
                    more = cursor.next().unwrap();
                }
                assert_eq!(found, expected);
            }
            1 => {
                let mut more = cursor.seek_to_last().unwrap();
                while more {
                    found.insert(0, cursor.key().to_vec());
                    more = cursor.prev().unwrap();
                }
                assert_eq!(found, expected);
            }
            _ if cursor.seek_to_last().unwrap() => {
                assert_eq!(Some(cursor.key()), expected.last().map(Vec::as_slice));
                assert!(!cursor.next().unwrap(), "round {round}");
            }
            _ => assert!(expected.is_empty()),
        }
    }
}

#[test]
fn a_search_for_intents_gives_up_at_many_removed_ones_and_leaves_its_snapshot_usable() {
    let dir = TempDir::new().unwrap();
    let engine = open(dir.path(), &Options::default()).unwrap().data;
    let mut batch = WriteBatch::new();
    (1..100_u8).for_each(|key| remove_intent(&mut batch, &[b'k', key]));
    engine.write(&batch).unwrap();
    let reader = Reader::new(engine.snapshot().unwrap());
    let span = Span::new(Key::from(&b"k"[..]), Key::from(&b"l"[..]));
    let is_known =
        |skipped_max| reader.has_only_intents_above(&span, Timestamp::ZERO, 8, skipped_max).unwrap();
    assert_eq!([10, 1_000].map(is_known), [false, true]);
    assert_eq!((engine.damage(), engine.io_errors()), (None, 0));
}
