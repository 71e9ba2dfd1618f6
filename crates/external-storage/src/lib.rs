//! Places outside of the cluster that hold files, such as those of backups.
//!
//! ```text
//!   URL ── Location::parse ──► Location ── Stores::open ──► dyn Store
//!                                                             ├─ Folder        a directory of this machine
//!                                                             ├─ MemoryStore   for tests and the simulator
//!                                                             ├─ `server`      the directory of another node
//!                                                             └─ `bucket-client` a bucket
//! ```
//!
//! This crate does not know what the files contain.

pub mod folder;
mod location;
mod memory;
mod name;
mod redaction;

use std::ops::Range;
use std::sync::Arc;

use base::NodeId;
use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};

pub use folder::Folder;
pub use location::Location;
pub use location::cloud::{Cloud, CloudCredentials, CloudLocation};
pub use location::named_keys::secret_of;
pub use location::s3::{Credentials, S3Location, ServerEncryption};
pub use memory::MemoryStore;
pub use name::{check_folder, check_name, join};
pub use redaction::redact;

/// A set of files. Names are relative, with `/` between their parts: `manifests/a/b.full`.
///
/// A `put`, `create` or `delete` that has failed, or whose future was dropped, may still take effect, also later.
pub trait Store: Send + Sync + 'static {
    /// Writes or replaces a file of up to about 100 MiB, whole or not at all. It is durable when this returns.
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>>;

    /// Writes a small file, unless it exists. Returns whether the file now has these bytes; it is then durable. So of
    /// several callers with different bytes only one succeeds, and a call whose answer was lost can be repeated.
    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>>;

    /// Reads a file or a part of it. Returns fewer bytes, or none, if the file ends earlier.
    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>>;

    /// The files at any depth below a folder, sorted by name. The folder is empty or has no `/` at its end. One that
    /// does not exist has no files.
    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>>;

    /// Deletes a file, if it exists.
    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>>;

    /// All files with their versions, sorted by name. A store that cannot list versions gives the present files.
    fn list_versions(&self) -> BoxFuture<'_, Result<Vec<Versions>, Error>> {
        Box::pin(async move { Ok(self.list("").await?.into_iter().map(Versions::from).collect()) })
    }

    /// Reads a version that [`Store::list_versions`] has named.
    fn get_version<'a>(&'a self, name: &'a str, _id: Option<&'a str>) -> BoxFuture<'a, Result<Bytes, Error>> {
        self.get(name, None)
    }
}

/// Opens the stores of locations.
pub trait Stores: Send + Sync + 'static {
    /// The store at a location. It is not contacted yet.
    ///
    /// # Errors
    /// [`Error::Invalid`] if this kind of location cannot be used here.
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error>;
}

impl std::fmt::Debug for dyn Stores {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Stores")
    }
}

/// A file of a store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Relative to the store, not to the folder that was listed.
    pub name: String,
    /// Its size.
    pub bytes: u64,
}

/// A file, and what a bucket keeps of its past.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// Relative to the store.
    pub name: String,
    /// The oldest first. `None` is a version that the next write would replace.
    pub ids: Vec<Option<String>>,
    /// A delete marker hides it from other readers.
    pub is_deleted: bool,
}

impl From<Entry> for Versions {
    fn from(entry: Entry) -> Versions {
        Versions { name: entry.name, ids: vec![None], is_deleted: false }
    }
}

/// Why a store has not done what it was asked. No text has a secret. Nodes send these to each other, so new variants go
/// to the end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Error {
    /// There is no file of this name.
    #[error("file \"{0}\" does not exist")]
    NotFound(String),
    /// There is no space left.
    #[error("{0}")]
    Full(String),
    /// The keys or the permissions do not allow it.
    #[error("{0}")]
    Denied(String),
    /// The URL or the configuration is wrong. Another attempt would fail too.
    #[error("{0}")]
    Invalid(String),
    /// A failure that may pass. A store on the network has already tried again for some seconds.
    #[error("{0}")]
    Failed(String),
    /// The node that has the folder cannot be reached. It may come back.
    #[error("{1}")]
    NodeDown(NodeId, String),
}

/// Whether a file has exactly these bytes, for [`Store::create`].
///
/// # Errors
/// If it cannot be read.
pub async fn has_content(store: &dyn Store, name: &str, bytes: &Bytes) -> Result<bool, Error> {
    Ok(store.get(name, Some(0..bytes.len() as u64 + 1)).await? == *bytes)
}

/// The part of a file of `size` bytes that [`Store::get`] returns for a range.
pub fn clamp(range: Option<Range<u64>>, size: u64) -> Range<u64> {
    let Range { start, end } = range.unwrap_or(0..size);
    start.min(size)..end.max(start).min(size)
}

/// What [`Store::get`] returns for a range of a file with this content.
pub fn slice(content: &Bytes, range: Option<Range<u64>>) -> Bytes {
    let Range { start, end } = clamp(range, content.len() as u64);
    content.slice(start as usize..end as usize)
}
