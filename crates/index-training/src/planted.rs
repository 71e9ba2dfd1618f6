//! Planted bugs of the training, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against VX8: the training goes on while a user's statement waits for its lock.
    TrainingKeepsLock,
}
