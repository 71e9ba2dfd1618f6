//! [`Address`]: the parsed URL of a sink. The parameters have CockroachDB's names.

use std::fmt::Write as _;

use base::NodeId;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datum::{Error, Result};
use external_storage::{CloudLocation, Location, redact};

use crate::files::Partitioning;
use crate::options::BATCH_BYTES_MAX;
use crate::sink::{Endpoint, Host, Mechanism, Protocol, Sasl, Tls};
use crate::spec::SinkKind;
use crate::{invalid, units};

const FILE_BYTES: usize = 16 << 20;
const KAFKA_PORT: u16 = 9092;
const TOPIC_BYTES_MAX: usize = 249;
/// Stands for Amazon's servers in the operator's list of destinations.
const AMAZON_S3: &str = "https://s3.amazonaws.com";

/// Where the messages of a job go.
pub(crate) enum Address {
    Files { location: Location, partitioning: Partitioning, file_bytes: usize },
    Webhook(Endpoint),
    Kafka { endpoint: Endpoint, topic_prefix: String, topic_name: Option<String> },
}

/// The parameters of a URL that are not taken yet, each as `name=value`.
struct Parameters<'a>(Vec<&'a str>);

/// The name of the connection, the folder and the parameters of `external://name/folder?parameters`.
pub(crate) fn connection_of(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, name, folder, query) = split(url);
    (scheme == "external").then_some((name, folder, query))
}

/// The kind of a URL whose scheme only changefeeds know.
pub(crate) fn remote_kind(url: &str) -> Option<&'static str> {
    match split(url).0.as_str() {
        "kafka" => Some("kafka"),
        "webhook-http" | "webhook-https" => Some("webhook"),
        _ => None,
    }
}

/// The scheme in lower case, the hosts, the path without its first `/`, and the query.
fn split(url: &str) -> (String, &str, &str, &str) {
    let url = url.trim();
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let (scheme, rest) = place.split_once("://").unwrap_or_default();
    let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
    (scheme.to_ascii_lowercase(), hosts, path, query)
}

impl Address {
    /// `here` is the node that `nodelocal://self` means.
    pub fn parse(url: &str, here: NodeId) -> Result<Address> {
        let (scheme, hosts, path, query) = split(url);
        let given = Parameters(query.split('&').filter(|parameter| !parameter.is_empty()).collect());
        let is_store = matches!(scheme.as_str(), "nodelocal" | "s3") || CloudLocation::has_scheme(url);
        let parsed = match scheme.as_str() {
            _ if is_store => return files(&format!("{scheme}://{hosts}/{path}"), given, here),
            "webhook-http" => webhook(hosts, path, given, false),
            "webhook-https" => webhook(hosts, path, given, true),
            "kafka" if path.is_empty() => kafka(hosts, given),
            "kafka" => Err(invalid("kafka:// takes no path")),
            "" => Err(invalid(
                "it must begin with kafka://, webhook-https://, nodelocal://, s3://, gs://, azure-blob:// or external://",
            )),
            _ => Err(Error::unsupported("its scheme")),
        };
        parsed.map_err(|why| {
            Error::new(why.code(), format!("invalid URL {:?}: {}", redact(url), why.fields().message))
        })
    }

    pub fn kind(&self) -> SinkKind {
        match self {
            Address::Files { .. } => SinkKind::Files,
            Address::Webhook(_) => SinkKind::Webhook,
            Address::Kafka { .. } => SinkKind::Kafka,
        }
    }

    /// The servers outside of the cluster that it names.
    pub fn hosts(&self) -> Result<Vec<Host>> {
        match self {
            Address::Files { location: Location::NodeLocal { .. }, .. } => Ok(Vec::new()),
            Address::Files { location: Location::S3(bucket), .. } => {
                Ok(vec![host_of_endpoint(bucket.endpoint.as_deref().unwrap_or(AMAZON_S3))?])
            }
            Address::Files { location: Location::Cloud(bucket), .. } => {
                Ok(vec![host_of_endpoint(&bucket.server())?])
            }
            Address::Webhook(endpoint) | Address::Kafka { endpoint, .. } => Ok(endpoint.hosts.clone()),
        }
    }

