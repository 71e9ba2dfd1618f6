//! Opening valid and damaged data directories, and full disks.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::{GroupId, Timestamp, TxnId};
use storage::keys::{RangeState, range_state_key};
use storage::mvcc::{ReadAt, Reader, write};
use storage::{Engine, Error, Health, Space, WriteBatch};
use storage_rocks::{OpenError, Options, open};
use tempfile::TempDir;

fn put(space: Space, key: &[u8], value: &[u8]) -> WriteBatch {
    let mut batch = WriteBatch::new();
    batch.put(space, key, value);
    batch
}

fn fails(path: &Path) -> OpenError {
    let error = open(path, &Options::default()).map(|_| ()).unwrap_err();
    assert_eq!(error.to_string().lines().count(), 1, "{error}");
    error
}

#[test]
fn synced_writes_survive_a_restart() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("new").join("deep");
    let engines = open(&path, &Options::default()).unwrap();
    assert!(engines.created);
    engines.log.write_synced(&put(Space::Log, b"a", b"1")).unwrap();
    engines.data.write(&put(Space::Local, b"b", b"2")).unwrap();
    engines.close().unwrap();

    let engines = open(&path, &Options::default()).unwrap();
    assert!(!engines.created);
    assert_eq!(engines.log.get(Space::Log, b"a").unwrap().unwrap(), "1");
    assert_eq!(engines.data.get(Space::Local, b"b").unwrap().unwrap(), "2");
}

/// T13: after a crash, the applied state of a range is the one that was read as durable or a later one, and the data
/// of the same batch is there too.
#[test]
fn t13_durable_applied_state_goes_with_its_data() {
    let dir = TempDir::new().unwrap();
    let applied = range_state_key(GroupId(1), RangeState::Applied);
    let key = |n: u64| [b"k".as_slice(), &n.to_be_bytes()].concat();
    let small = Options { data_memtable_bytes: 128 << 10, ..Options::default() };
    let mut engines = open(dir.path(), &small).unwrap();
    let mut from = 0;
    for round in 1..=4u64 {
        // Write enough that RocksDB flushes by itself, at times that the test does not control.
        for n in from..round * 2000 {
            let mut batch = WriteBatch::new();
            write::put_version(
                &mut batch,
                &key(n),
                Timestamp::new(n + 1, 0),
                TxnId(n.into()),
                Some(&[7; 100]),
            );
            batch.put(Space::Local, &applied, &n.to_be_bytes());
            engines.data.write(&batch).unwrap();
            if n % 500 == 499 {
                let durable = engines.data.get_durable(Space::Local, &applied).unwrap();
                let now = engines.data.get(Space::Local, &applied).unwrap();
                assert_eq!(now.as_deref(), Some(&n.to_be_bytes()[..]));
                assert!(durable <= now);
            }
        }
        let promised = engines.data.get_durable(Space::Local, &applied).unwrap();
        drop(engines);
        engines = open(dir.path(), &small).unwrap();
        let left = engines.data.get(Space::Local, &applied).unwrap();
        // A flush that was in progress may have finished since.
        assert!(left >= promised, "{left:?} is before {promised:?}");
        let last = left.map(|bytes| u64::from_be_bytes(bytes[..].try_into().unwrap()));
        let mut reader = Reader::new(engines.data.snapshot().unwrap());
        for n in 0..round * 2000 {
            let found = reader.get(&key(n), &ReadAt::exactly(Timestamp::new(u64::MAX, 0))).unwrap();
            assert_eq!(found.is_some(), last.is_some_and(|last| n <= last), "{n} with {last:?} applied");
        }
        from = last.map_or(0, |last| last + 1);
    }
    assert!(from > 2000, "RocksDB has never flushed by itself");
}

#[test]
fn a_directory_in_use_is_refused() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    assert_eq!(fails(dir.path()), OpenError::Locked(dir.path().to_owned()));
    let snapshot = engines.log.snapshot().unwrap();
    drop(engines);
    assert_eq!(fails(dir.path()), OpenError::Locked(dir.path().to_owned()), "a snapshot still exists");
    drop(snapshot);
    open(dir.path(), &Options::default()).unwrap();
}

