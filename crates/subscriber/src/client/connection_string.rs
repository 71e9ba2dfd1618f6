//! [`ConnectionString`]: libpq's two forms, `key=value …` and `postgres://…`.
//!
//! Only a named secret comes from the node, and nothing from its environment or its other files.
//! No error repeats a part of a string with a password.

use std::collections::BTreeMap;

use datum::error::sqlstate;
use datum::{Error, Result};

/// Not an option of libpq: the name of the secret that has the password.
const PASSWORD_SECRET: &str = "password_secret";
const USED: &[&str] = &[
    "application_name",
    "channel_binding",
    "connect_timeout",
    "dbname",
    "host",
    "hostaddr",
    "options",
    "password",
    PASSWORD_SECRET,
    "port",
    "sslcert",
    "sslkey",
    "sslmode",
    "sslrootcert",
    "target_session_attrs",
    "user",
];
/// docs/sql/subscriptions.md says that these have no effect.
const IGNORED: &[&str] = &[
    "client_encoding",
    "fallback_application_name",
    "keepalives",
    "keepalives_count",
    "keepalives_idle",
    "keepalives_interval",
    "replication",
    "sslcompression",
    "tcp_user_timeout",
];
const UNSUPPORTED: &[&str] = &[
    "gssencmode",
    "gsslib",
    "krbsrvname",
    "passfile",
    "requirepeer",
    "service",
    "ssl_max_protocol_version",
    "ssl_min_protocol_version",
    "sslcrl",
    "sslcrldir",
    "sslpassword",
    "sslsni",
];
/// In libpq these name files. Here they have the contents.
const PEM: [&str; 3] = ["sslcert", "sslkey", "sslrootcert"];
const SECRET: [&str; 2] = ["password", "sslkey"];
const DEFAULT_PORT: u16 = 5432;

type Values = BTreeMap<String, String>;

/// The options of a connection. It has no `Debug`, because of its secrets.
pub(crate) struct ConnectionString(Values);

/// One of the servers of a connection string.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// The name or address that is connected to.
    pub address: String,
    /// The name in its certificate.
    pub host: String,
    pub port: u16,
}