    /// The topic for the name of a table.
    pub fn topic(&self, name: &str) -> String {
        match self {
            Address::Files { .. } => escaped(name, |c| !c.is_control() && c != '/' && c != '\\'),
            Address::Webhook(_) => name.to_owned(),
            Address::Kafka { topic_prefix, topic_name, .. } => {
                let name = format!("{topic_prefix}{}", topic_name.as_deref().unwrap_or(name));
                let allows_dots = name != "." && name != "..";
                let mut topic = escaped(&name, |c| {
                    c.is_ascii_alphanumeric() || c == '_' || c == '-' || (c == '.' && allows_dots)
                });
                topic.truncate(TOPIC_BYTES_MAX);
                topic
            }
        }
    }
}

/// Writes other characters as `_u00e9_`.
fn escaped(name: &str, is_allowed: impl Fn(char) -> bool) -> String {
    let mut out = String::new();
    for c in name.chars() {
        if is_allowed(c) {
            out.push(c);
        } else {
            let _ = write!(out, "_u{:04x}_", u32::from(c));
        }
    }
    out
}

fn files(place: &str, mut given: Parameters<'_>, here: NodeId) -> Result<Address> {
    let partitioning = match given.take("partition_format")?.as_deref() {
        None | Some("daily") => Partitioning::Daily,
        Some("hourly") => Partitioning::Hourly,
        Some("flat") => Partitioning::Flat,
        Some(_) => return Err(invalid("partition_format must be daily, hourly or flat")),
    };
    let file_bytes = given.take("file_size")?.map_or(Some(FILE_BYTES), |text| units::bytes(&text));
    let file_bytes = file_bytes.filter(|bytes| (1..=BATCH_BYTES_MAX).contains(bytes));
    let file_bytes =
        file_bytes.ok_or_else(|| invalid("file_size must be a size such as 16MB, and at most 64MiB"))?;
    let location = Location::parse(&given.behind(place), here).map_err(|error| invalid(error.to_string()))?;
    Ok(Address::Files { location, partitioning, file_bytes })
}

/// Parameters that are not ours belong to the webhook.
fn webhook(server: &str, path: &str, mut given: Parameters<'_>, is_encrypted: bool) -> Result<Address> {
    let hosts = vec![host(server, if is_encrypted { 443 } else { 80 })?];
    let tls = given.tls(is_encrypted)?;
    let target = given.behind(&format!("/{path}"));
    if !target.chars().all(|c| c.is_ascii_graphic() && !"#<>\"`".contains(c)) {
        return Err(invalid("a character needs a percent escape"));
    }
    Ok(Address::Webhook(Endpoint { protocol: Protocol::Webhook { target }, hosts, tls }))
}

fn kafka(servers: &str, mut given: Parameters<'_>) -> Result<Address> {
    let hosts = servers.split(',').map(|server| host(server, KAFKA_PORT)).collect::<Result<Vec<Host>>>()?;
    let is_encrypted = given.flag("tls_enabled")?.unwrap_or(false);
    let (tls, sasl) = (given.tls(is_encrypted)?, given.sasl()?);
    let (topic_prefix, topic_name) =
        (given.take("topic_prefix")?.unwrap_or_default(), given.take("topic_name")?);
    if !given.0.is_empty() {
        return Err(Error::unsupported("one of its parameters"));
    }
    Ok(Address::Kafka {
        endpoint: Endpoint { protocol: Protocol::Kafka { sasl }, hosts, tls },
        topic_prefix,
        topic_name,
    })
}

fn host_of_endpoint(url: &str) -> Result<Host> {
    let (scheme, server, ..) = split(url);
    host(server, if scheme == "http" { 80 } else { 443 })
}

/// `name`, `name:port` or `[address]:port`
fn host(text: &str, usual_port: u16) -> Result<Host> {
    let wrong = || invalid("a server must be HOST or HOST:PORT");
    let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((name, port)) => (name, port.parse::<u16>().map_err(|_| wrong())?),
        None => (text, usual_port),
    };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
        Some(address) if address.parse::<std::net::Ipv6Addr>().is_ok() => {
            Ok(Host { name: address.to_owned(), port })
        }
        None if !name.is_empty() && name.chars().all(is_plain) => {
            Ok(Host { name: name.to_ascii_lowercase(), port })
        }
        _ => Err(wrong()),
    }
}

