//! What retention deletes.

use backup_files::verify;
use base::Span;
use bytes::Bytes;
use external_storage::Store as _;

use crate::history::{History, OWNER, at};

#[tokio::test]
async fn each_moment_from_the_horizon_on_stays() {
    let mut history = History::new(1, false).await;
    let first = history.tip.clone();
    for number in 1..=7 {
        history.increment(true, None).await;
        if number % 3 == 0 {
            history.full().await;
        }
    }
    let left_by_failed_job = format!("{}/0-0", first.increment(at(1_004), 1).folder());
    history.store.put(&left_by_failed_job, Bytes::new()).await.unwrap();
    let collection = &history.collection;
    assert_eq!(
        collection.expire(OWNER, at(1_029), &[], &[]).await.unwrap(),
        0,
        "the first full backup is needed"
    );
    assert_eq!(collection.expire(OWNER + 1, at(1_059), &[], &[]).await.unwrap(), 0, "another schedule");
    assert_eq!(collection.expire(OWNER, at(1_059), &[], &[first]).await.unwrap(), 0, "a restore reads it");
    assert_eq!(
        collection.expire(OWNER, at(1_059), &[at(1_030)], &[]).await.unwrap(),
        0,
        "the second is damaged"
    );
    assert_eq!(collection.expire(OWNER, at(1_059), &[], &[]).await.unwrap(), 4);

    let report = verify(collection, None).await.unwrap();
    assert_eq!((report.problems, report.unused), (vec![], vec![]));
    assert_eq!(report.windows, [(at(1_030), at(1_070))]);
    for moment in [1_030, 1_031, 1_059, 1_070].map(at) {
        assert_eq!(&history.read(None, Some(moment), &Span::all()).await.unwrap(), history.state(moment));
    }
}
