//! [`Bucket`]: the store in a folder of a bucket.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use bytes::Bytes;
use external_storage::{Entry, Error, Location, Store, Versions};
use external_storage::{check_folder, check_name, has_content, join};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use object_store::list::PaginatedListOptions;
use object_store::path::Path;
use object_store::{Attribute, GetOptions, ObjectStore, ObjectStoreExt as _, PutMode, PutOptions};
use tokio::time::Instant;

use crate::clients::Clients;
use crate::failure::Failure;
use crate::transport::Transport;
use crate::versions::Listing;

/// A failed request is repeated for so long, and at least once: it may have failed on a connection that was too old.
const RETRY_FOR: Duration = Duration::from_secs(3);
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(75), max: Duration::from_millis(1200) };
/// Servers read the end of a range as a signed number.
const OFFSET_MAX: u64 = 1 << 62;

pub(crate) struct Bucket {
    env: Env,
    location: Location,
    /// The folder in the bucket.
    path: String,
    clients: Clients,
    /// A write has succeeded only with a checksum.
    needs_checksums: AtomicBool,
}

impl Bucket {
    pub fn new(env: Env, transport: Transport, location: Location) -> Result<Bucket, Error> {
        let (path, clients) = match &location {
            Location::S3(s3) => (s3.path.clone(), Clients::of_s3(s3, transport)?),
            Location::Cloud(cloud) => (cloud.path.clone(), Clients::of_cloud(cloud, transport)?),
            Location::NodeLocal { .. } => return Err(Error::Invalid(format!("{location} is not a bucket"))),
        };
        Ok(Bucket { env, location, path, clients, needs_checksums: AtomicBool::new(false) })
    }

    fn key(&self, name: &str) -> Result<Path, Error> {
        check_name(name)?;
        Path::parse(join(&self.path, name)).map_err(|error| Error::Invalid(error.to_string()))
    }

    async fn retrying<T, E: Into<Failure>, F: Future<Output = Result<T, E>>>(
        &self,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let deadline = Instant::now() + RETRY_FOR;
        let mut retries = 0;
        loop {
            let failure: Failure = match request().await {
                Ok(answer) => return Ok(answer),
                Err(error) => error.into(),
            };
            if !failure.may_pass_soon() || retries > 0 && Instant::now() > deadline {
                return Err(failure);
            }
            tokio::time::sleep(BACKOFF.jittered(retries, self.env.rng())).await;
            retries += 1;
        }
    }

    /// Finds out by trial whether the bucket needs checksums, because reading its settings takes another permission.
    async fn write(&self, key: &Path, bytes: &Bytes, mode: &PutMode) -> Result<(), Failure> {
        let checking = self.clients.with_checksums.as_ref();
        if let Some(client) = checking.filter(|_| self.needs_checksums.load(Ordering::Relaxed)) {
            return self.write_with(client, key, bytes, mode).await;
        }
        let Err(failure) = self.write_with(&self.clients.files, key, bytes, mode).await else {
            return Ok(());
        };
        let Some(client) = checking.filter(|_| failure.may_concern_checksum()) else { return Err(failure) };
        let second = self.write_with(client, key, bytes, mode).await;
        self.needs_checksums.fetch_or(second.is_ok(), Ordering::Relaxed);
        second.map_err(|second| if second.may_concern_checksum() { failure } else { second })
    }

    async fn write_with(
        &self,
        client: &Arc<dyn ObjectStore>,
        key: &Path,
        bytes: &Bytes,
        mode: &PutMode,
    ) -> Result<(), Failure> {
        self.retrying(|| self.put_once(client.clone(), key, bytes.clone(), mode.clone())).await
    }

    async fn put_once(
        &self,
        client: Arc<dyn ObjectStore>,
        key: &Path,
        bytes: Bytes,
        mode: PutMode,
    ) -> object_store::Result<()> {
        let class = match &self.location {
            Location::S3(s3) => s3.storage_class.clone().map(|class| (Attribute::StorageClass, class)),
            _ => None,
        };
        let options = PutOptions { mode, attributes: class.into_iter().collect(), ..PutOptions::default() };
        let key = key.clone();
        let mut putting =
            Box::pin(async move { client.put_opts(&key, bytes.into(), options).await.map(drop) });
        // The first poll hashes the whole file for the signature, which would hold up a thread of the runtime.
        match self.env.run_blocking(move || (putting.as_mut().now_or_never(), putting)).await {
            (Some(done), _) => done,
            (None, putting) => putting.await,
        }
    }

    async fn read(&self, key: &Path, range: Option<Range<u64>>) -> Result<Bytes, Failure> {
        self.read_with(key, GetOptions { range: range.map(Into::into), ..GetOptions::default() }).await
    }

    fn read_error(&self, failure: Failure, name: &str) -> Error {
        match failure.is_missing_file() {
            true => Error::NotFound(name.to_owned()),
            false => failure.into_error("read", &self.location, name),
        }
    }

    async fn read_with(&self, key: &Path, options: GetOptions) -> Result<Bytes, Failure> {
        self.retrying(|| {
            let options = options.clone();
            async move { self.clients.files.get_opts(key, options).await?.bytes().await }
        })
        .await
    }
}

impl Store for Bucket {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            let put = self.write(&key, &bytes, &PutMode::Overwrite).await;
            put.map_err(|failure| failure.into_error("write", &self.location, name))
        })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            match self.write(&key, &bytes, &PutMode::Create).await {
                Ok(()) => Ok(true),
                Err(failure) if failure.is_existing_file() => has_content(self, name, &bytes).await,
                Err(failure) => Err(failure.into_error("write", &self.location, name)),
            }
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
            read.map_err(|failure| self.read_error(failure, name))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move {
            check_folder(folder)?;
            let (top, prefix) = (with_slash(&self.path), with_slash(&join(&self.path, folder)));
            let (mut entries, mut token) = (Vec::new(), None);
            loop {
                let page = self.retrying(|| {
                    let options = PaginatedListOptions { page_token: token.clone(), ..Default::default() };
                    self.clients.listings.list_paginated(Some(prefix.as_str()), options)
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
            match self.retrying(|| self.clients.files.delete(&key)).await {
                Err(failure) if !failure.is_missing_file() => {
                    Err(failure.into_error("delete", &self.location, name))
                }
                _ => Ok(()),
            }
        })
    }

    fn list_versions(&self) -> BoxFuture<'_, Result<Vec<Versions>, Error>> {
        Box::pin(async move {
            let Some(lister) = &self.clients.versions else {
                return Ok(self.list("").await?.into_iter().map(Versions::from).collect());
            };
            let mut listing = Listing::new(with_slash(&self.path));
            loop {
                let page = self.retrying(|| lister.next_page(&listing)).await;
                let added = page.and_then(|page| listing.add(page));
                if !added.map_err(|failure| failure.into_error("list the versions of", &self.location, ""))? {
                    return Ok(listing.into_files());
                }
            }
        })
    }

    fn get_version<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            let key = self.key(name)?;
            // S3 calls a version `null` that was written without versioning. Later versions may lie above it.
            let id = id.or(self.clients.versions.as_ref().map(|_| crate::versions::NULL));
            let options = GetOptions { version: id.map(str::to_owned), ..GetOptions::default() };
            self.read_with(&key, options).await.map_err(|failure| self.read_error(failure, name))
        })
    }
}

fn with_slash(path: &str) -> String {
    if path.is_empty() { String::new() } else { format!("{path}/") }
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
