//! Planted bugs of replication slots, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against P1: an owner goes on although the slot was taken from it.
    NoFencing,
    /// Against P2: the snapshot of a new slot lies before its first position.
    SnapshotOffBoundary,
    /// Against P3: a keepalive has the position of the clock.
    KeepaliveAhead,
    /// Against P4: garbage collection does not wait for slots.
    SlotWithoutProtection,
    /// Against P5: other publications take effect inside of a cell.
    PublicationsInsideCell,
}
