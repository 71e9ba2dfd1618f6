//! The arithmetic of the vector index: it groups vectors into *cells*, and compresses each to a *code*.
//! docs/internals/vector-index.md has the design and the invariants.
//!
//! ```text
//!   sample ─► Trainer ─► Codebook ─┬─ entry(vector) ─► cell, code ──────────┐
//!                                  └─ query(vector) ─► nearest cells, bytes ─┴─► estimate
//! ```
//! Indexes store cells and codes, and a deletion computes the cell again. So [`Codebook::entry`] must give the same
//! result on each processor and in each release (VX2). It uses only integers and the basic operations of IEEE 754, in an
//! order that the code fixes.

mod codebook;
mod encoding;
mod kmeans;
pub mod planted;
mod points;
mod query;
mod random;
mod rotation;
mod sums;
#[cfg(test)]
mod tests;
mod trainer;

pub use codebook::{Cell, Codebook, LAST_CELL, Metric};
pub use query::{Query, estimate};
pub use trainer::{Trainer, Training};
