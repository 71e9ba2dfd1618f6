//! [`Proxy`]: an HTTP proxy that carries connections in CONNECT tunnels.
//!
//! A tunnel carries any protocol, and TLS runs inside of it from the node to the server. Variables such as `HTTP_PROXY`
//! are never read: machines often set them for other programs, and they must not send backups another way.

use std::net::IpAddr;
use std::{fmt, io};

use base::env::{Env, Stream};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::destinations::is_name;
use crate::{Destinations, Host};

/// The limit on the status line and the headers of a proxy's answer.
const HEAD_BYTES_MAX: usize = 16 << 10;

/// The settings `--outbound-proxy` and `--outbound-proxy-bypass`.
#[derive(Clone)]
pub struct Proxy {
    host: Host,
    /// `user:password` in Base64.
    credentials: Option<String>,
    bypass: Destinations,
}

impl Proxy {
    /// Reads `http://[USER:PASSWORD@]HOST:PORT`. The hosts in `bypass` are reached directly.
    pub fn parse(url: &str, bypass: Destinations) -> Option<Proxy> {
        let authority = url.strip_prefix("http://")?.trim_end_matches('/');
        let (credentials, address) = match authority.rsplit_once('@') {
            Some((login, address)) if login.contains(':') => {
                (Some(STANDARD.encode(base::percent::decode(login)?)), address)
            }
            _ => (None, authority),
        };
        let (name, port) = address.rsplit_once(':')?;
        let host = Host { name: name.trim_matches(['[', ']']).to_owned(), port: port.parse().ok()? };
        is_well_formed(&host).then_some(Proxy { host, credentials, bypass })
    }

    /// Whether connections to this host go through the proxy.
    pub(crate) fn serves(&self, host: &Host) -> bool {
        !is_local(&host.name) && !self.bypass.allows(&host.name, host.port)
    }

    /// Opens a tunnel. The proxy resolves the name. After a failure nothing falls back to a direct connection.
    pub(crate) async fn tunnel(&self, env: &Env, to: &Host) -> io::Result<Stream> {
        // A name comes from a statement or from a Kafka broker. With a space or a slash in it, the proxy might read
        // another destination than the one that was allowed.
        if !is_well_formed(to) {
            return Err(io::Error::other("the host name is invalid"));
        }
        let opened = self.request_tunnel(env, to).await;
        opened.map_err(|error| io::Error::new(error.kind(), format!("proxy {}: {error}", self.host)))
    }

    async fn request_tunnel(&self, env: &Env, to: &Host) -> io::Result<Stream> {
        let mut stream = env.net().connect_outbound(&self.host.to_string()).await?;
        let login = match &self.credentials {
            Some(credentials) => format!("Proxy-Authorization: Basic {credentials}\r\n"),
            None => String::new(),
        };
        let request = format!("CONNECT {to} HTTP/1.1\r\nHost: {to}\r\n{login}\r\n");
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let head = read_head(&mut stream).await?;
        let status = head.strip_prefix("HTTP/1.").and_then(|rest| rest.split_whitespace().nth(1));
        match status.and_then(|status| status.parse::<StatusCode>().ok()) {
            Some(status) if status.is_success() => Ok(stream),
            Some(status) => Err(io::Error::other(format!("the tunnel was refused with {status}"))),
            None => Err(io::Error::other("the answer is not HTTP")),
        }
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxy").field("host", &self.host).finish_non_exhaustive()
    }
}

/// Reads up to the empty line. It takes one byte at a time, because what follows belongs to the tunnel.
pub(crate) async fn read_head(stream: &mut Stream) -> io::Result<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() == HEAD_BYTES_MAX {
            return Err(io::Error::other("the answer is too long"));
        }
        head.push(stream.read_u8().await?);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

fn is_well_formed(host: &Host) -> bool {
    is_name(&host.name) || host.name.parse::<IpAddr>().is_ok()
}

/// Whether a name means another machine at the proxy than here. Through the proxy, an allowed `localhost` would reach
/// the proxy's own ports, and a request for the instance's credentials would fetch those of the proxy.
fn is_local(name: &str) -> bool {
    match name.parse::<IpAddr>().map(|address| address.to_canonical()) {
        Ok(IpAddr::V4(address)) => {
            address.is_loopback() || address.is_unspecified() || address.is_link_local()
        }
        Ok(IpAddr::V6(address)) => {
            let is_instance_service_of_aws = address.segments().starts_with(&[0xfd00, 0xec2]);
            address.is_loopback()
                || address.is_unspecified()
                || address.is_unicast_link_local()
                || is_instance_service_of_aws
        }
        Err(_) => {
            let last_label = name.trim_end_matches('.').rsplit('.').next();
            last_label.is_some_and(|label| label.eq_ignore_ascii_case("localhost"))
                || name.eq_ignore_ascii_case("metadata.google.internal")
        }
    }
}
