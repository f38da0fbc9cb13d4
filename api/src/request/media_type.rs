//! The media type of a request's body, as far as the API distinguishes it.

use http::{HeaderMap, HeaderValue, header};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MediaType {
    Json,
    UrlEncoded,
    Multipart,
    /// Also if there is no `Content-Type`.
    Other,
}

impl MediaType {
    pub(crate) fn of(headers: &HeaderMap) -> Self {
        let sent = headers.get(header::CONTENT_TYPE).map(lowercase);
        let sent = sent.as_deref().and_then(|sent| sent.split(';').next());
        match sent.and_then(|sent| sent.trim().split_once('/')) {
            Some(("application" | "text", subtype))
                if subtype == "json"
                    || (subtype.ends_with("+json") && !subtype.contains([' ', '\t', ','])) =>
            {
                Self::Json
            }
            Some(("application", "x-www-form-urlencoded")) => Self::UrlEncoded,
            Some(("multipart", "form-data")) => Self::Multipart,
            _ => Self::Other,
        }
    }

    pub(crate) fn is_form(self) -> bool {
        matches!(self, Self::UrlEncoded | Self::Multipart)
    }
}

pub(crate) fn has_other_charset_than_utf8(headers: &HeaderMap) -> bool {
    let sent = headers
        .get(header::CONTENT_TYPE)
        .map(lowercase)
        .unwrap_or_default();
    let mut parameters = sent
        .split(';')
        .filter_map(|parameter| parameter.split_once('='));
    parameters.any(|(name, value)| {
        name.trim() == "charset" && !is_name_of_utf8(value.trim().trim_matches(['"', '\'']))
    })
}

pub(crate) fn has_content_encoding(headers: &HeaderMap) -> bool {
    let coding = headers.get(header::CONTENT_ENCODING).map(lowercase);
    // Some clients name the character set here.
    coding.is_some_and(|coding| !is_name_of_utf8(&coding) && !matches!(&*coding, "" | "identity"))
}

fn lowercase(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase()
}

fn is_name_of_utf8(name: &str) -> bool {
    matches!(name, "utf-8" | "utf8")
}
