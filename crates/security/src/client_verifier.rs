//! [`SqlClientVerifier`]: checks the certificates of SQL clients, and logs those of a kind that is not supported.
//!
//! A client sends no certificate if the server does not list the kind of its key, and nobody would learn why its login
//! fails. So these kinds are listed too. Nothing about such a certificate can be checked: the handshake goes on, and
//! [`checked_facts`] treats the client as one without a certificate. It can still log in with a password.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::certificate::{Facts, flaw_of_chain};

#[derive(Debug)]
pub(crate) struct SqlClientVerifier {
    /// Checks all certificates with a supported key.
    pub inner: Arc<dyn ClientCertVerifier>,
    pub authorities: Vec<Facts>,
}

/// The contents of a client's certificate after a handshake, unless it has passed without being checked.
pub(crate) fn checked_facts(certificate: &CertificateDer<'_>) -> Option<Facts> {
    Facts::of(certificate).filter(|facts| facts.unsupported_key.is_none())
}

fn is_ignored(certificate: &CertificateDer<'_>) -> bool {
    Facts::of(certificate).is_some_and(|facts| facts.unsupported_key.is_some())
}

impl ClientCertVerifier for SqlClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.inner.verify_client_cert(own, intermediates, now);
        let is_ignored = is_ignored(own);
        if verified.is_err() || is_ignored {
            let chain: Vec<Facts> =
                [own].into_iter().chain(intermediates).map_while(|der| Facts::of(der)).collect();
            if let (Some(first), Some(flaw)) = (chain.first(), flaw_of_chain(&chain, &self.authorities)) {
                // The names in it come from the client.
                tracing::warn!(subject = ?first.names.0, "the certificate of a client {}", flaw.escape_debug());
            }
        }
        if is_ignored { Ok(ClientCertVerified::assertion()) } else { verified }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if is_ignored(certificate) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if is_ignored(certificate) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.inner.supported_verify_schemes();
        // Last, so that a client with a supported key does not choose them.
        schemes.extend([SignatureScheme::ECDSA_NISTP521_SHA512, SignatureScheme::ED448]);
        schemes
    }
}
