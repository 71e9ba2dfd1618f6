//! [`TempRoom`]: the disk space and the file descriptors that the temporary files of a node may use.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use security::sealing::{Keystream, Secret};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Temporary files are on the same disk as the data, and in the same process. They must use neither the reserve of the
/// disk nor the descriptors of the engines.
#[derive(Clone)]
pub struct TempRoom {
    is_there: Arc<dyn Fn() -> bool + Send + Sync>,
    free_bytes: Arc<dyn Fn() -> Option<u64> + Send + Sync>,
    files: Arc<Semaphore>,
    is_encrypted: bool,
}

/// An open file without a name. The system frees it when it is closed.
#[derive(Debug)]
pub struct TempFile {
    file: File,
    cipher: Option<Box<Cipher>>,
    _permit: OwnedSemaphorePermit,
}

/// Its key is random, and is stored nowhere (E6).
#[derive(Debug)]
struct Cipher {
    stream: Keystream,
    /// The end of the last write.
    used: AtomicU64,
}

impl TempRoom {
    /// Room for `files_max` open files. `is_there` is called before each new file.
    pub fn new(files_max: usize, is_there: impl Fn() -> bool + Send + Sync + 'static) -> TempRoom {
        let files = Arc::new(Semaphore::new(files_max.min(Semaphore::MAX_PERMITS)));
        TempRoom { is_there: Arc::new(is_there), free_bytes: Arc::new(|| None), files, is_encrypted: false }
    }

    /// Says how to find the free space of the disk, if that is known.
    pub fn measured_by(self, free_bytes: impl Fn() -> Option<u64> + Send + Sync + 'static) -> TempRoom {
        TempRoom { free_bytes: Arc::new(free_bytes), ..self }
    }

    /// The free space of the disk, with its reserve. It is unlimited if it is not known.
    pub fn free_bytes(&self) -> u64 {
        (self.free_bytes)().unwrap_or(u64::MAX)
    }

    /// Says whether the files are encrypted.
    pub fn encrypted(self, is_encrypted: bool) -> TempRoom {
        TempRoom { is_encrypted, ..self }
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
        let cipher =
            || Box::new(Cipher { stream: Keystream::new(&Secret::random()), used: AtomicU64::new(0) });
        Ok(TempFile { file, cipher: self.is_encrypted.then(cipher), _permit: permit })
    }
}

impl TempFile {
    /// Writes at an offset after all earlier writes. It may overwrite `bytes`.
    ///
    /// # Errors
    /// Those of the file system. An encrypted file refuses an earlier offset, where its cipher would repeat (E3).
    pub fn write_all_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        if let Some(cipher) = &self.cipher {
            if cipher.used.fetch_max(offset + bytes.len() as u64, Ordering::Relaxed) > offset {
                return Err(io::Error::other("an encrypted file is written only once"));
            }
            cipher.stream.apply(offset, bytes);
        }
        self.file.write_all_at(bytes, offset)
    }

    /// Gives the space of bytes that are never read again back to the file system, if that can take it.
    pub(crate) fn punch_hole(&self, bytes: std::ops::Range<u64>) {
        #[cfg(target_os = "linux")]
        if let (Ok(offset), Ok(len)) = (bytes.start.try_into(), (bytes.end - bytes.start).try_into()) {
            let fd = std::os::fd::AsRawFd::as_raw_fd(&self.file);
            // SAFETY: the descriptor is open, and the call takes no pointer.
            unsafe {
                libc::fallocate(fd, libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE, offset, len)
            };
        }
        #[cfg(not(target_os = "linux"))]
        let _ = bytes;
    }

    /// Fills `bytes` with what was written at this offset.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)?;
        if let Some(cipher) = &self.cipher {
            cipher.stream.apply(offset, bytes);
        }
        Ok(())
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

    #[test]
    fn an_encrypted_file_hides_its_bytes_and_is_written_once() {
        let dir = tempfile::tempdir().unwrap();
        for is_encrypted in [false, true] {
            let file = TempRoom::default().encrypted(is_encrypted).create(&dir.path().join("file")).unwrap();
            file.write_all_at(&mut b"a row, and ".to_owned(), 0).unwrap();
            file.write_all_at(&mut b"another row".to_owned(), 11).unwrap();
            let mut bytes = [0; 11];
            file.read_exact_at(&mut bytes, 7).unwrap();
            assert_eq!(&bytes, b"and another");
            file.file.read_exact_at(&mut bytes, 7).unwrap();
            assert_eq!(&bytes != b"and another", is_encrypted);
            assert_eq!(file.write_all_at(&mut [0], 21).is_err(), is_encrypted);
        }
    }
}
