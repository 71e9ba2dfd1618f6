//! [`Tls`]: the handshakes of a node with one set of certificates.
//!
//! | port | the client's certificate |
//! |---|---|
//! | SQL | may be missing. If it is there, a trusted authority must have signed it |
//! | rpc | is required: of a node, or of the role root |
//! | HTTP | is not asked for |
//!
//! Sessions are never resumed, so each connection is checked against the present authorities.

use std::io;
use std::sync::Arc;

use base::env::Stream;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ProtocolVersion, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::certificate::{Facts, NODE, OPERATOR, flaw_of_chain, parse_all};
use crate::client::{self, Verifier, Verify, certified_key, provider, roots};
use crate::client_verifier::{SqlClientVerifier, checked_facts};
use crate::{Error, Result};

/// The name of PostgreSQL's protocol in ALPN.
const POSTGRESQL: &[u8] = b"postgresql";

/// An identity and the authorities that it trusts, in PEM format.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    /// The certificates of the authorities.
    pub authorities: Vec<u8>,
    /// The own certificate, followed by those of intermediate authorities.
    pub certificate: Vec<u8>,
    /// Its private key.
    pub key: Vec<u8>,
    /// The name of the certificate in errors.
    pub name: String,
}

/// What the handshake with a SQL client has established.
#[derive(Clone, Debug, Default)]
pub struct Encrypted {
    /// Such as `TLSv1.3`.
    pub version: &'static str,
    /// The cipher suite.
    pub cipher: String,
    /// The client has named PostgreSQL's protocol in ALPN.
    pub names_protocol: bool,
    /// The common name in the client's certificate.
    pub client_name: Option<String>,
    /// The subject and the issuer of the client's certificate, if it has sent one.
    pub client: Option<(String, String)>,
    /// The hash of the server's certificate, for the channel binding of SCRAM.
    pub end_point: Option<Vec<u8>>,
}

/// The TLS configurations of a node's ports and outgoing connections, for one set of certificates.
pub struct Tls {
    sql: TlsAcceptor,
    rpc: TlsAcceptor,
    http: TlsAcceptor,
    connector: TlsConnector,
    end_point: Option<Vec<u8>>,
    /// When the node's certificate expires, in seconds since 1970.
    pub node_expires: i64,
    /// The same for the authority that has signed it.
    pub authority_expires: i64,
}

