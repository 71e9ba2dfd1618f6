//! Planted bugs of transactions, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against T2: a refresh moves read_ts without validating the reads.
    RefreshBlindly,
    /// Against T2: a commit ignores its read set.
    ForgetReads,
    /// Against T9: an unknown outcome counts as failed.
    UnknownIsFailed,
    /// Against T11: the client is told "aborted" before ABORTED is durable.
    AbortUnrecorded,
    /// Against W2: a forwarded commit without an answer counts as failed.
    LostForwardFails,
    /// Against T4: a prepare above c is treated as a prepare at c.
    IgnorePrepareTs,
    /// Against T5: recovery decides a STAGING record without making missing prepares impossible.
    RecoverCarelessly,
    /// Against T5a: the collection of records aborts an old open commit whose coordinator still works.
    CollectorAbortsOpenCommit,
    /// Against T4: STAGING is written before the reads in other ranges are validated.
    StageUnvalidated,
    /// Against T4: STAGING is written again at a later c, although the reads were validated only at the earlier one.
    RestageUnvalidated,
    /// Against T2: ROLLBACK TO SAVEPOINT removes reads from the read set.
    SavepointForgetsReads,
    /// Against T5: a transaction uses the id of an earlier one.
    ReuseTxnId,
    /// Against G5: a read returns the provisional value of a row with deferred updates.
    DeltaReadUnlocked,
    /// Against K1: a claimed key does not go into the read set.
    ClaimNotRead,
    /// Against RA1: a refresh keeps answers in memory that it has not validated.
    MemorySurvivesRefresh,
    /// Against RA2: values from memory do not go into the read set.
    MemoryNotRead,
    /// Against RA7: the reads of a counted dry run do not go into the read set.
    AttemptNotRead,
    /// Against W8: the statements of routines go on with a shared snapshot after a lock.
    SharedSnapshotOutlivesLock,
    /// Against W9: a row that was locked ahead stays locked, although no statement has used it.
    UnusedLockAheadStays,
    /// Against W9: a row that was locked ahead is guarded only from the snapshot of the statement that uses it.
    LockAheadGuardsLate,
    /// Against RA3: a read ahead has no uncertainty interval.
    AheadIgnoresUncertainty,
    /// Against RA3: a key that a batch has refused counts as absent.
    RefusedIsAbsent,
    /// Against RA6: the first table of a colocated join stays out of the read set.
    ColocatedJoinForgetsRead,
    /// Against CC7: the keys whose rows a scan has found stay out of the read set.
    KeyScanNotRead,
    /// Against T3: intents are resolved before the record says COMMITTED.
    ResolveUnrecorded,
    /// Against A6: an open commit ignores its promises.
    CommitBelowPromise,
    /// Against G7: the status of a commit is taken from the newest version of its first key.
    StatusFromNewestVersion,
    /// Against A1: a prepare may have any number of keys.
    UnslicedPrepare,
    /// Against G1: a round leaves out one node.
    WaitSkipsNode,
    /// Against NW3: the report of an idle range counts without the terms of its voters.
    IdleWithoutQuorum,
    /// Against G2a: the clock is moved to a client's timestamp.
    TokenMovesClock,
    /// Against T1a: a commit is dated back although a fence has followed its last statement.
    DateBelowFence,
    /// Against SI1: a kept snapshot is taken from the node's own clock.
    SnapshotWithoutRound,
    /// Against SI2: a row that has changed since the kept snapshot is locked all the same.
    LastUpdaterWins,
    /// Against K3a: a transaction without writes does not check its row locks.
    HoldsUnchecked,
    /// Against LV3: a large value is read at the latest commits, and not in the snapshot that gave its row.
    LargeValueFromLatest,
}
