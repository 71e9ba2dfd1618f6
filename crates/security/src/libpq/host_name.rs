//! Whether a certificate names a host, as libpq decides it for `sslmode=verify-full`.

use std::net::IpAddr;

use x509_parser::prelude::{GeneralName, X509Certificate};

/// Each alternative name counts. The common name counts only if no alternative name is of the host's kind: a DNS name
/// or an IP address.
pub(super) fn matches(certificate: &X509Certificate<'_>, host: &str) -> bool {
    let address = host.parse::<IpAddr>().ok().map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    let Ok(alternatives) = certificate.subject_alternative_name() else { return false };
    let mut has_same_kind = false;
    for name in alternatives.iter().flat_map(|all| &all.value.general_names) {
        match name {
            GeneralName::DNSName(pattern) if fits(pattern, host) => return true,
            GeneralName::DNSName(_) => has_same_kind |= address.is_none(),
            GeneralName::IPAddress(bytes) if address.as_deref() == Some(*bytes) => return true,
            GeneralName::IPAddress(_) => has_same_kind |= address.is_some(),
            _ => {}
        }
    }
    let common_name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    !has_same_kind && common_name.is_some_and(|pattern| fits(pattern, host))
}

/// A `*` at the start stands for exactly one label.
fn fits(pattern: &str, host: &str) -> bool {
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((label, rest))) => {
            !label.is_empty() && !domain.is_empty() && domain.eq_ignore_ascii_case(rest)
        }
        _ => pattern.eq_ignore_ascii_case(host),
    }
}
