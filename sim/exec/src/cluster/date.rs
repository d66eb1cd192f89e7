//! The date at which runs begin. It is fixed, unless the certificates of the servers need another.

use std::fs;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode, Reader, SliceReader};
use serde::{Deserialize, Serialize};

use super::Description;

const DAY_S: u64 = 24 * 3_600;
/// A run and its jumps of the clock get this much room before and after the date, if the certificates last so long.
const ROOM_S: u64 = 30 * DAY_S;
/// A larger file is searched for certificates only after a trial has failed, and so is a program.
const MAX_BYTES: u64 = 1 << 20;
/// Then too, a larger file is not searched, and neither is one in these folders of the system.
const MAX_BYTES_OF_PROGRAM: u64 = 1 << 28;
const SYSTEM: [&str; 2] = ["/usr/lib", "/usr/share"];
/// A file with more certificates lists public authorities. Some of those have always expired.
const MAX_CERTIFICATES: usize = 16;
/// Debian and Red Hat keep single authorities below folders with these names.
const TRUST_STORES: [&str; 2] = ["ca-certificates", "ca-trust"];
/// The certificates in files with these endings are mostly encrypted.
const KEY_STORES: [&str; 4] = ["p12", "pfx", "jks", "keystore"];

/// Seconds since 1970. A file has it as `2027-03-01` or `2027-03-01T08:00:00Z`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Date(pub(crate) u64);

impl Date {
    /// 2027-01-15, 08:00 UTC.
    pub(crate) const USUAL: Self = Self(1_800_000_000);
    /// From 1971 to 2200, so that clocks can be set back and forth.
    const POSSIBLE: (u64, u64) = (365 * DAY_S, 7_258_118_400);
}

impl TryFrom<String> for Date {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let whole = if text.contains(':') { text.clone() } else { format!("{text} 00:00:00") };
        let time = humantime::parse_rfc3339_weak(&whole).ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let date = time.map(|time| time.as_secs()).filter(|s| (Self::POSSIBLE.0..=Self::POSSIBLE.1).contains(s));
        date.map(Self).ok_or_else(|| {
            format!("{text:?} is no date in UTC from 1971 to 2199, such as \"2027-03-01\" or \"2027-03-01T08:00:00Z\"")
        })
    }
}

impl From<Date> for String {
    fn from(date: Date) -> Self {
        humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(date.0)).to_string()
    }
}

/// When a certificate is valid, in seconds since 1970.
struct Validity {
    from: u64,
    until: u64,
    /// The file that has it, or the key of the cluster file.
    place: String,
}

/// The certificates that the runs of a cluster file may use.
#[derive(Default)]
pub(crate) struct Certificates {
    all: Vec<Validity>,
    /// The key stores in which none could be read.
    encrypted: Vec<String>,
}

impl Certificates {
    /// Those that runs have read so far. Those that `cluster` contains or names count too, since a run may need them
    /// only after a fault, or with some of its choices. A search that `is_thorough` also covers programs.
    pub(crate) fn add(&mut self, cluster: &Description, is_thorough: bool) {
        let (mut paths, roles) = (cluster.inputs.read_paths(), cluster.roles());
        let of_roles = roles.iter().flat_map(|role| {
            role.extra.values().chain(&role.bootstrap).chain(role.env.values()).chain(role.files.values())
        });
        let commands = cluster.command_templates();
        let texts = commands.iter().map(|(_, command)| *command).chain(of_roles).chain(cluster.files.values());
        for text in texts.flat_map(|text| cluster.forms_of(text)) {
            self.add_bytes(text.as_bytes(), "the cluster file");
            let words = text.split(|one: char| one.is_whitespace() || "=,:;'\"".contains(one));
            paths.extend(words.map(|word| cluster.with_dir(word)).filter(|word| word.starts_with('/')));
        }
        paths.sort_unstable();
        paths.dedup();
        paths.iter().for_each(|path| self.add_file(path, is_thorough));
    }

    fn add_file(&mut self, path: &str, is_thorough: bool) {
        let Ok(real) = fs::canonicalize(path) else { return };
        let is_thorough = is_thorough && !SYSTEM.iter().any(|folder| real.starts_with(folder));
        let lengths = 1..=if is_thorough { MAX_BYTES_OF_PROGRAM } else { MAX_BYTES };
        let fits = real.metadata().is_ok_and(|file| file.is_file() && lengths.contains(&file.len()));
        if !fits || real.iter().any(|name| TRUST_STORES.iter().any(|store| name == *store)) {
            return;
        }
        let Some(bytes) = fs::read(real).ok().filter(|it| is_thorough || !it.starts_with(b"\x7fELF")) else { return };
        let is_key_store = Path::new(path).extension().is_some_and(|end| KEY_STORES.iter().any(|it| end == *it));
        if !self.add_bytes(&bytes, path) && is_key_store {
            self.encrypted.push(path.to_owned());
        }
    }

    /// Returns false if `bytes` have no certificate, neither in PEM nor in DER.
    fn add_bytes(&mut self, bytes: &[u8], place: &str) -> bool {
        let mut found = periods_in(bytes);
        for part in String::from_utf8_lossy(bytes).split("-----BEGIN ").skip(1) {
            let body = part.split("-----").nth(1).unwrap_or_default().replace("\\n", "").replace("\\r", "");
            found.extend(periods_in(&STANDARD.decode(String::from_iter(body.split_whitespace())).unwrap_or_default()));
        }
        if found.len() <= MAX_CERTIFICATES {
            self.all.extend(found.iter().map(|&(from, until)| Validity { from, until, place: place.to_owned() }));
        }
        !found.is_empty()
    }

