//! Sealed blocks, and the change of their key.

use std::path::Path;

use history::Kind;
use security::sealing::Secret;

use crate::support::{all, event, events, files, open, write};

/// It has no repetition, so compression leaves it as it is.
const MARK: &str = "Zq7#Lm2@Xv9!Kd4%";

fn shows_mark(folder: &Path) -> bool {
    let has_mark = |content: Vec<u8>| content.windows(MARK.len()).any(|part| part == MARK.as_bytes());
    files(folder).iter().any(|path| has_mark(std::fs::read(path).expect("a file")))
}

#[tokio::test(start_paused = true)]
async fn only_plain_files_show_a_record() {
    for keys in [Vec::new(), vec![Secret::random()]] {
        let dir = tempfile::tempdir().unwrap();
        let history = open(dir.path(), &keys);
        history.record(event(1, MARK));
        history.flush().await;
        assert_eq!(shows_mark(dir.path()), keys.is_empty());
        assert_eq!(open(dir.path(), &keys).read(all(Kind::Event)).await.records, [event(1, MARK)]);

        let with_other_key = open(dir.path(), &[Secret::random()]);
        write(&with_other_key, 2).await;
        assert_eq!(events(&with_other_key).await, [2]);
        assert!(!shows_mark(dir.path()) && events(&open(dir.path(), &keys)).await.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_change_of_the_key_the_old_one_opens_nothing() {
    let (dir, keys) = (tempfile::tempdir().unwrap(), [Secret::random(), Secret::random()]);
    let (new, old) = keys.split_at(1);
    let before = open(dir.path(), old);
    for at in 0..200 {
        write(&before, at).await;
    }
    assert!(files(dir.path()).len() > 1);

    let changing = open(dir.path(), &keys);
    assert_eq!(events(&changing).await.len(), 200);
    write(&changing, 200).await;
    assert!(events(&open(dir.path(), old)).await.is_empty());
    assert_eq!(events(&open(dir.path(), new)).await, (0..=200).collect::<Vec<i64>>());
}
