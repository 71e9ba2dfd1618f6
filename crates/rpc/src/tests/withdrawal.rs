//! A node that has withdrawn because it is sick (SN6).

use super::*;
use crate::{Condition, Trouble};

const HUNG: Condition = Condition { trouble: Some(Trouble::Hung), is_withdrawn: true };

async fn until(what: &str, holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(WITHIN, waiting).await.expect(what);
}

#[tokio::test]
async fn sn6_calls_fail_in_both_directions_while_pings_go_on() {
    let versions = Versions::at(Version::NEWEST);
    // The clock of the first node stops at its bound, as it does when the disk hangs.
    let wall = at(1000);
    let reading = wall.clone();
    let physical = Arc::new(move || reading.load(Ordering::SeqCst));
    let options = Options { max_offset: MAX_OFFSET, ..Options::default() };
    let clock = Clock::new(physical.clone(), Arc::new(MemoryBound::default()), options).expect("a clock");
    clock.extend().expect("a bound");
    let sick = Node::start_with(clock, 1, (0, 1), 7, Vec::new(), versions).await;
    let known = vec![sick.network.me().clone()];
    let other = Node::start_with(Clock::in_memory(physical, MAX_OFFSET), 2, (0, 1), 7, known, versions).await;
    assert_eq!((other.call(1, b"x").await, sick.call(2, b"y").await), ("n2: x".into(), "n1: y".into()));

    let network = other.network.clone();
    let in_flight = tokio::spawn(async move { network.call(NodeId(1), Version::OLDEST, b"wait").await });
    sick.echo.begun.notified().await;
    sick.network.set_condition(HUNG);
    wall.fetch_add(60_000_000_000, Ordering::SeqCst);
    assert_eq!(in_flight.await.expect("no panic"), Err(CallError::Lost(NodeId(1))));
    until("the other node learns it", || other.network.condition_of(NodeId(1)) == Some(HUNG)).await;
    assert!(other.network.silent_for(NodeId(1)).is_some() && other.network.running().is_empty());
    for (from, to) in [(&other, NodeId(1)), (&sick, NodeId(2))] {
        assert_eq!(from.network.call(to, Version::OLDEST, b"x").await, Err(CallError::NotSent(to)));
    }
    let slow = Condition { trouble: Some(Trouble::Slow), is_withdrawn: false };
    other.network.set_condition(slow);
    until("the sick node hears pongs", || sick.network.condition_of(NodeId(2)) == Some(slow)).await;

    sick.clock.extend().expect("a bound");
    sick.network.set_condition(Condition::default());
    assert_eq!((other.call(1, b"x").await, sick.call(2, b"y").await), ("n2: x".into(), "n1: y".into()));
}

#[tokio::test]
async fn sn6_a_node_that_was_given_up_is_not_listed_again_until_it_returns() {
    let versions = Versions::at(Version::NEWEST);
    let sick = Node::with_versions(1, versions, Vec::new()).await;
    let other = Node::with_versions(2, versions, vec![sick.network.me().clone()]).await;
    assert_eq!((other.call(1, b"x").await, sick.call(2, b"y").await), ("n2: x".into(), "n1: y".into()));
    let runs = || other.network.known_runs(Duration::ZERO).map(|runs| runs.into_keys().collect::<Vec<_>>());

    sick.network.set_condition(HUNG);
    until("the other node learns it", || other.network.condition_of(NodeId(1)) == Some(HUNG)).await;
    other.network.forget(NodeId(1), sick.network.me().process);
    let slow = Condition { trouble: Some(Trouble::Slow), is_withdrawn: false };
    other.network.set_condition(slow);
    until("the sick node hears pongs", || sick.network.condition_of(NodeId(2)) == Some(slow)).await;
    until("rounds do without it", || runs() == Some(vec![NodeId(2)])).await;

    sick.network.set_condition(Condition::default());
    assert_eq!(sick.call(2, b"y").await, "n1: y");
    assert_eq!(runs(), Some(vec![NodeId(1), NodeId(2)]));
}
