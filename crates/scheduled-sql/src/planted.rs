//! Planted bugs of scheduled SQL, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against CR3: an entry is started again while it runs.
    CronRunsOverlap,
    /// Against CR4: a run goes on, and commits, after its launcher has lost its claim.
    CronRunOutlastsClaim,
}
