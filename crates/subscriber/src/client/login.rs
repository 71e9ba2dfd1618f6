//! Opens a connection: the choice of the server, TLS, and authentication.

use std::time::Duration;

use base::env::Stream;
use bytes::BytesMut;
use datum::{Error, Result};
use exec::Node;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{
    ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256,
};
use postgres_protocol::message::frontend;
use security::client::{self as tls, Verify};
use security::libpq;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::connection::{Connection, SILENCE_MAX, failure};
use super::connection_string::{ConnectionString, Endpoint};
use super::reader::{Reader, violation};

/// The default of `connect_timeout`.
const CONNECT_MAX: Duration = Duration::from_secs(20);
/// Logical replication began with it.
const VERSION_MIN: u32 = 10;

// The kinds of authentication messages.
const ACCEPTED: u32 = 0;
const CLEAR_TEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;
const SASL_CONTINUE: u32 = 11;
const SASL_FINAL: u32 = 12;

/// Connects to the first server of the string that the operator allows and that accepts the login. `user` and
/// `application` are the defaults of their options.
pub(crate) async fn connect(node: &Node, text: &str, user: &str, application: &str) -> Result<Connection> {
    let mut string = ConnectionString::parse(text)?;
    if let Some(name) = string.password_secret() {
        // Each connection asks anew, so the first one after a rotation has the new password.
        let password = node.secret(name, Duration::ZERO).await?;
        string.set_password(password);
    }
    let login = Login::new(node, &string, user, application)?;
    let (mut refusal, mut failures): (Option<Error>, Vec<String>) = (None, Vec::new());
    for endpoint in string.endpoints()? {
        if let Err(error) = node.check_destination(&endpoint.address, endpoint.port) {
            refusal.get_or_insert(error);
            continue;
        }
        let why = match tokio::time::timeout(login.timeout, login.at(&endpoint)).await {
            Ok(Ok(connection)) => return Ok(connection),
            Ok(Err(error)) => error.fields().message.clone(),
            Err(_) => "timeout expired".to_owned(),
        };
        let Endpoint { address, port, .. } = endpoint;
        failures.push(format!("connection to server at \"{address}\", port {port} failed: {why}"));
    }
    match refusal {
        Some(refusal) if failures.is_empty() => Err(refusal),
        Some(refusal) => Err(failure(failures.join("; ")).detail(refusal.fields().message.clone())),
        None => Err(failure(failures.join("; "))),
    }
}

/// Why an attempt to log in, with or without TLS, has failed.
struct Failure {
    error: Error,
    /// libpq would fail too, and would try the other way under `allow` and `prefer`. What fails only here, such as a
    /// cipher that rustls lacks, must never lead to clear text.
    may_try_other_way: bool,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure { error, may_try_other_way: false }
    }
}

type Attempt<T> = std::result::Result<T, Failure>;

struct Login<'a> {
    node: &'a Node,
    string: &'a ConnectionString,
    user: &'a str,
    application: &'a str,
    timeout: Duration,
    sslmode: &'static str,
    channel_binding: &'static str,
    target: &'static str,
}

