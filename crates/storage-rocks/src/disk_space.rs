//! [`DiskSpace`]: refuses writes while there is still enough free space to flush and compact. RocksDB itself recovers
//! badly from a full disk.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use base::volume::Volume;
use storage::Error;

/// Returns the free bytes on the device of a path; `None` = unknown.
pub type FreeBytes = Arc<dyn Fn(&Path) -> Option<u64> + Send + Sync>;

/// Asks the operating system for the free space.
pub fn free_bytes() -> FreeBytes {
    Arc::new(|path| Volume::of(path).ok().map(|volume| volume.available_bytes))
}

/// The size of the device of a path; 0 = unknown.
pub(crate) fn total_bytes(path: &Path) -> u64 {
    Volume::of(path).map_or(0, |volume| volume.total_bytes)
}

/// The free space is checked again after this many bytes.
const CHECK_EVERY_BYTES: u64 = 1 << 20;
const CHECK_EVERY_WRITES: u64 = 64;

/// The free space, compared with the reserve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Level {
    /// There is more than the reserve.
    Ample,
    /// Only the reserve is left.
    Full,
    /// Less than half of the reserve is left.
    Low,
}

impl Level {
    fn of(free: Option<u64>, free_bytes_min: u64) -> Level {
        match free {
            Some(free) if free < free_bytes_min / 2 => Level::Low,
            Some(free) if free < free_bytes_min => Level::Full,
            _ => Level::Ample,
        }
    }
}

pub(crate) struct DiskSpace {
    path: PathBuf,
    free: FreeBytes,
    free_bytes_min: u64,
    /// The level at the last check.
    level: AtomicU8,
    bytes: AtomicU64,
    writes: AtomicU64,
}

impl DiskSpace {
    pub fn new(path: &Path, free: FreeBytes, free_bytes_min: u64) -> DiskSpace {
        let disk_space = DiskSpace {
            path: path.to_owned(),
            free,
            free_bytes_min,
            level: AtomicU8::new(Level::Ample as u8),
            bytes: AtomicU64::new(0),
            writes: AtomicU64::new(0),
        };
        disk_space.update();
        disk_space
    }

    /// Whether there was too little space at the last check.
    pub fn is_full(&self) -> bool {
        self.level.load(Ordering::Relaxed) != Level::Ample as u8
    }

    /// The file system as it is now. What is not known is zero.
    pub fn volume(&self) -> Volume {
        let available_bytes = (self.free)(&self.path).unwrap_or(0);
        Volume { available_bytes, ..Volume::of(&self.path).unwrap_or_default() }
    }

    /// Call this before a write of `bytes` bytes.
    pub fn check(&self, bytes: usize) -> Result<(), Error> {
        let bytes = self.bytes.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64;
        let writes = self.writes.fetch_add(1, Ordering::Relaxed) + 1;
        // While the disk is full, every write checks again, so that the first write after space was freed succeeds.
        if bytes >= CHECK_EVERY_BYTES || writes >= CHECK_EVERY_WRITES || self.is_full() {
            self.update();
        }
        if self.is_full() { Err(Error::DiskFull) } else { Ok(()) }
    }

    /// Checks the free space now.
    pub fn update(&self) -> Level {
        self.bytes.store(0, Ordering::Relaxed);
        self.writes.store(0, Ordering::Relaxed);
        let level = Level::of((self.free)(&self.path), self.free_bytes_min);
        if self.level.swap(level as u8, Ordering::Relaxed) != level as u8 {
            let (path, free_bytes_min) = (self.path.display(), self.free_bytes_min);
            match level {
                Level::Ample => tracing::info!(%path, "there is free disk space again: writes are accepted"),
                Level::Full => {
                    tracing::error!(%path, free_bytes_min, "the disk is almost full: writes are refused");
                }
                Level::Low => {
                    tracing::error!(%path, free_bytes_min, "the disk is almost full: half of the reserve is used");
                }
            }
        }
        level
    }
}
