//! The files of backups: how they are written, found, merged, checked and deleted. docs/internals/backup.md has the
//! format and the invariants B5 to B11.
//!
//! ```text
//!   collection ── chain ── layer ── manifest ── run ── file ── block ── entry
//!   (one URL)                │
//!                            ├─ a full backup: all keys at one timestamp
//!                            └─ an increment: the versions between two timestamps
//! ```
//! This crate knows keys, values and timestamps. It knows nothing of tables, and needs no cluster.

mod block;
mod coarse;
mod collection;
mod encryption;
mod error;
mod manifest;
mod merge;
mod names;
mod notes;
mod path;
pub mod planted;
mod reader;
mod retention;
mod scratch;
mod sums;
mod verify;
mod writer;

use std::num::NonZeroU32;

pub use block::Entry;
pub use collection::{Collection, Layer};
pub use encryption::{ChainKey, KeyCheck, Keyring};
pub use error::{Error, Result};
pub use manifest::{Event, FileRef, Manifest, Piece, Totals};
pub use merge::{Contents, Merge};
pub use names::{LayerName, Moment};
pub use notes::Note;
pub use path::{Listing, Segment};
pub use sums::{SpanCursor, Sum, Sums};
pub use verify::{Report, verify};
pub use writer::RunWriter;

/// Sizes that tests make small. Files that were written with other limits can be read.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A block ends at this size before compression.
    pub block_bytes: usize,
    /// A file ends at this size, or at four times this size before compression.
    pub file_bytes: usize,
    /// The runs that a merge reads at once; at least 2.
    pub merge_runs: usize,
    /// Of PBKDF2, for new chains.
    pub iterations: NonZeroU32,
}

base::threshold! {
    /// The size of a block of a backup file before compression.
    BLOCK_BYTES: usize = 256 << 10, Bytes "backup.block_bytes", drawn 128..=(4 << 10);
    /// The size at which a backup begins its next file.
    FILE_BYTES: usize = 16 << 20, Bytes "backup.file_bytes", drawn (4 << 10)..=(64 << 10);
    /// The sorted runs that a restore merges in one pass.
    MERGE_RUNS: usize = 32, Count "backup.merge_runs", drawn 3..=8;
}

impl Default for Limits {
    fn default() -> Limits {
        let iterations = NonZeroU32::new(600_000).expect("it is not zero");
        Limits {
            block_bytes: BLOCK_BYTES.get(),
            file_bytes: FILE_BYTES.get(),
            merge_runs: MERGE_RUNS.get(),
            iterations,
        }
    }
}

impl Limits {
    /// A few rows make several blocks and files, and a few increments several passes.
    pub const TINY: Limits =
        Limits { block_bytes: 128, file_bytes: 1024, merge_runs: 3, iterations: NonZeroU32::MIN };
}