#[test]
fn foreign_directories_are_refused_and_not_changed() {
    let dir = TempDir::new().unwrap();
    fs::write(dir.path().join("diary.txt"), "dear diary").unwrap();
    assert_eq!(fails(dir.path()), OpenError::Foreign(dir.path().to_owned()));
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);

    fs::write(dir.path().join("FORMAT"), "something else\n").unwrap();
    assert_eq!(fails(dir.path()), OpenError::Foreign(dir.path().to_owned()));
    fs::write(dir.path().join("FORMAT"), [0xff, 0xfe, 0]).unwrap();
    assert_eq!(fails(dir.path()), OpenError::Foreign(dir.path().to_owned()));

    let file = dir.path().join("diary.txt");
    assert!(matches!(fails(&file), OpenError::NoDirectory { .. }));
    assert!(matches!(fails(&file.join("below")), OpenError::NoDirectory { .. }));
}

#[test]
fn a_newer_format_is_refused_before_anything_is_opened() {
    let dir = TempDir::new().unwrap();
    drop(open(dir.path(), &Options::default()).unwrap());
    fs::write(dir.path().join("FORMAT"), "holdfast data directory\nformat 7\nstate ready\n").unwrap();
    let error = fails(dir.path());
    assert_eq!(
        error.to_string(),
        format!(
            "data directory {} has format version 7; this version of holdfast reads 2",
            dir.path().display()
        )
    );
    fs::write(dir.path().join("FORMAT"), "holdfast data directory\nformat 2\n").unwrap();
    assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }));
}

#[test]
fn an_interrupted_creation_is_completed() {
    let dir = TempDir::new().unwrap();
    drop(open(dir.path(), &Options::default()).unwrap());
    fs::write(dir.path().join("FORMAT"), "holdfast data directory\nformat 2\nstate creating\n").unwrap();
    fs::remove_dir_all(dir.path().join("data")).unwrap();
    assert!(open(dir.path(), &Options::default()).unwrap().created);
    assert!(!open(dir.path(), &Options::default()).unwrap().created);
}

#[test]
fn lost_files_are_not_created_again() {
    for lost in ["data", "log", "FORMAT", "data/CURRENT", "log/CURRENT", "damaged FORMAT"] {
        let dir = TempDir::new().unwrap();
        drop(open(dir.path(), &Options::default()).unwrap());
        let path = dir.path().join(lost);
        match lost {
            "data" | "log" => fs::remove_dir_all(path).unwrap(),
            "damaged FORMAT" => fs::write(dir.path().join("FORMAT"), [0; 50]).unwrap(),
            _ => fs::remove_file(path).unwrap(),
        }
        for _ in 0..2 {
            let error = fails(dir.path());
            assert!(matches!(error, OpenError::Corrupt { .. }), "{lost}: {error}");
            assert!(error.to_string().contains("from a backup"), "{lost}: {error}");
        }
    }
    // The whole directory is lost.
    let dir = TempDir::new().unwrap();
    let existing = Options { create: false, ..Options::default() };
    let gone = open(&dir.path().join("engine"), &existing).map(|_| ()).unwrap_err();
    assert!(matches!(gone, OpenError::Corrupt { .. }), "{gone}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn damaged_files_are_detected() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    let mut batch = WriteBatch::new();
    for n in 0..1000u32 {
        batch.put(Space::Local, &n.to_be_bytes(), &[n as u8; 100]);
    }
    engines.data.write(&batch).unwrap();
    engines.close().unwrap();
    let tables: Vec<_> = fs::read_dir(dir.path().join("data"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "sst"))
        .collect();
    assert!(!tables.is_empty());

    // Flip a bit in a data block: the read must fail.
    for table in &tables {
        let mut bytes = fs::read(table).unwrap();
        bytes[100] ^= 0x10;
        fs::write(table, bytes).unwrap();
    }
    let engines = open(dir.path(), &Options::default()).unwrap();
    assert!(matches!(engines.data.get(Space::Local, &0u32.to_be_bytes()), Err(Error::Corrupt(_))));
    drop(engines);

    // Remove a file, then damage the manifest.
    fs::remove_file(&tables[0]).unwrap();
    assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }));
    fs::write(dir.path().join("data").join("CURRENT"), "nonsense").unwrap();
    assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }));
}

/// The newest file of the write-ahead log.
fn write_ahead_log(dir: &Path) -> PathBuf {
    let files = fs::read_dir(dir.join("log")).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "log")).max().unwrap()
}

