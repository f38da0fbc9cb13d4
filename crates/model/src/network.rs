//! Which IP addresses belong to an internal network. Webhooks must not reach it, because their
//! owners are tenants.

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use url::{Host, Url};

/// All addresses that begin with the same bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNet);

/// The addresses that requests may be sent to.
#[derive(Clone, Debug, Default)]
pub struct AllowedAddresses {
    pub networks: Vec<Network>,
    /// Also every public address.
    pub public: bool,
}

/// Networks that are not public (<https://www.iana.org/assignments/iana-ipv4-special-registry>),
/// and those for multicast.
const SPECIAL_IPV4: [Ipv4Net; 15] = [
    ipv4([0, 0, 0, 0], 8),
    ipv4([10, 0, 0, 0], 8),
    ipv4([100, 64, 0, 0], 10),
    ipv4([127, 0, 0, 0], 8),
    // Every machine of Azure reaches its host at this address.
    ipv4([168, 63, 129, 16], 32),
    ipv4([169, 254, 0, 0], 16),
    ipv4([172, 16, 0, 0], 12),
    ipv4([192, 0, 0, 0], 24),
    ipv4([192, 0, 2, 0], 24),
    ipv4([192, 88, 99, 0], 24),
    ipv4([192, 168, 0, 0], 16),
    ipv4([198, 18, 0, 0], 15),
    ipv4([198, 51, 100, 0], 24),
    ipv4([203, 0, 113, 0], 24),
    ipv4([224, 0, 0, 0], 3),
];
/// The only public addresses of IPv6, without `SPECIAL_IPV6`.
const GLOBAL_IPV6: Ipv6Net = ipv6([0x2000, 0, 0, 0], 3);
/// <https://www.iana.org/assignments/iana-ipv6-special-registry>. 2002::/16 contains addresses of
/// IPv4.
const SPECIAL_IPV6: [Ipv6Net; 4] = [
    ipv6([0x2001, 0, 0, 0], 23),
    ipv6([0x2001, 0xdb8, 0, 0], 32),
    ipv6([0x2002, 0, 0, 0], 16),
    ipv6([0x3fff, 0, 0, 0], 20),
];
/// Through these addresses, a machine that has only IPv6 reaches IPv4 (RFC 6052).
const NAT64: Ipv6Net = ipv6([0x64, 0xff9b, 0, 0], 96);

const fn ipv4([a, b, c, d]: [u8; 4], prefix_length: u8) -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(a, b, c, d), prefix_length)
}

const fn ipv6([a, b, c, d]: [u16; 4], prefix_length: u8) -> Ipv6Net {
    Ipv6Net::new_assert(Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0), prefix_length)
}

impl Network {
    /// `10.0.0.0/8`, or a single address.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (address, prefix_length) = match text.split_once('/') {
            Some((address, length)) => (address, Some(length)),
            None => (text, None),
        };
        let invalid = || "not a network such as 10.0.0.0/8 or fd00::/8".to_owned();
        let address: IpAddr = address.parse().map_err(|_| invalid())?;
        let network = match prefix_length {
            Some(length) => IpNet::new(address, length.parse().map_err(|_| invalid())?),
            None => Ok(address.into()),
        };
        network.map(Self).map_err(|_| invalid())
    }
}

impl AllowedAddresses {
    /// Those of webhooks whose URLs have this scheme: `networks`, which may be internal, and with
    /// TLS every public address.
    pub fn of_webhooks(scheme: &str, networks: &[Network]) -> Self {
        Self {
            networks: networks.to_vec(),
            public: scheme == "https",
        }
    }

    /// Whether the host of this URL can have an allowed address. If it is a name, its addresses are
    /// not known here.
    pub fn may_allow(&self, url: &Url) -> bool {
        match url.host() {
            Some(Host::Ipv4(address)) => self.allow(address.into()),
            Some(Host::Ipv6(address)) => self.allow(address.into()),
            Some(Host::Domain(_)) => self.public || !self.networks.is_empty(),
            None => false,
        }
    }

