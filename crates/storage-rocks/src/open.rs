//! Opens a data directory. If this is not possible, the error says why in one line.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rocksdb::{DB, DBRecoveryMode, IteratorMode};
use storage::{Engine, Engines, MemEngine, Space, WriteBatch};

use crate::device_syncs::DeviceSyncs;
use crate::disk_space::DiskSpace;
use crate::encryption::StoreKeys;
use crate::encryption::keyring::{KEYS_FILE, Keyring, Unlocked};
use crate::engine::{Durability, RocksEngine};
use crate::error::{KeyError, OpenError, io_error, open_error};
use crate::log_tail;
use crate::options::Options;
use crate::small_files::SmallFiles;

const FORMAT_FILE: &str = "FORMAT";
const LOCK_FILE: &str = "LOCK";
/// Version 2 stores transaction records and marks of intents in separate spans.
const FORMAT_VERSION: u64 = 2;
/// Version 2 with encrypted files. Only an encrypted directory has it, so that the others keep their way back.
const ENCRYPTED_FORMAT_VERSION: u64 = 3;
const TITLE: &str = "holdfast data directory";
/// Each instance has its own directory.
pub(crate) const INSTANCES: [&str; 2] = ["log", "data"];

/// The engines of a data directory.
#[derive(Clone)]
pub struct RocksEngines {
    /// The applied state: versions, intents and the state of ranges.
    pub data: RocksEngine,
    /// Raft logs and votes.
    pub log: RocksEngine,
    /// Whether this call has created the directory.
    pub created: bool,
    pub(crate) keyring: Option<Arc<Keyring>>,
}

impl RocksEngines {
    /// The engines, in the form that the other crates use.
    pub fn engines(&self) -> Engines {
        Engines { data: Arc::new(self.data.clone()), log: Arc::new(self.log.clone()) }
    }

    /// Whether the files are encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.keyring.is_some()
    }

    /// Makes all writes durable, so that the next start replays nothing. Snapshots and cursors may still exist; the
    /// directory stays locked until they are dropped.
    pub fn close(self) -> storage::Result<()> {
        self.data.sync()?;
        self.log.sync()
    }
}

/// Opens the data directory at `path`. Creates it if it does not exist and [`Options::create`] is set. The directory
/// is locked until the last engine, snapshot and cursor is dropped.
pub fn open(path: &Path, options: &Options) -> Result<RocksEngines, OpenError> {
    open_with(path, options, None)
}

/// Checks that [`open`] would accept these keys, and changes nothing. Other problems are left to [`open`].
pub fn check_keys(path: &Path, keys: Option<&StoreKeys>) -> Result<(), OpenError> {
    match read_format(path) {
        Ok(Some(format)) => unlock(path, format, keys).map(drop),
        Ok(None) | Err(_) => Ok(()),
    }
}

/// A copy of the node's own records in the log instance, without the Raft logs. It changes no file. The caller must keep
/// other processes out of the directory.
pub fn read_node_state(path: &Path, options: &Options) -> Result<MemEngine, OpenError> {
    let at = path.join("log");
    let format = read_format(path)?.filter(|_| at.join("CURRENT").exists());
    let format = format.ok_or_else(|| lost(path, "the engine's files are missing"))?;
    let keyring = unlock(path, format, options.keys.as_ref())?.map(Unlocked::into_unchanged_keyring);
    let read = || -> Result<WriteBatch, rocksdb::Error> {
        let mut settings =
            options.instance(Durability::Log, false, keyring.as_ref(), &DeviceSyncs::default())?;
        // `log_tail` has not cut off a torn record.
        settings.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
        let family = options.column_family(Space::Log, &options.cache())?;
        let db = DB::open_cf_descriptors_read_only(&settings, &at, [family], false)?;
        let family = db.cf_handle(Space::Log.name()).expect("it was just opened");
        let end = storage::keys::node_states_end();
        let mut batch = WriteBatch::new();
        for record in db.iterator_cf(family, IteratorMode::Start) {
            let (key, value) = record?;
            if key[..] >= end[..] {
                break;
            }
            batch.put(Space::Log, &key, &value);
        }
        Ok(batch)
    };
    let batch = read().map_err(|e| open_error(path, &e))?;
    let copy = MemEngine::new();
    copy.write(&batch).map_err(|e| OpenError::Other { path: path.to_owned(), why: e.to_string() })?;
    Ok(copy)
}

