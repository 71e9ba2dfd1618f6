//! Damaged, missing and foreign files.

use backup_files::verify;
use base::Span;
use bytes::Bytes;
use external_storage::Store as _;

use crate::history::{History, at, table};

async fn two_full_backups(seed: u64, is_encrypted: bool) -> History {
    let mut history = History::new(seed, is_encrypted).await;
    history.increment(true, None).await;
    history.full().await;
    history.increment(true, None).await;
    history.increment(true, None).await;
    history
}

#[tokio::test]
async fn verify_names_each_file_and_no_read_is_wrong() {
    for is_encrypted in [false, true] {
        let history = two_full_backups(1, is_encrypted).await;
        let (store, files) = (&history.store, history.store.list("").await.unwrap());
        assert!(files.len() > 15);
        for (index, file) in files.iter().enumerate() {
            let (name, good) = (&file.name, store.get(&file.name, None).await.unwrap());
            let flipped = |at: usize| {
                let mut bytes = good.to_vec();
                bytes[at] ^= 1;
                Some(Bytes::from(bytes))
            };
            let other = store.get(&files[(index + 1) % files.len()].name, None).await.unwrap();
            let (cut, grown) = (good.slice(..good.len() - 1), Bytes::from([&good[..], b"\n"].concat()));
            let flips = [0, 8, good.len() / 2, good.len() - 1].map(flipped);
            for bad in
                flips.into_iter().chain([None, Some(Bytes::new()), Some(cut), Some(grown), Some(other)])
            {
                match bad.clone() {
                    Some(bytes) => store.put(name, bytes).await.unwrap(),
                    None => store.delete(name).await.unwrap(),
                }
                let problems = verify(&history.collection, None).await.unwrap().problems;
                let is_named =
                    matches!(&problems[..], [one] if one.to_string().contains(&format!("\"{name}\"")));
                assert!(is_named, "{name} as {bad:?}: {problems:?}");
                match history.read(None, None, &Span::all()).await {
                    Ok(state) => assert_eq!(&state, history.state(at(1_030)), "{name}"),
                    Err(error) => assert!(error.to_string().contains(name), "{name}: {error}"),
                }
            }
            store.put(name, good).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_change_that_no_increment_has_is_found_by_the_next_full_backup() {
    let mut history = History::new(1, false).await;
    history.increment(true, None).await;
    history.change_unseen(&table(3));
    let full = history.full().await;
    let problems = verify(&history.collection, None).await.unwrap().problems;
    let [problem] = &problems[..] else { panic!("{problems:?}") };
    let text = problem.to_string();
    assert!(text.contains(&full.manifest()) && text.contains("the backups before it have"), "{text}");
}

#[tokio::test]
async fn other_files_are_listed_and_do_no_harm() {
    let history = two_full_backups(1, false).await;
    let others = ["data/x/y", "manifests/.DS_Store"];
    for name in others {
        history.store.put(name, Bytes::from_static(b"x")).await.unwrap();
    }
    let report = verify(&history.collection, None).await.unwrap();
    assert_eq!((report.problems, report.unused), (vec![], others.map(String::from).to_vec()));
    assert_eq!(&history.read(None, None, &Span::all()).await.unwrap(), history.state(at(1_030)));
}
