//! Tests of the addresses of servers, and of the conditions for connections without TLS.

use super::*;
use crate::settings::tests::parse;

/// Settings with valid addresses.
fn settings(flags: &[&str]) -> ServerSettings {
    ServerSettings {
        mysql_url: "mysql://chat:s3cret@db:3306/chat".into(),
        rabbitmq_url: "amqps://chat:s3cret@mq:5671/chat".into(),
        redis_url: "rediss://chat:s3cret@redis:6379".into(),
        elasticsearch_url: "https://chat:s3cret@search:9200".into(),
        ..parse(flags).unwrap()
    }
}

fn error(settings: &ServerSettings) -> String {
    settings.endpoints().unwrap_err().to_string()
}

#[test]
fn tls_is_required_for_every_server_by_default() {
    let settings = settings(&[]);
    let servers = settings.endpoints().unwrap();
    assert!(settings.tls_insecure.is_empty());
    assert!(!servers.mysql.trust.plaintext && servers.mysql.trust.ca_pem.is_none());
    assert_eq!(servers.numbering, Numbering::Redis);
    assert_eq!(servers.key_prefix, "chat");
    let mysql = servers.mysql.url.expose_secret();
    assert_eq!(mysql, "mysql://chat:s3cret@db:3306/chat");
    assert!(servers.rabbitmq_management.is_none() && servers.otlp.is_none());
}

#[test]
fn plaintext_needs_an_explicit_word_for_each_server() {
    type Url = fn(&mut ServerSettings) -> &mut SecretString;
    let servers: [(Url, &str, &str); 5] = [
        (|s| &mut s.rabbitmq_url, "amqp://mq", "rabbitmq"),
        (
            |s| &mut s.rabbitmq_management_url,
            "http://mq:15672",
            "rabbitmq",
        ),
        (|s| &mut s.redis_url, "redis://redis", "redis"),
        (
            |s| &mut s.elasticsearch_url,
            "http://search:9200",
            "elasticsearch",
        ),
        (|s| &mut s.otlp_endpoint, "http://collector:4318", "otlp"),
    ];
    for (url, plain, word) in servers {
        let mut refused = settings(&[]);
        *url(&mut refused) = plain.into();
        let error = error(&refused);
        let fix = format!("or set CHAT_TLS_INSECURE={word}\n");
        assert!(error.contains(&fix), "{error}");

        let mut allowed = settings(&["--tls-insecure", word]);
        *url(&mut allowed) = plain.into();
        assert!(allowed.endpoints().is_ok());
    }
    let servers = settings(&["--tls-insecure=mysql"]).endpoints().unwrap();
    assert!(servers.mysql.trust.plaintext && !servers.rabbitmq.trust.plaintext);
}

#[test]
fn the_broker_can_have_several_hosts_but_the_database_only_one() {
    let mut settings = settings(&[]);
    settings.rabbitmq_url = "amqps://u:p@a:5671,b/chat".into();
    assert!(settings.endpoints().is_ok());
    settings.rabbitmq_url = "amqps://u:p@a:5671,/chat".into();
    settings.mysql_url = "mysql://u:p@a,b/chat".into();
    let error = error(&settings);
    assert!(error.contains("is not a URL with a host"), "{error}");
    assert!(error.contains("has several hosts"), "{error}");
}

#[test]
fn a_server_can_have_its_own_ca_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, format!("-----BEGIN CERTIFICATE-----\n{name}")).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (common, own) = (file("common"), file("own"));
    let names = ["mysql", "rabbitmq", "redis", "elasticsearch"];
    for (place, name) in names.into_iter().enumerate() {
        let own_flag = format!("--{name}-ca-file={own}");
        let common_flag = format!("--tls-ca-file={common}");
        for (flags, others) in [
            (vec![own_flag.as_str()], None),
            (vec![&own_flag, &common_flag], Some("common")),
        ] {
            let servers = settings(&flags).endpoints().unwrap();
            let redis = servers.redis.unwrap();
            let endpoints = [
                &servers.mysql,
                &servers.rabbitmq,
                &redis,
                &servers.elasticsearch,
            ];
            let trusted = endpoints.map(|endpoint| {
                let pem = endpoint.trust.ca_pem.clone();
                pem.map(|pem| {
                    String::from_utf8(pem)
                        .unwrap()
                        .lines()
                        .nth(1)
                        .unwrap()
                        .to_owned()
                })
            });
            let mut expected = [others; 4];
            expected[place] = Some("own");
            assert_eq!(trusted.each_ref().map(Option::as_deref), expected);
            let of_mysql = expected[0].map(file);
            assert_eq!(servers.mysql_ca_file, of_mysql);
        }
    }
}

