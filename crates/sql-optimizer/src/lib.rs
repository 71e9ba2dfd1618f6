//! The query optimiser: from the logical tree of a bound query to a physical plan.
//!
//! ```text
//!   logical::BoundQuery ── optimize::plan ──► plan::Query
//! ```
//! The binder in the crate `sql` builds the [`logical`] tree, [`optimize`] has the rules and the cost model, and `exec`
//! runs the [`plan`]. [`TermSearch`] says what a condition needs from an inverted index.
//!
//! Everything here is synchronous and pure. The optimiser reads no syntax tree and does not know the binder: it gets
//! expressions that the catalog stores as text through a [`logical::BindStored`]. From `sql-parser` it takes only the
//! row locks and the guard of the stack.

pub mod effects;
pub mod logical;
pub mod optimize;
pub mod plan;
mod term_search;

pub use term_search::TermSearch;
