//! Communication between nodes.
//!
//! ```text
//!   Network ── Link ══ packets of frames ══ server_conn ── Service     requests of all ranges, one connection each way
//!   ask ────────────── gRPC ─────────────── Admin                      joining nodes, operators
//! ```
//!
//! Each packet carries the sender's clock. If it is more than max_offset ahead of the receiver's physical clock, the
//! receiver refuses the packet before it uses anything else in it (T12). This crate does not know what messages mean.
//! It runs over [`base::env::Net`], so that the simulator can replace TCP.

mod admin;
mod clock_offset;
mod condition;
mod greeting;
mod last_clocks;
mod link;
mod listener;
mod network;
mod node_directory;
mod observed_clocks;
mod outbox;
mod packet;
pub mod planted;
mod reachability;
mod round_trip;
mod routes;
mod send_window;
mod server_conn;
mod traffic;
mod versions;

pub use admin::{ANSWER_BYTES_MAX, Admin, AskError, GrpcRequest, GrpcResponse, ask, connect};
pub use condition::{Condition, Trouble};
pub use last_clocks::LastClock;
pub use listener::serve;
pub use network::{CallError, DiskHistory, MEMORY_FLAG, Network, Parts, Service, Timing};
pub use node_directory::{EarlierRuns, NodeEntry};
pub use routes::Route;
pub use traffic::Traffic;
pub use versions::Versions;

#[cfg(test)]
mod tests;
