//! Creates, swaps and removes the indices behind the aliases.
//!
//! The alias `<prefix>-messages` points to the index in use, `<prefix>-messages-next` to one that
//! is being built. Indices are named `<prefix>-messages-v1`, `-v2` and so on; a name is never
//! reused while its index exists. Every decision is based on a single listing of all indices. If
//! several processes create an index at the same time, they choose the same name, and the server
//! accepts only one of them.

use super::names::Names;
use super::schema::{self, IndexMeta};
use super::server::{REQUEST_TIMEOUT, Server};
use elasticsearch::indices::{
    IndicesCreateParts, IndicesDeleteParts, IndicesGetParts, IndicesPutMappingParts,
};
use model::Millis;
use model::endpoint::IndexLayout;
use model::error::{Error, Result};
use model::search::RULES_VERSION;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How often to try to create an index while other processes create and remove indices.
const TRIES: usize = 5;
/// How long an unused index is kept, in milliseconds.
const RETENTION_MS: i64 = 24 * 3_600_000;

pub(super) struct Indices {
    server: Arc<Server>,
    names: Names,
    layout: IndexLayout,
}

/// All indices with our prefix at one moment, by generation.
type IndexList = BTreeMap<u64, Index>;

#[derive(Deserialize)]
struct Index {
    #[serde(default)]
    aliases: BTreeMap<String, Value>,
    #[serde(default)]
    mappings: Mappings,
}

#[derive(Default, Deserialize)]
struct Mappings {
    #[serde(rename = "_meta", default)]
    meta: IndexMeta,
}

/// What a writer has to know about the indices.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexState {
    /// An index is being built, by the rules of this program.
    pub(super) next_exists: bool,
    /// The index in use was built by newer rules than those of this program.
    pub(super) is_newer: bool,
}

impl Indices {
    pub(super) fn new(server: Arc<Server>, names: Names, layout: IndexLayout) -> Self {
        Self {
            server,
            names,
            layout,
        }
    }

    /// See `ElasticIndex::ensure`.
    pub(super) async fn ensure(&self) -> Result<()> {
        self.find_or_create(&self.names.in_use()).await.map(|_| ())
    }

    pub(super) async fn state(&self) -> Result<IndexState> {
        let indices = self.list_indices().await?;
        let rules =
            |alias: &str| Some(indices[&index_behind(&indices, alias)?].mappings.meta.rules);
        Ok(IndexState {
            next_exists: rules(&self.names.next()) == Some(RULES_VERSION),
            is_newer: rules(&self.names.in_use()) > Some(RULES_VERSION),
        })
    }

    /// See `Rebuild::is_outdated`.
    pub(super) async fn is_outdated(&self) -> Result<bool> {
        let indices = self.list_indices().await?;
        let in_use = index_behind(&indices, &self.names.in_use());
        Ok(in_use
            .is_some_and(|generation| indices[&generation].mappings.meta.rules < RULES_VERSION))
    }

    /// Returns the name of the index that is being built, or creates an empty one.
    pub(super) async fn begin(&self) -> Result<String> {
        let indices = self.list_indices().await?;
        if let Some(generation) = index_behind(&indices, &self.names.next())
            && indices[&generation].mappings.meta.rules != RULES_VERSION
        {
            self.remove(generation).await?;
        }
        let generation = self.find_or_create(&self.names.next()).await?;
        Ok(self.names.index(generation))
    }

    /// See `Rebuild::finish`. Swaps the aliases atomically, so that no search sees two indices or
    /// none.
    pub(super) async fn finish(&self, name: &str) -> Result<()> {
        self.write_meta(name, IndexMeta::new(true)).await?;
        let (all, in_use, next) = (self.names.all(), self.names.in_use(), self.names.next());
        let actions = json!({ "actions": [
            // If `name` is not the index that is being built, this fails, and with it the whole
            // request.
            { "remove": { "index": name, "alias": next, "must_exist": true } },
            { "remove": { "index": all, "alias": in_use, "must_exist": false } },
            { "add": { "index": name, "alias": in_use } },
        ]});
        let indices = self.server.client.indices();
        let request = indices.update_aliases().body(actions).send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        match response.status {
            200..300 => Ok(()),
            404 => Err(Error::Conflict),
            _ => Err(self.server.error(&response, "swapping the aliases")),
        }
    }

    /// See `Rebuild::give_up`.
    pub(super) async fn give_up(&self) -> Result<()> {
        match index_behind(&self.list_indices().await?, &self.names.next()) {
            Some(generation) => self.remove(generation).await,
            None => Ok(()),
        }
    }

    /// See `ElasticIndex::delete_all`.
    pub(super) async fn remove_all(&self) -> Result<()> {
        for generation in self.list_indices().await?.into_keys() {
            self.remove(generation).await?;
        }
        Ok(())
    }

