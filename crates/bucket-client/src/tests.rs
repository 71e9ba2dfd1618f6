//! Against a mock of S3 in this process. tests/backup has the tests with a real server.

use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::NodeId;
use bytes::Bytes;
use external_storage::{Entry, MemoryStore};
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::*;

const SECRET: &str = "very+secret/key";

#[derive(Default)]
struct Mock {
    files: MemoryStore,
    /// The statuses and codes of the next answers.
    errors: Mutex<VecDeque<(u16, &'static str)>>,
    connections: AtomicUsize,
}

impl Mock {
    /// The mock, and its URL.
    async fn start() -> (Arc<Mock>, String) {
        let (mock, listener) = (Arc::new(Mock::default()), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let (serving, url) = (mock.clone(), url_of(&listener));
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                serving.connections.fetch_add(1, Ordering::Relaxed);
                let mock = serving.clone();
                let service = hyper::service::service_fn(move |request| mock.clone().answer(request));
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new()
                        .serve_connection(TokioIo::new(socket), service),
                );
            }
        });
        (mock, url)
    }

    /// It ignores ranges, and lists one file on each page.
    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> Result<Response<Full<Bytes>>, Infallible> {
        let (head, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let error = |(status, code): (u16, &str)| {
            (status, Bytes::from(format!("<Error><Code>{code}</Code><Message>no {SECRET}</Message></Error>")))
        };
        let planned = self.errors.lock().pop_front();
        let (status, body) = match (planned, head.method, head.uri.path().strip_prefix("/bucket/")) {
            (Some(planned), ..) => error(planned),
            (_, Method::PUT, Some(name)) if head.headers.contains_key("if-none-match") => {
                let exists = self.files.get(name, None).await.is_ok();
                self.files.create(name, body).await.unwrap();
                if exists { error((412, "PreconditionFailed")) } else { (200, Bytes::new()) }
            }
            (_, Method::PUT, Some(name)) => {
                self.files.put(name, body).await.map(|()| (200, Bytes::new())).unwrap()
            }
            (_, Method::DELETE, Some(name)) => {
                self.files.delete(name).await.map(|()| (204, Bytes::new())).unwrap()
            }
            (_, _, Some(name)) => self
                .files
                .get(name, None)
                .await
                .map_or_else(|_| error((404, "NoSuchKey")), |bytes| (200, bytes)),
            (_, _, None) => (200, self.page(&head.uri.query().unwrap().replace("%2F", "/")).await.into()),
        };
        Ok(Response::builder().status(status).header("etag", "\"1\"").body(Full::new(body)).unwrap())
    }

    async fn page(&self, query: &str) -> String {
        let value =
            |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)).unwrap_or_default();
        let (prefix, after) = (value("prefix="), value("continuation-token="));
        let files = self.files.list("").await.unwrap();
        let next = files.iter().find(|file| file.name.starts_with(prefix) && file.name.as_str() > after);
        let contents = next.map(|Entry { name, bytes }| {
            format!(
                "<Contents><Key>{name}</Key><Size>{bytes}</Size><LastModified>2020-01-01T00:00:00Z</LastModified>\
                 </Contents><NextContinuationToken>{name}</NextContinuationToken>"
            )
        });
        format!("<ListBucketResult>{}</ListBucketResult>", contents.unwrap_or_default())
    }
}

fn url_of(listener: &TcpListener) -> String {
    let addr = listener.local_addr().unwrap();
    format!("s3://bucket/top?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY={SECRET}&AWS_ENDPOINT=http://{addr}")
}

fn open(url: &str) -> Arc<dyn Store> {
    BucketStores::new(base::env::os::env(), None, Secrets::default())
        .open(&Location::parse(url, NodeId(1)).unwrap())
        .unwrap()
}

async fn names(store: &dyn Store, folder: &str) -> Vec<String> {
    store.list(folder).await.unwrap().into_iter().map(|entry| entry.name).collect()
}

