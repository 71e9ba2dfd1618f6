//! Moves of ranges that do not end as planned.

use placement_planner::plan::{Change, Move, Reason};

use crate::support::{led_range, three_voters, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_fails_if_another_node_than_its_target_is_elected() {
    let mut nodes = three_voters(|_| {}).await;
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
    let nodes = three_voters(|_| {}).await;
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_urgent_move_of_a_leadership_is_tried_while_a_follower_catches_up() {
    let mut nodes = three_voters(|config| config.log_bytes_max = 128 << 10).await;
    let (client, _connection) = nodes[0].connect().await;
    // A log is kept only while it is smaller than its range.
    let fill =
        "CREATE TABLE t (v text); INSERT INTO t SELECT repeat('v', 1000) FROM generate_series(1, 4000)";
    client.batch_execute(fill).await.expect("rows");
    let stopped = nodes.remove(2).node;
    let away = stopped.id();
    stopped.drain(async {}).await.expect("a clean end");

    let (mover, range) = led_range(&nodes).expect("a leaseholder");
    let (leader, other): (Vec<_>, Vec<_>) =
        nodes.iter().map(|test| test.node.store()).partition(|store| store.is_leading(range.id));
    until("the follower lacks most of a long log", async || {
        client.batch_execute("INSERT INTO t VALUES (repeat('v', 1000))").await.expect("a row");
        leader[0].catching_up(range.id) == Some(away)
    })
    .await;
    let change = Change::Leader { to: other[0].node() };
    let step = |reason| Move { range: range.id, generation: range.generation, change, via: None, reason };
    let refusal = Err(format!("its replica on node {} is catching up", away.0));
    assert_eq!(mover.execute(&step(Reason::Leaders)).await, refusal);
    assert_ne!(mover.execute(&step(Reason::Constraints)).await, refusal);
}
