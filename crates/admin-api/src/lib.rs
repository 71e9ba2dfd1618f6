//! The gRPC API for operators, generated from `proto/admin.proto` (docs/reference/grpc.md).
//!
//! ```text
//!   Client ── gRPC ──► routes ──► service ──► questions ──► this node
//! ```
//!
//! This crate authenticates nobody: the rpc port has checked the caller's certificate before a call arrives here.

mod client;
mod convert;
mod health;
mod questions;
mod routes;
mod service;

use server::membership::admin::AdminError;

pub use self::client::Client;
pub use self::routes::serve;

/// The generated messages, server and client.
pub mod pb {
    #![allow(missing_docs, clippy::all)]
    include!(concat!(env!("OUT_DIR"), "/holdfast.admin.v1.rs"));
}

/// Why a call has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The node cannot be reached, or does not know the call.
    #[error(transparent)]
    Unanswered(#[from] AdminError),
    /// The node has refused the call, for this reason.
    #[error("{0}")]
    Refused(String),
    /// The answer belongs to another question.
    #[error("the node gave an unexpected answer: {0}")]
    Unexpected(String),
}
