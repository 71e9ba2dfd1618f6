//! Moves of ranges that do not end as planned.

use std::time::Duration;

use proto::RangeDescriptor;
use server::placement::mover::Mover;
use server::placement::plan::{Change, Move, Reason};

use crate::support::{TestNode, three_nodes, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_fails_if_another_node_than_its_target_is_elected() {
    let mut nodes = three_voters().await;
    let stopped = nodes.remove(2).node;
    let to = stopped.id();
    stopped.drain(async {}).await.expect("a clean end");

    // If the other node is slow, the leaseholder is elected again, and the move fails for that reason.
    until("the other node is elected", async || {
        let Some((mover, range)) = led_range(&nodes) else { return false };
        // For a node that leaves, the target need not confirm the log first.
        let (change, reason) = (Change::Leader { to }, Reason::Leaving);
        let step = Move { range: range.id, generation: range.generation, change, via: None, reason };
        mover.execute(&step).await.expect_err("the target is down").ends_with("was elected instead")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfers_to_a_quarantined_voter_do_not_keep_it_from_being_removed() {
    let nodes = three_voters().await;
    let (mover, range) = led_range(&nodes).expect("a leaseholder");
    let (leader, damaged): (Vec<_>, Vec<_>) =
        nodes.iter().map(|test| test.node.store()).partition(|store| store.is_leading(range.id));
    damaged[0].quarantine_all().await.expect("marks");

    let (change, reason) = (Change::Leader { to: damaged[0].node() }, Reason::Leaders);
    let step = Move { range: range.id, generation: range.generation, change, via: None, reason };
    until("the voters change", async || {
        if !leader[0].lost_log(range.id).is_empty() {
            let why = mover.execute(&step).await.expect_err("the target takes no part");
            assert!(
                why.ends_with("must be rebuilt first") || leader[0].lost_log(range.id).is_empty(),
                "{why}"
            );
        }
        led_range(&nodes).is_some_and(|(_, now)| now.generation > range.generation)
    })
    .await;
}

/// Three nodes that vote in one range.
async fn three_voters() -> Vec<TestNode> {
    let nodes = three_nodes(Duration::ZERO).await;
    until("the range has three voters", async || {
        led_range(&nodes).is_some_and(|(_, range)| replica::Members::of(&range).voters.len() == 3)
    })
    .await;
    nodes
}

/// The only range, and the mover of the node that leads it.
fn led_range(nodes: &[TestNode]) -> Option<(Mover, RangeDescriptor)> {
    nodes.iter().find_map(|test| Some((test.node.mover(), test.node.store().led_ranges().ok()?.pop()?)))
}
