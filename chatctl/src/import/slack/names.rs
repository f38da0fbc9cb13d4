//! Replaces the ids of a Slack export by names, in texts and in everything else, and its markup by
//! plain text.

use crate::import::convert::first_name;
use serde_json::Value;
use std::collections::HashMap;

/// The addresses of a file are left out, because they contain a token that gives access to it.
const FILE_FIELDS: [&str; 6] = ["id", "name", "title", "mimetype", "size", "permalink"];

/// The names of users and conversations by id.
#[derive(Default)]
pub(super) struct Names(HashMap<String, String>);

impl Names {
    pub(super) fn add(&mut self, object: &Value, name: Option<String>) {
        if let (Some(id), Some(name)) = (object["id"].as_str(), name) {
            self.0.insert(id.to_owned(), name);
        }
    }

    pub(super) fn get(&self, id: &Value) -> Option<&str> {
        self.0.get(id.as_str()?).map(String::as_str)
    }

    pub(super) fn author(&self, message: &Value) -> Option<String> {
        let username = message["username"].as_str();
        let profile = &message["user_profile"];
        first_name([
            // A bot can write under many names.
            username.filter(|_| message["subtype"] == "bot_message"),
            self.get(&message["user"]),
            profile["display_name"].as_str(),
            profile["real_name"].as_str(),
            username,
            message["bot_profile"]["name"].as_str(),
            message["user"].as_str(),
            message["bot_id"].as_str(),
        ])
    }

    /// Replaces ids by names, and reduces files to what describes them.
    pub(super) fn simplify(&self, value: &mut Value) {
        if let Some(name) = self.get(value) {
            *value = name.into();
        }
        match value {
            Value::Array(values) => values.iter_mut().for_each(|value| self.simplify(value)),
            Value::Object(fields) => {
                if fields.contains_key("url_private") {
                    fields.retain(|name, _| FILE_FIELDS.contains(&name.as_str()));
                }
                for (name, value) in fields {
                    if name != "id" {
                        self.simplify(value);
                    }
                }
            }
            _ => {}
        }
    }

    /// Replaces Slack's markup of links and mentions, such as `<@U1>`, by what its clients show.
    pub(super) fn plain_text(&self, text: &str) -> String {
        let mut plain = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, link, after)) = next_link(rest) {
            plain.push_str(before);
            plain.push_str(&self.link_text(link));
            rest = after;
        }
        plain.push_str(rest);
        plain
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&amp;", "&")
    }

    /// `link`: what is between `<` and `>`.
    fn link_text(&self, link: &str) -> String {
        let (target, label) = link.split_once('|').unwrap_or((link, ""));
        let label = Some(label).filter(|label| !label.is_empty());
        let name = |id: &str| {
            let name = self.0.get(id).map(String::as_str).or(label);
            name.unwrap_or(id).to_owned()
        };
        match (target.split_at_checked(1), label) {
            (Some((sign @ ("@" | "#"), id)), _) => format!("{sign}{}", name(id)),
            (Some(("!", _)), Some(label)) => label.to_owned(),
            (Some(("!", group)), None) => format!("@{group}"),
            (_, Some(label)) if !target.ends_with(label) => format!("{label} ({target})"),
            (_, label) => label.unwrap_or(target).to_owned(),
        }
    }
}

fn next_link(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once('<')?;
    let (link, after) = rest.split_once('>')?;
    Some((before, link, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_becomes_what_people_see() {
        let names = [("U1", "Ada"), ("C1", "general")];
        let names = Names(
            names
                .map(|(id, name)| (id.to_owned(), name.to_owned()))
                .into(),
        );
        for (text, expected) in [
            ("a &lt;b&gt; &amp;amp; c", "a <b> &amp; c"),
            (
                "<@U1> and <@U1|ada>, <@U2|bob>, <@U3>",
                "@Ada and @Ada, @bob, @U3",
            ),
            ("<#C1> <#C2|old> <#C3|>", "#general #old #C3"),
            (
                "<!here> <!here|@here> <!subteam^S1|@team>",
                "@here @here @team",
            ),
            ("<!date^1^{date}|today>", "today"),
            (
                "see <https://a.example/?b=1&amp;c=2>",
                "see https://a.example/?b=1&c=2",
            ),
            (
                "<https://a.example|the page>",
                "the page (https://a.example)",
            ),
            ("<mailto:a@b.example|a@b.example>", "a@b.example"),
            ("<http://b.example|b.example>", "b.example"),
            ("not closed < <", "not closed < <"),
            ("<> <é>", " é"),
        ] {
            assert_eq!(names.plain_text(text), expected);
        }
    }
}
