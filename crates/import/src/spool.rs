//! [`Spool`]: a copy of a pipe, which can be read several times.
//!
//! The image has no `/tmp`, and its root can be read-only. Then the copy goes to the volume of the node, or to memory.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use tempfile::NamedTempFile;

/// A node may share the memory of the container.
const MEMORY_BYTES_MAX: u64 = 256 << 20;

/// The content of a pipe.
pub enum Spool {
    /// A file without a name, so that nothing stays if the import is killed.
    File(Arc<File>),
    Memory(Bytes),
}

impl Spool {
    /// Reads a pipe to its end.
    ///
    /// # Errors
    /// If it cannot be read, or there is no space for it.
    pub fn new(mut pipe: impl Read) -> Result<Spool> {
        let Some(temporary) = temporary_file() else { return Ok(Spool::Memory(in_memory(pipe)?.into())) };
        let context =
            format!("cannot copy it to {}; TMPDIR names another directory", temporary.path().display());
        let mut file = temporary.into_file();
        io::copy(&mut pipe, &mut file).context(context)?;
        Ok(Spool::File(Arc::new(file)))
    }

    /// A reader from the beginning, and the size.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn read(&self) -> io::Result<(Box<dyn Read + Send>, u64)> {
        Ok(match self {
            Spool::File(file) => {
                (Box::new(FileReader { file: file.clone(), offset: 0 }), file.metadata()?.len())
            }
            Spool::Memory(bytes) => (Box::new(Cursor::new(bytes.clone())), bytes.len() as u64),
        })
    }
}

/// A new file in the first directory that takes one.
pub fn temporary_file() -> Option<NamedTempFile> {
    let data_dir =
        std::env::var_os("HOLDFAST_DATA_DIR").map_or_else(|| PathBuf::from("/data"), PathBuf::from);
    let create = |directory| tempfile::Builder::new().prefix("holdfast-import-").tempfile_in(directory).ok();
    [std::env::temp_dir(), data_dir].into_iter().find_map(create)
}

/// All bytes of a reader, where there is no [`temporary_file`].
///
/// # Errors
/// If it cannot be read, or is too large.
pub fn in_memory(reader: impl Read) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(MEMORY_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    ensure!(
        bytes.len() as u64 <= MEMORY_BYTES_MAX,
        "it has more than {} MiB, and there is no directory for a copy. Name one in TMPDIR",
        MEMORY_BYTES_MAX >> 20
    );
    Ok(bytes)
}

/// Reads a file that other readers share.
struct FileReader {
    file: Arc<File>,
    offset: u64,
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}