#[test]
fn a_directory_can_contain_the_parts_of_a_url() {
    let directory = tempfile::tempdir().unwrap();
    for (file, text) in [("host", "mq"), ("username", "chat"), ("password", "p@s/s")] {
        std::fs::write(directory.path().join(file), text).unwrap();
    }
    let path = directory.path().to_str().unwrap();
    for (insecure, url) in [
        ("mysql", "amqps://chat:p%40s%2Fs@mq:5671"),
        ("rabbitmq", "amqp://chat:p%40s%2Fs@mq:5672"),
    ] {
        let flags = ["--rabbitmq-url-file", path, "--tls-insecure", insecure];
        let read: ServerSettings = parse(&flags).unwrap();
        let settings = ServerSettings {
            rabbitmq_url: read.rabbitmq_url,
            ..settings(&flags)
        };
        let servers = settings.endpoints().unwrap();
        assert_eq!(servers.rabbitmq.url.expose_secret(), url);
    }
    // The management API has another port and no virtual host.
    for (file, text) in [("port", "5671"), ("vhost", "a")] {
        std::fs::write(directory.path().join(file), text).unwrap();
    }
    let flags = ["--rabbitmq-management-url-file", path];
    let read: ServerSettings = parse(&flags).unwrap();
    let settings = ServerSettings {
        rabbitmq_management_url: read.rabbitmq_management_url,
        ..settings(&[])
    };
    let management = settings.endpoints().unwrap().rabbitmq_management.unwrap();
    let url = management.url.expose_secret();
    assert_eq!(url, "https://chat:p%40s%2Fs@mq:15671");
    std::fs::remove_file(directory.path().join("host")).unwrap();
    let error = parse::<ServerSettings>(&["--rabbitmq-url-file", path]).unwrap_err();
    assert!(error.to_string().contains("has no file named host"));
}

#[test]
fn a_directory_can_contain_a_url_and_its_password() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["--mysql-url-file", directory.path().to_str().unwrap()];
    for (file, text, url) in [
        ("url", "mysql://chat@db/chat\n", "mysql://chat@db/chat"),
        ("password", "p@ss\n", "mysql://chat:p%40ss@db/chat"),
    ] {
        std::fs::write(directory.path().join(file), text).unwrap();
        let read: ServerSettings = parse(&flags).unwrap();
        assert_eq!(read.mysql_url.expose_secret(), url);
    }
}

#[test]
fn a_ca_file_needs_a_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let text = directory.path().join("text");
    std::fs::write(&text, "tell-nobody").unwrap();
    let text = text.to_str().unwrap();
    for (file, why) in [
        ("/none", "cannot read the file: No such file"),
        (text, "the file has no PEM certificate"),
    ] {
        let error = parse::<ServerSettings>(&["--tls-ca-file", file]).unwrap_err();
        assert!(error.to_string().contains(why), "{error}");
    }
}

#[test]
fn a_wrong_address_is_named_and_not_shown() {
    for url in [
        "s3cret",
        "postgres://chat:s3cret@db/chat",
        "mysql://chat:s3cret@/chat",
        "mysql://chat:s3cret@db :3306",
        "mysql://chat:p@s3cret/word@db:3306",
    ] {
        let mut settings = settings(&[]);
        settings.mysql_url = url.into();
        let error = error(&settings);
        assert!(error.contains("CHAT_MYSQL_URL: "), "{error}");
        let example = "for example CHAT_MYSQL_URL=mysql://user:password@host:port";
        assert!(error.contains(example), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
}

#[test]
fn all_missing_addresses_are_reported_together() {
    let error = error(&parse(&[]).unwrap());
    for name in [
        "CHAT_MYSQL_URL",
        "CHAT_RABBITMQ_URL",
        "CHAT_REDIS_URL",
        "CHAT_ELASTICSEARCH_URL",
    ] {
        assert!(error.contains(&format!("{name}: is not set")), "{error}");
    }
}

#[test]
fn the_url_of_redis_can_name_several_sentinels() {
    let url = "rediss://:s3cret@a:26379,b:26379?sentinel_master=chat&sentinel_password=p%40ss";
    let mut settings = settings(&[]);
    settings.redis_url = url.into();
    let redis = settings.endpoints().unwrap().redis.unwrap();
    assert_eq!(redis.url.expose_secret(), url);
    assert_eq!(redis.address(), "rediss://a:26379,b:26379");
}

#[test]
fn redis_is_required_only_if_it_assigns_numbers() {
    for (numbering, is_valid) in [("redis", false), ("mysql", true)] {
        let mut settings = settings(&["--numbering", numbering]);
        settings.redis_url = SecretString::default();
        assert_eq!(settings.endpoints().is_ok(), is_valid);
    }
}

#[test]
fn other_words_are_refused() {
    for (flag, why) in [
        (
            "--tls-insecure=yes",
            "[possible values: mysql, rabbitmq, redis, elasticsearch, s3, otlp]",
        ),
        ("--numbering=snowflake", "[possible values: redis, mysql]"),
        ("--key-prefix=Chat", "not 1 to 40 of a-z, 0-9 and hyphen"),
    ] {
        let error = parse::<ServerSettings>(&[flag]).unwrap_err();
        assert!(error.to_string().contains(why), "{error}");
    }
}

#[test]
fn passwords_are_not_in_debug_output() {
    let settings = settings(&[]);
    assert!(!format!("{settings:?}").contains("s3cret"));
    assert!(!format!("{:?}", settings.endpoints()).contains("s3cret"));
}
