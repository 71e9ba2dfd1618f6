//! Coarse increments, and chains that begin without a full backup.

use std::time::Duration;

use backup_files::{Error, verify};
use base::Span;
use external_storage::Store as _;

use crate::history::{History, at, table};

/// Five increments.
const PERIOD: Duration = Duration::from_nanos(50);

/// Returns the number of increments in each group.
async fn merge(history: &History, running: &[u64]) -> Vec<usize> {
    let running: Vec<_> = running.iter().copied().map(at).collect();
    let groups = history.collection.list().await.unwrap().groups_to_merge(&history.tip, PERIOD, &running);
    for group in &groups {
        history.collection.merge_increments(group.clone()).await.unwrap();
    }
    groups.iter().map(Vec::len).collect()
}

async fn check(history: &History, moments: impl IntoIterator<Item = u64>) {
    for moment in moments.into_iter().map(at) {
        assert_eq!(&history.read(None, Some(moment), &Span::all()).await.unwrap(), history.state(moment));
    }
    let report = verify(&history.collection, None).await.unwrap();
    assert_eq!((report.problems, report.unused), (vec![], vec![]));
}

#[tokio::test]
async fn coarse_increments_shorten_paths_and_replace_the_small_ones() {
    for seed in 0..4 {
        let mut history = History::new(seed, seed < 2).await;
        for number in 1..=12 {
            history.increment(true, (number == 3).then(|| table(1))).await;
        }
        assert_eq!(merge(&history, &[]).await, [5, 5]);
        assert_eq!(merge(&history, &[]).await, [0; 0]);
        check(&history, 1_000..=1_120).await;

        let (collection, tip) = (&history.collection, &history.tip);
        assert_eq!(collection.path(None, None).await.unwrap().0.len(), 5);
        let listing = collection.list().await.unwrap();
        assert_eq!(listing.lasting_end(tip), Some(at(1_100)));
        let starts_after = |position| -> Vec<u64> {
            let path = listing.increments_after(tip, at(position)).unwrap();
            path.iter().map(|layer| layer.start.unwrap().wall).collect()
        };
        assert_eq!(starts_after(1_020), [1_000, 1_050, 1_100, 1_110]);
        assert_eq!(starts_after(1_090), [1_090, 1_100, 1_110]);
        assert_eq!(listing.increments_after(tip, at(990)), None);

        assert_eq!(collection.delete_replaced(&listing, &tip.chain, at(1_099)).await, Ok(5));
        check(&history, [1_000].into_iter().chain(1_050..=1_120)).await;
        let lost = history.read(None, Some(at(1_020)), &Span::all()).await;
        assert!(matches!(lost, Err(Error::NotCovered { .. })), "{lost:?}");
    }
}

#[tokio::test]
async fn a_coarse_increment_ends_at_a_running_full_backup() {
    let mut history = History::new(1, false).await;
    for _ in 0..5 {
        history.increment(false, None).await;
    }
    assert_eq!(merge(&history, &[1_020]).await, [2, 3]);
    check(&history, [1_020, 1_050]).await;
}

#[tokio::test]
async fn an_increment_that_another_one_needs_is_not_deleted() {
    let mut history = History::new(1, false).await;
    for _ in 0..5 {
        history.increment(false, None).await;
    }
    merge(&history, &[]).await;
    let branch = history.tip.increment(at(1_055), 1);
    let branch = backup_files::LayerName { start: Some(at(1_040)), ..branch };
    history.store.put(&branch.manifest(), "".into()).await.unwrap();
    let listing = history.collection.list().await.unwrap();
    assert_eq!(history.collection.delete_replaced(&listing, &branch.chain, at(1_050)).await, Ok(0));
}

#[tokio::test]
async fn a_chain_counts_from_its_first_full_backup() {
    let mut history = History::new(1, false).await;
    let earlier = history.increment(false, None).await;
    history.begin_chain_without_full();
    history.increment(false, None).await;
    history.increment(false, None).await;
    assert_eq!(history.collection.path(None, None).await.unwrap().1, earlier.end);
    assert!(matches!(history.collection.path(None, Some(at(1_030))).await, Err(Error::NoBackup(_))));
    check(&history, [1_010]).await;

    let full = history.full().await;
    assert_eq!(history.collection.path_before(&full).await.unwrap().last(), Some(&earlier));
    history.increment(false, None).await;
    assert_eq!(history.collection.path(None, None).await.unwrap().1, at(1_040));
    check(&history, [1_030, 1_040]).await;

    // The earlier chain is no substitute for a full backup that is lost.
    history.store.delete(&full.manifest()).await.unwrap();
    assert!(history.collection.path(None, None).await.is_err());
}

#[tokio::test]
async fn a_store_is_tested_for_conditional_writes() {
    let history = History::new(1, false).await;
    for _ in 0..2 {
        assert_eq!(history.collection.can_create().await, Ok(true));
    }
}
