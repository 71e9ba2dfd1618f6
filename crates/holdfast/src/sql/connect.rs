//! Where the shell connects to, and the login.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use futures::StreamExt as _;
use tokio::task::JoinHandle;
use tokio_postgres::config::Host;
use tokio_postgres::{AsyncMessage, Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::input::Line;
use super::{SqlOptions, output, terminal};
use crate::options::WrongOption;

const LOCAL_NODE: &str = "127.0.0.1:5433";
/// Unless the URL has `connect_timeout`. A node that starts has opened its port, but does not answer yet.
const LOGIN_WITHIN: Duration = Duration::from_secs(30);

/// What the options and `\c` have chosen. Each part overrides the URL.
#[derive(Clone, Default)]
pub struct Target {
    url: Option<String>,
    certs_dir: Option<PathBuf>,
    user: Option<String>,
    database: Option<String>,
    host: Option<String>,
    port: Option<u16>,
    /// The password that was typed, with its [`login`].
    password: Option<(String, Vec<u8>)>,
    /// The [`login`] of the first connection to the URL. The password in the URL is for no other.
    first_login: Option<String>,
}

/// Ctrl-C at the prompt for a password.
#[derive(Debug, thiserror::Error)]
#[error("interrupted")]
pub struct Interrupted;

/// A connection after the login.
pub struct Connection {
    /// Sends statements.
    pub client: Client,
    /// For requests to cancel, which use a connection of their own.
    pub tls: MakeRustlsConnect,
    /// The name of the database.
    pub database: String,
    /// The database, the role and the server, for people.
    pub place: String,
    /// What it was opened with.
    pub target: Target,
    /// Prints notices. Ends with the connection, and returns the reason.
    pub driver: JoinHandle<Option<tokio_postgres::Error>>,
}

impl Target {
    /// The target of the first connection.
    pub fn of(options: &SqlOptions) -> Target {
        Target {
            url: options.url.clone(),
            certs_dir: options.certs_dir.clone(),
            user: options.user.clone(),
            database: options.database.clone(),
            ..Target::default()
        }
    }

    /// The target of a URL alone.
    pub fn of_url(url: &str) -> Target {
        Target { url: Some(url.to_owned()), ..Target::default() }
    }

    /// The target after `\c` with these arguments. `None` keeps a value.
    pub fn changed(&self, arguments: &[Option<String>]) -> Result<Target> {
        let is_url = |text: &str| {
            text.starts_with("postgres://") || text.starts_with("postgresql://") || text.contains('=')
        };
        let argument = |at: usize| arguments.get(at).cloned().flatten();
        let url = argument(0).filter(|first| is_url(first));
        if arguments.len() > if url.is_some() { 1 } else { 4 } {
            bail!(r"\c takes a URL, or a database, a role, a host and a port");
        }
        if let Some(text) = &url {
            // The default would be another server than the present one.
            let config = import::Url::parse(text)?.config;
            if config.get_hosts().is_empty() && config.get_hostaddrs().is_empty() {
                bail!(r"a URL after \c needs a host; \c DATABASE keeps the server");
            }
            return Ok(Target { url, certs_dir: self.certs_dir.clone(), ..Target::default() });
        }
        let port = argument(3).map(|port| port.parse::<u16>().map_err(|_| anyhow!("`{port}` is not a port")));
        let old = self.clone();
        Ok(Target {
            database: argument(0).or(old.database),
            user: argument(1).or(old.user),
            host: argument(2).or(old.host),
            port: port.transpose()?.or(old.port),
            ..old
        })
    }
}

/// Connects, and asks for a password if the server wants one.
pub async fn connect(mut target: Target) -> Result<Connection> {
    let (mut config, tls) = settings(&target)?;
    let (user, place) = (config.get_user().unwrap_or_default().to_owned(), import::place(&config));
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
            Some(Line::Text(password)) => {
                config.password(&password);
                target.password = Some((login(&config), password));
            }
            Some(Line::Interrupted) => return Err(Interrupted.into()),
            Some(Line::End) | None => {
                bail!(
                    "{place} wants a password for {user}: set PGPASSWORD, or give --certs-dir a directory with client.{user}.crt"
                )
            }
        }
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
    target.first_login.get_or_insert_with(|| login(&config));
    let database = config.get_dbname().unwrap_or_default().to_owned();
    let choice = if place.contains(", ") { "one of " } else { "" };
    let place = format!("database \"{database}\" as user \"{user}\" at {choice}{place}");
    Ok(Connection { client, tls, database, place, target, driver })
}

