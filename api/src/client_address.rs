//! The address of the client that sent a request, also behind proxies.

use http::{HeaderMap, HeaderName};
use std::net::{IpAddr, SocketAddr};
use std::sync::Once;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// The address of the client. Behind `trusted` proxies, this is the `X-Forwarded-For` entry that
/// the outermost of these proxies added. Entries before it are ignored, because the client can
/// forge them.
pub(crate) fn client_address(peer: IpAddr, headers: &HeaderMap, trusted: u8) -> IpAddr {
    if trusted == 0 {
        return peer;
    }
    let values = headers
        .get_all(FORWARDED_FOR)
        .iter()
        .map(|value| value.to_str().unwrap_or_default());
    let mut entries = values.flat_map(|value| value.split(',')).map(str::trim);
    // Fewer entries than proxies: the request bypassed a proxy, so it counts for the peer's
    // address.
    let Some(entry) = entries.nth_back(usize::from(trusted) - 1) else {
        return peer;
    };
    parse_address(entry).unwrap_or_else(|| {
        static REPORTED: Once = Once::new();
        REPORTED.call_once(|| {
            tracing::warn!(
                entry,
                "an entry of X-Forwarded-For is not an IP address; \
                 such requests count as those of the proxy's address"
            );
        });
        peer
    })
}

/// Accepts an address with or without brackets and port: proxies write all of these forms.
fn parse_address(text: &str) -> Option<IpAddr> {
    let without_brackets = text
        .strip_prefix('[')
        .and_then(|text| text.strip_suffix(']'));
    let with_port = || Some(text.parse::<SocketAddr>().ok()?.ip());
    without_brackets
        .unwrap_or(text)
        .parse()
        .ok()
        .or_else(with_port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

    fn address(forwarded: &[&str], trusted: u8) -> String {
        let headers = forwarded
            .iter()
            .map(|value| (FORWARDED_FOR, value.parse().unwrap()))
            .collect();
        client_address(PEER, &headers, trusted).to_string()
    }

    #[test]
    fn forwarded_addresses_are_used_only_behind_trusted_proxies() {
        assert_eq!(address(&["1.1.1.1"], 0), "10.0.0.1");
        assert_eq!(address(&["6.6.6.6, 1.1.1.1"], 1), "1.1.1.1");
        assert_eq!(address(&["6.6.6.6, 1.1.1.1", "2.2.2.2"], 2), "1.1.1.1");
        assert_eq!(address(&["1.1.1.1"], 2), "10.0.0.1");
        assert_eq!(address(&["unknown"], 1), "10.0.0.1");
        for one in [
            "1.1.1.1:5000",
            "2001:db8::1",
            "[2001:db8::1]",
            "[2001:db8::1]:5000",
        ] {
            let expected = if one.starts_with('1') {
                "1.1.1.1"
            } else {
                "2001:db8::1"
            };
            assert_eq!(address(&[one], 1), expected);
        }
    }
}
