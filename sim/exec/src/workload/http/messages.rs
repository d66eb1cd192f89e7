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
    pub(super) fn parse(mut bytes: &[u8]) -> Result<Option<Self>, String> {
        let mut headers = [httparse::EMPTY_HEADER; 100];
        loop {
            let mut response = httparse::Response::new(&mut headers);
            let Status::Complete(length) = response.parse(bytes).map_err(|error| error.to_string())? else {
                return Ok(None);
            };
            bytes = &bytes[length..];
            // Any number of interim replies may come before the real one.
            if response.code >= Some(200) {
                return Self::with_head(&response, bytes).map(Some);
            }
        }
    }

    /// `rest` are the bytes after the head.
    fn with_head(response: &httparse::Response<'_, '_>, rest: &[u8]) -> Result<Self, String> {
        let exact_header = |name: &str| {
            let found = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
            found.map(|header| String::from_utf8_lossy(header.value).trim().to_owned())
        };
        let header = |name: &str| exact_header(name).map(|value| value.to_lowercase());
        let status = response.code.unwrap_or_default();
        let if_whole = |body: Option<Vec<u8>>| body.map_or((Vec::new(), End::Awaited), |body| (body, End::Reached));
        let (body, end) = match header("content-length").map(|length| length.parse()) {
            _ if matches!(status, 204 | 304) => (Vec::new(), End::Reached),
            _ if header("transfer-encoding").is_some_and(|coding| coding.ends_with("chunked")) => {
                if_whole(unchunked(rest).map_err(|error| error.to_string())?)
            }
            Some(Ok(length)) => if_whole(rest.get(..length).map(<[u8]>::to_vec)),
            _ => (rest.to_vec(), End::Unmarked),
        };
        let stays_open = response.version == Some(1) && !asks_to_close(response.headers);
        Ok(Self { status, location: exact_header("location"), body, end, stays_open })
    }
}

/// `Connection` is a list of options, and may be split over several lines (RFC 9110, 5.3 and 7.6.1).
fn asks_to_close(headers: &[httparse::Header<'_>]) -> bool {
    let lists = headers.iter().filter(|header| header.name.eq_ignore_ascii_case("connection"));
    let mut options = lists.flat_map(|header| header.value.split(|byte| *byte == b','));
    options.any(|option| option.trim_ascii().eq_ignore_ascii_case(b"close"))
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