/// Flags override the URL, and defaults complete it.
fn settings(target: &Target) -> Result<(Config, MakeRustlsConnect)> {
    let url = import::Url::parse(target.url.as_deref().unwrap_or_default());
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
    let user = target.user.as_deref().or(config.get_user()).unwrap_or("root").to_owned();
    let database = target.database.as_deref().or(config.get_dbname()).unwrap_or("holdfast").to_owned();
    let application = config.get_application_name().unwrap_or("holdfast sql").to_owned();
    config.user(user).dbname(database).application_name(application);
    if target.host.is_some()
        || target.port.is_some()
        || target.first_login.as_ref().is_some_and(|first| *first != login(config))
    {
        let mut other = with_server(config, target);
        // As in psql, a password goes to no other server or role, unless the variable has it.
        let kept = config.get_password().filter(|_| target.first_login == Some(login(&other)));
        if let Some(password) =
            kept.map(<[u8]>::to_vec).or(std::env::var("PGPASSWORD").ok().map(String::into_bytes))
        {
            other.password(password);
        }
        *config = other;
    }
    if let Some((_, password)) = target.password.as_ref().filter(|(typed_for, _)| *typed_for == login(config))
    {
        config.password(password);
    }
    if let Some(dir) = &target.certs_dir {
        url.use_certs_dir(dir);
    }
    url.finish()
}

/// The same settings with the host and the port of the target, and without a password. The driver can remove neither.
fn with_server(old: &Config, target: &Target) -> Config {
    let mut new = Config::new();
    new.user(old.get_user().unwrap_or_default())
        .dbname(old.get_dbname().unwrap_or_default())
        .application_name(old.get_application_name().unwrap_or_default())
        .ssl_negotiation(old.get_ssl_negotiation())
        .channel_binding(old.get_channel_binding())
        .target_session_attrs(old.get_target_session_attrs())
        .load_balance_hosts(old.get_load_balance_hosts())
        .keepalives(old.get_keepalives())
        .keepalives_idle(old.get_keepalives_idle());
    if let Some(options) = old.get_options() {
        new.options(options);
    }
    if let Some(limit) = old.get_connect_timeout() {
        new.connect_timeout(*limit);
    }
    if let Some(limit) = old.get_tcp_user_timeout() {
        new.tcp_user_timeout(*limit);
    }
    if let Some(interval) = old.get_keepalives_interval() {
        new.keepalives_interval(interval);
    }
    if let Some(retries) = old.get_keepalives_retries() {
        new.keepalives_retries(retries);
    }
    let mut ports = old.get_ports();
    if let Some(host) = &target.host {
        new.host(host);
        ports = ports.get(..1).unwrap_or_default();
    } else {
        for host in old.get_hosts() {
            match host {
                Host::Tcp(name) => new.host(name),
                Host::Unix(path) => new.host_path(path),
            };
        }
        for addr in old.get_hostaddrs() {
            new.hostaddr(*addr);
        }
    }
    for port in target.port.as_ref().map_or(ports, std::slice::from_ref) {
        new.port(*port);
    }
    new
}

/// The role and the servers that a password is for.
fn login(config: &Config) -> String {
    format!("{:?} at {}", config.get_user(), import::place(config))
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