/// Writes records of `bytes` bytes to the log. Returns the length of the log before the last record.
fn write_log(dir: &Path, count: u32, bytes: usize) -> usize {
    let engines = open(dir, &Options::default()).unwrap();
    for n in 0..count {
        engines.log.write_synced(&put(Space::Log, &n.to_be_bytes(), &vec![n as u8 | 1; bytes])).unwrap();
    }
    let before = fs::metadata(write_ahead_log(dir)).unwrap().len() as usize;
    engines.log.write_synced(&put(Space::Log, &count.to_be_bytes(), &vec![7; bytes])).unwrap();
    before
}

/// After power loss, the last record may have its full length but lack sectors. It was never acknowledged.
#[test]
fn a_torn_last_record_is_dropped_in_all_forms() {
    for bytes in [100, 40_000, 200_000] {
        for (case, size) in
            [("sector", 512), ("hole", 4096), ("preallocated", 4096), ("newer log", 512), ("short", 30)]
        {
            let dir = TempDir::new().unwrap();
            let before = write_log(dir.path(), 5, bytes);
            let log = write_ahead_log(dir.path());
            let mut file = fs::read(&log).unwrap();
            let len = file.len();
            match case {
                "hole" => {
                    let from = (before + (len - before) / 2) / size * size;
                    file[from.max(before)..(from + size).min(len)].fill(0);
                }
                "short" => file.truncate(len - size),
                _ => file[((len - 1) / size * size).max(before)..].fill(0),
            }
            if case == "preallocated" {
                file.extend_from_slice(&[0; 100_000]);
            }
            if case == "newer log" {
                let number: u64 = log.file_stem().unwrap().to_str().unwrap().parse().unwrap();
                fs::write(log.with_file_name(format!("{:06}.log", number + 1)), "").unwrap();
            }
            fs::write(&log, &file).unwrap();
            for _ in 0..2 {
                let engines =
                    open(dir.path(), &Options::default()).unwrap_or_else(|e| panic!("{case}, {bytes}: {e}"));
                let found =
                    |n: u32| engines.log.get(Space::Log, &n.to_be_bytes()).unwrap().map(|value| value.len());
                assert!((0..5).all(|n| found(n) == Some(bytes)), "{case}, {bytes}");
                assert_eq!(found(5), None, "{case}, {bytes}");
                engines.log.write_synced(&put(Space::Log, b"more", b"")).unwrap();
            }
        }
    }
}

/// Damaged acknowledged writes must not be dropped silently. RocksDB skips the rest of a block if a header is zero.
#[test]
fn a_damaged_log_is_refused_and_not_changed() {
    let dir = TempDir::new().unwrap();
    let last = write_log(dir.path(), 1000, 100);
    let log = write_ahead_log(dir.path());
    let whole = fs::read(&log).unwrap();
    let header = 2 * last - whole.len();
    for damage in [
        whole.len() / 2..whole.len() / 2 + 1,
        32 << 10..36 << 10,
        0..4096,
        70_000..70_512,
        header..header + 7,
    ] {
        let mut damaged = whole.clone();
        damaged[damage.clone()]
            .iter_mut()
            .for_each(|byte| *byte = if damage.len() == 1 { !*byte } else { 0 });
        fs::write(&log, &damaged).unwrap();
        assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }), "{damage:?}");
        assert!(fs::read(&log).unwrap() == damaged, "{damage:?}");
    }
    fs::remove_file(&log).unwrap();
    assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }), "the log is missing");
    fs::write(&log, &whole).unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    assert!((0..=1000u32).all(|n| engines.log.get(Space::Log, &n.to_be_bytes()).unwrap().is_some()));
}

/// The same for the manifest.
#[test]
fn a_torn_manifest_is_repaired_and_a_damaged_one_refused() {
    for instance in ["data", "log"] {
        let dir = TempDir::new().unwrap();
        let engines = open(dir.path(), &Options::default()).unwrap();
        engines.data.write_synced(&put(Space::Local, b"a", b"1")).unwrap();
        engines.log.write_synced(&put(Space::Log, b"a", b"1")).unwrap();
        drop(engines);
        let current = fs::read_to_string(dir.path().join(instance).join("CURRENT")).unwrap();
        let manifest = dir.path().join(instance).join(current.trim_end());
        let whole = fs::read(&manifest).unwrap();

        let mut damaged = whole.clone();
        *damaged.last_mut().unwrap() ^= 1;
        fs::write(&manifest, &damaged).unwrap();
        assert!(matches!(fails(dir.path()), OpenError::Corrupt { .. }), "{instance}");

        // The header of a record was written, but its sectors were not.
        let torn = [&whole[..], &[1, 2, 3, 4, 0, 4, 1], &[0; 1024]].concat();
        fs::write(&manifest, &torn).unwrap();
        let engines = open(dir.path(), &Options::default()).unwrap();
        assert_eq!(engines.data.get(Space::Local, b"a").unwrap().unwrap(), "1");
        assert_eq!(engines.log.get(Space::Log, b"a").unwrap().unwrap(), "1");
    }
}

