//! The sorter against a stable sort in memory.

use std::sync::atomic::{AtomicBool, Ordering};

use base::Key;
use bytes::Bytes;

use super::*;
use crate::TempRoom;

/// Keys that repeat, are prefixes of each other, or differ only after their abbreviations.
fn input(count: u32) -> Vec<(Key, Bytes)> {
    let entry = |n: u32| {
        let mixed = n.wrapping_mul(2_654_435_761) >> 8;
        let mut key = b"table".to_vec();
        key.extend(std::iter::repeat_n(0_u8, (mixed % 23) as usize));
        key.extend(std::iter::repeat_n((mixed % 101) as u8, (mixed % 3) as usize));
        let repeats = if n % 500 == 499 { 2_000 } else { 1 };
        (Key::from(key), Bytes::from(n.to_be_bytes().repeat(repeats)))
    };
    (0..count).map(entry).collect()
}

#[tokio::test]
async fn any_buffer_gives_the_stable_order_within_its_memory_and_a_few_files() {
    let folder = tempfile::tempdir().unwrap();
    let dir = SpillDir::open(folder.path(), TempRoom::new(12, || true).encrypted(true)).unwrap();
    for (count, buffer_bytes, account_bytes, levels_min) in [
        (0, 1024, 1 << 30, 0),
        (3_000, 1 << 20, 1 << 30, 0),
        (3_000, 2048, 1 << 30, 3),
        (3_000, 1 << 20, 100, 1),
    ] {
        let account = Account::root("test", account_bytes);
        let mut sorter = Sorter::new(base::env::os::env(), Some(dir.clone()), &account, buffer_bytes);
        let mut expected = input(count);
        for (key, value) in &expected {
            sorter.push(key.as_bytes(), value);
            sorter.make_room().await.unwrap();
            assert!(sorter.buffer.memory_bytes() <= buffer_bytes);
        }
        assert!(sorter.levels.len() >= levels_min);
        expected.sort_by(|a, b| a.0.cmp(&b.0));
        let duplicate = expected.windows(2).find(|pair| pair[0].0 == pair[1].0).map(|pair| &pair[1]);
        let sorted = sorter.finish().await.unwrap();
        for chunk_bytes in [0, 4096] {
            let mut reader = sorted.reader();
            let mut found = Vec::new();
            while let Some(chunk) = reader.next(chunk_bytes).await.unwrap() {
                found.extend(
                    chunk.iter().map(|(key, value)| (Key::from(key.to_vec()), Bytes::copy_from_slice(value))),
                );
            }
            assert_eq!(found, expected);
            assert_eq!(reader.duplicate(), duplicate);
        }
        drop(sorted);
        assert_eq!(account.used(), 0);
    }
}

#[tokio::test]
async fn a_sorter_that_has_met_a_full_disk_gives_no_result() {
    let folder = tempfile::tempdir().unwrap();
    let has_room = Arc::new(AtomicBool::new(true));
    let seen = has_room.clone();
    let dir = SpillDir::open(folder.path(), TempRoom::new(4, move || seen.load(Ordering::Relaxed))).unwrap();
    let mut sorter = Sorter::new(base::env::os::env(), Some(dir), &Account::root("test", 1 << 20), 1024);
    sorter.push(b"a", &[0; 2048]);
    sorter.make_room().await.unwrap();
    has_room.store(false, Ordering::Relaxed);
    sorter.push(b"b", &[0; 2048]);
    assert_eq!(sorter.make_room().await, Err(Error::DiskFull));
    has_room.store(true, Ordering::Relaxed);
    assert!(sorter.finish().await.is_err());
}
