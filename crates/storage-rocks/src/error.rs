//! Converts RocksDB's errors.

use std::path::{Path, PathBuf};

use storage::Error;

/// Why a data directory cannot be used, in one line that says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// Another process uses the directory.
    #[error("data directory {} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The directory cannot be written to.
    #[error("data directory {} cannot be written to: {why}", .path.display())]
    ReadOnly {
        /// The data directory.
        path: PathBuf,
        /// The error of the operating system.
        why: String,
    },
    /// The directory has files, but no data directory of Holdfast.
    #[error("{} is not empty and is not a data directory of holdfast", .0.display())]
    Foreign(PathBuf),
    /// The path is a file, or the directory cannot be created.
    #[error("data directory {} cannot be created: {why}", .path.display())]
    NoDirectory {
        /// The data directory.
        path: PathBuf,
        /// The error of the operating system.
        why: String,
    },
    /// Another version of the software has written the directory.
    #[error(
        "data directory {} has format version {found}; this version of holdfast reads {known}",
        .path.display()
    )]
    UnknownFormat {
        /// The data directory.
        path: PathBuf,
        /// The format version in the directory.
        found: u64,
        /// The format version that this software reads.
        known: u64,
    },
    /// Files are missing or damaged.
    #[error("data directory {} is corrupted: {why}", .path.display())]
    Corrupt {
        /// The data directory.
        path: PathBuf,
        /// What is missing or damaged.
        why: String,
    },
    /// The keys do not fit the directory. This is no damage, and nothing must be repaired.
    #[error("data directory {} {why}", .path.display())]
    Key {
        /// The data directory.
        path: PathBuf,
        /// What does not fit.
        why: KeyError,
    },
    /// There is not enough free space to open the directory.
    #[error("no space left on the device of data directory {}, or its disk quota is used up", .0.display())]
    Full(PathBuf),
    /// Any other error.
    #[error("data directory {} cannot be opened: {why}", .path.display())]
    Other {
        /// The data directory.
        path: PathBuf,
        /// The text of the error.
        why: String,
    },
}

/// Why the keys do not fit a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// It is encrypted, and there is no key.
    #[error("is encrypted: give its key with --encryption-key-file")]
    Missing,
    /// It has another key.
    #[error(
        "is encrypted with another key than that of --encryption-key-file; to change the key, give the present one \
         with --old-encryption-key-file"
    )]
    Wrong,
    /// It has neither the key nor the old one.
    #[error(
        "is encrypted with neither the key of --encryption-key-file nor that of --old-encryption-key-file"
    )]
    BothWrong,
    /// It is not encrypted, and there is a key.
    #[error(
        "is not encrypted, and cannot be encrypted in place: start it without --encryption-key-file, and replace the \
         node by one that starts with the key and an empty directory"
    )]
    NotEncrypted,
    /// The file with the data keys is missing or damaged.
    #[error(
        "is encrypted, but its file KEYS is missing or damaged: restore the directory from a backup, or give a node of \
         a larger cluster an empty one and let it join again"
    )]
    KeysLost,
    /// Its format says that it is not encrypted, but it has data keys.
    #[error(
        "is encrypted, but its file FORMAT is that of an unencrypted one: copy it from an encrypted directory"
    )]
    WrongFormat,
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

const NO_SPACE: &str = "No space left on device";
const OVER_QUOTA: &str = "Disk quota exceeded";

/// Errors of the operating system after which RocksDB accepts no writes until it is opened again, and advice for
/// each. RocksDB recovers from a full disk by itself.
const FINAL: [(&str, &str); 3] = [
    (OVER_QUOTA, "the disk quota is used up: raise it or delete files, then start the node again"),
    (
        "File too large",
        "a file would exceed the limit of the process: raise it (`ulimit -f`), then start the node again",
    ),
    (
        "Read-only file system",
        "the file system has become read-only: check the disk, then start the node again",
    ),
];

/// An error of a running engine, or its text.
pub(crate) fn engine_error(e: &dyn AsRef<str>) -> Error {
    let text = one_line(e.as_ref());
    if let Some((_, advice)) = FINAL.iter().find(|(cause, _)| text.contains(cause)) {
        return Error::Io(format!("{advice} ({text})"));
    }
    if text.contains(NO_SPACE) {
        Error::DiskFull
    } else if text.starts_with("Corruption:") {
        Error::Corrupt(text)
    } else {
        Error::Io(text)
    }
}

/// An error when an instance of the data directory `path` was opened.
pub(crate) fn open_error(path: &Path, e: &rocksdb::Error) -> OpenError {
    let path = path.to_owned();
    let why = one_line(e.as_ref());
    let contains = |text: &str| why.contains(text);
    match e.kind() {
        _ if contains(NO_SPACE) || contains(OVER_QUOTA) => OpenError::Full(path),
        _ if contains("While lock file") || contains("lock hold by current process") => {
            OpenError::Locked(path)
        }
        _ if contains("Read-only file system") || contains("Permission denied") => {
            OpenError::ReadOnly { path, why }
        }
        rocksdb::ErrorKind::Corruption => OpenError::Corrupt { path, why },
        // Files that the manifest names are missing, or the whole instance is.
        _ if contains("No such file or directory") || contains("does not exist") => {
            OpenError::Corrupt { path, why }
        }
        _ => OpenError::Other { path, why },
    }
}

/// An error of the operating system for the data directory `path`.
pub(crate) fn io_error(path: &Path, e: &std::io::Error) -> OpenError {
    use std::io::ErrorKind;
    let (path, why) = (path.to_owned(), one_line(&e.to_string()));
    match e.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => OpenError::Full(path),
        ErrorKind::InvalidData => OpenError::Corrupt { path, why },
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => OpenError::ReadOnly { path, why },
        ErrorKind::NotADirectory | ErrorKind::AlreadyExists | ErrorKind::NotFound => {
            OpenError::NoDirectory { path, why }
        }
        _ => OpenError::Other { path, why },
    }
}
