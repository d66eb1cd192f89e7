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
            // A client must accept a header that is folded over several lines (RFC 9112, 5.2).
            let mut parser = httparse::ParserConfig::default();
            let parsed =
                parser.allow_obsolete_multiline_headers_in_responses(true).parse_response(&mut response, bytes);
            let Status::Complete(length) = parsed.map_err(|error| error.to_string())? else { return Ok(None) };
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
        let (body, end) = if matches!(status, 204 | 304) {
            (Vec::new(), End::Reached)
        } else if header("transfer-encoding").is_some_and(|coding| coding.ends_with("chunked")) {
            if_whole(unchunked(rest).map_err(|error| error.to_string())?)
        } else if let Some(length) = content_length(response.headers)? {
            if_whole(rest.get(..length).map(<[u8]>::to_vec))
        } else {
            (rest.to_vec(), End::Unmarked)
        };
        let stays_open = response.version == Some(1) && !asks_to_close(response.headers);
        Ok(Self { status, location: exact_header("location"), body, end, stays_open })
    }
}

/// The elements of a header that is a list. It may be split over several lines (RFC 9110, 5.3).
fn elements<'a>(headers: &'a [httparse::Header<'a>], name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let lists = headers.iter().filter(move |header| header.name.eq_ignore_ascii_case(name));
    lists.flat_map(|header| header.value.split(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

fn asks_to_close(headers: &[httparse::Header<'_>]) -> bool {
    elements(headers, "connection").any(|option| option.eq_ignore_ascii_case(b"close"))
}

/// A reply may repeat its length. With two different lengths, it is invalid (RFC 9112, 6.3).
fn content_length(headers: &[httparse::Header<'_>]) -> Result<Option<usize>, String> {
    let mut lengths =
        elements(headers, "content-length").map(|text| String::from_utf8_lossy(text).parse::<usize>().ok());
    match lengths.next() {
        Some(Some(first)) if lengths.all(|other| other == Some(first)) => Ok(Some(first)),
        Some(_) => Err("its Content-Length is not one number".to_owned()),
        None => Ok(None),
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

#[cfg(test)]
mod tests {
    use super::Response;

    fn body(headers: &str) -> Result<Vec<u8>, String> {
        Ok(Response::parse(format!("HTTP/1.1 200 OK\r\n{headers}\r\n\r\nabc").as_bytes())?.expect("a whole head").body)
    }

    #[test]
    fn a_header_may_be_folded_and_a_length_repeated() {
        for headers in ["A: b\r\n c\r\nContent-Length:\r\n\t2", "Content-Length: 2, 2\r\ncontent-length: 2"] {
            assert_eq!(body(headers), Ok(b"ab".to_vec()), "{headers}");
        }
    }

    #[test]
    fn a_reply_with_two_lengths_is_invalid() {
        for headers in ["Content-Length: 0\r\nContent-Length: 3", "Content-Length: 3, 0", "Content-Length: many"] {
            assert_eq!(body(headers), Err("its Content-Length is not one number".to_owned()), "{headers}");
        }
    }
}
