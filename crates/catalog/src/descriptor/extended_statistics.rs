//! Statistics on several columns or expressions together: what CREATE STATISTICS defines, and what ANALYZE finds.
//!
//! The definition is an auxiliary object, so the descriptor of its table does not change. The findings are a part of the
//! table's statistics. They can outlast their object, so readers go through [`TableStatistics::of_object`].

use std::sync::Arc;

use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;

use super::{ColumnId, DescriptorId, Distribution, TableDescriptor, TableStatistics};

/// An object has at most so many keys.
pub const STATISTICS_KEYS_MAX: usize = 8;

/// Some keys of an object: one bit for each position.
pub type StatisticsKeys = u8;

/// What CREATE STATISTICS defines. Its *keys* are its columns, and then its expressions.
#[derive(Clone, Debug, PartialEq)]
pub struct StatisticsDefinition {
    /// Its table.
    pub table: DescriptorId,
    /// In ascending order.
    pub columns: Vec<ColumnId>,
    /// As SQL text.
    pub expressions: Vec<String>,
    /// The columns that the expressions read.
    pub reads: Vec<ColumnId>,
    /// The OIDs of the users' objects and of the members of extensions in the expressions.
    pub uses: Vec<u32>,
    /// What ANALYZE collects. Empty if a single expression is the only key.
    pub kinds: Vec<StatisticsKind>,
    /// SET STATISTICS: the length of the list of common values. With 0, ANALYZE collects nothing.
    pub target: Option<u32>,
}

/// What ANALYZE can collect about several keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatisticsKind {
    /// The number of combinations of their values.
    Combinations,
    /// How far some of them determine another one.
    Dependencies,
    /// Their most common combinations.
    CommonValues,
}

/// What ANALYZE has found for one object.
#[derive(Clone, Debug)]
pub struct ExtendedStatistics {
    /// The object.
    pub object: DescriptorId,
    /// The rows of partitions or children count too.
    pub is_inherited: bool,
    /// The [`kept_type`] of each key.
    pub types: Vec<Option<Type>>,
    /// The keys as the columns of a table, with ids from 1. Only expressions have distributions.
    pub keys: Arc<TableStatistics>,
    /// The distinct combinations of each set of two or more keys. NULL counts as a value.
    pub combinations: Vec<(StatisticsKeys, f64)>,
    /// The dependencies whose degree is above 0.
    pub dependencies: Vec<KeyDependency>,
    /// The most common first.
    pub common: Vec<CommonValues>,
}

/// How far some keys determine another one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct KeyDependency {
    /// The keys that determine it.
    pub from: StatisticsKeys,
    /// Its position.
    pub to: u8,
    /// The fraction of rows whose values of `from` come with only one value of `to`.
    pub degree: f64,
}

/// A common combination of the values of all keys.
#[derive(Clone, Debug, PartialEq)]
pub struct CommonValues {
    /// One for each key.
    pub values: Vec<Datum>,
    /// The fraction of rows that have them.
    pub fraction: f64,
    /// What that would be if the keys were independent.
    pub base_fraction: f64,
}

impl StatisticsKind {
    /// All kinds. The position of each is stored.
    pub const ALL: [StatisticsKind; 3] = [Self::Combinations, Self::Dependencies, Self::CommonValues];

    /// Its name in CREATE STATISTICS.
    pub fn name(self) -> &'static str {
        match self {
            Self::Combinations => "ndistinct",
            Self::Dependencies => "dependencies",
            Self::CommonValues => "mcv",
        }
    }
}

impl StatisticsDefinition {
    /// All columns on which it depends.
    pub fn read_columns(&self) -> impl Iterator<Item = ColumnId> {
        self.columns.iter().chain(&self.reads).copied()
    }

    /// Its keys over the row of its table. `bind` binds an expression.
    ///
    /// # Errors
    /// Those of `bind`.
    pub fn keys(&self, table: &TableDescriptor, bind: &dyn Fn(&str) -> Result<Expr>) -> Result<Vec<Expr>> {
        let column = |id: &ColumnId| {
            table.column_expr(*id).ok_or_else(|| Error::internal("statistics have an unknown column"))
        };
        self.columns.iter().map(column).chain(self.expressions.iter().map(|text| bind(text))).collect()
    }
}

impl TableStatistics {
    /// The findings for an object with these keys, unless a key has got another type since.
    pub fn of_object(&self, object: DescriptorId, keys: &[Expr]) -> Option<&Arc<ExtendedStatistics>> {
        let found = self.extended.iter().find(|it| it.object == object)?;
        found.types.iter().copied().eq(keys.iter().map(|key| kept_type(key.ty()))).then_some(found)
    }

    /// Whether they have values from the rows of the table.
    pub fn has_values(&self) -> bool {
        !self.distributions.is_empty()
            || self.extended.iter().any(|it| !it.common.is_empty() || it.keys.has_values())
    }

    /// Leaves only what is counted.
    pub fn forget_values(&mut self) {
        self.distributions.clear();
        for extended in &mut self.extended {
            let extended = Arc::make_mut(extended);
            extended.common.clear();
            Arc::make_mut(&mut extended.keys).distributions.clear();
        }
    }
}

/// The type, if a list of common values can have values of it.
pub fn kept_type(ty: Type) -> Option<Type> {
    let is_simple = matches!(ty, Type::Bpchar | Type::Bytea | Type::Interval | Type::Name | Type::Oid);
    (is_simple || Distribution::exists_for(ty)).then_some(ty)
}

/// The positions in a set of keys, in ascending order.
pub fn key_positions(set: StatisticsKeys) -> impl Iterator<Item = usize> {
    (0..STATISTICS_KEYS_MAX).filter(move |at| (set >> *at) & 1 == 1)
}
