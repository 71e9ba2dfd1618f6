//! [`Logins`]: the browsers that have logged in at this node. They are kept in memory only.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use security::token;
use tokio::time::Instant;

/// A login ends after this time, and earlier without requests.
const LIFETIME: Duration = Duration::from_secs(12 * 3600);
const IDLE_MAX: Duration = Duration::from_secs(30 * 60);
/// One more ends a login of the role that has the most.
const LOGINS_MAX: usize = 1000;

/// The logins by the digests of their tokens. `P` proves that the role may still log in.
pub struct Logins<P = gateway::Pass>(Mutex<BTreeMap<Vec<u8>, Login<P>>>);

struct Login<P> {
    user: String,
    pass: P,
    began: Instant,
    used: Instant,
}

impl<P> Login<P> {
    fn is_valid(&self) -> bool {
        self.began.elapsed() < LIFETIME && self.used.elapsed() < IDLE_MAX
    }
}

impl<P> Default for Logins<P> {
    fn default() -> Logins<P> {
        Logins(Mutex::default())
    }
}

impl<P: Clone> Logins<P> {
    /// Returns the token of a new login; `None` if the system has no entropy.
    pub fn add(&self, user: String, pass: P) -> Option<String> {
        let (token, now) = (token::generate()?, Instant::now());
        let mut all = self.0.lock();
        all.retain(|_, login| login.is_valid());
        if all.len() >= LOGINS_MAX {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            all.values().for_each(|login| *counts.entry(&login.user).or_default() += 1);
            let rank =
                |login: &Login<P>| (counts.get(login.user.as_str()).copied(), std::cmp::Reverse(login.used));
            let ended = all.iter().max_by_key(|(_, login)| rank(login)).map(|(key, _)| key.clone());
            ended.and_then(|key| all.remove(&key));
        }
        all.insert(token::digest(&token), Login { user, pass, began: now, used: now });
        Some(token)
    }

    /// The pass of a login that has not ended.
    pub fn find(&self, token: &str) -> Option<P> {
        let mut all = self.0.lock();
        let login = all.get_mut(&token::digest(token)).filter(|login| login.is_valid())?;
        login.used = Instant::now();
        Some(login.pass.clone())
    }

    /// Ends a login.
    pub fn remove(&self, token: &str) {
        self.0.lock().remove(&token::digest(token));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_login_ends_when_it_is_idle_or_old() {
        let logins = Logins::default();
        let [idle, used] = [1, 2].map(|pass| logins.add("ann".to_owned(), pass).unwrap());
        for step in 1..=48 {
            tokio::time::advance(IDLE_MAX / 2).await;
            assert_eq!(logins.find(&used), (step < 48).then_some(2));
            if step == 2 {
                assert_eq!(logins.find(&idle), None);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_role_cannot_end_the_logins_of_another() {
        let logins = Logins::default();
        let first = logins.add("ann".to_owned(), ()).unwrap();
        tokio::time::advance(Duration::from_secs(1)).await;
        (0..LOGINS_MAX + 10).for_each(|_| drop(logins.add("bob".to_owned(), ())));
        assert_eq!((logins.find(&first), logins.0.lock().len()), (Some(()), LOGINS_MAX));
    }
}