    /// The dates that are worth a trial, the best first. Each is the nearest to the usual one at which some of the
    /// certificates are valid together. The more of them, the better.
    pub(crate) fn dates(&self) -> Vec<Date> {
        let around = |first: &Validity| {
            let (mut from, mut until) = Date::POSSIBLE;
            for one in [first].into_iter().chain(&self.all) {
                if one.from.max(from) < one.until.min(until) {
                    (from, until) = (one.from.max(from), one.until.min(until));
                }
            }
            let room = ROOM_S.min((until - from) / 2);
            Date(Date::USUAL.0.clamp(from + room, until - room))
        };
        let mut all = Vec::from_iter(self.all.iter().map(around));
        all.sort_by_key(|date| (self.invalid_at(*date).count(), date.0.abs_diff(Date::USUAL.0)));
        all.push(Date::USUAL);
        all
    }

    fn invalid_at(&self, date: Date) -> impl Iterator<Item = &Validity> {
        self.all.iter().filter(move |one| !(one.from..one.until).contains(&date.0))
    }

    /// What the user should know about the choice of `date`.
    pub(crate) fn notes(&self, date: Date) -> Vec<String> {
        let invalid =
            self.invalid_at(date).map(|one| format!("a certificate in {} is not valid in the runs", one.place));
        let encrypted = self.encrypted.iter().map(|path| format!("the certificates in {path} cannot be read"));
        let mut notes = Vec::from_iter(invalid.chain(encrypted));
        notes.dedup();
        if date != Date::USUAL || !notes.is_empty() {
            notes.push(format!("runs begin at {}. For another date, write the key date", String::from(date)));
        }
        notes
    }
}

/// Each sequence of two times in DER. In a certificate, and in a key store that is not encrypted, that is a `Validity`
/// (RFC 5280, section 4.1.2.5).
fn periods_in(bytes: &[u8]) -> Vec<(u64, u64)> {
    let period = |rest: &[u8]| {
        let mut times = SliceReader::new(AnyRef::decode(&mut SliceReader::new(rest)?)?.value())?;
        let mut time = || {
            let bytes = times.tlv_bytes()?;
            let short = UtcTime::from_der(bytes).map(|time| time.to_unix_duration().as_secs());
            short.or_else(|_| GeneralizedTime::from_der(bytes).map(|time| time.to_unix_duration().as_secs()))
        };
        // The parser knows no time before 1970.
        der::Result::Ok((time().unwrap_or(0), time()?))
    };
    let starts = (0..bytes.len()).filter(|at| matches!(bytes[*at..], [0x30, 30 | 32 | 34, 0x17 | 0x18, ..]));
    starts.filter_map(|at| period(&bytes[at..]).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The part of a certificate that matters here. Both days are like `270301`.
    fn der((from, until): (&str, &str)) -> Vec<u8> {
        format!("\x02\x01\x07\x30\x1e\x17\x0d{from}000000Z\x17\x0d{until}000000Z\x30\x00").into_bytes()
    }

    fn pem(days: &[(&str, &str)]) -> Vec<u8> {
        let one = |days| {
            format!("-----BEGIN CERTIFICATE-----\r\n{}\r\n-----END CERTIFICATE-----\r\n", STANDARD.encode(der(days)))
        };
        String::from_iter(days.iter().copied().map(one)).into_bytes()
    }

    fn date_for(files: &[Vec<u8>]) -> String {
        let mut certificates = Certificates::default();
        files.iter().for_each(|bytes| _ = certificates.add_bytes(bytes, "a"));
        certificates.dates()[0].into()
    }

    #[test]
    fn the_date_is_the_nearest_at_which_all_certificates_have_room() {
        assert_eq!(date_for(&[]), "2027-01-15T08:00:00Z");
        assert_eq!(date_for(&[pem(&[("260101", "300101")])]), "2027-01-15T08:00:00Z");
        assert_eq!(date_for(&[pem(&[("280301", "380101")])]), "2028-03-31T00:00:00Z");
        assert_eq!(date_for(&[der(("200101", "200731"))]), "2020-07-01T00:00:00Z");
        assert_eq!(date_for(&[pem(&[("280101", "280303"), ("280301", "290101")])]), "2028-03-02T00:00:00Z");
    }

    #[test]
    fn public_authorities_and_past_or_future_certificates_do_not_count() {
        let own = pem(&[("200101", "200103")]);
        assert_eq!(date_for(&[pem(&[("240101", "440101"); 17]), own.clone()]), "2020-01-02T00:00:00Z");
        assert_eq!(date_for(&[pem(&[("100101", "110101")]), own]), "2020-01-02T00:00:00Z");
        assert_eq!(date_for(&[pem(&[("260101", "271201"), ("280101", "290101")])]), "2027-01-15T08:00:00Z");
    }

    #[test]
    fn a_date_may_lack_its_time() {
        assert_eq!(Date::try_from("2027-03-01".to_owned()), Date::try_from("2027-03-01T00:00:00Z".to_owned()));
        for wrong in ["", "1.3.2027", "2027-02-30", "1970-06-01", "2300-01-01", "2027-03-01T00:00:00+01:00"] {
            assert!(Date::try_from(wrong.to_owned()).is_err(), "{wrong}");
        }
    }
}
