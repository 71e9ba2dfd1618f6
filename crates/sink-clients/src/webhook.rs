//! [`Webhook`]: one POST for each batch, on one connection. Only a status of 2xx acknowledges it. Redirects are errors.

use std::time::Duration;

use base::Timestamp;
use bytes::Bytes;
use changefeeds::{Batch, Sink};
use datum::error::sqlstate;
use datum::{Error, Result};
use futures::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Uri};
use outbound::{HttpClient, Server};

use crate::dialer::{Dialer, failure, within};

/// The body of an answer is read only so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// The sink of `webhook-https://` and `webhook-http://`.
pub(crate) struct Webhook {
    client: HttpClient,
    server: Server,
    target: Uri,
    headers: HeaderMap,
    timeout: Duration,
}

impl Webhook {
    /// Creates the sink. The first request opens the connection.
    pub fn new(dialer: &Dialer, target: &str) -> Result<Webhook> {
        let invalid = |what: &str| {
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("{what} of the webhook is invalid"))
        };
        let endpoint = &dialer.remote.endpoint;
        let host = endpoint.hosts.first().cloned().ok_or_else(|| invalid("the host"))?;
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(USER_AGENT, HeaderValue::from_static("holdfast"));
        if let Some(authorization) = &dialer.remote.options.authorization {
            let mut value = HeaderValue::from_str(authorization).map_err(|_| invalid("the header"))?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        let target = target.parse::<Uri>().map_err(|_| invalid("the path"))?;
        let client = dialer.http_client(&host)?;
        let server = Server { host, is_secure: endpoint.tls.is_some() };
        Ok(Webhook { client, server, target, headers, timeout: dialer.remote.options.timeout })
    }

    async fn post(&self, body: Vec<u8>) -> Result<()> {
        let mut request = Request::new(Bytes::from(body));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.target.clone();
        *request.headers_mut() = self.headers.clone();
        within(self.timeout, &self.server.host, self.exchange(request)).await
    }

    async fn exchange(&self, request: Request<Bytes>) -> Result<()> {
        let answer = self
            .client
            .send(&self.server, request, None)
            .await
            .map_err(|error| failure(error.to_string()))?;
        let status = answer.head.status;
        if !status.is_success() {
            // The body is not shown, because it may repeat a secret of the request.
            return Err(failure(format!("the webhook at {} has answered {status}", self.server.host)));
        }
        // The status is the acknowledgement. A body that cannot be read only costs the connection.
        drop(answer.read(ANSWER_BYTES_MAX).await);
        Ok(())
    }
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
