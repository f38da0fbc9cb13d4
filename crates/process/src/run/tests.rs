//! Tests of the command lines of all programs. `tests/programs/standalone` tests variables, because
//! only a new process can have its own.

use super::*;
use crate::command_line::{default, example, markdown, parse, settings, show};
use crate::settings::{Api, Standalone, Worker};
use clap::{Args, Subcommand};

#[derive(Parser)]
#[command(name = "program")]
struct Program<S: Args> {
    #[command(flatten)]
    settings: S,
    #[command(subcommand)]
    command: Option<Run>,
}

#[derive(Subcommand)]
enum Run {
    Run,
}

fn programs() -> [Command; 3] {
    [
        command::<Program<Standalone>>(),
        command::<Program<Api>>(),
        command::<Program<Worker>>(),
    ]
}

/// What `config` shows with these flags.
fn shown(command: &Command, flags: &[&str]) -> Result<String, InvalidSettings> {
    let arguments = [&["program"], flags].concat();
    let arguments: Vec<_> = arguments.iter().map(Into::into).collect();
    Ok(show(command, &parse(command, &arguments)?))
}

#[test]
fn the_settings_of_every_program_are_valid() {
    for command in programs() {
        for (variable, arg) in settings(&command) {
            let flag = arg.get_long().unwrap().to_uppercase().replace('-', "_");
            assert_eq!(variable, format!("CHAT_{flag}"));
        }
        command.debug_assert();
    }
}

#[test]
fn flags_are_accepted_before_and_after_the_subcommand() {
    let [standalone, ..] = programs();
    for flags in [
        &["--listen", "127.0.0.1:2"][..],
        &["--listen=127.0.0.1:2", "run"],
        &["run", "--listen", "127.0.0.1:2"],
    ] {
        let shown = shown(&standalone, flags).unwrap();
        assert!(shown.contains("CHAT_LISTEN=127.0.0.1:2\n"), "{shown}");
    }
}

#[test]
fn every_example_is_accepted() {
    let [_, api, _] = programs();
    for (variable, arg) in settings(&api) {
        if !variable.ends_with("_FILE") {
            let flag = format!("--{}={}", arg.get_long().unwrap(), example(arg));
            let shown = shown(&api, &[&flag]).unwrap();
            let line = format!("{variable}={}\n", example(arg));
            assert!(shown.contains(&line), "{line} is missing in\n{shown}");
        }
    }
}

#[test]
fn help_names_every_flag_variable_and_default_under_its_group() {
    for mut command in programs() {
        let help = command.render_long_help().to_string();
        let flat = help.split_whitespace().collect::<Vec<_>>().join(" ");
        for (variable, arg) in settings(&command) {
            let mut entry = vec![
                format!("--{} <", arg.get_long().unwrap()),
                format!("[env: {variable}="),
                format!("{}:", arg.get_help_heading().unwrap()),
                arg.get_help().unwrap().to_string(),
            ];
            entry.extend(default(arg).map(|default| format!("[default: {default}]")));
            for text in entry {
                assert!(flat.contains(&text), "{text} is missing in\n{help}");
            }
        }
    }
}

#[test]
fn a_program_has_flags_only_for_its_own_settings() {
    for (command, flag) in programs()
        .iter()
        .zip(["--mysql-url-file", "--data-dir", "--listen"])
    {
        assert!(shown(command, &[flag, "x"]).is_err(), "{flag}");
    }
}

#[test]
fn a_secret_has_a_flag_only_for_its_file() {
    let [_, api, _] = programs();
    let error = shown(&api, &["--mysql-url", "x"]).unwrap_err();
    assert!(error.to_string().contains("--mysql-url-file"), "{error}");
}

#[test]
fn unknown_variables_are_recognised() {
    for (variable, expected) in [
        ("CHAT_LISTEN", true),
        ("CHAT_ADMIN_KEY", true),
        ("CHAT_ADMIN_KEY_FILE", true),
        ("CHAT_DATADIR", false),
        ("CHAT_LISTEN_FILE", false),
    ] {
        assert_eq!(is_known(variable), expected, "{variable}");
    }
}

#[test]
fn the_documentation_has_the_tables_of_settings() {
    let [standalone, api, worker] = programs();
    for (page, name, command) in [
        ("docs/operations.md", "settings", standalone),
        ("docs/cluster.md", "chat-api", api),
        ("docs/cluster.md", "chat-worker", worker),
    ] {
        let path = format!("{}/../../{page}", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).unwrap();
        let (_, rest) = text
            .split_once(&format!("<!-- {name}:begin -->\n"))
            .unwrap();
        let (table, _) = rest.split_once(&format!("<!-- {name}:end -->")).unwrap();
        assert_eq!(
            table,
            markdown(&command),
            "paste what the program prints for `config --markdown` into {page}"
        );
    }
}
