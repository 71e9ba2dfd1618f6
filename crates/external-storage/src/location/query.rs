//! The parameters of the URL of a bucket.

use std::collections::BTreeMap;

use crate::redaction::is_parameter;

/// The parameters that have a value.
pub(super) fn parameters<'a>(
    query: &'a str,
    public: &[&str],
    secret: &[&str],
) -> Result<BTreeMap<&'a str, String>, String> {
    let mut given = BTreeMap::new();
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (name, value) = parameter.split_once('=').unwrap_or_default();
        let is_public = public.contains(&name);
        if !is_public && !secret.contains(&name) {
            return Err(match is_parameter(name, value) {
                true => format!("unknown parameter {name}"),
                false => "each parameter must be NAME=VALUE; write an \"&\" in a value as %26".to_owned(),
            });
        }
        let value =
            base::percent::decode(value).ok_or_else(|| format!("{name} has an invalid percent escape"))?;
        // A value that is shown must not swallow a secret whose `&` was mistyped.
        if value.contains(char::is_control) || is_public && value.contains(['=', '@']) {
            return Err(format!("the value of {name} is invalid"));
        }
        if !value.is_empty() && given.insert(name, value).is_some() {
            return Err(format!("{name} is given twice"));
        }
    }
    Ok(given)
}

/// The one way to write an endpoint, so that two can be compared.
pub(super) fn endpoint(parameter: &str, text: &str) -> Result<String, String> {
    let wrong = || format!("{parameter} must be https://HOST[:PORT] or http://HOST[:PORT]");
    let (scheme, rest) = text.split_once("://").unwrap_or(("https", text));
    let (scheme, usual_port) = match scheme.to_ascii_lowercase().as_str() {
        "http" => ("http", 80),
        "https" => ("https", 443),
        _ => return Err(wrong()),
    };
    let (address, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
        Some((host, port)) => (host, port.parse::<u16>().map_err(|_| wrong())?),
        None => (address, usual_port),
    };
    let ip = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let is_host = ip.map_or_else(|| is_word(host), |ip| ip.parse::<std::net::Ipv6Addr>().is_ok());
    let path = path.trim_end_matches('/');
    if !is_host || !(path.is_empty() || path.split('/').all(is_word)) {
        return Err(wrong());
    }
    let port = if port == usual_port { String::new() } else { format!(":{port}") };
    Ok(crate::join(&format!("{scheme}://{}{port}", host.to_ascii_lowercase()), path))
}

/// Whether it can be a part of a host name or of a path, without escapes.
pub(super) fn is_word(text: &str) -> bool {
    text.len() <= 255
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}
