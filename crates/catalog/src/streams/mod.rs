//! What writers and readers of change streams must agree on: positions, and the keys of notes.
//! docs/internals/change-streams.md has the design.

mod lsn;
pub mod notes;

pub use lsn::Lsn;