/// What is wrong with a string, with `{}` for the word that is wrong.
struct Mistake(&'static str, String);

impl ConnectionString {
    /// 42601 for wrong syntax, 0A000 for an option that is not supported, 42501 for the name of a file.
    pub fn parse(text: &str) -> Result<ConnectionString> {
        let url = ["postgresql://", "postgres://"].iter().find_map(|scheme| text.strip_prefix(*scheme));
        let invalid = |Mistake(what, word): Mistake| {
            let may_be_secret = text.contains('@') || SECRET.iter().any(|key| text.contains(*key));
            let what = what.replace("{}", if may_be_secret { "<redacted>" } else { word.as_str() });
            Error::new(sqlstate::SYNTAX_ERROR, format!("invalid connection string syntax: {what}"))
        };
        let values = url.map_or_else(|| parse_pairs(text), parse_url).map_err(invalid)?;
        for (key, value) in &values {
            let key = key.as_str();
            let is_file = !value.is_empty() && !value.contains("-----BEGIN ");
            if matches!((key, value.as_str()), ("gssencmode", "disable") | ("sslrootcert", "system")) {
                continue;
            }
            if UNSUPPORTED.contains(&key) {
                return Err(Error::unsupported(format!("the connection option \"{key}\"")));
            } else if PEM.contains(&key) && is_file {
                let message = format!("the connection option \"{key}\" may not name a file");
                let hint = "Give the contents of the file, in PEM format.";
                return Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message).hint(hint));
            } else if ![USED, IGNORED, UNSUPPORTED].iter().any(|known| known.contains(&key)) {
                return Err(invalid(Mistake("invalid connection option \"{}\"", key.to_owned())));
            }
        }
        let string = ConnectionString(values);
        if string.get("password").is_some() && string.password_secret().is_some() {
            return Err(invalid(Mistake("password and password_secret exclude each other", String::new())));
        }
        Ok(string)
    }

    /// The name of the secret that has the password.
    pub fn password_secret(&self) -> Option<&str> {
        self.get(PASSWORD_SECRET)
    }

    /// Whether it has that option, which older nodes refuse even if it is empty.
    pub fn has_password_secret(&self) -> bool {
        self.0.contains_key(PASSWORD_SECRET)
    }

    /// Sets the password, for one connection.
    pub fn set_password(&mut self, password: String) {
        self.0.insert("password".to_owned(), password);
    }

    /// A string as it was written, or, if it has secrets, its other options.
    pub fn without_secrets(text: &str) -> String {
        let Ok(ConnectionString(mut values)) = ConnectionString::parse(text) else { return String::new() };
        if SECRET.iter().all(|key| !values.contains_key(*key)) {
            return text.to_owned();
        }
        values.retain(|key, value| !SECRET.contains(&key.as_str()) && !value.is_empty());
        let pair = |(key, value): (&String, &String)| match value
            .contains(|c: char| c.is_whitespace() || c == '\'' || c == '\\')
        {
            true => format!("{key}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'")),
            false => format!("{key}={value}"),
        };
        values.iter().map(pair).collect::<Vec<String>>().join(" ")
    }

    /// The value of an option, unless it is empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The value of an option that takes one of these words. The first one is its default.
    pub fn choice(&self, key: &str, words: &[&'static str]) -> Result<&'static str> {
        let found = words.iter().copied().find(|word| self.get(key).is_none_or(|value| value == *word));
        found.ok_or_else(|| unusable(format!("{key} must be one of {}", words.join(", "))))
    }

    /// The servers, in the order in which they are tried. There is at least one.
    pub fn endpoints(&self) -> Result<Vec<Endpoint>> {
        let list =
            |key: &str| -> Vec<&str> { self.get(key).map_or(Vec::new(), |all| all.split(',').collect()) };
        let (hosts, addresses, ports) = (list("host"), list("hostaddr"), list("port"));
        let count = hosts.len().max(addresses.len()).max(1);
        if ports.len() > 1 && ports.len() != count {
            return Err(unusable(format!("could not match {} port numbers to {count} hosts", ports.len())));
        }
        let mut endpoints = Vec::new();
        for at in 0..count {
            let port = match ports.get(at).or(ports.first()).map_or("", |port| port.trim()) {
                "" => Some(DEFAULT_PORT),
                port => port.parse().ok().filter(|port: &u16| *port > 0),
            };
            let port = port.ok_or_else(|| unusable("invalid port number".to_owned()))?;
            let given =
                |list: &[&str]| list.get(at).map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
            let is_name = |host: &String| {
                host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:".contains(&byte))
            };
            let Some(address) = given(&addresses).or(given(&hosts)).filter(is_name) else {
                return Err(unusable(
                    "the connection string needs the name or the address of a host".to_owned(),
                ));
            };
            endpoints.push(Endpoint {
                host: given(&hosts).unwrap_or_else(|| address.clone()),
                address,
                port,
            });
        }
        Ok(endpoints)
    }
}

fn unusable(why: String) -> Error {
    Error::new(sqlstate::CONNECTION_FAILURE, why)
}

fn parse_pairs(text: &str) -> std::result::Result<Values, Mistake> {
    let (mut values, mut rest) = (Values::new(), text.trim_start());
    while !rest.is_empty() {
        let (key, after) =
            rest.split_at(rest.find(|c: char| c == '=' || c.is_whitespace()).unwrap_or(rest.len()));
        let Some(after) = after.trim_start().strip_prefix('=').map(str::trim_start) else {
            return Err(Mistake("missing \"=\" after \"{}\" in connection info string", key.to_owned()));
        };
        let is_quoted = after.starts_with('\'');
        let (mut value, mut chars) = (String::new(), after[usize::from(is_quoted)..].chars());
        loop {
            match chars.next() {
                None if is_quoted => {
                    return Err(Mistake(
                        "unterminated quoted string in connection info string",
                        String::new(),
                    ));
                }
                None => break,
                Some('\\') => value.extend(chars.next()),
                Some('\'') if is_quoted => break,
                Some(c) if c.is_whitespace() && !is_quoted => break,
                Some(c) => value.push(c),
            }
        }
        values.insert(key.to_owned(), value);
        rest = chars.as_str().trim_start();
    }
    Ok(values)
}

/// `[user[:password]@][host[:port],…][/dbname][?key=value&…]`
fn parse_url(url: &str) -> std::result::Result<Values, Mistake> {
    let mut values = Values::new();
    let (login, rest) = match url.split_once('@') {
        Some((login, rest)) if !login.contains('/') => (login, rest),
        _ => ("", url),
    };
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, database) = place.split_once('/').unwrap_or((place, ""));
    let (mut hosts, mut ports) = (Vec::new(), Vec::new());
    for server in servers.split(',') {
        let (host, port) = match server.strip_prefix('[').and_then(|inner| inner.split_once(']')) {
            Some((host, rest)) => (host, rest.strip_prefix(':').unwrap_or(rest)),
            None => server.split_once(':').unwrap_or((server, "")),
        };
        if !port.bytes().all(|byte| byte.is_ascii_digit()) {
            // It may be the beginning of a password with a slash, which must not be stored as a port.
            return Err(Mistake("invalid port number in URI", String::new()));
        }
        hosts.push(host);
        ports.push(port);
    }
    let (hosts, ports) = (hosts.join(","), ports.join(","));
    let parts = [
        ("user", user),
        ("password", password),
        ("host", hosts.as_str()),
        ("port", ports.as_str()),
        ("dbname", database),
    ];
    for (key, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        values.insert(key.to_owned(), unescaped(value)?);
    }
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let Some((key, value)) = parameter.split_once('=') else {
            let what = "missing key/value separator \"=\" in URI query parameter: \"{}\"";
            return Err(Mistake(what, parameter.to_owned()));
        };
        values.insert(unescaped(key)?, unescaped(value)?);
    }
    Ok(values)
}

