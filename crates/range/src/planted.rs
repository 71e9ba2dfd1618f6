//! Planted bugs of ranges, which [`base::planted`] explains.

base::planted_bugs! {
    /// T1: a write does not check the timestamp cache.
    IgnoreTsCache,
    /// T1: a write does not check the newest version of its key.
    IgnoreNewestVersion,
    /// T1: a write overwrites an intent of another transaction.
    OverwriteForeignIntent,
    /// T1: a write does not check the closed timestamp.
    IgnoreClosedTs,
    /// T2: a commit does not validate its reads.
    SkipValidation,
    /// T2: validation does not bump the timestamp cache.
    ValidateWithoutBump,
    /// T2: validation finds only intents above its read timestamp.
    IntentsOnlyAboveReadTs,
    /// Reads: the uncertainty interval is ignored.
    IgnoreUncertainty,
    /// Reads: a read does not wait for commands in flight.
    ReadDoesNotWait,
    /// T3: writers treat a transaction as decided before its record is.
    TakeStagingForCommitted,
    /// T5: the record is changed without the comparison.
    RecordWithoutCompare,
    /// T5: the read of recovery has an owner.
    RecoverWithOwner,
    /// T5: the read of recovery does not bump the timestamp cache.
    RecoverWithoutBump,
    /// T5a: a record is removed without raising the threshold.
    RemoveRecordWithoutThreshold,
    /// T6: an entry is applied in spite of a gap in the chain.
    ApplyOverGap,
    /// T6: evaluation does not see the effects in flight.
    IgnoreOverlay,
    /// T7: a new incarnation starts without a low-water mark.
    ForgetLowWaterMark,
    /// T8: the GC threshold is not checked.
    IgnoreGcThreshold,
    /// T8, T9: GC removes young versions.
    GcIgnoresRetention,
    /// GC2: a new leaseholder assumes that its predecessors have left no garbage beyond the stored estimate.
    LeaseholderForgetsGarbage,
    /// T9: a commit does not look for an earlier send of itself.
    SkipFirstLook,
    /// T9: deadlines are not checked.
    IgnoreDeadline,
    /// T10: answers do not wait for the effects that they depend on.
    AnswerFromUnapplied,
    /// Q1: a survey for dead spans ignores the commands in flight.
    DeadSpanMissesInFlight,
    /// Split: keys that are being split off are still read.
    ServeWhileSplitting,
    /// Split: commands on the right-hand side are evaluated before the split is applied.
    SplitWithoutLatches,
    /// T7: a range that was split off does not know the earlier reads.
    SplitForgetsReads,
    /// T5a, T8: a range that was split off starts without thresholds.
    SplitForgetsThresholds,
    /// M1: a frozen range still serves.
    ServeWhileFrozen,
    /// M3: a merge is committed although it was aborted.
    MergeAfterAbort,
    /// M4: the merged range does not know the reads of the right range.
    MergeForgetsReads,
    /// M4: the merged range keeps the thresholds of the left range.
    MergeForgetsThresholds,
    /// K3: an Unlock for a savepoint also frees later grants.
    LateUnlockFrees,
    /// K3b: a waiter gets a lock that is being passed to a new id.
    WaiterOvertakesPass,
    /// RC4: a commit does not notice that its transaction has lost a lock.
    IgnoreLostLock,
    /// Read leases: a key is written without taking back the leases on it.
    WriteUnderReadLease,
    /// MR5: a write is not announced to the holders of replica leases.
    WriteUnannounced,
    /// MR5: a write ignores the reads that these holders report.
    WriteBelowReplicaReads,
    /// MR6: a holder serves reads before it has applied the log of its grant.
    ReplicaReadsBeforeApplied,
    /// MR6: a holder serves reads after the end of its lease.
    ReplicaLeaseNeverEnds,
    /// MR8: a leadership transfer does not take back the replica leases.
    TransferKeepsReplicaLeases,
    /// FR1: the lease of a near holder is renewed although it does not answer.
    SilentHolderRenewed,
    /// FR1: a writer takes a lease for ended as soon as its own clock has passed the end.
    LeaseEndsWithoutOffset,
    /// FR2: the writes of an index are not announced any more as soon as the grants leave it out.
    IndexLeavesUnannounced,
    /// FR3: a holder takes a grant that arrives late for the newest one.
    LateGrantUnlists,
    /// FR3: a holder unlists a write before it has applied the log of the grant without it.
    UnlistedBeforeApplied,
    /// FR6: a holder serves reads that lock or queue.
    HolderServesLocks,
    /// FR7: an index is leased while commands that were not announced are in flight.
    IndexLeasedOverWrites,
    /// FR7: a holder uses the spans and the end of a grant before it has applied its log.
    SpansCountBeforeApplied,
    /// FR8: the leaseholder forgets the reads of a holder that has returned its lease.
    ReturnForgetsReads,
    /// FR4: a replica keeps its descriptor and its GC threshold in memory after the log has changed them.
    AppliedStateOutlivesChange,
    /// FR5: a mark neither bumps the timestamp cache nor waits for commands in flight.
    MarkIsNoRead,
    /// FR5: a mark shortens the uncertainty interval although its span has intents.
    MarkIgnoresIntents,
    /// A3: a command keeps its permit until it is applied.
    PermitHeldWhileWaiting,
    /// A7: writes are not noted in watches.
    WatchMissesWrites,
    /// B2: an export ignores intents that were prepared before its interval.
    ExportSkipsOldIntents,
    /// B3: an export compares the GC threshold with the end of its interval.
    ExportChecksGcAtEnd,
    /// B4: after a merge, the changed keys of the left range count for both.
    ChangedKeysSurviveMerge,
    /// NW1: a range that was idle writes below the read mark of its node.
    IdleRangeForgetsMark,
    /// NW2: a range with intents reports that it is idle.
    IdleWithIntents,
    /// IN1: a block gets the timestamp of its sender's check, whatever was read since.
    LoadBelowReads,
    /// IN2: a block does not look for an earlier send of itself.
    LoadForgetsEarlierSend,
    /// IN3: a block overwrites versions that are newer than its sender's check.
    LoadOverwritesSuccessor,
    /// IN6: the changed keys do not learn of a block.
    LoadHiddenFromExports,
    /// RG5: a guest that leaves gets a Raft group with the id of its last one.
    LeaveKeepsItsId,
    /// RG6: a Raft group serves the keys between its ranges too.
    GroupServesItsHull,
    /// RG7: a leave holds up only the requests for its first span.
    LeaveGuardsFirstSpan,
    /// CC4: a scan returns all rows of a cached stripe, also those outside of its span.
    StripeExceedsSpan,
    /// CC5: a scan that fills a stripe takes an intent or an error for the end of its rows.
    StripeHidesError,
    /// G4: a deferred update is applied without its filter and its checks.
    DeltaSkipsCheck,
    /// No row lock is packed, and a full lock table refuses all further ones.
    FullLockTableRefuses,
}
