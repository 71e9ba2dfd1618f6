//! Planted bugs of backups, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against B5: an increment has only the changes of a span that has entered the backup.
    NewSpanFromAfter,
    /// Against B5: a backup has only the first shard of each index.
    FirstSpanOnly,
    /// Against B11: a full backup lacks the indexes that are being filled.
    FullSkipsUnpublished,
}
