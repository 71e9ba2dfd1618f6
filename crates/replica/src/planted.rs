//! Planted bugs. Each breaks one rule, and a test or simulation that has it switched on must fail. They exist only in
//! tests and with debug assertions. Elsewhere [`Bugs::has`] is `false` and costs nothing.

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(any(test, debug_assertions)), allow(dead_code))]
pub enum Bug {
    /// Apply a command although its predecessor is missing, or in an entry of another leader (T6).
    ApplyInSpiteOfGap,
    /// Leave out one entry of another leader when the log is applied (T6).
    SkipEntry,
    /// Look for the intents of a packed resolution before the earlier entries are in the engine (T3a).
    UnpackBeforeWrite,
    /// Tell a new leaseholder that its range was not written, although commands were applied (B4).
    LastWriteStays,
    /// Serve writes at once in a new incarnation, with no low-water mark (T7).
    ForgetLowWaterMark,
    /// Grant row locks before the low-water mark of a new incarnation has passed (RC5).
    GrantBelowMark,
    /// Grant votes, and stand for election, right after opening (T7a).
    VoteWithinLease,
    /// Grant votes, and stand for election, although a heartbeat was accepted during a hibernation (H2).
    VoteAfterHibernation,
    /// Purge the log beyond what is durable (T13).
    PurgeBeyondDurable,
    /// Acknowledge an entry that is written but not synced.
    AcknowledgeBeforeSync,
    /// Report a commit notice to Raft as successful while the entries before it are in flight (AP1).
    AcknowledgeInFlight,
    /// Handle pipelined appends in the order of their arrival (AP2).
    AppendOutOfOrder,
    /// The same, and conclude from the refusal of such an append that the follower has lost its log (AP3).
    CondemnOvertakenAppend,
    /// Answer before the effect can be read (T10).
    AnswerBeforeApply,
    /// Let a later leader of a new range take the handoff state of the parent, which is for the first leader only
    /// (T7).
    InheritAfterOthers,
    /// Keep serving after a leadership transfer, in the same term (T7).
    ServeAfterTransfer,
    /// Delete the log and the vote of a new range when its split is applied.
    SplitResetsLog,
    /// Ingest a block before the earlier entries are written (IN4).
    LoadOvertakesBatch,
    /// Make the applied index of a load durable before its block (IN4).
    AppliedBeforeIngestion,
    /// Ingest a block while an earlier consistency check can still be replayed (IN5).
    LoadOvertakesCheck,
    /// Close a timestamp that no lease covers (T7a).
    CloseWithoutLease,
    /// Serve a read under a mark before its index is applied (FR5).
    ReadBeforeMarkApplied,
    /// Send a snapshot without the transaction records, intent marks and thresholds.
    SnapshotWithoutRecords,
    /// Ingest a snapshot without deleting the versions and intents that the replica had (CU1).
    SnapshotKeepsOldRows,
    /// Finish an interrupted snapshot without its retained rows (CU2).
    ResumeWithoutIngesting,
    /// Let the acknowledgements of learners renew the lease (T7a).
    LearnersRenewLease,
    /// Give a promise to any leader that asks, also to one that was replaced (LP1).
    PromiseInOldTerm,
    /// Grant votes in spite of a promise (LP2).
    VoteDespitePromise,
    /// Let a leader count promises without giving one itself (LP3).
    LeaderGivesNoPromise,
    /// Renew the leases of all ranges in a heartbeat between nodes, also of those that were refused (LP4).
    RefusalRenewsLease,
    /// Take a heartbeat between nodes without an answer for one without exceptions (LP4).
    SilenceRenewsLease,
    /// Commit a merge although a replica of the right range has its freeze in memory only (M2).
    MergeBeforeDurable,
    /// Apply a merge although the right range is not frozen on this node (M2).
    AbsorbWithoutCheck,
    /// Delete the replica of a merged range that the left replica still needs (M5).
    DeleteBeforeAbsorbed,
    /// Install a snapshot over the replicas of ranges that were merged into it (M6).
    SnapshotOverNeighbours,
    /// Let a snapshot of a Raft group replace only the replicas whose home keys it has (RG3).
    SnapshotNeedsHomeKey,
    /// Keep the old replica of a Raft group to which a node returns as a learner (RG4).
    LearnerKeepsOldReplica,
    /// Send a snapshot of a Raft group without the keys of its guests (RG8).
    SnapshotWithoutGuests,
}

/// The planted bugs that are switched on.
#[derive(Clone, Debug)]
#[cfg_attr(not(any(test, debug_assertions)), derive(Default))]
pub struct Bugs {
    #[cfg(any(test, debug_assertions))]
    planted: Vec<Bug>,
}

#[cfg(any(test, debug_assertions))]
std::thread_local! {
    static EVERYWHERE: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

/// Switches this bug on for all stores that this thread opens from now on with the default [`Bugs`].
#[cfg(any(test, debug_assertions))]
pub fn plant(bug: Bug) {
    EVERYWHERE.set(Some(bug));
}

#[cfg(any(test, debug_assertions))]
impl Default for Bugs {
    fn default() -> Bugs {
        Bugs { planted: EVERYWHERE.get().into_iter().collect() }
    }
}

impl Bugs {
    /// This bug alone.
    #[cfg(any(test, debug_assertions))]
    pub fn planted(bug: Bug) -> Bugs {
        Bugs { planted: vec![bug] }
    }

    /// Whether this bug is switched on.
    #[cfg(any(test, debug_assertions))]
    pub(crate) fn has(&self, bug: Bug) -> bool {
        self.planted.contains(&bug)
    }

    /// Whether this bug is switched on: never.
    #[cfg(not(any(test, debug_assertions)))]
    #[inline]
    pub(crate) fn has(&self, _bug: Bug) -> bool {
        false
    }
}
