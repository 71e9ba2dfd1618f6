//! Makes an authority, and certificates for nodes and clients. All keys are ECDSA P-256.

use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};

use crate::certificate::{NODE, parse_all};
use crate::{Error, Pem, Result};

/// A certificate is valid from so long before it is made, for machines whose clocks are behind.
const EARLIER: Duration = Duration::from_secs(3600);
/// A longer lifetime is a mistake.
const LIFETIME_MAX: Duration = Duration::from_secs(100 * 366 * 24 * 3600);

/// When a certificate is valid.
#[derive(Clone, Copy, Debug)]
pub struct Validity {
    /// The present, since 1970.
    pub now: Duration,
    /// How long from now.
    pub lifetime: Duration,
}

/// A new certificate and its key, in PEM format.
#[derive(Clone)]
pub struct Issued {
    /// The certificate.
    pub certificate: String,
    /// Its private key.
    pub key: String,
    /// The last day of its validity, such as `2031-05-17`.
    pub expires: String,
}

fn failed(error: rcgen::Error) -> Error {
    Error(format!("cannot make the certificate: {error}"))
}

fn parameters(name: &str, hosts: Vec<String>, validity: Validity) -> Result<CertificateParams> {
    if validity.lifetime > LIFETIME_MAX {
        return Err(Error("the lifetime is longer than 100 years".to_owned()));
    }
    let mut parameters = CertificateParams::new(hosts).map_err(failed)?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::OrganizationName, "Holdfast");
    parameters.distinguished_name.push(DnType::CommonName, name);
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    parameters.not_before = epoch + validity.now.saturating_sub(EARLIER);
    parameters.not_after = epoch + validity.now + validity.lifetime;
    Ok(parameters)
}

/// Makes an authority.
///
/// # Errors
/// If the lifetime is too long.
pub fn authority(validity: Validity) -> Result<Issued> {
    let key = KeyPair::generate().map_err(failed)?;
    // Clients look for an authority by its name, so a new one must not have the name of the old one.
    let mark: String = key.public_key_raw().iter().rev().take(4).map(|byte| format!("{byte:02x}")).collect();
    let mut parameters = parameters(&format!("Holdfast CA {mark}"), Vec::new(), validity)?;
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let certificate = parameters.self_signed(&key).map_err(failed)?.pem();
    Ok(Issued { certificate, key: key.serialize_pem(), expires: parameters.not_after.date().to_string() })
}

/// An authority that can sign.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificates: Vec<u8>,
    /// When it expires, since 1970.
    expires: Duration,
}

impl Authority {
    /// The authority among `certificates` that has this key. Both are in PEM format.
    ///
    /// # Errors
    /// If none has it.
    pub fn new(certificates: &[u8], key: &[u8]) -> Result<Authority> {
        let all = parse_all(certificates, "ca.crt")?;
        let key = KeyPair::from_pem(&String::from_utf8_lossy(key)).map_err(|_| {
            Error(match all.first().and_then(|(_, facts)| facts.unsupported_key) {
                Some(key) => format!("the authority has {key}, which is not supported"),
                None => "the key of the authority is not an unencrypted private key in PKCS #8 PEM format"
                    .to_owned(),
            })
        })?;
        let found = all.iter().find(|(_, facts)| facts.public_key == key.public_key_raw());
        let (der, facts) =
            found.ok_or_else(|| Error("the key of the authority does not fit ca.crt".to_owned()))?;
        Ok(Authority {
            issuer: Issuer::from_ca_cert_der(der, key).map_err(failed)?,
            certificates: certificates.to_vec(),
            expires: Duration::from_secs(u64::try_from(facts.expires).unwrap_or(0)),
        })
    }

    /// Makes a certificate for nodes that clients reach under these names and addresses, or as localhost.
    ///
    /// # Errors
    /// If a host is neither a name nor an address, or the authority has expired.
    pub fn node(&self, hosts: &[String], validity: Validity) -> Result<Issued> {
        let is_host =
            |host: &str| rustls::pki_types::ServerName::try_from(host.trim_start_matches("*.")).is_ok();
        if let Some(wrong) = hosts.iter().find(|host| !is_host(host)) {
            return Err(Error(format!(
                "`{wrong}` is neither a host name nor an IP address; leave out any port"
            )));
        }
        let local = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
        let all = hosts.iter().chain(local.iter().filter(|host| !hosts.contains(host)));
        self.sign(NODE, all.cloned().collect(), vec![ServerAuth, ClientAuth], validity)
    }

    /// Makes a certificate with which a client logs in as this role.
    ///
    /// # Errors
    /// If the name is that of the nodes, or the authority has expired.
    pub fn client(&self, role: &str, validity: Validity) -> Result<Issued> {
        if role == NODE {
            return Err(Error(format!("the name `{NODE}` is reserved for the certificates of nodes")));
        }
        self.sign(role, Vec::new(), vec![ClientAuth], validity)
    }

    /// A certificate of this authority as [`Tls`](crate::Tls) needs it.
    pub fn identity(&self, issued: Issued) -> Pem {
        Pem {
            authorities: self.certificates.clone(),
            certificate: issued.certificate.into(),
            key: issued.key.into(),
            name: "the new certificate".to_owned(),
        }
    }

    fn sign(
        &self,
        name: &str,
        hosts: Vec<String>,
        purposes: Vec<ExtendedKeyUsagePurpose>,
        validity: Validity,
    ) -> Result<Issued> {
        let left = self.expires.checked_sub(validity.now).ok_or_else(|| {
            Error(
                "the authority has expired; `holdfast cert create-ca --overwrite` makes a new one".to_owned(),
            )
        })?;
        let mut parameters =
            parameters(name, hosts, Validity { lifetime: validity.lifetime.min(left), ..validity })?;
        parameters.is_ca = IsCa::ExplicitNoCa;
        parameters.use_authority_key_identifier_extension = true;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = purposes;
        let key = KeyPair::generate().map_err(failed)?;
        let certificate = parameters.signed_by(&key, &self.issuer).map_err(failed)?.pem();
        Ok(Issued { certificate, key: key.serialize_pem(), expires: parameters.not_after.date().to_string() })
    }
}
