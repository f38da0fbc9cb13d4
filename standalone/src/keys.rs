//! The keys in the data directory: one signs the tokens of users, the other is the admin key. Each
//! is created by the first start that needs it and has none in its settings. `backup` does not copy
//! them.

use anyhow::{Context, Result, bail};
use model::clock;
use model::user_tokens::SigningKeys;
use process::settings::{Auth, Standalone};
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

const SIGNING_KEY: &str = "signing-key";
const ADMIN_KEY: &str = "admin-key";
/// As hexadecimal digits.
const LENGTH: usize = 64;

pub(crate) fn signing_keys(data_dir: &Path) -> Result<SigningKeys> {
    let key = read_or_create(&data_dir.join(SIGNING_KEY))?;
    Ok(SigningKeys::new(vec![key.into()]))
}

pub(crate) fn admin_key(data_dir: &Path) -> Result<String> {
    read_or_create(&data_dir.join(ADMIN_KEY))
}

/// `chat-standalone admin-key`: returns the text to print. Takes no lock and creates nothing,
/// because the chat may be running.
pub(crate) fn show_admin_key(settings: &Standalone) -> Result<String> {
    if matches!(settings.serving.auth()?, Auth::Keys { admin_keys } if !admin_keys.is_empty()) {
        bail!(
            "the admin key is the one in CHAT_ADMIN_KEY or CHAT_ADMIN_KEY_FILE, not one in the data directory"
        );
    }
    let file = std::path::absolute(settings.data_dir.join(ADMIN_KEY))?;
    let Some(key) = read(&file)? else {
        bail!(
            "there is no key in {}; set --data-dir or CHAT_DATA_DIR to the chat's data directory, or start the chat \
             with CHAT_AUTH_MODE=keys",
            file.display()
        );
    };
    Ok(key + "\n")
}

fn read_or_create(file: &Path) -> Result<String> {
    match read(file)? {
        Some(key) => Ok(key),
        None => create(file).with_context(|| format!("cannot write {}", file.display())),
    }
}

/// `None` if the key is missing, or incomplete because the first start was interrupted.
fn read(file: &Path) -> Result<Option<String>> {
    match std::fs::read_to_string(file) {
        Ok(key) => Ok(Some(key).filter(|key| key.len() == LENGTH)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
    }
}

fn create(file: &Path) -> std::io::Result<String> {
    let bytes = clock::random_bytes::<{ LENGTH / 2 }>();
    let key: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(file)?;
    file.write_all(key.as_bytes())?;
    file.sync_all()?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::user_tokens::Issuer;
    use model::{Millis, User};

    #[test]
    fn tokens_stay_valid_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let (user, expires_at) = (User::parse("ada").unwrap(), Millis::new(5_000));
        let token = signing_keys(dir.path())
            .unwrap()
            .issue("APP", &user, Issuer::Anyone, Millis::new(0), expires_at)
            .unwrap();
        let user_after_restart =
            signing_keys(dir.path())
                .unwrap()
                .verify(&token, "APP", None, Millis::new(0));
        let verified = user_after_restart.map(|token| (token.user, token.key));
        assert_eq!(verified, Ok((user, None)));
        std::fs::write(dir.path().join(SIGNING_KEY), "incomplete").unwrap();
        let keys = signing_keys(dir.path()).unwrap();
        assert!(keys.verify(&token, "APP", None, Millis::new(0)).is_err());
    }
}
