//! Planted bugs of the limits of roles, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against RL2: a share holds although nobody else has work.
    ShareHoldsAlone,
    /// Against RL3: a turn costs nothing until its work is charged.
    TurnsNotSpaced,
    /// Against RL4: a commit waits for its share.
    CommitWaitsForShare,
}
