//! The settings that the HTTP API needs.

use model::rates::Rates;
use model::user_tokens::SigningKeys;
use model::{Network, UploadLimits};
use process::settings::{Auth, InvalidSettings, Serving, Switch, Webhooks};

#[derive(Clone, Debug)]
pub struct ApiSettings {
    pub auth: Auth,
    pub signing_keys: SigningKeys,
    pub rates: Rates,
    /// How many entries at the end of `X-Forwarded-For` were added by trusted proxies.
    pub trusted_proxies: u8,
    /// A path under which everything is served, too, such as `/chat`.
    pub path_prefix: Option<String>,
    /// Origins of web pages that may call the API from a browser; empty by default.
    pub cors_origins: Vec<String>,
    pub max_connections: u32,
    /// The maximum number of streams and waiting polls.
    pub max_streams: u32,
    pub uploads: UploadLimits,
    /// Internal networks that webhooks may reach.
    pub webhook_networks: Vec<Network>,
    /// Whether `/` is a web page on which people use the chat. The programs have different
    /// defaults.
    pub page: bool,
}

impl ApiSettings {
    /// Fails if a key is not valid, or if everyone on the network could use the API.
    pub fn new(
        serving: &Serving,
        page: Switch,
        webhooks: &Webhooks,
    ) -> Result<Self, InvalidSettings> {
        Ok(Self {
            auth: serving.auth()?,
            signing_keys: serving.signing_keys()?,
            rates: serving.rates(),
            trusted_proxies: serving.trusted_proxies,
            path_prefix: serving.path_prefix.clone(),
            cors_origins: serving.cors_origins.clone(),
            max_connections: serving.max_connections,
            max_streams: serving.max_streams,
            uploads: UploadLimits {
                max_bytes: serving.max_file_bytes,
                media_types: serving.file_types.clone(),
            },
            webhook_networks: webhooks.networks.clone(),
            page: page == Switch::On,
        })
    }
}
