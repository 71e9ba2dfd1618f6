//! [`Transport`]: sends the requests of `object_store` with the HTTP client of `outbound`.

use std::sync::Arc;
use std::time::Duration;

use http::{Method, Request, StatusCode, Uri};
use http_body_util::BodyExt as _;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use outbound::{Dialer, Server};

const SILENT_MAX: Duration = Duration::from_secs(12);
/// A SeaweedFS that has just started takes up to 15 s for the first write to a bucket.
const SILENT_WRITE_MAX: Duration = Duration::from_secs(20);
/// Far more than a file of ours has.
const ANSWER_BYTES_MAX: usize = 1 << 30;

/// Cheap to clone; all clones share the connections.
#[derive(Clone)]
pub(crate) struct Transport(Arc<outbound::HttpClient>);

impl Transport {
    pub fn new(dialer: Dialer) -> Transport {
        Transport(Arc::new(outbound::HttpClient::new(dialer, None)))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let server = Server::of(request.uri()).ok_or_else(|| invalid("the endpoint is not an HTTP URL"))?;
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let target = format!("/{}", target.strip_prefix('/').unwrap_or(target));
        *request.uri_mut() = target.parse::<Uri>().map_err(|_| invalid("the path is invalid"))?;

        let silent_max = if request.method() == Method::PUT { SILENT_WRITE_MAX } else { SILENT_MAX };
        let (head, body) = request.into_parts();
        // A file is one piece in memory, so this does not copy it.
        let body = body.collect().await?.to_bytes();
        let answer =
            self.0.send(&server, Request::from_parts(head, body), Some(silent_max)).await.map_err(failed)?;
        let (mut head, body) = answer.read(ANSWER_BYTES_MAX).await.map_err(failed)?;
        if head.status.is_redirection() {
            // Requests go only where the URL says. `object_store` would drop the body, which names the cause.
            head.status = StatusCode::MISDIRECTED_REQUEST;
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Transport")
    }
}

fn failed(error: outbound::Error) -> HttpError {
    let kind = match &error {
        outbound::Error::Tls(..) => {
            return invalid(&format!(
                "{error} (SSL_CERT_FILE names further authorities; http:// uses no TLS)"
            ));
        }
        outbound::Error::NotAllowed(_) => HttpErrorKind::InvalidRequest,
        outbound::Error::Connect(..) => HttpErrorKind::Connect,
        outbound::Error::Broken(..) | outbound::Error::TooLarge(_) => HttpErrorKind::Interrupted,
        outbound::Error::Silent(..) => HttpErrorKind::Timeout,
    };
    HttpError::new_boxed(kind, error.to_string().into())
}

fn invalid(why: &str) -> HttpError {
    HttpError::new_boxed(HttpErrorKind::InvalidRequest, why.into())
}
