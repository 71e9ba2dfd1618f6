//! [`StartError`]: why a node did not start.

/// Why a node did not start: one line for the operator.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A port is in use, or the address does not belong to this machine.
    #[error("cannot listen on {addr} for {what}: {why}")]
    Listen {
        /// The port: SQL, rpc or HTTP.
        what: &'static str,
        /// The address.
        addr: String,
        /// The reason.
        why: String,
    },
    /// The file for the audit log cannot be written.
    #[error("cannot write the audit file {0}: {1}")]
    AuditFile(String, std::io::Error),
    /// The clock's bound cannot be read or written, or the clock is broken.
    #[error("clock: {0}")]
    Clock(String),
    /// The identity of the node cannot be read or stored.
    #[error("{0}")]
    Identity(String),
    /// The replicas cannot be opened.
    #[error(transparent)]
    Store(#[from] replica::OpenError),
    /// The node has failed while it was starting.
    #[error("{0}")]
    Failed(String),
    /// The node has left the cluster while it was not running.
    #[error("{0}")]
    Removed(String),
    /// The engine failed.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// The ranges cannot be served.
    #[error("{0}")]
    Ranges(#[from] proto::KvError),
    /// The directory for temporary files cannot be used.
    #[error("{0}")]
    Transactions(#[from] txn::Error),
    /// The system tables cannot be read or created.
    #[error("system tables: {0}")]
    Catalog(#[from] datum::Error),
}