#[test]
fn a_full_disk_refuses_writes_and_recovers() {
    let dir = TempDir::new().unwrap();
    let free = Arc::new(AtomicU64::new(1 << 40));
    let reported = free.clone();
    let options = Options {
        free_bytes: Arc::new(move |_| Some(reported.load(Ordering::SeqCst))),
        ..Options::default()
    };
    let engines = open(dir.path(), &options).unwrap();
    for (engine, space) in [(&engines.data, Space::Local), (&engines.log, Space::Log)] {
        free.store(1 << 40, Ordering::SeqCst);
        engine.write(&put(space, b"a", b"1")).unwrap();
        assert_eq!(engine.health(), Health::Ok);

        free.store(Options::default().free_bytes_min - 1, Ordering::SeqCst);
        // The engine does not check before every write, but after each megabyte.
        let refused = (0..100).find_map(|_| engine.write(&put(space, b"b", &[0; 100_000])).err());
        assert_eq!(refused, Some(Error::DiskFull));
        assert_eq!(engine.health(), Health::DiskFull);
        assert_eq!(engine.get(space, b"a").unwrap().unwrap(), "1");
        assert_eq!(engine.write(&put(space, b"c", b"")), Err(Error::DiskFull));
        assert_eq!(engine.write_synced(&put(space, b"c", b"")), Err(Error::DiskFull));
        engine.write_reserved(&put(space, b"r", b"2"), true).unwrap();
        assert_eq!(engine.get_durable(space, b"r").unwrap().unwrap(), "2");
        free.store(1 << 20, Ordering::SeqCst);
        assert_eq!(engine.health(), Health::ReserveLow);

        free.store(1 << 40, Ordering::SeqCst);
        engine.write(&put(space, b"c", b"")).unwrap();
        assert_eq!(engine.health(), Health::Ok);
    }
}

#[test]
fn a_wrong_space_is_refused() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    assert!(engines.data.write(&put(Space::Log, b"a", b"")).is_err());
    assert!(engines.log.get(Space::Mvcc, b"a").is_err());
    assert_eq!(engines.data.health(), Health::Ok);
}

#[test]
fn stats_count() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    let mut batch = WriteBatch::new();
    for n in 0..1000u32 {
        batch.put(Space::Local, &n.to_be_bytes(), &[7; 100]);
    }
    engines.data.write(&batch).unwrap();
    let before = engines.data.stats();
    assert!(before.memtable_bytes > 100_000 && before.disk_bytes == 0, "{before:?}");
    engines.data.sync().unwrap();
    let after = engines.data.stats();
    assert!(after.disk_bytes > 0 && after.keys == 1000, "{after:?}");
    assert_eq!((after.writes, after.syncs), (1, 1));
}

/// After a failed flush the contents of the disk are unknown. So the engine refuses everything, including reads.
#[test]
fn a_failed_sync_poisons() {
    let dir = TempDir::new().unwrap();
    let engines = open(dir.path(), &Options::default()).unwrap();
    engines.data.write(&put(Space::Local, b"a", b"1")).unwrap();
    fs::rename(dir.path().join("data"), dir.path().join("gone")).unwrap();
    assert!(matches!(engines.data.sync(), Err(Error::Io(_))));
    assert!(matches!(engines.data.health(), Health::Poisoned(_)));
    assert!(matches!(engines.data.get(Space::Local, b"a"), Err(Error::Poisoned(_))));
    assert!(matches!(engines.data.write(&put(Space::Local, b"a", b"2")), Err(Error::Poisoned(_))));
    assert!(engines.data.snapshot().is_err());
    assert_eq!(engines.log.health(), Health::Ok);
}