    /// See `Rebuild::sweep`.
    pub(super) async fn sweep(&self, now: Millis) -> Result<u32> {
        let mut removed = 0;
        for (generation, index) in self.list_indices().await? {
            let meta = index.mappings.meta;
            match meta.unused_since {
                _ if !index.aliases.is_empty() => {}
                None => {
                    let unused_since = Some(now);
                    let meta = IndexMeta {
                        unused_since,
                        ..meta
                    };
                    self.write_meta(&self.names.index(generation), meta).await?;
                }
                Some(since) if since.plus(RETENTION_MS) <= now => {
                    self.remove(generation).await?;
                    removed += 1;
                }
                Some(_) => {}
            }
        }
        Ok(removed)
    }

    /// See `Rebuild::unfilled`.
    pub(super) async fn unfilled(&self) -> Result<Option<String>> {
        let indices = self.list_indices().await?;
        let unfilled = index_behind(&indices, &self.names.in_use())
            .filter(|generation| !indices[generation].mappings.meta.filled);
        Ok(unfilled.map(|generation| self.names.index(generation)))
    }

    /// See `Rebuild::mark_filled`.
    pub(super) async fn mark_filled(&self, name: &str) -> Result<()> {
        let indices = self.list_indices().await?;
        let generation = self.names.generation(name);
        let Some(index) = generation.and_then(|generation| indices.get(&generation)) else {
            return Ok(());
        };
        let meta = IndexMeta {
            filled: true,
            ..index.mappings.meta
        };
        match self.write_meta(name, meta).await {
            Err(Error::Conflict) => Ok(()),
            result => result,
        }
    }

    /// `Conflict` if the index does not exist any more.
    async fn write_meta(&self, name: &str, meta: IndexMeta) -> Result<()> {
        let (indices, index) = (self.server.client.indices(), [name]);
        let request = indices.put_mapping(IndicesPutMappingParts::Index(&index));
        let request = request.body(json!({ "_meta": meta })).send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        match response.status {
            200..300 => Ok(()),
            404 => Err(Error::Conflict),
            _ => Err(self
                .server
                .error(&response, "updating the mapping of an index")),
        }
    }

    async fn remove(&self, generation: u64) -> Result<()> {
        let (indices, name) = (self.server.client.indices(), self.names.index(generation));
        let index = [name.as_str()];
        let request = indices.delete(IndicesDeleteParts::Index(&index)).send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        match response.status {
            200..300 | 404 => Ok(()),
            _ => Err(self.server.error(&response, "deleting an index")),
        }
    }

    /// Returns the index behind this alias, or creates an empty one.
    async fn find_or_create(&self, alias: &str) -> Result<u64> {
        for _ in 0..TRIES {
            let indices = self.list_indices().await?;
            if let Some(generation) = index_behind(&indices, alias) {
                return Ok(generation);
            }
            let newest = indices.last_key_value().map_or(0, |(newest, _)| *newest);
            self.create(newest + 1, alias).await?;
        }
        Err(Error::Busy(format!(
            "other programs keep creating and removing the index behind {alias}"
        )))
    }

    async fn list_indices(&self) -> Result<IndexList> {
        let (indices, all) = (self.server.client.indices(), self.names.all());
        let all = [all.as_str()];
        let request = indices
            .get(IndicesGetParts::Index(&all))
            .filter_path(&["*.aliases", "*.mappings._meta"])
            .send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        if !response.is_success() {
            return Err(self.server.error(&response, "listing the indices"));
        }
        let indices: BTreeMap<String, Index> = response.json()?;
        let ours = indices
            .into_iter()
            .filter_map(|(name, index)| Some((self.names.generation(&name)?, index)));
        Ok(ours.collect())
    }

    /// Also succeeds if another process has created this index first.
    async fn create(&self, generation: u64, alias: &str) -> Result<()> {
        let (indices, name) = (self.server.client.indices(), self.names.index(generation));
        let request = indices.create(IndicesCreateParts::Index(&name));
        let request = request.body(schema::index(alias, self.layout)).send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        match (response.status, response.error_kind().as_str()) {
            (200..300, _) | (400, "resource_already_exists_exception") => Ok(()),
            (400, "invalid_alias_name_exception") => Err(self.server.unavailable(&format!(
                "{alias} is an index, but must be an alias; delete that index"
            ))),
            _ => Err(self.server.error(&response, "creating an index")),
        }
    }
}

/// The generation of the index that `alias` points to.
fn index_behind(indices: &IndexList, alias: &str) -> Option<u64> {
    let mut found = indices
        .iter()
        .filter(|(_, index)| index.aliases.contains_key(alias));
    found.next_back().map(|(generation, _)| *generation)
}
