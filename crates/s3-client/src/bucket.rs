//! [`Bucket`]: the store in a folder of a bucket.

use std::ops::Range;
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use bytes::Bytes;
use external_storage::{Credentials, Entry, Error, S3Location, ServerEncryption, Store};
use external_storage::{check_folder, check_name, join};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::path::Path;
use object_store::{Attribute, GetOptions, ObjectStore as _, ObjectStoreExt as _, PutOptions, RetryConfig};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::transport::Transport;

/// A failed request is repeated for so long, and at least once: it may have failed on a connection that was too old.
const RETRY_FOR: Duration = Duration::from_secs(3);
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(75), max: Duration::from_millis(1200) };
/// Servers read the end of a range as a signed number.
const OFFSET_MAX: u64 = 1 << 62;

pub(crate) struct Bucket {
    env: Env,
    location: S3Location,
    client: AmazonS3,
}

impl Bucket {
    pub fn new(env: Env, transport: Transport, location: S3Location) -> Result<Bucket, Error> {
        // `Bucket::retrying` decides on repetitions. Not all servers can delete several files in one request.
        let client = configure(&location)
            .and_then(|builder| {
                let once = RetryConfig { max_retries: 0, ..RetryConfig::default() };
                builder.with_retry(once).with_disable_bulk_delete(true).with_http_connector(transport).build()
            })
            .map_err(|error| Error::Invalid(format!("cannot use bucket {}: {error}", location.bucket)))?;
        Ok(Bucket { env, location, client })
    }

    fn key(&self, name: &str) -> Result<Path, Error> {
        check_name(name)?;
        Path::parse(join(&self.location.path, name)).map_err(|error| Error::Invalid(error.to_string()))
    }

    async fn retrying<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let deadline = Instant::now() + RETRY_FOR;
        let mut retries = 0;
        loop {
            let failure = match request().await {
                Ok(answer) => return Ok(answer),
                Err(error) => Failure::of(&error),
            };
            if !failure.may_pass_soon() || retries > 0 && Instant::now() > deadline {
                return Err(failure);
            }
            tokio::time::sleep(BACKOFF.jittered(retries, self.env.rng())).await;
            retries += 1;
        }
    }

    async fn put_once(&self, key: &Path, bytes: Bytes) -> object_store::Result<()> {
        let class = self.location.storage_class.clone().map(|class| (Attribute::StorageClass, class));
        let options = PutOptions { attributes: class.into_iter().collect(), ..PutOptions::default() };
        let (client, key) = (self.client.clone(), key.clone());
        let mut putting =
            Box::pin(async move { client.put_opts(&key, bytes.into(), options).await.map(drop) });
        // The first poll hashes the whole file for the signature, which would hold up a thread of the runtime.
        match self.env.run_blocking(move || (putting.as_mut().now_or_never(), putting)).await {
            (Some(done), _) => done,
            (None, putting) => putting.await,
        }
    }

    async fn read(&self, key: &Path, range: Option<Range<u64>>) -> Result<Bytes, Failure> {
        self.retrying(|| {
            let options = GetOptions { range: range.clone().map(Into::into), ..GetOptions::default() };
            async move { self.client.get_opts(key, options).await?.bytes().await }
        })
        .await
    }
}

