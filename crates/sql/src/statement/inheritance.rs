//! Inheritance, partitioning and materialized views.

use std::sync::Arc;

use catalog::{DescriptorId, PartitionBound, PartitionStrategy, TableDescriptor};

use super::IndexKeySpecKind;
use crate::plan::Query;

/// INHERITS, PARTITION OF and PARTITION BY of a new table.
#[derive(Clone, Debug, Default)]
pub struct NewInheritance {
    /// Its parents.
    pub parents: Vec<DescriptorId>,
    /// The bound, if it is a partition. It overlaps no other partition.
    pub bound: Option<PartitionBound>,
    /// PARTITION BY.
    pub key: Option<(PartitionStrategy, Vec<IndexKeySpecKind>, catalog::KeyCollations)>,
    /// The columns that it has only because a parent has them.
    pub inherited_columns: Vec<String>,
    /// Notices about merged columns.
    pub notices: Vec<datum::Error>,
}

/// An action of ALTER TABLE or ALTER INDEX that changes parents or children.
#[derive(Clone, Debug)]
pub enum InheritanceChange {
    /// ATTACH PARTITION: the table, and a bound that overlaps no other partition.
    Attach(DescriptorId, PartitionBound),
    /// DETACH PARTITION.
    Detach {
        /// The partition.
        partition: DescriptorId,
        /// CONCURRENTLY: not in a transaction block.
        concurrently: bool,
    },
    /// INHERIT this parent.
    Inherit(DescriptorId),
    /// NO INHERIT this parent.
    NoInherit(DescriptorId),
    /// ALTER INDEX … ATTACH PARTITION.
    AttachIndex {
        /// The OID of the index of the altered table.
        index: DescriptorId,
        /// The OID of the index of a partition.
        part: DescriptorId,
    },
}

/// REFRESH MATERIALIZED VIEW.
#[derive(Clone, Debug)]
pub struct Refresh {
    /// The view.
    pub view: Arc<TableDescriptor>,
    /// Its query, with the rights of its owner.
    pub query: Query,
    /// CONCURRENTLY.
    pub concurrently: bool,
    /// WITH NO DATA if false.
    pub with_data: bool,
}
