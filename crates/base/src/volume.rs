//! [`Volume`]: the size of a file system.

use std::io;
use std::path::Path;

/// The size and the free space of a file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct Volume {
    /// Its size.
    pub total_bytes: u64,
    /// What its files take. The rest is not all available: some blocks may be reserved for root.
    pub used_bytes: u64,
    /// What a process without privileges can still write.
    pub available_bytes: u64,
}

impl Volume {
    /// Asks the operating system about the file system of this path.
    ///
    /// # Errors
    /// If the path does not exist, or its file system does not tell.
    pub fn of(path: &Path) -> io::Result<Volume> {
        let counts = nix::sys::statvfs::statvfs(path)?;
        Ok(Volume {
            total_bytes: counts.fragment_size() * counts.blocks(),
            used_bytes: counts.fragment_size() * counts.blocks().saturating_sub(counts.blocks_free()),
            available_bytes: counts.fragment_size() * counts.blocks_available(),
        })
    }
}