fn unescaped(text: &str) -> std::result::Result<String, Mistake> {
    let invalid = || Mistake("invalid percent-encoded token: \"{}\"", text.to_owned());
    base::percent::decode(text).filter(|text| !text.contains('\0')).ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::ConnectionString;

    #[test]
    fn both_forms_give_the_same_options() {
        for text in [
            r"host = a,::1 port=1, user=u password='p \'w' dbname=d\ b sslmode=require",
            "postgres://u:p%20'w@a:1,[::1]/d%20b?sslmode=require",
        ] {
            let parsed = ConnectionString::parse(text).unwrap();
            assert_eq!(parsed.get("password"), Some("p 'w"));
            let servers: Vec<_> =
                parsed.endpoints().unwrap().into_iter().map(|it| (it.address, it.port)).collect();
            assert_eq!(servers, [("a".to_owned(), 1), ("::1".to_owned(), 5432)]);
            let shown = ConnectionString::without_secrets(text);
            assert_eq!(shown, "dbname='d b' host=a,::1 port=1, sslmode=require user=u");
        }
    }

    #[test]
    fn no_error_shows_a_password() {
        for (text, code) in [
            ("password=a hush", "42601"),
            ("password=a hush=b", "42601"),
            ("password='hush", "42601"),
            ("postgres://u:hush%@h", "42601"),
            ("postgres://u:hush/a@h", "42601"),
            ("u:hush@h", "42601"),
            ("sslkey=hush", "42501"),
            ("passfile=hush", "0A000"),
        ] {
            let error = ConnectionString::parse(text).err().unwrap();
            assert!(error.code() == code && !format!("{error:?}").contains("hush"), "{text}: {error}");
        }
    }

    #[test]
    fn there_is_no_default_host() {
        for text in ["", "dbname=a", "host=/tmp", "host=a,", "host=a port=-1", "host=a port=1,2"] {
            assert!(ConnectionString::parse(text).unwrap().endpoints().is_err(), "{text}");
        }
    }
}