impl Parameters<'_> {
    /// An empty value counts as none.
    fn take(&mut self, name: &str) -> Result<Option<String>> {
        let start = format!("{name}=");
        let (found, rest): (Vec<&str>, Vec<&str>) =
            self.0.iter().copied().partition(|parameter| parameter.starts_with(&start));
        self.0 = rest;
        match found[..] {
            [] => Ok(None),
            [parameter] => match base::percent::decode(&parameter[start.len()..]) {
                Some(value) => Ok(Some(value).filter(|value| !value.is_empty())),
                None => Err(invalid(format!("{name} has an invalid percent escape"))),
            },
            _ => Err(invalid(format!("{name} is given twice"))),
        }
    }

    fn flag(&mut self, name: &str) -> Result<Option<bool>> {
        let wrong = || invalid(format!("{name} must be true or false"));
        self.take(name)?.map(|text| catalog::option_flag(&text).ok_or_else(wrong)).transpose()
    }

    fn base64(&mut self, name: &str) -> Result<Option<Vec<u8>>> {
        let decoded = self.take(name)?.map(|text| STANDARD.decode(text)).transpose();
        decoded.map_err(|_| invalid(format!("{name} must be in base64")))
    }

    fn tls(&mut self, is_encrypted: bool) -> Result<Option<Tls>> {
        let identity = match (self.base64("client_cert")?, self.base64("client_key")?) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            _ => return Err(invalid("client_cert and client_key need each other")),
        };
        let (authorities, skips) = (self.base64("ca_cert")?, self.flag("insecure_tls_skip_verify")?);
        if !is_encrypted && (identity.is_some() || authorities.is_some() || skips == Some(true)) {
            return Err(invalid("the parameters of TLS need tls_enabled=true or webhook-https://"));
        }
        Ok(is_encrypted.then_some(Tls { authorities, identity, verifies: skips != Some(true) }))
    }

    fn sasl(&mut self) -> Result<Option<Sasl>> {
        let is_enabled = self.flag("sasl_enabled")?.unwrap_or(false);
        if self.flag("sasl_handshake")? == Some(false) {
            return Err(Error::unsupported("sasl_handshake=false"));
        }
        let mechanism = match self.take("sasl_mechanism")? {
            None => Mechanism::Plain,
            Some(name) => [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512]
                .into_iter()
                .find(|known| known.name().eq_ignore_ascii_case(&name))
                .ok_or_else(|| Error::unsupported("its sasl_mechanism"))?,
        };
        match (is_enabled, self.take("sasl_user")?, self.take("sasl_password")?) {
            (true, Some(user), Some(password)) => Ok(Some(Sasl { mechanism, user, password })),
            (false, None, None) => Ok(None),
            _ => Err(invalid("sasl_enabled=true, sasl_user and sasl_password need each other")),
        }
    }

    /// A place with the remaining parameters.
    fn behind(&self, place: &str) -> String {
        if self.0.is_empty() { place.to_owned() } else { format!("{place}?{}", self.0.join("&")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str) -> Result<Address> {
        Address::parse(url, NodeId(1))
    }

    #[test]
    fn the_hosts_of_each_kind_are_known() {
        for (url, hosts) in [
            ("kafka://A,[::1]:5,b:6", "a:9092 [::1]:5 b:6"),
            ("webhook-https://h/p?token=t", "h:443"),
            ("s3://b/p?AUTH=implicit&file_size=1MB", "s3.amazonaws.com:443"),
            ("s3://b/p?AUTH=implicit&AWS_ENDPOINT=http://h/x", "h:80"),
            ("gs://b?BEARER_TOKEN=t", "storage.googleapis.com:443"),
            ("azure://c?AZURE_ACCOUNT_NAME=a&AZURE_ACCOUNT_KEY=k", "a.blob.core.windows.net:443"),
            ("nodelocal://self?partition_format=flat", ""),
        ] {
            let found: Vec<String> =
                parse(url).unwrap().hosts().unwrap().iter().map(Host::to_string).collect();
            assert_eq!(found.join(" "), hosts);
        }
    }

    #[test]
    fn a_topic_has_only_what_its_sink_allows() {
        assert_eq!(parse("kafka://b?topic_prefix=p.").unwrap().topic("é a"), "p._u00e9__u0020_a");
        assert_eq!(parse("kafka://b?topic_name=.").unwrap().topic("t"), "_u002e_");
        assert_eq!(parse("nodelocal://1/f").unwrap().topic("é/a"), "é_u002f_a");
    }

    #[test]
    fn no_error_shows_a_secret() {
        for url in [
            "kafka://user:Hush@b",
            "kafka://b?sasl_password=Hush",
            "kafka://b?sasl_pasword=Hush",
            "kafka://b?client_key=Hush!&client_cert=AAAA",
            "webhook-https://h/a b?token=Hush",
            "gs://b?CREDENTIAL=Hush",
        ] {
            let error = parse(url).err().unwrap();
            assert!(!error.to_string().contains("Hush"), "{error}");
        }
    }
}
