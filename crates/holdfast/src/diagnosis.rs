//! Finds out why a call to an rpc address has failed, and says what to do.
//!
//! The errors of gRPC and TLS do not tell a wrong port from a missing certificate. But each port of a node gives its own
//! answer to PostgreSQL's request for TLS, which has no effect anywhere:
//!
//! | port | answer |
//! |---|---|
//! | SQL | `S` or `N`; an error inside of TLS |
//! | HTTP | `HTTP/1.1 400` |
//! | rpc | the settings of HTTP/2 |
//! | HTTP or rpc of a secure node, without TLS | an alert of TLS |

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::env::{Env, Net, Stream};
use futures::future::join_all;
use security::Security;
use security::net::Mutual;
use server::membership::admin::{self, AdminError};
use server::membership::join_service::Question;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// The limit for a question, and for a diagnosis.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// A node with a correct `--join` has usually started after this time.
const FIRST_CHECK_AFTER: Duration = Duration::from_secs(1);
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// The flag that has given the address.
#[derive(Clone, Copy)]
pub enum Flag {
    /// Of a node that starts.
    Join,
    /// Of an operator's command.
    RpcAddr,
}

/// Why an address cannot be used.
#[derive(PartialEq, Eq)]
pub enum Cause {
    /// The connection is refused.
    Closed,
    /// There is no connection for another reason, such as an unknown host name.
    Unreachable(String),
    /// It speaks PostgreSQL's protocol.
    SqlPort,
    /// It speaks HTTP/1.
    HttpPort,
    /// It speaks none of the protocols of a node.
    OtherProgram,
    /// The node has certificates, and the caller has none.
    Secure,
    /// The caller has certificates, and the node has none.
    Insecure,
    /// Both have certificates, and TLS fails with this error.
    Certificates(String),
}

/// What an answer begins with.
enum Protocol {
    Sql,
    Http,
    Rpc,
    Tls,
    Other,
}

/// Examines the address of a call that has failed. `secure` is the caller's network with TLS, if it has certificates.
///
/// Returns `None` if the address is silent, or if it is an rpc port that accepts the caller.
pub async fn diagnose(failure: &AdminError, plain: &dyn Net, secure: Option<&dyn Net>) -> Option<Cause> {
    match failure {
        // The caller would only wait for a second time.
        AdminError::Silent(error) if !error.why.starts_with("no answer within") => {
            tokio::time::timeout(ANSWER_WITHIN, examine(&error.addr, plain, secure)).await.ok()?
        }
        _ => None,
    }
}

/// Logs what is wrong with the addresses of `--join`, once for each cause. It runs while a node starts, and never returns.
pub async fn watch_join<T>(env: &Env, security: Option<&Security>, join: &[String]) -> T {
    let secure =
        security.map(|own| Arc::new(Mutual::of_node(env.net().clone(), own.clone())) as Arc<dyn Net>);
    tokio::time::sleep(FIRST_CHECK_AFTER).await;
    join_all(join.iter().map(|addr| watch(env, secure.as_ref(), addr))).await;
    std::future::pending().await
}

