//! [`Tls`]: which servers a client trusts, and how it identifies itself.

use base::env::{Env, Stream};
use security::client::{self, Verify};
use tokio_rustls::rustls;

use crate::{Error, Host, Result};

/// How connections are encrypted. Certificates and keys are in PEM format.
#[derive(Clone)]
pub struct Tls {
    /// The trusted authorities. `None` means those of the system.
    pub authorities: Option<Vec<u8>>,
    /// The client's certificate, and its key.
    pub identity: Option<(Vec<u8>, Vec<u8>)>,
    /// If this is false, any certificate of the server is accepted.
    pub verifies: bool,
}

/// A [`Tls`] whose certificates have been read.
#[derive(Clone)]
pub struct TlsConfig(rustls::ClientConfig);

impl Tls {
    /// Verifies the server with the authorities of the system, and shows no client certificate.
    pub const SYSTEM: Tls = Tls { authorities: None, identity: None, verifies: true };

    /// Reads the certificates.
    ///
    /// # Errors
    /// If a certificate or the key is unusable.
    pub async fn load(self, env: &Env) -> security::Result<TlsConfig> {
        let load = move || {
            let identity =
                self.identity.as_ref().map(|(certificate, key)| (certificate.as_slice(), key.as_slice()));
            match (self.verifies, &self.authorities) {
                (false, _) => client::config(Verify::Nothing, &[], identity),
                (true, Some(authorities)) => client::config(Verify::Host, authorities, identity),
                (true, None) => client::system_config(Verify::Host, identity),
            }
        };
        env.run_blocking(load).await.map(TlsConfig)
    }
}

impl TlsConfig {
    pub(crate) async fn encrypt(&self, stream: Stream, host: &Host) -> Result<Stream> {
        match client::connect(stream, &host.name, self.0.clone()).await {
            Ok((stream, _)) => Ok(stream),
            Err(error) if error.get_ref().is_some_and(|cause| cause.is::<rustls::Error>()) => {
                Err(Error::Tls(host.clone(), error))
            }
            Err(error) => Err(Error::Connect(host.clone(), error)),
        }
    }
}
