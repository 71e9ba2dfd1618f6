//! Damage costs only the blocks that it touches.

use std::fs;
use std::path::Path;

use base::metrics::Registry;
use history::{Config, Kind};
use security::sealing::Secret;

use crate::support::{all, config, count, disk_bytes, event, events, open, open_with, write};

const SEGMENT: &str = "events-00000001";

/// Writes the events 0, 1 and 2. Returns their segment, and where their blocks end.
async fn three_blocks(folder: &Path, keys: &[Secret]) -> (Vec<u8>, Vec<usize>) {
    let (history, mut ends) = (open(folder, keys), Vec::new());
    for at in 0..3 {
        write(&history, at).await;
        ends.push(disk_bytes(folder) as usize);
    }
    (fs::read(folder.join(SEGMENT)).expect("a segment"), ends)
}

#[tokio::test(start_paused = true)]
async fn a_wrong_byte_costs_one_block() {
    for keys in [Vec::new(), vec![Secret::random()]] {
        let dir = tempfile::tempdir().unwrap();
        let (whole, ends) = three_blocks(dir.path(), &keys).await;
        for position in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[position] ^= 1_u8 << (position % 8);
            fs::write(dir.path().join(SEGMENT), damaged).unwrap();
            let metrics = Registry::default();
            let history = open_with(Config { keys: keys.clone(), ..config(dir.path()) }, &metrics);
            let hit = ends.iter().filter(|end| **end <= position).count() as i64;
            let intact: Vec<i64> = (0..3).filter(|at| *at != hit).collect();
            assert_eq!(events(&history).await, intact, "byte {position}");
            assert_eq!(count(&metrics, "history_skipped_blocks_total"), 1);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_segment_that_is_cut_anywhere_is_continued() {
    for keys in [Vec::new(), vec![Secret::random()]] {
        let dir = tempfile::tempdir().unwrap();
        let (whole, ends) = three_blocks(dir.path(), &keys).await;
        // The next block may begin with the bytes that were cut off, and so complete the torn one.
        for length in (0..whole.len()).filter(|length| whole[*length] != 0xff) {
            fs::write(dir.path().join(SEGMENT), &whole[..length]).unwrap();
            let history = open(dir.path(), &keys);
            write(&history, 9).await;
            let intact = ends.iter().filter(|end| **end <= length).count() as i64;
            let expected: Vec<i64> = (0..intact).chain([9]).collect();
            assert_eq!(events(&history).await, expected, "{length} bytes");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn records_wait_in_memory_while_the_folder_is_unusable() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, metrics) = (dir.path().join("history"), Registry::default());
    fs::write(&folder, "a file").unwrap();
    let history = open_with(config(&folder), &metrics);
    write(&history, 1).await;
    let excerpt = history.read(all(Kind::Event)).await;
    assert!(excerpt.is_partial && excerpt.records == [event(1, "written")]);
    assert_eq!(count(&metrics, "history_write_errors_total"), 1);

    fs::remove_file(&folder).unwrap();
    history.flush().await;
    assert_eq!(events(&open(&folder, &[])).await, [1]);
    fs::remove_dir_all(&folder).unwrap();
    write(&history, 2).await;
    assert_eq!(events(&history).await, [2]);
}
