//! Where the shell connects to, and the login.

use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use futures::StreamExt as _;
use tokio::task::JoinHandle;
use tokio_postgres::config::Host;
use tokio_postgres::{AsyncMessage, Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::input::Line;
use super::{INTERRUPTED, SqlOptions, output, terminal};
use crate::options::WrongOption;

const LOCAL_NODE: &str = "127.0.0.1:5433";
/// Unless the URL has `connect_timeout`. A node that starts has opened its port, but does not answer yet.
const LOGIN_WITHIN: Duration = Duration::from_secs(30);

/// A connection after the login.
pub struct Connection {
    /// Sends statements.
    pub client: Client,
    /// For requests to cancel, which use a connection of their own.
    pub tls: MakeRustlsConnect,
    /// The name of the database.
    pub database: String,
    /// Prints notices. Ends with the connection, and returns the reason.
    pub driver: JoinHandle<Option<tokio_postgres::Error>>,
}

/// Connects, and asks for a password if the server wants one.
pub async fn connect(options: &SqlOptions) -> Result<Connection> {
    let (mut config, tls) = settings(options)?;
    let (user, place) = (config.get_user().unwrap_or_default().to_owned(), place(&config));
    let limit = config.get_connect_timeout().copied().unwrap_or(LOGIN_WITHIN);
    let (client, mut connection) = loop {
        let error = match tokio::time::timeout(limit, config.connect(tls.clone())).await {
            Ok(Ok(connected)) => break connected,
            Ok(Err(error)) => error,
            Err(_) => bail!("cannot connect to {place}: no answer within {} s", limit.as_secs()),
        };
        let why = match error.as_db_error() {
            Some(refusal) => format!("{} (SQLSTATE {})", refusal.message(), refusal.code().code()),
            None => format!("{:#}", anyhow!(error)),
        };
        // The driver has no other way to tell this error from others.
        if config.get_password().is_some() || !why.ends_with("password missing") {
            bail!("cannot connect to {place}: {}", output::printable(&why));
        }
        match terminal::password(&format!("Password for {user}: ")) {
            Some(Line::Text(password)) => config.password(password),
            Some(Line::Interrupted) => std::process::exit(INTERRUPTED.into()),
            Some(Line::End) | None => {
                bail!(
                    "{place} wants a password for {user}: set PGPASSWORD, or give --certs-dir a directory with client.{user}.crt"
                )
            }
        };
    };
    let driver = tokio::spawn(async move {
        let mut messages = futures::stream::poll_fn(|context| connection.poll_message(context));
        loop {
            match messages.next().await? {
                Ok(AsyncMessage::Notice(notice)) => output::report(None, &notice),
                Ok(AsyncMessage::Notification(note)) => {
                    output::complain(&format!("NOTIFY {}: {}", note.channel(), note.payload()));
                }
                Ok(_) => {}
                Err(error) => return Some(error),
            }
        }
    });
    Ok(Connection { client, tls, database: config.get_dbname().unwrap_or_default().to_owned(), driver })
}

/// Flags override the URL, and defaults complete it.
fn settings(options: &SqlOptions) -> Result<(Config, MakeRustlsConnect)> {
    let url = import::Url::parse(options.url.as_deref().unwrap_or_default());
    let mut url = url.map_err(|error| WrongOption(format!("{error:#}")))?;
    let config = &mut url.config;
    if config.get_hosts().is_empty() && config.get_hostaddrs().is_empty() {
        let addr = std::env::var("HOLDFAST_SQL_ADDR").unwrap_or_else(|_| LOCAL_NODE.to_owned());
        let wrong = || WrongOption(format!("HOLDFAST_SQL_ADDR: `{addr}` is not HOST:PORT"));
        let (host, port) = reachable(&addr).ok_or_else(wrong)?;
        config.host(host);
        if config.get_ports().is_empty() {
            config.port(port);
        }
    }
    let user = options.user.as_deref().or(config.get_user()).unwrap_or("root").to_owned();
    let database = options.database.as_deref().or(config.get_dbname()).unwrap_or("holdfast").to_owned();
    let application = config.get_application_name().unwrap_or("holdfast sql").to_owned();
    config.user(user).dbname(database).application_name(application);
    if let Some(dir) = &options.certs_dir {
        url.use_certs_dir(dir);
    }
    url.finish()
}

/// The host and the port at which this machine reaches a node that listens at `addr`.
fn reachable(addr: &str) -> Option<(&str, u16)> {
    let (host, port) = addr.rsplit_once(':')?;
    let host = match host.trim_start_matches('[').trim_end_matches(']') {
        "0.0.0.0" => "127.0.0.1",
        "::" => "::1",
        "" => return None,
        host => host,
    };
    Some((host, port.parse().ok()?))
}

/// The servers, for messages. The URL is not shown, because it may have a password.
fn place(config: &Config) -> String {
    let mut hosts: Vec<String> = config.get_hostaddrs().iter().map(ToString::to_string).collect();
    if hosts.is_empty() {
        hosts.extend(config.get_hosts().iter().map(|host| match host {
            Host::Tcp(name) => name.clone(),
            Host::Unix(path) => path.display().to_string(),
        }));
    }
    let port = |at: usize| config.get_ports().get(at).or(config.get_ports().first()).copied().unwrap_or(5432);
    hosts.iter().enumerate().map(|(at, host)| format!("{host}:{}", port(at))).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::reachable;

    #[test]
    fn a_node_that_listens_everywhere_is_reached_by_loopback() {
        assert_eq!(reachable("0.0.0.0:1"), Some(("127.0.0.1", 1)));
        assert_eq!(reachable("[::]:1"), Some(("::1", 1)));
        assert_eq!(reachable("db:1"), Some(("db", 1)));
        assert_eq!(["db", ":1", "db:x"].map(reachable), [None; 3]);
    }
}
