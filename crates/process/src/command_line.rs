//! Reads the settings in `settings` from flags and environment variables, and prints them.

use crate::settings::{Api, InvalidSettings, Standalone, default_rate_limit, invalid, problem};
use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, Id};
use secrecy::{ExposeSecret, SecretString};
use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::sync::LazyLock;

/// Parses the arguments of a program, and its variables. clap stops at the first invalid value. To
/// find all invalid variables, this parses again without each one that was found.
pub(crate) fn parse(
    command: &Command,
    arguments: &[OsString],
) -> Result<ArgMatches, InvalidSettings> {
    let is_blank = |name: &OsStr| read(name).as_deref() == Some("");
    let mut attempt = command.clone().mut_args(|arg| {
        // An empty variable counts as not set.
        if arg.get_env().is_some_and(is_blank) {
            arg.env(None)
        } else {
            arg
        }
    });
    let mut problems = Vec::new();
    loop {
        match attempt.clone().try_get_matches_from(arguments) {
            Ok(matches) => {
                problems.extend(conflicts(command, &matches));
                return if problems.is_empty() {
                    Ok(matches)
                } else {
                    Err(invalid(&problems))
                };
            }
            Err(error) => {
                let (id, problem) = invalid_variable(&attempt, &error).ok_or(error)?;
                problems.push(problem);
                attempt = attempt.mut_arg(id, |arg| arg.env(None));
            }
        }
    }
}

/// The setting whose variable caused this error, and the problem. If it was caused by a flag
/// instead, the same error comes again without the variable, and this returns `None`.
fn invalid_variable(command: &Command, error: &InvalidSettings) -> Option<(Id, String)> {
    let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg) else {
        return None;
    };
    let name = flag.trim_start_matches("--").split(' ').next();
    let (variable, arg) = settings(command).find(|(_, arg)| arg.get_long() == name)?;
    // clap's text is "error: invalid value 'x' for '--flag <NAME>': why", an empty line, and a
    // hint.
    let text = error.render().to_string();
    let text = text.split("\n\n").next()?.trim_start_matches("error: ");
    let text = text.replace(&format!(" for '{flag}'"), "");
    Some((arg.get_id().clone(), problem(variable, &text, example(arg))))
}

/// The secrets that are set twice: in their variable, and in a file.
fn conflicts(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let text = |(file, arg): (&str, &Arg)| {
        let variable = secret_variable(arg)?;
        let source = matches.value_source(arg.get_id().as_str());
        let is_set_twice = source != Some(ValueSource::DefaultValue)
            && read(variable).is_some_and(|text| !text.is_empty());
        is_set_twice.then(|| format!("{file} conflicts with {variable}: set only one"))
    };
    settings(command).filter_map(text).collect()
}

/// The settings in effect, one `NAME=value` per line, under the titles of their groups. Secrets are
/// masked.
pub(crate) fn show(command: &Command, matches: &ArgMatches) -> String {
    let mut text = String::new();
    let mut group = None;
    for (variable, arg) in settings(command) {
        if group != arg.get_help_heading() {
            group = arg.get_help_heading();
            text += &format!("# {}\n", group.unwrap_or_default());
        }
        let id = arg.get_id().as_str();
        let (variable, value) = match secret_variable(arg) {
            Some(variable) => (variable, masked(matches.get_one(id))),
            None => (variable, value(matches, id)),
        };
        text += &format!("{variable}={value}\n");
    }
    text
}

fn masked(secret: Option<&SecretString>) -> String {
    match secret {
        Some(secret) if !secret.expose_secret().is_empty() => "********".to_owned(),
        _ => String::new(),
    }
}

fn value(matches: &ArgMatches, id: &str) -> String {
    match matches.get_raw(id) {
        Some(values) => {
            let values: Vec<_> = values.map(OsStr::to_string_lossy).collect();
            values.join(",")
        }
        // The only default that depends on another setting.
        None if id == "rate_limit" => {
            let mode = matches.get_one("auth_mode").expect("it has a default");
            default_rate_limit(*mode).to_owned()
        }
        None => String::new(),
    }
}

/// The table of a program's settings for the documentation.
pub(crate) fn markdown(command: &Command) -> String {
    let mut text = "| variable | default | what it is |\n|---|---|---|\n".to_owned();
    for (variable, arg) in settings(command) {
        let (names, default) = match secret_variable(arg) {
            Some(secret) => (format!("`{secret}`, `{variable}`"), "unset"),
            None => (format!("`{variable}`"), default(arg).unwrap_or("unset")),
        };
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        text += &format!("| {names} | {default} | {help}. |\n");
    }
    text
}

/// The variables of all programs' settings.
static KNOWN_VARIABLES: LazyLock<HashSet<String>> = LazyLock::new(|| {
    let programs = [
        Api::augment_args(Command::new("chat-api")),
        Standalone::augment_args(Command::new("chat-standalone")),
    ];
    let settings = programs.iter().flat_map(settings);
    let variables = settings.flat_map(|(name, arg)| [Some(name), secret_variable(arg)]);
    variables.flatten().map(str::to_owned).collect()
});

/// Whether any of the programs has a setting with this variable.
pub fn is_known(variable: &str) -> bool {
    KNOWN_VARIABLES.contains(variable)
}

/// The settings among the arguments of a command, each with its variable.
pub(crate) fn settings(command: &Command) -> impl Iterator<Item = (&str, &Arg)> {
    let arguments = command.get_arguments();
    arguments.filter_map(|arg| Some((arg.get_env()?.to_str()?, arg)))
}

/// The variable that contains the secret itself, if this setting names its file.
fn secret_variable(arg: &Arg) -> Option<&str> {
    default(arg)?.strip_prefix('$')
}

pub(crate) fn default(arg: &Arg) -> Option<&str> {
    arg.get_default_values().first()?.to_str()
}

/// A valid value. A setting without a default has an example as the name of its value.
pub(crate) fn example(arg: &Arg) -> &str {
    let name = arg.get_value_names().and_then(<[_]>::first);
    default(arg)
        .filter(|text| !text.starts_with('$'))
        .or(name.map(|name| name.as_str()))
        .unwrap_or_default()
}

/// The text of a variable, without blanks around it.
#[expect(
    clippy::disallowed_methods,
    reason = "clap does not say whether a variable is empty"
)]
fn read(variable: impl AsRef<OsStr>) -> Option<String> {
    let text = std::env::var_os(variable)?;
    Some(text.to_string_lossy().trim().to_owned())
}
