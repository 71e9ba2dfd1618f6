//! Planted bugs of jobs, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against J1: a runner goes on although its claim was taken away.
    JobIgnoresClaim,
    /// Against J1: a node that takes over a piece counts it as done.
    ResumeSkipsPiece,
    /// Against J4: garbage collection does not wait for jobs.
    GcIgnoresProtection,
}
