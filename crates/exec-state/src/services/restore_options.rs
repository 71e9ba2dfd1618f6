//! [`Options`]: what a statement RESTORE asks for. Its job stores them, and the crate `restore` follows them.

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
