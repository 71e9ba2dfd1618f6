//! Planted bugs of this crate, which [`base::planted`] explains.

base::planted_bugs! {
    /// FR5: a mark serves later snapshots and other readers too.
    MarkServesOtherSnapshot,
}
