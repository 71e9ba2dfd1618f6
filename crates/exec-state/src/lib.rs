//! What a gateway node and its sessions hold. This is the lowest of the crates that execute SQL; `exec` lists them all.
//!
//! | lifetime | where | examples |
//! |---|---|---|
//! | the process | [`Node`] | the stored catalog, cached values of sequences, lock managers, statistics |
//! | a session | [`state::SessionShared`] | settings, notices, the locks that it holds |
//! | a transaction or a statement | [`state`], [`kv`] | its own catalog changes, savepoints, deferred checks |
//!
//! This crate runs no plans. A crate that needs a [`Node`] but runs no SQL, such as `changefeeds`, depends only on this
//! one, so that a change to an operator does not compile it again. Statements call such crates through [`Services`].

mod advisory_host;
mod analyses;
pub mod analyzer;
pub mod api;
pub mod audit;
pub mod audit_classes;
mod auto_analyze;
pub mod backups;
pub mod blocking;
pub mod bounds;
pub mod builtins;
pub mod cancel;
mod change_order;
pub mod changefeeds;
mod cluster_settings;
pub mod commit_handle;
pub mod conflict;
pub mod connections;
pub mod copy_progress;
pub mod counters;
mod destinations;
mod domain_cache;
mod domains;
pub mod dropped_data;
pub mod error;
pub mod expressions;
mod extended_statistics;
pub mod garbage;
mod gateways;
pub mod hot_rows;
pub mod idempotency;
pub mod incidents;
mod index_builds;
pub mod job_list;
pub mod job_rows;
pub mod jobs;
pub mod key_columns;
mod key_sample;
pub mod key_sums;
pub mod kv;
pub mod large_object_store;
mod layout_cache;
mod limit_checks;
mod limit_usage;
pub mod limits;
pub mod locks;
pub mod login;
pub mod node;
mod node_catalog;
mod node_metrics;
pub mod notify;
mod observer;
mod older_definitions;
pub mod past;
pub mod past_views;
pub mod past_visibility;
pub mod plan_pins;
pub mod planted;
pub mod private_load;
pub mod publisher;
pub mod pushdown;
pub mod range_parts;
pub mod regions;
pub mod remedies;
pub mod replay_metrics;
pub mod restore_options;
mod rmw_prediction;
mod role_limits;
pub mod row_ttl;
pub mod running_ids;
mod sample;
pub mod sample_source;
pub mod seldom_used;
pub mod sequence;
mod service_set;
mod services;
mod session_metrics;
pub mod session_samples;
pub mod settings;
mod signal;
pub mod state;
pub mod statement_intervals;
mod statement_reports;
pub mod statement_stats;
pub mod status;
pub mod stored_catalog;
pub mod subscriptions;
pub mod table_key;
pub mod table_locks;
pub mod table_reports;
pub mod table_usage;
pub mod telemetry;
pub mod temporary;
pub mod time;
pub mod totals;
pub mod unasked_conflicts;
pub mod unique_order;
pub mod view_state;
mod waits;
pub mod watched;
mod working_transactions;
pub mod zones;

pub use api::{
    ClientGone, Completion, Field, Format, LoginCatalog, Rows, Severity, Sink, Startup, TxnStatus,
};
pub use cancel::CancelHandle;
pub use destinations::check_destination;
pub use gateways::{Gateways, Gathered, may_be_at, process_id};
pub use login::Credentials;
pub use node::{Node, NodeConfig, NodeParts};
pub use observer::{KeyNames, Observer, Roles};
pub use service_set::Services;
pub use status::QUERY_BYTES_MAX;
pub use time::{from_postgres, to_postgres};
