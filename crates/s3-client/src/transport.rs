//! [`Transport`]: sends the requests of `object_store` over HTTP/1.1, and keeps the connections.

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use http::header::{HOST, HeaderValue};
use http::{Method, StatusCode, Uri};
use http_body_util::{BodyExt as _, Limited};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::connection::{Connection, SILENT_MAX, SILENT_WRITE_MAX, Server};

/// Connections without a request, for all servers together. They use the file descriptors that a node keeps for short
/// uses.
const IDLE_MAX: usize = 8;
/// Longer than the usual interval of backups, and shorter than S3 and most firewalls keep a silent connection.
const IDLE_FOR_MAX: Duration = Duration::from_secs(15);
/// Far more than a file of ours has.
const ANSWER_BYTES_MAX: usize = 1 << 30;

/// Cheap to clone; all clones share the connections.
#[derive(Clone)]
pub(crate) struct Transport {
    env: Env,
    idle: Arc<Mutex<Vec<(Server, Instant, Connection)>>>,
}

impl Transport {
    pub fn new(env: Env) -> Transport {
        Transport { env, idle: Arc::default() }
    }

    fn take_idle(&self, server: &Server) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|(_, since, connection)| {
            since.elapsed() < IDLE_FOR_MAX && !connection.sender.is_closed()
        });
        let at = idle.iter().rposition(|(to, _, connection)| to == server && connection.sender.is_ready())?;
        Some(idle.remove(at).2)
    }

    fn keep(&self, server: Server, connection: Connection) {
        let mut idle = self.idle.lock();
        if idle.len() == IDLE_MAX {
            idle.remove(0);
        }
        idle.push((server, Instant::now(), connection));
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let server = Server::of(request.uri()).ok_or_else(|| invalid("the endpoint is not an HTTP URL"))?;
        let host = HeaderValue::from_str(&server.to_string()).map_err(|_| invalid("the host is invalid"))?;
        request.headers_mut().insert(HOST, host);
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        let target = format!("/{}", target.strip_prefix('/').unwrap_or(target));
        *request.uri_mut() = target.parse::<Uri>().map_err(|_| invalid("the path is invalid"))?;

        let silent_max = if request.method() == Method::PUT { SILENT_WRITE_MAX } else { SILENT_MAX };
        let mut connection = match self.take_idle(&server) {
            Some(connection) => connection,
            None => Connection::open(&self.env, &server).await?,
        };
        let broken = |error: &(dyn std::error::Error + 'static)| {
            let cause = std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error);
            let why = format!("the connection to {server} broke: {cause}");
            HttpError::new_boxed(HttpErrorKind::Interrupted, why.into())
        };
        let Connection { sender, progress, .. } = &mut connection;
        let exchange = async {
            sender.ready().await.map_err(|error| broken(&error))?;
            let (head, body) =
                sender.send_request(request).await.map_err(|error| broken(&error))?.into_parts();
            let body =
                Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(|error| broken(&*error))?;
            Ok::<_, HttpError>((head, body.to_bytes()))
        };
        let (mut head, body) = progress.unless_stalled(&server, silent_max, exchange).await?;
        // After an error, a part of the request may still be on its way.
        if head.status.is_success() || head.status == StatusCode::NOT_FOUND {
            self.keep(server, connection);
        }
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

fn invalid(why: &str) -> HttpError {
    HttpError::new_boxed(HttpErrorKind::InvalidRequest, why.into())
}
