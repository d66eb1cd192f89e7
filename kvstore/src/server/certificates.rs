//! A server's certificate and authorities: their checks, and when they expire.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};
use tracing::warn;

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
    /// Of the certificate that expires first: this server's, one of its chain, or that of its authority.
    pub(super) expiry: Option<Expiry>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Expiry {
    /// In seconds since 1970.
    pub(super) at: u64,
    /// The file, and the place in it.
    pub(super) certificate: String,
}

fn verify(chain: &[CertificateDer<'_>], trusted: &RootCertStore, now: UnixTime) -> Result<(), Error> {
    let (own, rest) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
    let algorithms = tls::provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&ParsedCertificate::try_from(own)?, trusted, rest, now, algorithms)
}

/// The error for a certificate that nobody trusts. rustls tells dates and the kind of a certificate in no other way.
fn examine(certificate: &CertificateDer<'_>, seconds: u64) -> Option<Error> {
    let at = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    verify(std::slice::from_ref(certificate), &RootCertStore::empty(), at).err()
}

/// `None` for a certificate older than X.509 version 3.
fn expiry(path: &Path, (number, certificate): (usize, &CertificateDer<'_>)) -> Option<Expiry> {
    let Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) = examine(certificate, u64::MAX)?
    else {
        return None;
    };
    Some(Expiry { at: not_after.as_secs(), certificate: format!("{}: certificate {number}", path.display()) })
}

/// Only the first certificate of a file is shown as the server's own, so all others must be those of authorities.
fn check_chain(path: &Path, chain: &[CertificateDer<'_>]) -> Result<(), String> {
    for other in (1..).zip(chain).filter(|(_, other)| **other != chain[0]) {
        if let Some(Expiry { at, certificate }) = expiry(path, other)
            && examine(other.1, at) == Some(CertificateError::UnknownIssuer.into())
        {
            return Err(format!(
                "{certificate} is of no authority, and would not be used: a server has one of its own"
            ));
        }
    }
    Ok(())
}

impl Tls {
    pub(super) fn read(options: &SecurityOptions, [certificate, key, authorities]: [&Path; 3]) -> Result<Self, String> {
        let (identity, roots) = (tls::read_identity(certificate, key)?, pem::read_certificates(authorities)?);
        let (chain, trusted, now) = (&identity.cert, tls::trust(authorities, &roots)?, UnixTime::now());
        let invalid = |error: Error| format!("{}: {}", certificate.display(), tls::describe(&error));
        let expiries = || (1..).zip(chain).filter_map(|one| expiry(certificate, one));
        check_chain(certificate, chain)?;
        verify(chain, &trusted, now).map_err(|error| match expiries().find(|expiry| expiry.at < now.as_secs()) {
            Some(expired) if chain.len() > 1 => format!("{} has expired", expired.certificate),
            _ => invalid(error),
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
        // The file may have an authority twice, before and after its renewal.
        let has_signed = |(_, root): &(usize, &CertificateDer<'static>)| {
            tls::trust(authorities, std::slice::from_ref(root)).is_ok_and(|root| verify(chain, &root, now).is_ok())
        };
        let of_authority = (1..).zip(&roots).filter(has_signed).filter_map(|root| expiry(authorities, root)).max();
        Ok(Self {
            accepting: Arc::new(accepting),
            connecting: tls::client_config(trusted, Some(identity.clone()))?,
            is_optional: options.tls_optional,
            authenticates_clients: options.tls_auth_clients,
            expiry: expiries().chain(of_authority).min(),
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
        let Ok(own) = self.identity.end_entity_cert().and_then(ParsedCertificate::try_from) else { return };
        let users = ["peers", "clients that follow MOVED or CLUSTER SLOTS (see --announce)", "operators"];
        for (address, users) in addresses.iter().zip(users) {
            let is_everywhere = address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
            if let (false, Ok(name)) = (is_everywhere, tls::server_name(address))
                && let Err(error) = verify_server_name(&own, &name)
            {
                warn!(address, problem = tls::describe(&error), "{users} will refuse this server's certificate");
            }
        }
    }
}
