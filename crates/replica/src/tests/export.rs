//! What exports cost an idle range, and who serves them without a leaseholder.

use base::{Key, NodeId, Timestamp};
use proto::{ExportPosition, ExportRequest, KvError, Request, Response};

use super::three::{IDLE, TestNetwork};
use crate::Store;
use crate::testing::{Disks, R1, Setup, commit, now};

/// A quiescent range with one version, and its leader.
pub(super) async fn start() -> (TestNetwork, Store) {
    let network = TestNetwork::default();
    for node in (1..=3).map(NodeId) {
        network.open_as(Setup { real: true, ..network.setup(node) }, &Disks::default()).await;
    }
    tokio::time::sleep(IDLE).await;
    let mut stores = network.all().into_iter().map(|(_, store)| store);
    let leader = stores.find(|store| store.replica(R1).unwrap().is_leading()).unwrap();
    leader.send(R1, commit(&["k"])).await.unwrap();
    tokio::time::sleep(IDLE).await;
    (network, leader)
}

/// The number of versions up to this timestamp.
async fn export(store: &Store, upto: Timestamp) -> Result<usize, KvError> {
    let (from, after) = (ExportPosition::start_of(Key::MIN), Timestamp::ZERO);
    let request = ExportRequest { from, end: Key::MAX, after, upto, all_versions: true, bytes_max: u64::MAX };
    match store.send(R1, Request::Export(request)).await? {
        Response::Export(page) => Ok(page.versions.len()),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_export_costs_an_idle_range_one_round_of_heartbeats() {
    let (network, leader) = start().await;
    let before = network.sent();
    for _ in 0..20 {
        assert_eq!(export(&leader, now()).await, Ok(1));
        assert!(leader.replica(R1).unwrap().is_quiescent());
        tokio::time::sleep(IDLE * 3 / 10).await;
    }
    // Without exports there are up to 130 in this minute.
    let sent = network.sent() - before;
    assert!(sent <= 130 + 20 * 2, "{sent} messages");
    network.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_closed_timestamp_is_exported_without_a_quorum() {
    let (network, leader) = start().await;
    let closed = leader.replica(R1).unwrap().closed_ts();
    let (_, follower) = network.all().into_iter().find(|(node, _)| *node != leader.node()).unwrap();
    assert!(matches!(export(&follower, closed.sub(IDLE)).await, Err(KvError::NotLeader { .. })));
    network.cut(leader.node());
    tokio::time::sleep(IDLE).await;
    assert_eq!(export(&leader, closed).await, Ok(1));
    assert!(export(&leader, now()).await.is_err());
    network.shutdown().await;
}
