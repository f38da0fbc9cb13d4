//! `chat-operator preview`: prints what this operator would change for the ChatSystems of a
//! cluster, without changing it.

use crate::apply;
use crate::clock::now;
use crate::crd::ChatSystem;
use crate::manifest;
use crate::observe::{read_secrets, watched_api};
use crate::run::client;
use crate::signing_key;
use crate::validate::validate;
use anyhow::{Context, Result, bail};
use clap::{Arg, ArgMatches, Command};
use kube::api::ListParams;
use kube::{Client, ResourceExt};

pub fn command() -> Command {
    Command::new("preview")
        .about(
            "Print what this version of the operator would change in a cluster, and whether that migrates databases or \
             restarts pods. Changes nothing",
        )
        .args([
            Arg::new("file")
                .short('f')
                .long("filename")
                .value_name("FILE")
                .help("File with changed ChatSystems; - reads standard input. Absent: all ChatSystems as they are"),
            Arg::new("namespace")
                .short('n')
                .long("namespace")
                .value_name("NAME")
                .help("Only the ChatSystems of this namespace"),
            Arg::new("operator-namespace")
                .long("operator-namespace")
                .env("CHAT_OPERATOR_NAMESPACE")
                .value_name("NAME")
                .help("The operator's namespace, which NetworkPolicies allow. Absent: the namespace that kubectl uses"),
        ])
}

/// Returns the text to print.
pub fn run(arguments: &ArgMatches) -> Result<String> {
    process::block_on_one_thread(preview_all(arguments))
}

async fn preview_all(arguments: &ArgMatches) -> Result<String> {
    let text = |name: &str| arguments.get_one::<String>(name).map(String::as_str);
    let client = client().await?;
    let resources = match text("file") {
        None => list(&client, text("namespace")).await?,
        Some(path) => changed_resources(&client, path, text("namespace")).await?,
    };
    let operator_namespace = text("operator-namespace").unwrap_or(client.default_namespace());
    let mut printed = String::new();
    for resource in resources {
        let (namespace, name) = (
            resource.namespace().unwrap_or_default(),
            resource.name_any(),
        );
        let changes = preview(&client, &resource, operator_namespace)
            .await
            .with_context(|| format!("{namespace}/{name}"))?;
        let report = match &changes[..] {
            [] => format!("{namespace}/{name}: nothing changes\n"),
            changes => format!("{namespace}/{name}:\n  {}\n", changes.join("\n  ")),
        };
        printed.push_str(&report);
    }
    Ok(printed)
}

/// What would change for an existing system, one line for each sort of change.
pub async fn preview(
    client: &Client,
    resource: &ChatSystem,
    operator_namespace: &str,
) -> Result<Vec<String>> {
    if resource.spec.paused {
        return Ok(Vec::new());
    }
    let secrets = read_secrets(client, resource, operator_namespace).await?;
    let mut observed = secrets.observed;
    signing_key::expect_created(resource, &mut observed.secrets);
    match validate(resource, &observed) {
        Ok(system) => Ok(apply::preview(client, &system, now()).await?.lines()),
        // An error would hide the changes of the other systems.
        Err(invalid) => Ok(vec![format!(
            "changes nothing until this is valid: {invalid}"
        )]),
    }
}

async fn list(client: &Client, namespace: Option<&str>) -> Result<Vec<ChatSystem>> {
    let systems = watched_api::<ChatSystem>(client, namespace);
    let systems = systems.list(&ListParams::default()).await;
    Ok(systems.context("cannot list the ChatSystems")?.items)
}

/// The existing resources with the specifications in a file.
async fn changed_resources(
    client: &Client,
    path: &str,
    namespace: Option<&str>,
) -> Result<Vec<ChatSystem>> {
    let mut resources = Vec::new();
    for changed in manifest::read_file(path)? {
        let default = namespace.unwrap_or(client.default_namespace());
        let namespace = changed.namespace().unwrap_or_else(|| default.to_owned());
        let name = changed.name_any();
        let existing = list(client, Some(&namespace)).await?;
        let Some(existing) = existing.into_iter().find(|found| found.name_any() == name) else {
            bail!(
                "{namespace}/{name} does not exist; `chat-operator render` prints what would be created"
            );
        };
        resources.push(ChatSystem {
            spec: changed.spec,
            ..existing
        });
    }
    Ok(resources)
}
