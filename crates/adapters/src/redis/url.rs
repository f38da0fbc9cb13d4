//! Parses `CHAT_REDIS_URL`: one server, nodes of a cluster, or Sentinels.

use ::redis::{
    Client, ConnectionAddr, ConnectionInfo, IntoConnectionInfo, RedisConnectionInfo,
    TlsCertificates,
};
use model::InvalidValue;
use model::endpoint::{Endpoint, urls_of_hosts};
use secrecy::ExposeSecret;
use std::collections::BTreeMap;

/// A host and a port.
pub(super) type Address = (String, u16);

pub(super) struct RedisUrl {
    /// At least one.
    pub(super) hosts: Vec<Address>,
    /// The account, the database and TLS, for any node.
    pub(super) login: ConnectionInfo,
    /// Set if the hosts are Sentinels.
    pub(super) sentinel: Option<SentinelSettings>,
}

pub(super) struct SentinelSettings {
    /// The name under which the Sentinels monitor the primary.
    pub(super) master: String,
    /// Without an account, unless the URL has one for the Sentinels.
    pub(super) login: ConnectionInfo,
}

impl RedisUrl {
    /// Errors contain no password.
    pub(super) fn parse(endpoint: &Endpoint) -> Result<Self, InvalidValue> {
        let uses_tls = endpoint.uses_tls("rediss")?;
        let ca_pem = endpoint.trust.ca_pem.clone().filter(|_| uses_tls);
        parse(endpoint.url.expose_secret(), ca_pem).map_err(|problem| {
            InvalidValue::new(
                format!("{}: {problem}", endpoint.address()),
                "write rediss://USER:PASSWORD@HOST:PORT, or for Sentinel \
                 rediss://USER:PASSWORD@HOST:PORT,HOST:PORT?sentinel_master=NAME",
            )
        })
    }
}

fn parse(url: &str, ca_pem: Option<Vec<u8>>) -> Result<RedisUrl, String> {
    // The driver accepts any certificate if the fragment is `#insecure`.
    if url.contains('#') {
        return Err("the URL has a fragment".to_owned());
    }
    let mut hosts = Vec::new();
    let mut last = None;
    for url in urls_of_hosts(url) {
        let url = ::redis::parse_redis_url(&url).ok_or("the URL is not valid")?;
        let parameters = url.query_pairs().into_owned().collect();
        let login = url
            .into_connection_info()
            .map_err(|error| error.to_string())?;
        hosts.extend(address(&login));
        last = Some((login, parameters));
    }
    let (mut login, parameters) = last.ok_or("the URL has no host")?;
    if ca_pem.is_some() {
        let certificates = TlsCertificates {
            client_tls: None,
            root_cert: ca_pem,
        };
        let client =
            Client::build_with_tls(login, certificates).map_err(|error| error.to_string())?;
        login = client.get_connection_info().clone();
    }
    Ok(RedisUrl {
        hosts,
        sentinel: sentinel_settings(parameters, &login)?,
        login,
    })
}

fn address(login: &ConnectionInfo) -> Option<Address> {
    match login.addr() {
        ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. } => {
            Some((host.clone(), *port))
        }
        _ => None,
    }
}

fn sentinel_settings(
    mut parameters: BTreeMap<String, String>,
    login: &ConnectionInfo,
) -> Result<Option<SentinelSettings>, &'static str> {
    if parameters.is_empty() {
        return Ok(None);
    }
    let master = parameters.remove("sentinel_master");
    let mut account = RedisConnectionInfo::default();
    if let Some(username) = parameters.remove("sentinel_username") {
        account = account.set_username(username);
    }
    if let Some(password) = parameters.remove("sentinel_password") {
        account = account.set_password(password);
    }
    if !parameters.is_empty() {
        return Err(
            "the only parameters are sentinel_master, sentinel_username and sentinel_password",
        );
    }
    let master = master.filter(|master| !master.is_empty());
    Ok(Some(SentinelSettings {
        master: master.ok_or("the parameter sentinel_master is missing")?,
        login: login.clone().set_redis_settings(account),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentinels_have_their_own_account_and_no_database() {
        let url =
            "redis://chat:one@a:26379,[::1]:26380/3?sentinel_master=main&sentinel_password=t%26o";
        let url = parse(url, None).unwrap();
        assert_eq!(
            url.hosts,
            [("a".to_owned(), 26379), ("::1".to_owned(), 26380)]
        );
        let sentinel = url.sentinel.unwrap();
        assert_eq!(sentinel.master, "main");
        let [primary, sentinel] = [&url.login, &sentinel.login].map(|login| {
            let login = login.redis_settings();
            (login.username(), login.password(), login.db())
        });
        assert_eq!(primary, (Some("chat"), Some("one"), 3));
        assert_eq!(sentinel, (None, Some("t&o"), 0));
    }
}
