//! A history in a temporary folder, and its events.

use std::path::{Path, PathBuf};

use base::metrics::Registry;
use history::{Config, Event, History, Kind, Query, Record};
use security::sealing::Secret;

pub const MB: u64 = 1 << 20;

pub fn config(folder: &Path) -> Config {
    Config { folder: folder.to_owned(), bytes_max: MB, keys: Vec::new() }
}

pub fn open_with(config: Config, metrics: &Registry) -> History {
    History::new(base::env::os::env(), metrics, config, || true)
}

pub fn open(folder: &Path, keys: &[Secret]) -> History {
    open_with(Config { keys: keys.to_vec(), ..config(folder) }, &Registry::default())
}

pub fn event(at: i64, detail: &str) -> Record {
    Record::Event(Event { at, detail: detail.to_owned(), ..Event::default() })
}

/// Writes a block with one event.
pub async fn write(history: &History, at: i64) {
    history.record(event(at, "written"));
    history.flush().await;
}

pub fn all(kind: Kind) -> Query {
    Query { kind, from: i64::MIN, to: i64::MAX, query_id: None, roles: None, limit: usize::MAX }
}

/// The moments of a complete answer.
pub async fn moments(history: &History, query: Query) -> Vec<i64> {
    let excerpt = history.read(query).await;
    assert!(!excerpt.is_partial);
    excerpt.records.iter().map(Record::at).collect()
}

pub async fn events(history: &History) -> Vec<i64> {
    moments(history, all(Kind::Event)).await
}

pub fn files(folder: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()).collect()
}

pub fn disk_bytes(folder: &Path) -> u64 {
    files(folder).iter().map(|path| path.metadata().expect("a file").len()).sum()
}

pub fn count(metrics: &Registry, name: &'static str) -> u64 {
    metrics.counter(name, &[], "").get()
}

/// Text that compresses badly, and is the same for the same seed.
pub fn noise(seed: i64, length: usize) -> String {
    let mut bytes = vec![0_u8; length];
    base::env::Rng::new(seed as u64).fill(&mut bytes);
    bytes.into_iter().map(|byte| char::from(b'0' + byte % 64)).collect()
}
