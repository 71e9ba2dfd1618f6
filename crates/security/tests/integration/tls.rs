//! Which certificates a node accepts, as its own and from others.
#![allow(clippy::disallowed_methods)] // TLS uses the real clock.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base::env::Net as _;
use base::env::os::Tcp;
use security::hba::Rules;
use security::issue::{self, Authority, Issued, Validity};
use security::net::{Mutual, Port, listener};
use security::{Pem, Pending, Security, files};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const DAY: Duration = Duration::from_secs(86_400);

fn today() -> Validity {
    Validity { now: SystemTime::now().duration_since(UNIX_EPOCH).unwrap(), lifetime: DAY }
}

fn authority() -> Authority {
    let Issued { certificate, key, .. } = issue::authority(today()).unwrap();
    Authority::new(certificate.as_bytes(), key.as_bytes()).unwrap()
}

fn node(authority: &Authority) -> Pem {
    authority.identity(authority.node(&[], today()).unwrap())
}

fn client(authority: &Authority, role: &str) -> Pem {
    authority.identity(authority.client(role, today()).unwrap())
}

/// Whether a client with this identity gets a byte from the rpc port of a node.
async fn is_served(node: &Security, client: &Pem) -> bool {
    let mut port =
        listener(Tcp.listen("127.0.0.1:0").await.unwrap(), Port::Rpc, node.clone(), Pending::default());
    let addr = port.addr().unwrap();
    let serving = async {
        let (mut stream, _) = port.accept().await.unwrap();
        stream.write_all(b"x").await.unwrap();
        stream.flush().await.unwrap();
        std::future::pending().await
    };
    let net = Mutual::of_operator(Arc::new(Tcp), client).unwrap();
    tokio::select! {
        read = async { net.connect(&addr).await?.read_u8().await } => read.is_ok(),
        never = serving => never,
    }
}

#[tokio::test]
async fn the_rpc_port_serves_only_nodes_and_root_of_its_own_authority() {
    let (ours, theirs) = (authority(), authority());
    let security = Security::fixed(node(&ours), Rules::default()).unwrap();
    assert!(is_served(&security, &node(&ours)).await);
    assert!(is_served(&security, &client(&ours, "root")).await);
    assert!(!is_served(&security, &client(&ours, "ann")).await);
    let trusting_us = Pem { authorities: node(&ours).authorities, ..node(&theirs) };
    assert!(!is_served(&security, &trusting_us).await);
    let trusting_them = Pem { authorities: node(&theirs).authorities, ..node(&ours) };
    assert!(!is_served(&security, &trusting_them).await);
    let last_week = Validity { now: today().now - 7 * DAY, lifetime: DAY };
    assert!(!is_served(&security, &ours.identity(ours.node(&[], last_week).unwrap())).await);
}

#[test]
fn a_node_says_what_is_wrong_with_its_own_certificate() {
    let ours = authority();
    let last_week = Validity { now: today().now - 7 * DAY, lifetime: DAY };
    for (pem, expected) in [
        (client(&ours, "ann"), "is not for a node"),
        (ours.identity(ours.node(&[], last_week).unwrap()), "has expired"),
        (Pem { authorities: node(&authority()).authorities, ..node(&ours) }, "is not signed by an authority"),
        (Pem { key: node(&ours).key, ..node(&ours) }, "belongs to another certificate"),
        (Pem { key: Vec::new(), ..node(&ours) }, "is not an unencrypted private key"),
        (Pem { certificate: b"x".to_vec(), ..node(&ours) }, "is not a certificate in PEM format"),
    ] {
        let error = Security::fixed(pem, Rules::default()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn new_files_apply_only_when_they_fit_together() {
    let (dir, old, new) = (tempfile::tempdir().unwrap(), authority(), authority());
    let write = |name: &str, bytes: &[u8]| std::fs::write(dir.path().join(name), bytes).unwrap();
    let (first, second) = (node(&old), node(&new));
    write(files::CA_CERTIFICATE, &first.authorities);
    write("tls.crt", &first.certificate);
    write("tls.key", &first.key);
    let security = Security::load(dir.path(), None).unwrap();
    assert_eq!(security.reload_certificates(), Ok(false));
    write("tls.key", &second.key);
    assert!(security.reload_certificates().is_err());
    assert!(is_served(&security, &first).await);
    write("tls.crt", &second.certificate);
    write(files::CA_CERTIFICATE, &second.authorities);
    assert_eq!(security.reload_certificates(), Ok(true));
    assert!(is_served(&security, &second).await && !is_served(&security, &first).await);
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_a_handshake_is_closed_after_ten_seconds() {
    let security = Security::fixed(node(&authority()), Rules::default()).unwrap();
    for kind in [Port::Rpc, Port::Http] {
        let mut port =
            listener(Tcp.listen("127.0.0.1:0").await.unwrap(), kind, security.clone(), Pending::default());
        let mut silent = Tcp.connect(&port.addr().unwrap()).await.unwrap();
        // Short steps, because paused time jumps to the next timer while the kernel delivers a packet.
        let steps = async {
            for _ in 0..1500 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let begun = tokio::time::Instant::now();
        tokio::select! {
            read = silent.read_u8() => assert!(read.is_err() && begun.elapsed() >= Duration::from_secs(10)),
            _ = port.accept() => panic!("it was accepted"),
            () = steps => panic!("it is still open"),
        }
    }
}
