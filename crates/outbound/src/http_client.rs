//! [`HttpClient`]: sends HTTP/1.1 requests, and keeps idle connections in a pool.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONNECTION, HOST};
use http::response::Parts;
use http::{HeaderValue, Request, StatusCode, Uri, Version};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::progress::Progress;
use crate::{Dialer, Error, Host, Result, Tls, TlsConfig};

/// How long a server may be silent while a connection is opened.
const CONNECT_SILENT_MAX: Duration = Duration::from_secs(12);
/// The size of a pool, for all servers together. It uses the file descriptors that a node keeps for short uses.
const IDLE_MAX: usize = 8;
/// Longer than the usual interval of backups, and shorter than S3 and most firewalls keep a silent connection.
const IDLE_FOR_MAX: Duration = Duration::from_secs(15);

/// An HTTP client. Each has its own pool, so no connection is shared between different TLS settings.
pub struct HttpClient {
    dialer: Dialer,
    tls: Option<TlsConfig>,
    idle: Mutex<Vec<(Instant, Connection)>>,
}

/// Where a request goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    /// The address.
    pub host: Host,
    /// Whether the server speaks HTTPS.
    pub is_secure: bool,
}

/// An answer whose body has not been read. Dropping it closes the connection.
pub struct Answer<'a> {
    /// The status and the headers.
    pub head: Parts,
    body: Incoming,
    client: &'a HttpClient,
    connection: Connection,
    silent_max: Option<Duration>,
    is_reusable: bool,
}

struct Connection {
    server: Server,
    sender: SendRequest<Full<Bytes>>,
    progress: Progress,
    _driver: AbortOnDropHandle<()>,
}

impl HttpClient {
    /// Creates a client. Without `tls`, each HTTPS connection reads the authorities of the system, so that a new
    /// authority needs no restart.
    pub fn new(dialer: Dialer, tls: Option<TlsConfig>) -> HttpClient {
        HttpClient { dialer, tls, idle: Mutex::default() }
    }

    /// Sends a request whose URI is a path with a query, and waits for the head of the answer.
    ///
    /// The request fails when no byte has moved for `silent_max`, so a slow upload may take any time. Without that
    /// limit, the caller must set a deadline.
    ///
    /// # Errors
    /// If no answer arrives. An answer with an error status is not an error here.
    pub async fn send(
        &self,
        server: &Server,
        mut request: Request<Bytes>,
        silent_max: Option<Duration>,
    ) -> Result<Answer<'_>> {
        let host = &server.host;
        request.headers_mut().insert(HOST, server.host_header()?);
        let has_body = !request.body().is_empty();
        let mut connection = match self.take_idle(server).await {
            Some(connection) => connection,
            None => self.open(server).await?,
        };
        let sending = connection.sender.send_request(request.map(Full::new));
        let answer = connection.progress.unless_stalled(host, silent_max, sending).await?;
        let (head, body) = answer.map_err(|error| broken(host, &error))?.into_parts();
        // After an error, a part of the request may still be on its way.
        let is_complete = head.status.is_success() || (head.status == StatusCode::NOT_FOUND && !has_body);
        let stays_open = head.version == Version::HTTP_11
            && head.headers.get(CONNECTION).is_none_or(|value| value != "close");
        Ok(Answer {
            head,
            body,
            client: self,
            connection,
            silent_max,
            is_reusable: is_complete && stays_open,
        })
    }

    async fn open(&self, server: &Server) -> Result<Connection> {
        let progress = Progress::start();
        let opening = self.handshake(server, progress.clone());
        progress.unless_stalled(&server.host, Some(CONNECT_SILENT_MAX), opening).await?
    }

    async fn handshake(&self, server: &Server, progress: Progress) -> Result<Connection> {
        let host = &server.host;
        let env = &self.dialer.env;
        // Progress is measured below TLS, which has a buffer of its own.
        let mut stream = progress.watch(self.dialer.connect(host, None).await?);
        if server.is_secure {
            let tls = match &self.tls {
                Some(tls) => tls.clone(),
                None => Tls::SYSTEM
                    .load(env)
                    .await
                    .map_err(|error| Error::Connect(host.clone(), io::Error::other(error)))?,
            };
            stream = tls.encrypt(stream, host).await?;
        }
        let (mut sender, driver) = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream))
            .await
            .map_err(|error| broken(host, &error))?;
        // The sender reports each error that matters.
        let driver = AbortOnDropHandle::new(env.spawn("http-connection", async move { drop(driver.await) }));
        sender.ready().await.map_err(|error| broken(host, &error))?;
        Ok(Connection { server: server.clone(), sender, progress, _driver: driver })
    }

    /// A connection from the pool that can take a request.
    async fn take_idle(&self, server: &Server) -> Option<Connection> {
        let mut connection = self.remove_idle(server)?;
        tokio::time::timeout(CONNECT_SILENT_MAX, connection.sender.ready()).await.ok()?.ok()?;
        Some(connection)
    }

    fn remove_idle(&self, server: &Server) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|(since, connection)| since.elapsed() < IDLE_FOR_MAX && !connection.sender.is_closed());
        let at = idle.iter().rposition(|(_, connection)| connection.server == *server)?;
        Some(idle.remove(at).1)
    }

    fn keep(&self, connection: Connection) {
        let mut idle = self.idle.lock();
        if idle.len() == IDLE_MAX {
            idle.remove(0);
        }
        idle.push((Instant::now(), connection));
    }
}

impl Answer<'_> {
    /// Reads the body, and returns the connection to the pool.
    ///
    /// # Errors
    /// If the body has more than `bytes_max` bytes, or does not arrive completely.
    pub async fn read(self, bytes_max: usize) -> Result<(Parts, Bytes)> {
        let host = &self.connection.server.host;
        let reading = read_body(self.body, host, bytes_max);
        let body = self.connection.progress.unless_stalled(host, self.silent_max, reading).await??;
        if self.is_reusable {
            self.client.keep(self.connection);
        }
        Ok((self.head, body))
    }
}

impl Server {
    /// The server of an `http://` or `https://` URL.
    pub fn of(uri: &Uri) -> Option<Server> {
        let is_secure = uri.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https"))? == "https";
        let name = uri.host()?.trim_matches(['[', ']']).to_ascii_lowercase();
        let port = uri.port_u16().unwrap_or(default_port(is_secure));
        Some(Server { host: Host { name, port }, is_secure })
    }

    /// The signatures of S3 cover this header, and expect it without the default port.
    fn host_header(&self) -> Result<HeaderValue> {
        let with_port = self.host.to_string();
        let suffix = format!(":{}", default_port(self.is_secure));
        HeaderValue::from_str(with_port.strip_suffix(suffix.as_str()).unwrap_or(&with_port))
            .map_err(|_| Error::Connect(self.host.clone(), io::Error::other("the host name is invalid")))
    }
}

fn default_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

async fn read_body(body: Incoming, host: &Host, bytes_max: usize) -> Result<Bytes> {
    match Limited::new(body, bytes_max).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(Error::TooLarge(bytes_max)),
        Err(error) => Err(broken(host, &*error)),
    }
}

/// Reports the innermost cause, because hyper's own message is often only "connection error".
fn broken(host: &Host, error: &(dyn std::error::Error + 'static)) -> Error {
    let cause = std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error);
    Error::Broken(host.clone(), cause.to_string())
}