/// [`open`]. With `new_data`, the data instance is a new one in the directory with that name.
pub(crate) fn open_with(
    path: &Path,
    options: &Options,
    new_data: Option<&str>,
) -> Result<RocksEngines, OpenError> {
    if !options.create && !path.join(FORMAT_FILE).exists() && !holds_engine(path) {
        return Err(lost(path, "the engine's files are missing"));
    }
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|e| match e.kind() {
        // The path, or a part of it, is a file.
        io::ErrorKind::AlreadyExists => {
            OpenError::NoDirectory { path: path.to_owned(), why: "a file is in its place".into() }
        }
        _ => io_error(path, &e),
    })?;
    if read_format(path)?.is_none() {
        if holds_engine(path) {
            return Err(no_format(path, "missing"));
        }
        if !is_empty(path).map_err(|e| io_error(path, &e))? {
            return Err(OpenError::Foreign(path.to_owned()));
        }
    }
    let lock = lock(path)?;
    // Read the format again, because another process may have created the engines meanwhile.
    let format = match read_format(path)? {
        Some(Format { state: State::Creating, .. }) if !options.create => {
            return Err(lost(path, "the engine's files are incomplete"));
        }
        Some(format) => format,
        None => {
            let format = Format { state: State::Creating, is_encrypted: options.keys.is_some() };
            write_format(path, format)?;
            format
        }
    };
    let unlocked = unlock(path, format, options.keys.as_ref())?;
    probe(path)?;
    let keyring = unlocked.map(Unlocked::into_keyring).transpose().map_err(|e| io_error(path, &e))?;

    let created = format.state == State::Creating;
    for name in INSTANCES.into_iter().filter(|name| *name == "log" || new_data.is_none()) {
        let instance = path.join(name);
        match instance.join("CURRENT").exists() {
            true => log_tail::repair(&instance, keyring.as_deref()).map_err(|e| io_error(path, &e))?,
            // RocksDB writes CURRENT before it accepts any data, and the state `creating` means that there is no data
            // yet.
            false if created && instance.exists() => {
                fs::remove_dir_all(&instance).map_err(|e| io_error(path, &e))?;
            }
            false if created => {}
            false => return Err(lost(path, &format!("{name}/CURRENT is missing"))),
        }
    }
    if !created && log_tail::write_ahead_logs(&path.join("log")).map_err(|e| io_error(path, &e))?.is_empty() {
        // RocksDB would open the instance without the records.
        return Err(lost(path, "the write-ahead log in log/ is missing"));
    }
    options.start_threads();
    let cache = options.cache();
    let instance = |name: &str, durability, spaces: Vec<Space>| -> Result<RocksEngine, OpenError> {
        let at = path.join(name);
        crate::sorted_files::clear(&at).map_err(|e| io_error(path, &e))?;
        let syncs = DeviceSyncs::default();
        let settings = options
            .instance(durability, created || new_data == Some(name), keyring.as_ref(), &syncs)
            .map_err(|e| open_error(path, &e))?;
        let families = spaces.iter().map(|space| options.column_family(*space, &cache));
        let mut families = families.collect::<Result<Vec<_>, _>>().map_err(|e| open_error(path, &e))?;
        if !spaces.contains(&Space::Past) {
            // RocksDB requires this column family. It stays empty.
            families.push(rocksdb::ColumnFamilyDescriptor::new("default", rocksdb::Options::default()));
        }
        let db = DB::open_cf_descriptors(&settings, &at, families).map_err(|e| open_error(path, &e))?;
        let reserve_bytes = options.reserve_bytes(crate::disk_space::total_bytes(&at));
        let disk_space = DiskSpace::new(&at, options.free_bytes.clone(), reserve_bytes);
        let sorted_format =
            crate::sorted_files::format(keyring.as_ref()).map_err(|e| open_error(path, &e))?;
        let small_files = SmallFiles::new(options.file_bytes() as usize);
        Ok(RocksEngine::new(
            (db, syncs),
            durability,
            spaces,
            disk_space,
            sorted_format,
            small_files,
            lock.clone(),
        ))
    };
    let log = instance("log", Durability::Log, vec![Space::Log])?;
    let data_spaces = vec![Space::Mvcc, Space::Local, Space::Past];
    let data = instance(new_data.unwrap_or("data"), Durability::Flush, data_spaces)?;
    let data = data.with_block_cache(cache.clone(), options.cache_bytes);
    options.damage.iter().for_each(|why| data.set_damage(why));
    if created {
        write_format(path, Format { state: State::Ready, ..format })?;
    }
    Ok(RocksEngines { data, log, created, keyring })
}

/// The data keys, if the directory is encrypted. This must precede any look at the instances, whose files would seem
/// damaged without the right keys (E4).
fn unlock(path: &Path, format: Format, keys: Option<&StoreKeys>) -> Result<Option<Unlocked>, OpenError> {
    let refused = |why| Err(OpenError::Key { path: path.to_owned(), why });
    let has_data_keys = path.join(KEYS_FILE).exists();
    match (format.is_encrypted, keys) {
        (false, _) if has_data_keys => refused(KeyError::WrongFormat),
        (false, None) => Ok(None),
        (false, Some(_)) => refused(KeyError::NotEncrypted),
        (true, None) => refused(KeyError::Missing),
        (true, Some(keys)) if format.state == State::Creating && !has_data_keys && !holds_engine(path) => {
            Ok(Some(Unlocked::empty(path, keys)))
        }
        (true, Some(keys)) => Unlocked::read(path, keys).map(Some),
    }
}

