//! `holdfast import`: loads dumps of other databases, database files and CSV files.
//!
//! ```text
//!   Input ──► Source::plan   reads everything once: tables, row counts, what has no equivalent
//!         └─► Source::emit   statements and rows, always in the same order ──► Loader ──► COPY in batches
//! ```
//!
//! Each batch is one transaction, which also stores how many statements and rows have been loaded ([`journal`]). So an
//! import that was interrupted continues where it was.
#![deny(clippy::print_stdout, clippy::print_stderr)] // They panic on a closed pipe: see `base::output`.

mod copy_row;
mod csv;
mod detect;
mod dump;
mod existing;
mod input;
mod journal;
mod load;
mod losses;
mod mssql;
mod mysql;
mod options;
mod parts;
mod postgres;
mod progress;
mod rejected;
mod report;
mod run;
mod scan;
mod schema;
mod source;
mod spool;
mod sqlite;
mod start;
pub mod testing;
mod unwritable;
mod url;

pub use options::{Format, Options};
pub use postgres::split::{Splitter, Statement};
pub use run::run;
pub use url::{Url, place};
