//! Gets a key set once, within limits of time and size: from a file, from a URL, or through discovery.

use std::io::{self, Read as _};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::{ACCEPT, USER_AGENT};
use http::{Request, StatusCode, Uri};
use outbound::{Dialer, HttpClient, Server};
use security::hba::{KeySource, discovery_url};
use serde_json::Value;

use crate::key_set::KeySet;

/// The size of a key set, and of a discovery document.
const DOCUMENT_BYTES_MAX: usize = 512 << 10;
/// The time for the discovery and the key set together.
const FETCH_WITHIN: Duration = Duration::from_secs(5);
const FETCH_EVERY: Duration = Duration::from_secs(3600);
/// A file is read as often as the rules.
const READ_EVERY: Duration = Duration::from_secs(2);

/// How a cache gets its keys.
pub(crate) struct Fetcher {
    /// The source, for the log.
    pub name: String,
    /// The pause after a success.
    pub every: Duration,
    /// One attempt. Its error is a line for the operator.
    pub attempt: Box<dyn Fn() -> BoxFuture<'static, Result<KeySet, String>> + Send + Sync>,
}

pub(crate) fn fetcher(dialer: &Dialer, source: &KeySource) -> Fetcher {
    let (name, every) = match source {
        KeySource::Issuer(url) | KeySource::Url(url) => (url.clone(), FETCH_EVERY),
        KeySource::File(path) => (path.display().to_string(), READ_EVERY),
    };
    let dialer = dialer.clone();
    let source = source.clone();
    Fetcher { name, every, attempt: Box::new(move || Box::pin(fetch(dialer.clone(), source.clone()))) }
}

async fn fetch(dialer: Dialer, source: KeySource) -> Result<KeySet, String> {
    let env = dialer.env.clone();
    let client = HttpClient::new(dialer, None);
    let json = match source {
        // A deadline could not end the thread, and the next attempt would take another one.
        KeySource::File(path) => {
            env.run_blocking(move || read(&path)).await.map_err(|error| error.to_string())?
        }
        KeySource::Url(url) => in_time(get(&client, &url)).await?,
        KeySource::Issuer(issuer) => in_time(discover(&client, &issuer)).await?,
    };
    KeySet::parse(&json)
}

async fn in_time(work: impl Future<Output = Result<Bytes, String>>) -> Result<Bytes, String> {
    let late = |_| Err(format!("there was no complete answer within {} s", FETCH_WITHIN.as_secs()));
    tokio::time::timeout(FETCH_WITHIN, work).await.unwrap_or_else(late)
}

/// The key set that the discovery document of an issuer names.
async fn discover(client: &HttpClient, issuer: &str) -> Result<Bytes, String> {
    let json = get(client, &discovery_url(issuer)).await?;
    let document: Value = serde_json::from_slice(&json).unwrap_or_default();
    let url = document["jwks_uri"].as_str().ok_or("the discovery document has no jwks_uri")?;
    if document["issuer"].as_str() != Some(issuer) {
        return Err("the discovery document names another issuer".to_owned());
    }
    get(client, url).await
}

async fn get(client: &HttpClient, url: &str) -> Result<Bytes, String> {
    let uri: Uri = url.parse().map_err(|_| "a URL is not valid")?;
    let server =
        Server::of(&uri).filter(|server| server.is_secure).ok_or("keys are fetched only by HTTPS")?;
    let target = match uri.query() {
        Some(query) => format!("{}?{query}", uri.path()),
        None => uri.path().to_owned(),
    };
    let request = Request::get(target)
        .header(ACCEPT, "application/json, application/jwk-set+json")
        .header(USER_AGENT, "holdfast")
        .body(Bytes::new())
        .map_err(|error| error.to_string())?;
    let answer = client.send(&server, request, None).await.map_err(|error| error.to_string())?;
    if answer.head.status != StatusCode::OK {
        return Err(format!("{uri} has answered {}", answer.head.status));
    }
    let (_, body) = answer.read(DOCUMENT_BYTES_MAX).await.map_err(|error| error.to_string())?;
    Ok(body)
}

fn read(path: &Path) -> io::Result<Bytes> {
    // Opening a pipe would wait for its writer.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut json = Vec::new();
    std::fs::File::open(path)?.take(DOCUMENT_BYTES_MAX as u64 + 1).read_to_end(&mut json)?;
    if json.len() > DOCUMENT_BYTES_MAX {
        return Err(io::Error::other(format!("the file has more than {DOCUMENT_BYTES_MAX} bytes")));
    }
    Ok(json.into())
}
