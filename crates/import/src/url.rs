//! The option `--url` of `holdfast import` and `holdfast sql`. Its settings for TLS mean the same as for psql; the driver reads all others.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use security::client::Verify;
use security::files::{CA_CERTIFICATE, pair, read};
use security::libpq;
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, Host, SslMode};
use tokio_postgres_rustls::MakeRustlsConnect;

/// Settings that the driver lacks. Each has a variable too, such as PGSSLMODE.
const NAMES: [&str; 4] = ["sslmode", "sslrootcert", "sslcert", "sslkey"];

/// A connection string, completed by the variables of libpq.
pub struct Url {
    /// The settings of the driver.
    pub config: Config,
    /// The values of [`NAMES`].
    tls: [Option<String>; 4],
    /// What is checked if the authority is known, and `sslmode` asks for nothing.
    verify: Verify,
}

impl Url {
    /// Reads a URL, or a text such as `host=a user=b`.
    ///
    /// # Errors
    /// If it is neither.
    pub fn parse(url: &str) -> Result<Url> {
        let (rest, mut tls) = split(url);
        let mut config: Config = rest.parse().context("--url is not a connection string")?;
        // The driver has read a spelling that `split` has left to it, such as `sslmode = require`.
        match config.get_ssl_mode() {
            SslMode::Require => tls[0] = tls[0].take().or(Some("require".to_owned())),
            SslMode::Disable => tls[0] = tls[0].take().or(Some("disable".to_owned())),
            _ => {}
        }
        for (name, value) in NAMES.iter().zip(&mut tls) {
            *value = value.take().or_else(|| std::env::var(format!("PG{}", name.to_ascii_uppercase())).ok());
        }
        if let (None, Ok(password)) = (config.get_password(), std::env::var("PGPASSWORD")) {
            config.password(password);
        }
        Ok(Url { config, tls, verify: Verify::Authority })
    }

    /// Takes the settings for TLS that are missing from a certificate directory: the authority, and the certificate
    /// of the user if it is there. The server must then be a node, under any host name.
    pub fn use_certs_dir(&mut self, dir: &Path) {
        let text = |path: PathBuf| path.to_string_lossy().into_owned();
        let [mode, authority, certificate, key] = &mut self.tls;
        mode.get_or_insert_with(|| "require".to_owned());
        authority.get_or_insert_with(|| text(dir.join(CA_CERTIFICATE)));
        self.verify = Verify::Node;
        // A Kubernetes Secret calls its files tls.crt and tls.key.
        let names = [format!("client.{}", self.config.get_user().unwrap_or_default()), "tls".to_owned()];
        let found = names.iter().map(|name| pair(dir, name)).find(|paths| paths.0.exists());
        if let (Some(paths), None, None) = (found, &certificate, &key) {
            (*certificate, *key) = (Some(text(paths.0)), Some(text(paths.1)));
        }
    }

    /// The settings for TLS that are given, by their names in libpq.
    pub fn tls_settings(&self) -> Vec<(&'static str, String)> {
        NAMES.into_iter().zip(&self.tls).filter_map(|(name, value)| Some((name, value.clone()?))).collect()
    }

    /// The settings of the driver, and its TLS.
    ///
    /// # Errors
    /// If the settings contradict each other, or a file cannot be used.
    pub fn finish(self) -> Result<(Config, MakeRustlsConnect)> {
        let Url { mut config, tls: [mode, authority, certificate, key], verify } = self;
        let if_known = if authority.is_some() { verify } else { Verify::Nothing };
        let (mode, verify) = match mode.as_deref().unwrap_or("prefer") {
            "disable" => (SslMode::Disable, Verify::Nothing),
            "allow" | "prefer" => (SslMode::Prefer, if_known),
            "require" => (SslMode::Require, if_known),
            "verify-ca" | "verify-full" if authority.is_none() => {
                bail!("--url: this sslmode needs sslrootcert=FILE")
            }
            "verify-ca" => (SslMode::Require, Verify::Authority),
            "verify-full" => (SslMode::Require, Verify::Host),
            other => bail!("--url: `{other}` is not an sslmode"),
        };
        config.ssl_mode(mode);
        let file = |path: Option<String>| path.map(|path| read(Path::new(&path))).transpose();
        let (authority, certificate, key) = (file(authority)?, file(certificate)?, file(key)?);
        if certificate.is_some() != key.is_some() {
            bail!("--url: sslcert and sslkey belong together");
        }
        let identity = certificate.as_deref().zip(key.as_deref());
        let requires_binding = config.get_channel_binding() == ChannelBinding::Require;
        let tls = libpq::config(&libpq::Options {
            verify,
            authorities: authority.as_deref(),
            identity,
            requires_binding,
        })?;
        Ok((config, MakeRustlsConnect::new(tls)))
    }
}

/// The servers, for messages. The URL is not shown, because it may have a password.
pub fn place(config: &Config) -> String {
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

/// Takes the settings of [`NAMES`] out of a URL, or out of a text such as `host=a sslmode=require`.
fn split(url: &str) -> (String, [Option<String>; 4]) {
    let is_url = url.starts_with("postgres://") || url.starts_with("postgresql://");
    let (start, settings, separator) = match url.split_once('?') {
        _ if !is_url => (String::new(), url, " "),
        Some((start, settings)) => (format!("{start}?"), settings, "&"),
        None => (url.to_owned(), "", "&"),
    };
    let (mut values, mut others) = (<[Option<String>; 4]>::default(), Vec::new());
    for setting in settings.split(separator) {
        let known = setting
            .split_once('=')
            .and_then(|(name, value)| Some((NAMES.iter().position(|n| *n == name)?, value)));
        match known {
            Some((at, value)) if is_url => {
                values[at] = Some(base::percent::decode_lossy(value.as_bytes()));
            }
            Some((at, value)) => values[at] = Some(value.trim_matches('\'').to_owned()),
            None => others.push(setting),
        }
    }
    (start + &others.join(separator), values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_for_tls_are_taken_out_of_both_forms() {
        let expected = [Some("verify-full".to_owned()), Some("a,b".to_owned()), None, None];
        let url = "postgres://h/d?sslmode=verify-full&user=u&sslrootcert=a%2Cb";
        assert_eq!(split(url), ("postgres://h/d?user=u".to_owned(), expected.clone()));
        assert_eq!(split("host=h sslmode=verify-full sslrootcert='a,b'"), ("host=h".to_owned(), expected));
    }
}
