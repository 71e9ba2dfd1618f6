//! Passes of garbage collection: what they count, and where they go on after a change of the leaseholder.

use std::time::Duration;

use base::{Span, TxnId};
use proto::{GcRequest, Request, Response};
use range::Settings;
use storage::keys::mvcc_span;
use storage::mvcc::write;
use storage::{CursorOptions, Space, WriteBatch};

use crate::support::*;

/// A range with these versions, whose passes check ten entries at a time.
fn filled(versions: impl Iterator<Item = (String, u64)>) -> World {
    let w = world_with(&[], Settings { scan_rows_per_turn: 10, ..settings() });
    let mut batch = WriteBatch::new();
    for (name, at) in versions {
        write::put_version(&mut batch, name.as_bytes(), ts(at), TxnId(1), Some(b"v"));
    }
    w.kv.engine().write(&batch).unwrap();
    w.clock.advance(Duration::from_nanos(2 * DEADLINE));
    w
}

async fn pass(w: &World, threshold: u64) -> Option<u64> {
    match w.send(Request::Gc(GcRequest { span: Span::all(), threshold: ts(threshold) })).await {
        Ok(Response::Collected(versions)) => Some(versions),
        _ => None,
    }
}

fn estimate(w: &World) -> u64 {
    w.kv.range(&key("a")).garbage().estimate.versions
}

fn count_versions(w: &World, name: &str) -> usize {
    let (start, end) = mvcc_span(&span(name));
    let snapshot = w.kv.engine().snapshot().unwrap();
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(start, end)).unwrap();
    let (mut count, mut more) = (0, cursor.seek_to_first().unwrap());
    while more {
        (count, more) = (count + 1, cursor.next().unwrap());
    }
    count
}

#[tokio::test]
async fn a_pass_counts_all_young_versions_of_a_hot_row() {
    let w = filled(["a", "b"].into_iter().flat_map(|name| (1..=500).map(move |at| (name.to_owned(), at))));
    assert_eq!((pass(&w, 100).await, estimate(&w)), (Some(2 * 99), 2 * 400));
    assert_eq!((pass(&w, 500).await, estimate(&w)), (Some(2 * 400), 0));
}

#[tokio::test]
async fn a_new_leaseholder_goes_on_where_a_pass_has_stopped() {
    const ROWS: u64 = 2_000;
    // Their removal takes several commands. Each threshold makes one more version of each row removable.
    let name = |row: u64| format!("{row:04}{}", "k".repeat(500));
    let w = filled((0..ROWS).flat_map(|row| (1..=9).map(move |at| (name(row), at))));
    assert_eq!((pass(&w, 1).await, estimate(&w)), (Some(0), 8 * ROWS));
    let last = || count_versions(&w, &name(ROWS - 1));
    let mut thresholds = 2..9;
    while last() == 9 {
        let threshold = thresholds.next().expect("no pass has reached the last row");
        let (any, before) = (key("a"), estimate(&w));
        w.kv.hold(&any);
        let interrupt = async {
            for _ in 0..3 {
                w.kv.until_queued(&any, 1).await;
                w.kv.apply_next(&any);
            }
            w.kv.until_queued(&any, 1).await;
            w.kv.restart(&any);
            w.kv.release(&any);
        };
        assert_eq!(tokio::join!(pass(&w, threshold), interrupt).0, None);
        assert!(estimate(&w) < before, "the estimate lacks what has gone");
        w.clock.advance(Duration::from_nanos(2 * DEADLINE));
    }
    assert!(pass(&w, 9).await.is_some());
    assert_eq!((estimate(&w), last()), (0, 1));
    assert!((0..ROWS).all(|row| count_versions(&w, &name(row)) == 1), "a pass goes all the way round");
}
