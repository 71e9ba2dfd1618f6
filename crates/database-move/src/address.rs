//! [`Address`]: how to reach a database, for this command, for `pg_dump`, and for the other server.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, Host, TargetSessionAttrs};
use tokio_postgres_rustls::MakeRustlsConnect;

use crate::options::SecretUrl;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// A statement may be silent for hours, so only TCP can notice a lost server.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(30);

#[derive(Clone)]
pub(crate) struct Address {
    /// The flag that has named it, such as `source`.
    pub side: &'static str,
    pub config: Config,
    pub tls: MakeRustlsConnect,
    tls_settings: Vec<(&'static str, String)>,
}

/// Who reads a connection string.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recipient {
    /// Others can see the arguments of a program, so it gets the password in a variable.
    Program,
    /// A subscription of PostgreSQL.
    Postgres,
    /// A subscription of Holdfast, which takes the contents of certificates in place of their files.
    Holdfast,
}

impl Address {
    pub fn parse(side: &'static str, url: &SecretUrl) -> Result<Address> {
        // The driver's error could show a part of the password.
        let url =
            import::Url::parse(&url.0).map_err(|_| anyhow!("--{side} is not a valid connection string"))?;
        let tls_settings = url.tls_settings();
        let finished = url.finish().map_err(|error| format!("{error:#}").replace("--url: ", ""));
        let (mut config, tls) = finished.map_err(|error| anyhow!("--{side}: {error}"))?;
        let has_host = !config.get_hosts().is_empty() || !config.get_hostaddrs().is_empty();
        ensure!(
            has_host && config.get_user().is_some() && config.get_dbname().is_some(),
            "--{side} must name a user, a host and a database, as in postgres://user@host:5432/shop"
        );
        // The driver ends the password at its first @, and messages would show the rest as a host.
        let has_at = |host: &Host| matches!(host, Host::Tcp(name) if name.contains('@'));
        ensure!(
            !config.get_hosts().iter().any(has_at),
            "--{side}: write %40 for an @ in the user or the password"
        );
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIMEOUT);
        }
        config.application_name("holdfast move").keepalives_idle(KEEPALIVE_AFTER);
        Ok(Address { side, config, tls, tls_settings })
    }

    pub fn database(&self) -> &str {
        self.config.get_dbname().unwrap_or_default()
    }

    /// Another database of the same server.
    pub fn with_database(&self, name: &str) -> Address {
        let mut other = self.clone();
        other.config.dbname(name);
        other
    }

    pub fn password(&self) -> Option<String> {
        self.config.get_password().map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    /// `host='…' port='…' …`
    pub fn connection_string(&self, recipient: Recipient) -> Result<String> {
        let config = &self.config;
        let hosts = config.get_hosts().iter().map(|host| match host {
            Host::Tcp(name) => name.clone(),
            Host::Unix(path) => path.display().to_string(),
        });
        let mut settings: Vec<(&str, String)> = vec![
            ("host", hosts.collect::<Vec<String>>().join(",")),
            ("hostaddr", joined(config.get_hostaddrs())),
            (
                "port",
                if config.get_ports().is_empty() { "5432".to_owned() } else { joined(config.get_ports()) },
            ),
            ("user", config.get_user().unwrap_or_default().to_owned()),
            ("dbname", self.database().to_owned()),
            ("options", config.get_options().unwrap_or_default().to_owned()),
            ("password", self.password().filter(|_| recipient != Recipient::Program).unwrap_or_default()),
        ];
        if config.get_channel_binding() == ChannelBinding::Require {
            settings.push(("channel_binding", "require".to_owned()));
        }
        if config.get_target_session_attrs() == TargetSessionAttrs::ReadWrite {
            settings.push(("target_session_attrs", "read-write".to_owned()));
        }
        for (name, value) in &self.tls_settings {
            let value = if recipient == Recipient::Holdfast && *name != "sslmode" {
                std::fs::read_to_string(value).with_context(|| format!("cannot read {value}"))?
            } else {
                value.clone()
            };
            settings.push((*name, value));
        }
        let given = settings.iter().filter(|(_, value)| !value.is_empty());
        Ok(given.map(|(name, value)| setting(name, value)).collect::<Vec<String>>().join(" "))
    }
}

/// One part of a connection string.
pub(crate) fn setting(name: &str, value: &str) -> String {
    format!("{name}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn joined<T: ToString>(items: &[T]) -> String {
    items.iter().map(T::to_string).collect::<Vec<String>>().join(",")
}
