//! The option `--url`. Its settings for TLS mean the same as for psql; the driver reads all others.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use security::client::Verify;
use security::files::read;
use tokio_postgres::Config;
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

/// Settings that the driver lacks. Each has a variable too, such as PGSSLMODE.
const NAMES: [&str; 4] = ["sslmode", "sslrootcert", "sslcert", "sslkey"];

/// The settings of the driver, and its TLS.
pub fn parse(url: &str) -> Result<(Config, MakeRustlsConnect)> {
    let (rest, mut values) = split(url);
    for (name, value) in NAMES.iter().zip(&mut values) {
        *value = value.take().or_else(|| std::env::var(format!("PG{}", name.to_uppercase())).ok());
    }
    let [mode, authority, certificate, key] = values;
    let mut config: Config = rest.parse().context("--url is not a connection string")?;
    if let (None, Ok(password)) = (config.get_password(), std::env::var("PGPASSWORD")) {
        config.password(password);
    }
    let if_known = if authority.is_some() { Verify::Authority } else { Verify::Nothing };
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
    let tls = security::client::config(verify, &authority.unwrap_or_default(), identity)?;
    Ok((config, MakeRustlsConnect::new(tls)))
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
                values[at] =
                    Some(percent_encoding::percent_decode_str(value).decode_utf8_lossy().into_owned());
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
