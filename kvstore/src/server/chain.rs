//! Finds the chain by which a server's certificate verifies, and when each of its certificates expires.

use std::cmp::Reverse;
use std::path::Path;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, SliceReader, Tagged};
use rustls::pki_types::CertificateDer;

/// The warnings begin at most this long before a certificate expires.
const LONGEST_NOTICE_S: u64 = 14 * 24 * 3_600;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Expiry {
    /// In seconds since 1970.
    pub(super) at: u64,
    /// The file, and the place in it.
    pub(super) certificate: String,
    lifetime_s: u64,
}

impl Expiry {
    /// Tools commonly renew a certificate when a third of its lifetime is left. The alarm must come after that.
    pub(super) fn is_soon(&self, now: u64) -> bool {
        now + (self.lifetime_s / 5).min(LONGEST_NOTICE_S) > self.at
    }
}

/// What matters here of one certificate.
pub(super) struct Link<'a> {
    issuer: &'a [u8],
    subject: &'a [u8],
    pub(super) bytes: &'a [u8],
    pub(super) expiry: Expiry,
}

/// The issuer, the subject, and the start and end of a certificate of any version (RFC 5280, §4.1).
fn parse(certificate: &[u8]) -> der::Result<(&[u8], &[u8], [u64; 2])> {
    let inside = |bytes| SliceReader::new(AnyRef::decode(&mut SliceReader::new(bytes)?)?.value());
    let mut fields = inside(AnyRef::from_der(certificate)?.value())?;
    // The version may be missing. Then come the serial number and the algorithm.
    if fields.decode::<AnyRef<'_>>()?.tag().is_context_specific() {
        fields.tlv_bytes()?;
    }
    fields.tlv_bytes()?;
    let (issuer, mut validity, subject) = (fields.tlv_bytes()?, inside(fields.tlv_bytes()?)?, fields.tlv_bytes()?);
    let mut time = || {
        let bytes = validity.tlv_bytes()?;
        let short = UtcTime::from_der(bytes).map(|time| time.to_unix_duration().as_secs());
        short.or_else(|_| GeneralizedTime::from_der(bytes).map(|time| time.to_unix_duration().as_secs()))
    };
    // The parser knows no time before 1970.
    Ok((issuer, subject, [time().unwrap_or(0), time()?]))
}

/// The certificates of the file at `path`.
pub(super) fn links<'a>(path: &Path, certificates: &'a [CertificateDer<'_>]) -> Result<Vec<Link<'a>>, String> {
    let link = |(number, bytes): (usize, &'a CertificateDer<'_>)| {
        let certificate = format!("{}: certificate {number}", path.display());
        let (issuer, subject, [start, at]) =
            parse(bytes).map_err(|error| format!("{certificate} is damaged: {error}"))?;
        Ok(Link { issuer, subject, bytes, expiry: Expiry { at, certificate, lifetime_s: at.saturating_sub(start) } })
    };
    (1..).zip(certificates).map(link).collect()
}

/// The ends of a server's certificate, which is `own[0]`, and of its issuers. Of several chains, for example before and
/// after a renewal, the one that lasts longest counts. `verifies` gets intermediates and trusted certificates.
///
/// # Errors
/// If one of `own` is neither the server's nor an issuer's.
pub(super) fn expiries(
    own: &[Link<'_>],
    authorities: &[Link<'_>],
    verifies: impl Fn(&[&Link<'_>], &[&Link<'_>]) -> bool,
) -> Result<Vec<Expiry>, String> {
    let (server, others) = own.split_first().ok_or("there is no certificate")?;
    let all = || others.iter().map(|link| (link, false)).chain(authorities.iter().map(|link| (link, true)));
    let mut names = vec![server.issuer];
    while let Some((link, _)) = all().find(|(link, _)| names.contains(&link.subject) && !names.contains(&link.issuer)) {
        names.push(link.issuer);
    }
    let is_repeated = |link: &Link<'_>| {
        (link.issuer, link.subject, link.expiry.at) == (server.issuer, server.subject, server.expiry.at)
    };
    if let Some(unused) = others.iter().find(|link| !is_repeated(link) && !names.contains(&link.subject)) {
        return Err(format!("{} would not be used: it is not in the chain of the first", unused.expiry.certificate));
    }
    let holds = |issuers: &[(&Link<'_>, bool)]| {
        let those = |are_trusted| issuers.iter().filter(|it| it.1 == are_trusted).map(|it| it.0).collect::<Vec<_>>();
        verifies(&those(false), &those(true))
    };
    let mut issuers: Vec<_> = all().filter(|(link, _)| names.contains(&link.subject)).collect();
    // rustls stops at any certificate of the CA file, but OpenSSL goes on to a root.
    let rooted: Vec<_> =
        issuers.iter().map(|&(link, is_trusted)| (link, is_trusted && link.issuer == link.subject)).collect();
    if holds(&rooted) {
        issuers = rooted;
    }
    // Each certificate that is not needed is dropped, beginning with the one that ends first.
    issuers.sort_by_key(|(link, _)| Reverse(link.expiry.at));
    for place in (0..issuers.len()).rev() {
        let dropped = issuers.remove(place);
        if !holds(&issuers) {
            issuers.insert(place, dropped);
        }
    }
    Ok(issuers.iter().map(|(link, _)| *link).chain([server]).map(|link| link.expiry.clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a<b:5` is a certificate of `a` that `b` has issued, and that ends at 5. With a `!`, it has another key.
    fn first(own: &'static str, authorities: &'static str) -> Result<u64, String> {
        let link = |text: &'static str| {
            let [subject, _, issuer, _, end] = [0, 1, 2, 3, 4].map(|place| &text.as_bytes()[place..=place]);
            let expiry = Expiry { at: (end[0] - b'0').into(), certificate: text.to_owned(), lifetime_s: 1 };
            Link { subject, issuer, bytes: text.as_bytes(), expiry }
        };
        let [own, authorities] = [own, authorities].map(|text| text.split(' ').map(link).collect::<Vec<_>>());
        let chain = expiries(&own, &authorities, |between, trusted| verifies(&own[0], between, trusted))?;
        Ok(chain.iter().min().expect("a certificate").at)
    }

    fn verifies(link: &Link<'_>, between: &[&Link<'_>], trusted: &[&Link<'_>]) -> bool {
        let has_signed = |other: &Link<'_>| other.subject == link.issuer && !other.bytes.ends_with(b"!");
        trusted.iter().any(|it| has_signed(it))
            || between.iter().any(|it| has_signed(it) && it.issuer != it.subject && verifies(it, between, trusted))
    }

    #[test]
    fn a_later_certificate_of_an_issuer_counts_only_if_it_verifies() {
        assert_eq!(first("s<r:8", "r<r:2 r<r:9!"), Ok(2));
        assert_eq!(first("s<i:8 i<r:3 i<x:9", "r<r:9"), Ok(3));
        assert_eq!(first("s<r:8 r<r:9", "r<r:2"), Ok(2));
        assert_eq!(first("s<i:8 i<r:7 i<x:9", "r<r:9 x<x:2"), Ok(7));
    }

    #[test]
    fn the_alarm_begins_with_the_last_fifth_of_a_lifetime_or_14_days_ahead() {
        for (lifetime_h, notice_h) in [(5, 1), (240, 48), (24 * 365, 24 * 14)] {
            let expiry = Expiry { at: 1 << 30, certificate: String::new(), lifetime_s: lifetime_h * 3_600 };
            let begin = expiry.at - notice_h * 3_600;
            assert!(!expiry.is_soon(begin) && expiry.is_soon(begin + 1), "{lifetime_h} hours");
        }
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
