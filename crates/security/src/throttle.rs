//! [`Throttle`]: slows down the guessing of passwords.
//!
//! After a failed login, the next answers for this host and user are delayed, also if the password is right. Otherwise
//! a client could take a short silence for a refusal. Other hosts and other users are not affected, so guesses cannot
//! lock a user out.

use std::collections::BTreeMap;
use std::time::Duration;

use base::backoff::Backoff;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::pending::host_of;

/// The delay after one failure. It doubles with each further one.
const DELAY_FIRST: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(2);
/// Failures are forgotten after this time without another one.
const FORGET_AFTER: Duration = Duration::from_secs(600);
/// How many pairs of host and user are remembered.
const ENTRIES_MAX: usize = 10_000;

/// Counts failed logins by host and user, and delays their next answers.
#[derive(Default)]
pub struct Throttle(Mutex<BTreeMap<(String, String), Failures>>);

struct Failures {
    delay: Duration,
    last: Instant,
}

impl Throttle {
    /// Notes an attempt. Returns how long its answer must wait.
    pub fn note(&self, peer: &str, user: &str, succeeded: bool) -> Duration {
        let key = (host_of(peer).to_owned(), user.chars().take(64).collect());
        let mut all = self.0.lock();
        let earlier = all.remove(&key).filter(|failures| failures.last.elapsed() < FORGET_AFTER);
        let delay = earlier.map_or(Duration::ZERO, |failures| failures.delay);
        if succeeded {
            return delay;
        }
        if all.len() >= ENTRIES_MAX {
            // Many failures count more than new ones, so that other names cannot push out the one that is attacked.
            let weight =
                |failures: &Failures| (failures.last.elapsed() < FORGET_AFTER, failures.delay, failures.last);
            let least = all.iter().min_by_key(|(_, failures)| weight(failures)).map(|(key, _)| key.clone());
            least.and_then(|key| all.remove(&key));
        }
        let delay = Backoff { first: DELAY_FIRST, max: DELAY_MAX }.after(delay);
        all.insert(key, Failures { delay, last: Instant::now() });
        delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failures_delay_one_host_and_user_until_a_login_succeeds() {
        let throttle = Throttle::default();
        let millis = |peer, user, succeeded| throttle.note(peer, user, succeeded).as_millis();
        assert_eq!([(); 7].map(|()| millis("a:1", "ann", false)), [100, 200, 400, 800, 1600, 2000, 2000]);
        assert_eq!([millis("b:1", "ann", true), millis("a:1", "bob", true)], [0, 0]);
        assert_eq!([millis("a:2", "ann", true), millis("a:3", "ann", true)], [2000, 0]);
        millis("a:1", "ann", false);
        tokio::time::advance(FORGET_AFTER).await;
        assert_eq!(millis("a:1", "ann", true), 0);
    }
}
