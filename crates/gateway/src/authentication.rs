//! Finds the rule for a client, and checks its password, certificate or token.
//!
//! A client cannot tell an unknown role, a role without a password, an expired password and a wrong password apart: all
//! get the same messages after the same delay.

use std::net::SocketAddr;

use bytes::{Buf as _, Bytes, BytesMut};
use datum::Error;
use datum::error::sqlstate;
use exec::{Credentials, LoginCatalog, Startup};
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::startup::Authentication;
use security::Security;
use security::hba::{Client, ClientCertificate, Method, Rule};
use security::scram::{self, Exchange, Verifier, Violation};
use tokio::io::AsyncReadExt as _;

use crate::Gateway;
use crate::handshake::{Ended, Wire};
use crate::startup::violation;
use crate::token_login::TokenLogin;

/// The longest password or message of SCRAM.
const MESSAGE_BYTES_MAX: usize = 4096;

/// Returns when the client has proved that it is the role that it names. The text is its `SYSTEM_USER`.
pub async fn run(
    gateway: &Gateway,
    security: &Security,
    wire: &mut Wire,
    startup: &Startup,
) -> Result<(LoginCatalog, Option<String>), Ended> {
    let Startup { user, database, peer, .. } = startup;
    let credentials = gateway.node.credentials(user).await?;
    let address = peer.parse::<SocketAddr>().ok().map(|addr| addr.ip());
    let encrypted = wire.encrypted.is_some();
    let client = Client { encrypted, address, database, user, roles: &credentials.roles };
    let rules = security.rules();
    let checked = match rules.find(&client) {
        None => Err(refused_by_rules("no pg_hba.conf entry", &client).into()),
        Some(rule) if rule.method == Method::Reject => {
            Err(refused_by_rules("pg_hba.conf rejects connection", &client).into())
        }
        Some(rule) => check(gateway, wire, startup, rule, &credentials).await,
    };
    if let Err(Ended::Refused(error)) = &checked {
        gateway.node.login_refused(startup, error).await;
    }
    checked.map(|system_user| (credentials.catalog, system_user))
}

impl Gateway {
    /// The verifier of a role's password. A role without one gets a verifier that no password matches.
    pub(crate) fn verifier(&self, user: &str, credentials: &Credentials) -> Verifier {
        let mock = Verifier::mock(&self.config.secret.to_be_bytes(), user);
        credentials.password.clone().unwrap_or(mock)
    }
}

pub fn refused_by_rules(what: &str, client: &Client<'_>) -> Error {
    let Client { user, database, .. } = client;
    let host = client.address.map(|address| address.to_canonical().to_string()).unwrap_or_default();
    let encryption = if client.encrypted { "SSL encryption" } else { "no encryption" };
    let message =
        format!("{what} for host \"{host}\", user \"{user}\", database \"{database}\", {encryption}");
    Error::new(sqlstate::INVALID_AUTHORIZATION, message)
}

async fn check(
    gateway: &Gateway,
    wire: &mut Wire,
    startup: &Startup,
    rule: &Rule,
    credentials: &Credentials,
) -> Result<Option<String>, Ended> {
    let user = &startup.user;
    let verifier = gateway.verifier(user, credentials);
    let certificate = wire.encrypted.as_ref().filter(|tls| tls.client.is_some());
    let is_for_role = certificate.is_some_and(|tls| tls.client_name.as_ref() == Some(user));
    let needed = if rule.method == Method::Cert { ClientCertificate::ForRole } else { rule.certificate };
    let refuse = |message: String| Err(Error::new(sqlstate::INVALID_AUTHORIZATION, message).into());
    if needed != ClientCertificate::Optional && certificate.is_none() {
        return refuse("connection requires a valid client certificate".to_owned());
    }
    if needed == ClientCertificate::ForRole && !is_for_role {
        return refuse(format!("certificate authentication failed for user \"{user}\""));
    }
    // The message that tells the client of its success, if the method has one.
    let (is_right, last) = match &rule.method {
        Method::Trust => return Ok(None),
        Method::Cert => return Ok(Some(format!("cert:CN={user}"))),
        Method::CertPassword if is_for_role => return Ok(Some(format!("cert:CN={user}"))),
        Method::OAuth(options) | Method::Jwt(options) => {
            let login = TokenLogin { gateway, startup, credentials, rule, options };
            return Box::pin(login.run(wire)).await.map(Some);
        }
        Method::Reject => (false, None),
        Method::Password => {
            ask(wire, Authentication::CleartextPassword).await?;
            let password = string(&mut answer(wire, MESSAGE_BYTES_MAX).await?)?;
            (gateway.node.env.run_blocking(move || verifier.matches(&password)).await, None)
        }
        Method::Scram | Method::CertPassword => {
            let last = exchange(wire, verifier).await?;
            (last.is_some(), last)
        }
    };
    let delay = gateway.throttle.note(&startup.peer, user, is_right);
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    if !is_right {
        let message = format!("password authentication failed for user \"{user}\"");
        return Err(Error::new(sqlstate::INVALID_PASSWORD, message).into());
    }
    let Some(last) = last else { return Ok(Some(format!("password:{user}"))) };
    ask(wire, Authentication::SASLFinal(last.into())).await?;
    Ok(Some(format!("scram-sha-256:{user}")))
}

