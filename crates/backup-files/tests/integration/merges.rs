//! The state at a moment.

use backup_files::{Error, Keyring, verify};
use base::{Key, Span};
use external_storage::Store as _;

use crate::history::{History, MARK, at, table};

#[tokio::test]
async fn each_moment_equals_the_history() {
    for seed in 0..4 {
        let mut history = History::new(seed, seed % 2 == 0).await;
        let first = history.tip.path();
        for number in 0..14 {
            history.increment(true, None).await;
            if number == 11 {
                history.full().await;
            }
        }
        let part = Span::new(Key::new(vec![3, 1, 20]), Key::new(vec![3, 2, 7]));
        for moment in (1_000..=1_140).step_by(7).map(at) {
            let mut state = history.state(moment).clone();
            assert_eq!(
                history.read(None, Some(moment), &Span::all()).await.unwrap(),
                state,
                "{seed} {moment}"
            );
            state.retain(|key, _| part.contains(key.as_bytes()));
            assert_eq!(
                history.read(Some(&first), Some(moment), &part).await.unwrap(),
                state,
                "{seed} {moment}"
            );
        }
        assert_eq!(&history.read(None, None, &Span::all()).await.unwrap(), history.state(at(1_140)));
        assert_eq!(&history.read(Some(&first), None, &Span::all()).await.unwrap(), history.state(at(1_120)));
        assert_eq!(history.scratch.path().read_dir().unwrap().count(), 0);
        let report = verify(&history.collection, None).await.unwrap();
        assert_eq!((report.problems, report.unused), (vec![], vec![]));
        assert_eq!((report.full_backups, report.increments, report.compared), (2, 14, 1));
        assert_eq!(report.windows, [(at(1_000), at(1_140))]);
    }
}

#[tokio::test]
async fn a_fresh_span_hides_what_earlier_layers_have_there() {
    let mut history = History::new(1, false).await;
    history.increment(true, None).await;
    // As when a table has left the scope of the backup, and comes back.
    (0..10).for_each(|_| history.change_unseen(&table(1)));
    history.increment(true, Some(table(1))).await;
    for _ in 0..5 {
        history.increment(true, None).await;
    }
    for moment in [at(1_011), at(1_070)] {
        assert_eq!(&history.read(None, Some(moment), &Span::all()).await.unwrap(), history.state(moment));
    }
}

#[tokio::test]
async fn a_moment_outside_of_the_backups_is_refused() {
    let mut history = History::new(1, false).await;
    history.increment(false, None).await;
    assert_eq!(&history.read(None, Some(at(1_010)), &Span::all()).await.unwrap(), history.state(at(1_010)));
    for (moment, why) in
        [(999, "The backups cover"), (1_005, "no revision_history"), (1_011, "The backups cover")]
    {
        let error = history.read(None, Some(at(moment)), &Span::all()).await.unwrap_err();
        assert!(matches!(&error, Error::NotCovered { covered, .. } if covered.contains(why)), "{error:?}");
    }
    assert!(matches!(history.read(Some("x/y"), None, &Span::all()).await, Err(Error::NoBackup(_))));
}

#[tokio::test]
async fn an_encrypted_chain_shows_no_value_and_needs_its_passphrase() {
    for is_encrypted in [false, true] {
        let mut history = History::new(1, is_encrypted).await;
        history.increment(true, None).await;
        let mut is_shown = false;
        for file in history.store.list("").await.unwrap() {
            is_shown |=
                history.store.get(&file.name, None).await.unwrap().windows(MARK.len()).any(|it| it == MARK);
        }
        assert_eq!(is_shown, !is_encrypted);
        history.collection.keys = Keyring::of_passphrase(Some("another".into()));
        let error = history.read(None, None, &Span::all()).await.unwrap_err();
        assert_eq!(error == Error::WrongPassphrase, is_encrypted);
        assert_eq!(matches!(error, Error::NotEncrypted(_)), !is_encrypted);
        history.collection.keys = Keyring::default();
        let verified = verify(&history.collection, None).await;
        assert_eq!(verified.err(), is_encrypted.then_some(Error::PassphraseNeeded));
    }
}
