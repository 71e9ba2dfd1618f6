//! Planted bugs of table locks, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against K4: a session looks for gates, and notes its weak lock in a later step.
    LookBeforeNote,
}
