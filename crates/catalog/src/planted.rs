//! Planted bugs of the catalog, which [`base::planted`] explains.

base::planted_bugs! {
    /// DDL does not note the names that it has looked up, so it misses an object that takes one of them meanwhile.
    ForgetMissedName,
    /// DDL does not note its searches, so it misses a new object that depends on what it drops or changes.
    ForgetSearch,
}
