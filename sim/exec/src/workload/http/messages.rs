//! The bytes of requests and replies in HTTP/1.1.

use httparse::Status;

use crate::cluster::Headers;

/// The head of a request. `headers` replace the `usual` ones of the same name.
pub(super) fn head(method: &str, path: &str, usual: &[(&str, &str)], headers: &Headers) -> String {
    let kept = usual.iter().filter(|(name, _)| !headers.keys().any(|other| other.eq_ignore_ascii_case(name)));
    let all = kept.copied().chain(headers.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let lines: String = all.flat_map(|(name, value)| [name, ": ", value, "\r\n"]).collect();
    format!("{} {path} HTTP/1.1\r\n{lines}\r\n", method.to_uppercase())
}

/// The same for a request with this `body`. `may_be_form` is false if an `=` in it may be the end of Base64.
pub(super) fn head_for([method, path, body]: [&str; 3], host: &str, headers: &Headers, may_be_form: bool) -> String {
    let kind = match body {
        _ if body.starts_with(['{', '[']) => "application/json",
        _ if body.contains('=') && may_be_form => "application/x-www-form-urlencoded",
        _ => "text/plain",
    };
    head(method, path, &[("Host", host), ("Content-Type", kind), ("Content-Length", &body.len().to_string())], headers)
}

/// A reply whose head is complete.
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) location: Option<String>,
    /// As far as it has come.
    pub(super) body: Vec<u8>,
    pub(super) end: End,
    pub(super) stays_open: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Reached,
    Awaited,
    /// Only the end of the connection tells.
    Unmarked,
}

impl Response {
    /// `None` if the head is not complete. An error says why the bytes are no HTTP.
    pub(super) fn parse(bytes: &[u8]) -> Result<Option<Self>, String> {
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let mut response = httparse::Response::new(&mut headers);
        let Status::Complete(length) = response.parse(bytes).map_err(|error| error.to_string())? else {
            return Ok(None);
        };
        let exact_header = |name: &str| {
            let found = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
            found.map(|header| String::from_utf8_lossy(header.value).trim().to_owned())
        };
        let header = |name: &str| exact_header(name).map(|value| value.to_lowercase());
        let (status, rest) = (response.code.unwrap_or_default(), &bytes[length..]);
        let if_whole = |body: Option<Vec<u8>>| body.map_or((Vec::new(), End::Awaited), |body| (body, End::Reached));
        let (body, end) = match header("content-length").map(|length| length.parse()) {
            // An interim reply comes before the real one.
            _ if status < 200 => return Self::parse(rest),
            _ if matches!(status, 204 | 304) => (Vec::new(), End::Reached),
            _ if header("transfer-encoding").is_some_and(|coding| coding.ends_with("chunked")) => {
                if_whole(unchunked(rest).map_err(|error| error.to_string())?)
            }
            Some(Ok(length)) => if_whole(rest.get(..length).map(<[u8]>::to_vec)),
            _ => (rest.to_vec(), End::Unmarked),
        };
        let stays_open = response.version == Some(1) && header("connection").is_none_or(|value| value != "close");
        Ok(Some(Self { status, location: exact_header("location"), body, end, stays_open }))
    }
}

/// `None` if the last chunk has not come yet.
fn unchunked(mut bytes: &[u8]) -> Result<Option<Vec<u8>>, httparse::InvalidChunkSize> {
    let mut body = Vec::new();
    while let Status::Complete((start, length)) = httparse::parse_chunk_size(bytes)? {
        let Some((chunk, rest)) = bytes[start..].split_at_checked(length as usize).filter(|(_, rest)| rest.len() >= 2)
        else {
            break;
        };
        if length == 0 {
            // Trailers may follow.
            return Ok(bytes.ends_with(b"\r\n\r\n").then_some(body));
        }
        body.extend(chunk);
        bytes = &rest[2..];
    }
    Ok(None)
}
