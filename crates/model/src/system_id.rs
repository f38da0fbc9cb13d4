//! The id that tells the data of one system from that of another.

use std::fmt;
use std::str::FromStr;

/// A random number that the first migration gives to a database, shown as 16 hexadecimal digits.
/// It is no secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SystemId(u64);

impl SystemId {
    pub const fn from_random(bits: u64) -> Self {
        Self(bits)
    }
}

impl FromStr for SystemId {
    type Err = &'static str;

    /// Accepts an id only as it is shown.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let id = u64::from_str_radix(text, 16).ok().map(Self);
        id.filter(|id| id.to_string() == text)
            .ok_or("a system id has 16 hexadecimal digits in lower case")
    }
}

impl fmt::Display for SystemId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_only_as_it_is_shown() {
        let id = SystemId::from_random(0xab);
        assert_eq!(id.to_string(), "00000000000000ab");
        assert_eq!("00000000000000ab".parse().ok(), Some(id));
        for text in ["", "ab", "00000000000000AB", "+0000000000000ab"] {
            assert!(text.parse::<SystemId>().is_err(), "{text}");
        }
    }
}
