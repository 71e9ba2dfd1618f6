//! The stores of `s3://`, `gs://` and `azure-blob://` URLs.
//!
//! ```text
//!   BucketStores ──► Bucket ──► object_store ──► Transport ──► outbound::HttpClient ──► the server
//!                    retries,   signatures,      timeouts      pool, proxy, TLS
//!                    errors     credentials
//! ```
//!
//! It reads the real clock and opens real sockets, so only the binary links it.

mod bucket;
mod clients;
mod failure;
mod named_keys;
mod transport;
mod versions;

use std::collections::VecDeque;
use std::sync::Arc;

use base::env::Env;
use external_storage::{Error, Location, Store, Stores};
use outbound::{Dialer, Proxy};
use parking_lot::Mutex;
use security::secrets::Secrets;

use crate::bucket::Bucket;
use crate::named_keys::NamedBucket;
use crate::transport::Transport;

/// So many stores are kept, with the temporary keys that they have fetched.
const KEPT_MAX: usize = 16;

/// Opens the locations in buckets. Their stores share connections.
pub struct BucketStores {
    env: Env,
    transport: Transport,
    secrets: Secrets,
    kept: Mutex<VecDeque<(Location, Arc<dyn Store>)>>,
}

impl BucketStores {
    /// Creates the stores. The first request opens a connection.
    pub fn new(env: Env, proxy: Option<Proxy>, secrets: Secrets) -> BucketStores {
        // The allowed destinations do not apply to backups. A changefeed checks its endpoint before it opens a store.
        let dialer = Dialer { env: env.clone(), allowed: None, proxy };
        BucketStores { transport: Transport::new(dialer), env, secrets, kept: Mutex::default() }
    }
}

impl Stores for BucketStores {
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error> {
        let mut kept = self.kept.lock();
        if let Some((_, bucket)) = kept.iter().find(|(known, _)| known == location) {
            return Ok(bucket.clone());
        }
        let env = self.env.clone();
        let transport = self.transport.clone();
        let bucket: Arc<dyn Store> = match location.secret() {
            Some(_) => Arc::new(NamedBucket::new(env, transport, location.clone(), self.secrets.clone())),
            None => Arc::new(Bucket::new(env, transport, location.clone())?),
        };
        kept.push_front((location.clone(), bucket.clone()));
        kept.truncate(KEPT_MAX);
        Ok(bucket)
    }
}

#[cfg(test)]
mod tests;
