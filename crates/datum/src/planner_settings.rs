//! [`PlannerSettings`]: what a session tells the optimiser.

/// The settings that steer plans, and the facts about the cluster that costs depend on.
///
/// A switch that is off does not forbid its kind of plan. The optimiser uses that kind only if it has no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannerSettings {
    /// enable_seqscan: scans of a whole table.
    pub seqscan: bool,
    /// enable_indexscan: scans of an ordered index, or of a part of the primary index.
    pub indexscan: bool,
    /// enable_indexonlyscan: scans of a secondary index that do not fetch the rows.
    pub indexonlyscan: bool,
    /// enable_bitmapscan: searches of an inverted index, and scans that combine several indexes.
    pub bitmapscan: bool,
    /// enable_nestloop: nested loops and lookup joins.
    pub nestloop: bool,
    /// enable_hashjoin
    pub hashjoin: bool,
    /// enable_sort
    pub sort: bool,
    /// enable_incremental_sort
    pub incremental_sort: bool,
    /// enable_hashagg: GROUP BY and DISTINCT with a hash table.
    pub hashagg: bool,
    /// enable_partition_pruning
    pub partition_pruning: bool,
    /// False if join_collapse_limit is 1: joins with conditions run in the order of the text.
    pub reorders_joins: bool,
    /// False if from_collapse_limit is 1: the tables of a view or a subquery are joined among themselves first.
    pub merges_subqueries: bool,
    /// The cluster has several nodes, so rows and requests may cross the network.
    pub is_distributed: bool,
    /// work_mem in bytes, if it is set.
    pub work_mem: Option<u64>,
    /// The memory of the node for all queries, however much of it is free.
    pub node_bytes: u64,
}

impl PlannerSettings {
    /// The size at which a hash table spills, unless memory is short.
    pub fn hash_mem(&self) -> u64 {
        self.work_mem.unwrap_or(self.node_bytes / 16)
    }
}

impl Default for PlannerSettings {
    fn default() -> PlannerSettings {
        PlannerSettings {
            seqscan: true,
            indexscan: true,
            indexonlyscan: true,
            bitmapscan: true,
            nestloop: true,
            hashjoin: true,
            sort: true,
            incremental_sort: true,
            hashagg: true,
            partition_pruning: true,
            reorders_joins: true,
            merges_subqueries: true,
            is_distributed: false,
            work_mem: None,
            node_bytes: 2 << 30,
        }
    }
}
