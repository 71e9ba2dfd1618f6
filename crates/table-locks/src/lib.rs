//! Locks on tables, with PostgreSQL's eight modes, across all gateways of a cluster.
//!
//! ```text
//!   weak lock ──── no strong request for the table? ──► a note in the session's memory, and nothing else
//!                          │ else
//!                          ▼
//!   strong lock ─► Queue of the table at this node ◄──► the same request at each other node: a gate
//!                          │ nothing conflicts, at any node: drained
//!                          ▼
//!                  Barrier: stored, and validated by commits
//! ```
//!
//! Gates are in memory and can be lost. They only prevent conflicts. Barriers are the guarantee. This crate says when
//! they are set and lifted; its user stores them ([`Barriers`]) and adds them to read sets.
//!
//! `docs/internals/table-locks.md` has the protocol and the invariants K4 to K7.

mod acquire;
mod gates;
mod manager;
mod modes;
pub mod planted;
mod queue;
mod request;
mod session;
mod suspension;
mod waiter;

pub use acquire::{Error, Fence, Options, Wait};
pub use gates::{Answer, Message, Peers};
pub use lock_waits::Mode;
pub use manager::{Barriers, LockStatus, Manager, Parts};
pub use modes::{conflict, is_weak, stops_writers};
pub use request::{Barrier, Owner, Request, RequestId};
pub use session::{Noted, SessionLocks};
pub use suspension::{Patience, StrongLock};

#[cfg(test)]
mod tests;
