//! Planted bugs of the catalog, which [`base::planted`] explains.

base::planted_bugs! {
    /// DDL does not note the names that it has looked up, so it misses an object that takes one of them meanwhile.
    ForgetMissedName,
    /// DDL does not note its searches, so it misses a new object that depends on what it drops or changes.
    ForgetSearch,
    /// Against PC1: a plan outlives a change of a table, a policy or a privilege that it has read.
    PlanIgnoresDescriptors,
    /// Against PC1: a plan outlives a new object with a name that it has not found.
    PlanIgnoresNames,
    /// Against PC1: a plan outlives a new function, or another change that concerns all plans of its database.
    PlanIgnoresDatabase,
    /// Against PC1: a plan outlives new statistics of its tables.
    PlanIgnoresStatistics,
    /// Against MR7: all voters of the global keys are in the primary region.
    GlobalKeysStayInOneRegion,
}
