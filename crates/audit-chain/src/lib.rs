//! The chain of audit records, its upload, and its verification. docs/internals/secrets-and-audit.md has AU1 to AU3.
//!
//! ```text
//!   sessions ── Chain::append ──► the audit file or the log
//!                   └─► memory ──► segments in the spool ──► a store ──► verify
//! ```
//! Each run of a node's process has a chain of its own. So no number is used twice, even if a disk loses writes or is
//! replaced by an older copy. The hashes have no key: only a store that keeps first versions makes a change visible that
//! computes them again.
//!
//! This crate does not know what a record says.

mod chain;
mod checker;
mod format;
pub mod planted;
mod spool;
mod upload;
mod verify;

pub use chain::Chain;
pub use spool::FOLDER as SPOOL_FOLDER;
pub use upload::{Archive, Uploader};
pub use verify::{Report, VerifyOptions, verify, verify_file};
