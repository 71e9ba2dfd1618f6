//! What a read finds.

use std::path::Path;

use base::metrics::Registry;
use history::{Config, Execution, Kind, LastStop, Query, Record};
use security::sealing::Secret;

use crate::support::{MB, all, config, event, events, moments, noise, open, open_with, write};

#[tokio::test(start_paused = true)]
async fn each_record_is_found_once_and_outlives_its_process() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("history");
    let first = open(&folder, &[]);
    assert_eq!(first.last_stop().await, LastStop::Unknown);
    write(&first, 1).await;
    assert!(!first.needs_flush());
    first.record(event(2, "in memory"));
    assert!(first.needs_flush());
    assert_eq!(events(&first).await, [1, 2]);
    first.close(true).await;
    assert_eq!(events(&first).await, [1, 2]);

    let killed = open(&folder, &[]);
    assert_eq!(killed.last_stop().await, LastStop::Clean);
    write(&killed, 3).await;
    killed.record(event(4, "lost"));
    let third = open(&folder, &[]);
    assert_eq!(third.last_stop().await, LastStop::Unclean);
    assert_eq!(events(&third).await, [1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn queries_are_right_although_the_clock_steps_back() {
    let dir = tempfile::tempdir().unwrap();
    let (history, rng) = (open(dir.path(), &[]), base::env::Rng::new(1));
    let mut recorded = Vec::new();
    for number in 0..600_u32 {
        let at = i64::from(number % 250) + rng.below(5) as i64;
        let statement = noise(i64::from(number), 100);
        let record =
            Record::Execution(Execution { at, query_id: rng.below(3), statement, ..Execution::default() });
        history.record(record.clone());
        recorded.push(record);
        if number % 35 == 34 {
            history.flush().await;
        }
    }
    recorded.sort_by_key(Record::at);
    for _ in 0..100 {
        let from = rng.below(250) as i64;
        let query = Query {
            kind: Kind::Execution,
            from,
            to: from + rng.below(100) as i64,
            query_id: Some(rng.below(6)).filter(|id| *id < 3),
            roles: None,
            limit: rng.below(80) as usize,
        };
        let expected: Vec<Record> = recorded.iter().filter(|it| query.matches(it)).cloned().collect();
        let newest = &expected[expected.len().saturating_sub(query.limit)..];
        let excerpt = history.read(query.clone()).await;
        assert!(!excerpt.is_partial && excerpt.records == newest, "{query:?}");
    }
    assert!(moments(&history, all(Kind::Event)).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_is_too_large_has_the_newest_records_and_says_so() {
    let dir = tempfile::tempdir().unwrap();
    let history = open_with(Config { bytes_max: 64 * MB, ..config(dir.path()) }, &Registry::default());
    let detail = "x".repeat(250_000);
    for at in 1..=140 {
        history.record(event(at, &detail));
        history.flush().await;
    }
    let excerpt = history.read(all(Kind::Event)).await;
    assert!(excerpt.is_partial);
    assert_eq!(excerpt.records.iter().map(Record::at).collect::<Vec<i64>>(), (7..=140).collect::<Vec<i64>>());
}

/// Nodes have such files, and send each other these records. No command rewrites them.
#[tokio::test(start_paused = true)]
async fn the_files_of_format_1_open() {
    let recorded = Path::new("testdata/format-1");
    for (name, keys) in [("plain", Vec::new()), ("sealed", vec![Secret::from_bytes([7; 32])])] {
        let history = open(&recorded.join(name), &keys);
        let mut found = String::new();
        for kind in [Kind::Metrics, Kind::Statement, Kind::Session, Kind::Execution, Kind::Event] {
            let excerpt = history.read(Query { from: 1000, to: 1000, ..all(kind) }).await;
            found.extend(excerpt.records.iter().map(|record| format!("{record:?}\n")));
        }
        assert_eq!(found, std::fs::read_to_string(recorded.join("records.txt")).unwrap(), "{name}");
    }
}
