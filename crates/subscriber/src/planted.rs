//! Planted bugs of subscriptions, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against U1: the position is stored in a transaction of its own, after that of the rows.
    PositionAfterRows,
    /// Against U2: a worker commits without reading the claim of its job.
    ApplyWithoutClaim,
    /// Against U3: the publisher is told of a position before that is stored.
    AckBeforeCommit,
    /// Against U4: changes are applied that the first copy of their table has already.
    ApplyBelowSnapshot,
    /// Against U5: a copy begins again without removing its rows.
    CopyKeepsRows,
}
