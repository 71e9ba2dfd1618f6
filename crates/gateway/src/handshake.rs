//! A connection until its client has authenticated: TLS, the startup packet, the password.
//!
//! ```text
//!   TLS at once (sslnegotiation=direct) ─┐
//!   SSLRequest, answer S, TLS ───────────┼──► startup packet ──► authentication ──► Authenticated
//!   no TLS ──────────────────────────────┘         └──► cancel request
//! ```
//! Until then a connection has a deadline and a few kilobytes, and a newer one may displace it ([`security::Pending`]).

use std::time::Duration;

use base::env::Stream;
use bytes::BytesMut;
use datum::Error;
use exec::Startup;
use futures::FutureExt as _;
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::startup::NegotiateProtocolVersion;
use security::{Encrypted, Security};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::conn::{no_new_sessions, too_many_clients};
use crate::error::{ErrorSeverity, with_hint};
use crate::out::Out;
use crate::startup::{self, Opening, violation};
use crate::{Gateway, authentication};

/// A client that has not authenticated within this time is disconnected.
const LOGIN_MAX: Duration = Duration::from_secs(20);
/// The same for a gateway without authentication.
const STARTUP_MAX: Duration = Duration::from_secs(60);
/// The first byte of a TLS handshake. No valid startup packet begins with it.
const TLS_RECORD: u8 = 0x16;

/// A client that may open a session.
pub struct Authenticated {
    /// Its connection.
    pub stream: Stream,
    /// What it has sent beyond its login.
    pub buf: BytesMut,
    /// What it asks for.
    pub startup: Startup,
}

/// Why a connection gets no session.
pub enum Ended {
    /// There is nothing to tell the client.
    Quiet,
    /// The client gets this error.
    Refused(Error),
    /// The same, but it is not counted or audited: that has been done, or the client has only asked how to log in.
    Dismissed(Error),
}

impl From<Error> for Ended {
    fn from(error: Error) -> Ended {
        Ended::Refused(error)
    }
}

impl From<std::io::Error> for Ended {
    fn from(_: std::io::Error) -> Ended {
        Ended::Quiet
    }
}

/// A connection before its session.
pub struct Wire {
    /// The connection. It is replaced when TLS begins.
    pub stream: Stream,
    /// Bytes that were read and not used yet.
    pub buf: BytesMut,
    /// The result of the TLS handshake, if there was one.
    pub encrypted: Option<Encrypted>,
    /// The client has sent a message of PostgreSQL's protocol, and so understands an error.
    has_spoken: bool,
}

/// Returns the client if it may open a session. Otherwise it has been told why not.
pub async fn run(gateway: &Gateway, stream: Stream, peer: String) -> Option<Authenticated> {
    let room = gateway.config.sockets_max.saturating_sub(gateway.registry.len());
    let ticket = gateway.pending.enter_within(&peer, room);
    let deadline = if gateway.config.security.is_some() { LOGIN_MAX } else { STARTUP_MAX };
    let mut wire = Wire { stream, buf: BytesMut::with_capacity(8 << 10), encrypted: None, has_spoken: false };
    let answering = async {
        let opened = tokio::select! {
            biased;
            opened = wire.log_in(gateway, peer) => opened,
            () = gateway.drained() => Err(Ended::Refused(no_new_sessions())),
        };
        if let Err(Ended::Refused(error) | Ended::Dismissed(error)) = &opened {
            wire.refuse(error).await;
        }
        opened.ok()
    };
    let startup = tokio::select! {
        biased;
        startup = answering => Some(startup?),
        () = tokio::time::sleep(deadline) => return None,
        () = ticket.displaced() => None,
    };
    let Some(startup) = startup else {
        if wire.has_spoken {
            // Its descriptor is needed now, so a client that does not read is not awaited.
            wire.refuse(&too_many_clients()).now_or_never();
        }
        return None;
    };
    Some(Authenticated { stream: wire.stream, buf: wire.buf, startup })
}

impl Wire {
    async fn log_in(&mut self, gateway: &Gateway, peer: String) -> Result<Startup, Ended> {
        let security = gateway.config.security.as_ref();
        if let Some(security) = security {
            self.stream.read_buf(&mut self.buf).await?;
            if self.buf.first() == Some(&TLS_RECORD) && !self.encrypt(security).await?.names_protocol {
                // The client may speak another protocol, and have been led here.
                let why =
                    "received direct SSL connection request without ALPN protocol negotiation extension";
                return Err(violation(why).into());
            }
        }
        let (mut startup, negotiate) = loop {
            let offered = security.filter(|_| self.encrypted.is_none());
            let opening = startup::read(&mut self.stream, &mut self.buf, offered.is_some()).await?;
            self.has_spoken = true;
            match (opening, offered) {
                (Opening::Session { startup, negotiate }, _) => break (startup, negotiate),
                (Opening::Tls, Some(security)) => {
                    self.stream.write_all(b"S").await?;
                    self.stream.flush().await?;
                    self.encrypt(security).await?;
                }
                (Opening::Cancel { pid, secret }, _) => {
                    // The protocol has no answer to a cancel request.
                    Box::pin(gateway.node.cancel(pid, secret)).await;
                    self.stream.shutdown().await?;
                    return Err(Ended::Quiet);
                }
                (Opening::Closed | Opening::Tls, _) => return Err(Ended::Quiet),
            }
        };
        // Before the authentication, which reads the catalog.
        gateway.accepts_logins()?;
        startup.peer = peer;
        startup.tls = self.encrypted.clone();
        if let Some(unknown) = negotiate {
            // Each client knows version 3.0.
            let message = NegotiateProtocolVersion::new(3 << 16, unknown);
            self.send(PgWireBackendMessage::NegotiateProtocolVersion(message)).await?;
        }
        if let Some(security) = security {
            let (catalog, system_user) =
                Box::pin(authentication::run(gateway, security, self, &startup)).await?;
            startup.catalog = Some(catalog);
            startup.system_user = system_user;
        }
        Ok(startup)
    }

    /// The TLS handshake. What has been read so far is its beginning.
    async fn encrypt(&mut self, security: &Security) -> Result<&Encrypted, Ended> {
        let mut plain = std::mem::replace(&mut self.stream, Box::new(tokio::io::empty()));
        if !self.buf.is_empty() {
            let (reader, writer) = tokio::io::split(plain);
            plain = Box::new(tokio::io::join(std::io::Cursor::new(self.buf.split()).chain(reader), writer));
        }
        let accepted = Box::pin(security.tls().accept_sql(plain)).await;
        let (stream, encrypted) =
            accepted.inspect_err(|error| tracing::debug!(%error, "a TLS handshake has failed"))?;
        self.stream = stream;
        Ok(self.encrypted.insert(encrypted))
    }

    /// Sends one message.
    pub async fn send(&mut self, message: PgWireBackendMessage) -> Result<(), Ended> {
        let mut out = Out::default();
        out.message(message);
        self.stream.write_all(&out.buf).await?;
        Ok(self.stream.flush().await?)
    }

    async fn refuse(&mut self, error: &Error) {
        let mut out = Out::default();
        let is_own = *error == no_new_sessions();
        out.error(ErrorSeverity::Fatal, &if is_own { error.clone() } else { with_hint(error) });
        // The client may have gone.
        drop(self.stream.write_all(&out.buf).await);
        drop(self.stream.shutdown().await);
    }
}
