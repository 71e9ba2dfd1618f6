//! Inheritance and partitioning, in CREATE TABLE and ALTER TABLE.

use super::{Expr, IndexElement, Name, Pos, QName};

/// INHERITS, PARTITION OF and PARTITION BY of a new table.
#[derive(Clone, Debug, Default)]
pub struct Inheritance {
    /// The tables of INHERITS, or that of PARTITION OF.
    pub parents: Vec<QName>,
    /// The bound of PARTITION OF.
    pub bound: Option<PartitionBound>,
    /// PARTITION BY: the strategy and the key.
    pub key: Option<(Name, Vec<IndexElement>)>,
}

/// FOR VALUES, or DEFAULT.
#[derive(Clone, Debug)]
pub struct PartitionBound {
    /// The values.
    pub values: PartitionValues,
    /// Position in the source text.
    pub pos: Pos,
}

/// The forms of a bound.
#[derive(Clone, Debug)]
pub enum PartitionValues {
    /// DEFAULT
    Default,
    /// IN (…)
    List(Vec<Expr>),
    /// FROM (…) TO (…)
    Range(Vec<Expr>, Vec<Expr>),
    /// WITH (MODULUS …, REMAINDER …)
    Hash(i64, i64),
}

/// An action of ALTER TABLE or ALTER INDEX that changes parents or children.
#[derive(Clone, Debug)]
pub enum InheritanceChange {
    /// ATTACH PARTITION. An index has no bound.
    Attach(QName, Option<PartitionBound>),
    /// DETACH PARTITION, and CONCURRENTLY.
    Detach(QName, bool),
    /// INHERIT
    Inherit(QName),
    /// NO INHERIT
    NoInherit(QName),
}
