//! Planted bugs of sessions, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against CR6: a commit that changes `cron.job` does not tell the launcher.
    CronMissesChange,
    /// Against DC1: each piece of a copy reads the template at its own time.
    CopyReadsPresent,
    /// Against DC2: the objects of a copy get other OIDs than its rows were written with.
    CopyRenumbers,
    /// Against DC3: a role copies a template to which it cannot connect.
    CopyWithoutConnect,
    /// Against DC4: the row TTL of a copy is not paused.
    CopyRunsTtl,
    /// Against DC5: the job of a copy goes on when its statement is cancelled.
    CopyOutlastsStatement,
    /// Against DC6: all roles can connect to a copy.
    CopyIsOpen,
    /// Against DC7: a copy finds its roles by name.
    CopyMatchesNames,
    /// A retried transaction continues although its results differ.
    ReplayWithoutComparing,
    /// A replay gets new values from random, nextval and similar functions.
    ForgetTape,
    /// XS1: a node does not report the transactions that have ended since a snapshot.
    EndedIdsForgotten,
    /// XS3: a node that was struck off the roll commits its open transactions.
    CommitOffTheRoll,
    /// K2: COMMIT of a doomed transaction succeeds.
    DoomedCommits,
    /// Transactions that read a row and write it back do not queue.
    TakeNoTurns,
    /// Rows that have caused a conflict are read without a lock.
    LockNoHotRows,
    /// Against K5: a writer neither looks for barriers nor validates that there is none.
    WriterIgnoresBarrier,
    /// Against K6: the holder of a table lock commits although its barrier was lifted.
    CommitAfterLift,
    /// Against K7: a replay frees the table locks of its transaction.
    ReplanDropsTableLock,
    /// Against K15: a statement does not lock the tables to which only its foreign keys lead.
    LockOnlyNamedTables,
    /// Against K16: a statement writes a partition as it was before the wait for its lock.
    PartitionAsBound,
    /// RC2: after a wait for a lock, a statement goes on with the row as its snapshot has it.
    SkipRecheck,
    /// Against W7: the searches for the rows that reference several keys read the statement's snapshot.
    SearchAheadInOldSnapshot,
    /// Against W7: an action uses such a search although an earlier one has changed its rows.
    SearchAheadIgnoresWrites,
    /// A scan of several shards leaves out its last span.
    ScanSkipsShard,
    /// Against CC7: a scan for the keys of a secondary index returns their rows in the order of the table.
    KeyScanInTableOrder,
    /// Against MR2: a new region is published before its ranges are there.
    WriteBeforePlaced,
    /// Against MR9: a lookup that finds nothing in the gateway's region asks no other one.
    MissReadsOneRegion,
    /// Against MR10: a new unique key is checked only in the region of its row.
    UniqueOnlyAtHome,
    /// Against MR11: a value of a serial column that is not fresh leaves no marker.
    NoMarker,
    /// Against MR11: values count as fresh although their sequence has given them before.
    SetvalStaysFresh,
    /// Against MR12: a given value of a column with random ones leaves no marker.
    RandomKeyUnguarded,
    /// Against J4: dropped rows are cleared although a job needs them.
    ClearIgnoresProtection,
    /// Against PV2: a private load leaves out the last index of its table.
    LoadSkipsIndex,
    /// Against PV4: a private load is published although its table has got rows meanwhile.
    LoadHidesRows,
    /// Against PV5: the commit of a private load leaves its record, so the collector clears the storage.
    LoadKeepsRecord,
    /// Against C4: DDL overlooks the versions that have changed only temporary tables.
    VersionUsedTwice,
    /// Against C6: any DDL of a session with a temporary schema leaves the read leases alone.
    SharedChangeKeepsLeases,
    /// Against S1: the check of a new foreign key misses a referenced row that is deleted during the build.
    MissRemovedKey,
    /// Against S3: a round inserts entries before it has deleted the old ones.
    InsertBeforeDelete,
    /// Against S5: a build relies on the gates alone.
    PublishWithoutBarrier,
    /// Against S5: a build is published without the changes before its barrier.
    SkipLastRound,
    /// Against S6: an index has the keys of one whose build has failed.
    ReuseIndexId,
    /// Against IB1: a piece saves its progress while its last block is not written.
    SaveBeforeFlush,
    /// Against S9: a statement returns while its locks are suspended.
    ReturnWithoutLocks,
    /// Against S10: a build suspends the locks of changes that do not commute with writes.
    SuspendAnyLock,
    /// Against N5: updates that pass a unique value on come in the order of their keys.
    UpdatesInKeyOrder,
    /// Against SO1: a new slot neither waits for older writers nor fails them.
    SlotOvertakesWriters,
    /// Against SO2: the note of a row's second change lacks the result of the first one.
    NoteWithoutOverwrittenValue,
    /// Against LV6: a note refers to a large value that its transaction has written.
    NoteWithoutLargeValue,
    /// Against SO2: a run goes on although its note was rolled back.
    RunOutlastsRollback,
    /// Against SO3: changes after DDL are read with the catalog before the transaction.
    StepWithoutCatalog,
    /// Against SO5: the second update of a counter is deferred too.
    CounterDeferredTwice,
    /// Against G2: a transaction begins before the clock has passed its token.
    TokenNotAwaited,
    /// Against G2: the follower reads of a session stay at their usual time, although that is before its token.
    FollowerIgnoresToken,
    /// Against CO1: a stale transaction reads at the closed timestamp of the catalog, whatever the other replicas have.
    StaleAtCatalogTime,
    /// Against CO2: a node that is cut off serves a snapshot of any age.
    StaleBeyondLimit,
    /// Against CO2: a stale snapshot may lie before the session's token.
    StaleIgnoresToken,
    /// Against CO3: only the first statement of a stale transaction has a warning.
    StaleWarnsOnce,
    /// Against CO4: a stale transaction can take an advisory lock.
    StaleTakesLock,
    /// Against CO5: a node serves stale snapshots although it has a quorum.
    StaleWithQuorum,
    /// Against G3: holdfast_once only looks for the entry of its key.
    OnceWithoutClaim,
    /// Against G3: holdfast_outcome answers "not committed", and leaves the key open.
    OutcomeWithoutClosing,
    /// Against PC2: a plan serves another role.
    PlanIgnoresRole,
    /// Against PC2: a plan outlives a change of the memberships of its role.
    PlanIgnoresMemberships,
    /// Against PC2: a plan serves another search path, or outlives the first temporary table.
    PlanIgnoresPath,
    /// Against PC2: a plan keeps literals that were read with another `TimeZone` or `DateStyle`.
    PlanIgnoresFormats,
    /// Against PC2: a plan outlives a change of a setting that the binder has asked for, or that steers the optimiser.
    PlanIgnoresSettings,
    /// Against PC1: the variables of a routine keep the types of an older catalog.
    RoutineIgnoresTypes,
    /// Against PC1: a routine's plan outlives a change of the row type of a `record` variable or a parameter.
    PlanIgnoresVariables,
    /// Against RL1: an open session keeps the limits of its login.
    LimitsOnlyAtLogin,
    /// Against RL7: the stored bytes grow only by measurements.
    StorageForgetsCommits,
    /// Against PC3: the plan of a text with `'now'` serves the next statement with that text.
    PlanKeepsMoment,
    /// Against VX1: a job fills a vector index without the codebook that its descriptor gets.
    BuildWithoutCodebook,
    /// Against VX3: an update that keeps the primary key leaves the entry of a vector index as it is.
    UpdateKeepsOldCell,
    /// Against VX4: a vector search picks its rows by their estimated distances.
    OrderByEstimate,
    /// Against VX4: a vector search reads the entries of its index without the transaction's own writes.
    CandidatesWithoutOwnWrites,
    /// Against VX5: a vector search ends after its first round.
    StopAtFirstBudget,
    /// Against VX6: of equal estimates, a vector search takes the one that comes first in its page.
    TiesByPage,
    /// Against VX7: the cells that a vector search reads are not in the read set.
    CellsNotInReadSet,
    /// Against SQ1: the sequence server gives out values beyond the stored bound.
    ServeBeyondBound,
    /// Against SQ2: a sequence server goes on serving from memory after it was replaced.
    ServeWithoutLease,
    /// Against SQ4: setval changes the record while the sequence server holds values.
    SetvalPassesServer,
    /// Against SQ5: ordered calls get their values from blocks of their gateway.
    GatewayKeepsSpare,
    /// Against SB3: a transaction that has written before a demotion can commit after it.
    WriterPassesDemotion,
    /// Against SB9: nodes keep their blocks of sequence values through changes of role.
    BlockOutlastsRole,
}
