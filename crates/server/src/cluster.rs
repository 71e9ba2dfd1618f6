//! This node as a part of its cluster.
//!
//! - The identity of this node, from its disk or by bootstrapping or joining a cluster: `identity`, `bootstrap`,
//!   `join_service`, `first_use`, `membership`.
//! - Nodes of different versions: `upgrade` for the cluster version, `admin` for admin calls.
//! - A data directory that is an older copy: `old_copy`, `disk_history`.
//! - The addresses of the other nodes after a restart: `rediscovery`.
//! - Calls to other nodes: `peers` for all of them, `range_transport`, `batches`, `forwarded_commits`, `range_status`,
//!   `bundles`, `leaders` and `txn_status` on top of it.
//! - Lines in the log about nodes and quorums that are lost: `outage_log`.
//! - Calls from other nodes: `call_service`. `calls` declares the messages of both, with `ask`.
//! - Signals and notifications for sessions at other nodes: `gateways`, `notifications`.
//! - Maintenance (three replicas of every range, deadlocks over several nodes): `replication`, `replica_gc`,
//!   `wait_peers`, `deadlocks`.

pub(crate) mod absent_nodes;
pub mod admin;
pub mod admin_calls;
mod advisory_peers;
pub mod ask;
pub mod batches;
pub mod bootstrap;
pub mod bundles;
mod call_counts;
pub mod call_service;
pub mod calls;
mod commit_notices;
pub mod deadlocks;
pub mod disk_history;
pub mod first_use;
pub mod forwarded_commits;
pub mod gateways;
pub mod identity;
pub mod inspection;
mod job_peers;
pub mod join_service;
pub(crate) mod leaders;
mod limited_calls;
pub mod measurement;
pub mod membership;
mod node_heartbeats;
pub mod notifications;
pub mod old_copy;
pub mod outage_log;
pub mod peers;
pub mod range_lookup;
pub mod range_request;
pub mod range_status;
pub mod range_transport;
pub mod rediscovery;
pub mod regions;
pub mod replica_gc;
pub(crate) mod replica_leases;
pub mod replication;
mod sizes;
mod slot_peers;
pub(crate) mod successor;
mod table_gates;
mod traced_requests;
pub mod txn_status;
pub mod upgrade;
mod wait_clocks;
pub mod wait_peers;
pub mod write_pressure;

pub use identity::Identity;
