//! [`Rotation`]: adds a data key when the newest is too old, rewrites the files of old keys, and deletes these keys.
//!
//! | file | gets the newest key by |
//! |---|---|
//! | table | a compaction of its span |
//! | write-ahead log | a flush |
//! | manifest | growing: RocksDB writes a new one when compactions and flushes have added half of its size |
//! | table of a snapshot that is being received | becoming a table of the instance, or being deleted |
//! | file of a damaged instance | nothing: it keeps its key until it is deleted |
//!
//! So only RocksDB replaces files, and a rotation stores nothing but `KEYS`. After a crash it reads the headers again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use storage::{Engine as _, Error, Health, Result, Space};

use super::header::{HEADER_BYTES, Header};
use super::keyring::{KeyId, Keyring};
use crate::engine::RocksEngine;
use crate::open::{INSTANCES, RocksEngines};
use crate::{replacement, sorted_files};

/// Rotates the data keys of one directory. Call [`Rotation::look`] and [`Rotation::step`] in turn; both block.
pub struct Rotation {
    keyring: Arc<Keyring>,
    engines: [RocksEngine; 2],
    lifetime: Option<Duration>,
    old_files: BTreeMap<PathBuf, OldFile>,
}

/// How far a rotation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of data keys: 1 when all files have the newest.
    pub keys: usize,
    /// The age of the newest.
    pub key_age: Duration,
    /// The number of files that have another.
    pub old_files: usize,
    /// Their size.
    pub old_bytes: u64,
}

struct OldFile {
    key: KeyId,
    bytes: u64,
    /// Each file is tried once in a round, so that none holds up the others.
    is_tried: bool,
}

impl Rotation {
    /// `None` if the directory is not encrypted. Without a lifetime, only a new store key begins a rotation.
    pub fn new(engines: &RocksEngines, lifetime: Option<Duration>) -> Option<Rotation> {
        let keyring = engines.keyring.clone()?;
        let engines = [engines.log.clone(), engines.data.clone()];
        Some(Rotation { keyring, engines, lifetime, old_files: BTreeMap::new() })
    }

    /// Finds the files of old keys, and deletes the keys that have none.
    ///
    /// # Errors
    /// If a file cannot be read, or `KEYS` cannot be written.
    pub fn look(&mut self) -> Result<Progress> {
        self.old_files.retain(|path, _| path.exists());
        if self.keyring.old().into_iter().any(|key| !self.has_file(key)) {
            self.survey().map_err(|e| self.error(&e))?;
        }
        Ok(Progress {
            keys: self.keyring.old().len() + 1,
            key_age: self.keyring.age(),
            old_files: self.old_files.len(),
            old_bytes: self.old_files.values().map(|file| file.bytes).sum(),
        })
    }

    /// Rewrites a file that the last look has found, or adds a key. Returns `false` if there is nothing to do now.
    ///
    /// # Errors
    /// If an engine fails, or `KEYS` cannot be written.
    pub fn step(&mut self) -> Result<bool> {
        if !self.old_files.is_empty() {
            for engine in self.engines.clone() {
                // The reserve of the disk is for the work that a node cannot do without.
                let is_ready = engine.health() == Health::Ok && engine.may_compact();
                if is_ready && (self.rewrite_table(&engine)? || self.rewrite_logs(&engine)?) {
                    return Ok(true);
                }
            }
            self.old_files.values_mut().for_each(|file| file.is_tried = false);
        }
        // Only between two rounds, so that keys do not pile up if a round takes longer than their lifetime.
        let is_due = self.lifetime.is_some_and(|lifetime| self.keyring.age() >= lifetime);
        if is_due {
            self.keyring.add().map_err(|e| self.error(&e))?;
        }
        Ok(is_due)
    }

    /// Begins at the last level. Its tables have narrow spans, and their compactions take most of the others along.
    fn rewrite_table(&mut self, engine: &RocksEngine) -> Result<bool> {
        let mut tables = engine.tables()?;
        tables.sort_by_key(|table| std::cmp::Reverse(table.level));
        for table in tables {
            let path = engine.path().join(table.name.trim_start_matches('/'));
            let space = Space::ALL.into_iter().find(|space| space.name() == table.column_family_name);
            if let (Some(file), Some(space)) = (self.old_files.get_mut(&path), space)
                && !std::mem::replace(&mut file.is_tried, true)
            {
                engine.compact_span(space, table.start_key, table.end_key)?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn rewrite_logs(&mut self, engine: &RocksEngine) -> Result<bool> {
        let mut is_needed = false;
        for (path, file) in &mut self.old_files {
            if path.parent() == Some(engine.path()) && path.extension().is_none_or(|end| end != "sst") {
                is_needed |= !std::mem::replace(&mut file.is_tried, true);
            }
        }
        if is_needed {
            engine.begin_new_log()?;
        }
        Ok(is_needed)
    }

    /// Reads all headers, and deletes the keys that none names (E2).
    fn survey(&mut self) -> io::Result<()> {
        // Before the headers are read: no file gets one of these keys afterwards.
        let mut unused = self.keyring.idle();
        let (old, mut found) = (self.keyring.old(), BTreeMap::new());
        for name in INSTANCES.into_iter().chain(replacement::INSTANCES) {
            let instance = self.keyring.directory().join(name);
            // In this order: a table that RocksDB adopts gets its new name before it loses the old one.
            for directory in [instance.join(sorted_files::DIRECTORY), instance] {
                find_files(&directory, &old, &mut found)?;
            }
        }
        self.old_files = found;
        unused.retain(|key| !self.has_file(*key));
        if !unused.is_empty() {
            self.keyring.delete(&unused)?;
        }
        Ok(())
    }

    fn has_file(&self, key: KeyId) -> bool {
        self.old_files.values().any(|file| file.key == key)
    }

    fn error(&self, error: &io::Error) -> Error {
        Error::Io(format!("{}: {error}", self.keyring.directory().display()))
    }
}

/// Adds the files of a directory that have one of these keys.
fn find_files(directory: &Path, keys: &[KeyId], found: &mut BTreeMap<PathBuf, OldFile>) -> io::Result<()> {
    let Some(entries) = unless_gone(fs::read_dir(directory))? else { return Ok(()) };
    for entry in entries {
        let path = entry?.path();
        // RocksDB locks its file LOCK for the process, and closing any descriptor of the file would end the lock.
        if path.ends_with("LOCK") || path.is_dir() {
            continue;
        }
        let Some(file) = unless_gone(File::open(&path))? else { continue };
        let mut start = Vec::with_capacity(HEADER_BYTES);
        (&file).take(HEADER_BYTES as u64).read_to_end(&mut start)?;
        if let Some(Header { key, .. }) = Header::decode(&start).filter(|header| keys.contains(&header.key)) {
            found.insert(path, OldFile { key, bytes: file.metadata()?.len(), is_tried: false });
        }
    }
    // A deleted file must not return after power loss, when its key is gone.
    unless_gone(File::open(directory))?.map_or(Ok(()), |directory| directory.sync_all())
}

fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
