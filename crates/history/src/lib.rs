//! What a node keeps about its past on its own disk.
//!
//! ```text
//!   History::record ──► a buffer for each kind ── History::flush ──► blocks in a ring of segment files
//!                              └─────────────► History::read ◄──────────────────┘
//! ```
//!
//! No data depend on the history. So it gives way: it drops records rather than wait or use the reserve of the disk,
//! skips what is damaged, and syncs nothing that it appends.

mod block;
mod buffer;
mod folder;
mod query;
mod record;
mod ring;
mod selection;
mod store;

pub use folder::{Config, LastStop};
pub use query::Query;
pub use record::{
    Blocker, Client, Event, Execution, Kind, Metrics, Record, SessionSample, StatementInterval,
};
pub use selection::Excerpt;
pub use store::History;
