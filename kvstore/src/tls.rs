//! What servers and clients share of TLS: the files with certificates and keys, and words for what goes wrong.

use std::io;
use std::path::Path;
use std::sync::Arc;

use der::asn1::AnyRef;
use der::{Decode, Reader, SliceReader, Tag, Tagged};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{AlertDescription, CertificateError, ClientConfig, Error, RootCertStore};

use crate::pem::{read_certificates, read_key};

/// What a server says in clear to a client or an operator that connects without TLS.
pub(crate) const NEEDS_TLS: &str = "this port needs TLS: use rediss:// or https://, or --tls-ca-file";

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds much faster than aws-lc")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Reads the certificates of the authorities that are trusted.
pub(crate) fn read_authorities(path: &Path) -> Result<Arc<RootCertStore>, String> {
    trust(path, &read_certificates(path)?)
}

/// Trusts these certificates, which are from the file at `path`.
pub(crate) fn trust(path: &Path, certificates: &[CertificateDer<'static>]) -> Result<Arc<RootCertStore>, String> {
    let mut authorities = RootCertStore::empty();
    for (number, certificate) in (1..).zip(certificates) {
        let added = authorities.add(certificate.clone());
        added.map_err(|error| format!("{}: certificate {number}: {}", path.display(), describe(&error)))?;
    }
    Ok(Arc::new(authorities))
}

/// Reads a chain of certificates, and the key that belongs to the first of them.
pub(crate) fn read_identity(certificate: &Path, key: &Path) -> Result<Arc<CertifiedKey>, String> {
    let (chain, of_certificate, of_key) = (read_certificates(certificate)?, certificate.display(), key.display());
    let key = read_key(key)?;
    let from = |first: usize| CertifiedKey::from_der(chain[first..].to_vec(), key.clone_key(), &provider());
    from(0).map(Arc::new).map_err(|error| match error {
        Error::InconsistentKeys(_) if let Some(own) = (1..chain.len()).find(|first| from(*first).is_ok()) => {
            format!("{of_certificate}: the key in {of_key} is that of certificate {}, which must come first", own + 1)
        }
        Error::InconsistentKeys(_) => format!("{of_key}: this is not the key of the certificate in {of_certificate}"),
        Error::InvalidCertificate(_) => format!("{of_certificate}: {}", describe(&error)),
        _ => format!("{of_key}: {}", describe_key(&key).unwrap_or("the key is damaged")),
    })
}

/// The items in a sequence of DER.
fn items(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    let mut reader = SliceReader::new(sequence.value()).ok()?;
    std::iter::from_fn(|| (!reader.is_finished()).then(|| reader.decode().ok())).collect()
}

/// Says why a key was refused, which rustls does not. `None` if its form is right, or cannot be read.
fn describe_key(key: &PrivateKeyDer<'_>) -> Option<&'static str> {
    // The identifiers of algorithms and curves.
    const RSA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01";
    const RSA_PSS: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a";
    const EC: &[u8] = b"\x2a\x86\x48\xce\x3d\x02\x01";
    const P256_AND_P384: [&[u8]; 2] = [b"\x2a\x86\x48\xce\x3d\x03\x01\x07", b"\x2b\x81\x04\x00\x22"];
    const OTHER: &str = "the key is not RSA with 2048, 3072 or 4096 bits, ECDSA P-256 or P-384, or Ed25519";
    let fields_of = |bytes| items(AnyRef::from_der(bytes).ok()?);
    let (algorithm, curve, inner) = match key {
        PrivateKeyDer::Pkcs1(_) => (RSA, None, key.secret_der()),
        PrivateKeyDer::Sec1(_) => (EC, None, key.secret_der()),
        // RFC 5208, §5.
        _ => {
            let fields = fields_of(key.secret_der())?;
            let algorithm = items(*fields.get(1)?)?;
            (algorithm.first()?.value(), algorithm.get(1).copied(), fields.get(2)?.value())
        }
    };
    Some(match algorithm {
        // RFC 8017, A.1.2.
        RSA => match fields_of(inner)?.as_slice() {
            [version, ..] if version.value() != [0] => "the RSA key has more than two primes",
            [_, _, exponent, ..] if exponent.value() != [1, 0, 1] => "the public exponent of the RSA key is not 65537",
            [_, modulus, ..] if ![257, 385, 513].contains(&modulus.value().len()) => OTHER,
            _ => return None,
        },
        RSA_PSS => "the key is only for RSA-PSS: make a plain RSA key",
        // RFC 5915, §3.
        EC => {
            let optional: Vec<_> = fields_of(inner)?.into_iter().skip(2).filter_map(items).flatten().collect();
            let curve = curve.or(optional.first().copied())?;
            match optional.iter().find(|field| field.tag() == Tag::BitString).map(|public| public.value()) {
                _ if curve.tag() == Tag::Sequence => "the key does not name its curve: see 'openssl ec -param_enc'",
                _ if !P256_AND_P384.contains(&curve.value()) => OTHER,
                None => "the key lacks its public part: export it with that part, or make a new key",
                Some([0, 4, ..]) => return None,
                Some(_) => "the public part of the key is compressed: see 'openssl ec -conv_form'",
            }
        }
        _ => OTHER,
    })
}

/// The settings of the side that connects. It shows `identity` to servers that ask for a certificate.
pub(crate) fn client_config(
    authorities: Arc<RootCertStore>,
    identity: Option<Arc<CertifiedKey>>,
) -> Result<Arc<ClientConfig>, String> {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| describe(&error))?.with_root_certificates(authorities);
    Ok(Arc::new(match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    }))
}

