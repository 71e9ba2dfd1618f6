//! Planted bugs of the search for deadlocks, which [`base::planted`] explains.

base::planted_bugs! {
    /// K10: a cycle counts although only one collection of the reports has it.
    CondemnAfterOneLook,
}
