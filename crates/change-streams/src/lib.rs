//! Reads committed transactions from the versions of rows: whole, in commit order, with positions that are the same at
//! each node. docs/internals/change-streams.md has the invariants N1 to N5.
//!
//! ```text
//!   exports of one window ──► sorted by commit ──► one transaction, put in order ──► numbered ──► Reader::next
//!        `window`                `sorter`              `steps`, `net_changes`        `numbering`
//! ```
//! There is no log beside the data. Slots and changefeeds use this crate, and protect the history that they need.

mod draft;
mod epoch;
mod event;
mod history;
mod metrics;
mod net_changes;
mod numbering;
pub mod planted;
mod reader;
mod relocations;
mod shared_keys;
mod sorter;
mod spans;
mod stages;
mod steps;
mod table;
mod window;

pub use catalog::streams::Lsn;
pub use catalog::streams::notes::Message;
pub use epoch::{AllTables, Selection};
pub use event::{Cause, Commit, Event, Row, RowChange};
pub use history::{History, is_history_lost, now, to_sql};
pub use metrics::register_metrics;
pub use reader::{DELAY, Reader, ReaderOptions};
pub use table::Table;
