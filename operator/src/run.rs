//! `chat-operator run`: reads the settings, runs a controller for each watched namespace, and shuts
//! down in order.

use crate::apply::slots::RolloutSlots;
use crate::controller::{self, StartupCheck};
use crate::serve::serve;
use anyhow::{Context, Result};
use clap::{Arg, ArgMatches, Command};
use futures::future::join_all;
use kube::client::ClientBuilder;
use kube::{Client, Config};
use std::sync::Arc;
use std::time::Duration;
use tower::timeout::TimeoutLayer;

/// The timeout of requests to the API server. The API server itself aborts requests after a minute.
/// If it dies during a request, the connection may stay open, and without a timeout the operator
/// would wait forever.
pub const API_SERVER_TIMEOUT: Duration = Duration::from_secs(60);
/// How long running reconciles may take to finish at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

const DEFAULT_ADDRESS: &str = "0.0.0.0:8081";

pub fn command() -> Command {
    Command::new("run")
        .about("Manage the ChatSystems of a cluster until SIGTERM")
        .long_about(
            "Manage the ChatSystems of a cluster until SIGTERM.\n\n\
             The API server is found as in kubectl: by KUBECONFIG, or by the pod's service account.",
        )
        .args([
            setting("watch-namespaces", "CHAT_OPERATOR_WATCH_NAMESPACES", "NAMES")
                .help("The namespaces to manage, separated by commas. Empty: all of them")
                .default_value(""),
            setting("namespace", "CHAT_OPERATOR_NAMESPACE", "NAME")
                .help("Namespace of the operator, which NetworkPolicies allow. Absent: the namespace of its account"),
            setting("listen", "CHAT_OPERATOR_LISTEN", "ADDRESS")
                .help("Address of /livez, /readyz and /metrics")
                .default_value(DEFAULT_ADDRESS),
            setting("log", "CHAT_LOG", "FILTER")
                .help("Log filter: error, warn, info, debug, trace, also per target: info,kube=debug")
                .default_value("info"),
            setting("log-format", "CHAT_LOG_FORMAT", "FORMAT")
                .help("Format of the log lines")
                .value_parser(["json", "human"])
                .default_value("json"),
        ])
}

fn setting(flag: &'static str, variable: &'static str, value: &'static str) -> Arg {
    Arg::new(flag).long(flag).env(variable).value_name(value)
}

/// Runs the operator until it is told to stop.
pub fn run(arguments: &ArgMatches) -> Result<()> {
    let text = |name: &str| {
        arguments
            .get_one::<String>(name)
            .cloned()
            .unwrap_or_default()
    };
    let format = match text("log-format").as_str() {
        "human" => process::settings::LogFormat::Human,
        _ => process::settings::LogFormat::Json,
    };
    process::logging::init(&text("log"), format).map_err(anyhow::Error::from_boxed)?;
    process::block_on_one_thread(run_operator(arguments))
}

async fn run_operator(arguments: &ArgMatches) -> Result<()> {
    let text = |name: &str| {
        arguments
            .get_one::<String>(name)
            .filter(|text| !text.is_empty())
    };
    let stop = process::shutdown::on_signal()?;
    let address = text("listen").map_or(DEFAULT_ADDRESS, String::as_str);
    let listener = tokio::net::TcpListener::bind(address)
        .await
        .with_context(|| format!("cannot listen on {address}; set --listen to another address"))?;
    tracing::info!(admin = %listener.local_addr()?, "listening");
    let client = client().await?;
    let own_namespace = text("namespace").map_or(client.default_namespace(), String::as_str);
    let slots = Arc::<RolloutSlots>::default();
    let controllers = namespaces(text("watch-namespaces"))
        .iter()
        .map(|namespace| {
            controller::start(&client, own_namespace, namespace.as_deref(), &slots, &stop)
        })
        .collect::<reqwest::Result<Vec<_>>>()?;
    let (checks, running): (Vec<_>, Vec<_>) = controllers.into_iter().unzip();
    let waits_for = move || checks.iter().find_map(StartupCheck::waits_for);
    tokio::spawn(serve(listener, Arc::new(waits_for)));
    let shutdown = async {
        stop.cancelled().await;
        tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
    };
    tokio::select! {
        _ = join_all(running) => {}
        () = shutdown => {
            tracing::warn!("stopping while reconciles are still running; the next operator repeats them");
        }
    }
    Ok(())
}

/// A client for the API server, which is found as in kubectl.
pub async fn client() -> Result<Client> {
    // TLS panics without a crypto provider. This fails if one is installed already, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let config = Config::infer()
        .await
        .context("cannot find the address and credentials of the API server")?;
    let builder =
        ClientBuilder::try_from(config).context("cannot create a client for the API server")?;
    Ok(builder
        .with_layer(&TimeoutLayer::new(API_SERVER_TIMEOUT))
        .build())
}

/// Parses the list of namespaces to watch. `[None]` means all namespaces.
fn namespaces(names: Option<&String>) -> Vec<Option<String>> {
    let names = names.map_or("", String::as_str).split(',');
    let mut named: Vec<_> = names
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(|name| Some(name.to_owned()))
        .collect();
    named.sort();
    named.dedup();
    if named.is_empty() { vec![None] } else { named }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_valid() {
        command().debug_assert();
    }

    #[test]
    fn an_empty_list_means_all_namespaces_and_duplicates_are_removed() {
        let named = |text: &str| namespaces(Some(&text.to_owned()));
        assert_eq!(namespaces(None), [None]);
        assert_eq!(named(" , "), [None]);
        let expected = [Some("a".to_owned()), Some("b".to_owned())];
        assert_eq!(named("b, a,b"), expected);
    }
}