impl Cause {
    /// One line with the cause and the remedy.
    pub fn message(&self, addr: &str, flag: Flag) -> String {
        let name = match flag {
            Flag::Join => "--join",
            Flag::RpcAddr => "--rpc-addr",
        };
        let correct = format!("give {name} the rpc address of a node, whose port is 7433 by default");
        match (self, flag) {
            (Cause::Closed, _) => {
                format!(
                    "{addr} does not answer: nothing listens there (connection refused); start the node, or {correct}"
                )
            }
            (Cause::Unreachable(why), _) => {
                format!(
                    "{addr} does not answer: {why}; check the network, and that {name} has the right HOST:PORT"
                )
            }
            (Cause::SqlPort, _) => format!("{addr} is a SQL port, not an rpc port; {correct}"),
            (Cause::HttpPort, _) => format!("{addr} is an HTTP port, not an rpc port; {correct}"),
            (Cause::OtherProgram, _) => format!("{addr} is no port of a Holdfast node; {correct}"),
            (Cause::Secure, Flag::Join) => format!(
                "{addr} requires TLS, but this node runs with --insecure; a secure cluster needs --certs-dir, with a \
                 certificate from its authority"
            ),
            (Cause::Secure, Flag::RpcAddr) => format!(
                "{addr} requires TLS; a secure cluster needs --certs-dir, with ca.crt and the certificate of root"
            ),
            (Cause::Insecure, Flag::Join) => format!(
                "{addr} runs with --insecure and has no TLS, but this node has certificates; start all nodes with \
                 --certs-dir, or all with --insecure"
            ),
            (Cause::Insecure, Flag::RpcAddr) => format!(
                "{addr} runs with --insecure and has no TLS; leave out --certs-dir and HOLDFAST_CERTS_DIR"
            ),
            (Cause::Certificates(why), _) => format!(
                "{addr} and --certs-dir do not accept each other's certificates ({why}); use the ca.crt of that cluster, \
                 and a valid certificate of a node or of root that it has signed"
            ),
        }
    }
}

/// Ends when a node answers.
async fn watch(env: &Env, secure: Option<&Arc<dyn Net>>, addr: &str) {
    let caller = env.clone().with_net(secure.unwrap_or(env.net()).clone());
    let mut logged = None;
    while let Err(failure) = admin::ask(&caller, addr, Question::Meet, ANSWER_WITHIN).await {
        if let Some(cause) = diagnose(&failure, &**env.net(), secure.map(|net| &**net)).await
            && logged.as_ref() != Some(&cause)
        {
            let message = cause.message(addr, Flag::Join);
            match cause {
                // The other node may start later.
                Cause::Closed | Cause::Unreachable(_) => tracing::info!("--join: {message}"),
                _ => tracing::warn!("--join: {message}"),
            }
            logged = Some(cause);
        }
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

async fn examine(addr: &str, plain: &dyn Net, secure: Option<&dyn Net>) -> Option<Cause> {
    // With TLS first, so that a healthy secure node logs no failed handshake.
    let mut tls_error = None;
    if let Some(secure) = secure {
        match async { protocol(secure.connect(addr).await?).await }.await {
            Ok(protocol) => return protocol.wrong_port(),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => tls_error = Some(error.to_string()),
            Err(_) => tls_error = Some("the node has closed the connection".to_owned()),
        }
    }
    let stream = match plain.connect(addr).await {
        Ok(stream) => stream,
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return Some(Cause::Closed),
        Err(error) => return Some(Cause::Unreachable(error.to_string())),
    };
    match (protocol(stream).await.ok()?, tls_error) {
        (Protocol::Tls, Some(why)) => Some(Cause::Certificates(why)),
        (Protocol::Tls, None) => Some(Cause::Secure),
        (Protocol::Rpc, Some(_)) => Some(Cause::Insecure),
        (protocol, _) => protocol.wrong_port(),
    }
}

async fn protocol(mut stream: Stream) -> io::Result<Protocol> {
    stream.write_all(&SSL_REQUEST).await?;
    stream.flush().await?;
    let mut answer = [0; 8];
    let length = stream.read(&mut answer).await?;
    Ok(match &answer[..length] {
        [] => return Err(io::ErrorKind::UnexpectedEof.into()),
        [b'S' | b'N'] | [b'E', 0, 0, ..] => Protocol::Sql,
        [b'H', b'T', b'T', b'P', ..] => Protocol::Http,
        [0, _, _, 4, ..] => Protocol::Rpc,
        [0x15, 3, ..] => Protocol::Tls,
        _ => Protocol::Other,
    })
}

impl Protocol {
    fn wrong_port(self) -> Option<Cause> {
        match self {
            Protocol::Sql => Some(Cause::SqlPort),
            Protocol::Http => Some(Cause::HttpPort),
            Protocol::Rpc => None,
            Protocol::Tls | Protocol::Other => Some(Cause::OtherProgram),
        }
    }
}
