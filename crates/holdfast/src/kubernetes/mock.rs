//! An API server for tests, with one object.

use std::time::Duration;

use security::issue::{self, Authority, Validity};
use security::net::Port;
use security::{Pending, Security, files};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::task::JoinHandle;

use super::Api;

pub struct Mock {
    /// A client of this server, in the namespace `shop`.
    pub api: Api,
    server: JoinHandle<()>,
    _account: tempfile::TempDir,
}

impl Mock {
    /// Answers requests for `path` with this status and body.
    pub async fn start(path: &str, status: u16, body: &str) -> Mock {
        let (env, account) = (base::env::os::env(), tempfile::tempdir().unwrap());
        let now = Duration::from_nanos(env.clock().wall());
        let validity = || Validity { now, lifetime: Duration::from_secs(3600) };
        let ca = issue::authority(validity()).unwrap();
        let authority = Authority::new(ca.certificate.as_bytes(), ca.key.as_bytes()).unwrap();
        let own = authority.node(&["127.0.0.1".to_owned()], validity()).unwrap();
        let (certificate, key) = files::pair(account.path(), "node");
        files::write_pair((&certificate, &key), (&own.certificate, &own.key)).unwrap();
        for (file, text) in [("ca.crt", &*ca.certificate), ("token", "secret\n"), ("namespace", "shop")] {
            std::fs::write(account.path().join(file), text).unwrap();
        }

        let plain = env.net().listen("127.0.0.1:0").await.unwrap();
        let security = Security::load(account.path(), None).unwrap();
        let mut listener = security::net::listener(plain, Port::Http, security, Pending::default());
        let addr = listener.addr().unwrap();
        let (wanted, body) = (format!("GET {path} HTTP/1.1\r\n"), body.to_owned());
        let server = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut stream, mut head) = (BufReader::new(stream), String::new());
                while stream.read_line(&mut head).await.is_ok_and(|bytes| bytes > 2) {}
                let (status, body) = match head.starts_with(&wanted) {
                    _ if !head.contains("authorization: Bearer secret\r\n") => (401, ""),
                    true => (status, &*body),
                    false => (404, ""),
                };
                let answer = format!("HTTP/1.1 {status} \r\ncontent-length: {}\r\n\r\n{body}", body.len());
                // The client may have given up.
                drop(stream.write_all(answer.as_bytes()).await);
                drop(stream.shutdown().await);
            }
        });
        let at = addr.split_once(':').map(|(host, port)| (host.to_owned(), port.to_owned()));
        Mock { api: Api { env, server: at, account: account.path().to_owned() }, server, _account: account }
    }
}

impl Drop for Mock {
    fn drop(&mut self) {
        self.server.abort();
    }
}
