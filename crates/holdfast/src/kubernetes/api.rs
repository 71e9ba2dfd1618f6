//! [`Api`]: reads objects from the API server.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use base::env::Env;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION};
use http::{Request, StatusCode};
use outbound::{Dialer, Host, HttpClient, Server, Tls};
use serde_json::Value;

/// Where Kubernetes mounts the files of the service account.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The timeout of one request.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// The pause after a transient failure. It is what a busy API server asks for with `Retry-After`.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Kubernetes stores no object above 1.5 MiB.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// The API server, as a pod reaches it.
pub struct Api {
    pub(super) env: Env,
    /// Its host and port; `None` outside of a pod.
    pub(super) server: Option<(String, String)>,
    /// The directory with `ca.crt`, `token` and `namespace`. Each request reads them, because the token expires.
    pub(super) account: PathBuf,
}

/// The failures of a request that callers tell apart.
#[derive(Debug)]
pub(super) enum Failure {
    /// The API server is busy, has failed, or cannot be reached.
    Transient(String),
    /// The service account does not exist, or may not read the object.
    Denied(String),
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Failure::Transient(why) | Failure::Denied(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for Failure {}

/// Repeats a request after transient failures, until it has taken `patience`.
pub(super) async fn retrying<T>(patience: Duration, request: impl AsyncFn() -> Result<T>) -> Result<T> {
    let deadline = tokio::time::Instant::now() + patience;
    loop {
        let answer = request().await;
        let failure = answer.as_ref().err().and_then(|error| error.downcast_ref::<Failure>());
        if !matches!(failure, Some(Failure::Transient(_)))
            || tokio::time::Instant::now() + RETRY_AFTER > deadline
        {
            return answer;
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

impl Api {
    /// The API server that Kubernetes names in the variables of each container.
    pub fn of_pod(env: &Env) -> Api {
        let variable = |name| std::env::var(name).ok();
        let server = variable("KUBERNETES_SERVICE_HOST").zip(variable("KUBERNETES_SERVICE_PORT"));
        Api { env: env.clone(), server, account: ACCOUNT.into() }
    }

    /// The namespace of the pod.
    pub(super) fn namespace(&self) -> Result<String> {
        self.read("namespace")
    }

    /// The object at this path; `None` if it does not exist.
    pub(super) async fn get(&self, path: &str) -> Result<Option<Value>> {
        let (host, port) =
            self.server.as_ref().context("this is not a pod: KUBERNETES_SERVICE_HOST is not set")?;
        let port = port.parse::<u16>().context("KUBERNETES_SERVICE_PORT is not a port")?;
        let addr = Host { name: host.clone(), port };
        let (status, body) = tokio::time::timeout(ANSWER_WITHIN, self.request(&addr, path))
            .await
            .unwrap_or_else(|_| Err(anyhow!("no answer within {ANSWER_WITHIN:?}")))
            .map_err(|error| Failure::Transient(format!("API server {addr}: {error:#}")))?;
        let object = serde_json::from_slice::<Value>(&body);
        match status {
            StatusCode::OK => object.map(Some).with_context(|| format!("API server {addr}: not JSON")),
            StatusCode::NOT_FOUND => Ok(None),
            _ => {
                let why = match object.as_ref().ok().and_then(|status| status["message"].as_str()) {
                    Some(message) => format!("API server {addr}: {status}: {message}"),
                    None => format!("API server {addr}: {status}"),
                };
                Err(match status.as_u16() {
                    401 | 403 => Failure::Denied(why).into(),
                    408 | 429 | 500.. => Failure::Transient(why).into(),
                    _ => anyhow!(why),
                })
            }
        }
    }

    async fn request(&self, host: &Host, path: &str) -> Result<(StatusCode, Bytes)> {
        let request = Request::get(path)
            .header(ACCEPT, "application/json")
            .header(AUTHORIZATION, format!("Bearer {}", self.read("token")?))
            .body(Bytes::new())?;
        let tls =
            Tls { authorities: Some(self.read("ca.crt")?.into_bytes()), identity: None, verifies: true };
        let tls = tls.load(&self.env).await?;
        // The API server is in the pod's own network, so no proxy applies.
        let client = HttpClient::new(Dialer::direct(self.env.clone()), Some(tls));
        let server = Server { host: host.clone(), is_secure: true };
        let answer = client.send(&server, request, None).await?;
        let (head, body) = answer.read(ANSWER_BYTES_MAX).await?;
        Ok((head.status, body))
    }

    fn read(&self, file: &str) -> Result<String> {
        let bytes = security::files::read(&self.account.join(file))?;
        Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
    }
}

/// Whether an object can have this name. Such a name needs no escapes in a path.
pub(super) fn is_name(name: &str) -> bool {
    let is_letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    name.starts_with(is_letter) && name.chars().all(|c| is_letter(c) || c == '-' || c == '.')
}

#[cfg(test)]
mod tests {
    use crate::kubernetes::mock::Mock;

    async fn error(mock: &Mock) -> String {
        format!("{:#}", mock.api.get("/object").await.unwrap_err())
    }

    #[tokio::test]
    async fn each_request_has_the_present_token() {
        let mock = Mock::start("/object", 200, r#"{"kind": "Node"}"#).await;
        assert_eq!(mock.api.get("/object").await.unwrap().unwrap()["kind"], "Node");
        assert_eq!(mock.api.get("/other").await.unwrap(), None);
        std::fs::write(mock.api.account.join("token"), "expired").unwrap();
        assert!(error(&mock).await.ends_with("401 Unauthorized"));
    }

    #[tokio::test]
    async fn a_server_of_another_authority_is_refused() {
        let (mock, other) = (Mock::start("/object", 200, "{}").await, Mock::start("/", 200, "{}").await);
        std::fs::copy(other.api.account.join("ca.crt"), mock.api.account.join("ca.crt")).unwrap();
        assert!(error(&mock).await.contains("invalid peer certificate"));
    }

    #[tokio::test]
    async fn only_transient_failures_are_retried() {
        for (status, attempts) in [(429, 2), (503, 2), (403, 1), (400, 1)] {
            let (failing, fine) = (Mock::start("/", status, "").await, Mock::start("/", 200, "{}").await);
            let made = std::cell::Cell::new(0);
            let request = async || {
                made.set(made.get() + 1);
                let mock = if made.get() == 1 { &failing } else { &fine };
                mock.api.get("/").await
            };
            let answer = super::retrying(std::time::Duration::from_secs(60), request).await;
            assert_eq!((made.get(), answer.is_ok()), (attempts, attempts == 2), "{status}");
        }
    }

    #[tokio::test]
    async fn unusable_answers_are_errors() {
        assert!(error(&Mock::start("/object", 200, "<html>").await).await.contains("not JSON"));
        let large = Mock::start("/object", 200, &" ".repeat(5 << 20)).await;
        assert!(error(&large).await.contains("more than 4194304 bytes"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_server_is_given_up() {
        let mut mock = Mock::start("/object", 200, "{}").await;
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        mock.api.server = Some(("127.0.0.1".into(), silent.local_addr().unwrap().port().to_string()));
        assert!(error(&mock).await.ends_with("no answer within 3s"));
    }
}
