//! Sessions: they take the statements of a client, and run them in transactions.
//!
//! ```text
//!   gateway ── Session ── statement text ──► sql: parse, bind, plan
//!                 │ plan
//!                 ▼
//!              exec-operators, exec-ddl
//!                 │ keys and values
//!                 ▼
//!              txn::Transaction
//! ```
//!
//! A [`Node`] is what all sessions of a gateway node share. A [`Session`] is one client's state.
//!
//! # The crates that execute SQL
//!
//! | crate, highest first | job |
//! |---|---|
//! | `exec` | takes statements, controls and retries transactions, runs routines and COPY |
//! | [`exec_ddl`] | changes the catalog, and the rows that depend on it |
//! | [`exec_builds`] | fills indexes and validates constraints while other sessions write |
//! | [`exec_operators`] | reads and writes rows by a plan |
//! | [`exec_state`] | holds the state of a node, a session and a transaction |
//!
//! This crate re-exports what the users of a session need from the others. Its `tests` and `testdata` cover all five.
//!
//! # Where new code goes
//!
//! These crates are for what a statement does. A capability with its own life cycle gets its own crate, which `server`
//! starts:
//! - above this one if it runs SQL, as `row-ttl` does.
//! - above `exec-state` if it only needs a [`Node`], as `changefeeds` does.
//! - on `txn` and `catalog` if it works on keys, timestamps and descriptors, as `jobs` does.
//!
//! Statements reach a higher crate through one of the traits in [`Services`].

pub mod build_jobs;
mod copy;
mod plpgsql;
pub mod restored_keys;
mod routines;
pub mod session;

pub use catalog::keys::{
    decode_u64 as decode_counter, departures as departures_key, encode_u64 as encode_counter,
    first_row as first_row_key, next_id as next_id_key, next_node as next_node_key,
    next_range as next_range_key,
};
pub use exec_operators::dml::replica::{ReplicaChanges, RowAddress, RowKey, has_replica_triggers};
pub use exec_operators::index_check;
pub use exec_state::basics::api::{
    self, ClientGone, Completion, Field, Format, LoginCatalog, Rows, Severity, Sink, Startup, TxnStatus,
};
pub use exec_state::basics::planted;
pub use exec_state::basics::time::{from_postgres, snapshot_identifier, to_postgres};
pub use exec_state::node::login::Credentials;
pub use exec_state::node::status::QUERY_BYTES_MAX;
pub use exec_state::node::{
    Gateways, Gathered, Node, NodeConfig, NodeParts, blocking, jobs, may_be_at, plan_pins, process_id,
    running_ids, sequence, standby, statement_stats, telemetry, totals,
};
pub use exec_state::observation::copy_progress::{CopyCounts, CopyProgress, CopyStatus};
pub use exec_state::observation::{
    KeyNames, Observer, audit, counters, job_list, past_visibility, table_reports, unasked_conflicts,
};
pub use exec_state::services::{
    Services, backups, connections, job_rows, publisher, restore_options, subscriptions,
};
pub use exec_state::session::cancel::{self, CancelHandle};
pub use exec_state::session::limits::LimitUsage;
pub use exec_state::session::{SessionShared, id_registry, notify, read_only, settings};
pub use session::{OwnerSession, ReplicaSession, ReplicaTable, Session};
pub use system_views::IndexBuild;

#[doc(hidden)]
pub mod testing;
