//! The cluster settings that limit what is planned.

base::threshold! {
    /// Whether replicas and leases move to even out the data and the load of the nodes. Repairs, decommissions, merges
    /// and moves that follow zones or clients go on without it.
    pub REBALANCES: bool = true, Switch "kv.rebalancing.enabled", settable false..=true;
    /// How many replicas move to one node at the same time. The replacements of lost replicas do not count.
    pub(crate) ARRIVING_MAX: usize = 2, Count "kv.rebalancing.max_incoming_replicas", settable 1..=16;
    /// How many leases move at the same time. Among ranges with few requests, one in 64 may move if that is more.
    pub(crate) TRANSFERS_MAX: usize = 16, Count "kv.rebalancing.max_lease_transfers", settable 1..=256;
    /// Whether small neighbouring ranges with few requests are merged.
    pub(crate) MERGES: bool = true, Switch "kv.range_merge.enabled", settable false..=true;
}
