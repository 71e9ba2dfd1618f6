//! What retention deletes.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

use backup_files::verify;
use base::Span;
use bytes::Bytes;
use external_storage::{Entry, Error, MemoryStore, Store};
use futures::future::BoxFuture;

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

/// Fails after a number of deletions.
struct Interrupted {
    store: MemoryStore,
    deletions_left: AtomicI32,
}

impl Store for Interrupted {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        self.store.put(name, bytes)
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        self.store.create(name, bytes)
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        self.store.get(name, range)
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        self.store.list(folder)
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        if self.deletions_left.fetch_sub(1, Ordering::Relaxed) > 0 {
            return self.store.delete(name);
        }
        Box::pin(async { Err(Error::Denied("interrupted".to_owned())) })
    }
}

/// `verify` named the manifests that were already deleted as missing.
#[tokio::test]
async fn an_interrupted_deletion_is_no_damage() {
    for deletions in 0..6 {
        let mut history = History::new(1, false).await;
        for number in 1..=4 {
            history.increment(true, None).await;
            if number == 3 {
                history.full().await;
            }
        }
        let interrupted = Interrupted { store: history.store.clone(), deletions_left: deletions.into() };
        let whole = std::mem::replace(&mut history.collection.store, Arc::new(interrupted));
        history.collection.expire(OWNER, at(1_035), &[], &[]).await.unwrap_err();
        assert_eq!(verify(&history.collection, None).await.unwrap().problems, [], "after {deletions}");

        history.collection.store = whole;
        history.collection.expire(OWNER, at(1_035), &[], &[]).await.unwrap();
        let report = verify(&history.collection, None).await.unwrap();
        assert_eq!((report.problems, report.unused), (vec![], vec![]));
        assert_eq!(history.store.list("manifests").await.unwrap().len(), 2, "no mark is left");
    }
}
