//! TLS under the interfaces of [`base::env`]. The code above them is the same with and without it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Listener, Net, Stream};
use futures::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

use crate::tls::{any_node, connector};
use crate::{Pem, Pending, Result, Security};

/// A handshake must be complete within this time.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// A port logs at most one failed handshake in this time.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// A network on which each connection goes to the rpc port of a node, with mutual TLS. [`listener`] adds TLS to a port.
pub struct Mutual {
    plain: Arc<dyn Net>,
    connector: Box<dyn Fn() -> TlsConnector + Send + Sync>,
}

impl Mutual {
    /// For a node, with its present certificate.
    pub fn of_node(plain: Arc<dyn Net>, security: Security) -> Mutual {
        Mutual { plain, connector: Box::new(move || security.tls().connector()) }
    }

    /// For a command of an operator.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn of_operator(plain: Arc<dyn Net>, pem: &Pem) -> Result<Mutual> {
        let connector = connector(pem)?;
        Ok(Mutual { plain, connector: Box::new(move || connector.clone()) })
    }
}

impl Net for Mutual {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.plain.listen(at)
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            let plain = self.plain.connect(to).await?;
            match (self.connector)().connect(any_node(), plain).await {
                Ok(stream) => Ok(Box::new(stream) as Stream),
                Err(error) => Err(io::Error::new(error.kind(), format!("TLS: {error}"))),
            }
        })
    }
}

/// A port that speaks only TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// For nodes and operators.
    Rpc,
    /// For health checks and metrics.
    Http,
}

/// A listener that returns only connections whose handshake has succeeded. Until then they are `pending`.
pub fn listener(
    plain: Box<dyn Listener>,
    port: Port,
    security: Security,
    pending: Pending,
) -> Box<dyn Listener> {
    Box::new(Encrypting { plain, port, security, pending, handshakes: JoinSet::new(), logged: None })
}

struct Encrypting {
    plain: Box<dyn Listener>,
    port: Port,
    security: Security,
    pending: Pending,
    handshakes: JoinSet<(io::Result<Stream>, String)>,
    logged: Option<Instant>,
}

impl Encrypting {
    fn begin(&mut self, stream: Stream, peer: String) {
        let (tls, port, ticket) = (self.security.tls(), self.port, self.pending.enter(&peer));
        self.handshakes.spawn(async move {
            let handshake = async {
                match port {
                    Port::Rpc => tokio::select! {
                        done = tls.accept_rpc(stream) => done,
                        () = ticket.displaced() => Err(io::ErrorKind::ConnectionAborted.into()),
                    },
                    // Its clients never authenticate.
                    Port::Http => tls.accept_http(ticket.attach(stream)).await,
                }
            };
            let done = tokio::time::timeout(HANDSHAKE_MAX, handshake).await;
            (done.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())), peer)
        });
    }

    fn failed(&mut self, error: &io::Error, peer: &str) {
        // A check whether the port is open is no failure.
        if error.kind() != io::ErrorKind::UnexpectedEof
            && self.logged.is_none_or(|at| at.elapsed() > LOG_EVERY)
        {
            self.logged = Some(Instant::now());
            tracing::warn!(port = ?self.port, peer, %error, "a TLS handshake has failed");
        }
    }
}

impl Listener for Encrypting {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(async move {
            loop {
                tokio::select! {
                    biased;
                    Some(ended) = self.handshakes.join_next() => match ended.map_err(io::Error::other)? {
                        (Ok(stream), peer) => return Ok((stream, peer)),
                        (Err(error), peer) => self.failed(&error, &peer),
                    },
                    accepted = self.plain.accept() => {
                        let (stream, peer) = accepted?;
                        self.begin(stream, peer);
                    }
                }
            }
        })
    }

    fn addr(&self) -> io::Result<String> {
        self.plain.addr()
    }
}
