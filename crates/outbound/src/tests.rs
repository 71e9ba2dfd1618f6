//! Tests on a network in memory. They open no socket.

use std::sync::Arc;

use base::env::{Listener, Net, NoNet, Stream};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

const PROXY: &str = "http://ann:p%40ss@proxy.test:3128";

/// The addresses that were dialled and the requests that arrived, in order.
type Events = Arc<Mutex<Vec<String>>>;

/// Every address leads to a server that gives the same answer to each request.
struct MockNet {
    answer: String,
    events: Events,
}

impl Net for MockNet {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        NoNet.listen(at)
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        self.events.lock().push(to.to_owned());
        let (client, server) = tokio::io::duplex(1 << 20);
        let mut server: Stream = Box::new(server);
        let answer = self.answer.clone();
        let events = self.events.clone();
        tokio::spawn(async move {
            while let Ok(head) = proxy::read_head(&mut server).await {
                events.lock().push(head);
                server.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        Box::pin(async move { Ok(Box::new(client) as Stream) })
    }
}

fn list(entry: &str) -> Destinations {
    Destinations::parse(&[entry.to_owned()]).unwrap()
}

fn host(name: &str) -> Host {
    Host { name: name.to_owned(), port: 80 }
}

/// A dialer that uses [`PROXY`] for all hosts but `direct.test`.
fn mock(allowed: &str, answer: &str) -> (Dialer, Events) {
    let events = Events::default();
    let net = MockNet { answer: answer.to_owned(), events: events.clone() };
    let env = base::env::os::env().with_net(Arc::new(net));
    (Dialer { env, allowed: Some(list(allowed)), proxy: Proxy::parse(PROXY, list("direct.test")) }, events)
}

#[tokio::test]
async fn a_tunnel_begins_after_the_answer_of_the_proxy() {
    let (dialer, events) = mock("db.test", "HTTP/1.0 200 OK\r\nVia: mock\r\n\r\nx");
    let mut stream = dialer.connect(&host("db.test"), None).await.unwrap();
    assert_eq!(stream.read_u8().await.unwrap(), b'x');
    let request =
        "CONNECT db.test:80 HTTP/1.1\r\nHost: db.test:80\r\nProxy-Authorization: Basic YW5uOnBAc3M=\r\n\r\n";
    assert_eq!(*events.lock(), ["proxy.test:3128", request]);
}

#[tokio::test]
async fn a_proxy_does_not_widen_the_allowed_destinations() {
    for (allowed, name, why) in [
        ("proxy.test", "db.test", "are not allowed"),
        ("db.test", "direct.test", "are not allowed"),
        ("*:80", "db.test other", "host name is invalid"),
        ("*:80", "db.test\r\n", "host name is invalid"),
    ] {
        let (dialer, events) = mock(allowed, "HTTP/1.1 200 OK\r\n\r\n");
        let error = dialer.connect(&host(name), None).await.map(drop).unwrap_err();
        assert!(error.to_string().ends_with(why), "{error}");
        assert!(events.lock().is_empty());
    }
}

#[tokio::test]
async fn a_failure_of_the_proxy_leads_to_no_direct_connection() {
    let endless = "x".repeat(20_000);
    for (answer, why) in [
        ("HTTP/1.1 403 No\r\n\r\n", "the tunnel was refused with 403 Forbidden"),
        ("hello 200\r\n\r\n", "the answer is not HTTP"),
        (endless.as_str(), "the answer is too long"),
    ] {
        let (dialer, events) = mock("*", answer);
        let error = dialer.connect(&host("db.test"), None).await.map(drop).unwrap_err();
        assert_eq!(error.to_string(), format!("cannot connect to db.test:80: proxy proxy.test:3128: {why}"));
        assert_eq!(events.lock().len(), 2, "one connection and one request");
    }
}

#[test]
fn local_and_listed_hosts_bypass_the_proxy() {
    let proxy = Proxy::parse(PROXY, list("*.inner.test")).unwrap();
    for name in
        ["a.inner.test", "LocalHost.", "127.0.0.2", "::1", "::ffff:127.0.0.1", "169.254.1.1", "fe80::1"]
    {
        assert!(!proxy.serves(&host(name)), "{name}");
    }
    for name in ["localhost.test", "192.0.2.1", "2001:db8::1"] {
        assert!(proxy.serves(&host(name)), "{name}");
    }
}

#[test]
fn a_proxy_url_has_a_scheme_and_a_port() {
    assert!(Proxy::parse("http://[::1]:3128/", list("")).is_some());
    for url in
        ["a:1", "https://a:1", "http://a", "http://:1", "http://a:1/b", "http://u@a:1", "http://u:%@a:1"]
    {
        assert!(Proxy::parse(url, list("")).is_none(), "{url}");
    }
}

#[tokio::test]
async fn only_connections_that_stay_usable_are_pooled() {
    for (head, connections) in [
        ("HTTP/1.1 200 OK", 1),
        ("HTTP/1.1 404 Not Found", 1),
        ("HTTP/1.0 200 OK", 3),
        ("HTTP/1.1 200 OK\r\nConnection: close", 3),
        ("HTTP/1.1 307 Moved\r\nLocation: http://other.test/", 3),
    ] {
        let (dialer, events) = mock("*", &format!("{head}\r\nContent-Length: 2\r\n\r\nok"));
        let client = HttpClient::new(dialer, None);
        let server = Server { host: host("direct.test"), is_secure: false };
        for _ in 0..3 {
            let answer = client.send(&server, http::Request::new(Bytes::new()), None).await.unwrap();
            assert_eq!(answer.read(2).await.unwrap().1, "ok");
        }
        let mut dialled = events.lock().clone();
        dialled.retain(|event| event != "GET / HTTP/1.1\r\nhost: direct.test\r\n\r\n");
        assert_eq!(dialled, vec!["direct.test:80"; connections], "{head}");
    }
}
