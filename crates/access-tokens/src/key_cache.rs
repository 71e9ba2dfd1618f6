//! [`KeyCache`]: the keys of one source, and the task that renews them (LG4).
//!
//! The task makes one attempt at a time: at once, then at the fetcher's interval, and sooner after a failure. A token
//! with an unknown key asks for an extra attempt, because the issuer may have a new key. Anybody can make such tokens,
//! so they get one attempt a minute, and all that come meanwhile share it.

use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use base::metrics::Counter;
use jsonwebtoken::{Algorithm, DecodingKey};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::Refusal;
use crate::fetch::Fetcher;
use crate::key_set::KeySet;

/// Keys that cannot be renewed are used for this long. The issuer may have withdrawn them.
const KEYS_LAST: Duration = Duration::from_secs(24 * 3600);
const REQUESTS_APART: Duration = Duration::from_secs(60);
const RETRIES: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(60) };
/// Enough for an attempt that is under way and one more, and less than the time that a login has.
const WAIT_MAX: Duration = Duration::from_secs(12);

/// The keys of one source. Dropping it ends the task.
pub(crate) struct KeyCache {
    state: watch::Receiver<State>,
    /// The number of the latest request for an attempt. The start counts as the first.
    requests: watch::Sender<u64>,
    last_request: Mutex<Option<Instant>>,
    _task: AbortOnDropHandle<()>,
}

/// What the attempts so far have found.
#[derive(Clone, Default)]
struct State {
    /// The last keys, and when they came.
    keys: Option<(Arc<KeySet>, Instant)>,
    /// Why the last attempt has failed.
    failure: Option<String>,
    /// The last attempt began after the request with this number.
    answered: u64,
}

impl KeyCache {
    pub(crate) fn start(env: &Env, fetcher: Fetcher, failures: Counter) -> KeyCache {
        let (publisher, state) = watch::channel(State::default());
        let (requests, requested) = watch::channel(1);
        let task = env.spawn("keys of an issuer", renew(fetcher, failures, requested, publisher));
        KeyCache { state, requests, last_request: Mutex::default(), _task: AbortOnDropHandle::new(task) }
    }

    /// The key for a token. It waits only if the cache lacks it.
    pub(crate) async fn key(&self, id: Option<&str>, algorithm: Algorithm) -> Result<DecodingKey, Refusal> {
        let search = async {
            match self.after_request(1).await?.key(id, algorithm) {
                Ok(key) => Ok(key),
                Err(_) => self.after_request(self.request()).await?.key(id, algorithm),
            }
        };
        tokio::time::timeout(WAIT_MAX, search).await.unwrap_or(Err(Refusal::KeysUnavailable))
    }

    /// Asks for an attempt, unless that was done within a minute. Returns the number of the latest request.
    fn request(&self) -> u64 {
        let mut last = self.last_request.lock();
        if last.is_none_or(|last| last.elapsed() >= REQUESTS_APART) {
            *last = Some(Instant::now());
            self.requests.send_modify(|number| *number += 1);
        }
        *self.requests.borrow()
    }

    async fn after_request(&self, number: u64) -> Result<State, Refusal> {
        let mut receiver = self.state.clone();
        let state = receiver.wait_for(|state| state.answered >= number).await;
        state.map(|state| State::clone(&state)).map_err(|_| Refusal::KeysUnavailable)
    }
}

impl State {
    fn key(&self, id: Option<&str>, algorithm: Algorithm) -> Result<DecodingKey, Refusal> {
        let usable = self.keys.as_ref().filter(|(_, fetched)| fetched.elapsed() < KEYS_LAST);
        match usable.and_then(|(keys, _)| keys.find(id, algorithm)) {
            Some(key) => Ok(key.clone()),
            None if usable.is_none() || self.failure.is_some() => Err(Refusal::KeysUnavailable),
            None => Err(Refusal::UnknownKey),
        }
    }
}

/// The task. It logs only changes, because a file is read every few seconds.
async fn renew(
    fetcher: Fetcher,
    failures: Counter,
    mut requested: watch::Receiver<u64>,
    publisher: watch::Sender<State>,
) {
    let source = fetcher.name.as_str();
    let mut state = State::default();
    let mut retry_pause = Duration::ZERO;
    loop {
        state.answered = *requested.borrow_and_update();
        let pause = match (fetcher.attempt)().await {
            Ok(keys) => {
                let earlier = state.keys.as_ref().map(|(keys, _)| keys.count());
                if state.failure.take().is_some() || earlier != Some(keys.count()) {
                    tracing::info!(source, keys = keys.count(), "the keys for tokens were fetched");
                }
                state.keys = Some((Arc::new(keys), Instant::now()));
                retry_pause = Duration::ZERO;
                fetcher.every
            }
            Err(error) => {
                failures.inc();
                if state.failure.as_ref() != Some(&error) {
                    tracing::warn!(source, ?error, "the keys for tokens cannot be fetched");
                }
                state.failure = Some(error);
                retry_pause = RETRIES.after(retry_pause);
                retry_pause.min(fetcher.every)
            }
        };
        publisher.send_replace(state.clone());
        if let Ok(Err(_)) = tokio::time::timeout(pause, requested.changed()).await {
            return;
        }
    }
}