/// The content of the FORMAT file.
#[derive(Clone, Copy)]
struct Format {
    state: State,
    is_encrypted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The instances may be incomplete, and contain no data.
    Creating,
    /// Both instances exist. If one is missing, it was lost.
    Ready,
}

/// Reads the FORMAT file; `None` if there is no such file.
fn read_format(path: &Path) -> Result<Option<Format>, OpenError> {
    let text = match fs::read(path.join(FORMAT_FILE)) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(io_error(path, &e)),
    };
    let mut lines = text.lines();
    if lines.next() != Some(TITLE) {
        return Err(match holds_engine(path) {
            true => no_format(path, "damaged"),
            false => OpenError::Foreign(path.to_owned()),
        });
    }
    let damaged = || OpenError::Corrupt { path: path.to_owned(), why: format!("{FORMAT_FILE} is damaged") };
    let found = lines.next().and_then(|line| line.strip_prefix("format ")).and_then(|n| n.parse().ok());
    let found: u64 = found.ok_or_else(damaged)?;
    let is_encrypted = found == ENCRYPTED_FORMAT_VERSION;
    if found != FORMAT_VERSION && !is_encrypted {
        return Err(OpenError::UnknownFormat { path: path.to_owned(), found, known: FORMAT_VERSION });
    }
    match lines.next() {
        Some("state creating") => Ok(Some(Format { state: State::Creating, is_encrypted })),
        Some("state ready") => Ok(Some(Format { state: State::Ready, is_encrypted })),
        _ => Err(damaged()),
    }
}

/// Replaces the FORMAT file atomically.
fn write_format(path: &Path, format: Format) -> Result<(), OpenError> {
    let state = match format.state {
        State::Creating => "creating",
        State::Ready => "ready",
    };
    let version = if format.is_encrypted { ENCRYPTED_FORMAT_VERSION } else { FORMAT_VERSION };
    let text = format!("{TITLE}\nformat {version}\nstate {state}\n");
    let write = || -> io::Result<()> {
        replace_file(path, FORMAT_FILE, text.as_bytes())?;
        // Sync the parent too, so that the directory itself survives a crash.
        match path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            Some(parent) => fs::File::open(parent)?.sync_all(),
            None => Ok(()),
        }
    };
    write().map_err(|e| io_error(path, &e))
}

/// Replaces a file of the directory atomically and durably.
pub(crate) fn replace_file(path: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let temporary = temporary(path, name);
    let mut file = fs::File::create(&temporary)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&temporary, path.join(name))?;
    fs::File::open(path)?.sync_all()
}

/// Whether the directory contains an instance, or a part of one.
fn holds_engine(path: &Path) -> bool {
    INSTANCES.iter().any(|name| path.join(name).exists())
}

/// The error for missing files that must not be created again.
fn lost(path: &Path, what: &str) -> OpenError {
    let why = format!(
        "{what}: restore the directory from a backup, or give a node of a larger cluster an empty one and let it join again"
    );
    OpenError::Corrupt { path: path.to_owned(), why }
}

fn no_format(path: &Path, what: &str) -> OpenError {
    let why = format!(
        "the file {FORMAT_FILE} is {what}: restore it from a backup, or copy it from another data directory of the same version"
    );
    OpenError::Corrupt { path: path.to_owned(), why }
}

/// The lock is held until the last engine, snapshot and cursor is dropped. RocksDB has its own locks, but its logs
/// are checked before it opens them.
fn lock(path: &Path) -> Result<Arc<fs::File>, OpenError> {
    let file = fs::OpenOptions::new().create(true).truncate(false).write(true).open(path.join(LOCK_FILE));
    let file = file.map_err(|e| io_error(path, &e))?;
    match file.try_lock() {
        Ok(()) => Ok(Arc::new(file)),
        Err(fs::TryLockError::WouldBlock) => Err(OpenError::Locked(path.to_owned())),
        Err(fs::TryLockError::Error(e)) => Err(io_error(path, &e)),
    }
}

/// Checks that a file can be created. A read-only or full device should be reported now, not at a later write.
fn probe(path: &Path) -> Result<(), OpenError> {
    let at = temporary(path, FORMAT_FILE);
    fs::File::create(&at).and_then(|_| fs::remove_file(&at)).map_err(|e| io_error(path, &e))
}

fn temporary(path: &Path, name: &str) -> PathBuf {
    path.join(format!("{name}.tmp"))
}

/// Whether the directory is empty, except for files of an interrupted start or of a new file system.
fn is_empty(path: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(path)? {
        let name = entry?.file_name();
        if name != "lost+found"
            && name != LOCK_FILE
            && Some(name.as_os_str()) != temporary(path, FORMAT_FILE).file_name()
        {
            return Ok(false);
        }
    }
    Ok(true)
}
