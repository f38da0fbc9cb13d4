//! The text printed after the start: the addresses, the data directory, and three commands to try.

use process::settings::Auth;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

/// `api` and `admin` are the addresses that were actually bound, so port 0 is shown as the port
/// that was chosen. `show_key` is the command that prints the admin key, if the key is in the data
/// directory.
pub(crate) fn banner(
    api: SocketAddr,
    admin: SocketAddr,
    data_dir: &Path,
    auth: &Auth,
    show_key: Option<&str>,
    has_page: bool,
) -> String {
    let (api, admin) = (reachable(api), reachable(admin));
    let page = match auth {
        _ if !has_page => String::new(),
        Auth::None => format!("  Chat     http://{api}/\n"),
        Auth::Keys { .. } => {
            format!(
                "  Chat     http://{api}/#token=TOKEN, where `chatctl token NAME` prints TOKEN\n"
            )
        }
    };
    let key = match auth {
        Auth::None => "",
        // With two keys, the variable contains both.
        Auth::Keys { admin_keys } if admin_keys.len() > 1 => {
            r#" -H "Authorization: Bearer ${CHAT_ADMIN_KEY##*,}""#
        }
        Auth::Keys { .. } => r#" -H "Authorization: Bearer $CHAT_ADMIN_KEY""#,
    };
    let set_key = show_key.map_or_else(String::new, |command| {
        format!("The admin key is in the data directory. To read it, run:\n\n  CHAT_ADMIN_KEY=$({command})\n\n")
    });
    let post = format!("curl -s{key} -H 'Content-Type: application/json'");
    format!(
        r#"ChatSystem {version}

{page}  API      http://{api}/api/v1
  Docs     http://{api}/docs
  Health   http://{admin}/readyz?verbose
  Metrics  http://{admin}/metrics
  Data     {data_dir}

{set_key}Try it:

  TOKEN=$({post} http://{api}/api/v1/applications -d '{{"name":"Demo"}}' | grep -o '"token":"[^"]*' | cut -d'"' -f4)
  {post} http://{api}/api/v1/applications/$TOKEN/chats -d '{{"name":"General"}}'
  {post} http://{api}/api/v1/applications/$TOKEN/chats/1/messages -d '{{"content":"Hello"}}'

Ctrl-C stops it.
"#,
        version = env!("CARGO_PKG_VERSION"),
        data_dir = data_dir.display(),
    )
}

/// Replaces an unspecified address (0.0.0.0 or ::), which clients cannot connect to, by loopback.
fn reachable(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(api: &str, auth: &Auth) -> String {
        let admin = "127.0.0.1:8081".parse().unwrap();
        let data_dir = Path::new("/data/chat");
        banner(api.parse().unwrap(), admin, data_dir, auth, None, true)
    }

    #[test]
    fn the_banner_shows_the_addresses_and_the_data_directory() {
        let text = shown("127.0.0.1:8080", &Auth::None);
        for line in [
            "  Chat     http://127.0.0.1:8080/",
            "  API      http://127.0.0.1:8080/api/v1",
            "  Docs     http://127.0.0.1:8080/docs",
            "  Health   http://127.0.0.1:8081/readyz?verbose",
            "  Metrics  http://127.0.0.1:8081/metrics",
            "  Data     /data/chat",
        ] {
            assert!(
                text.lines().any(|l| l == line),
                "{line} is missing in\n{text}"
            );
        }
        assert_eq!(
            text.matches("curl -s -H 'Content-Type: application/json'")
                .count(),
            3
        );
    }

    #[test]
    fn an_unspecified_address_is_shown_as_loopback() {
        let keys = Auth::Keys {
            admin_keys: vec!["do-not-print-this-key".into()],
        };
        for (api, reachable) in [
            ("0.0.0.0:80", "//127.0.0.1:80/"),
            ("[::]:80", "//[::1]:80/"),
        ] {
            assert!(shown(api, &keys).contains(reachable));
        }
    }

    #[test]
    fn with_keys_the_commands_use_the_admin_key_without_showing_it() {
        let text = shown(
            "0.0.0.0:80",
            &Auth::Keys {
                admin_keys: vec!["do-not-print-this-key".into()],
            },
        );
        assert_eq!(text.matches("$CHAT_ADMIN_KEY").count(), 3);
        assert!(!text.contains("do-not-print-this-key"));
    }

    #[test]
    fn with_two_admin_keys_the_commands_use_the_second() {
        let admin_keys = vec!["the-old-key".into(), "the-new-key".into()];
        let text = shown("0.0.0.0:80", &Auth::Keys { admin_keys });
        assert_eq!(text.matches("${CHAT_ADMIN_KEY##*,}").count(), 3);
    }
}
