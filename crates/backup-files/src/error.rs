//! [`Error`]: what is wrong with a collection.

/// The result of anything that reads or writes a collection.
pub type Result<T> = std::result::Result<T, Error>;

/// What is wrong with a collection. Files are named relative to its URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The store has not done what it was asked.
    #[error(transparent)]
    Store(external_storage::Error),
    /// A file that a backup needs is not there.
    #[error("backup file \"{0}\" is missing")]
    Missing(String),
    /// A file is not what was written.
    #[error("backup file \"{file}\" is damaged: {why}")]
    Damaged {
        /// Its name.
        file: String,
        /// What is wrong.
        why: String,
    },
    /// A later version of Holdfast has written this file.
    #[error("backup file \"{0}\" was written by a newer version of Holdfast")]
    TooNew(String),
    /// No passphrase was given.
    #[error("the backup is encrypted, and no passphrase was given")]
    PassphraseNeeded,
    /// The checksum is right, and the key is not.
    #[error("the passphrase of the backup is wrong")]
    WrongPassphrase,
    /// The passphrase fits other manifests, and not this one.
    #[error("backup file \"{0}\" has another passphrase")]
    OtherPassphrase(String),
    /// Somebody who can write to the store could otherwise replace an encrypted backup with one of their own.
    #[error("a passphrase was given, but backup file \"{0}\" is not encrypted")]
    NotEncrypted(String),
    /// The collection is empty, or lacks the backup that was named.
    #[error("{0}")]
    NoBackup(String),
    /// No backup has the state at this moment.
    #[error("no backup covers {moment}")]
    NotCovered {
        /// What was asked for.
        moment: crate::Moment,
        /// What is covered, for people.
        covered: String,
    },
}

impl From<external_storage::Error> for Error {
    fn from(error: external_storage::Error) -> Error {
        match error {
            external_storage::Error::NotFound(name) => Error::Missing(name),
            error => Error::Store(error),
        }
    }
}

pub(crate) fn damaged(file: &str, why: impl Into<String>) -> Error {
    Error::Damaged { file: file.to_owned(), why: why.into() }
}