impl<'a> Login<'a> {
    fn new(
        node: &'a Node,
        string: &'a ConnectionString,
        user: &'a str,
        application: &'a str,
    ) -> Result<Login<'a>> {
        let seconds = string.get("connect_timeout").map_or(Ok(0), str::parse::<i32>);
        let seconds = seconds.map_err(|_| failure("connect_timeout must be an integer"))?;
        let sslmode = match string.get("sslrootcert") {
            // Anybody can get a certificate from these authorities, so its name must be checked.
            Some("system") => string.choice("sslmode", &["verify-full"])?,
            _ => string
                .choice("sslmode", &["prefer", "disable", "allow", "require", "verify-ca", "verify-full"])?,
        };
        Ok(Login {
            node,
            string,
            user: string.get("user").unwrap_or(user),
            application: string.get("application_name").unwrap_or(application),
            timeout: if seconds > 0 { Duration::from_secs(seconds.max(2) as u64) } else { CONNECT_MAX },
            sslmode,
            channel_binding: string.choice("channel_binding", &["prefer", "disable", "require"])?,
            target: string.choice("target_session_attrs", &["any", "read-write", "primary"])?,
        })
    }

    /// As libpq, `allow` and `prefer` try the other way if the first one is refused.
    async fn at(&self, endpoint: &Endpoint) -> Result<Connection> {
        let mut wants_tls = !matches!(self.sslmode, "disable" | "allow");
        let mut stream = self.dial(endpoint).await?;
        if wants_tls && !offers_tls(&mut stream).await? {
            if self.sslmode != "prefer" {
                return Err(failure("server does not support SSL, but SSL was required"));
            }
            wants_tls = false;
        }
        let has_other_way = matches!((self.sslmode, wants_tls), ("allow", false) | ("prefer", true));
        let first = match self.log_in(stream, endpoint, wants_tls).await {
            Err(Failure { error, may_try_other_way: true }) if has_other_way => error,
            done => return done.map_err(|failed| failed.error),
        };
        let mut stream = self.dial(endpoint).await?;
        if !wants_tls && !offers_tls(&mut stream).await? {
            return Err(first);
        }
        let Ok(connection) = self.log_in(stream, endpoint, !wants_tls).await else { return Err(first) };
        if wants_tls {
            tracing::warn!(host = %endpoint.host, reason = %first, "a subscription with sslmode=prefer has fallen back to clear text");
        }
        Ok(connection)
    }

    async fn dial(&self, Endpoint { address, port, .. }: &Endpoint) -> Result<Stream> {
        let host = outbound::Host { name: address.to_string(), port: *port };
        // PostgreSQL's protocol negotiates TLS by itself, and the caller's message already names the server.
        self.node.dialer().connect(&host, None).await.map_err(|error| match error {
            outbound::Error::Connect(_, cause) => failure(cause),
            other => failure(other),
        })
    }

    async fn log_in(&self, stream: Stream, endpoint: &Endpoint, has_tls: bool) -> Attempt<Connection> {
        let (stream, end_point) =
            if has_tls { self.encrypt(stream, endpoint).await? } else { (stream, None) };
        let mut connection = Connection::new(stream, &self.node.memory);
        let mut parameters = vec![
            ("user", self.user),
            ("database", self.string.get("dbname").unwrap_or(self.user)),
            ("replication", "database"),
            ("application_name", self.application),
            ("client_encoding", "UTF8"),
        ];
        parameters.extend(self.string.get("options").map(|options| ("options", options)));
        connection.send(|out| frontend::startup_message(parameters, out)).await?;
        if let Err(error) = self.authenticate(&mut connection, end_point).await {
            return Err(Failure { error, may_try_other_way: connection.is_login_refused });
        }
        Ok(self.check_server(connection).await?)
    }

    /// Waits for the end of the startup, and checks the version and `target_session_attrs`.
    async fn check_server(&self, mut connection: Connection) -> Result<Connection> {
        while connection.receive().await?.tag != b'Z' {}
        if connection.version < VERSION_MIN {
            return Err(failure(format!("the server is older than PostgreSQL {VERSION_MIN}")));
        }
        let (question, why) = match self.target {
            "read-write" => {
                ("SELECT pg_catalog.current_setting('transaction_read_only') = 'on'", "session is read-only")
            }
            "primary" => ("SELECT pg_catalog.pg_is_in_recovery()", "server is in hot standby mode"),
            _ => return Ok(connection),
        };
        let answer = connection.query(question, 1, SILENCE_MAX).await?;
        if answer.iter().any(|row| row[0].as_deref() == Some("t")) {
            Err(failure(why))
        } else {
            Ok(connection)
        }
    }

    async fn encrypt(&self, stream: Stream, endpoint: &Endpoint) -> Attempt<(Stream, Option<Vec<u8>>)> {
        let pem = |key: &str| self.string.get(key).filter(|pem| *pem != "system").map(str::to_owned);
        let (authorities, certificate, key) = (pem("sslrootcert"), pem("sslcert"), pem("sslkey"));
        let verify = match self.sslmode {
            "verify-full" => Verify::Host,
            "verify-ca" if authorities.is_none() => {
                return Err(failure("sslmode=verify-ca needs sslrootcert").into());
            }
            _ if authorities.is_some() => Verify::Authority,
            _ => Verify::Nothing,
        };
        let requires_binding = self.channel_binding == "require";
        let configure = move || {
            let identity =
                certificate.as_ref().map(|it| (it.as_bytes(), key.as_deref().unwrap_or("").as_bytes()));
            let authorities = authorities.as_deref().map(str::as_bytes);
            libpq::config(&libpq::Options { verify, authorities, identity, requires_binding })
        };
        let config = self.node.env.run_blocking(configure).await.map_err(failure)?;
        tls::connect(stream, &endpoint.host, config).await.map_err(|error| Failure {
            may_try_other_way: libpq::fails_in_libpq_too(&error),
            error: failure(format!("SSL error: {error}")),
        })
    }

    async fn authenticate(&self, connection: &mut Connection, end_point: Option<Vec<u8>>) -> Result<()> {
        let (kind, mut fields) = request(connection).await?;
        if self.channel_binding == "require" && kind != SASL {
            return Err(no_binding());
        }
        if kind == ACCEPTED {
            return Ok(());
        }
        let password = self.string.get("password").ok_or_else(|| failure("no password supplied"))?.as_bytes();
        match kind {
            CLEAR_TEXT => connection.send(|out| frontend::password_message(password, out)).await?,
            MD5 => {
                let hash = md5_hash(self.user.as_bytes(), password, fields.array()?);
                connection.send(|out| frontend::password_message(hash.as_bytes(), out)).await?;
            }
            SASL => self.scram(connection, password, fields, end_point).await?,
            _ => return Err(failure(format!("authentication method {kind} is not supported"))),
        }
        expect(connection, ACCEPTED).await.map(drop)
    }

    async fn scram(
        &self,
        connection: &mut Connection,
        password: &[u8],
        offered: Reader,
        end_point: Option<Vec<u8>>,
    ) -> Result<()> {
        let can_bind = offered.0.split(|byte| *byte == 0).any(|name| name == SCRAM_SHA_256_PLUS.as_bytes());
        let (mechanism, binding) = match end_point.filter(|_| self.channel_binding != "disable") {
            Some(hash) if can_bind => (SCRAM_SHA_256_PLUS, ChannelBinding::tls_server_end_point(hash)),
            _ if self.channel_binding == "require" => return Err(no_binding()),
            Some(_) => (SCRAM_SHA_256, ChannelBinding::unrequested()),
            None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
        };
        let mut scram = ScramSha256::new(password, binding);
        connection.send(|out| frontend::sasl_initial_response(mechanism, scram.message(), out)).await?;
        let challenge = expect(connection, SASL_CONTINUE).await?;
        // The server says how often the password is hashed.
        let hashing = self.node.env.run_blocking(move || scram.update(&challenge.0).map(|()| scram));
        let mut scram = hashing.await.map_err(failure)?;
        connection.send(|out| frontend::sasl_response(scram.message(), out)).await?;
        let proof = expect(connection, SASL_FINAL).await?;
        scram.finish(&proof.0).map_err(failure)
    }
}

/// Asks for TLS. It reads one byte only, so that no clear text can pass for a part of the encrypted connection.
async fn offers_tls(stream: &mut Stream) -> Result<bool> {
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    stream.write_all(&request).await.map_err(failure)?;
    stream.flush().await.map_err(failure)?;
    match stream.read_u8().await.map_err(failure)? {
        b'S' => Ok(true),
        b'N' => Ok(false),
        _ => Err(failure("received invalid response to SSL negotiation")),
    }
}

/// The kind and the rest of the next authentication message.
async fn request(connection: &mut Connection) -> Result<(u32, Reader)> {
    let message = connection.receive().await?;
    if message.tag != b'R' {
        return Err(violation("no request for authentication"));
    }
    let mut fields = Reader(message.body);
    Ok((fields.u32()?, fields))
}

async fn expect(connection: &mut Connection, wanted: u32) -> Result<Reader> {
    let (kind, fields) = request(connection).await?;
    if kind == wanted { Ok(fields) } else { Err(violation("an unexpected request for authentication")) }
}

fn no_binding() -> Error {
    failure("channel binding is required, but the server does not offer it")
}