/// SCRAM up to the server's last message; `None` if the password is wrong.
async fn exchange(wire: &mut Wire, verifier: Verifier) -> Result<Option<String>, Ended> {
    let end_point = wire.encrypted.as_ref().and_then(|tls| tls.end_point.clone());
    let mechanisms = end_point.iter().map(|_| scram::PLUS).chain([scram::PLAIN]);
    let offered: Vec<String> = mechanisms.map(str::to_owned).collect();
    let (mechanism, first) = begin_sasl(wire, offered, MESSAGE_BYTES_MAX).await?;
    let begun = Exchange::begin(verifier, &mechanism, end_point.as_deref(), &first);
    let (exchange, challenge) = begun.map_err(broken)?;
    ask(wire, Authentication::SASLContinue(challenge.into())).await?;
    Ok(exchange.finish(&answer(wire, MESSAGE_BYTES_MAX).await?).map_err(broken)?)
}

/// Offers mechanisms of SASL. Returns the one that the client names, and its first message.
pub async fn begin_sasl(
    wire: &mut Wire,
    offered: Vec<String>,
    bytes_max: usize,
) -> Result<(String, BytesMut), Ended> {
    ask(wire, Authentication::SASL(offered)).await?;
    let mut first = answer(wire, bytes_max).await?;
    let mechanism = string(&mut first)?;
    let first = match first.try_get_i32() {
        Ok(length) if usize::try_from(length) == Ok(first.len()) => first,
        // The client waits to be asked.
        Ok(-1) if first.is_empty() => {
            ask(wire, Authentication::SASLContinue(Bytes::new())).await?;
            answer(wire, bytes_max).await?
        }
        _ => return Err(violation("invalid message format").into()),
    };
    Ok((String::from_utf8_lossy(&mechanism).into_owned(), first))
}

fn broken(how: Violation) -> Error {
    let code = match how {
        Violation::Malformed | Violation::Mechanism => sqlstate::PROTOCOL_VIOLATION,
        Violation::Downgrade | Violation::Binding => sqlstate::INVALID_AUTHORIZATION,
        Violation::Entropy => sqlstate::SYSTEM_ERROR,
    };
    Error::new(code, how.to_string())
}

/// Sends an authentication request.
pub async fn ask(wire: &mut Wire, message: Authentication) -> Result<(), Ended> {
    wire.send(PgWireBackendMessage::Authentication(message)).await
}

/// The body of the client's next message, which must be an answer to an authentication request.
pub async fn answer(wire: &mut Wire, bytes_max: usize) -> Result<BytesMut, Ended> {
    loop {
        if let Some([kind, length @ ..]) = wire.buf.first_chunk::<5>() {
            let length = u32::from_be_bytes(*length) as usize;
            match kind {
                b'p' if (4..=bytes_max).contains(&length) => {}
                b'p' => return Err(violation("invalid message length").into()),
                b'X' => return Err(Ended::Quiet),
                _ => {
                    return Err(
                        violation(&format!("expected password response, got message type {kind}")).into()
                    );
                }
            }
            if wire.buf.len() > length {
                return Ok(wire.buf.split_to(length + 1).split_off(5));
            }
        }
        // psql hangs up here to ask its user for the password. That is not a failed login.
        if wire.stream.read_buf(&mut wire.buf).await? == 0 {
            return Err(Ended::Quiet);
        }
    }
}

/// Takes a string that ends with a zero byte.
pub fn string(body: &mut BytesMut) -> Result<BytesMut, Error> {
    let end =
        body.iter().position(|byte| *byte == 0).ok_or_else(|| violation("invalid string in message"))?;
    let text = body.split_to(end);
    body.advance(1);
    Ok(text)
}
