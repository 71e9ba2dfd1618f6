//! The catalog as values: what databases, schemas, tables, types and roles there are, and where their data is stored.
//!
//! ```text
//!   keys ─── bytes ──► encoding ──► Descriptor ──► Snapshot ──► SessionCatalog ──► CatalogView, for the binder
//!                                       │             ▲
//!                                       │             └── system: schemas and tables that are not stored
//!                                       └──► layout, table_layout: the keys and values of rows and index entries
//! ```
//! This crate does no I/O. `sql` binds names with it. `exec` reads and writes the descriptors in transactions, and
//! computes the rows of system tables.

pub mod access;
mod auxiliaries;
pub mod backup;
pub mod builtin_routines;
mod catalog_index;
mod catalog_view;
mod change;
mod choices;
mod compatibility;
pub mod cron;
mod descriptor;
pub mod encoding;
mod extension_members;
pub mod generated_names;
pub mod idempotency;
mod inverted_layout;
pub mod keys;
pub mod layout;
mod lookups;
pub mod names;
mod object_name;
mod plan_reads;
pub mod planted;
mod region_place;
mod session_catalog;
mod snapshot;
pub mod streams;
mod subset;
pub mod system;
mod system_ids;
pub mod system_rows;
pub mod system_tables;
mod table_layout;
mod table_spans;
pub mod tablefunc;
#[doc(hidden)]
pub mod testing;
pub mod text_search;
pub mod user_types;
mod users;
pub mod zone;

use datum::Error;
use datum::error::sqlstate;

pub use catalog_index::IndexedName;
pub use catalog_view::CatalogView;
pub use change::Change;
pub use choices::{Choices, Doubt};
pub use compatibility::Compatibility;
pub use descriptor::*;
pub use inverted_layout::{InvertedLayout, inverted_keys};
pub use lookups::{Lookups, Recording, Reliance, Search};
pub use object_name::ObjectName;
pub use plan_reads::PlanReads;
pub use region_place::{Marker, RegionPlace};
pub use session_catalog::SessionCatalog;
pub use snapshot::{Relation, Snapshot};
pub use streams::{KeyedChange, Published, RowFilter};
pub use subset::Subset;
pub use table_layout::{IndexExprs, IndexLayout, TableLayout};
pub use table_spans::{KeyOwner, Place, TableSpans};

/// The error for stored bytes that cannot be decoded.
pub fn corrupt(what: impl Into<String>) -> Error {
    Error::new(sqlstate::DATA_CORRUPTED, what)
}
