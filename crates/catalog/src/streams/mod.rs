//! What writers and readers of change streams must agree on: positions, the keys of notes, and what is published.
//! docs/internals/change-streams.md has the design.

mod lsn;
pub mod notes;
mod published;
mod row_notes;
mod step_notes;

pub use lsn::Lsn;
pub use published::{KeyedChange, Published, RowFilter};
pub use row_notes::{Role, RowNote};
pub use step_notes::{CatalogNote, TruncateNote};
