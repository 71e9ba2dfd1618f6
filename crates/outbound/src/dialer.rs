//! [`Dialer`]: opens every outbound connection, so that none gets around the operator's rules.

use std::fmt;

use base::env::{Env, Stream};

use crate::{Destinations, Error, Proxy, Result, TlsConfig};

/// Opens connections.
#[derive(Clone)]
pub struct Dialer {
    /// Supplies the network.
    pub env: Env,
    /// The hosts that it may connect to. `None` allows all.
    pub allowed: Option<Destinations>,
    /// The proxy, if the operator has named one.
    pub proxy: Option<Proxy>,
}

/// The address of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// A name, or an IP address without brackets.
    pub name: String,
    /// The TCP port.
    pub port: u16,
}

impl Dialer {
    /// A dialer that connects to any host, without a proxy.
    pub fn direct(env: Env) -> Dialer {
        Dialer { env, allowed: None, proxy: None }
    }

    /// Connects to a server, with TLS if `tls` is given. The caller sets the deadline.
    ///
    /// # Errors
    /// [`Error::NotAllowed`], [`Error::Connect`] or [`Error::Tls`].
    pub async fn connect(&self, host: &Host, tls: Option<&TlsConfig>) -> Result<Stream> {
        self.check(host)?;
        let opened = match &self.proxy {
            Some(proxy) if proxy.serves(host) => proxy.tunnel(&self.env, host).await,
            _ => self.env.net().connect_outbound(&host.to_string()).await,
        };
        let stream = opened.map_err(|error| Error::Connect(host.clone(), error))?;
        match tls {
            Some(tls) => tls.encrypt(stream, host).await,
            None => Ok(stream),
        }
    }

    /// Checks that a host is allowed, without connecting.
    ///
    /// # Errors
    /// [`Error::NotAllowed`].
    pub fn check(&self, host: &Host) -> Result<()> {
        match &self.allowed {
            Some(list) if !list.allows(&host.name, host.port) => Err(Error::NotAllowed(host.clone())),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name.contains(':') {
            true => write!(f, "[{}]:{}", self.name, self.port),
            false => write!(f, "{}:{}", self.name, self.port),
        }
    }
}
