//! Opens the ports, and accepts connections on the SQL port for the gateway.

use std::sync::Arc;
use std::time::Duration;

use base::env::{Env, Listener};
use gateway::Gateway;
use security::Pending;
use security::net::Port as TlsPort;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::Config;
use crate::descriptors::{Shares, bounded};
use crate::start_error::StartError;

/// Pause after a failed accept, for example when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// An open port.
pub struct Port {
    /// Accepts connections.
    pub listener: Box<dyn Listener>,
    /// Its address, with the actual port number.
    pub addr: String,
}

impl Port {
    /// As the SQL port. The gateway adds TLS, and keeps room for new connections.
    pub fn for_sql(self, config: &Config) -> Port {
        Port { listener: bounded(self.listener, config.sql_sockets_max(), None), ..self }
    }

    /// As the rpc port. Connections that are not known to come from a node are `pending`.
    pub fn for_rpc(self, config: &Config, pending: &Pending) -> Port {
        let Shares { pending: others, peers, .. } = config.descriptors;
        let port = Port { listener: bounded(self.listener, others + peers, None), ..self };
        port.with_tls(TlsPort::Rpc, config, pending.clone())
    }

    /// As the HTTP port, whose connections are all pending.
    pub fn for_http(self, config: &Config) -> Port {
        let room = config.descriptors.pending;
        let pending = Pending::new(room);
        let without_tls = config.security.is_none().then(|| pending.clone());
        let port = Port { listener: bounded(self.listener, room, without_tls), ..self };
        port.with_tls(TlsPort::Http, config, pending)
    }

    /// The same port with TLS, if the node has certificates.
    fn with_tls(self, kind: TlsPort, config: &Config, pending: Pending) -> Port {
        match &config.security {
            Some(security) => Port {
                listener: security::net::listener(self.listener, kind, security.clone(), pending),
                ..self
            },
            None => self,
        }
    }
}

/// Opens a port. `what` is its name in the error message.
pub async fn open(env: &Env, what: &'static str, addr: &str) -> Result<Port, StartError> {
    let listener = env.net().listen(addr).await.map_err(|e| StartError::Listen {
        what,
        addr: addr.to_owned(),
        why: match e.kind() {
            std::io::ErrorKind::AddrInUse => "the port is in use by another process".to_owned(),
            std::io::ErrorKind::AddrNotAvailable => "this machine does not have that address".to_owned(),
            std::io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
            _ => e.to_string(),
        },
    })?;
    let addr = listener.addr().unwrap_or_else(|_| addr.to_owned());
    Ok(Port { listener, addr })
}

/// The connections of the SQL port.
#[derive(Clone, Default)]
pub struct Connections {
    /// One task per connection.
    pub tasks: TaskTracker,
    /// Closes all remaining connections without an error message to the client.
    pub cut: CancellationToken,
}

/// Accepts connections until `stop`. Open connections continue after that.
pub async fn sql(
    mut listener: Box<dyn Listener>,
    gateway: Arc<Gateway>,
    connections: Connections,
    stop: CancellationToken,
) {
    loop {
        let accepted = tokio::select! {
            biased;
            () = stop.cancelled() => return,
            accepted = listener.accept_with_socket() => accepted,
        };
        match accepted {
            Ok((stream, peer, socket)) => {
                let (gateway, cut) = (gateway.clone(), connections.cut.clone());
                connections.tasks.spawn(async move {
                    let mut cut = gateway::Watched::new(&cut);
                    tokio::select! {
                        biased;
                        () = cut.cancelled() => {}
                        () = gateway.serve_socket(stream, peer, socket) => {}
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection on the SQL port");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
