//! Planted bugs of the audit chain, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against AU1: `verify` does not compare a line with the record before it.
    RecordsUnlinked,
    /// Against AU2: the file of a segment is removed before its upload.
    RemoveBeforeUpload,
    /// Against AU2: after a crash between two segments, the next run does not end the chain.
    CrashLeavesNoMark,
}
