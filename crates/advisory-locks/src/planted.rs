//! Planted bugs of advisory locks, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against AL1: sessions keep their advisory locks although the lease of their node has expired.
    HoldersOutliveLease,
    /// Against AL2: the commit of a session with advisory locks does not validate the fence of its node.
    CommitIgnoresFence,
    /// Against AL3: a lease is revoked as soon as it is challenged.
    RevokeWithinLease,
    /// Against AL4: a node passes a lock on while a commit of the last holder may be under way.
    PassLockWithoutFence,
    /// Against AL6: no node removes the claims of another one.
    LostNodeKeepsLocks,
}
