//! Encrypted directories: what their files show, wrong keys, torn logs, and the rotation of keys.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use security::sealing::Secret;
use storage::sorted::Sorted;
use storage::{Engine, Space, WriteBatch, keys};
use storage_rocks::{
    KeyError, OpenError, Options, Progress, RocksEngines, Rotation, StoreKeys, check_keys, open, replacement,
};
use tempfile::TempDir;

const HEADER_BYTES: usize = 512;

fn with_keys(key: u8, old: Option<u8>) -> Options {
    let secret = |byte| Secret::from_bytes([byte; 32]);
    Options { keys: Some(StoreKeys { key: secret(key), old: old.map(secret) }), ..Options::default() }
}

/// Bytes that no compression changes.
fn noise(seed: u32, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    base::env::Rng::new(seed.into()).fill(&mut bytes);
    bytes
}

fn key(n: u32) -> Vec<u8> {
    keys::intent_key(&noise(n, 12))
}

fn put(engine: &dyn Engine, space: Space, n: u32, len: usize) {
    let mut batch = WriteBatch::new();
    batch.put(space, &key(n), &noise(n, len));
    engine.write(&batch).unwrap();
}

fn has(engine: &dyn Engine, space: Space, n: u32) -> bool {
    engine.get(space, &key(n)).unwrap().is_some_and(|value| value == noise(n, value.len()))
}

/// Row `n` in a table of each space of the data, and in the write-ahead log.
fn write_row(engines: &RocksEngines, n: u32) {
    put(&engines.data, Space::Mvcc, n, 32);
    put(&engines.data, Space::Local, n, 32);
    engines.data.sync().unwrap();
    put(&engines.log, Space::Log, n, 32);
}

fn has_row(engines: &RocksEngines, n: u32) -> bool {
    has(&engines.data, Space::Mvcc, n)
        && has(&engines.data, Space::Local, n)
        && has(&engines.log, Space::Log, n)
}

/// A snapshot with the value `n`, large enough for a file.
fn snapshot(engine: &dyn Engine, n: u32) -> Sorted {
    let mut writer = engine.sorted_writer();
    writer.put(&key(n), &noise(n, 4 << 20)).unwrap();
    writer.put(&keys::intent_key(&[0xff; 13]), b"").unwrap();
    writer.finish().unwrap()
}

/// The content of each file below a directory, by its relative path.
fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = Path::new(path.file_name().unwrap());
        if path.is_dir() {
            all.extend(files(&path).into_iter().map(|(below, content)| (name.join(below), content)));
        } else if let Ok(content) = fs::read(&path) {
            all.insert(name.to_owned(), content);
        }
    }
    all
}

fn write_files(directory: &Path, files: &BTreeMap<PathBuf, Vec<u8>>) {
    for (name, content) in files {
        fs::create_dir_all(directory.join(name).parent().unwrap()).unwrap();
        fs::write(directory.join(name), content).unwrap();
    }
}

/// The ids of the data keys in the headers of the files.
fn key_ids(directory: &Path) -> Vec<Vec<u8>> {
    let headers = files(directory).into_values().filter(|content| content.starts_with(b"holdfast\x01"));
    let mut ids: Vec<_> = headers.map(|content| content[9..17].to_vec()).collect();
    ids.sort();
    ids.dedup();
    ids
}

/// The state after as many steps as any rotation of these tests needs.
fn rotate(engines: &RocksEngines) -> Progress {
    let mut rotation = Rotation::new(engines, None).unwrap();
    for _ in 0..100 {
        rotation.look().unwrap();
        rotation.step().unwrap();
    }
    rotation.look().unwrap()
}

fn write_ahead_log(directory: &Path) -> PathBuf {
    let names = files(directory).into_keys().filter(|name| name.starts_with("log"));
    directory.join(names.filter(|name| name.extension().is_some_and(|end| end == "log")).max().unwrap())
}

#[test]
fn e1_no_file_shows_a_key_or_a_value() {
    let showing = |options: &Options| {
        let dir = TempDir::new().unwrap();
        let engines = open(dir.path(), options).unwrap();
        write_row(&engines, 1);
        let _incoming = snapshot(&engines.data, 1);
        let (start, mut kinds) = (noise(1, 8), Vec::new());
        for (name, content) in files(dir.path()) {
            if content.windows(8).any(|bytes| bytes == start) {
                kinds.push(name.to_str().unwrap().replace(|c: char| c.is_ascii_digit(), ""));
            }
        }
        kinds.dedup();
        (kinds, dir.path().join("data/LOG").exists())
    };
    let (kinds, has_text_log) = showing(&Options::default());
    assert_eq!(kinds, ["data/.sst", "data/MANIFEST-", "data/incoming/.sst", "log/.log"]);
    assert!(has_text_log);
    assert_eq!(showing(&with_keys(1, None)), (Vec::new(), false));
}

