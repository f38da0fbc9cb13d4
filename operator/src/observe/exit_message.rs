//! What the status quotes of the output of a program that has failed. More people can read a status
//! than a log, so it is only the error, of a limited length, and without accounts, passwords and
//! the values of settings.

use k8s_openapi::api::core::v1::ContainerStateTerminated;

const MAX_CHARACTERS: usize = 500;
const INVALID_SETTINGS: &str = "error: invalid settings";
const INVALID_VALUE: &str = "invalid value";

/// The error with which a program of ChatSystem ended. `None` if it printed none, or if a signal
/// ended it: its last line is then about something else.
pub(super) fn exit_message(container: &ContainerStateTerminated) -> Option<String> {
    let output = container.message.as_deref()?;
    let error = match container.exit_code {
        128.. => return None,
        2 => invalid_settings(output)?,
        // After the message of a panic, Rust prints a note about backtraces.
        _ => {
            let is_error = |line: &&str| !line.trim().is_empty() && !line.starts_with("note: ");
            output.lines().rfind(is_error)?
        }
    };
    let text: String = without_account(error)
        .chars()
        .take(MAX_CHARACTERS)
        .collect();
    (!text.is_empty()).then_some(text)
}

/// The invalid settings, each of which the program has printed on several lines. A value may come
/// from a Secret and contain anything, and the explanation after it may repeat it, so the text ends
/// before the first value.
fn invalid_settings(output: &str) -> Option<&str> {
    // Kubernetes keeps only the end of a long output, which may begin inside a value.
    let text = &output[output.find(INVALID_SETTINGS)?..];
    Some(match text.find(&format!("{INVALID_VALUE} '")) {
        Some(value) => &text[..value + INVALID_VALUE.len()],
        None => text,
    })
}

/// The words of a message, without accounts like `'user'@'host'`, which MySQL adds to its errors,
/// and without URLs that contain an account.
pub(super) fn without_account(message: &str) -> String {
    let has_account =
        |word: &str| word.contains("'@'") || (word.contains("://") && word.contains('@'));
    let words = message.split_whitespace().filter(|word| !has_account(word));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_error_is_quoted_and_nothing_secret() {
        let settings = |problems: &str| format!("a log line\n{INVALID_SETTINGS}\n  {problems}\n");
        for (exit_code, output, expected) in [
            (
                1,
                "starting\nchat-api: cannot listen\n".to_owned(),
                Some("chat-api: cannot listen"),
            ),
            (
                1,
                "cannot reach amqp://me:canary@host now".to_owned(),
                Some("cannot reach now"),
            ),
            (
                1,
                "denied for 'canary'@'host'".to_owned(),
                Some("denied for"),
            ),
            (
                101,
                "panicked at a.rs:1:\nthe cause\nnote: run with\n".to_owned(),
                Some("the cause"),
            ),
            (137, "request ended client=192.0.2.1".to_owned(), None),
            (1, "\n".to_owned(), None),
            (2, "canary': not a number".to_owned(), None),
            (
                2,
                settings("CHAT_ADMIN_KEY: has 3 characters\n      for example x"),
                Some("error: invalid settings CHAT_ADMIN_KEY: has 3 characters for example x"),
            ),
            (
                2,
                settings("CHAT_LOG: invalid value 'canary': canary\ncanary': not a level"),
                Some("error: invalid settings CHAT_LOG: invalid value"),
            ),
        ] {
            let container = ContainerStateTerminated {
                exit_code,
                message: Some(output.clone()),
                ..ContainerStateTerminated::default()
            };
            assert_eq!(exit_message(&container).as_deref(), expected, "{output}");
        }
    }
}
