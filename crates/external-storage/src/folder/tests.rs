use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;
use crate::MemoryStore;

fn folder() -> (TempDir, Folder) {
    let directory = tempfile::tempdir().unwrap();
    let folder = Folder::new(base::env::os::env(), directory.path().join("new/root"));
    (directory, folder)
}

async fn names(store: &dyn Store, folder: &str) -> Vec<String> {
    store.list(folder).await.unwrap().into_iter().map(|entry| entry.name).collect()
}

fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).unwrap().next().is_none()
}

#[tokio::test]
async fn a_folder_and_memory_behave_alike() {
    let (_directory, folder) = folder();
    let stores: [&dyn Store; 2] = [&folder.within("x/y").unwrap(), &MemoryStore::default()];
    for store in stores {
        assert_eq!(names(store, "").await, [""; 0]);
        for name in ["a/b/c", "a.b", "a0", "a/a", "a0"] {
            store.put(name, Bytes::from(format!("<{name}>"))).await.unwrap();
        }
        assert_eq!(names(store, "").await, ["a.b", "a/a", "a/b/c", "a0"]);
        assert_eq!(store.list("a/b").await.unwrap(), [Entry { name: "a/b/c".into(), bytes: 7 }]);
        assert_eq!(names(store, "a0").await, [""; 0]);
        for (range, content) in
            [(None, "<a0>"), (Some(1..3), "a0"), (Some(3..u64::MAX), ">"), (Some(9..11), "")]
        {
            assert_eq!(store.get("a0", range).await.unwrap(), content);
        }
        for name in ["a", "a0/b", "b"] {
            store.delete(name).await.unwrap();
            assert_eq!(store.get(name, None).await, Err(Error::NotFound(name.into())));
        }
        store.delete("a/b/c").await.unwrap();
        assert_eq!(names(store, "a").await, ["a/a"]);
        for name in ["", "../a", "/a", "a\0"] {
            assert!(matches!(store.put(name, Bytes::new()).await, Err(Error::Invalid(_))), "{name}");
        }
    }
    assert!(!folder.root.join("x/y/a/b").exists());
}

#[tokio::test]
async fn pages_add_up_to_the_list() {
    let (_directory, folder) = folder();
    for name in ["a/b/c", "a/b/d", "a.b", "a0", "a/c", "b/a"] {
        folder.put(name, Bytes::new()).await.unwrap();
    }
    let mut all: Vec<Entry> = Vec::new();
    loop {
        let after = all.last().map_or("", |entry| entry.name.as_str());
        let (page, has_more) = folder.list_page("", after, 1).await.unwrap();
        assert_eq!(page.len(), usize::from(has_more));
        all.extend(page);
        if !has_more {
            break;
        }
    }
    assert_eq!((all.len(), all), (6, folder.list("").await.unwrap()));
}

#[tokio::test]
async fn links_are_followed_only_below_the_root() {
    let (directory, folder) = folder();
    folder.put("real/a", "a".into()).await.unwrap();
    symlink("real", folder.root.join("inside")).unwrap();
    symlink(".", folder.root.join("real/circle")).unwrap();
    assert_eq!(folder.get("inside/a", None).await.unwrap(), "a");
    assert!(names(&folder, "").await.contains(&"inside/a".to_owned()));

    let outside = directory.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("a"), "private").unwrap();
    symlink(&outside, folder.root.join("out")).unwrap();
    symlink(outside.join("a"), folder.root.join("file")).unwrap();
    symlink(outside.join("absent"), folder.root.join("dangling")).unwrap();
    let (top, below) = (&folder, &folder.within("out").unwrap());
    for (store, name) in [(top, "out/a"), (top, "file"), (top, "dangling/a"), (below, "a")] {
        assert!(matches!(store.get(name, None).await, Err(Error::Invalid(_))), "{name}");
        assert!(matches!(store.put(name, "b".into()).await, Err(Error::Invalid(_))), "{name}");
        assert!(matches!(store.delete(name).await, Err(Error::Invalid(_))), "{name}");
        assert!(matches!(store.list("").await, Err(Error::Invalid(_))), "{name}");
    }
    assert_eq!(fs::read(outside.join("a")).unwrap(), b"private");
}

