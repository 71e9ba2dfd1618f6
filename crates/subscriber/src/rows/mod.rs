//! Turns what the publisher sends into writes of local tables.
//!
//! ```text
//!   changes ──► Applier ──► for each table: NetChanges ──► Target ──► exec::ReplicaSession
//!   lines of COPY ──► `copy_text` ───────────────────────────┘└──► `journal`
//! ```

mod applier;
pub(crate) mod copy_text;
pub(crate) mod journal;
mod net_changes;
mod target;

pub(crate) use applier::Applier;
pub(crate) use target::{Plans, Target};
