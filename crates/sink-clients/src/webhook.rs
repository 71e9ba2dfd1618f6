//! [`Webhook`]: one POST for each batch, on one connection. Only a status of 2xx acknowledges it. Redirects are errors.

use base::Timestamp;
use bytes::Bytes;
use changefeeds::{Batch, Host, Sink};
use datum::error::sqlstate;
use datum::{Error, Result};
use futures::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio_util::task::AbortOnDropHandle;

use crate::dialer::{Dialer, failure, within};

/// The body of an answer is read only so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// The sink of `webhook-https://` and `webhook-http://`.
pub(crate) struct Webhook {
    dialer: Dialer,
    host: Host,
    target: Uri,
    headers: HeaderMap,
    idle: Option<Connection>,
}

struct Connection {
    sender: SendRequest<Full<Bytes>>,
    _driver: AbortOnDropHandle<()>,
}

impl Webhook {
    /// It connects at its first call.
    pub fn new(dialer: Dialer, target: &str) -> Result<Webhook> {
        let invalid = |what: &str| {
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("{what} of the webhook is invalid"))
        };
        let endpoint = &dialer.remote.endpoint;
        let host = endpoint.hosts.first().cloned().ok_or_else(|| invalid("the host"))?;
        let (with_port, usual_port) = (host.to_string(), if endpoint.tls.is_some() { ":443" } else { ":80" });
        let name = with_port.strip_suffix(usual_port).unwrap_or(&with_port);
        let mut headers = HeaderMap::new();
        headers.insert(HOST, HeaderValue::from_str(name).map_err(|_| invalid("the host"))?);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(USER_AGENT, HeaderValue::from_static("holdfast"));
        if let Some(authorization) = &dialer.remote.options.authorization {
            let mut value = HeaderValue::from_str(authorization).map_err(|_| invalid("the header"))?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        let target = target.parse::<Uri>().map_err(|_| invalid("the path"))?;
        Ok(Webhook { dialer, host, target, headers, idle: None })
    }

    async fn post(&mut self, body: Vec<u8>) -> Result<()> {
        let mut request = Request::new(Full::new(Bytes::from(body)));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.target.clone();
        *request.headers_mut() = self.headers.clone();
        let idle = self.idle.take().filter(|idle| !idle.sender.is_closed());
        let (dialer, host) = (&self.dialer, &self.host);
        let exchange = exchange(dialer, host, idle, request);
        self.idle = within(dialer.remote.options.timeout, host, exchange).await?;
        Ok(())
    }
}

/// Returns the connection if it can take another request.
async fn exchange(
    dialer: &Dialer,
    host: &Host,
    idle: Option<Connection>,
    request: Request<Full<Bytes>>,
) -> Result<Option<Connection>> {
    let broken = |error: hyper::Error| failure(format!("the connection to {host} broke: {error}"));
    let mut connection = match idle {
        Some(connection) => connection,
        None => {
            let stream = dialer.connect(host).await?;
            let (sender, driver) = http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
            // The sender reports each error that matters.
            let driver = dialer.env.spawn("webhook", async move { drop(driver.await) });
            Connection { sender, _driver: AbortOnDropHandle::new(driver) }
        }
    };
    connection.sender.ready().await.map_err(broken)?;
    let (head, body) = connection.sender.send_request(request).await.map_err(broken)?.into_parts();
    if !head.status.is_success() {
        // The body is not shown, because it may repeat a secret of the request.
        return Err(failure(format!("the webhook at {host} has answered {}", head.status)));
    }
    let is_read = Limited::new(body, ANSWER_BYTES_MAX).collect().await.is_ok();
    // Only such a connection is known to stay open.
    let stays = head.version == http::Version::HTTP_11
        && head.headers.get(http::header::CONNECTION).is_none_or(|it| it != "close");
    Ok((is_read && stays).then_some(connection))
}

impl Sink for Webhook {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        let mut body = b"{\"payload\":[".to_vec();
        for (at, message) in batch.messages.iter().enumerate() {
            if at > 0 {
                body.push(b',');
            }
            body.extend_from_slice(message.value.as_deref().unwrap_or(b"null".as_slice()));
        }
        body.extend_from_slice(format!("],\"length\":{}}}", batch.messages.len()).as_bytes());
        Box::pin(self.post(body))
    }

    fn resolve<'a>(&'a mut self, _: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.post(value.to_vec()))
    }
}
