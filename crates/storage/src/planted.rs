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
    /// Against CC1: a stripe is cached although a key has an intent, or a version above the scan's timestamp.
    StripeIsNotSettled,
    /// Against CC1: a stripe serves a read below the timestamp of the scan that has filled it.
    StripeServesOlderRead,
    /// Against CC2: a write does not empty the stripe of its key.
    WriteKeepsStripe,
    /// Against CC2: a snapshot reads and fills a stripe although it has not seen its last write.
    OldSnapshotUsesStripe,
    /// Against CC3: range deletions and ingestions leave the stripes of their keys.
    BulkChangeKeepsStripes,
}
