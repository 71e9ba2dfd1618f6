//! Data directories of released versions (`testdata/released`): this version can read all of their data, and writes
//! their records with the same bytes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use exec::testing::{Stored, recode};
use proto::wire::Durable;
use proto::wire::replication::{Applied, Entry, EntryPayload, LogId, Vote};
use proto::{Intent, RangeDescriptor, TxnRecord};
use storage::keys::{self, RaftState, RangeState};
use storage::mvcc::packed;
use storage::{CursorOptions, Engine, MemEngine, Op, Space, WriteBatch};
use tempfile::TempDir;
use tokio_postgres::{NoTls, SimpleQueryMessage};

use crate::process::{Process, stopped};

fn testdata() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/released")
}

/// The unpacked directories, each with the commit of the version that wrote it.
fn released() -> Vec<(String, TempDir)> {
    let mut out = Vec::new();
    for entry in std::fs::read_dir(testdata()).expect("test data") {
        let archive = entry.expect("an entry").path();
        let name = archive.file_name().and_then(|name| name.to_str()).expect("a name");
        if let Some(version) = name.strip_suffix(".tar.gz") {
            let dir = tempfile::tempdir().expect("a directory");
            let unpacked = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(dir.path()).status();
            assert!(unpacked.expect("tar").success());
            out.push((version.to_owned(), dir));
        }
    }
    assert!(!out.is_empty());
    out
}

/// The nodes were killed while transactions were in progress. `check.sql` queries the data, `check.expected` has the
/// answers.
#[tokio::test]
async fn directories_of_released_versions_keep_all_data() {
    let statements = std::fs::read_to_string(testdata().join("check.sql")).expect("statements");
    let expected = std::fs::read_to_string(testdata().join("check.expected")).expect("answers");
    for (version, dir) in released() {
        let process = Process::start_with(dir.path(), &[], &[]);
        assert!(!process.sql_addr.is_empty(), "{version}: {}", process.end().1);
        let url = format!("postgres://root@{}/holdfast", process.sql_addr);
        let (client, connection) = tokio_postgres::connect(&url, NoTls).await.expect("a connection");
        tokio::spawn(connection);
        let mut answers = String::new();
        for statement in statements.lines() {
            match client.simple_query(statement).await {
                Ok(messages) => messages.iter().for_each(|message| match message {
                    SimpleQueryMessage::Row(row) => {
                        let fields: Vec<_> = (0..row.len()).map(|i| row.get(i).unwrap_or("NULL")).collect();
                        answers += &format!("{}\n", fields.join("|"));
                    }
                    SimpleQueryMessage::CommandComplete(count) => answers += &format!("({count})\n"),
                    _ => {}
                }),
                Err(error) => {
                    let error = error.as_db_error().expect("an error from the server");
                    answers += &format!("{}: {}\n", error.code().code(), error.message());
                }
            }
        }
        assert_eq!(answers, expected, "{version} now answers\n{answers}");
        stopped(process);
    }
}

/// Counts the records of each kind, and lists those that this version would write with other bytes.
#[derive(Default)]
struct Records {
    counts: BTreeMap<&'static str, usize>,
    changed: Vec<String>,
    /// What the log has written so far. A packed batch may refer to its intents.
    written: MemEngine,
}

impl Records {
    /// The bytes may differ if their format version, the first byte, differs too.
    fn note(&mut self, kind: &'static str, stored: &[u8], again: Result<Vec<u8>, String>) {
        *self.counts.entry(kind).or_default() += 1;
        match again {
            Ok(again) if again == stored || again.first() != stored.first() => {}
            other => self.changed.push(format!("{kind} {stored:02x?}: {other:02x?}")),
        }
    }

    fn durable<T: Durable>(&mut self, stored: &[u8]) -> Option<T> {
        let record = T::decode(stored).map_err(|e| e.to_string());
        self.note(T::NAME, stored, record.as_ref().map(T::encode).map_err(Clone::clone));
        record.ok()
    }

    fn batch(&mut self, stored: &[u8]) {
        let batch = match packed::is_packed(stored) {
            true => packed::unpack(stored, &*self.written.snapshot().expect("a snapshot"))
                .map_err(|e| e.to_string())
                .and_then(|batch| batch.ok_or_else(|| "the log lacks its intents".to_owned())),
            false => WriteBatch::from_bytes(stored).map_err(|e| e.to_string()),
        };
        let mut again = WriteBatch::new();
        for op in batch.iter().flat_map(WriteBatch::iter) {
            match op {
                Op::Put { space, key, value } => {
                    again.put(space, key, value);
                    self.record(space, key, value);
                }
                Op::Delete { space, key } => again.delete(space, key),
                Op::DeleteRange { space, start, end } => again.delete_range(space, start, end),
            }
        }
        self.written.write(&again).expect("an engine in memory");
        let again = match packed::is_packed(stored) {
            true => packed::pack(&again, packed::needs_intents(stored)),
            false => again.into_bytes(),
        };
        self.note("write batch", stored, batch.map(|_| again));
    }

