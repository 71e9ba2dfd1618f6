//! Planted bugs of changefeeds, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against F1: a checkpoint is saved before the sink has acknowledged its messages.
    CheckpointBeforeAck,
    /// Against F1: a feed that goes on inside of its scans skips the rest of them.
    ResumeSkipsScan,
    /// Against F2: a feed that goes on inside of a cell skips the rest of it.
    CursorAtNextCell,
    /// Against F3: a resolved timestamp is sent before the messages that it covers.
    ResolvedBeforeRows,
    /// Against F4: rows that DDL changes, adds or removes are not sent.
    SchemaChangeWithoutScan,
    /// Against F7: a sink that has sent a part of its call gets the next one.
    ResumeWithNextCall,
    /// Against F8: a feed goes on from the time of ALTER CHANGEFEED.
    AlterMovesHighWater,
}
