//! The one graph of waits for locks in a cluster, and the search for deadlocks in it.
//!
//! ```text
//!   leaseholders ── RowWaits ──┐                        ┌─► Graph ─► who blocks whom (pg_blocking_pids)
//!   sessions ── Waits::begin ──┼─► Report of each node ─┤
//!   kinds of locks ── Holders ─┘                        └─► two Graphs ─► a Verdict for one wait of each cycle
//! ```
//!
//! Nothing is sent or stored when a wait begins. The graph is put together when somebody asks, from what each node
//! knows at that moment. This crate grants no lock, and knows no rule by which locks conflict.
//!
//! `docs/internals/deadlocks.md` has the invariants K10 and K11.

mod graph;
mod lock;
mod mailbox;
pub mod planted;
mod report;
mod search;
mod waits;

pub use graph::{Blocked, Graph};
pub use lock::{Lock, Mode, Object};
pub use mailbox::{Mailbox, Verdict};
pub use report::{Answers, Blocker, Extent, Hindrance, Owner, Party, Question, Report, Ruling, Wait};
pub use waits::{Holders, Peers, RowWaits, SessionWait, Sessions, Waits};

#[cfg(test)]
mod tests;
