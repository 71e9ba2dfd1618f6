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
//! A [`Node`] is what all sessions of a gateway node share. Modules that build on it (`signal`, `waits`, `garbage` …)
//! add their methods to it. A [`Session`] is one client's state.

mod advisory;
pub mod api;
pub mod audit;
mod auto_analyze;
pub mod blocking;
mod bounds;
pub mod cancel;
mod conflict;
mod copy;
mod ddl;
mod dml;
mod domains;
mod dropped_data;
mod error;
mod explain;
mod expressions;
mod garbage;
mod gateways;
mod hot_rows;
pub mod index_check;
pub mod jobs;
mod kv;
mod layout_cache;
mod login;
pub mod node;
mod node_catalog;
pub mod notify;
mod observer;
mod operators;
pub mod planted;
mod plpgsql;
mod pushdown;
mod rmw_prediction;
mod routines;
mod sample;
pub mod sequence;
pub mod session;
pub mod settings;
mod signal;
pub mod statement_stats;
mod status;
mod stored_catalog;
mod table_key;
pub mod telemetry;
mod temporary;
mod time;
mod triggers;
pub mod virtual_tables;
mod waits;
mod zones;

pub use api::{ClientGone, Completion, Field, Format, Rows, Severity, Sink, Startup, TxnStatus};
pub use cancel::CancelHandle;
pub use catalog::keys::{
    decode_u64 as decode_counter, departures as departures_key, encode_u64 as encode_counter,
    first_row as first_row_key, next_id as next_id_key, next_node as next_node_key,
    next_range as next_range_key,
};
pub use gateways::{Gateways, Gathered, may_be_at, process_id};
pub use login::{Credentials, LoginCatalog};
pub use node::{Node, NodeConfig, NodeParts, RowWaits};
pub use observer::{KeyNames, Observer, Roles};
pub use session::Session;
pub use status::QUERY_BYTES_MAX;
pub use time::to_postgres;

#[doc(hidden)]
pub mod testing;
