//! [`Hosts`]: the names under which the HTTP port shows data.
//!
//! A web page can let its own name resolve to the address of a node (DNS rebinding). The browser then lets it read
//! the answers, even of a port on 127.0.0.1. Such a request still has the page's name in `Host`. So an insecure node
//! answers only to names that no stranger controls. A secure node needs no list: the browser checks its certificate.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, header};

/// The names of this node. `None` allows all.
pub struct Hosts(Option<Vec<String>>);

impl Hosts {
    /// The names in these addresses, or all names if the node is secure.
    pub fn new<'a>(is_secure: bool, addrs: impl Iterator<Item = &'a String>) -> Hosts {
        Hosts((!is_secure).then(|| addrs.filter_map(|addr| host_of(addr)).collect()))
    }

    /// Whether a request is meant for this node. One without `Host` does not come from a browser.
    pub fn admit(&self, headers: &HeaderMap) -> bool {
        let Some(names) = &self.0 else { return true };
        let is_own = |value: &HeaderValue| {
            value.to_str().ok().and_then(host_of).is_some_and(|host| {
                let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
                is_address || host == "localhost" || host.ends_with(".localhost") || names.contains(&host)
            })
        };
        headers.get_all(header::HOST).iter().all(is_own)
    }
}

/// Whether a request has the headers of a browser. Any other client can choose its `Host`, so a check stops only these.
pub fn is_from_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT);
    headers.contains_key(header::ACCEPT_LANGUAGE)
        || headers.contains_key(header::REFERER)
        || agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
}

/// The host of `HOST` or `HOST:PORT`, in lower case and without a final dot.
fn host_of(addr: &str) -> Option<String> {
    let authority: Authority = addr.parse().ok()?;
    Some(authority.host().trim_end_matches('.').to_ascii_lowercase())
}
