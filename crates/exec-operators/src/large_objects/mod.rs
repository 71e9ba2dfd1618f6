//! Large objects: sequences of bytes that belong to a database, and are read and written in parts.
//!
//! They are not in the catalog, because there can be millions. [`exec_state::transaction::large_object_store`] keeps them in keys
//! of their own, in the transaction of the session. `functions` has the lo_* functions, and `catalog_scan` the rows of
//! the system tables.

mod catalog_scan;
mod functions;

pub(crate) use catalog_scan::with_stored_rows;
pub(crate) use functions::call;
