//! What RESTORE means for the catalog. The crate `backup` moves the rows.

use std::collections::BTreeMap;

use base::{Key, Span};
use bytes::Bytes;
use catalog::Snapshot;
use catalog::backup::Scope;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

/// What RESTORE names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Everything, from a backup of a cluster.
    Cluster,
    /// RESTORE DATABASE.
    Databases {
        /// Their names in the backup.
        names: Vec<String>,
        /// `new_db_name`, for a single database.
        new_name: Option<String>,
    },
    /// RESTORE TABLE.
    Tables {
        /// Tables, views and sequences.
        tables: Vec<TableRequest>,
        /// `into_db`.
        into_database: Option<String>,
    },
}

/// One table of RESTORE TABLE. Names have one to three parts, as they were typed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableRequest {
    /// Its name in the backup.
    pub name: Vec<String>,
    /// The name after AS.
    pub new_name: Option<Vec<String>>,
}

/// A statement RESTORE, apart from where its backup is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Options {
    /// What it names.
    pub request: Request,
    /// The database of the session.
    pub database: String,
    /// The names in the session's search path. They may mean schemas that only the backup has.
    pub search_path: Vec<String>,
    /// The current role of the session. It gets the objects whose owners do not exist.
    pub role: String,
    /// A foreign key whose target does not exist is left out without a warning.
    pub skip_missing_foreign_keys: bool,
    /// A missing sequence that no restored table owns is not restored, and the defaults that use it are left out.
    pub skip_missing_sequences: bool,
    /// A view that reads something missing is left out, instead of failing the restore.
    pub skip_missing_views: bool,
}

/// A backup at the moment that is restored.
#[derive(Clone)]
pub struct Source {
    /// What was backed up.
    pub scope: Scope,
    /// Its descriptors, from [`catalog::backup::snapshot_of`].
    pub catalog: Snapshot,
    /// The keys of its parts of the kind [`catalog::backup::PartKind::System`].
    pub system_keys: BTreeMap<Key, Bytes>,
}

/// Where the rows of a restore go, and all else that must be decided before they are written. It is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// Sorted by `from`, and so by `to`.
    pub moves: Vec<Move>,
}

/// The keys of one part of a backup, and their new place.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Move {
    /// The span of the part.
    pub from: Span,
    /// A span that is empty, and that no table names.
    pub to: Span,
    /// The keys are the rows of a table.
    pub is_rows: bool,
}

/// Runs inside of the transaction that makes a step of a restore, before its commit. It may run several times. An error
/// stops the step.
pub type Within<'a, T> =
    &'a (dyn for<'t> Fn(&'t mut txn::Transaction, &'t T) -> BoxFuture<'t, txn::Result<()>> + Send + Sync);
