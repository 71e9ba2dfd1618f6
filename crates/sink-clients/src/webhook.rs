//! [`Webhook`]: one POST for each batch, on one connection. Only a status of 2xx acknowledges it. Redirects are errors.
//!
//! A batch that the server refuses is sent in halves, in order, down to the message that is at fault.

use std::time::Duration;

use base::Timestamp;
use bytes::Bytes;
use changefeeds::{Batch, Message, Refusal, Sink};
use datum::error::sqlstate;
use datum::{Error, Result};
use futures::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use outbound::{HttpClient, Server};

use crate::batch_limit::BatchLimit;
use crate::dialer::{Dialer, failure};

/// The body of an answer is read only so that the connection can be used again.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// A request that gets no answer is divided down to this size. Some servers close the connection instead of answering
/// 413, and others are too slow for a whole batch.
const UNANSWERED_BYTES_MIN: usize = 32 << 10;

/// The sink of `webhook-https://` and `webhook-http://`.
pub(crate) struct Webhook {
    client: HttpClient,
    server: Server,
    target: Uri,
    headers: HeaderMap,
    timeout: Duration,
    limit: BatchLimit,
    /// How many messages of the current call the server has.
    acknowledged: usize,
}

/// Why a request was not acknowledged.
enum Failure {
    /// There was no connection.
    Unsent(String),
    /// The connection broke, or the time ran out.
    Unanswered(String),
    Status(StatusCode),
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
        Ok(Webhook {
            client,
            server,
            target,
            headers,
            timeout: dialer.remote.options.timeout,
            limit: BatchLimit::default(),
            acknowledged: 0,
        })
    }

    async fn send_in_parts(&mut self, messages: &[Message]) -> Result<()> {
        while let Some(rest) = messages.get(self.acknowledged..).filter(|rest| !rest.is_empty()) {
            let part = &rest[..self.limit.count(rest.iter().map(value_bytes))];
            let Err(why) = self.post(payload(part)).await else {
                self.acknowledged += part.len();
                continue;
            };
            let bytes: usize = part.iter().map(value_bytes).sum();
            if matches!(why, Failure::Unanswered(_)) && bytes > UNANSWERED_BYTES_MIN {
                self.limit.halve(bytes);
            }
            let error = self.error(why);
            match (Refusal::of(&error), part) {
                (None | Some(Refusal::Access), _) => return Err(error),
                (Some(refusal), [message]) => {
                    // The size of the batch was not the cause.
                    self.limit = BatchLimit::default();
                    return Err(refusal.error(format!(
                        "{} to {}",
                        error.fields().message,
                        message.describe()
                    )));
                }
                (Some(_), _) => self.limit.halve(bytes),
            }
        }
        self.acknowledged = 0;
        Ok(())
    }

    async fn post(&self, body: Vec<u8>) -> std::result::Result<(), Failure> {
        let mut request = Request::new(Bytes::from(body));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.target.clone();
        *request.headers_mut() = self.headers.clone();
        tokio::time::timeout(self.timeout, self.exchange(request)).await.unwrap_or_else(|_| {
            Err(Failure::Unanswered(format!(
                "{} has not answered within {:?}",
                self.server.host, self.timeout
            )))
        })
    }

    async fn exchange(&self, request: Request<Bytes>) -> std::result::Result<(), Failure> {
        let answer = self.client.send(&self.server, request, None).await.map_err(|error| match error {
            outbound::Error::Broken(..) => Failure::Unanswered(error.to_string()),
            _ => Failure::Unsent(error.to_string()),
        })?;
        if !answer.head.status.is_success() {
            // The body is not shown, because it may repeat a secret of the request.
            return Err(Failure::Status(answer.head.status));
        }
        // The status is the acknowledgement. A body that cannot be read only costs the connection.
        drop(answer.read(ANSWER_BYTES_MAX).await);
        Ok(())
    }

    fn error(&self, why: Failure) -> Error {
        let status = match why {
            Failure::Unsent(message) | Failure::Unanswered(message) => return failure(message),
            Failure::Status(status) => status,
        };
        let message = format!("the webhook at {} has answered {status}", self.server.host);
        match status.as_u16() {
            413 => Refusal::TooLarge.error(message),
            400 | 415 | 422 => Refusal::Content.error(message),
            401 | 403 | 405 | 410 | 414 | 431 => Refusal::Access.error(message),
            // Also 404, which gateways answer while the receiver is being deployed.
            _ => failure(message),
        }
    }
}

fn value(message: &Message) -> &[u8] {
    message.value.as_deref().unwrap_or(b"null".as_slice())
}

fn value_bytes(message: &Message) -> usize {
    value(message).len()
}

fn payload(messages: &[Message]) -> Vec<u8> {
    let mut body = b"{\"payload\":[".to_vec();
    for (at, message) in messages.iter().enumerate() {
        if at > 0 {
            body.push(b',');
        }
        body.extend_from_slice(value(message));
    }
    body.extend_from_slice(format!("],\"length\":{}}}", messages.len()).as_bytes());
    body
}

impl Sink for Webhook {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.send_in_parts(batch.messages))
    }

    fn resolve<'a>(&'a mut self, _: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.post(value.to_vec()).await.map_err(|why| self.error(why)) })
    }

    fn can_resume(&self) -> bool {
        self.acknowledged > 0 || self.limit.bytes_max().is_some()
    }
}
