//! Memory accounting: a tree of budgets. Code that keeps much data in memory must reserve the bytes first.
//!
//! ```text
//!   node (bytes_max)
//!     ├─ session 1 ── statement (bytes_max of its own)
//!     └─ session 2 ── write buffer
//! ```
//! A reservation counts in its account and in every ancestor. Dropping it releases the bytes. Across the tree, the
//! sessions of a role or a database may share a [`Quota`]. Temporary files are counted in the same way.

mod quota;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

pub use quota::Quota;
use quota::Quotas;

/// The reservation would exceed a budget.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
#[error("out of memory: {account} is limited to {bytes_max} bytes")]
pub struct OutOfMemory {
    /// The account with that budget.
    pub account: &'static str,
    /// Its budget in bytes.
    pub bytes_max: u64,
    /// The label of the budget, if it is a [`Quota`] of that account.
    pub quota: Option<Arc<str>>,
}

/// A budget of bytes. Cheap to clone; all clones share one budget.
#[derive(Clone, Debug)]
pub struct Account(Arc<Node>);

#[derive(Debug)]
struct Node {
    name: &'static str,
    bytes_max: u64,
    used: AtomicU64,
    parent: Option<Account>,
    quotas: Quotas,
    /// See [`Account::session`].
    overdraft_bytes: u64,
    disk: Option<Account>,
}

impl Node {
    fn new(name: &'static str, bytes_max: u64, parent: Option<Account>) -> Node {
        let (used, quotas) = (AtomicU64::new(0), Quotas::default());
        Node { name, bytes_max, used, parent, quotas, overdraft_bytes: 0, disk: None }
    }

    fn sub(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
        self.quotas.shrink(&self.used);
    }
}

impl Account {
    /// An account without a parent.
    pub fn root(name: &'static str, bytes_max: u64) -> Account {
        Account(Arc::new(Node::new(name, bytes_max, None)))
    }

    /// A child of this account. Bytes reserved there count here too.
    pub fn child(&self, name: &'static str, bytes_max: u64) -> Account {
        Account(Arc::new(Node::new(name, bytes_max, Some(self.clone()))))
    }

    /// The child for a session, whose temporary files count in `disk`. While it has at most `overdraft_bytes`, it may
    /// exceed the budget of this account by as much.
    pub fn session(&self, bytes_max: u64, overdraft_bytes: u64, disk: Account) -> Account {
        let mut node = Node::new("session", bytes_max, Some(self.clone()));
        (node.overdraft_bytes, node.disk) = (overdraft_bytes, Some(disk));
        Account(Arc::new(node))
    }

    /// The account of the temporary files of the session that this one belongs to.
    pub fn disk(&self) -> Option<&Account> {
        self.0.disk.as_ref().or_else(|| self.0.parent.as_ref()?.disk())
    }

    /// Replaces the quotas in which its bytes count. Those that are reserved now move, even if they do not fit.
    pub fn set_quotas(&self, quotas: Vec<Arc<Quota>>) {
        self.0.quotas.replace(quotas, &self.0.used);
    }

    /// Bytes that are reserved now.
    pub fn used(&self) -> u64 {
        self.0.used.load(Ordering::Relaxed)
    }

    /// The budget in bytes.
    pub fn bytes_max(&self) -> u64 {
        self.0.bytes_max
    }

    /// An empty reservation, to be grown.
    pub fn reservation(&self) -> Reservation {
        Reservation { account: self.clone(), bytes: 0 }
    }

    /// Reserves `bytes`.
    ///
    /// # Errors
    /// If this account or an ancestor would exceed its budget. Then nothing is reserved.
    pub fn reserve(&self, bytes: u64) -> Result<Reservation, OutOfMemory> {
        let mut reservation = self.reservation();
        reservation.grow(bytes)?;
        Ok(reservation)
    }

    fn add(&self, bytes: u64, overdraft_bytes: u64) -> Result<(), OutOfMemory> {
        let node = &*self.0;
        let used = node.used.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        if used > node.bytes_max.saturating_add(overdraft_bytes) {
            node.sub(bytes);
            return Err(OutOfMemory { account: node.name, bytes_max: node.bytes_max, quota: None });
        }
        if let Err(e) = node.quotas.grow(&node.used, node.name) {
            node.sub(bytes);
            return Err(e);
        }
        if let Some(parent) = &node.parent
            && let Err(e) =
                parent.add(bytes, if used <= node.overdraft_bytes { node.overdraft_bytes } else { 0 })
        {
            node.sub(bytes);
            return Err(e);
        }
        Ok(())
    }

