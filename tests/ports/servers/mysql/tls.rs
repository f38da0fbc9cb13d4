//! Which server certificates are trusted, on MySQL and MariaDB.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use adapters::sql::{MysqlSettings, open_mysql};
use model::endpoint::{Endpoint, Trust};
use model::error::{Error, Result};
use secrecy::ExposeSecret;
use std::path::PathBuf;
use testkit::servers;

/// Whether a store at this address, with these parameters, is ready.
async fn ready(
    mut endpoint: Endpoint,
    parameters: &str,
    ca_file: Option<&str>,
    plaintext: bool,
) -> Result<()> {
    endpoint.url = format!("{}{parameters}", endpoint.url.expose_secret()).into();
    endpoint.trust.plaintext = plaintext;
    let settings = MysqlSettings {
        endpoint,
        ca_file: ca_file.map(PathBuf::from),
        connections: 1,
        partitions: model::Partitions::DEFAULT,
    };
    open_mysql(&settings)?.schema_ready().await
}

async fn only_a_database_with_a_trusted_certificate_is_used(server: &str) {
    let (Some(database), Some(file)) = (
        Database::new(server).await,
        servers::address(servers::CA_FILE),
    ) else {
        return;
    };
    ready(database.endpoint(), "", Some(&file), false)
        .await
        .unwrap();
    // Even if the address asks for a weaker `ssl-mode`.
    for parameters in ["", "ssl-mode=DISABLED", "ssl-mode=PREFERRED"] {
        let refused = ready(database.endpoint(), parameters, None, false).await;
        let Err(error @ Error::Unavailable { .. }) = refused else {
            panic!("an untrusted certificate was accepted: {refused:?}");
        };
        let text = error.to_string();
        for part in ["mysql://127.0.0.1:", "the trusted certificate authorities"] {
            assert!(text.contains(part), "{text}");
        }
    }
}

async fn if_plaintext_is_allowed_the_address_decides_about_tls(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    for parameters in ["", "ssl-mode=REQUIRED"] {
        ready(database.endpoint(), parameters, None, true)
            .await
            .unwrap();
    }
    let verified = "ssl-mode=VERIFY_IDENTITY";
    let refused = ready(database.endpoint(), verified, None, true).await;
    assert!(
        matches!(refused, Err(Error::Unavailable { .. })),
        "{refused:?}"
    );
}

#[tokio::test]
async fn an_invalid_address_is_refused_and_its_password_is_not_shown() {
    for address in [
        "",
        "db:3306",
        "redis://u:secret@db:3306",
        "mysql//u:secret@db",
    ] {
        let settings = MysqlSettings {
            endpoint: Endpoint {
                url: address.to_owned().into(),
                trust: Trust::default(),
            },
            ca_file: None,
            connections: 1,
            partitions: model::Partitions::DEFAULT,
        };
        let Err(error @ Error::Invalid { .. }) = open_mysql(&settings) else {
            panic!("{address} was accepted");
        };
        assert!(!error.to_string().contains("secret"), "{error}");
    }
}

super::on_both!(
    only_a_database_with_a_trusted_certificate_is_used,
    if_plaintext_is_allowed_the_address_decides_about_tls,
);
