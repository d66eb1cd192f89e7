//! A server's certificate and authorities, and their checks.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};
use tracing::warn;

use super::chain::{Expiry, Link, expiries, links};
use super::security::SecurityOptions;
use crate::{pem, tls};

#[derive(Debug)]
pub(super) struct Tls {
    pub(super) accepting: Arc<ServerConfig>,
    pub(super) connecting: Arc<ClientConfig>,
    /// Connections without TLS are allowed too.
    pub(super) is_optional: bool,
    pub(super) authenticates_clients: bool,
    identity: Arc<CertifiedKey>,
    /// Of this server's certificate, and of those that verify it.
    pub(super) expiries: Vec<Expiry>,
}

impl Tls {
    pub(super) fn read(options: &SecurityOptions, [certificate, key, authorities]: [&Path; 3]) -> Result<Self, String> {
        let (identity, roots) = (tls::read_identity(certificate, key)?, pem::read_certificates(authorities)?);
        let (chain, trusted, now) = (&identity.cert, tls::trust(authorities, &roots)?, UnixTime::now());
        let invalid = |error: Error| format!("{}: {}", certificate.display(), tls::describe(&error));
        let (own, of_authorities) = (links(certificate, chain)?, links(authorities, &roots)?);
        let parsed = ParsedCertificate::try_from(&chain[0]).map_err(invalid)?;
        let verify = |between: &[CertificateDer<'_>], trusted: &RootCertStore| {
            let algorithms = tls::provider().signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&parsed, trusted, between, now, algorithms)
        };
        let expiries = expiries(&own, &of_authorities, |between, trusted| {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(trusted.iter().map(|link| link.bytes.into()));
            verify(&between.iter().map(|link| link.bytes.into()).collect::<Vec<_>>(), &store).is_ok()
        })?;
        verify(&chain[1..], &trusted).map_err(|error| match error {
            Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. })
                if chain.len() > 1
                    && let Some(Link { expiry, .. }) = own.iter().find(|link| link.expiry.at < now.as_secs()) =>
            {
                format!("{} has expired", expiry.certificate)
            }
            error => invalid(error),
        })?;
        let verifier = if options.tls_auth_clients {
            let verifier = WebPkiClientVerifier::builder_with_provider(trusted.clone(), tls::provider()).build();
            let verifier = verifier.map_err(|error| format!("{}: {error}", authorities.display()))?;
            let reason = "with --tls-auth-clients, a server shows it to its peers as a client";
            let verified = verifier.verify_client_cert(&chain[0], &chain[1..], now);
            verified.map_err(|error| format!("{}; {reason}", invalid(error)))?;
            verifier
        } else {
            WebPkiClientVerifier::no_client_auth()
        };
        let accepting = ServerConfig::builder_with_provider(tls::provider())
            .with_safe_default_protocol_versions()
            .map_err(invalid)?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.clone())));
        Ok(Self {
            accepting: Arc::new(accepting),
            connecting: tls::client_config(trusted, Some(identity.clone()))?,
            is_optional: options.tls_optional,
            authenticates_clients: options.tls_auth_clients,
            expiries,
            identity,
        })
    }

    /// Warns of what weakens or breaks TLS. `addresses` are those at which peers, clients and operators are told to reach this
    /// server. A missing name is no error, since they may know the server by another one.
    pub(super) fn warn_of_weaknesses(&self, addresses: &[String; 3]) {
        if self.is_optional {
            warn!(
                "connections without TLS are allowed: restart without --tls-optional once all servers and clients use TLS"
            );
        }
        let users = ["peers", "clients that follow MOVED or CLUSTER SLOTS (see --announce)", "operators"];
        for (address, users) in addresses.iter().zip(users) {
            if let Some(problem) = self.find_wrong_name(address) {
                warn!(address, problem, "{users} will refuse this server's certificate");
            }
        }
    }

    /// Says why the certificate is not valid at `address`.
    fn find_wrong_name(&self, address: &str) -> Option<String> {
        let own = self.identity.end_entity_cert().and_then(ParsedCertificate::try_from).ok()?;
        let is_everywhere = address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
        let name = tls::server_name(address).ok().filter(|_| !is_everywhere)?;
        verify_server_name(&own, &name).err().map(|error| tls::describe(&error))
    }

    /// Fails if peers, which reach this server at `address`, accept its certificate and would refuse `new`.
    pub(super) fn check_successor(&self, new: &Self, address: &str) -> Result<(), String> {
        let problem = new.find_wrong_name(address).filter(|_| self.find_wrong_name(address).is_none());
        problem.map_or(Ok(()), |problem| Err(format!("peers would refuse the new certificate: {problem}")))
    }
}
