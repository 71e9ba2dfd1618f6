//! The stores of `s3://` URLs.
//!
//! ```text
//!   S3Stores ──► Bucket ──► object_store ──► Transport ──► outbound::HttpClient ──► the server
//!                retries,   signatures,      timeouts      pool, proxy, TLS
//!                errors     credentials
//! ```
//!
//! It reads the real clock and opens real sockets, so only the binary links it.

mod bucket;
mod failure;
mod transport;

use std::collections::VecDeque;
use std::sync::Arc;

use base::env::Env;
use external_storage::{Error, Location, S3Location, Store, Stores};
use outbound::{Dialer, Proxy};
use parking_lot::Mutex;

use crate::bucket::Bucket;
use crate::transport::Transport;

/// So many stores are kept, with the temporary keys that they have fetched.
const KEPT_MAX: usize = 16;

/// Opens `s3://` locations. Their stores share connections.
pub struct S3Stores {
    env: Env,
    transport: Transport,
    kept: Mutex<VecDeque<(S3Location, Arc<Bucket>)>>,
}

impl S3Stores {
    /// Creates the stores. The first request opens a connection.
    pub fn new(env: Env, proxy: Option<Proxy>) -> S3Stores {
        // The allowed destinations do not apply to backups. A changefeed checks its endpoint before it opens a store.
        let dialer = Dialer { env: env.clone(), allowed: None, proxy };
        S3Stores { transport: Transport::new(dialer), env, kept: Mutex::default() }
    }
}

impl Stores for S3Stores {
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error> {
        let Location::S3(location) = location else {
            return Err(Error::Invalid(format!("{location} is not an s3:// URL")));
        };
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
