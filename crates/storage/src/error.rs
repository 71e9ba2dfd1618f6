//! [`Error`]: why a call of an engine has failed.

use base::GroupId;
use proto::KvError;

/// The result of an engine call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a call of an engine has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// There is not enough free space. Nothing was written. Reads still work, and writes will when there is space
    /// again.
    #[error("disk full")]
    DiskFull,
    /// The operating system has reported an error. After a failed write or sync the engine is poisoned.
    #[error("input/output error: {0}")]
    Io(String),
    /// Stored bytes are damaged.
    #[error("data corrupted: {0}")]
    Corrupt(String),
    /// An earlier write or sync has failed, and the state of the disk is unknown: the node must stop.
    #[error("storage is unusable after an earlier failure: {0}")]
    Poisoned(String),
}

impl Error {
    /// Converts the error for the callers of a range.
    pub fn into_kv(self, group: GroupId) -> KvError {
        match self {
            Error::DiskFull => KvError::DiskFull,
            Error::Corrupt(what) => KvError::Corrupt(what),
            Error::Io(_) | Error::Poisoned(_) => KvError::Unavailable { range: group, why: self.to_string() },
        }
    }

    /// Whether the engine is unusable after a write has failed with this error.
    pub fn poisons(&self) -> bool {
        !matches!(self, Error::DiskFull)
    }
}

impl From<base::encoding::DecodeError> for Error {
    fn from(e: base::encoding::DecodeError) -> Error {
        Error::Corrupt(e.to_string())
    }
}

impl From<proto::wire::WireError> for Error {
    fn from(e: proto::wire::WireError) -> Error {
        Error::Corrupt(e.to_string())
    }
}
