//! A Get as a plain call has the effects of a read, and gives up where a read would wait or fail.

use proto::{LocalRead, LockStrength, LockWait, ReadOptions, WouldWait};

use crate::support::{World, key, locking, prepare, read, settings, ts, world, world_with};

fn get(world: &World, read_ts: u64) -> LocalRead {
    world.kv.range(&key("k")).try_get(&key("k"), &read(None, ts(read_ts), ts(read_ts + 50)))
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
        range.try_get(&key("k"), &ReadOptions { lock, ..read(Some(id), ts(read_ts), ts(read_ts)) })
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
    assert_eq!(range.try_get(&key("k"), &options), Ok(None));
    assert_eq!(world.kv.range(&key("z")).try_get(&key("k"), &options), Err(WouldWait));
    range.close();
    assert_eq!(range.try_get(&key("k"), &options), Err(WouldWait));
}
