//! [`Quota`]: a budget that accounts can join and leave while they have reservations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;

use super::OutOfMemory;

/// A budget of bytes that several accounts share, such as the sessions of a role.
#[derive(Debug)]
pub struct Quota {
    label: Arc<str>,
    bytes_max: u64,
    used: AtomicU64,
    refusals: AtomicU64,
}

impl Quota {
    /// `label` names it in errors.
    pub fn new(label: Arc<str>, bytes_max: u64) -> Arc<Quota> {
        Arc::new(Quota { label, bytes_max, used: AtomicU64::new(0), refusals: AtomicU64::new(0) })
    }

    /// Bytes that its accounts have reserved now.
    pub fn used(&self) -> u64 {
        self.used.load(Relaxed)
    }

    /// How often it has refused a reservation.
    pub fn refusals(&self) -> u64 {
        self.refusals.load(Relaxed)
    }
}

/// The quotas of one account. They follow its total, so a change of them cannot miss a reservation or count it twice.
#[derive(Debug, Default)]
pub(super) struct Quotas {
    is_any: AtomicBool,
    joined: Mutex<Joined>,
}

#[derive(Debug, Default)]
struct Joined {
    quotas: Vec<Arc<Quota>>,
    /// What each of them counts for the account.
    bytes: u64,
}

impl Quotas {
    /// The account's total has grown. After an error the caller must take that back, and call [`Quotas::shrink`].
    #[inline]
    pub fn grow(&self, total: &AtomicU64, account: &'static str) -> Result<(), OutOfMemory> {
        if !self.is_any.load(Relaxed) {
            return Ok(());
        }
        let mut joined = self.joined.lock();
        joined.count(total.load(Relaxed));
        let Some(full) = joined.quotas.iter().find(|quota| quota.used() > quota.bytes_max) else {
            return Ok(());
        };
        full.refusals.fetch_add(1, Relaxed);
        Err(OutOfMemory { account, bytes_max: full.bytes_max, quota: Some(full.label.clone()) })
    }

    #[inline]
    pub fn shrink(&self, total: &AtomicU64) {
        if self.is_any.load(Relaxed) {
            self.joined.lock().count(total.load(Relaxed));
        }
    }

    /// Whether a test holds for the used bytes and the limit of each quota.
    pub fn all(&self, test: impl Fn(u64, u64) -> bool) -> bool {
        !self.is_any.load(Relaxed)
            || self.joined.lock().quotas.iter().all(|quota| test(quota.used(), quota.bytes_max))
    }

    pub fn replace(&self, quotas: Vec<Arc<Quota>>, total: &AtomicU64) {
        let mut joined = self.joined.lock();
        joined.count(0);
        self.is_any.store(!quotas.is_empty(), Relaxed);
        joined.quotas = quotas;
        joined.count(total.load(Relaxed));
    }
}

impl Joined {
    fn count(&mut self, bytes: u64) {
        // The addition wraps, so it also subtracts.
        let change = bytes.wrapping_sub(std::mem::replace(&mut self.bytes, bytes));
        for quota in &self.quotas {
            quota.used.fetch_add(change, Relaxed);
        }
    }
}

impl Drop for Joined {
    fn drop(&mut self) {
        self.count(0);
    }
}