    fn sub(&self, bytes: u64) {
        let mut account = Some(self);
        while let Some(Account(node)) = account {
            node.sub(bytes);
            account = node.parent.as_ref();
        }
    }
}

/// Reserved bytes of an [`Account`]. Dropping it releases them.
#[derive(Debug)]
pub struct Reservation {
    account: Account,
    bytes: u64,
}

impl Reservation {
    /// Reserved bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Reserves `bytes` more.
    ///
    /// # Errors
    /// If that would exceed a budget. Earlier bytes stay reserved.
    pub fn grow(&mut self, bytes: u64) -> Result<(), OutOfMemory> {
        if bytes == 0 {
            return Ok(());
        }
        self.account.add(bytes, 0)?;
        self.bytes += bytes;
        Ok(())
    }

    /// Whether at least half of each budget would still be free with `bytes` more. It reserves nothing.
    pub fn is_half_free_after(&self, bytes: u64) -> bool {
        let fits = |used: u64, bytes_max: u64| used.saturating_add(bytes) <= bytes_max / 2;
        std::iter::successors(Some(&self.account), |account| account.0.parent.as_ref())
            .all(|account| fits(account.used(), account.bytes_max()) && account.0.quotas.all(fits))
    }

    /// Releases `bytes`, or all if fewer are reserved.
    pub fn shrink(&mut self, bytes: u64) {
        let bytes = bytes.min(self.bytes);
        // Many reservations stay empty. They must not write to the root, which all cores share.
        if bytes == 0 {
            return;
        }
        self.account.sub(bytes);
        self.bytes -= bytes;
    }

    /// Releases all bytes.
    pub fn clear(&mut self) {
        self.shrink(self.bytes);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_is_bounded_by_itself_and_by_its_parent() {
        let node = Account::root("node", 100);
        let a = node.child("a", 80);
        let b = node.child("b", 80);
        let held = a.reserve(70).expect("fits both");
        assert_eq!(
            a.reserve(20).map(|r| r.bytes()),
            Err(OutOfMemory { account: "a", bytes_max: 80, quota: None })
        );
        assert_eq!(
            b.reserve(40).map(|r| r.bytes()),
            Err(OutOfMemory { account: "node", bytes_max: 100, quota: None })
        );
        assert_eq!((node.used(), a.used(), b.used()), (70, 70, 0));
        drop(held);
        assert_eq!((node.used(), a.used()), (0, 0));
        let whole = b.reserve(80).expect("all is free again");
        assert_eq!(whole.bytes(), 80);
    }

    #[test]
    fn a_quota_counts_what_its_accounts_had_before_it() {
        let node = Account::root("node", 100);
        let (a, b, role) = (node.child("a", 80), node.child("b", 80), Quota::new("role".into(), 50));
        let held = a.reserve(40).expect("fits");
        a.set_quotas(vec![role.clone()]);
        b.set_quotas(vec![role.clone()]);
        assert_eq!(b.reserve(20).expect_err("exceeds it").quota.as_deref(), Some("role"));
        assert_eq!((role.used(), role.refusals(), b.used(), node.used()), (40, 1, 0, 40));
        drop(held);
        let _held = b.reserve(50).expect("all is free again");
        b.set_quotas(Vec::new());
        assert_eq!(role.used(), 0);
    }

    #[test]
    fn half_of_each_ancestor_and_each_quota_must_stay_free() {
        let node = Account::root("node", 100);
        let session = node.child("session", 80);
        let held = session.reserve(10).expect("fits");
        assert!(held.is_half_free_after(30) && !held.is_half_free_after(31));
        let _other = node.reserve(20).expect("fits");
        assert!(held.is_half_free_after(20) && !held.is_half_free_after(21));
        session.set_quotas(vec![Quota::new("role".into(), 30)]);
        assert!(held.is_half_free_after(5) && !held.is_half_free_after(6));
    }

    #[test]
    fn only_a_small_session_may_overdraw() {
        let (node, disk) = (Account::root("node", 100), Account::root("disk", 100));
        let _all = node.reserve(100).expect("fits");
        assert!(node.session(80, 0, disk.clone()).reserve(1).is_err());
        let statement = node.session(80, 10, disk).child("statement", 80);
        assert!(statement.reserve(10).is_ok() && statement.reserve(11).is_err());
        assert!(statement.disk().is_some() && node.disk().is_none());
    }
}
