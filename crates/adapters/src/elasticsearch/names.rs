//! The names of indices and aliases.

use model::SystemId;

#[derive(Clone)]
pub(super) struct Names {
    prefix: String,
}

impl Names {
    /// `None` if `prefix` is not valid at the start of an index name.
    pub(super) fn new(prefix: &str) -> Option<Self> {
        let allowed =
            |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
        let valid = prefix.len() <= 40
            && prefix.starts_with(|c: char| c.is_ascii_lowercase())
            && prefix.chars().all(allowed);
        valid.then(|| Self {
            prefix: prefix.to_owned(),
        })
    }

    pub(super) fn of_system(&self, id: SystemId) -> Self {
        Self {
            prefix: format!("{}-{id}", self.prefix),
        }
    }

    pub(super) fn in_use(&self) -> String {
        format!("{}-messages", self.prefix)
    }

    pub(super) fn next(&self) -> String {
        format!("{}-next", self.in_use())
    }

    pub(super) fn index(&self, generation: u64) -> String {
        format!("{}-v{generation}", self.in_use())
    }

    pub(super) fn all(&self) -> String {
        format!("{}-v*", self.in_use())
    }

    pub(super) fn generation(&self, index: &str) -> Option<u64> {
        index
            .strip_prefix(&self.in_use())?
            .strip_prefix("-v")?
            .parse()
            .ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_with_our_prefix_have_a_generation() {
        let names = Names::new("chat-1").unwrap();
        assert_eq!(names.generation(&names.index(12)), Some(12));
        for foreign in [
            "chat-1-messages",
            "chat-1-messages-vx",
            "chat-messages-v1",
            "chat-1-messages-v1-old",
        ] {
            assert_eq!(names.generation(foreign), None, "{foreign}");
        }
    }

    #[test]
    fn an_invalid_prefix_is_refused() {
        for prefix in ["", "-chat", "Chat", "chat*", "chät", "a,b", &"x".repeat(41)] {
            assert!(Names::new(prefix).is_none(), "{prefix}");
        }
    }
}
