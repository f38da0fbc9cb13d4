//! Decodes forms into the names and texts of their fields: query strings, and the bodies of
//! `curl --data` and `curl --form`.

use crate::error::HttpProblem;
use http::{HeaderMap, header};
use model::InvalidValue;
use multer::Multipart;
use percent_encoding::percent_decode_str;
use std::convert::Infallible;
use wire::{FieldError, ProblemType};

/// Far more than any body has. A parser stops after one more, because each takes time.
pub(crate) const MAX_FIELDS: usize = 100;

/// The name and the text of a field.
pub(crate) type Pair = (String, String);

/// Decodes `application/x-www-form-urlencoded`, as browsers also write query strings.
pub(crate) fn url_encoded(form: &str) -> impl Iterator<Item = Result<Pair, FieldError>> {
    let decode = |text: &str| {
        let text = text.replace('+', " ");
        Some(percent_decode_str(&text).decode_utf8().ok()?.into_owned())
    };
    let pairs = form.split('&').filter(|pair| !pair.is_empty());
    pairs.map(move |pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        match (decode(name), decode(value)) {
            (Some(name), Some(value)) => Ok((name, value)),
            (name, _) => {
                let problem = "is not UTF-8 after percent-decoding";
                let invalid = InvalidValue::new(problem, "encode text as UTF-8");
                Err(FieldError::new(name.as_deref().unwrap_or(pair), invalid))
            }
        }
    })
}

/// Decodes `multipart/form-data` (RFC 7578). Files are refused.
pub(crate) async fn multipart(
    headers: &HeaderMap,
    form: Vec<u8>,
) -> Result<Vec<Pair>, HttpProblem> {
    let malformed = |problem: &str| {
        HttpProblem::new(
            ProblemType::MalformedBody,
            format!("the multipart form {problem}"),
        )
    };
    let incomplete =
        |_| malformed("is incomplete, or does not use the boundary in its Content-Type");
    let media = headers
        .get(header::CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    let boundary = multer::parse_boundary(media.unwrap_or_default()).map_err(|_| {
        malformed("has no boundary in its Content-Type; let your client set this header")
    })?;
    let chunks = futures::stream::iter([Ok::<_, Infallible>(form)]);
    let mut parts = Multipart::new(chunks, boundary);
    let mut pairs = Vec::new();
    while pairs.len() <= MAX_FIELDS
        && let Some(part) = parts.next_field().await.map_err(incomplete)?
    {
        let name = part
            .name()
            .ok_or_else(|| malformed("has a part without a name"))?
            .to_owned();
        if part.file_name().is_some() {
            let fix = "files are not stored: send text in a part without a file name";
            return Err(HttpProblem::invalid_field(&name, "is a file", fix));
        }
        let encoding = part.headers().get("content-transfer-encoding");
        let encoding = encoding.map(|name| name.as_bytes().to_ascii_lowercase());
        if !matches!(
            encoding.as_deref(),
            None | Some(b"7bit" | b"8bit" | b"binary")
        ) {
            let problem = "has a Content-Transfer-Encoding";
            return Err(HttpProblem::invalid_field(
                &name,
                problem,
                "send the text unencoded",
            ));
        }
        let Ok(text) = String::from_utf8(part.bytes().await.map_err(incomplete)?.into()) else {
            return Err(HttpProblem::invalid_field(
                &name,
                "is not UTF-8",
                "encode text as UTF-8",
            ));
        };
        pairs.push((name, text));
    }
    Ok(pairs)
}
