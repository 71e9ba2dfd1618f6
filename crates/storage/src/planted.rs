//! Planted bugs of storage, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against BL2: intents form a block although the engine has an earlier intent of one of their keys.
    BlockHidesIntent,
    /// Against BL3: a snapshot that is taken during a write shows the blocks from before that write.
    SnapshotLagsBehindBlocks,
    /// Against SW1: a point cursor does not show the versions that a sweep has moved.
    PointReadSkipsPast,
    /// Against SW1: a step of a sweep does not repeat the writes since its snapshot.
    SweepLosesWrites,
    /// Against SW2: a sweep moves a tombstone, and leaves the versions below it.
    TombstoneLeavesAlone,
    /// Against SW3: a scan below the horizon does not see the versions that a sweep has moved.
    ScanIgnoresHorizon,
    /// Against SW3: a start forgets that the engine was swept.
    HorizonNotStored,
    /// Against SW4: a deletion leaves the versions that a sweep has moved.
    DeletionSkipsPast,
    /// Against SW4: a step of a sweep goes on after a deletion or an ingestion in its keys.
    StepIgnoresCancellation,
    /// Against SW5: a version is written below one that a sweep has moved, and that one does not come back.
    LateVersionLeavesGap,
}
