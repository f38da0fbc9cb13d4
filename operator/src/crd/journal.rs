//! The specification of the journal.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const MEBIBYTES_PER_GIBIBYTE: u64 = 1_024;

/// Keeps stored commands in RabbitMQ, so that they can be replayed if the database goes back.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Journal {
    /// If false, messages that the database loses in a failover or a restore stay lost. For brokers without streams.
    pub enabled: bool,
    /// How long commands are kept, including deleted texts. It must exceed the time between two backups of the database.
    #[schemars(range(min = 60, max = 31_536_000))]
    pub max_age_seconds: i32,
    /// Disk space on each node of RabbitMQ, in Mi or Gi. Beyond it, the oldest commands are removed before their time.
    #[schemars(with = "String", regex(pattern = r"^[1-9][0-9]{0,5}[MG]i$"))]
    pub max_size: JournalSize,
}

impl Default for Journal {
    /// 25 hours, for a daily backup.
    fn default() -> Self {
        Self {
            enabled: true,
            max_age_seconds: 25 * 60 * 60,
            max_size: JournalSize {
                mebibytes: 2 * MEBIBYTES_PER_GIBIBYTE,
            },
        }
    }
}

/// A size such as `512Mi` or `2Gi`.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(try_from = "String", into = "String")]
pub struct JournalSize {
    mebibytes: u64,
}

impl JournalSize {
    pub fn bytes(self) -> u64 {
        self.mebibytes << 20
    }
}

impl TryFrom<String> for JournalSize {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let in_unit = |(unit, factor): (&str, u64)| {
            let count: u64 = text.strip_suffix(unit)?.parse().ok()?;
            (1..1_000_000).contains(&count).then(|| count * factor)
        };
        let mut units = [("Mi", 1), ("Gi", MEBIBYTES_PER_GIBIBYTE)].into_iter();
        match units.find_map(in_unit) {
            Some(mebibytes) => Ok(Self { mebibytes }),
            None => Err(format!(
                "spec.journal.maxSize is {text:?}: write a size such as 512Mi or 2Gi"
            )),
        }
    }
}

impl From<JournalSize> for String {
    fn from(JournalSize { mebibytes }: JournalSize) -> Self {
        if mebibytes.is_multiple_of(MEBIBYTES_PER_GIBIBYTE) {
            format!("{}Gi", mebibytes / MEBIBYTES_PER_GIBIBYTE)
        } else {
            format!("{mebibytes}Mi")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_is_a_whole_number_of_mebibytes_or_gibibytes() {
        for (text, bytes) in [
            ("512Mi", 512 << 20),
            ("1025Mi", 1_025 << 20),
            ("2Gi", 2 << 30),
        ] {
            let size = JournalSize::try_from(text.to_owned()).unwrap();
            assert_eq!((size.bytes(), &*String::from(size)), (bytes, text));
        }
        for text in ["", "2", "2G", "0Gi", "1.5Gi", "-1Gi", "1000000Gi"] {
            assert!(JournalSize::try_from(text.to_owned()).is_err(), "{text}");
        }
    }
}
