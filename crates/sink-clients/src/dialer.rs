//! [`Dialer`]: makes all connections of a sink, so that none gets around the operator's list.

use std::io;
use std::time::Duration;

use base::env::{Env, Stream};
use changefeeds::{Host, Remote, Tls};
use datum::error::sqlstate;
use datum::{Error, Result};
use security::client::{self, Verify};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;

const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Connects to the servers of one sink.
pub(crate) struct Dialer {
    pub env: Env,
    pub remote: Remote,
    tls: Option<ClientConfig>,
}

/// An error of the network, or of the other side.
#[track_caller]
pub(crate) fn failure(message: String) -> Error {
    Error::new(sqlstate::CONNECTION_FAILURE, message)
}

/// Gives up work with a server that takes longer than this.
pub(crate) async fn within<T>(
    limit: Duration,
    host: &Host,
    work: impl Future<Output = Result<T>>,
) -> Result<T> {
    let late = |_| Err(failure(format!("{host} has not answered within {limit:?}")));
    tokio::time::timeout(limit, work).await.unwrap_or_else(late)
}

impl Dialer {
    pub async fn new(env: Env, remote: Remote) -> Result<Dialer> {
        let settings = remote.endpoint.tls.clone();
        let tls = env.run_blocking(move || settings.as_ref().map(tls_config).transpose()).await?;
        Ok(Dialer { env, remote, tls })
    }

    pub async fn connect(&self, host: &Host) -> Result<Stream> {
        self.remote.check_destination(host)?;
        let connecting = async {
            self.open(host).await.map_err(|error| failure(format!("cannot connect to {host}: {error}")))
        };
        within(CONNECT_MAX, host, connecting).await
    }

    async fn open(&self, host: &Host) -> io::Result<Stream> {
        let socket = TcpStream::connect((host.name.as_str(), host.port)).await?;
        socket.set_nodelay(true)?;
        let stream: Stream = Box::new(socket);
        match self.tls.clone() {
            None => Ok(stream),
            Some(config) => client::connect(stream, &host.name, config).await.map(|(stream, _)| stream),
        }
    }
}

/// It may read the authorities of the system, which blocks.
fn tls_config(tls: &Tls) -> Result<ClientConfig> {
    let identity = tls.identity.as_ref().map(|(certificate, key)| (certificate.as_slice(), key.as_slice()));
    let config = match (tls.verifies, &tls.authorities) {
        (false, _) => client::config(Verify::Nothing, &[], identity),
        (true, Some(authorities)) => client::config(Verify::Host, authorities, identity),
        (true, None) => client::system_config(Verify::Host, identity),
    };
    config.map_err(|error| Error::new(sqlstate::INVALID_PARAMETER_VALUE, error.to_string()))
}
