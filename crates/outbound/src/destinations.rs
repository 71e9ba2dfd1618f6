//! [`Destinations`]: a list of hosts, such as those that subscriptions and changefeeds may connect to.
//!
//! A host is compared as the user wrote it, and never resolved. So a name does not match a network, and whoever
//! controls an allowed name decides where it leads.

use std::net::IpAddr;

/// The entries of `--allowed-destinations` or `--outbound-proxy-bypass`. The default has none.
#[derive(Clone, Debug, Default)]
pub struct Destinations(Vec<Destination>);

#[derive(Clone, Debug)]
struct Destination {
    hosts: Hosts,
    /// `None` is any port.
    port: Option<u16>,
}

#[derive(Clone, Debug)]
enum Hosts {
    All,
    /// In lower case.
    Name(String),
    /// The names that end with this, which begins with a dot.
    Domain(String),
    /// The addresses that share their first bits with this one.
    Network(IpAddr, u32),
}

impl Destinations {
    /// Reads entries such as `db.example.com:5432`, `*.example.com`, `10.0.0.0/8:9092`, `[::1]:5432` and `*`.
    ///
    /// # Errors
    /// The first entry that is none of these.
    pub fn parse(entries: &[String]) -> Result<Destinations, &str> {
        let mut list = Vec::new();
        for entry in entries.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty()) {
            list.push(Destination::parse(entry).ok_or(entry)?);
        }
        Ok(Destinations(list))
    }

    pub(crate) fn allows(&self, host: &str, port: u16) -> bool {
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        let host = host.to_ascii_lowercase();
        self.0.iter().any(|entry| entry.port.is_none_or(|only| only == port) && entry.hosts.contain(&host))
    }
}

impl Destination {
    fn parse(entry: &str) -> Option<Destination> {
        let (hosts, port) = match entry.strip_prefix('[') {
            Some(rest) => rest.split_once(']')?,
            None => entry.split_at(entry.find(':').unwrap_or(entry.len())),
        };
        let port = if port.is_empty() { None } else { Some(port.strip_prefix(':')?.parse().ok()?) };
        Some(Destination { hosts: Hosts::parse(&hosts.to_ascii_lowercase())?, port })
    }
}

impl Hosts {
    fn parse(text: &str) -> Option<Hosts> {
        let (address, length) = text.split_once('/').map_or((text, None), |(a, length)| (a, Some(length)));
        if let Ok(address) = address.parse::<IpAddr>() {
            let all = if address.is_ipv4() { 32 } else { 128 };
            let length = length.map_or(Some(all), |length| length.parse().ok())?;
            return (length <= all).then_some(Hosts::Network(address, length));
        }
        match text.strip_prefix('*') {
            Some("") => Some(Hosts::All),
            Some(domain) => {
                (domain.starts_with('.') && is_name(domain)).then(|| Hosts::Domain(domain.into()))
            }
            None => is_name(text).then(|| Hosts::Name(text.into())),
        }
    }

    fn contain(&self, host: &str) -> bool {
        match (self, host.parse::<IpAddr>()) {
            (Hosts::All, _) => true,
            (Hosts::Name(name), _) => name == host,
            (Hosts::Domain(domain), Err(_)) => is_name(host) && host.ends_with(domain.as_str()),
            (Hosts::Network(IpAddr::V4(network), length), Ok(IpAddr::V4(address))) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros() >= *length
            }
            (Hosts::Network(IpAddr::V6(network), length), Ok(IpAddr::V6(address))) => {
                (network.to_bits() ^ address.to_bits()).leading_zeros() >= *length
            }
            (Hosts::Domain(_) | Hosts::Network(..), _) => false,
        }
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::Destinations;

    #[test]
    fn an_entry_allows_only_what_it_names() {
        for (entry, host, port, is_allowed) in [
            ("*", "a", 1, true),
            ("*:443", "a", 1, false),
            ("DB.example:5432", "db.EXAMPLE", 5432, true),
            ("db.example:5432", "db.example", 5433, false),
            ("db.example", "db.example.org", 1, false),
            ("*.example", "a.b.example", 1, true),
            ("*.example", "anexample", 1, false),
            ("*.example", "other/.example", 1, false),
            ("10.1.0.0/16:9092", "10.1.255.3", 9092, true),
            ("10.1.0.0/16", "10.2.0.0", 1, false),
            ("127.0.0.1", "localhost", 1, false),
            ("[fd00::/8]:1", "[fd12::1]", 1, true),
            ("[::1]", "0:0:0:0:0:0:0:1", 1, true),
            ("", "a", 1, false),
        ] {
            let list = Destinations::parse(&[entry.to_owned()]).unwrap();
            assert_eq!(list.allows(host, port), is_allowed, "{entry} {host}");
        }
    }

    #[test]
    fn a_wrong_entry_is_named() {
        for wrong in ["a:", "a:65536", "a*", "*a", "::1", "[::1]5", "10.0.0.0/33", "http://a"] {
            assert_eq!(Destinations::parse(&["a".to_owned(), wrong.to_owned()]).unwrap_err(), wrong);
        }
    }
}
