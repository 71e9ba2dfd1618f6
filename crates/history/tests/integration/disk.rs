//! The limits of the history, and disks that are full or hang.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base::metrics::Registry;
use history::{Config, Execution, History, Kind, LastStop, Record};
use parking_lot::Mutex;

use crate::support::{
    MB, all, config, count, disk_bytes, event, events, moments, noise, open, open_with, write,
};

fn execution(at: i64, length: usize) -> Record {
    Record::Execution(Execution { at, statement: noise(at, length), ..Execution::default() })
}

#[tokio::test(start_paused = true)]
async fn a_kind_stays_within_its_share_and_displaces_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let history = open_with(Config { bytes_max: 2 * MB, ..config(dir.path()) }, &Registry::default());
    write(&history, 0).await;
    let of_events = disk_bytes(dir.path());
    for at in 1..=400 {
        history.record(execution(at, 2000));
        if at % 5 == 0 {
            history.flush().await;
            assert!(disk_bytes(dir.path()) <= of_events + 2 * MB / 8);
        }
    }
    assert!(disk_bytes(dir.path()) > MB / 5, "most of the share is used");
    let kept = moments(&history, all(Kind::Execution)).await;
    assert!(kept[0] > 1 && kept == (kept[0]..=400).collect::<Vec<i64>>());

    let smaller = open(dir.path(), &[]);
    smaller.flush().await;
    assert!(disk_bytes(dir.path()) <= of_events + MB / 8);
    assert_eq!(moments(&smaller, all(Kind::Execution)).await.last(), Some(&400));
    assert_eq!(events(&smaller).await, [0]);
}

#[tokio::test(start_paused = true)]
async fn a_record_that_is_too_large_is_dropped_and_counted() {
    let (dir, metrics) = (tempfile::tempdir().unwrap(), Registry::default());
    let history = open_with(config(dir.path()), &metrics);
    for (at, length) in [(1, 10), (2, 200_000), (3, 300_000), (4, 10)] {
        history.record(execution(at, length));
    }
    history.flush().await;
    assert_eq!(moments(&history, all(Kind::Execution)).await, [1, 4]);
    assert_eq!(count(&metrics, "history_dropped_records_total"), 2);
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_gets_nothing_until_it_has_room() {
    let (dir, metrics) = (tempfile::tempdir().unwrap(), Registry::default());
    let has_room = Arc::new(AtomicBool::new(false));
    let asked = has_room.clone();
    let history = History::new(base::env::os::env(), &metrics, config(dir.path()), move || {
        asked.load(Ordering::SeqCst)
    });
    write(&history, 0).await;
    for at in 1..=120 {
        history.record(execution(at, 10_000));
    }
    history.flush().await;
    assert_eq!(disk_bytes(dir.path()), 0);
    let dropped = count(&metrics, "history_dropped_records_total") as i64;
    assert!(dropped > 0);
    assert_eq!(moments(&history, all(Kind::Execution)).await, (dropped + 1..=120).collect::<Vec<i64>>());

    has_room.store(true, Ordering::SeqCst);
    history.flush().await;
    assert_eq!(metrics.gauge("history_buffer_bytes", &[], "").get(), 0);
    assert_eq!(events(&open(dir.path(), &[])).await, [0]);
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_hangs_blocks_one_thread_and_no_caller() {
    let dir = tempfile::tempdir().unwrap();
    write(&open(dir.path(), &[]), 1).await;
    let (heal, healed) = std::sync::mpsc::channel::<()>();
    let (healed, blocked) = (Mutex::new(healed), Arc::new(AtomicUsize::new(0)));
    let counted = blocked.clone();
    let history = History::new(base::env::os::env(), &Registry::default(), config(dir.path()), move || {
        counted.fetch_add(1, Ordering::SeqCst);
        healed.lock().recv().is_err()
    });
    let waiting = async { tokio::join!(biased; write(&history, 2), history.read(all(Kind::Event))).1 };
    let (excerpt, ()) = tokio::join!(biased; waiting, tokio::time::advance(Duration::from_secs(3)));
    assert!(excerpt.is_partial && excerpt.records == [event(2, "written")]);
    // Time stands still, so any further wait would have no end.
    write(&history, 3).await;
    assert_eq!(history.read(all(Kind::Event)).await.records.len(), 2);
    assert_eq!(history.last_stop().await, LastStop::Unknown);
    history.close(true).await;
    assert!(blocked.load(Ordering::SeqCst) <= 1);

    drop(heal);
    while history.ask_disk(|| ()).await.is_none() {
        tokio::task::yield_now().await;
    }
    assert_eq!(events(&history).await, [1, 2, 3]);
}
