//! Which scans wake a range, on a node that leads many awake ones.

use base::{Key, Span};
use proto::{Request, ScanRequest};

use super::export::start;
use crate::testing::{R1, get};

/// Scans these spans one after the other. Returns whether the range is quiescent after each.
async fn quiescent_after(spans: &[[&str; 2]], reverse: bool) -> Vec<bool> {
    let (network, leader) = start().await;
    let replica = leader.replica(R1).unwrap();
    let mut found = Vec::new();
    for ends in spans {
        let Request::Get(point) = get("k") else { panic!("not a read of a key") };
        let span = Span::new(Key::from(ends[0].as_bytes()), Key::from(ends[1].as_bytes()));
        let scan =
            ScanRequest { span, reverse, row_limit: 1, byte_limit: 0, program: None, read: point.read };
        replica.pretend_many_awake_ranges();
        leader.send(R1, Request::Scan(scan)).await.unwrap();
        found.push(replica.is_quiescent());
    }
    network.shutdown().await;
    found
}

/// The second page woke the range, so a full backup woke all ranges but the smallest.
#[tokio::test(start_paused = true)]
async fn further_pages_leave_a_range_quiescent_and_a_repeated_scan_wakes_it() {
    let forward = [["a", "z"], ["l", "z"], ["m", "z"], ["a", "z"]];
    assert_eq!(quiescent_after(&forward, false).await, [true, true, true, false]);
    let backward = [["a", "z"], ["a", "k"], ["a", "k"]];
    assert_eq!(quiescent_after(&backward, true).await, [true, true, false]);
}
