//! [`Dialer`]: the outbound connections of one sink, with its TLS settings and with errors for SQL.

use std::time::Duration;

use base::env::{Env, Stream};
use changefeeds::{Host, Remote};
use datum::error::sqlstate;
use datum::{Error, Result};
use outbound::{HttpClient, TlsConfig};

const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Connects to the servers of one sink.
pub(crate) struct Dialer {
    pub env: Env,
    pub remote: Remote,
    tls: Option<TlsConfig>,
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
        let tls = match remote.endpoint.tls.clone() {
            Some(tls) => tls.load(&env).await.map(Some),
            None => Ok(None),
        };
        let tls = tls.map_err(|error| Error::new(sqlstate::INVALID_PARAMETER_VALUE, error.to_string()))?;
        Ok(Dialer { env, remote, tls })
    }

    pub async fn connect(&self, host: &Host) -> Result<Stream> {
        self.remote.check_destination(host)?;
        let dialer = &self.remote.dialer;
        let connecting = async {
            dialer.connect(host, self.tls.as_ref()).await.map_err(|error| failure(error.to_string()))
        };
        within(CONNECT_MAX, host, connecting).await
    }

    /// An HTTP client for requests to this host.
    pub fn http_client(&self, host: &Host) -> Result<HttpClient> {
        self.remote.check_destination(host)?;
        Ok(HttpClient::new(self.remote.dialer.clone(), self.tls.clone()))
    }
}
