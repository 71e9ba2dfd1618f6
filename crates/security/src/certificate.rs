//! [`Facts`]: what Holdfast reads in a certificate. rustls checks the signatures.

use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};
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
        })
    }
}

fn signature_hash(certificate: &X509Certificate<'_>) -> Option<&'static digest::Algorithm> {
    let algorithm = match SignatureAlgorithm::try_from(&certificate.signature_algorithm) {
        Ok(SignatureAlgorithm::RSASSA_PSS(parameters)) => parameters.hash_algorithm_oid().to_id_string(),
        _ => certificate.signature_algorithm.algorithm.to_id_string(),
    };
    // With RSA, with ECDSA, and alone.
    match algorithm.as_str() {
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
