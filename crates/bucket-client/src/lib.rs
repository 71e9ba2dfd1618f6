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
mod transport;

use std::collections::VecDeque;
use std::sync::Arc;

use base::env::Env;
use external_storage::{Error, Location, Store, Stores};
use outbound::{Dialer, Proxy};
use parking_lot::Mutex;

use crate::bucket::Bucket;
use crate::transport::Transport;

/// So many stores are kept, with the temporary keys that they have fetched.
const KEPT_MAX: usize = 16;

/// Opens the locations in buckets. Their stores share connections.
pub struct BucketStores {
    env: Env,
    transport: Transport,
    kept: Mutex<VecDeque<(Location, Arc<Bucket>)>>,
}

impl BucketStores {
    /// Creates the stores. The first request opens a connection.
    pub fn new(env: Env, proxy: Option<Proxy>) -> BucketStores {
        // The allowed destinations do not apply to backups. A changefeed checks its endpoint before it opens a store.
        let dialer = Dialer { env: env.clone(), allowed: None, proxy };
        BucketStores { transport: Transport::new(dialer), env, kept: Mutex::default() }
    }
}

impl Stores for BucketStores {
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error> {
        let mut kept = self.kept.lock();
        if let Some((_, bucket)) = kept.iter().find(|(known, _)| known == location) {
            return Ok(bucket.clone());
        }
        let bucket = Arc::new(Bucket::new(self.env.clone(), self.transport.clone(), location.clone())?);
        kept.push_front((location.clone(), bucket.clone()));
        kept.truncate(KEPT_MAX);
        Ok(bucket)
    }
}

#[cfg(test)]
mod tests;