/// `HOLDFAST_TEST_S3_URL` may name an empty folder of another server, to find out whether it suits.
#[tokio::test]
async fn a_bucket_is_a_store() {
    let (mock, url) = Mock::start().await;
    let store = &*open(&std::env::var("HOLDFAST_TEST_S3_URL").unwrap_or(url));
    assert_eq!(names(store, "").await, [""; 0]);
    let large = Bytes::from_iter((0..20 << 20).map(|at: u32| (at % 251) as u8));
    for (name, content) in
        [("a/b/c", large.clone()), ("a.b", Bytes::new()), ("a0", "old".into()), ("a0", "<a0>".into())]
    {
        store.put(name, content).await.unwrap();
    }
    assert_eq!(names(store, "").await, ["a.b", "a/b/c", "a0"]);
    assert_eq!(store.list("a").await.unwrap(), [Entry { name: "a/b/c".into(), bytes: 20 << 20 }]);
    assert!(store.get("a/b/c", None).await.unwrap() == large);
    let ranges =
        [(None, "<a0>"), (Some(1..3), "a0"), (Some(3..u64::MAX), ">"), (Some(4..9), ""), (Some(1..1), "")];
    for (range, content) in ranges {
        assert_eq!(store.get("a0", range).await.unwrap(), content);
    }
    assert_eq!(store.get("a.b", Some(0..9)).await.unwrap(), "");
    for name in ["a/b/c", "a.b", "a0", "absent"] {
        store.delete(name).await.unwrap();
        assert_eq!(store.get(name, None).await, Err(Error::NotFound(name.into())));
    }
    assert_eq!(names(store, "").await, [""; 0]);
    assert!(mock.connections.load(Ordering::Relaxed) <= 3, "connections are kept");

    // Each refused write ends its connection.
    for (content, succeeds) in [("first", true), ("other", false), ("fir", false), ("first", true)] {
        assert_eq!(store.create("once", content.into()).await, Ok(succeeds), "{content}");
    }
    store.delete("once").await.unwrap();
}

#[tokio::test]
async fn errors_are_told_apart() {
    let (mock, url) = Mock::start().await;
    let store = open(&url);
    for (status, code, expected) in [
        (404, "NoSuchBucket", "Invalid(\"cannot write s3://bucket/top/a: the bucket does not exist"),
        (403, "SignatureDoesNotMatch", "Denied("),
        (400, "ExpiredToken", "Denied("),
        (403, "QuotaExceeded", "Full("),
        (507, "XMinioStorageFull", "Full("),
        (301, "PermanentRedirect", "check AWS_REGION"),
    ] {
        mock.errors.lock().push_back((status, code));
        let error = format!("{:?}", store.put("a", Bytes::new()).await.unwrap_err());
        assert!(error.contains(expected) && !error.contains(SECRET), "{error}");
    }
    mock.errors.lock().extend([(404, "NoSuchBucket"); 3]);
    assert!(matches!(store.get("a", None).await, Err(Error::Invalid(_))));
    assert!(matches!(store.list("").await, Err(Error::Invalid(_))));
    assert!(matches!(store.delete("a").await, Err(Error::Invalid(_))));
}

#[tokio::test]
async fn failures_are_retried_for_some_seconds() {
    let (mock, url) = Mock::start().await;
    let store = open(&url);
    mock.errors.lock().extend([(500, "InternalError"), (503, "SlowDown")]);
    store.put("a", "x".into()).await.unwrap();
    mock.errors.lock().extend([(500, "InternalError"); 100]);
    assert!(matches!(store.get("a", None).await, Err(Error::Failed(why)) if why.contains("InternalError")));
}

/// The status alone made these look permanent, so one of them failed a backup.
#[tokio::test]
async fn a_throttled_request_is_sent_again() {
    let (mock, url) = Mock::start().await;
    let store = open(&url);
    store.put("a", "x".into()).await.unwrap();
    for answer in [
        (400, "Throttling"),
        (400, "ThrottlingException"),
        (403, "RequestThrottled"),
        (400, "TooManyRequestsException"),
        (400, "RequestLimitExceeded"),
        (403, "BandwidthLimitExceeded"),
        (400, "PriorRequestNotComplete"),
        (403, "userRateLimitExceeded"),
        (429, "QuotaExceeded"),
        (400, "Md5Mismatch"),
    ] {
        mock.errors.lock().push_back(answer);
        assert_eq!(store.get("a", None).await, Ok("x".into()), "{answer:?}");
    }
    // After one such answer a write would succeed anyway, as the trial with a checksum.
    mock.errors.lock().extend([(400, "Throttling"); 2]);
    store.put("a", "y".into()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_is_given_up() {
    let (silent, begun) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Instant::now());
    let error = open(&url_of(&silent)).list("").await.unwrap_err();
    assert!(matches!(&error, Error::Failed(why) if why.contains("has been silent")), "{error}");
    assert!(begun.elapsed() < Duration::from_secs(25));
}
