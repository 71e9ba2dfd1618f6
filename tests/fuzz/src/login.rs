//! The part of `wire` before authentication, at a gateway with certificates.
//!
//! ```text
//!   03  the bytes of a whole connection
//!   04  a startup packet and messages:   parameters   ff fe  type  body    ff fe  type  body …
//!   05  as 03, after a real TLS handshake
//!   06  as 04, after a real TLS handshake
//!   07  as 05, with `sslnegotiation=direct` and a client certificate
//!   08  as 06, with the same
//! ```
//! In 04, 06 and 08 lengths are put right, and `ff fd` stands for the nonce of the server. The role `ann` logs in with
//! SCRAM, and `bob` with a password in clear text. No password fits either. The certificate is valid, but its role `carol`
//! does not exist. `olga` and `jim` need tokens, whose keys are missing.
//! After an input of odd length, the client stays connected.
//!
//! Wrong is also: a client that is let in, and a connection that lasts longer than a login may. Waiting costs
//! no real time (`start_paused`).

use std::cell::RefCell;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use base::env::os::OsClock;
use base::env::{PhysicalClock as _, Rng, Stream};
use gateway::{Config, Gateway};
use security::client::Verify;
use security::hba::Rules;
use security::issue::{self, Authority, Validity};
use security::{Pem, Security};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

use super::wire::{PIPE_BYTES, QUIET, check, pieces};
use super::world::{self, Answers};

const RULES: &str = "host all bob all password
                     hostssl all eve all cert
                     hostssl all carol,dave all cert-password
                     hostssl all fay all scram-sha-256 clientcert=verify-full
                     hostssl all olga all oauth issuer=https://a.invalid audience=db scope=sql keys=/nonexistent
                     hostssl all jim all jwt issuer=a audience=db scope=sql keys=/nonexistent
                     hostnossl sameuser +bob 10.0.0.0/8 reject
                     host all mallory all reject
                     host holdfast,sameuser all 127.0.0.0/8 scram-sha-256";
const VERIFIER: &str = "SCRAM-SHA-256$1:c2FsdA==$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:\
                        AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
const SSL_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";
const AUTHENTICATION_OK: &[u8] = b"R\0\0\0\x08\0\0\0\0";
const LOGIN_MAX: Duration = Duration::from_secs(21);

/// The settings of the node, and the identity of the client.
static SECURITY: LazyLock<(Security, Pem)> = LazyLock::new(|| {
    let now = Duration::from_nanos(OsClock::new().wall());
    let validity = Validity { now, lifetime: Duration::from_secs(24 * 3600) };
    let issued = issue::authority(validity).expect("an authority");
    let authority =
        Authority::new(issued.certificate.as_bytes(), issued.key.as_bytes()).expect("its own key");
    let identity = authority.identity(authority.node(&[], validity).expect("a certificate"));
    let client = authority.identity(authority.client("carol", validity).expect("a certificate"));
    let node = Security::fixed(identity, Rules::parse(RULES).expect("valid rules"));
    (node.expect("valid certificates"), client)
});

/// Runs one input of the modes 3 to 8. Returns what the server has said.
pub fn run(mode: u8, data: &[u8]) -> Vec<u8> {
    let (is_encrypted, is_framed) = (mode >= 5, mode.is_multiple_of(2));
    let said = world::with_node(async |node| {
        let mut session = world::open(&node).await;
        let roles = ["ann", "bob"].map(|role| format!("CREATE ROLE {role} LOGIN PASSWORD '{VERIFIER}';"));
        session.simple(&roles.concat(), &mut Answers).await.expect("root may create roles");
        session.close().await;
        let config = Config { security: Some(SECURITY.0.clone()), ..Config::default() };
        let gateway = Gateway::new(node.clone(), config, Rng::new(3));
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let client = async {
            let stream = if is_encrypted { encrypt(ours, mode >= 7).await } else { Box::new(ours) };
            talk(stream, data, is_framed).await
        };
        let begun = Instant::now();
        let server = async {
            gateway.serve(Box::new(theirs), "127.0.0.1:1".into()).await;
            assert!(begun.elapsed() < LOGIN_MAX, "a stranger has stayed for {:?}", begun.elapsed());
        };
        tokio::join!(server, client).1
    });
    assert!(find(&said, AUTHENTICATION_OK).is_none(), "a client was let in");
    // An input can begin a handshake of its own. Then the server answers with `S` or a record of TLS.
    if is_encrypted || !matches!(said.iter().find(|byte| **byte != b'N'), Some(b'S' | 0x15 | 0x16)) {
        check(&said, true);
    }
    said
}

async fn encrypt(mut stream: DuplexStream, is_direct: bool) -> Stream {
    let identity = is_direct.then(|| (&SECURITY.1.certificate[..], &SECURITY.1.key[..]));
    let mut config = security::client::config(Verify::Nothing, &[], identity).expect("a valid certificate");
    if is_direct {
        config.alpn_protocols = vec![b"postgresql".to_vec()];
    } else {
        stream.write_all(SSL_REQUEST).await.expect("it fits into the pipe");
        assert_eq!(stream.read_u8().await.ok(), Some(b'S'));
    }
    let host = "localhost".try_into().expect("a name");
    Box::new(TlsConnector::from(Arc::new(config)).connect(host, stream).await.expect("a handshake"))
}

async fn talk(stream: Stream, data: &[u8], is_framed: bool) -> Vec<u8> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let said = RefCell::new(Vec::new());
    let write = async {
        let parts = if is_framed { pieces(data) } else { vec![data] };
        for (number, part) in parts.into_iter().enumerate() {
            let bytes = match part.split_first() {
                _ if !is_framed => part.to_vec(),
                _ if number == 0 => framed(&[], &[b"\0\x03\0\0", part, b"\0"].concat()),
                Some((kind, body)) => framed(&[*kind], &with_nonce(body, &said.borrow())),
                None => continue,
            };
            writer.write_all(&bytes).await?;
            writer.flush().await?;
            tokio::time::sleep(QUIET).await;
        }
        if data.len().is_multiple_of(2) { writer.shutdown().await } else { Ok(()) }
    };
    let read = async {
        let mut chunk = [0; PIPE_BYTES];
        while let Ok(n @ 1..) = reader.read(&mut chunk).await {
            said.borrow_mut().extend_from_slice(&chunk[..n]);
        }
    };
    // The server may hang up before everything is written.
    let (_written, ()) = tokio::join!(write, read);
    said.into_inner()
}

fn framed(kind: &[u8], body: &[u8]) -> Vec<u8> {
    [kind, &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

fn with_nonce(body: &[u8], said: &[u8]) -> Vec<u8> {
    let challenge = find(said, b"\x0br=").map(|at| &said[at + 3..]).unwrap_or_default();
    let nonce = challenge.split(|byte| *byte == b',').next().unwrap_or_default();
    match find(body, b"\xff\xfd") {
        Some(at) => [&body[..at], nonce, &body[at + 2..]].concat(),
        None => body.to_vec(),
    }
}

fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}
