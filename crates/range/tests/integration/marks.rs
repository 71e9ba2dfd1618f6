//! What a mark promises to the follower that reads under it (FR5).

use std::time::Duration;

use base::Timestamp;
use proto::{Decision, Mark, MarkRequest, Request, Response};
use range::planted::{Bug, plant};

use crate::support::*;

/// The time of [`settled_world`].
const LATER: u64 = NOW + 10 * OFFSET;

/// A world whose clock has advanced far beyond the start of its range.
fn settled_world() -> World {
    let world = world();
    world.clock.advance(Duration::from_nanos(10 * OFFSET));
    world
}

async fn mark(world: &World, read_ts: u64) -> Mark {
    let read = read(Some(9), ts(read_ts), ts(read_ts + OFFSET));
    let request = Request::Mark(MarkRequest { span: span("a..m"), read, applied: 0 });
    match world.kv.range(&key("a")).execute(request).await {
        Ok(Response::Mark(mark)) => mark,
        other => panic!("{other:?}"),
    }
}

/// The timestamp of a prepare that asks for one below the snapshot of a mark.
async fn prepared_after_mark() -> Timestamp {
    let world = settled_world();
    mark(&world, LATER - 5).await;
    world.prepare(prepare(1, 1, &[("c", "v")], LATER - 10)).await.unwrap()
}

#[tokio::test]
async fn nothing_is_written_below_a_mark() {
    assert!(prepared_after_mark().await > ts(LATER - 5));
    let _planted = plant(Bug::MarkIsNoRead);
    assert!(prepared_after_mark().await <= ts(LATER - 5));
}

#[tokio::test]
async fn the_clock_of_the_leaseholder_shortens_the_uncertainty_interval() {
    let world = settled_world();
    let written = world.put(1, "c", "v", LATER).await.unwrap();
    world.prepare(prepare(2, 1, &[("x", "beside the span")], LATER)).await.unwrap();
    let limit = mark(&world, LATER - 5).await.limit.unwrap();
    assert!(written <= limit && limit < ts(LATER + 1), "{written} {limit}");
}

/// Whether a follower that has applied the resolution of an acknowledged commit would ignore its version.
async fn hides_a_commit() -> bool {
    let world = settled_world();
    world.prepare(prepare(1, 1, &[("c", "v")], LATER - 10)).await.unwrap();
    // A clock that is ahead has chosen this timestamp, in another range.
    let commit_ts = ts(LATER + OFFSET / 2);
    let before = mark(&world, LATER).await;
    world.resolve(1, &["c"], Decision::Committed(commit_ts)).await.unwrap();
    assert!(mark(&world, LATER).await.limit.unwrap() >= commit_ts);
    before.limit.is_some_and(|limit| limit < commit_ts)
}

#[tokio::test]
async fn an_intent_keeps_the_whole_uncertainty_interval() {
    assert!(!hides_a_commit().await);
    let _planted = plant(Bug::MarkIgnoresIntents);
    assert!(hides_a_commit().await);
}