#[test]
fn e4_keys_that_do_not_fit_change_nothing() {
    let refused = |directory: &Path, options: &Options, why| {
        let before = files(directory);
        let expected = OpenError::Key { path: directory.to_owned(), why };
        assert_eq!(check_keys(directory, options.keys.as_ref()), Err(expected.clone()));
        assert_eq!(open(directory, options).map(drop), Err(expected));
        assert!(files(directory) == before, "{why}");
    };
    let plain = TempDir::new().unwrap();
    drop(open(plain.path(), &Options::default()).unwrap());
    refused(plain.path(), &with_keys(1, None), KeyError::NotEncrypted);

    let dir = TempDir::new().unwrap();
    write_row(&open(dir.path(), &with_keys(1, None)).unwrap(), 1);
    let whole = files(dir.path());
    refused(dir.path(), &Options::default(), KeyError::Missing);
    refused(dir.path(), &with_keys(2, None), KeyError::Wrong);
    refused(dir.path(), &with_keys(2, Some(3)), KeyError::BothWrong);
    let data_keys = &whole[Path::new("KEYS")];
    for at in 0..data_keys.len() {
        let mut flipped = data_keys.clone();
        flipped[at] ^= 1;
        for damaged in [&flipped[..], &data_keys[..at]] {
            fs::write(dir.path().join("KEYS"), damaged).unwrap();
            refused(dir.path(), &with_keys(1, None), KeyError::KeysLost);
        }
    }
    fs::remove_file(dir.path().join("KEYS")).unwrap();
    refused(dir.path(), &with_keys(1, None), KeyError::KeysLost);
    write_files(dir.path(), &whole);
    fs::copy(plain.path().join("FORMAT"), dir.path().join("FORMAT")).unwrap();
    refused(dir.path(), &Options::default(), KeyError::WrongFormat);
    write_files(dir.path(), &whole);
    assert!(has_row(&open(dir.path(), &with_keys(1, None)).unwrap(), 1));
}

#[test]
fn the_data_keys_of_another_directory_cut_no_log() {
    let [dir, other] = [(); 2].map(|()| TempDir::new().unwrap());
    write_row(&open(dir.path(), &with_keys(1, None)).unwrap(), 1);
    drop(open(other.path(), &with_keys(1, None)).unwrap());
    fs::copy(other.path().join("KEYS"), dir.path().join("KEYS")).unwrap();
    let before = files(dir.path());
    let error = open(dir.path(), &with_keys(1, None)).map(drop).unwrap_err();
    assert!(error.to_string().contains("KEYS lacks its key"), "{error}");
    assert!(files(dir.path()) == before);
}

#[test]
fn a_creation_that_was_interrupted_before_the_first_key_is_completed() {
    let dir = TempDir::new().unwrap();
    fs::write(dir.path().join("FORMAT"), "holdfast data directory\nformat 3\nstate creating\n").unwrap();
    assert!(open(dir.path(), &with_keys(1, None)).unwrap().created);
    assert!(!open(dir.path(), &with_keys(1, None)).unwrap().created);
}

#[test]
fn e5_torn_logs_are_cut_and_damaged_ones_refused() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &with_keys(1, None)).unwrap();
    (0..5).for_each(|n| put(&engines.log, Space::Log, n, 3_000));
    let name = write_ahead_log(dir.path()).strip_prefix(dir.path()).unwrap().to_owned();
    let last = fs::read(dir.path().join(&name)).unwrap().len();
    put(&engines.log, Space::Log, 5, 3_000);
    drop(engines);
    let whole = files(dir.path());
    let log = &whole[&name];
    // How many of the records are there after another write and restart.
    let opened = |name: &Path, content: &[u8]| -> Result<usize, OpenError> {
        let dir = TempDir::new().unwrap();
        write_files(dir.path(), &whole);
        fs::write(dir.path().join(name), content).unwrap();
        put(&open(dir.path(), &with_keys(1, None))?.log, Space::Log, 6, 10);
        let engines = open(dir.path(), &with_keys(1, None)).unwrap();
        assert!(has(&engines.log, Space::Log, 6));
        Ok((0..6).take_while(|n| has(&engines.log, Space::Log, *n)).count())
    };
    let zeroed = |from: usize, to: usize| [&log[..from], &vec![0; to - from][..], &log[to..]].concat();
    let sector = last.next_multiple_of(512);
    assert_eq!(opened(&name, &log[..log.len() - 30]), Ok(5));
    assert_eq!(opened(&name, &zeroed(last, sector + 512)), Ok(5));
    assert_eq!(opened(&name, &zeroed(sector + 512, sector + 1024)), Ok(5));
    assert_eq!(opened(&name, &[&log[..], &[0; 100_000]].concat()), Ok(6));
    for torn_header in [&[][..], &log[..100], &[0; HEADER_BYTES]] {
        assert_eq!(opened(Path::new("log/000099.log"), torn_header), Ok(6));
    }
    let manifest = whole.keys().find(|name| name.to_str().unwrap().starts_with("log/MANIFEST")).unwrap();
    assert_eq!(opened(manifest, &[&whole[manifest][..], &[0; 1024]].concat()), Ok(6));
    for damaged in [zeroed(0, HEADER_BYTES), zeroed(512, 1024), zeroed(4096, 4608)] {
        assert!(matches!(opened(&name, &damaged), Err(OpenError::Corrupt { .. })));
    }
}

