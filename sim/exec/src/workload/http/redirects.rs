//! Where a request goes after a redirect, and what the redirect says about its effect (RFC 9110, section 15.4).

use oxiri::{Iri, IriRef};

/// Where a request is sent.
#[derive(Clone)]
pub(in crate::workload) struct Target {
    uri: Iri<String>,
    pub(super) progress: Progress,
}

/// What the redirects so far say about a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// It has had no effect.
    NotBegun,
    /// A `POST` got 301 or 302. Some servers mean 307 by that, and others 303.
    Unclear,
    /// It was processed, and a `GET` fetches its result.
    Processed,
}

impl Target {
    /// `server` is a host and a port, and `path` may have a query.
    pub(super) fn new(server: &str, path: &str) -> Self {
        let slash = if path.starts_with('/') { "" } else { "/" };
        Self { uri: Iri::parse_unchecked(format!("http://{server}{slash}{path}")), progress: Progress::NotBegun }
    }

    /// The value of the header `Host`.
    pub(super) fn authority(&self) -> &str {
        let authority = self.uri.authority().unwrap_or_default();
        authority.rsplit_once('@').map_or(authority, |(_user, rest)| rest)
    }

    /// The path and the query, as the first line of a request has them.
    pub(super) fn path(&self) -> String {
        let path = Some(self.uri.path()).filter(|path| !path.is_empty()).unwrap_or("/");
        self.uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"))
    }

    /// The host and the port. `None` unless plain HTTP can reach them.
    pub(super) fn server(&self) -> Option<(String, u16)> {
        let (host, port) = self.authority().rsplit_once(':').unwrap_or((self.authority(), ""));
        let port = if port.is_empty() { 80 } else { port.parse().ok()? };
        (self.uri.scheme().eq_ignore_ascii_case("http") && !host.is_empty()).then(|| (host.to_lowercase(), port))
    }

    /// True if the request may have had its effect before it was sent here.
    pub(in crate::workload) fn may_have_effect(&self) -> bool {
        self.progress != Progress::NotBegun
    }

    /// Where the request goes after a reply from here. `None` if the reply is no redirect.
    pub(super) fn next(&self, status: u16, location: Option<&str>, is_post: bool) -> Option<Self> {
        let progress = match (status, self.progress) {
            // The new place refuses a `POST`, so the server has meant 303.
            (405, Progress::Unclear) => return Some(Self { progress: Progress::Processed, ..self.clone() }),
            (303, _) => Progress::Processed,
            (301 | 302, Progress::NotBegun) if is_post => Progress::Unclear,
            (301 | 302 | 307 | 308, progress) => progress,
            _ => return None,
        };
        Some(Self { uri: self.uri.resolve_unchecked(&IriRef::parse_unchecked(location?)), progress })
    }
}
