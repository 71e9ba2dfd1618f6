//! The client's side of TLS with a PostgreSQL server, by the rules of libpq.
//!
//! rustls has the rules of the web. They refuse what PostgreSQL's manual tells people to make: a certificate of X.509
//! version 1, one that is its own authority, and one that has its host only in the common name. So where rustls refuses
//! a certificate, `chain` and `host_name` decide as libpq does. Nodes never use these rules among each other.

mod chain;
mod host_name;

use std::io;
use std::sync::Arc;

use ring::signature::{self, UnparsedPublicKey};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::certificate::{parse_all, unsupported_key};
use crate::client::{self, Verify, provider};
use crate::{Error, Result};

/// The result of a step of the handshake.
type TlsResult<T> = std::result::Result<T, rustls::Error>;

/// `rsa_pss_pss_sha256`, for RSA keys that are restricted to PSS. rustls has no name for it.
const RSA_PSS_PSS_SHA256: u16 = 0x0809;

/// The options of a connection string that concern TLS.
pub struct Options<'a> {
    /// What `sslmode` requires of the server's certificate.
    pub verify: Verify,
    /// `sslrootcert` in PEM format. Without it, the authorities of the system are trusted.
    pub authorities: Option<&'a [u8]>,
    /// `sslcert` and `sslkey` in PEM format.
    pub identity: Option<(&'a [u8], &'a [u8])>,
    /// `channel_binding=require`
    pub requires_binding: bool,
}

/// The settings of a client. It blocks if it reads the authorities of the system.
///
/// # Errors
/// If a certificate or the key cannot be used.
pub fn config(options: &Options<'_>) -> Result<ClientConfig> {
    let authorities = match (options.verify, options.authorities) {
        (Verify::Node, pem) => {
            return client::config(Verify::Node, pem.unwrap_or_default(), options.identity);
        }
        (Verify::Nothing, _) => Vec::new(),
        (_, Some(pem)) => certificates(pem, "the file of the authority")?,
        (_, None) => client::system_authorities()?,
    };
    let authenticates = options.verify != Verify::Nothing || options.requires_binding;
    let verifier = Verifier { verify: options.verify, authorities, authenticates };
    let identity = options.identity.map(|(certificate, key)| certified_key(certificate, key));
    client::with_verifier(Arc::new(verifier), identity.transpose()?)
}

/// Whether a handshake has failed for a reason that libpq has too: the certificate is out of date, or no trusted
/// authority has signed it. Any other failure may be due to an algorithm that only OpenSSL has.
pub fn fails_in_libpq_too(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()),
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::Expired | CertificateError::NotValidYet
        ))
    )
}

fn certificates(pem: &[u8], name: &str) -> Result<Vec<CertificateDer<'static>>> {
    Ok(parse_all(pem, name)?.into_iter().map(|(der, _)| der).collect())
}

/// The server judges the client's certificate, so it may be of any version.
fn certified_key(certificate: &[u8], key: &[u8]) -> Result<CertifiedKey> {
    let wrong = |what: &str| Error(format!("the key of the client's certificate {what}"));
    let chain = certificates(certificate, "the client's certificate")?;
    let key = client::private_key(key, "the client's certificate")?;
    let key = provider().key_provider.load_private_key(key);
    let key = key.map_err(|_| wrong("is not supported: use a key of P-256, P-384, Ed25519 or RSA"))?;
    let certified = chain.first().and_then(|der| parse(der).ok()).map(|own| own.public_key().raw.to_vec());
    if key.public_key().is_some_and(|public| Some(public.to_vec()) != certified) {
        return Err(wrong("belongs to another certificate"));
    }
    Ok(CertifiedKey::new(chain, key))
}

fn parse(der: &[u8]) -> TlsResult<X509Certificate<'_>> {
    let (_, certificate) = X509Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)?;
    Ok(certificate)
}

#[derive(Debug)]
struct Verifier {
    verify: Verify,
    authorities: Vec<CertificateDer<'static>>,
    /// The certificate or channel binding must prove who the server is. Otherwise only encryption is wanted.
    authenticates: bool,
}

impl Verifier {
    /// Checks a signature of the handshake. `with_usual_key` decides for the keys that rustls can use.
    fn verify_signature(
        &self,
        message: &[u8],
        certificate: &[u8],
        signed: &DigitallySignedStruct,
        with_usual_key: impl FnOnce(&X509Certificate<'_>) -> TlsResult<HandshakeSignatureValid>,
    ) -> TlsResult<HandshakeSignatureValid> {
        let own = parse(certificate)?;
        if u16::from(signed.scheme) == RSA_PSS_PSS_SHA256 {
            let key: &[u8] = &own.public_key().subject_public_key.data;
            let key = UnparsedPublicKey::new(&signature::RSA_PSS_2048_8192_SHA256, key);
            return verdict(key.verify(message, signed.signature()).is_ok());
        }
        let Some(kind) = unsupported_key(&own) else { return with_usual_key(&own) };
        // The signature proves that the server has the key of its certificate. Where any certificate is accepted, that
        // proves nothing: an impostor would sign with a key of its own.
        if self.authenticates {
            Err(rustls::Error::General(format!(
                "the server's certificate has {kind}, which cannot be verified"
            )))
        } else {
            Ok(HandshakeSignatureValid::assertion())
        }
    }
}

fn verdict(is_valid: bool) -> TlsResult<HandshakeSignatureValid> {
    if is_valid {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> TlsResult<ServerCertVerified> {
        if self.verify == Verify::Nothing {
            return Ok(ServerCertVerified::assertion());
        }
        // rustls does not look at the dates of a root.
        let is_current = |der: &[u8]| parse(der).is_ok_and(|root| chain::check_dates(&root, now).is_ok());
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(self.authorities.iter().filter(|der| is_current(&der[..])).cloned());
        let algorithms = provider().signature_verification_algorithms;
        let of_the_web = client::Verifier { verify: self.verify, roots: Arc::new(roots), algorithms };
        if let Ok(verified) = of_the_web.verify_server_cert(own, intermediates, host, ocsp, now) {
            return Ok(verified);
        }
        chain::verify(own, intermediates, &self.authorities, now)?;
        if self.verify == Verify::Host && !host_name::matches(&parse(own)?, &host.to_str()) {
            let message = format!("server certificate does not match host name \"{}\"", host.to_str());
            return Err(rustls::Error::General(message));
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> TlsResult<HandshakeSignatureValid> {
        self.verify_signature(message, certificate, signed, |own| {
            // A scheme of TLS 1.2 does not name the curve, so it may have several algorithms.
            let key: &[u8] = &own.public_key().subject_public_key.data;
            let schemes = provider().signature_verification_algorithms.mapping;
            let mut algorithms =
                schemes.iter().filter(|(scheme, _)| *scheme == signed.scheme).flat_map(|(_, all)| all.iter());
            verdict(
                algorithms
                    .any(|algorithm| algorithm.verify_signature(key, message, signed.signature()).is_ok()),
            )
        })
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> TlsResult<HandshakeSignatureValid> {
        self.verify_signature(message, certificate, signed, |own| {
            let key = SubjectPublicKeyInfoDer::from(own.public_key().raw);
            verify_tls13_signature_with_raw_key(
                message,
                &key,
                signed,
                &provider().signature_verification_algorithms,
            )
        })
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = provider().signature_verification_algorithms.supported_schemes();
        schemes.extend([
            SignatureScheme::from(RSA_PSS_PSS_SHA256),
            SignatureScheme::ECDSA_NISTP521_SHA512,
            SignatureScheme::ED448,
        ]);
        schemes
    }
}
