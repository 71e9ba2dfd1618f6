//! The client's side of TLS: for nodes that connect to each other or to other servers, and for commands.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use base::env::Stream;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_rustls::TlsConnector;

use crate::certificate::{Facts, NODE, parse_all};
use crate::{Error, Result};

/// Where Debian, Red Hat, SUSE and Alpine keep the certificates of the authorities.
const SYSTEM_AUTHORITIES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// What a client requires of the server's certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verify {
    /// Nothing: libpq's `sslmode=require`.
    Nothing,
    /// A trusted authority has signed it: `verify-ca`.
    Authority,
    /// It also has the host name: `verify-full`.
    Host,
    /// A trusted authority has signed it for a node. The address does not matter, because nodes change theirs.
    Node,
}

/// The settings of a client. `authorities` and `identity` (a certificate and its key) are in PEM format.
///
/// # Errors
/// If they cannot be read.
pub fn config(verify: Verify, authorities: &[u8], identity: Option<(&[u8], &[u8])>) -> Result<ClientConfig> {
    let roots = match verify {
        Verify::Nothing => Arc::new(RootCertStore::empty()),
        _ => roots(authorities)?,
    };
    trusting(verify, roots, identity)
}

/// The same with the authorities of the system, and those of `SSL_CERT_FILE`. It reads their files, so it blocks.
///
/// # Errors
/// If `SSL_CERT_FILE` or the identity cannot be read.
pub fn system_config(verify: Verify, identity: Option<(&[u8], &[u8])>) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(system_authorities()?);
    trusting(verify, Arc::new(roots), identity)
}

pub(crate) fn system_authorities() -> Result<Vec<CertificateDer<'static>>> {
    let mut files = Vec::from_iter(SYSTEM_AUTHORITIES.iter().find_map(|path| std::fs::read(path).ok()));
    if let Some(path) = std::env::var_os("SSL_CERT_FILE").filter(|path| !path.is_empty()).map(PathBuf::from) {
        let unreadable = |error| Error(format!("cannot read SSL_CERT_FILE {}: {error}", path.display()));
        files.push(std::fs::read(&path).map_err(unreadable)?);
    }
    Ok(files
        .iter()
        .flat_map(|pem| CertificateDer::pem_slice_iter(pem).map_while(|found| found.ok()))
        .collect())
}

/// The handshake with a server. Also returns the hash of its certificate, for the channel binding of SCRAM.
///
/// # Errors
/// If it fails.
pub async fn connect(
    stream: Stream,
    host: &str,
    config: ClientConfig,
) -> io::Result<(Stream, Option<Vec<u8>>)> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
    let end_point = certificate.and_then(|own| Facts::of(own)?.end_point);
    Ok((Box::new(stream), end_point))
}

fn trusting(
    verify: Verify,
    roots: Arc<RootCertStore>,
    identity: Option<(&[u8], &[u8])>,
) -> Result<ClientConfig> {
    let verifier = Verifier { verify, roots, algorithms: provider().signature_verification_algorithms };
    let identity =
        identity.map(|(certificate, key)| certified_key(certificate, key, "the client's certificate"));
    with_verifier(Arc::new(verifier), identity.transpose()?)
}

pub(crate) fn with_verifier(
    verifier: Arc<dyn ServerCertVerifier>,
    identity: Option<CertifiedKey>,
) -> Result<ClientConfig> {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| Error(error.to_string()))?;
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    let mut config = match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    Ok(config)
}

#[expect(
    deprecated,
    reason = "it lacks only post-quantum key exchange; see docs/contributing/dependencies.md"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

pub(crate) fn roots(pem: &[u8]) -> Result<Arc<RootCertStore>> {
    let mut roots = RootCertStore::empty();
    for (der, _) in parse_all(pem, "the file of the authority")? {
        roots
            .add(der)
            .map_err(|error| Error(format!("the certificate of an authority is unusable: {error}")))?;
    }
    Ok(Arc::new(roots))
}

/// A certificate with its key. `name` names it in errors.
pub(crate) fn certified_key(certificate: &[u8], key: &[u8], name: &str) -> Result<CertifiedKey> {
    let (chain, facts): (Vec<_>, Vec<_>) = parse_all(certificate, name)?.into_iter().unzip();
    if let Some(flaw) = facts.first().and_then(Facts::flaw) {
        return Err(Error(format!("{name} {flaw}")));
    }
    let key = private_key(key, name)?;
    CertifiedKey::from_der(chain, key, &provider()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            Error(format!("the key of {name} belongs to another certificate"))
        }
        other => Error(format!("{name} or its key is unusable: {other}")),
    })
}

/// Reads the key of the certificate that errors call `name`.
pub(crate) fn private_key(pem: &[u8], name: &str) -> Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(pem)
        .map_err(|_| Error(format!("the key of {name} is not an unencrypted private key in PEM format")))
}

#[derive(Debug)]
pub(crate) struct Verifier {
    pub verify: Verify,
    pub roots: Arc<RootCertStore>,
    pub algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> std::result::Result<ServerCertVerified, rustls::Error> {
        let facts = Facts::of(own);
        if let Some(flaw) = facts.as_ref().and_then(Facts::flaw) {
            return Err(rustls::Error::General(format!("the server's certificate {flaw}")));
        }
        if self.verify != Verify::Nothing {
            let parsed = ParsedCertificate::try_from(own)?;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
            if self.verify == Verify::Host {
                verify_server_name(&parsed, host)?;
            }
        }
        if self.verify == Verify::Node && !facts.is_some_and(|facts| facts.is_node) {
            return Err(rustls::Error::General(format!("the certificate does not have the name `{NODE}`")));
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> std::result::Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> std::result::Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
