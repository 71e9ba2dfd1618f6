//! [`Facts`]: what Holdfast reads in a certificate. rustls checks the signatures.

use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate, X509Version};
use x509_parser::signature_algorithm::SignatureAlgorithm;

use crate::{Error, Result};

/// The name in the certificates of all nodes. Certificates of clients have the same authority, but other names.
pub const NODE: &str = "node";
/// The role whose client certificate may also call the rpc port.
pub const OPERATOR: &str = "root";

/// The contents of a certificate.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The common name of the subject, if it has exactly one.
    pub common_name: Option<String>,
    /// The subject and the issuer, as text.
    pub names: (String, String),
    /// Its common name or one of its DNS names is [`NODE`].
    pub is_node: bool,
    /// The end of its validity, in seconds since 1970.
    pub expires: i64,
    /// Its public key.
    pub public_key: Vec<u8>,
    /// The data for the channel binding `tls-server-end-point` (RFC 5929). Not every kind of signature defines it.
    pub end_point: Option<Vec<u8>>,
    /// It is of X.509 version 1 or 2, which rustls accepts only for a root authority.
    is_old: bool,
    /// The kind of its key, if ring has no code for it.
    pub unsupported_key: Option<&'static str>,
}

impl Facts {
    /// Reads a certificate; `None` if it is not one.
    pub fn of(der: &[u8]) -> Option<Facts> {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let names: Vec<_> = certificate.subject().iter_common_name().collect();
        let common_name = match names.as_slice() {
            [only] => only.as_str().ok().map(str::to_owned),
            _ => None,
        };
        let alternatives = certificate.subject_alternative_name().ok().flatten();
        let is_named =
            alternatives.is_some_and(|all| all.value.general_names.contains(&GeneralName::DNSName(NODE)));
        Some(Facts {
            is_node: is_named || common_name.as_deref() == Some(NODE),
            common_name,
            names: (certificate.subject().to_string(), certificate.issuer().to_string()),
            expires: certificate.validity().not_after.timestamp(),
            public_key: certificate.public_key().subject_public_key.data.to_vec(),
            end_point: signature_hash(&certificate).map(|hash| digest::digest(hash, der).as_ref().to_vec()),
            is_old: certificate.version() != X509Version::V3,
            unsupported_key: unsupported_key(&certificate),
        })
    }

    /// Why it cannot identify a node or a client, as the rest of a sentence about it.
    pub fn flaw(&self) -> Option<String> {
        let old = "is of X.509 version 1, which is not supported: make it again as version 3, with an extension such as \
                   basicConstraints=CA:FALSE";
        let key = self.unsupported_key.map(|key| format!("has {key}, which is not supported: {KEYS}"));
        key.or_else(|| self.is_old.then(|| old.to_owned()))
    }
}

const KEYS: &str = "use a key of P-256, P-384, Ed25519 or RSA";

/// The same for a certificate that is followed by its intermediate authorities, and for the root that has signed them.
pub fn flaw_of_chain(chain: &[Facts], authorities: &[Facts]) -> Option<String> {
    let (own, intermediates) = chain.split_first()?;
    let issuer = &chain.last()?.names.1;
    let of_intermediates = || {
        let (name, flaw) = intermediates.iter().find_map(|facts| Some((&facts.names.0, facts.flaw()?)))?;
        Some(format!("is signed by the authority `{name}`, whose certificate {flaw}"))
    };
    let of_root = || {
        let key = authorities
            .iter()
            .filter(|root| root.names.0 == *issuer)
            .find_map(|root| root.unsupported_key)?;
        Some(format!("is signed by the authority `{issuer}`, which has {key}. That is not supported: {KEYS}"))
    };
    own.flaw().or_else(of_intermediates).or_else(of_root)
}

/// The kind of its key, if ring has no code for it.
pub fn unsupported_key(certificate: &X509Certificate<'_>) -> Option<&'static str> {
    let algorithm = &certificate.public_key().algorithm;
    let curve = algorithm.parameters.as_ref().and_then(|any| any.as_oid().ok()).map(|oid| oid.to_id_string());
    match (algorithm.algorithm.to_id_string().as_str(), curve.as_deref()) {
        // ECDSA with P-256 or P-384.
        ("1.2.840.10045.2.1", Some("1.2.840.10045.3.1.7" | "1.3.132.0.34")) => None,
        ("1.2.840.10045.2.1", Some("1.3.132.0.35")) => Some("a P-521 key"),
        ("1.2.840.10045.2.1", _) => Some("a key of an unusual elliptic curve"),
        ("1.3.101.113", _) => Some("an Ed448 key"),
        _ => None,
    }
}

fn signature_hash(certificate: &X509Certificate<'_>) -> Option<&'static digest::Algorithm> {
    let algorithm = match SignatureAlgorithm::try_from(&certificate.signature_algorithm) {
        Ok(SignatureAlgorithm::RSASSA_PSS(parameters)) => parameters.hash_algorithm_oid().to_id_string(),
        _ => certificate.signature_algorithm.algorithm.to_id_string(),
    };
    // With RSA, with ECDSA, and alone.
    match algorithm.as_str() {
        // RFC 5929 replaces MD5 and SHA-1.
        "1.2.840.113549.1.1.4" | "1.2.840.113549.1.1.5" | "1.2.840.10045.4.1" => Some(&SHA256),
        "1.2.840.113549.1.1.11" | "1.2.840.10045.4.3.2" | "2.16.840.1.101.3.4.2.1" => Some(&SHA256),
        "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" | "2.16.840.1.101.3.4.2.2" => Some(&SHA384),
        "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" | "2.16.840.1.101.3.4.2.3" => Some(&SHA512),
        _ => None,
    }
}

/// The certificates of a PEM file, at least one. `what` names the file in the error.
pub fn parse_all(pem: &[u8], what: &str) -> Result<Vec<(CertificateDer<'static>, Facts)>> {
    let read = |der: std::result::Result<CertificateDer<'static>, _>| {
        let der = der.ok()?;
        Facts::of(&der).map(|facts| (der, facts))
    };
    let all: Option<Vec<_>> = CertificateDer::pem_slice_iter(pem).map(read).collect();
    all.filter(|all| !all.is_empty())
        .ok_or_else(|| Error(format!("{what} is not a certificate in PEM format")))
}
