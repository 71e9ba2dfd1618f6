//! [`NamedBucket`]: the store of a URL with `AUTH=secret:NAME`.
//!
//! It keeps its keys in memory until a request fails. Then it reads the secret again, and repeats the request if the keys
//! have changed. So neither a rotation nor an outage of the source fails a request.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use bytes::Bytes;
use external_storage::{Entry, Error, Location, Store, Versions};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use security::secrets::{self, Secrets};

use crate::bucket::Bucket;
use crate::transport::Transport;

/// A bucket that refuses each request makes the node read the secret only this often.
const VALUE_AGE_MAX: Duration = Duration::from_secs(1);

pub(crate) struct NamedBucket {
    env: Env,
    transport: Transport,
    location: Location,
    secrets: Secrets,
    /// The location with the last keys, and its store.
    opened: Mutex<Option<(Location, Arc<Bucket>)>>,
}

impl NamedBucket {
    pub fn new(env: Env, transport: Transport, location: Location, secrets: Secrets) -> NamedBucket {
        NamedBucket { env, transport, location, secrets, opened: Mutex::default() }
    }

    async fn send<T, F>(&self, request: impl Fn(Arc<Bucket>) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let known = self.opened.lock().as_ref().map(|(_, bucket)| bucket.clone());
        let Some(known) = known else {
            let bucket = self.open().await?;
            return request(bucket).await;
        };
        // Not only a refusal: a server may close the connection of a write whose keys it does not accept.
        let error = match request(known.clone()).await {
            Err(error) if !matches!(error, Error::NotFound(_)) => error,
            answer => return answer,
        };
        match self.open().await {
            Ok(bucket) if !Arc::ptr_eq(&bucket, &known) => request(bucket).await,
            // The source may have newer keys, so the caller should try again.
            Err(unread) if matches!(error, Error::Denied(_)) => Err(unread),
            _ => Err(error),
        }
    }

    /// The store with the keys that the secret has now.
    async fn open(&self) -> Result<Arc<Bucket>, Error> {
        let name = self.location.secret().unwrap_or_default();
        let value = self.secrets.text(name, VALUE_AGE_MAX).await.map_err(|error| match error {
            secrets::Error::Name(_) => Error::Invalid(error.to_string()),
            secrets::Error::Unavailable { .. } => Error::Failed(error.to_string()),
        })?;
        let location = self.location.with_keys(&value);
        let location =
            location.map_err(|keys| Error::Failed(format!("secret \"{name}\" must have {keys}")))?;
        let mut opened = self.opened.lock();
        if let Some((_, bucket)) = opened.as_ref().filter(|(known, _)| *known == location) {
            return Ok(bucket.clone());
        }
        let bucket = Arc::new(Bucket::new(self.env.clone(), self.transport.clone(), location.clone())?);
        *opened = Some((location, bucket.clone()));
        Ok(bucket)
    }
}

impl Store for NamedBucket {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.send(move |bucket| {
            let bytes = bytes.clone();
            async move { bucket.put(name, bytes).await }
        }))
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(self.send(move |bucket| {
            let bytes = bytes.clone();
            async move { bucket.create(name, bytes).await }
        }))
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(self.send(move |bucket| {
            let range = range.clone();
            async move { bucket.get(name, range).await }
        }))
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(self.send(move |bucket| async move { bucket.list(folder).await }))
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.send(move |bucket| async move { bucket.delete(name).await }))
    }

    fn list_versions(&self) -> BoxFuture<'_, Result<Vec<Versions>, Error>> {
        Box::pin(self.send(|bucket| async move { bucket.list_versions().await }))
    }

    fn get_version<'a>(&'a self, name: &'a str, id: Option<&'a str>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(self.send(move |bucket| async move { bucket.get_version(name, id).await }))
    }
}