#[test]
fn a_new_store_key_replaces_all_data_keys() {
    let dir = TempDir::new().unwrap();
    write_row(&open(dir.path(), &with_keys(1, None)).unwrap(), 1);
    let before = key_ids(dir.path());
    drop(open(dir.path(), &with_keys(2, Some(1))).unwrap());
    assert!(check_keys(dir.path(), with_keys(1, None).keys.as_ref()).is_err());

    // The old key may still be given, and changes nothing more.
    let engines = open(dir.path(), &with_keys(2, Some(1))).unwrap();
    let progress = Rotation::new(&engines, None).unwrap().look().unwrap();
    assert!(progress.keys == 2 && progress.old_files == 2 && progress.old_bytes > 0, "{progress:?}");
    let progress = rotate(&engines);
    assert_eq!((progress.keys, progress.old_files, progress.old_bytes), (1, 0, 0));
    drop(engines);
    let after = key_ids(dir.path());
    assert!(after.len() == 1 && after != before);
    assert!(has_row(&open(dir.path(), &with_keys(2, None)).unwrap(), 1));
}

/// Closing does not flush, so it is a crash.
#[test]
fn e2_a_crash_during_a_rotation_by_age_loses_nothing() {
    for steps in [0, 1, 2, 3, 4, 8, 100] {
        let dir = TempDir::new().unwrap();
        let engines = open(dir.path(), &with_keys(1, None)).unwrap();
        write_row(&engines, 1);
        let before = key_ids(dir.path());
        let mut rotation = Rotation::new(&engines, Some(Duration::from_secs(3600))).unwrap();
        assert!(!rotation.step().unwrap());
        assert!(Rotation::new(&engines, Some(Duration::ZERO)).unwrap().step().unwrap());
        for _ in 0..steps {
            rotation.look().unwrap();
            rotation.step().unwrap();
        }
        if steps == 100 {
            // Also the logs and manifests that were open have the new key.
            assert_eq!(rotation.look().unwrap().keys, 1);
            assert!(!key_ids(dir.path()).contains(&before[0]));
        }
        write_row(&engines, 2);
        drop((rotation, engines));
        let engines = open(dir.path(), &with_keys(1, None)).unwrap();
        assert_eq!(rotate(&engines).keys, 1, "{steps} steps");
        assert!(has_row(&engines, 1) && has_row(&engines, 2), "{steps} steps");
    }
}

#[test]
fn e2_a_snapshot_and_a_damaged_instance_keep_their_keys() {
    let dir = TempDir::new().unwrap();
    write_row(&open(dir.path(), &with_keys(1, None)).unwrap(), 1);
    drop(replacement::begin(dir.path(), &with_keys(2, Some(1))).unwrap());
    replacement::commit(dir.path()).unwrap();
    let engines = open(dir.path(), &with_keys(2, None)).unwrap();
    let incoming = snapshot(&engines.data, 7);
    Rotation::new(&engines, Some(Duration::ZERO)).unwrap().step().unwrap();
    assert_eq!(rotate(&engines).keys, 3);

    replacement::delete_damaged(dir.path()).unwrap();
    assert_eq!(rotate(&engines).keys, 2);
    engines.data.ingest(&incoming).unwrap();
    drop(incoming);
    assert_eq!(rotate(&engines).keys, 1);
    drop(engines);
    assert!(has(&open(dir.path(), &with_keys(2, None)).unwrap().data, Space::Mvcc, 7));
}

/// The directory is in the middle of a rotation. Never record it again: a new format gets another one.
#[test]
fn the_recorded_directory_of_format_3_opens() {
    let recorded = Path::new("testdata/encrypted-format-3");
    let dir = TempDir::new().unwrap();
    let row = |engines: &RocksEngines, name: &[u8]| {
        [(&engines.data, Space::Local), (&engines.log, Space::Log)]
            .map(|(engine, space)| engine.get(space, name).unwrap())
    };
    if !recorded.exists() {
        for (options, name) in [(with_keys(1, None), b"old"), (with_keys(2, Some(1)), b"new")] {
            let engines = open(dir.path(), &options).unwrap();
            for (engine, space) in [(&engines.data, Space::Local), (&engines.log, Space::Log)] {
                let mut batch = WriteBatch::new();
                batch.put(space, name, b"value");
                engine.write_synced(&batch).unwrap();
            }
        }
        let mut files = files(dir.path());
        files.retain(|name, _| !name.ends_with("LOCK") && !name.to_str().unwrap().contains("OPTIONS"));
        write_files(recorded, &files);
        panic!("the directory was missing, and is recorded now");
    }
    write_files(dir.path(), &files(recorded));
    assert_eq!(key_ids(dir.path()).len(), 2);
    let engines = open(dir.path(), &with_keys(2, None)).unwrap();
    for name in [b"old", b"new"] {
        assert_eq!(row(&engines, name), [Some("value".into()), Some("value".into())]);
    }
}
