//! `chat-operator`: manages ChatSystems and ChatApplications, prints their definitions, and prints
//! what it would create or change for a ChatSystem.
//!
//! Exit codes: 0 success, 1 failure, 2 invalid command line.

use anyhow::{Context, Result};
use clap::{Arg, ArgMatches, Command};
use operator::validate::{Observed, Secrets, validate};
use operator::{build, manifest, preview, run};
use std::collections::BTreeMap;
use std::process::ExitCode;

fn main() -> ExitCode {
    let outcome = match command().get_matches().subcommand() {
        Some(("run", arguments)) => run::run(arguments),
        Some(("crd", _)) => process::print(&manifest::definitions()),
        Some(("render", arguments)) => render(arguments).and_then(|text| process::print(&text)),
        Some(("preview", arguments)) => {
            preview::run(arguments).and_then(|text| process::print(&text))
        }
        _ => Ok(()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => print_error(&error),
    }
}

fn command() -> Command {
    Command::new("chat-operator")
        .version(env!("CARGO_PKG_VERSION"))
        .about("Turns ChatSystem resources into running chats on Kubernetes.")
        .after_help("Exit codes: 0 success, 1 failure, 2 invalid command line.")
        .max_term_width(100)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .disable_help_subcommand(true)
        .subcommand(run::command())
        .subcommand(preview::command())
        .subcommand(Command::new("crd").about("Print the resource definitions"))
        .subcommand(
            Command::new("render")
                .about(
                    "Print the objects created for ChatSystem resources, without using a cluster: \
                     `chat-operator render -f acme.yaml -n chat | kubectl diff -f -` shows what would change",
                )
                .arg(
                    Arg::new("file")
                        .short('f')
                        .long("filename")
                        .value_name("FILE")
                        .required(true)
                        .help("Resource file; - reads standard input"),
                )
                .arg(
                    Arg::new("namespace")
                        .short('n')
                        .long("namespace")
                        .value_name("NAME")
                        .default_value("default")
                        .help("Namespace of resources that do not name one"),
                )
                .arg(
                    Arg::new("operator-namespace")
                        .long("operator-namespace")
                        .value_name("NAME")
                        .default_value("chat")
                        .help("The operator's namespace; NetworkPolicies allow it"),
                ),
        )
}

fn render(arguments: &ArgMatches) -> Result<String> {
    let text = |name: &str| {
        arguments
            .get_one::<String>(name)
            .cloned()
            .unwrap_or_default()
    };
    let file = text("file");
    let observed = Observed {
        secrets: Secrets::NotRead,
        config_maps: BTreeMap::new(),
        operator_namespace: text("operator-namespace"),
    };
    let mut printed = String::new();
    for mut resource in manifest::read_file(&file)? {
        if resource.metadata.namespace.is_none() {
            resource.metadata.namespace = Some(text("namespace"));
        }
        let system = validate(&resource, &observed).with_context(|| format!("in {file:?}"))?;
        for object in build::build(&system).documents() {
            printed.push_str("---\n");
            printed.push_str(&manifest::document(&object));
        }
    }
    Ok(printed)
}

#[expect(
    clippy::print_stderr,
    reason = "the command line reports errors on stderr"
)]
fn print_error(error: &anyhow::Error) -> ExitCode {
    eprintln!("chat-operator: {error:#}");
    ExitCode::FAILURE
}
