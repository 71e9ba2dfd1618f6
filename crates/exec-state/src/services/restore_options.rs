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
    /// CREATE DATABASE … TEMPLATE. Its job stores only the [`CopyRequest`].
    Copy(CopyRequest),
}

/// The copy of a database of this cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CopyRequest {
    /// The id of the template.
    pub template: u32,
    /// The name of the copy.
    pub name: String,
    /// The id of the role that owns the copy.
    pub owner: u32,
    /// IS_TEMPLATE.
    pub is_template: bool,
    /// ALLOW_CONNECTIONS false.
    pub is_closed: bool,
    /// CONNECTION LIMIT.
    pub connection_limit: Option<u32>,
}

impl From<CopyRequest> for Options {
    /// No role has the empty name, so root gets the objects of dropped roles (DC7).
    fn from(copy: CopyRequest) -> Options {
        Options {
            request: Request::Copy(copy),
            database: String::new(),
            search_path: Vec::new(),
            role: String::new(),
            skip_missing_foreign_keys: false,
            skip_missing_sequences: false,
            skip_missing_views: false,
        }
    }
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