    pub fn allow(&self, address: IpAddr) -> bool {
        // `::ffff:10.0.0.1` is the same address as `10.0.0.1`.
        let address = address.to_canonical();
        let is_listed = self
            .networks
            .iter()
            .any(|network| network.0.contains(&address));
        is_listed || self.public && is_public(address)
    }
}

fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(four) => !SPECIAL_IPV4.iter().any(|network| network.contains(&four)),
        IpAddr::V6(translated) if NAT64.contains(&translated) => {
            let [.., a, b, c, d] = translated.octets();
            is_public(Ipv4Addr::new(a, b, c, d).into())
        }
        IpAddr::V6(six) => {
            GLOBAL_IPV6.contains(&six) && !SPECIAL_IPV6.iter().any(|network| network.contains(&six))
        }
    }
}

/// IPv6 addresses of the same /64 network share a bucket, because one client usually has a whole
/// network of that size.
pub fn bucket_address(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(six) => IpAddr::V6(Ipv6Addr::from_bits(six.to_bits() & !u128::from(u64::MAX))),
        four => four,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed(networks: &[&str], public: bool) -> AllowedAddresses {
        let networks = networks.iter().map(|text| Network::parse(text).unwrap());
        AllowedAddresses {
            networks: networks.collect(),
            public,
        }
    }

    #[test]
    fn only_public_addresses_are_allowed_unless_their_network_is_listed() {
        let unlisted = allowed(&[], true);
        let listed = allowed(&["10.1.0.0/16", "127.0.0.1", "fd00:1::/32"], true);
        let only_listed = allowed(&["10.1.0.0/16", "127.0.0.1", "fd00:1::/32"], false);
        for (address, public, is_listed) in [
            ("1.1.1.1", true, false),
            ("172.15.255.255", true, false),
            ("172.32.0.1", true, false),
            ("223.255.255.255", true, false),
            ("0.0.0.0", false, false),
            ("10.0.0.1", false, false),
            ("10.1.2.3", false, true),
            ("10.2.0.0", false, false),
            ("100.64.0.1", false, false),
            ("127.0.0.1", false, true),
            ("127.0.0.2", false, false),
            ("168.63.129.16", false, false),
            ("169.254.169.254", false, false),
            ("172.31.255.255", false, false),
            ("192.168.1.1", false, false),
            ("224.0.0.1", false, false),
            ("255.255.255.255", false, false),
            ("2606:4700::1111", true, false),
            ("::", false, false),
            ("::1", false, false),
            ("fe80::1", false, false),
            ("fd00:1::1", false, true),
            ("fd00:2::1", false, false),
            ("fd00:ec2::254", false, false),
            ("ff02::1", false, false),
            ("2001:db8::1", false, false),
            // Addresses of IPv4 in those of IPv6: mapped, compatible, 6to4, Teredo and NAT64.
            ("::ffff:1.1.1.1", true, false),
            ("::ffff:127.0.0.1", false, true),
            ("::ffff:10.0.0.1", false, false),
            ("::10.0.0.1", false, false),
            ("2002:a00:1::", false, false),
            ("2001:0:a00:1::", false, false),
            ("64:ff9b::1.1.1.1", true, false),
            ("64:ff9b::10.0.0.1", false, false),
            ("64:ff9b::169.254.169.254", false, false),
            ("64:ff9b:1::1.1.1.1", false, false),
        ] {
            let ip = address.parse().unwrap();
            assert_eq!(unlisted.allow(ip), public, "{address}");
            assert_eq!(listed.allow(ip), public || is_listed, "{address}");
            assert_eq!(only_listed.allow(ip), is_listed, "{address}");
        }
    }

    #[test]
    fn a_network_is_an_address_with_the_number_of_its_common_bits() {
        for everything in ["0.0.0.0/0", "::/0"] {
            let all = allowed(&[everything], false);
            assert!(all.allow("10.0.0.1".parse().unwrap()) == everything.contains('.'));
            assert!(all.allow("fd00::1".parse().unwrap()) == everything.contains(':'));
        }
        for invalid in [
            "",
            "10.0.0.0/33",
            "10.0.0.0/",
            "10.0.0/8",
            "::/129",
            "example.com",
        ] {
            assert!(Network::parse(invalid).is_err(), "{invalid}");
        }
    }
}
