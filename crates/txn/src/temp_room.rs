//! [`TempRoom`]: the disk space and the file descriptors that the temporary files of a node may use.

use std::fs::{self, File};
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Temporary files are on the same disk as the data, and in the same process. They must use neither the reserve of the
/// disk nor the descriptors of the engines.
#[derive(Clone)]
pub struct TempRoom {
    is_there: Arc<dyn Fn() -> bool + Send + Sync>,
    files: Arc<Semaphore>,
}

/// An open file without a name. The system frees it when it is closed.
#[derive(Debug)]
pub struct TempFile {
    file: File,
    _permit: OwnedSemaphorePermit,
}

impl TempRoom {
    /// Room for `files_max` open files. `is_there` is called before each new file.
    pub fn new(files_max: usize, is_there: impl Fn() -> bool + Send + Sync + 'static) -> TempRoom {
        let files = Arc::new(Semaphore::new(files_max.min(Semaphore::MAX_PERMITS)));
        TempRoom { is_there: Arc::new(is_there), files }
    }

    /// Whether the disk has space for more.
    pub fn is_there(&self) -> bool {
        (self.is_there)()
    }

    /// Creates a file, and removes its name.
    ///
    /// # Errors
    /// `StorageFull` if the disk is full, `ResourceBusy` if too many files are open, and those of the file system.
    pub fn create(&self, path: &Path) -> io::Result<TempFile> {
        if !self.is_there() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let permit = self.files.clone().try_acquire_owned().map_err(|_| {
            let message = "too many temporary files are open: raise the node's limit of open files";
            io::Error::new(io::ErrorKind::ResourceBusy, message)
        })?;
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        fs::remove_file(path)?;
        Ok(TempFile { file, _permit: permit })
    }
}

impl Default for TempRoom {
    /// Without a limit: the system decides.
    fn default() -> TempRoom {
        TempRoom::new(usize::MAX, || true)
    }
}

impl std::fmt::Debug for TempRoom {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("TempRoom").field(&self.is_there()).finish()
    }
}

impl Deref for TempFile {
    type Target = File;

    fn deref(&self) -> &File {
        &self.file
    }
}

impl DerefMut for TempFile {
    fn deref_mut(&mut self) -> &mut File {
        &mut self.file
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_beyond_the_limit_is_refused_until_another_is_closed() {
        let dir = tempfile::tempdir().unwrap();
        let (room, path) = (TempRoom::new(1, || true), dir.path().join("file"));
        let first = room.create(&path).unwrap();
        assert_eq!(room.create(&path).unwrap_err().kind(), io::ErrorKind::ResourceBusy);
        drop(first);
        room.create(&path).unwrap();
        assert!(!path.exists());
    }
}
