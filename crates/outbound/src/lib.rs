//! Connections from a node to servers outside of its cluster.
//!
//! ```text
//!   S3, webhooks, Kubernetes ──► HttpClient ──┐
//!                                HTTP/1.1,    ├──► Dialer ──► allowed destinations ──► proxy or direct ──► TLS
//!                                pool         │
//!   Kafka, subscriptions ─────────────────────┘
//! ```
//!
//! The allowed destinations are checked against the server itself, never against the proxy. No redirect is followed,
//! and no request is repeated: only the caller knows whether that is safe. Sockets come from the node's `Env`.

mod destinations;
mod dialer;
mod http_client;
mod progress;
mod proxy;
mod tls;

use std::io;
use std::time::Duration;

pub use destinations::Destinations;
pub use dialer::{Dialer, Host};
pub use http_client::{Answer, HttpClient, Server};
pub use proxy::Proxy;
pub use tls::{Tls, TlsConfig};

/// The result of a connection attempt or a request.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a connection or a request has failed. No message contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The host is not among the allowed destinations. Nothing was sent.
    #[error("connections to host \"{}\", port {} are not allowed", .0.name, .0.port)]
    NotAllowed(Host),
    /// The server or the proxy cannot be reached, or the proxy has refused.
    #[error("cannot connect to {0}: {1}")]
    Connect(Host, io::Error),
    /// The TLS handshake was refused, for example because of a certificate. Another attempt would fail too.
    #[error("cannot connect to {0}: {1}")]
    Tls(Host, io::Error),
    /// The connection broke. The server may have acted on the request.
    #[error("the connection to {0} broke: {1}")]
    Broken(Host, String),
    /// No byte has moved for this long.
    #[error("{} has been silent for {} s", .0, .1.as_secs())]
    Silent(Host, Duration),
    /// The body of an answer exceeds the caller's limit.
    #[error("the answer has more than {0} bytes")]
    TooLarge(usize),
}

#[cfg(test)]
mod tests;
