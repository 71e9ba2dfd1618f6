//! The SQLSTATE of each problem with a collection, and whether a job tries again after it.

use backup_files::Error as FileError;
use datum::error::sqlstate;
pub use datum::error::sqlstate::UNDEFINED_FILE;
use external_storage::Error as StoreError;
use jobs::Error;

const VERIFY: &str = "`holdfast backup verify URL` lists all damaged files. An earlier moment may be whole.";

/// An error that ends a statement or a job.
#[track_caller]
pub fn failed(code: &'static str, message: impl Into<String>, hint: &str) -> Error {
    Error::Failed(datum::Error::new(code, message).hint(hint))
}

pub trait OrJobError<T> {
    fn or_job_error(self) -> jobs::Result<T>;
}

impl<T> OrJobError<T> for backup_files::Result<T> {
    fn or_job_error(self) -> jobs::Result<T> {
        self.map_err(|error| {
            let sql = |code| datum::Error::new(code, error.to_string());
            let invalid = sqlstate::INVALID_PARAMETER_VALUE;
            match &error {
                FileError::Store(StoreError::NodeDown(..)) => {
                    Error::Interrupted(sql(sqlstate::CANNOT_CONNECT_NOW))
                }
                FileError::Store(StoreError::Failed(_)) => Error::External(sql(sqlstate::IO_ERROR)),
                FileError::Store(StoreError::Full(_)) => Error::External(sql(sqlstate::DISK_FULL)),
                FileError::Store(StoreError::Denied(_)) => {
                    Error::Failed(sql(sqlstate::INSUFFICIENT_PRIVILEGE))
                }
                FileError::Store(StoreError::Invalid(_)) => Error::Failed(sql(invalid)),
                FileError::Store(StoreError::NotFound(_)) | FileError::NoBackup(_) => {
                    Error::Failed(sql(UNDEFINED_FILE))
                }
                FileError::Missing(_) => Error::Failed(sql(UNDEFINED_FILE).hint(VERIFY)),
                FileError::Damaged { .. } => Error::Failed(sql(sqlstate::DATA_CORRUPTED).hint(VERIFY)),
                FileError::TooNew(_) => Error::Failed(sql(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE)),
                FileError::PassphraseNeeded => {
                    Error::Failed(sql(invalid).hint("Add WITH encryption_passphrase = '...'."))
                }
                FileError::WrongPassphrase | FileError::OtherPassphrase(_) | FileError::NotEncrypted(_) => {
                    Error::Failed(sql(invalid))
                }
                FileError::NotCovered { covered, .. } => Error::Failed(sql(invalid).detail(covered)),
            }
        })
    }
}