    fn record(&mut self, space: Space, key: &[u8], value: &[u8]) {
        match space {
            Space::Log if keys::decode_entry_key(key).is_ok() => {
                if let Some(Entry { payload: EntryPayload::Proposal(proposal), .. }) =
                    self.durable::<Entry>(value)
                {
                    proposal.commands.iter().for_each(|command| self.batch(&command.writes));
                }
            }
            Space::Log if key.first() == Some(&1) => match key.last() {
                Some(state) if *state == RaftState::Vote as u8 => drop(self.durable::<Vote>(value)),
                _ => drop(self.durable::<LogId>(value)),
            },
            // State of the node itself. Tests in crates/server check its bytes.
            Space::Log => self.note("node state", value, Ok(value.to_vec())),
            Space::Local => match keys::decode_range_state_key(key) {
                Ok((_, state))
                    if state == RangeState::Descriptor as u8 || state == RangeState::Overtaken as u8 =>
                {
                    self.durable::<RangeDescriptor>(value);
                }
                Ok((_, state)) if state == RangeState::Applied as u8 => drop(self.durable::<Applied>(value)),
                // A test in crates/range checks its bytes.
                Ok((_, state)) if state == RangeState::Garbage as u8 => {
                    self.note("estimate of garbage", value, Ok(value.to_vec()));
                }
                Ok(_) => {
                    let again = range::decode_threshold(value).map(|at| range::encode_threshold(at).to_vec());
                    self.note("threshold", value, again.map_err(|e| e.to_string()));
                }
                Err(_) => match keys::decode_beside(key) {
                    Ok(keys::Beside::Record(..)) => drop(self.durable::<TxnRecord>(value)),
                    beside => {
                        self.note("mark", value, beside.map(|_| value.to_vec()).map_err(|e| e.to_string()))
                    }
                },
            },
            Space::Mvcc | Space::Past => {
                let (prefix, suffix) = keys::split_mvcc(key).expect("a key of a version");
                let mut user_key = Vec::new();
                keys::decode_mvcc_prefix(prefix, &mut user_key).expect("a user key");
                let content = match suffix {
                    keys::Suffix::Intent => {
                        self.durable::<Intent>(value).and_then(|intent| intent.value.map(|v| v.to_vec()))
                    }
                    keys::Suffix::Version(_) => {
                        let decoded = storage::mvcc::decode_version(value).map_err(|e| e.to_string());
                        self.note("version", value, decoded.clone().map(|_| value.to_vec()));
                        decoded.ok().and_then(|(_, content)| content.map(<[u8]>::to_vec))
                    }
                };
                if let Some(content) = content {
                    self.catalog(&user_key, &content);
                }
            }
        }
    }

    /// Records that `exec` stores under system keys.
    fn catalog(&mut self, key: &[u8], value: &[u8]) {
        let (name, kind) = match key {
            [2, b'c', b'd', ..] => ("descriptor", Stored::Descriptor),
            [2, b'c', b't', ..] => ("statistics", Stored::Statistics),
            [2, b'c', b'l', ..] => ("catalog change", Stored::Change),
            [2, b'c', b'v'] | [2, b'a', b'i' | b'm' | b'r'] => ("counter", Stored::Counter),
            [2, b'a', b'q', ..] => ("sequence", Stored::Sequence),
            [2, b'a', b'l', ..] => ("advisory lock", Stored::AdvisoryLock),
            _ => return,
        };
        let again = recode(kind, value).map_err(|e| e.to_string());
        match value {
            // The first release stored the password of a role, here `x`, in clear text. It is dropped on purpose.
            [1, 5, .., 1, 1, b'x', 0, 0] if kind == Stored::Descriptor => {
                self.note(name, &[&value[..value.len() - 5], &[0, 0, 0]].concat(), again);
            }
            _ => self.note(name, value, again),
        }
    }
}

/// Changed records need a new format version. Otherwise a decoder could not tell old records from new ones.
#[test]
fn records_are_written_as_in_released_versions() {
    for (version, dir) in released() {
        let rocks = storage_rocks::open(&dir.path().join("engine"), &storage_rocks::Options::default())
            .expect("engines");
        let mut records = Records::default();
        for space in Space::ALL {
            let engine: &dyn Engine = if space == Space::Log { &rocks.log } else { &rocks.data };
            let mut cursor = engine
                .snapshot()
                .expect("a snapshot")
                .cursor(space, CursorOptions::default())
                .expect("a cursor");
            let mut more = cursor.seek_to_first().expect("a record");
            while more {
                records.record(space, cursor.key(), cursor.value());
                more = cursor.next().expect("a record");
            }
        }
        assert!(records.changed.is_empty(), "{version}: {}", records.changed.join("\n"));
        for kind in [
            "log entry",
            "vote",
            "log id",
            "applied state",
            "range descriptor",
            "write batch",
            "intent",
            "transaction record",
            "version",
            "mark",
            "descriptor",
            "statistics",
            "catalog change",
            "counter",
            "sequence",
            "node state",
        ] {
            assert!(records.counts.contains_key(kind), "{version} has no {kind}: {:?}", records.counts);
        }
    }
}
