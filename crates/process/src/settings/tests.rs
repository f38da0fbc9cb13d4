//! Tests of all settings, with valid and invalid values. They are passed as flags, so that the
//! environment has no effect. `tests/programs/standalone` tests variables.

use super::*;
use clap::Command;
use std::path::Path;

const KEY: &str = "a-key-that-nobody-guesses";

pub(super) fn parse<S: Args>(flags: &[&str]) -> Result<S, InvalidSettings> {
    let command = S::augment_args(Command::new("test").no_binary_name(true));
    let command = command.mut_args(|arg| arg.env(None));
    S::from_arg_matches(&command.try_get_matches_from(flags)?)
}

fn standalone(flags: &[&str]) -> Standalone {
    parse(flags).unwrap()
}

/// The settings of an API that requires `admin_key`.
fn with_keys(admin_key: &str) -> Serving {
    Serving {
        admin_key: admin_key.into(),
        ..standalone(&["--auth-mode=keys"]).serving
    }
}

#[test]
fn by_default_the_api_listens_on_loopback_without_authentication() {
    let settings = standalone(&[]);
    assert_eq!(settings.serving.listen.to_string(), "127.0.0.1:8080");
    assert_eq!(settings.process.admin_listen.to_string(), "127.0.0.1:8081");
    assert_eq!(settings.data_dir, Path::new("data"));
    assert_eq!(settings.serving.number_block, 256);
    assert!(matches!(settings.serving.auth(), Ok(Auth::None)));
    assert_eq!(settings.serving.rates(), Rates::OFF);
    assert_eq!(settings.process.log_format, LogFormat::Human);
    assert!(settings.serving.cors_origins.is_empty());
}

#[test]
fn the_error_for_a_wrong_value_says_why() {
    for (flag, why) in [
        ("--listen=8080", "not an IP address with a port"),
        ("--listen=example.com:80", "not an IP address with a port"),
        ("--admin-listen=127.0.0.1", "not an IP address with a port"),
        ("--path-prefix=chat", "a slash at its start"),
        ("--path-prefix=/chat/", "none at its end"),
        ("--number-block=0", "0 is not in 1..=100000"),
        ("--number-block=many", "invalid digit found in string"),
        ("--fold-interval-ms=9", "9 is not in 10..=3600000"),
        (
            "--auth-mode=jwt",
            "[possible values: none, keys, none-on-any-address]",
        ),
        ("--trusted-proxies=11", "11 is not in 0..=10"),
        ("--cors-origins=*", "it would allow every website"),
        ("--cors-origins=https://a/", "not an origin"),
        ("--rate-limit=on", "'on' is not name=N/s"),
        ("--max-connections=-1", "-1 is not in 1..=100000"),
        ("--log=loud=very", "neither a level nor a list"),
        ("--log-format=xml", "[possible values: human, json]"),
    ] {
        let error = parse::<Standalone>(&[flag]).unwrap_err().to_string();
        let (name, value) = flag.split_once('=').unwrap();
        for text in [name, value, why] {
            assert!(error.contains(text), "{text} is missing in {error}");
        }
    }
}

#[test]
fn without_keys_only_loopback_is_allowed_by_default() {
    for listen in [
        "127.0.0.1:1",
        "127.9.9.9:1",
        "[::1]:1",
        "[::ffff:127.0.0.1]:1",
        "localhost:1",
    ] {
        let settings = standalone(&["--listen", listen]);
        assert!(settings.serving.auth().is_ok(), "{listen}");
    }
    for listen in ["0.0.0.0:1", "[::]:1", "192.0.2.1:1", "[2001:db8::1]:1"] {
        let serving = standalone(&["--listen", listen]).serving;
        let error = serving.auth().unwrap_err().to_string();
        assert!(
            error.contains("set CHAT_AUTH_MODE=keys and CHAT_ADMIN_KEY"),
            "{error}"
        );
        let listen = serving.listen;
        let with_keys = Serving {
            listen,
            ..with_keys(KEY)
        };
        assert!(with_keys.auth().is_ok());
        let explicit = Serving {
            listen,
            ..standalone(&["--auth-mode=none-on-any-address"]).serving
        };
        assert!(matches!(explicit.auth(), Ok(Auth::None)));
    }
}

#[test]
fn one_or_two_admin_keys_are_accepted() {
    let two = format!("{KEY}, the-key-that-replaces-it");
    for (text, expected) in [
        ("", &[][..]),
        (KEY, &[KEY]),
        (&two, &[KEY, "the-key-that-replaces-it"]),
    ] {
        let Ok(Auth::Keys { admin_keys }) = with_keys(text).auth() else {
            panic!("{text} is accepted")
        };
        let keys: Vec<_> = admin_keys.iter().map(|key| key.expose_secret()).collect();
        assert_eq!(keys, expected);
    }
    let long = "x".repeat(256);
    let second_is_short = format!("{KEY},short");
    let three = [KEY; 3].join(",");
    for (text, why) in [
        ("short", "has 5 characters; 16 are required"),
        (
            "blanks are no good here",
            "contains a character that is not printable ASCII",
        ),
        (&long, "has 256 characters; 255 are allowed"),
        (&second_is_short, "has 5 characters; 16 are required"),
        (&three, "lists 3 keys; 2 are allowed"),
    ] {
        let error = with_keys(text).auth().unwrap_err().to_string();
        assert!(error.contains(&format!("CHAT_ADMIN_KEY: {why}")), "{error}");
        assert!(!error.contains(text), "{error}");
    }
}

#[test]
fn a_signing_key_has_32_characters() {
    let signing_keys = |key: &str| {
        let serving = Serving {
            signing_key: key.into(),
            ..standalone(&[]).serving
        };
        serving.signing_keys()
    };
    assert!(signing_keys("").unwrap().is_empty());
    assert!(!signing_keys(&"x".repeat(32)).unwrap().is_empty());
    let error = signing_keys(&"x".repeat(31)).unwrap_err().to_string();
    let why = "CHAT_SIGNING_KEY: has 31 characters; 32 are required";
    assert!(error.contains(why), "{error}");
}

#[test]
fn a_secret_is_read_from_its_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("key");
    std::fs::write(&file, format!("{KEY}\n")).unwrap();
    let flag = format!("--admin-key-file={}", file.display());
    let settings = standalone(&[&flag]);
    assert_eq!(settings.serving.admin_key.expose_secret(), KEY);
    assert!(!format!("{settings:?}").contains(KEY));

    let missing = parse::<Standalone>(&["--admin-key-file=/none"]);
    let error = missing.unwrap_err().to_string();
    assert!(error.contains("cannot read the file"), "{error}");
}

#[test]
fn rate_limits_are_on_by_default_whenever_keys_are() {
    let rates = |flags: &[&str]| standalone(flags).serving.rates().to_string();
    let keys = "--auth-mode=keys";
    assert_eq!(
        rates(&[keys]),
        "general=100/s,create=50/s,key=5000/s,users=5000/s"
    );
    assert_eq!(rates(&[keys, "--rate-limit=off"]), "off");
    assert_eq!(
        rates(&[keys, "--rate-limit=key=7/s"]),
        "general=100/s,create=50/s,key=7/s,users=5000/s"
    );
}

#[test]
fn origins_are_compared_in_lower_case() {
    let origins = "--cors-origins=https://A.example , http://localhost:3000";
    assert_eq!(
        standalone(&[origins]).serving.cors_origins,
        ["https://a.example", "http://localhost:3000"]
    );
}