/// The name that the certificate of the server at `host:port` must have. An IPv6 address may have brackets and a zone.
pub(crate) fn server_name(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let host = host.split_once('%').map_or(host, |(host, _zone)| host);
    ServerName::try_from(host.to_owned()).map_err(|_| io::Error::other(format!("no certificate can name {host:?}")))
}

/// Says what an error means to an operator.
pub(crate) fn describe(error: &Error) -> String {
    let words = error.to_string();
    match error {
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            "the certificate is not signed by an authority in the CA file".to_owned()
        }
        Error::InvalidCertificate(CertificateError::BadSignature) => {
            "the certificate is not signed by an authority in the CA file: the one with its issuer's name has another \
             key, or RSA with under 2048 bits"
                .to_owned()
        }
        Error::InvalidCertificate(
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => {
            "a signature in the chain is of an unsupported kind, such as P-521 or SHA-1: use RSA, P-256 or P-384 with \
              SHA-256 or SHA-384, or Ed25519"
                .to_owned()
        }
        // rustls has words only for `ExpiredContext`. It gives this one if a certificate ends before it begins.
        Error::InvalidCertificate(CertificateError::Expired) => "the certificate has expired".to_owned(),
        // rustls has no variants for these two.
        Error::InvalidCertificate(_) if words.contains("CaUsedAsEndEntity") => {
            "the certificate is that of an authority: make one with basicConstraints=CA:FALSE".to_owned()
        }
        Error::InvalidCertificate(_) if words.contains("UnsupportedCertVersion") => {
            "the certificate is not X.509 version 3: make one with a subjectAltName".to_owned()
        }
        Error::InvalidCertificate(problem) => problem.to_string(),
        Error::NoCertificatesPresented => "it has shown no client certificate".to_owned(),
        Error::AlertReceived(AlertDescription::CertificateRequired) => {
            "it wants a client certificate: see --tls-cert-file".to_owned()
        }
        Error::AlertReceived(alert) => format!("it refuses the handshake or this side's certificate: {alert:?}"),
        Error::InvalidMessage(_) => "it does not speak TLS".to_owned(),
        _ => words,
    }
}

/// Gives an error of TLS plain words, and the kind `PermissionDenied`: another attempt would end the same way.
pub(crate) fn explain(error: io::Error) -> io::Error {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(inner) => io::Error::new(io::ErrorKind::PermissionDenied, format!("TLS: {}", describe(inner))),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_certificate_is_described_in_words() {
        assert_eq!(describe(&CertificateError::Expired.into()), "the certificate has expired");
    }

    #[test]
    fn the_name_of_a_server_is_the_host_of_its_address() {
        let name = |address| server_name(address).unwrap().to_str().into_owned();
        assert_eq!(["kv1.example:1", "10.0.0.1:1"].map(name), ["kv1.example", "10.0.0.1"]);
        assert_eq!(["[::1]:9001", "::1:9001", "[fe80::1%2]:1"].map(name), ["::1", "::1", "fe80::1"]);
        assert!(server_name("two words:1").is_err());
    }
}
