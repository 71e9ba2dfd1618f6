//! [`FileWriter`]: writes sorted entries to SST files that RocksDB can adopt.
//!
//! The files are in a directory of the instance that RocksDB does not read. They are deleted when the instance is
//! opened, unless they are [retained](storage::retained).

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rocksdb::{Cache, SstFileWriter};
use storage::sorted::{Sorted, SortedFile, SortedWriter};
use storage::{Error, Op, Result, Space, WriteBatch};

use crate::encryption::file_system::encrypt;
use crate::encryption::keyring::Keyring;
use crate::engine::Shared;
use crate::error::engine_error;
use crate::options::Options;

pub(crate) const DIRECTORY: &str = "incoming";

base::threshold! {
    /// A smaller snapshot or block is written through memory and not as files, because small files make reads slower.
    BATCH_BYTES_MAX: usize = 1 << 20, Bytes "node.ingest_memory_bytes", drawn 256..=(16 << 10);
    /// The size of the files of a received snapshot. The default is about that of the files that compactions write.
    FILE_BYTES: u64 = 32 << 20, Bytes "node.ingest_file_bytes", drawn (16 << 10)..=(256 << 10);
}

/// The format of the files.
pub(crate) fn format(
    keyring: Option<&Arc<Keyring>>,
) -> std::result::Result<rocksdb::Options, rocksdb::Error> {
    let mut options = Options::default().family(Space::Mvcc, &Cache::new_lru_cache(0))?;
    if let Some(keyring) = keyring {
        // SAFETY: the environment is new.
        unsafe { encrypt(&mut options, keyring, crate::disk_reads::raw_env()) };
    }
    Ok(options)
}

/// Deletes the files that the last process has left in an instance.
pub(crate) fn clear(instance: &Path) -> io::Result<()> {
    let entries = match std::fs::read_dir(instance.join(DIRECTORY)) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        if !storage::retained::is_retained(&path) {
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// Writes sorted entries to SST files that RocksDB can ingest.
pub(crate) struct FileWriter {
    /// Writes the last of the files. It borrows from `shared`, so it must be dropped first.
    open: Option<SstFileWriter<'static>>,
    shared: Arc<Shared>,
    /// The entries, until there is a file.
    batch: WriteBatch,
    files: Vec<SortedFile>,
}

impl FileWriter {
    pub(crate) fn new(shared: Arc<Shared>) -> FileWriter {
        FileWriter { shared, batch: WriteBatch::new(), open: None, files: Vec::new() }
    }

    fn put_in_file(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.shared.disk_space.check(key.len() + value.len())?;
        let mut writer = match self.open.take() {
            Some(writer) => writer,
            None => self.begin_file()?,
        };
        writer.put(key, value).map_err(|e| engine_error(&e))?;
        if writer.file_size() >= FILE_BYTES.get() {
            return writer.finish().map_err(|e| engine_error(&e));
        }
        self.open = Some(writer);
        Ok(())
    }

    fn begin_file(&mut self) -> Result<SstFileWriter<'static>> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let directory = self.shared.db.path().join(DIRECTORY);
        std::fs::create_dir_all(&directory)
            .map_err(|e| Error::Io(format!("{}: {e}", directory.display())))?;
        let file = SortedFile(directory.join(format!("{}.sst", NUMBER.fetch_add(1, Ordering::Relaxed))));
        let writer = SstFileWriter::create(&self.shared.sorted_format);
        // SAFETY: no writer outlives `self`, which holds the format by an `Arc` until after `open` is dropped.
        let writer = unsafe { std::mem::transmute::<SstFileWriter<'_>, SstFileWriter<'static>>(writer) };
        writer.open(file.path()).map_err(|e| engine_error(&e))?;
        self.files.push(file);
        Ok(writer)
    }
}

impl SortedWriter for FileWriter {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if self.files.is_empty() && self.batch.byte_len() < BATCH_BYTES_MAX.get() {
            self.batch.put(Space::Mvcc, key, value);
            return Ok(());
        }
        for op in std::mem::take(&mut self.batch).iter() {
            if let Op::Put { key, value, .. } = op {
                self.put_in_file(key, value)?;
            }
        }
        self.put_in_file(key, value)
    }

    fn finish(mut self: Box<Self>) -> Result<Sorted> {
        if let Some(mut writer) = self.open.take() {
            writer.finish().map_err(|e| engine_error(&e))?;
        }
        Ok(if self.files.is_empty() { Sorted::Batch(self.batch) } else { Sorted::Files(self.files) })
    }
}
