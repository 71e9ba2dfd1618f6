//! Scans and validations seek over deleted keys, and still find all that they would find otherwise (Q1, Q2).

use std::collections::BTreeMap;
use std::ops::Range;

use base::env::Rng;
use base::metrics::Counter;
use proto::{KvError, ScanRequest};
use range::Settings;
use range::planted::{Bug, plant};

use crate::support::*;

fn name(number: u64) -> String {
    format!("k{number:05}")
}

/// Writes the value to these keys. An empty one deletes them.
async fn set(w: &World, numbers: Range<u64>, value: &str, at: u64) {
    let names: Vec<String> = numbers.map(name).collect();
    let writes: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), value)).collect();
    assert_eq!(w.commit(commit(at, &writes, at)).await, Ok(ts(at)));
}

async fn keys(w: &World, reverse: bool, at: u64) -> Vec<String> {
    let (rows, _) = w.scan(ScanRequest { reverse, ..scan("k..l", at) }).await.unwrap();
    rows.into_iter().map(|(key, _)| key).collect()
}

#[tokio::test]
async fn only_the_first_scan_steps_over_deleted_keys() {
    for reverse in [false, true] {
        let stepped = Counter::default();
        let w = world_with(&[], Settings { scanned_keys: stepped.clone(), ..settings() });
        set(&w, 0..3000, "job", 10).await;
        set(&w, 0..1000, "", 20).await;
        set(&w, 1001..2999, "", 30).await;
        assert_eq!(keys(&w, reverse, 40).await.len(), 2);

        let before = stepped.get();
        assert_eq!(keys(&w, !reverse, 40).await.len(), 2);
        w.validate(99, &["k..l"], 40, 50).await.unwrap();
        assert!(stepped.get() - before < 100, "{} keys", stepped.get() - before);

        assert_eq!(keys(&w, reverse, 25).await.len(), 2000, "an older snapshot has the rows");
        assert!(matches!(w.validate(99, &["k..l"], 25, 50).await, Err(KvError::Conflict { .. })));
        set(&w, 500..501, "again", 60).await;
        assert_eq!(keys(&w, false, 60).await, [500, 1000, 2999].map(name));
        w.prepare(prepare(70, 0, &[(&name(2000), "v")], 70)).await.unwrap();
        assert!(matches!(w.scan(scan("k..l", 80)).await, Err(KvError::Intents(_))));
    }
}

#[tokio::test]
async fn a_sweep_ends_the_dead_spans_between_rows_but_not_that_of_a_queue() {
    let stepped = Counter::default();
    let settings = Settings { scanned_keys: stepped.clone(), ..settings() };
    let offers = settings.sweep_offers.clone();
    let w = world_with(&[], settings);
    set(&w, 0..1000, "", 10).await;
    for row in 0..20 {
        set(&w, 1000 + 50 * row..1001 + 50 * row, "row", 20 + 2 * row).await;
        set(&w, 1001 + 50 * row..1050 + 50 * row, "", 21 + 2 * row).await;
    }
    let steps = async || {
        let before = stepped.get();
        assert_eq!(keys(&w, false, 100).await.len(), 20);
        stepped.get() - before
    };
    steps().await;
    offers.note_swept(&base::Span::all(), ts(5));
    assert!(steps().await < 150, "these tombstones are too young for that sweep");
    // This engine has moved nothing, so the scan meets the short runs again, and then surveys them.
    offers.note_swept(&base::Span::all(), ts(100));
    let again = steps().await;
    assert!((900..2500).contains(&again), "{again} keys");
}

#[tokio::test]
async fn q1_a_write_in_flight_is_not_hidden() {
    let finds_the_row = async || {
        let (w, row) = (world(), name(500));
        set(&w, 0..1000, "", 10).await;
        w.kv.hold(&key("k"));
        let scanning = async {
            w.kv.until_queued(&key("k"), 1).await;
            // The write is too young for this scan, which therefore does not wait for it.
            assert!(keys(&w, false, 20).await.is_empty());
            w.kv.release(&key("k"));
        };
        let (committed, ()) = tokio::join!(w.put(30, &row, "v", 30), scanning);
        committed.unwrap();
        keys(&w, false, 40).await == [row]
    };
    assert!(finds_the_row().await);
    let _planted = plant(Bug::DeadSpanMissesInFlight);
    assert!(!finds_the_row().await);
}

#[tokio::test]
async fn random_writes_and_scans_agree_with_a_model() {
    for seed in 0..4 {
        let (w, rng) = (world(), Rng::new(seed));
        let mut rows = BTreeMap::new();
        let mut snapshots = Vec::new();
        for at in 2..200 {
            let first = rng.below(5000);
            let (count, value) =
                if rng.below(3) == 0 { (1 + rng.below(500), "") } else { (1 + rng.below(20), "v") };
            set(&w, first..first + count, value, at).await;
            rows.extend((first..first + count).map(|number| (number, !value.is_empty())));
            let live: Vec<u64> = rows.iter().filter(|(_, live)| **live).map(|(number, _)| *number).collect();
            snapshots.push((at, live));
            let back = rng.below(snapshots.len() as u64) * rng.below(2);
            let (read_at, live) = &snapshots[snapshots.len() - 1 - back as usize];
            let reverse = rng.below(2) == 0;
            let mut expected: Vec<String> = live.iter().copied().map(name).collect();
            if reverse {
                expected.reverse();
            }
            assert_eq!(keys(&w, reverse, *read_at).await, expected, "seed {seed}, step {at}");
        }
    }
}
