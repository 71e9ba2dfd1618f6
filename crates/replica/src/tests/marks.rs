//! Reads at a follower under a mark (FR5), and the state that it keeps in memory for them (FR4).

use base::{GroupId, Key, NodeId, Span, Timestamp};
use proto::{ClearSpanRequest, KvError, Mark, MarkRequest, Request, Response};

use super::split::split;
use super::three::{IDLE, TestNetwork};
use crate::Store;
use crate::planted::{Bug, Bugs};
use crate::testing::{Disks, R1, Setup, commit, get, now};

/// The leader and a follower of a range that has the key `k`.
async fn start(bugs: Bugs) -> (TestNetwork, Store, Store) {
    let network = TestNetwork::default();
    for node in (1..=3).map(NodeId) {
        let setup = Setup { real: true, bugs: bugs.clone(), ..network.setup(node) };
        network.open_as(setup, &Disks::default()).await;
    }
    tokio::time::sleep(IDLE).await;
    let find = |leads: bool| {
        let mut stores = network.all().into_iter().map(|(_, store)| store);
        stores.find(|store| store.replica(R1).unwrap().is_leading() == leads).unwrap()
    };
    let (leader, follower) = (find(true), find(false));
    leader.send(R1, commit(&["k"])).await.unwrap();
    (network, leader, follower)
}

/// A mark of the keys below `m` for this read.
async fn mark(leader: &Store, follower: &Store, read: &Request) -> Mark {
    let read = read.read_options().unwrap().clone();
    let span = Span::new(Key::MIN, Key::from(&b"m"[..]));
    let request = MarkRequest { span, read, applied: follower.applied(R1).unwrap() };
    match leader.send(R1, Request::Mark(request)).await {
        Ok(Response::Mark(mark)) => mark,
        other => panic!("{other:?}"),
    }
}

/// Whether the key has a value. `None` if the read was declined.
fn found(answer: Option<Result<Response, KvError>>) -> Option<bool> {
    match answer? {
        Ok(Response::Get(values)) => Some(values[0].is_some()),
        other => panic!("{other:?}"),
    }
}

/// What a request and a plain call find at the follower.
async fn read(follower: &Store, request: &Request, mark: Mark) -> [Option<bool>; 2] {
    let sent = found(follower.read_marked(R1, request.clone(), mark).await);
    [sent, found(follower.try_read_at_follower(R1, request, Some(mark)).ok().map(Ok))]
}

#[tokio::test(start_paused = true)]
async fn a_follower_serves_the_last_commit_without_waiting_for_a_deferred_notice() {
    let (network, leader, follower) = start(Bugs::default()).await;
    let (request, began) = (get("k"), tokio::time::Instant::now());
    assert_eq!(follower.mark_source(R1, request.read_options().unwrap()).unwrap().0, leader.node());
    assert_eq!(leader.mark_source(R1, request.read_options().unwrap()), None);
    let mark = mark(&leader, &follower, &request).await;
    assert!(follower.await_applied(R1, mark.applied).await);
    assert!(began.elapsed().as_millis() < 20, "{:?}", began.elapsed());
    assert_eq!(read(&follower, &request, mark).await, [Some(true); 2]);
    network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_with_a_bad_disk_asks_for_no_mark_and_uses_none() {
    let (network, leader, follower) = start(Bugs::default()).await;
    let request = get("k");
    let mark = mark(&leader, &follower, &request).await;
    assert!(follower.await_applied(R1, mark.applied).await);
    follower.set_bad_disk(true);
    assert_eq!(follower.mark_source(R1, request.read_options().unwrap()), None);
    assert_eq!(read(&follower, &request, mark).await, [None; 2]);
    follower.set_bad_disk(false);
    assert_eq!(read(&follower, &request, mark).await, [Some(true); 2]);
    network.shutdown().await;
}

/// What a follower that misses a commit answers under a later mark.
async fn read_behind(bugs: Bugs) -> [Option<bool>; 2] {
    let (network, leader, follower) = start(bugs).await;
    network.block_range(follower.node(), R1);
    leader.send(R1, commit(&["l"])).await.unwrap();
    let request = get("l");
    let mark = mark(&leader, &follower, &request).await;
    let _has_caught_up = follower.await_applied(R1, mark.applied).await;
    let answers = read(&follower, &request, mark).await;
    network.shutdown().await;
    answers
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_lags_declines() {
    assert_eq!(read_behind(Bugs::default()).await, [None; 2]);
    assert_eq!(read_behind(Bugs::planted(Bug::ReadBeforeMarkApplied)).await, [Some(false); 2]);
}

/// Whether a follower serves an old read of `x` once it has applied a command.
async fn serves_after(command: impl Fn() -> Request) -> [bool; 2] {
    let (network, leader, follower) = start(Bugs::default()).await;
    let mut old = get("x");
    let options = old.read_options_mut().unwrap();
    (options.read_ts, options.uncertainty_limit) = (Timestamp::new(1, 0), Timestamp::new(1, 0));
    assert_eq!(read(&follower, &old, Mark { applied: 0, limit: None }).await, [Some(false); 2]);
    leader.send(R1, command()).await.unwrap();
    let mark = mark(&leader, &follower, &get("k")).await;
    assert!(follower.await_applied(R1, mark.applied).await);
    let answers = read(&follower, &old, mark).await;
    network.shutdown().await;
    answers.map(|answer| answer.is_some())
}

#[tokio::test(start_paused = true)]
async fn a_follower_serves_no_key_that_has_left_and_no_timestamp_that_was_collected() {
    let splitting = || split("m", GroupId(2));
    let clearing = || {
        let span = Span::point(Key::from(&b"x"[..]));
        Request::ClearSpan(ClearSpanRequest { span, read_below: now().sub(IDLE * 100) })
    };
    assert_eq!([serves_after(splitting).await, serves_after(clearing).await], [[false; 2]; 2]);
    let _planted = range::planted::plant(range::planted::Bug::AppliedStateOutlivesChange);
    assert_eq!([serves_after(splitting).await, serves_after(clearing).await], [[true; 2]; 2]);
}