impl Tls {
    /// Checks the certificates as other nodes will.
    ///
    /// # Errors
    /// If other nodes would not accept them.
    pub fn new(pem: &Pem) -> Result<Tls> {
        let name = &pem.name;
        let roots = roots(&pem.authorities)?;
        let identity = certified_key(&pem.certificate, &pem.key, name)?;
        let (chain, facts): (Vec<_>, Vec<_>) = parse_all(&pem.certificate, name)?.into_iter().unzip();
        let (Some((own, intermediates)), Some(first), Some(last)) =
            (chain.split_first(), facts.first(), facts.last())
        else {
            return Err(Error(format!("{name} is empty")));
        };
        if !first.is_node {
            return Err(Error(format!(
                "{name} is not for a node: it needs the common name or DNS name `{NODE}`"
            )));
        }
        let clients = || WebPkiClientVerifier::builder_with_provider(roots.clone(), provider());
        let unusable = |error: rustls::server::VerifierBuilderError| Error(error.to_string());
        let (required, optional) = (clients().build(), clients().allow_unauthenticated().build());
        let (required, optional) = (required.map_err(unusable)?, optional.map_err(unusable)?);

        let algorithms = provider().signature_verification_algorithms;
        let as_server = Verifier { verify: Verify::Node, roots: roots.clone(), algorithms };
        let now = UnixTime::now();
        let checked = as_server.verify_server_cert(own, intermediates, &any_node(), &[], now);
        let checked = checked.and_then(|_| required.verify_client_cert(own, intermediates, now));
        let authorities: Vec<Facts> =
            parse_all(&pem.authorities, "ca.crt")?.into_iter().map(|(_, facts)| facts).collect();
        let why = |error| flaw_of_chain(&facts, &authorities).unwrap_or_else(|| explain(&error));
        checked.map_err(|error| Error(format!("{name} {}", why(error))))?;

        let identity = Arc::new(SingleCertAndKey::from(identity));
        let acceptor = |clients: Arc<dyn ClientCertVerifier>, protocols: &[&[u8]]| {
            let builder =
                ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
            let builder = builder.map_err(|error| Error(error.to_string()))?;
            let mut config = builder.with_client_cert_verifier(clients).with_cert_resolver(identity.clone());
            config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
            (config.session_storage, config.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
            Ok(TlsAcceptor::from(Arc::new(config)))
        };
        let issuers = authorities.iter().filter(|authority| authority.names.0 == last.names.1);
        let root_expires = issuers.map(|authority| authority.expires).max().unwrap_or(last.expires);
        Ok(Tls {
            sql: acceptor(Arc::new(SqlClientVerifier { inner: optional, authorities }), &[POSTGRESQL])?,
            // gRPC clients require HTTP/2 in ALPN. Nodes name no protocol, which is accepted too.
            rpc: acceptor(required, &[b"h2".as_slice()])?,
            http: acceptor(WebPkiClientVerifier::no_client_auth(), &[])?,
            connector: connector(pem)?,
            end_point: first.end_point.clone(),
            node_expires: first.expires,
            authority_expires: facts.iter().skip(1).map(|facts| facts.expires).fold(root_expires, i64::min),
        })
    }

    /// The handshake with a client of the SQL port.
    ///
    /// # Errors
    /// If it fails.
    pub async fn accept_sql(&self, stream: Stream) -> io::Result<(Stream, Encrypted)> {
        let stream = self.sql.accept(stream).await?;
        let connection = stream.get_ref().1;
        let client = client_of(connection);
        let suite = connection.negotiated_cipher_suite().and_then(|suite| suite.suite().as_str());
        let encrypted = Encrypted {
            version: match connection.protocol_version() {
                Some(ProtocolVersion::TLSv1_2) => "TLSv1.2",
                _ => "TLSv1.3",
            },
            cipher: suite.unwrap_or_default().replace("TLS13_", "TLS_"),
            names_protocol: connection.alpn_protocol() == Some(POSTGRESQL),
            client_name: client.as_ref().and_then(|facts| facts.common_name.clone()),
            client: client.map(|facts| facts.names),
            end_point: self.end_point.clone(),
        };
        Ok((Box::new(stream), encrypted))
    }

    pub(crate) async fn accept_rpc(&self, stream: Stream) -> io::Result<Stream> {
        let stream = self.rpc.accept(stream).await?;
        let is_trusted = |facts: Facts| facts.is_node || facts.common_name.as_deref() == Some(OPERATOR);
        if !client_of(stream.get_ref().1).is_some_and(is_trusted) {
            return Err(io::Error::other(format!(
                "the certificate is neither for a node nor for {OPERATOR}"
            )));
        }
        Ok(Box::new(stream))
    }

    pub(crate) async fn accept_http(&self, stream: Stream) -> io::Result<Stream> {
        Ok(Box::new(self.http.accept(stream).await?))
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.connector.clone()
    }
}

/// Connects to the rpc ports of nodes with this identity.
pub(crate) fn connector(pem: &Pem) -> Result<TlsConnector> {
    let config = client::config(Verify::Node, &pem.authorities, Some((&pem.certificate, &pem.key)))?;
    Ok(TlsConnector::from(Arc::new(config)))
}

/// The host name in handshakes between nodes. It is not compared with anything.
pub(crate) fn any_node() -> ServerName<'static> {
    ServerName::try_from(NODE).expect("a valid DNS name")
}

fn client_of(connection: &rustls::ServerConnection) -> Option<Facts> {
    checked_facts(connection.peer_certificates()?.first()?)
}

/// What is wrong with a certificate, as the rest of a sentence about it.
fn explain(error: &rustls::Error) -> String {
    let rustls::Error::InvalidCertificate(why) = error else { return format!("is unusable: {error}") };
    match why {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired".to_owned(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet; check the clock of this machine".to_owned()
        }
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "is not signed by an authority of ca.crt".to_owned()
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "must allow both server authentication and client authentication".to_owned()
        }
        other => format!("is unusable: {other}"),
    }
}
