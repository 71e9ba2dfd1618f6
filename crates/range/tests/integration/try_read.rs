//! A plain call has the effects of a read, and gives up where a read would wait or fail.

use bytes::Bytes;
use proto::{
    GetRequest, LockStrength, LockWait, ReadOptions, Request, Response, SHORT_SCAN_KEYS, ScanRequest,
    WouldWait,
};
use range::Leaseholder;

use crate::support::{World, commit, key, locking, prepare, read, scan, settings, ts, world, world_with};

fn get_all(range: &Leaseholder, names: &[&str], read: ReadOptions) -> Result<Vec<Option<Bytes>>, WouldWait> {
    let keys = names.iter().map(|name| key(name)).collect();
    match range.try_read(&Request::Get(GetRequest { keys, read }))? {
        Response::Get(values) => Ok(values),
        other => panic!("{other:?}"),
    }
}

fn get_k(range: &Leaseholder, read: &ReadOptions) -> Result<Option<Bytes>, WouldWait> {
    Ok(get_all(range, &["k"], read.clone())?.remove(0))
}

fn get(world: &World, read_ts: u64) -> Result<Option<Bytes>, WouldWait> {
    get_k(&world.kv.range(&key("k")), &read(None, ts(read_ts), ts(read_ts + 50)))
}

/// The number of rows, and whether a part of the span is left.
fn count(range: &Leaseholder, request: ScanRequest) -> Result<(usize, bool), WouldWait> {
    match range.try_read(&Request::Scan(request))? {
        Response::Scan(found) => Ok((found.rows.len(), found.resume.is_some())),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn it_keeps_later_writes_above_it_and_passes_no_earlier_one() {
    let world = world();
    assert_eq!(get(&world, 500), Ok(None));
    assert!(world.put(1, "k", "a", 400).await.unwrap() > ts(500), "T1");
    assert_eq!(get(&world, 490), Err(WouldWait), "uncertain");
    assert_eq!(get(&world, 600), Ok(Some("a".into())));
    world.kv.hold(&key("k"));
    let mut writing = Box::pin(world.prepare(prepare(2, 1, &[("k", "b")], 700)));
    assert!(futures::FutureExt::now_or_never(&mut writing).is_none());
    assert_eq!(get(&world, 800), Err(WouldWait), "in flight");
    world.kv.release(&key("k"));
    writing.await.unwrap();
    assert_eq!(get(&world, 800), Err(WouldWait), "an intent");
}

#[tokio::test]
async fn it_locks_only_a_free_and_unchanged_row() {
    let world = world();
    world.put(1, "k", "a", 400).await.unwrap();
    let range = world.kv.range(&key("k"));
    let lock = |id, read_ts| {
        let lock = locking(LockStrength::Update, LockWait::NoWait);
        get_k(&range, &ReadOptions { lock, ..read(Some(id), ts(read_ts), ts(read_ts)) })
    };
    assert_eq!(lock(2, 300), Err(WouldWait));
    assert_eq!(range.load().1, 0);
    assert_eq!(lock(3, 500), Ok(Some("a".into())));
    assert_eq!(lock(2, 500), Err(WouldWait));
    assert_eq!(range.load().1, 1);
}

#[tokio::test]
async fn only_its_leaseholder_serves_a_cached_key() {
    let world = world_with(&["m"], settings());
    let options = read(None, ts(500), ts(500));
    let range = world.kv.range(&key("k"));
    assert_eq!(get_k(&range, &options), Ok(None));
    assert_eq!(get_k(&world.kv.range(&key("z")), &options), Err(WouldWait));
    assert_eq!(get_all(&range, &["k", "z"], options.clone()), Err(WouldWait));
    assert_eq!(count(&range, scan("a..z", 500)), Err(WouldWait));
    assert_eq!(count(&range, scan("a..m", 500)), Ok((0, false)));
    range.close();
    assert_eq!(count(&range, scan("a..m", 500)), Err(WouldWait));
    assert_eq!(get_k(&range, &options), Err(WouldWait));
}

#[tokio::test]
async fn several_keys_and_a_span_are_read_like_one_key() {
    for is_scan in [false, true] {
        let world = world();
        let range = world.kv.range(&key("k"));
        let rows = |read_ts: u64| {
            let options = read(None, ts(read_ts), ts(read_ts + 50));
            match is_scan {
                true => count(&range, ScanRequest { read: options, ..scan("j..l", 0) }).map(|found| found.0),
                false => get_all(&range, &["j", "k"], options).map(|all| all.iter().flatten().count()),
            }
        };
        assert_eq!(rows(500), Ok(0));
        assert!(world.put(1, "k", "a", 400).await.unwrap() > ts(500), "T1");
        assert_eq!(rows(490), Err(WouldWait), "uncertain");
        assert_eq!(rows(600), Ok(1));
        world.kv.hold(&key("k"));
        let mut writing = Box::pin(world.prepare(prepare(2, 1, &[("k", "b")], 700)));
        assert!(futures::FutureExt::now_or_never(&mut writing).is_none());
        assert_eq!(rows(800), Err(WouldWait), "in flight");
        world.kv.release(&key("k"));
        writing.await.unwrap();
        assert_eq!(rows(800), Err(WouldWait), "an intent");
    }
}

#[tokio::test]
async fn a_long_or_locking_read_is_left_to_a_request() {
    let world = world();
    let names: Vec<String> = (0..=SHORT_SCAN_KEYS.get()).map(|n| format!("k{n:04}")).collect();
    let writes: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "a")).collect();
    world.commit(commit(1, &writes, 400)).await.unwrap();
    let range = world.kv.range(&key("k"));
    assert_eq!(count(&range, scan("k..l", 500)), Err(WouldWait));
    assert_eq!(count(&range, ScanRequest { row_limit: 1, ..scan("k..l", 500) }), Ok((1, true)));
    let lock = locking(LockStrength::Update, LockWait::NoWait);
    let options = ReadOptions { lock, ..read(Some(2), ts(500), ts(500)) };
    assert_eq!(get_all(&range, &["k0000", "k0001"], options.clone()), Err(WouldWait));
    assert_eq!(count(&range, ScanRequest { row_limit: 1, read: options, ..scan("k..l", 0) }), Err(WouldWait));
    assert_eq!(range.load().1, 0);
}
