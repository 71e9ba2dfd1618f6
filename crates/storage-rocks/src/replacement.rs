//! Replaces a damaged data instance by a new one. The log instance stays.
//!
//! ```text
//!   data.new is created and prepared ──► data becomes data.damaged ──► data.new becomes data ──► data.damaged is deleted
//! ```
//! After a crash between the two renames the directory does not open, and the replacement begins again.

use std::path::Path;
use std::{fs, io};

use crate::error::{OpenError, io_error};
use crate::open::{RocksEngines, open_with};
use crate::options::Options;

const DATA: &str = "data";
const NEW: &str = "data.new";
const DAMAGED: &str = "data.damaged";
/// The directories that a replacement adds.
pub(crate) const INSTANCES: [&str; 2] = [NEW, DAMAGED];

/// Whether there is a data instance to replace. A missing one may be a volume that is not mounted, and a link points to
/// another disk.
pub fn is_possible(path: &Path) -> bool {
    let data = path.join(DATA);
    let interrupted = !data.exists() && path.join(DAMAGED).exists();
    !data.is_symlink() && (data.join("CURRENT").exists() || interrupted)
}

/// Opens the log instance with a new, empty data instance. The damaged one is not touched. Close the engines, and then
/// call [`commit`] or [`cancel`].
pub fn begin(path: &Path, options: &Options) -> Result<RocksEngines, OpenError> {
    cancel(path)?;
    open_with(path, &Options { create: false, ..options.clone() }, Some(NEW))
}

/// Makes the new instance the data instance. The damaged one is kept until [`delete_damaged`].
pub fn commit(path: &Path) -> Result<(), OpenError> {
    let renaming = || {
        if path.join(DATA).exists() {
            remove(&path.join(DAMAGED))?;
            fs::rename(path.join(DATA), path.join(DAMAGED))?;
        }
        fs::rename(path.join(NEW), path.join(DATA))?;
        fs::File::open(path)?.sync_all()
    };
    renaming().map_err(|e| io_error(path, &e))
}

/// Deletes the new instance.
pub fn cancel(path: &Path) -> Result<(), OpenError> {
    remove(&path.join(NEW)).map_err(|e| io_error(path, &e))
}

/// Whether a damaged instance is still kept.
pub fn has_damaged(path: &Path) -> bool {
    path.join(DAMAGED).exists()
}

/// Deletes the damaged instance.
pub fn delete_damaged(path: &Path) -> Result<(), OpenError> {
    remove(&path.join(DAMAGED)).map_err(|e| io_error(path, &e))
}

fn remove(directory: &Path) -> io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