#[tokio::test]
async fn a_put_survives_deletes_that_remove_its_directories() {
    let (_directory, folder) = folder();
    let folder = Folder::scratch(folder.env, folder.root);
    let churn = async |name: &str| {
        for _ in 0..500 {
            folder.put(name, "x".into()).await.unwrap();
            assert!(names(&folder, "").await.contains(&name.to_owned()));
            folder.delete(name).await.unwrap();
        }
    };
    tokio::join!(churn("a/b/c/1"), churn("a/b/c/2"), churn("a/b/3"));
}

#[tokio::test]
async fn a_failed_put_leaves_no_file() {
    let (_directory, folder) = folder();
    folder.put("a/b", "x".into()).await.unwrap();
    assert!(matches!(folder.put("a", "x".into()).await, Err(Error::Invalid(_))));
    assert!(matches!(folder.put("a/b/c", "x".into()).await, Err(Error::Invalid(_))));
    folder.delete("a/b").await.unwrap();
    assert!(is_empty(&folder.root));
    let full = folder.run("write", "a", |_, _| io::Result::<()>::Err(ErrorKind::StorageFull.into()));
    assert!(matches!(full.await, Err(Error::Full(_))));
}

#[tokio::test]
async fn temporary_files_are_hidden_and_removed_when_they_are_old() {
    let (_directory, folder) = folder();
    folder.write_piece(Upload::of("a/b".into(), 7, b"xy"), 0, "x".into()).await.unwrap();
    assert_eq!(names(&folder, "").await, [""; 0]);
    let temporary = File::open(temporary_path(&folder.root.join("a/b"), 7)).unwrap();
    temporary.set_modified(UNIX_EPOCH).unwrap();
    assert_eq!(names(&folder, "").await, [""; 0]);
    assert!(is_empty(&folder.root));
}

#[tokio::test]
async fn an_upload_is_whole_or_absent() {
    let (_directory, folder) = folder();
    let content = Bytes::from("abc");
    let upload = async |id: u128, offsets: &[usize]| {
        let upload = Upload::of("f".into(), id, &content);
        for at in offsets {
            folder.write_piece(upload.clone(), *at as u64, content.slice(*at..=*at)).await?;
        }
        folder.finish_upload(upload).await
    };
    for (id, offsets) in [(1, &[0, 2][..]), (2, &[0, 1]), (3, &[1, 2]), (4, &[])] {
        assert!(matches!(upload(id, offsets).await, Err(Error::Failed(_))), "{offsets:?}");
        assert!(is_empty(&folder.root));
    }
    upload(5, &[0, 1, 1, 0, 2]).await.unwrap();
    let first = folder.read_piece("f", None).await.unwrap();
    // Late repetitions do not touch the file.
    assert!(upload(5, &[0]).await.is_err());
    assert_eq!(folder.get("f", None).await.unwrap(), content);
    folder.put("f", "xyz".into()).await.unwrap();
    assert_ne!(folder.read_piece("f", None).await.unwrap().version, first.version);
}

#[tokio::test]
async fn only_the_first_creator_of_a_file_succeeds() {
    let (_directory, folder) = folder();
    let stores: [&dyn Store; 2] = [&folder, &MemoryStore::default()];
    for store in stores {
        for (content, succeeds) in [("first", true), ("other", false), ("fir", false), ("first", true)] {
            assert_eq!(store.create("a/b", Bytes::from(content)).await, Ok(succeeds), "{content}");
        }
        assert_eq!(store.get("a/b", None).await.unwrap(), "first");
        assert!(matches!(store.create("../a", Bytes::new()).await, Err(Error::Invalid(_))));
    }
    assert_eq!(fs::read_dir(folder.root.join("a")).unwrap().count(), 1);
}
