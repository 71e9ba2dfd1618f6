//! Moves of ranges that do not end as planned.

use std::time::Duration;

use server::placement::plan::{Change, Move, Reason};

use crate::support::{add_node, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_fails_if_another_node_than_its_target_is_elected() {
    let mut nodes = Vec::new();
    for _ in 0..3 {
        add_node(&mut nodes, Duration::ZERO).await;
    }
    let mover = nodes[0].node.mover();
    let led = || mover.store.led_ranges().expect("the ranges");
    until("the range has three voters", async || {
        led().iter().any(|range| replica::Members::of(range).voters.len() == 3)
    })
    .await;
    let stopped = nodes.remove(2).node;
    let to = stopped.id();
    stopped.drain(async {}).await.expect("a clean end");

    // For this reason, the target need not confirm the log first.
    let (range, change, reason) = (led().remove(0), Change::Leader { to }, Reason::Leaving);
    let step = Move { range: range.id, generation: range.generation, change, via: None, reason };
    let error = mover.execute(&step).await.expect_err("the target is down");
    // The first node stands too, if the second one is slow.
    assert!(["node 2 was elected instead", "node 3 has not taken over"].contains(&error.as_str()), "{error}");
}