impl Store for Bucket {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            let put = self.retrying(|| self.put_once(&key, bytes.clone())).await;
            put.map_err(|failure| failure.into_error("write", &self.location, name))
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            let wanted = range.map(|range| external_storage::clamp(Some(range), OFFSET_MAX));
            // HTTP has no empty ranges, but the answer must say whether the file exists.
            let asked = wanted.clone().map(|range| range.start..range.end.max(range.start + 1));
            let read = match self.read(&key, asked).await {
                Ok(_) if wanted.as_ref().is_some_and(Range::is_empty) => Ok(Bytes::new()),
                Err(failure) if failure.is_beyond_end() => Ok(Bytes::new()),
                // Some servers ignore the range, at least for an empty file.
                Err(Failure::Unreadable(_)) if wanted.is_some() => {
                    self.read(&key, None).await.map(|content| external_storage::slice(&content, wanted))
                }
                read => read,
            };
            read.map_err(|failure| match failure.is_missing_file() {
                true => Error::NotFound(name.to_owned()),
                false => failure.into_error("read", &self.location, name),
            })
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move {
            check_folder(folder)?;
            let with_slash = |path: &str| if path.is_empty() { String::new() } else { format!("{path}/") };
            let (top, prefix) =
                (with_slash(&self.location.path), with_slash(&join(&self.location.path, folder)));
            let (mut entries, mut token) = (Vec::new(), None);
            loop {
                let page = self.retrying(|| {
                    let options = PaginatedListOptions { page_token: token.clone(), ..Default::default() };
                    self.client.list_paginated(Some(prefix.as_str()), options)
                });
                let page =
                    page.await.map_err(|failure| failure.into_error("list", &self.location, folder))?;
                entries.extend(page.result.objects.iter().filter_map(|object| {
                    let key: &str = object.location.as_ref();
                    let name = key.strip_prefix(&top).filter(|_| key.starts_with(&prefix))?;
                    check_name(name).is_ok().then(|| Entry { name: name.to_owned(), bytes: object.size })
                }));
                token = page.page_token.filter(|token| !token.is_empty());
                if token.is_none() {
                    return Ok(without_folder_marks(entries));
                }
            }
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            match self.retrying(|| self.client.delete(&key)).await {
                Err(failure) if !failure.is_missing_file() => {
                    Err(failure.into_error("delete", &self.location, name))
                }
                _ => Ok(()),
            }
        })
    }
}

fn configure(location: &S3Location) -> object_store::Result<AmazonS3Builder> {
    let mut builder = match &location.credentials {
        // With keys, the client asks no other service for any.
        Credentials::Specified { key_id, secret, token } => {
            let builder = AmazonS3Builder::new().with_access_key_id(key_id).with_secret_access_key(secret);
            token.iter().fold(builder, |builder, token| builder.with_token(token))
        }
        Credentials::Implicit => AmazonS3Builder::from_env(),
    };
    if let Some(region) = &location.region {
        builder = builder.with_region(region);
    }
    let endpoint = (location.endpoint.clone())
        .or_else(|| builder.get_config_value(&AmazonS3ConfigKey::S3Endpoint))
        .or_else(|| builder.get_config_value(&AmazonS3ConfigKey::Endpoint));
    let bucket = &location.bucket;
    // The certificate of AWS covers only one label before its own name.
    let is_label = bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    let is_path_style = location.is_path_style.unwrap_or(endpoint.is_some() || !is_label);
    if let Some(endpoint) = endpoint {
        let endpoint =
            if is_path_style { endpoint } else { endpoint.replacen("://", &format!("://{bucket}."), 1) };
        builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
    }
    builder = match &location.encryption {
        None => builder,
        Some(ServerEncryption::Aes256) => {
            builder.with_config("aws_server_side_encryption".parse()?, "AES256")
        }
        Some(ServerEncryption::Kms(key)) => builder.with_sse_kms_encryption(key),
    };
    Ok(builder.with_bucket_name(bucket).with_virtual_hosted_style_request(!is_path_style))
}

/// Sorts the entries, and drops the empty objects `a/` that consoles and copying tools make for folders. They arrive
/// without their slash.
fn without_folder_marks(mut entries: Vec<Entry>) -> Vec<Entry> {
    entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    let is_mark = |entry: &Entry| {
        let prefix = format!("{}/", entry.name);
        let next = entries.partition_point(|other| other.name < prefix);
        entries.get(next).is_some_and(|other| other.name.starts_with(&prefix))
    };
    entries.iter().filter(|entry| entry.bytes > 0 || !is_mark(entry)).cloned().collect()
}
