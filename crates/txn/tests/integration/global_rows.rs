//! A commit of global rows whose reads lie in another range is staged from the start.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span};
use datum::Shards;
use datum::regions::{GLOBAL_GROUP, PRIMARY_GROUP, TABLES_GROUP};
use range::{LocalKv, ManualClock};
use storage::Reader;
use txn::Settings;

use crate::support::{begin, coordinator, get, key};

/// Writes a key of each group, all in one range. Only a staged commit leaves a record.
async fn is_staged(groups: &[u16]) -> bool {
    let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
    let kv = Arc::new(LocalKv::new(clock.clone(), &[key("a")], range::Settings::default()));
    let gateway = coordinator(1, kv.clone(), kv.clone(), clock, Settings::default(), None);
    let mut txn = begin(&gateway);
    get(&mut txn, "b").await;
    for group in groups {
        let [high, low] = group.to_be_bytes();
        let row = vec![Shards::FIRST_KEY_BYTE, 0, 0, 0, 1, high, low, 0, 1, 0, 0, 7];
        txn.put(Key::from(row), "v".into()).unwrap();
    }
    assert_eq!(txn.commit().await.unwrap().pieces, 1);
    gateway.settled().await;
    !Reader::new(kv.engine().snapshot().unwrap()).records_in(&Span::all(), 1).unwrap().is_empty()
}

/// Only the first key of the commit counted.
#[tokio::test(start_paused = true)]
async fn a_global_row_counts_wherever_it_lies_among_the_writes() {
    assert!(is_staged(&[GLOBAL_GROUP]).await);
    assert!(is_staged(&[PRIMARY_GROUP, GLOBAL_GROUP, TABLES_GROUP]).await);
    assert!(!is_staged(&[PRIMARY_GROUP, TABLES_GROUP]).await);
}
