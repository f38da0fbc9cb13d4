//! Parses the value of one setting. An error says what is wrong with it; clap adds the value, so
//! secrets are checked elsewhere.

use model::endpoint::{MANAGEMENT_URL_PARTS, URL_PARTS, join_url, with_password};
use secrecy::SecretString;
use std::net::SocketAddr;
use std::path::Path;

/// A file with certificate authorities.
#[derive(Clone, Debug)]
pub(super) struct CaFile {
    pub(super) path: String,
    pub(super) pem: Vec<u8>,
}

pub(super) fn address(text: &str) -> Result<SocketAddr, String> {
    // `localhost` is the only host name that is accepted: others would require a DNS lookup.
    let numeric = text.replacen("localhost:", "127.0.0.1:", 1);
    let parsed = numeric.parse();
    parsed.map_err(|_| "not an IP address with a port".to_owned())
}

pub(super) fn fraction(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|part| (0.0..=1.0).contains(part));
    number.ok_or_else(|| "not a number from 0 to 1".to_owned())
}

/// Reads a secret from a file, or from an environment variable that is written as `$NAME`. Flags
/// have no secrets themselves, because other users of the machine can read them. The text is empty
/// if the variable is not set.
#[expect(
    clippy::disallowed_methods,
    reason = "clap can read only one variable for each setting"
)]
pub(super) fn secret(source: &str) -> Result<SecretString, String> {
    let text = match source.strip_prefix('$') {
        Some(variable) => {
            let text = std::env::var_os(variable).unwrap_or_default();
            text.to_string_lossy().into_owned()
        }
        None => file(source)?,
    };
    Ok(text.trim().into())
}

/// Like `secret`, for the URL of a server. A directory can contain the files `url` and `password`,
/// or the parts of the URL as separate files, see `URL_PARTS`. A URL of parts has no scheme yet.
pub(super) fn url(source: &str) -> Result<SecretString, String> {
    url_with_parts(source, &URL_PARTS)
}

/// Like `url`. The directory can be that of the broker, whose port and virtual host do not apply
/// here.
pub(super) fn management_url(source: &str) -> Result<SecretString, String> {
    url_with_parts(source, &MANAGEMENT_URL_PARTS)
}

fn url_with_parts(source: &str, parts: &[&str]) -> Result<SecretString, String> {
    let directory = Path::new(source);
    if !directory.is_dir() {
        return secret(source);
    }
    let read = |part: &str| std::fs::read_to_string(directory.join(part)).ok();
    let url = match (read("url"), read("password")) {
        (Some(url), Some(password)) => Some(with_password(url.trim(), password.trim())),
        (Some(url), None) => Some(url.trim().to_owned()),
        (None, _) => join_url(|part| read(part).filter(|_| parts.contains(&part))),
    };
    url.map(SecretString::from)
        .ok_or_else(|| "the directory has no file named host or url".to_owned())
}

pub(super) fn ca_file(path: &str) -> Result<CaFile, String> {
    let pem = file(path)?;
    if !pem.contains("-----BEGIN CERTIFICATE-----") {
        return Err("the file has no PEM certificate".to_owned());
    }
    Ok(CaFile {
        path: path.to_owned(),
        pem: pem.into_bytes(),
    })
}

fn file(path: &str) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|error| format!("cannot read the file: {error}"))
}

/// One key, or two separated by a comma: the one in use and the one that replaces it. None if the
/// text is empty.
pub(super) fn keys(text: &str, min_characters: usize) -> Result<Vec<SecretString>, String> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let keys: Vec<&str> = text.split(',').map(str::trim).collect();
    if keys.len() > 2 {
        return Err(format!("lists {} keys; 2 are allowed", keys.len()));
    }
    let key = |text| key(text, min_characters);
    keys.into_iter().map(key).collect()
}

fn key(text: &str, min_characters: usize) -> Result<SecretString, String> {
    if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("contains a character that is not printable ASCII".to_owned());
    }
    match text.len() {
        256.. => Err(format!("has {} characters; 255 are allowed", text.len())),
        length if length < min_characters => Err(format!(
            "has {length} characters; {min_characters} are required"
        )),
        _ => Ok(text.into()),
    }
}

/// An origin as browsers send it (RFC 6454, 6.2): scheme, host, and a port that is not the scheme's
/// own.
pub(super) fn origin(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text == "*" {
        return Err("it would allow every website; list the origins".to_owned());
    }
    let (scheme, rest) = text.split_once("://").unwrap_or_default();
    let host = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    let valid = matches!(scheme, "http" | "https") && !rest.is_empty() && rest.bytes().all(host);
    valid
        .then(|| text.to_ascii_lowercase())
        .ok_or_else(|| "not an origin, which has a scheme, a host and no path".to_owned())
}

pub(super) fn media_type(text: &str) -> Result<String, String> {
    let text = text.trim().to_ascii_lowercase();
    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".+-_".contains(&byte))
    };
    let valid = text
        .split_once('/')
        .is_some_and(|(kind, subtype)| is_name(kind) && (subtype == "*" || is_name(subtype)));
    valid
        .then_some(text)
        .ok_or_else(|| "not a media type such as application/pdf or image/*".to_owned())
}

pub(super) fn path_prefix(text: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_segment = |segment: &str| !segment.is_empty() && segment.bytes().all(allowed);
    let path = text.strip_prefix('/');
    let valid = path.is_some_and(|path| path.split('/').all(is_segment));
    valid.then(|| text.to_owned()).ok_or_else(|| {
        "not a path of letters, digits, - and _ with a slash at its start and none at its end"
            .to_owned()
    })
}

pub(super) fn log_filter(text: &str) -> Result<String, String> {
    let parsed = tracing_subscriber::EnvFilter::builder().parse(text);
    parsed
        .map(|_| text.to_owned())
        .map_err(|_| "neither a level nor a list of target=level pairs".to_owned())
}

pub(super) fn partitions(text: &str) -> Result<model::Partitions, String> {
    let partitions = text.parse().ok().and_then(model::Partitions::new);
    partitions.ok_or_else(|| "not one of 1, 2, 4, 8, 16, 32 and 64".to_owned())
}

pub(super) fn key_prefix(text: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let valid = text.len() <= 40
        && text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.bytes().all(allowed);
    valid
        .then(|| text.to_owned())
        .ok_or_else(|| "not 1 to 40 of a-z, 0-9 and hyphen, starting with a letter".to_owned())
}
