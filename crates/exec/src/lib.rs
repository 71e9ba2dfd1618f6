//! Runs plans in transactions: sessions, operators, data modification, constraints, DDL, COPY.
//!
//! ```text
//!   gateway ── Session (session/) ── statement text ──► sql: parse, bind, plan
//!                 │                                        ▲ names: catalog::Snapshot
//!                 ▼                                        │
//!              operators/ ◄── plan                     stored_catalog (reads and writes descriptors)
//!              dml/  ddl/  copy/
//!                 │ keys and values (catalog::keys, catalog::TableLayout)
//!                 ▼
//!              txn::Transaction
//! ```
//!
//! A [`Node`] is what all sessions of a gateway node share. A [`Session`] is one client's state.
//!
//! # Layers
//!
//! | layer, highest first | main modules | job |
//! |---|---|---|
//! | top | `session`, `routines`, `plpgsql`, `copy` | takes statements, controls transactions, runs routines |
//! | DDL | `ddl` | changes the catalog, and the rows that depend on it |
//! | builds | `builds` | does the work of DDL on rows beside writers |
//! | operators | `operators`, `dml`, `triggers` | reads and writes rows by a plan |
//! | state | `node`, `state`, `settings`, `kv`, `sequence`, `advisory` | what nodes and sessions hold |
//!
//! A module uses only its own layer and lower ones, and a type has all its methods in its own layer. `cargo xtask tidy`
//! checks both, by the table of all modules in `crates/xtask/src/exec_layers.rs`. A user's routine can run any
//! statement, so the lower layers call it through the trait `operators::RoutineRunner`, which the top implements.
//!
//! # Where new code goes
//!
//! This crate is for what a statement does. A capability with its own life cycle gets its own crate, which `server`
//! starts:
//! - above this one if it runs SQL or needs a [`Node`], as backups do. It opens a [`Session`] as `gateway`
//!   does, and lists its work with [`Node::begin_job`].
//! - beside this one, on `txn` and `catalog`, if it works on keys, timestamps and descriptors, as jobs do.
//!
//! Statements reach a crate above this one through a trait, such as [`backups::Backups`].

mod advisory;
mod advisory_host;
pub mod api;
pub mod audit;
mod auto_analyze;
pub mod backups;
pub mod blocking;
mod bounds;
pub mod build_jobs;
mod builds;
mod builtins;
pub mod cancel;
pub mod changefeeds;
mod cluster_settings;
mod commit_handle;
mod conflict;
pub mod connections;
mod copy;
pub mod counters;
mod ddl;
mod destinations;
mod dml;
mod domains;
mod dropped_data;
mod error;
mod explain;
mod expressions;
mod garbage;
mod gateways;
mod hot_rows;
mod idempotency;
pub mod index_check;
mod job_rows;
pub mod jobs;
mod key_sums;
mod kv;
mod large_object_store;
mod large_objects;
mod layout_cache;
pub mod locks;
mod login;
pub mod node;
mod node_catalog;
pub mod notify;
mod observer;
mod open_writers;
mod operators;
pub mod planted;
mod plpgsql;
pub mod publisher;
mod pushdown;
mod remedies;
mod replay_metrics;
pub mod restore;
pub mod restored_keys;
mod rmw_prediction;
mod routines;
pub mod row_ttl;
mod sample;
pub mod sequence;
mod services;
pub mod session;
pub mod settings;
mod signal;
pub mod state;
pub mod statement_stats;
mod status;
mod stored_catalog;
pub mod subscriptions;
mod table_key;
mod table_locks;
mod table_usage;
pub mod telemetry;
mod temporary;
mod time;
mod triggers;
mod view_state;
mod waits;
mod zones;

pub use advisory::{
    Announcement as AdvisoryAnnouncement, Announcer as AdvisoryAnnouncer, Peers as AdvisoryPeers,
    Usage as AdvisoryUsage,
};
pub use api::{ClientGone, Completion, Field, Format, Rows, Severity, Sink, Startup, TxnStatus};
pub use cancel::CancelHandle;
pub use catalog::keys::{
    decode_u64 as decode_counter, departures as departures_key, encode_u64 as encode_counter,
    first_row as first_row_key, next_id as next_id_key, next_node as next_node_key,
    next_range as next_range_key,
};
pub use dml::replica::{ReplicaChanges, RowAddress, RowKey, has_replica_triggers};
pub use gateways::{Gateways, Gathered, may_be_at, process_id};
pub use login::{Credentials, LoginCatalog};
pub use node::{Node, NodeConfig, NodeParts};
pub use observer::{KeyNames, Observer, Roles};
pub use services::Services;
pub use session::{OwnerSession, ReplicaSession, ReplicaTable, Session};
pub use status::QUERY_BYTES_MAX;
pub use system_views::IndexBuild;
pub use time::{from_postgres, to_postgres};

#[doc(hidden)]
pub mod testing;
