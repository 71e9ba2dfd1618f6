//! PostgreSQL's wire protocol: startup, authentication, the simple and the extended protocol, COPY, cancel requests.
//!
//! The gateway serves any byte stream, so that tests can use the protocol over a pipe. It translates messages into
//! calls of sessions (crate `exec`), and knows nothing of planning or keys.

mod authentication;
mod conn;
mod error;
mod frame;
mod function_call;
mod handshake;
mod out;
mod password_login;
mod registry;
pub mod replication;
mod routine;
mod sink;
mod startup;
mod text;
mod token_login;
mod watched;
mod wire;

use std::sync::Arc;

use access_tokens::Issuers;
use base::env::{Socket, Stream};
use datum::error::sqlstate;
use futures::future::BoxFuture;
use outbound::Dialer;
use parking_lot::Mutex;
use security::{Pending, Security, Throttle};
use tokio_util::sync::CancellationToken;

pub use password_login::Pass;
pub use registry::{Entry, Registry};
pub use watched::Watched;

/// Limits of a gateway, and how its clients log in.
#[derive(Clone, Debug)]
pub struct Config {
    /// The greatest number of connections. Further ones are refused with 53300.
    pub connections_max: usize,
    /// The last so many of them are only for superusers.
    pub connections_reserved: usize,
    /// The greatest number of connections together with those that have not logged in.
    pub sockets_max: usize,
    /// The greatest size of a message in bytes. A longer one fails with 54000, and the session continues.
    pub statement_bytes_max: usize,
    /// Certificates and rules. Without them there is no TLS, and every client is the role that it names.
    pub security: Option<Security>,
    /// A number that all nodes know and no client does. The salts of users without a password come from it.
    pub secret: u128,
}

impl Default for Config {
    fn default() -> Config {
        // 10,000 idle connections need about 100 MB. PostgreSQL drivers send no statements near 64 MiB.
        Config {
            connections_max: 10_000,
            connections_reserved: 3,
            sockets_max: usize::MAX,
            statement_bytes_max: 64 << 20,
            security: None,
            secret: 0,
        }
    }
}

/// Serves the PostgreSQL clients of a node.
pub struct Gateway {
    node: Arc<exec::Node>,
    config: Config,
    replication: Option<Arc<dyn replication::Replication>>,
    registry: Registry,
    pending: Pending,
    throttle: Throttle,
    issuers: Issuers,
    /// Logins of the console hash one password at a time, so that they cannot occupy all processors.
    hashing: Arc<tokio::sync::Semaphore>,
    drain: CancellationToken,
    /// Ends the sessions that have begun so far.
    terminate: Mutex<CancellationToken>,
    /// Why logins are refused for the time being.
    refusal: Mutex<Option<String>>,
}

impl Gateway {
    /// A gateway for this node. `rng` makes the secrets of cancel requests.
    pub fn new(node: Arc<exec::Node>, config: Config, rng: base::env::Rng) -> Gateway {
        let registry = Registry::new(node.coordinator.node(), config.connections_max, rng);
        // Without authentication, only the sockets limit how many clients can connect at the same moment.
        let pending = if config.security.is_some() { Pending::default() } else { Pending::new(usize::MAX) };
        // The allowed destinations limit statements. Issuers are the operator's own choice.
        let issuers = Issuers::new(Dialer { allowed: None, ..node.dialer() }, &node.metrics);
        Gateway {
            node,
            config,
            replication: None,
            registry,
            pending,
            throttle: Throttle::default(),
            issuers,
            hashing: Arc::new(tokio::sync::Semaphore::new(1)),
            drain: CancellationToken::new(),
            terminate: Mutex::default(),
            refusal: Mutex::default(),
        }
    }

    /// Sets who runs the commands of replication connections.
    pub fn with_replication(self, replication: Arc<dyn replication::Replication>) -> Gateway {
        Gateway { replication: Some(replication), ..self }
    }

    /// Serves a stream without TCP below it to its end.
    pub fn serve(&self, stream: Stream, peer: String) -> BoxFuture<'_, ()> {
        self.serve_socket(stream, peer, Socket::default())
    }

    /// Serves one connection to its end.
    pub fn serve_socket(&self, stream: Stream, peer: String, socket: Socket) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(mut client) = handshake::run(self, stream, peer).await {
                client.startup.socket = socket;
                // Boxed, so that a connection that never logs in does not have the memory of a session.
                Box::pin(conn::serve(self, client)).await;
            }
        })
    }

    /// Accepts no new sessions. Ends each session with 57P01 as soon as it has no open transaction.
    pub fn drain(&self) {
        self.drain.cancel();
        self.node.begin_drain();
    }

    /// Ends every session, even in the middle of a statement.
    pub fn terminate_all(&self) {
        self.terminate.lock().cancel();
        self.node.terminate_all();
    }

    /// Refuses logins with 57P03 and this message, or accepts them again.
    pub fn refuse_logins(&self, why: Option<String>) {
        *self.refusal.lock() = why;
    }

    /// Ends the present sessions of clients, as [`Gateway::terminate_all`] does, but not those that begin later.
    pub fn end_sessions(&self) {
        std::mem::take(&mut *self.terminate.lock()).cancel();
    }

    /// The open connections.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// A place among the connections for a session without a client. `None` if only reserved ones are free.
    pub fn enter_for_job(&self) -> Option<Entry> {
        self.registry.enter_leaving(self.config.connections_reserved)
    }

    /// The greatest number of connections.
    pub fn connections_max(&self) -> usize {
        self.config.connections_max
    }

    fn refusal(&self) -> Option<String> {
        self.refusal.lock().clone()
    }

    /// Fails while logins are refused.
    fn accepts_logins(&self) -> Result<(), datum::Error> {
        self.refusal().map_or(Ok(()), |why| Err(datum::Error::new(sqlstate::CANNOT_CONNECT_NOW, why)))
    }

    fn draining(&self) -> bool {
        self.drain.is_cancelled()
    }

    async fn drained(&self) {
        self.drain.cancelled().await;
    }
}
