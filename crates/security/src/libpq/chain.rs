//! Finds a chain from a server's certificate to a trusted authority, for certificates that rustls refuses.
//!
//! As in OpenSSL, the server's certificate and the root may be of version 1, and the server's certificate may be an
//! authority. Whatever is not checked here, such as name constraints, makes a chain unusable.

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::prelude::{ParsedExtension, X509Certificate, X509Error, X509Name, X509Version};
use x509_parser::public_key::PublicKey;

use super::{TlsResult, parse};

/// The search tries so many issuers at most, whatever the server has sent.
const ISSUERS_MAX: usize = 64;
/// Two OIDs of RSA with SHA-1. Such signatures can be forged.
const RSA_WITH_SHA1: [&str; 2] = ["1.2.840.113549.1.1.5", "1.3.14.3.2.29"];
const RSA_PSS: &str = "1.2.840.113549.1.1.10";

/// Checks that one of the `authorities` vouches for the certificate of a server.
pub(super) fn verify(
    own: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
    now: UnixTime,
) -> TlsResult<()> {
    let server = parse(own)?;
    check_dates(&server, now)?;
    check_extensions(&server, false)?;
    if is_self_issued(&server) && authorities.iter().any(|trusted| trusted[..] == own[..]) {
        return Ok(());
    }
    let roots = authorities.iter().filter_map(|der| parse(der).ok());
    // A root that the server sends along vouches for nothing.
    let others = intermediates.iter().filter_map(|der| parse(der).ok()).filter(|sent| !is_self_issued(sent));
    let issuers: Vec<Issuer<'_>> = roots
        .map(|certificate| Issuer { certificate, is_trusted: true })
        .chain(others.map(|certificate| Issuer { certificate, is_trusted: false }))
        .collect();
    Search { issuers: &issuers, now, tried: 0 }.climb(&server, 0)
}

pub(super) fn check_dates(certificate: &X509Certificate<'_>, now: UnixTime) -> TlsResult<()> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now < certificate.validity().not_before.timestamp() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now > certificate.validity().not_after.timestamp() {
        return Err(CertificateError::Expired.into());
    }
    Ok(())
}

struct Issuer<'a> {
    certificate: X509Certificate<'a>,
    is_trusted: bool,
}

struct Search<'s, 'a> {
    issuers: &'s [Issuer<'a>],
    now: UnixTime,
    tried: usize,
}

impl Search<'_, '_> {
    /// Continues a chain that ends with `last`, and has so many `intermediates`.
    fn climb(&mut self, last: &X509Certificate<'_>, intermediates: u32) -> TlsResult<()> {
        let mut failure = rustls::Error::from(CertificateError::UnknownIssuer);
        let issuers = self.issuers;
        for issuer in issuers.iter().filter(|issuer| is_same(issuer.certificate.subject(), last.issuer())) {
            match self.climb_through(issuer, last, intermediates) {
                Ok(()) => return Ok(()),
                // OpenSSL may accept a chain that is not supported here, so that failure is the one to report.
                Err(_) if matches!(failure, rustls::Error::General(_)) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    fn climb_through(
        &mut self,
        issuer: &Issuer<'_>,
        last: &X509Certificate<'_>,
        intermediates: u32,
    ) -> TlsResult<()> {
        let certificate = &issuer.certificate;
        self.tried += 1;
        if self.tried > ISSUERS_MAX {
            return Err(refused(last, "has too many issuers"));
        }
        check_signature(last, certificate)?;
        check_dates(certificate, self.now)?;
        check_extensions(certificate, true)?;
        let may_sign = match certificate.basic_constraints() {
            Ok(Some(limits)) => {
                limits.value.ca && limits.value.path_len_constraint.is_none_or(|max| intermediates <= max)
            }
            Ok(None) => {
                issuer.is_trusted && is_self_issued(certificate) && certificate.version() == X509Version::V1
            }
            Err(_) => false,
        };
        if !may_sign {
            return Err(refused(certificate, "may not sign certificates at this place of a chain"));
        }
        if issuer.is_trusted { Ok(()) } else { self.climb(certificate, intermediates + 1) }
    }
}

fn check_signature(signed: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> TlsResult<()> {
    let unsupported = || refused(signed, "has a kind of signature that is not supported");
    let algorithm = signed.signature_algorithm.algorithm.to_id_string();
    let is_short = matches!(issuer.public_key().parsed(), Ok(PublicKey::RSA(key)) if key.key_size() < 2048);
    if is_short || RSA_WITH_SHA1.contains(&algorithm.as_str()) {
        return Err(unsupported());
    }
    match signed.verify_signature(Some(issuer.public_key())) {
        Ok(()) => Ok(()),
        // Another authority has the same name. But with PSS, ring also refuses all lengths of the salt except one.
        Err(X509Error::SignatureVerificationError) if algorithm != RSA_PSS => {
            Err(CertificateError::UnknownIssuer.into())
        }
        Err(_) => Err(unsupported()),
    }
}

fn check_extensions(certificate: &X509Certificate<'_>, is_issuer: bool) -> TlsResult<()> {
    for extension in certificate.extensions() {
        let allows = match extension.parsed_extension() {
            ParsedExtension::KeyUsage(usage) if is_issuer => usage.key_cert_sign(),
            ParsedExtension::KeyUsage(usage) => {
                usage.digital_signature() || usage.key_encipherment() || usage.key_agreement()
            }
            ParsedExtension::ExtendedKeyUsage(usage) => usage.server_auth,
            ParsedExtension::BasicConstraints(_)
            | ParsedExtension::CertificatePolicies(_)
            | ParsedExtension::SubjectAlternativeName(_) => true,
            ParsedExtension::NameConstraints(_) | ParsedExtension::ParseError { .. } => false,
            _ => !extension.critical,
        };
        if !allows {
            let oid = extension.oid.to_id_string();
            return Err(refused(certificate, &format!("cannot be used here because of its extension {oid}")));
        }
    }
    Ok(())
}

fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    is_same(certificate.subject(), certificate.issuer())
}

/// OpenSSL ignores the case of names, and the types of their strings.
fn is_same(a: &X509Name<'_>, b: &X509Name<'_>) -> bool {
    a.to_string().eq_ignore_ascii_case(&b.to_string())
}

fn refused(certificate: &X509Certificate<'_>, why: &str) -> rustls::Error {
    rustls::Error::General(format!("the certificate `{}` {why}", certificate.subject()))
}
