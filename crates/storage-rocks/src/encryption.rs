//! Encryption at rest. docs/internals/encryption.md has the invariants E1 to E6.
//!
//! ```text
//!   store key ── seals ──► KEYS: data keys ── with the salt in its header ──► key of a file ──► AES-256-CTR
//!   (the operator's)       `keyring`                 `header`                                  `file_system`
//! ```
//! [`Rotation`] adds data keys, rewrites the files of older ones, and deletes these.
//!
//! This hides the data from someone who has the disk. It does not detect deliberate changes.

pub(crate) mod file_system;
pub(crate) mod header;
pub(crate) mod keyring;
mod rotation;

use security::sealing::Secret;

pub use self::rotation::{Progress, Rotation};

/// The operator's keys for a data directory.
#[derive(Clone, Debug)]
pub struct StoreKeys {
    /// The key that the directory has after it is opened.
    pub key: Secret,
    /// The key that it may still have.
    pub old: Option<Secret>,
}
