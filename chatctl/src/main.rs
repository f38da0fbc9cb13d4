//! `chatctl`, the command line client of ChatSystem. It uses only the HTTP API.
//!
//! `main` creates a client and an output from the arguments, passes both to one command, and turns
//! the result into an exit code: 0 done, 1 refused or failed, 2 wrong usage.

mod args;
mod client;
mod commands;
mod error;
mod import;
mod output;
mod render;

use crate::args::UserCommand;
use args::{AppCommand, Arguments, ChatCommand, Command, Settings, TokenArguments};
use clap::Parser;
use client::Client;
use error::{Error, Result};
use output::Output;
use std::process::ExitCode;
use std::time::Duration;
use wire::{Access, NewKey, NewUserToken, Quota, RateLimit};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let json = arguments.settings.json;
    match run(arguments).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::print_error(&error, json);
            ExitCode::from(error.exit_code())
        }
    }
}

async fn run(Arguments { settings, command }: Arguments) -> Result<()> {
    let output = Output::new(&settings);
    let client = client(&settings, &command)?;
    if let Command::App(command) = command {
        return run_app_command(&settings, &client, &output, command).await;
    }
    let application = client.application(token(&settings)?);
    match command {
        Command::App(_) => unreachable!("handled above"),
        Command::Chat(ChatCommand::Create(new)) => {
            commands::chat::create(&application, &output, new).await
        }
        Command::Chat(ChatCommand::List {
            page,
            recent,
            chat_key,
        }) => commands::chat::list(&application, &output, &page, recent, chat_key).await,
        Command::Chat(ChatCommand::Show { chat }) => {
            commands::chat::show(&application, &output, chat).await
        }
        Command::Chat(ChatCommand::Delete { chat }) => {
            commands::chat::delete(&application, &output, chat).await
        }
        Command::Member(command) => commands::member::run(&application, &output, command).await,
        Command::User(command) => commands::user::run(&application, &output, command).await,
        Command::Reaction(command) => commands::reaction::run(&application, &output, command).await,
        Command::Webhook(command) => commands::webhook::run(&application, &output, command).await,
        Command::Token(TokenArguments { user, expires_in }) => {
            let new = NewUserToken { user, expires_in };
            commands::member::token(&application, &output, &new).await
        }
        Command::Send(arguments) => commands::message::send(&application, &output, arguments).await,
        Command::List(arguments) => {
            commands::message::list(&application, &output, &arguments).await
        }
        Command::Show(arguments) => {
            commands::message::show(&application, &output, &arguments).await
        }
        Command::Edit(arguments) => commands::message::edit(&application, &output, arguments).await,
        Command::Delete(arguments) => {
            commands::message::delete(&application, &output, &arguments).await
        }
        Command::Search(arguments) => {
            commands::search::search(&application, &output, arguments).await
        }
        Command::Tail(arguments) => commands::tail::tail(&application, &output, &arguments).await,
        Command::Watch(arguments) => commands::watch::watch(&application, &output, arguments).await,
        Command::Import(arguments) => {
            commands::import::import(&application, &output, arguments).await
        }
        Command::Export(arguments) => commands::export::export(&application, &arguments).await,
    }
}

async fn run_app_command(
    settings: &Settings,
    client: &Client,
    output: &Output,
    command: AppCommand,
) -> Result<()> {
    use commands::app;
    let selected = || token(settings).map(|token| client.application(token));
    match command {
        AppCommand::Create { name } => app::create(client, output, &name).await,
        AppCommand::List { page, per_page } => app::list(client, output, page, per_page).await,
        AppCommand::Show { application } => {
            let application = match application {
                Some(token) => client.application(&token),
                None => selected()?,
            };
            app::show(&application, output).await
        }
        AppCommand::Rename { name } => app::rename(&selected()?, output, &name).await,
        AppCommand::SetQuota {
            chats,
            messages,
            bytes,
        } => {
            app::set_quota(
                &selected()?,
                output,
                &Quota {
                    chats,
                    messages,
                    bytes,
                },
            )
            .await
        }
        AppCommand::SetRateLimit {
            general,
            create,
            per_key: key,
            users,
        } => {
            let rates = RateLimit {
                general,
                create,
                key,
                users,
            };
            app::set_rate_limit(&selected()?, output, &rates).await
        }
        AppCommand::SetRetention { days, off: _ } => {
            app::set_retention(&selected()?, output, days).await
        }
        AppCommand::Delete { application: token } => {
            app::delete(&client.application(&token), output).await
        }
        AppCommand::RotateKey {
            read_only,
            expires_at,
        } => {
            let new = NewKey {
                access: if read_only {
                    Access::Read
                } else {
                    Access::Write
                },
                expires_at,
            };
            app::rotate_key(&selected()?, output, &new).await
        }
        AppCommand::Keys => app::keys(&selected()?, output).await,
        AppCommand::RevokeKey { key_id } => app::revoke_key(&selected()?, output, &key_id).await,
    }
}

const DEFAULT_RETRY_FOR: Duration = Duration::from_secs(3);
const DEFAULT_RETRY_FOR_BULK: Duration = Duration::from_secs(30);

fn client(settings: &Settings, command: &Command) -> Result<Client> {
    // Fails only if a crypto provider is already installed, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let is_bulk = matches!(
        command,
        Command::Import(_)
            | Command::Export(_)
            | Command::User(UserCommand::Export { .. })
            | Command::Tail(_)
            | Command::Watch(_)
    );
    let default = if is_bulk {
        DEFAULT_RETRY_FOR_BULK
    } else {
        DEFAULT_RETRY_FOR
    };
    let retry_for = settings.retry_for.map_or(default, Duration::from_secs);
    let key = match &settings.key_file {
        Some(file) => {
            let what = format!("--key-file {}", file.display());
            Some(std::fs::read_to_string(file).map_err(|error| Error::io(what, error))?)
        }
        None => settings.key.clone(),
    };
    let key = key.as_deref().map(str::trim).filter(|key| !key.is_empty());
    Client::new(&settings.url, key, retry_for)
}

fn token(settings: &Settings) -> Result<&str> {
    let token = settings
        .token
        .as_deref()
        .map(str::trim)
        .filter(|token| !token.is_empty());
    token.ok_or_else(|| {
        Error::Usage(
            "no application selected; add --token TOKEN or set CHATCTL_TOKEN \
             (`chatctl app create NAME` creates an application)"
                .into(),
        )
    })
}
