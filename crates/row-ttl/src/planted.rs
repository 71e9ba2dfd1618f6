//! Planted bugs of row TTL, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against L1: a row that the search has found is deleted, also if it was prolonged since.
    TtlWithoutRecheck,
}
