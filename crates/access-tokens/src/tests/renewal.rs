//! When keys are fetched, and how long they last (LG4).

use std::sync::Arc;
use std::time::Duration;

use base::metrics::Counter;
use futures::FutureExt as _;
use futures::future::join_all;
use jsonwebtoken::Algorithm;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::{env, jwk, key_set};
use crate::Refusal;
use crate::fetch::Fetcher;
use crate::key_cache::KeyCache;
use crate::key_set::KeySet;

const HOUR: Duration = Duration::from_secs(3600);
const MINUTE: Duration = Duration::from_secs(60);
/// How long the provider takes to answer.
const LATENCY: Duration = Duration::from_secs(1);

struct Provider {
    /// Its only key. `None` in an outage.
    key: Option<u8>,
    requests: usize,
}

fn start() -> (KeyCache, Arc<Mutex<Provider>>) {
    let provider = Arc::new(Mutex::new(Provider { key: Some(1), requests: 0 }));
    let shared = provider.clone();
    let attempt = move || {
        let mut provider = shared.lock();
        provider.requests += 1;
        let key = provider.key.ok_or_else(|| "it is down".to_owned());
        let keys = key.and_then(|key| KeySet::parse(key_set(&[jwk(key)]).as_bytes()));
        sleep(LATENCY).map(move |()| keys).boxed()
    };
    let fetcher = Fetcher { name: "provider".to_owned(), every: HOUR, attempt: Box::new(attempt) };
    (KeyCache::start(&env(), fetcher, Counter::default()), provider)
}

async fn find(cache: &KeyCache, key: u8) -> Result<(), Refusal> {
    cache.key(Some(&key.to_string()), Algorithm::EdDSA).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn lg4_logins_share_one_fetch_and_unknown_keys_get_one_a_minute() {
    let (cache, provider) = start();
    assert_eq!(join_all((0..50).map(|_| find(&cache, 1))).await, [Ok(()); 50]);
    assert_eq!(provider.lock().requests, 1);
    provider.lock().key = Some(2);
    assert_eq!(join_all((0..50).map(|_| find(&cache, 2))).await, [Ok(()); 50]);
    provider.lock().key = Some(3);
    for key in [1, 3, 4] {
        assert_eq!(find(&cache, key).await, Err(Refusal::UnknownKey));
    }
    assert_eq!(provider.lock().requests, 2);
    sleep(MINUTE).await;
    assert_eq!(find(&cache, 3).await, Ok(()));
    assert_eq!(provider.lock().requests, 3);
}

#[tokio::test(start_paused = true)]
async fn lg4_a_withdrawn_key_ends_within_an_hour_without_any_login() {
    let (cache, provider) = start();
    assert_eq!(find(&cache, 1).await, Ok(()));
    provider.lock().key = Some(2);
    sleep(HOUR + 2 * LATENCY).await;
    assert_eq!(provider.lock().requests, 2);
    assert_eq!(find(&cache, 1).await, Err(Refusal::UnknownKey));
}

#[tokio::test(start_paused = true)]
async fn lg4_in_an_outage_keys_last_a_day_and_their_logins_do_not_wait() {
    let (cache, provider) = start();
    assert_eq!(find(&cache, 1).await, Ok(()));
    provider.lock().key = None;
    sleep(24 * HOUR - MINUTE).await;
    assert_eq!(find(&cache, 2).await, Err(Refusal::KeysUnavailable));
    let before = Instant::now();
    assert_eq!(find(&cache, 1).await, Ok(()));
    assert_eq!(Instant::now(), before);
    sleep(MINUTE).await;
    assert_eq!(find(&cache, 1).await, Err(Refusal::KeysUnavailable));
    assert!(provider.lock().requests < 24 * 60);
    provider.lock().key = Some(1);
    sleep(MINUTE + 2 * LATENCY).await;
    assert_eq!(find(&cache, 1).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_login_does_not_wait_for_ever() {
    let attempt = || std::future::pending::<Result<KeySet, String>>().boxed();
    let fetcher = Fetcher { name: "hung disk".to_owned(), every: HOUR, attempt: Box::new(attempt) };
    let cache = KeyCache::start(&env(), fetcher, Counter::default());
    assert_eq!(find(&cache, 1).await, Err(Refusal::KeysUnavailable));
}

#[tokio::test(start_paused = true)]
async fn a_source_that_no_rule_names_is_not_asked() {
    let (cache, provider) = start();
    assert_eq!(find(&cache, 1).await, Ok(()));
    drop(cache);
    sleep(2 * HOUR).await;
    assert_eq!(provider.lock().requests, 1);
}
