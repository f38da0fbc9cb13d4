//! `FileStore` in a bucket of S3: `<system id>/<application>/<id>/<part>`.
//!
//! Each part is an object. A multipart upload would need parts of 5 MiB, and one that a crash has
//! interrupted costs money for good, although no list of objects shows it.

use crate::identity::Identity;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use model::{AppId, FileKey, InvalidValue, Uid};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{
    Certificate, ClientOptions, GetOptions, ObjectStore, ObjectStoreExt, RetryConfig,
};
use percent_encoding::percent_decode_str;
use ports::{FileStore, PART_BYTES};
use secrecy::ExposeSecret;
use std::ops::Range;
use std::time::Duration;
use url::Url;

const PART: u64 = PART_BYTES as u64;
/// How long the server may be silent. A whole response has no limit, because clients read slowly.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// No further attempt begins after this time.
const RETRY_TIME: Duration = Duration::from_secs(3);

/// Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    s3: AmazonS3,
    identity: Identity,
}

impl Bucket {
    /// Does not connect yet. Without credentials in the URL, those of AWS's variables and roles
    /// apply.
    pub fn open(endpoint: &Endpoint, identity: Identity) -> Result<Self> {
        let invalid = |problem: String| {
            let fix = "write https://ACCESS_KEY:SECRET_KEY@HOST/BUCKET?region=REGION";
            Error::invalid("CHAT_S3_URL", InvalidValue::new(problem, fix))
        };
        let uses_tls = endpoint
            .uses_tls("https")
            .map_err(|problem| Error::invalid("CHAT_S3_URL", problem))?;
        let url = Url::parse(endpoint.url.expose_secret())
            .map_err(|why| invalid(format!("is not a URL: {why}")))?;
        let bucket = url.path().trim_matches('/');
        if bucket.is_empty() || bucket.contains('/') {
            return Err(invalid(
                "does not have the name of one bucket as its path".to_owned(),
            ));
        }
        let mut options = ClientOptions::new()
            .with_allow_http(!uses_tls)
            .with_timeout_disabled()
            .with_read_timeout(READ_TIMEOUT)
            .with_connect_timeout(CONNECT_TIMEOUT)
            .with_no_system_certificates(!uses_tls || endpoint.trust.ca_pem.is_some());
        let authorities =
            Certificate::from_pem_bundle(endpoint.trust.ca_pem.as_deref().unwrap_or_default());
        for certificate in authorities
            .map_err(|why| invalid(format!("has a CA file that cannot be read: {why}")))?
        {
            options = options.with_root_certificate(certificate);
        }
        let mut builder = match url.password() {
            Some(secret) => AmazonS3Builder::new()
                .with_access_key_id(percent_decode_str(url.username()).decode_utf8_lossy())
                .with_secret_access_key(percent_decode_str(secret).decode_utf8_lossy()),
            None => AmazonS3Builder::from_env(),
        };
        for (name, value) in url.query_pairs() {
            if name != "region" {
                return Err(invalid(format!("has the unknown parameter '{name}'")));
            }
            builder = builder.with_region(value);
        }
        // Fails only if a crypto provider is already installed, which is fine.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let retry = RetryConfig {
            max_retries: 3,
            retry_timeout: RETRY_TIME,
            ..RetryConfig::default()
        };
        let builder = builder
            .with_endpoint(endpoint.address())
            .with_bucket_name(bucket)
            .with_client_options(options);
        let s3 = builder
            .with_retry(retry)
            .build()
            .map_err(|why| invalid(format!("cannot be used: {why}")))?;
        Ok(Self { s3, identity })
    }

    /// Paths sort like their keys, because the id of an application has a fixed length here.
    fn directory(&self, file: FileKey) -> Result<Path> {
        Ok(format!(
            "{}/{:019}/{}",
            self.identity.get()?,
            file.app.get(),
            file.id
        )
        .into())
    }

    fn object(&self, file: FileKey, part: u64) -> Result<Path> {
        Ok(format!("{}/{part:04}", self.directory(file)?).into())
    }

    /// What one part has of these bytes.
    async fn get_part(
        self,
        file: FileKey,
        part: u64,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes>>> {
        let start = part * PART;
        let within = range.start.max(start) - start..range.end.min(start + PART) - start;
        let options = GetOptions::new().with_range(Some(within));
        match self.s3.get_opts(&self.object(file, part)?, options).await {
            Ok(got) => Ok(got.into_stream().map_err(unavailable).boxed()),
            Err(object_store::Error::NotFound { .. }) => Err(Error::NotFound),
            Err(error) => Err(unavailable(error)),
        }
    }
}

#[async_trait]
impl FileStore for Bucket {
    async fn put(&self, file: FileKey, part: u64, bytes: Bytes) -> Result<()> {
        self.s3
            .put(&self.object(file, part)?, bytes.into())
            .await
            .map(drop)
            .map_err(unavailable)
    }

    async fn get(
        &self,
        file: FileKey,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes>>> {
        let (first, end, bucket) = (range.start / PART, range.end.div_ceil(PART), self.clone());
        let get = move |part| bucket.clone().get_part(file, part, range.clone());
        Ok(get(first)
            .await?
            .chain(stream::iter(first + 1..end).then(get).try_flatten())
            .boxed())
    }

    async fn remove(&self, file: FileKey) -> Result<()> {
        let parts = self
            .s3
            .list(Some(&self.directory(file)?))
            .map_ok(|part| part.location);
        self.s3
            .delete_stream(parts.boxed())
            .map_ok(drop)
            .try_collect()
            .await
            .map_err(unavailable)
    }

    async fn size(&self, file: FileKey) -> Result<u64> {
        let parts = self.s3.list(Some(&self.directory(file)?));
        parts
            .try_fold(0, async |sum, part| Ok(sum + part.size))
            .await
            .map_err(unavailable)
    }

    fn list(&self) -> BoxStream<'static, Result<(FileKey, u64)>> {
        let objects = match self.identity.get() {
            Ok(system) => self.s3.list(Some(&system.to_string().into())),
            Err(error) => return stream::iter([Err(error)]).boxed(),
        };
        let files = objects
            .try_filter_map(async |part| Ok(file_of(&part.location).map(|file| (file, part.size))));
        files.map_err(unavailable).boxed()
    }
}

fn file_of(object: &Path) -> Option<FileKey> {
    let mut segments = object.as_ref().split('/').skip(1);
    Some(FileKey {
        app: AppId::from_stored(segments.next()?.parse().ok()?),
        id: Uid::parse(segments.next()?)?,
    })
}

fn unavailable(error: object_store::Error) -> Error {
    Error::unavailable("file store", error)
}
