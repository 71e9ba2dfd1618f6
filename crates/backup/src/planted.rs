//! Planted bugs of backups, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against B5: an increment has only the changes of a span that has entered the backup.
    NewSpanFromAfter,
    /// Against B5: a backup has only the first shard of each index.
    FirstSpanOnly,
    /// Against B11: a full backup lacks the indexes that are being filled.
    FullSkipsUnpublished,
    /// Against SB1: a standby stores its new position before the rows.
    PositionBeforeLayer,
    /// Against SB2: a standby applies the newest layer, wherever that starts.
    LayerAfterGap,
    /// Against SB4: a standby writes descriptors without a new version of the catalog.
    LayerKeepsVersion,
    /// Against SB5: a promotion creates no fence.
    PromoteWithoutFence,
    /// Against SB6: a switchover does not wait for a layer that ends after the demotion.
    PromoteBeforeLastLayer,
    /// Against SB7: a standby does not follow the counter of ids.
    FailoverKeepsIds,
    /// Against SB8: an old primary follows although it has commits that the new one lacks.
    FollowWithLostTail,
}
