//! Encryption and authentication: certificates, TLS for all ports, SCRAM, the rules of `pg_hba.conf`, and the ciphers of
//! stored data ([`sealing`]).
//!
//! ```text
//!   issue ──► files of a certificate directory ──► Security ──► Tls ──► net: the rpc port and the HTTP port
//!                              pg_hba.conf ──────►    │          └────► the SQL port (crate `gateway`)
//!                                                     └──► hba::Rules ──► scram, or the client's certificate
//! ```
//! This crate knows nothing of roles and privileges. TLS and the nonces of SCRAM use the real clock and the real
//! entropy, so the simulator runs without them.

mod certificate;
pub mod client;
mod client_verifier;
pub mod files;
pub mod hba;
pub mod issue;
pub mod libpq;
pub mod net;
mod pending;
mod reload;
mod saslprep;
pub mod scram;
pub mod sealing;
pub mod secrets;
mod throttle;
mod tls;
pub mod token;

pub use pending::{PENDING_MAX, Pending, Ticket};
pub use reload::Security;
pub use throttle::Throttle;
pub use tls::{Encrypted, Pem, Tls};

/// Why certificates or rules cannot be used: one line for the operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub String);

/// The result of reading or making certificates and rules.
pub type Result<T> = std::result::Result<T, Error>;
