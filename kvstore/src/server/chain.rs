//! Follows a certificate's issuers by their names, to find certificates that are not used, and the first that expires.

use std::path::Path;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, SliceReader, Tagged};
use rustls::pki_types::CertificateDer;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Expiry {
    /// In seconds since 1970.
    pub(super) at: u64,
    /// The file, and the place in it.
    pub(super) certificate: String,
}

/// What matters here of one certificate.
pub(super) struct Link<'a> {
    issuer: &'a [u8],
    subject: &'a [u8],
    expiry: Expiry,
}

/// The issuer, the subject and the end of a certificate of any version (RFC 5280, §4.1).
fn parse(certificate: &[u8]) -> der::Result<(&[u8], &[u8], u64)> {
    let inside = |bytes| SliceReader::new(AnyRef::decode(&mut SliceReader::new(bytes)?)?.value());
    let mut fields = inside(AnyRef::from_der(certificate)?.value())?;
    // The version may be missing. Then come the serial number and the algorithm.
    if fields.decode::<AnyRef<'_>>()?.tag().is_context_specific() {
        fields.tlv_bytes()?;
    }
    fields.tlv_bytes()?;
    let (issuer, mut validity, subject) = (fields.tlv_bytes()?, inside(fields.tlv_bytes()?)?, fields.tlv_bytes()?);
    let (_begin, end) = (validity.tlv_bytes()?, validity.tlv_bytes()?);
    let short = UtcTime::from_der(end).map(|end| end.to_unix_duration());
    let end = short.or_else(|_| GeneralizedTime::from_der(end).map(|end| end.to_unix_duration()))?;
    Ok((issuer, subject, end.as_secs()))
}

/// The certificates of the file at `path`.
pub(super) fn links<'a>(path: &Path, certificates: &'a [CertificateDer<'_>]) -> Result<Vec<Link<'a>>, String> {
    let link = |(number, bytes): (usize, &'a CertificateDer<'_>)| {
        let certificate = format!("{}: certificate {number}", path.display());
        let (issuer, subject, at) = parse(bytes).map_err(|error| format!("{certificate} is damaged: {error}"))?;
        Ok(Link { issuer, subject, expiry: Expiry { at, certificate } })
    };
    (1..).zip(certificates).map(link).collect()
}

/// The first end of a server's certificate, which is `own[0]`, or of one of its issuers. An issuer may have several certificates,
/// for example before and after a renewal: then the last end counts.
///
/// # Errors
/// If one of `own` is neither the server's nor an issuer's.
pub(super) fn first_expiry(own: &[Link<'_>], authorities: &[Link<'_>]) -> Result<Expiry, String> {
    let (server, others) = own.split_first().ok_or("there is no certificate")?;
    let of = |name| others.iter().chain(authorities).filter(move |link| link.subject == name);
    let issuers = |follows_all: bool| {
        let (mut names, mut found) = (vec![server.issuer], Vec::new());
        while let Some(name) = names.get(found.len()).copied() {
            let last = of(name).map(|link| &link.expiry).max();
            for link in of(name).filter(|link| follows_all || Some(&link.expiry) == last) {
                names.extend(Some(link.issuer).filter(|issuer| !names.contains(issuer)));
            }
            found.push((name, last));
        }
        found
    };
    let all = issuers(true);
    let is_repeated = |link: &Link<'_>| {
        (link.issuer, link.subject, link.expiry.at) == (server.issuer, server.subject, server.expiry.at)
    };
    if let Some(unused) =
        others.iter().find(|link| !is_repeated(link) && all.iter().all(|(name, _)| *name != link.subject))
    {
        return Err(format!("{} would not be used: it is not in the chain of the first", unused.expiry.certificate));
    }
    Ok(issuers(false).into_iter().filter_map(|(_, last)| last).fold(&server.expiry, Ord::min).clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a<b:5` is a certificate of `a` that `b` has issued, and that ends at 5.
    fn first(own: &'static str, authorities: &'static str) -> Result<u64, String> {
        let link = |text: &'static str| {
            let [subject, _, issuer, _, end] = [0, 1, 2, 3, 4].map(|place| &text.as_bytes()[place..=place]);
            Link { subject, issuer, expiry: Expiry { at: (end[0] - b'0').into(), certificate: text.to_owned() } }
        };
        let [own, authorities] = [own, authorities].map(|text| text.split(' ').map(link).collect::<Vec<_>>());
        first_expiry(&own, &authorities).map(|expiry| expiry.at)
    }

    #[test]
    fn the_whole_chain_counts_in_whichever_file_it_is() {
        assert_eq!(first("s<i:8 i<r:9", "r<r:2 x<x:1"), Ok(2));
        assert_eq!(first("s<i:8", "r<r:2 i<r:9"), Ok(2));
        assert_eq!(first("s<i:8 s<i:8 i<r:3", "r<r:9"), Ok(3));
    }

    #[test]
    fn a_certificate_that_was_renewed_or_replaced_does_not_count() {
        assert_eq!(first("s<i:8 i<r:1 i<r:9", "r<r:2 r<r:7"), Ok(7));
        assert_eq!(first("s<r:8 r<o:3 o<o:1", "r<r:9"), Ok(8));
    }

    #[test]
    fn a_certificate_outside_the_chain_is_refused() {
        for own in ["s<r:8 t<r:8", "s<r:8 s<r:9", "s<r:8 x<x:9"] {
            assert!(first(own, "r<r:9").is_err_and(|problem| problem.starts_with(&own[6..])), "{own}");
        }
    }
}
