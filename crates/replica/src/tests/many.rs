//! Many ranges: while they are idle, and after the loss of a node that leads them.

use std::time::Duration;

use base::{GroupId, NodeId};

use super::three::{IDLE, TestNetwork};
use crate::election_timer::QUIESCENT_MAX;
use crate::testing::{Disks, Setup};

const RANGES: u64 = 400;

impl TestNetwork {
    fn led_by(&self, node: NodeId) -> usize {
        let all = self.all();
        let store = all.iter().find(|(id, _)| *id == node).map(|(_, store)| store);
        store.map_or(0, |store| store.led().expect("memory can be read").len())
    }

    fn led(&self) -> usize {
        self.all().iter().map(|(node, _)| self.led_by(*node)).sum()
    }

    /// Waits for a condition that must hold soon. Returns how long it took.
    async fn until(&self, what: &str, holds: impl Fn() -> bool) -> Duration {
        let begun = tokio::time::Instant::now();
        while !holds() {
            assert!(begun.elapsed() < Duration::from_secs(30), "{what}: {} ranges are led", self.led());
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        begun.elapsed()
    }
}

/// With so many ranges, not every beat looks at all of them.
#[tokio::test(start_paused = true)]
async fn thousands_of_idle_ranges_keep_their_leaders_and_their_followers_hibernate() {
    let (network, all) = (TestNetwork::default(), 1_100);
    for node in 1..=3 {
        network.open_as(Setup { ranges: all, ..network.setup(NodeId(node)) }, &Disks::default()).await;
    }
    assert_eq!(network.all()[0].1.idle_factor(), 2);
    network.until("first elections", || network.led() == all as usize).await;
    let replicas = || {
        let stores = network.all().into_iter();
        stores.flat_map(|(_, store)| (1..=all).map(move |range| store.replica(GroupId(range)).unwrap()))
    };
    let followers_hibernate = || replicas().all(|r| r.is_leading() != r.group().is_hibernating());
    network.until("hibernation", followers_hibernate).await;
    let terms = || replicas().map(|replica| replica.incarnation().map(|led| led.term())).collect::<Vec<_>>();
    let before = terms();
    network.take_standing_max();
    tokio::time::sleep(QUIESCENT_MAX + IDLE).await;
    assert!(replicas().all(|replica| replica.is_led()) && followers_hibernate());
    assert!(terms() == before && network.take_standing_max() == 0);
    network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn the_ranges_of_a_lost_node_elect_leaders_a_few_at_a_time_and_become_quiescent_again() {
    let network = TestNetwork::default();
    for node in 1..=3 {
        let setup = Setup { ranges: RANGES, ..network.setup(NodeId(node)) };
        network.open_as(setup, &Disks::default()).await;
    }
    let all = RANGES as usize;
    network.until("first elections", || network.led() == all).await;
    let lost = NodeId(1);
    for (_, store) in network.all().iter().filter(|(node, _)| *node != lost) {
        store.transfer_leaderships(|_| Some(lost)).await;
    }
    network.until("leadership transfers", || network.led_by(lost) == all).await;
    tokio::time::sleep(IDLE).await;

    network.take_standing_max();
    let before = network.sent();
    network.cut(lost);
    let took = network.until("elections", || network.led() == all).await;
    assert!(took < Duration::from_secs(1), "{took:?}");
    let standing = network.take_standing_max();
    assert!(standing <= 64, "{standing} ranges of a node stood for election at once");
    tokio::time::sleep(IDLE).await;
    let sent = network.sent() - before;
    assert!(sent < RANGES * 30, "{sent} messages for {RANGES} ranges");
    network.shutdown().await;
}
