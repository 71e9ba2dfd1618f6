//! Planted bugs of storage, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against BL2: intents form a block although the engine has an earlier intent of one of their keys.
    BlockHidesIntent,
    /// Against BL3: a snapshot that is taken during a write shows the blocks from before that write.
    SnapshotLagsBehindBlocks,
}
