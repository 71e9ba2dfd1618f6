//! Which shards a scan reads, if its table has a distribution column.

use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Shards, Type};
use sql_eval::Expr;
use sql_eval::function::Comparison;

use super::{KeyBounds, Scan};
use crate::logical::{same_expr, strip, volatile};

/// A join in shards spares the gateway rows if it returns at most so many times what its hash tables have.
pub const ANSWER_TO_TABLES: f64 = 4.0;

base::threshold! {
    /// A join in shards takes a table outside of shards along if the copies for all shards are estimated to have at most
    /// this many rows.
    SENT_ROWS_MAX: u32 = 256 << 10, Count "pushdown.colocated_sent_rows", drawn 64..=4096;
    /// The copies of a table for a join in shards may have this many rows even if the shards read fewer.
    SENT_ROWS_FREE: u32 = 4096, Count "pushdown.colocated_sent_free_rows", pinned 0..=65_536;
    /// Windows and groups by a distribution column run in the shards if the gateway is estimated to need this many rows
    /// or partial states for them.
    pub STAGE_ROWS_MIN: u32 = 1000, Count "pushdown.colocated_stage_rows", drawn 0..=2;
}

/// Whether so many rows of a table should be sent to each shard of a join, which reads `read_rows` in all shards.
pub fn is_sent_to_shards(table: &TableDescriptor, rows: f64, shards: u16, read_rows: f64) -> bool {
    let rows_max = read_rows.max(f64::from(SENT_ROWS_FREE.get())).min(f64::from(SENT_ROWS_MAX.get()));
    table.sharding.is_none() && table.region_column().is_none() && rows * f64::from(shards) <= rows_max
}

/// How many shards a search reads that knows the values of the first `known` keys of an index. 1 outside of shards.
/// Another region counts as many shards.
pub fn shards_searched(table: &TableDescriptor, index: &IndexDescriptor, known: usize) -> u16 {
    match table.sharding.zip(table.shard_key(index)) {
        Some((sharding, position)) if position >= known => sharding.shard_count,
        _ => super::regions::searches(table, index, known),
    }
}

/// If a condition allows only some values in a distribution column of this type: these values, which hash as the
/// column's do. So `tenant = 7` reads one shard of an index on `(id, tenant)`, although it is no bound there.
pub fn fixed_values(condition: &Expr, column: u32, ty: Type) -> Option<&[Expr]> {
    let is_integer = |ty: Type| matches!(ty, Type::Int2 | Type::Int4 | Type::Int8);
    let is_column = |expr: &Expr| {
        let bare = match strip(expr) {
            Expr::Cast { expr: inner, to, .. } if is_integer(ty) && is_integer(to.ty) => &**inner,
            other => other,
        };
        matches!(bare, Expr::Column(own, _) if *own == column)
    };
    let values = match condition {
        Expr::And(parts) => return parts.iter().find_map(|part| fixed_values(part, column, ty)),
        Expr::In { left, list } if is_column(left) => list.items.as_slice(),
        Expr::Call { function, args, .. } if function.comparison == Some(Comparison::Eq) => match &args[..] {
            [own, value] if is_column(own) => std::slice::from_ref(value),
            [value, own] if is_column(own) => std::slice::from_ref(value),
            _ => return None,
        },
        _ => return None,
    };
    let is_known = |value: &Expr| !value.has_columns() && !volatile(value) && !value.calls_routine();
    values.iter().all(|value| is_known(value) && Shards::hash_alike(ty, value.ty())).then_some(values)
}

/// The position and type of the distribution or region column, unless its collation is nondeterministic.
pub(crate) fn plain_distribution_column(table: &TableDescriptor) -> Option<(usize, Type)> {
    let column = table.sharding.map(|sharding| sharding.column).or(table.region_column());
    let column = column.filter(|column| table.equality(*column).is_none())?;
    table.column_ordinal(column).map(|ordinal| (ordinal, table.columns[ordinal].ty.ty))
}

impl KeyBounds {
    /// Of how many keys each of its searches knows the value.
    pub(crate) fn known_keys(&self) -> usize {
        self.eq.len() + usize::from(self.any.is_some())
    }
}

impl Scan {
    /// The number of shards, if its index lies in shards.
    pub fn shard_count(&self) -> Option<u16> {
        let sharding = self.table.sharding?;
        self.table.shard_key(self.table.index(self.index)?).map(|_| sharding.shard_count)
    }

    /// The most shards that its filter allows.
    pub fn shards_in_filter(&self) -> Option<usize> {
        let (ordinal, ty) = plain_distribution_column(&self.table)?;
        fixed_values(self.filter.as_ref()?, ordinal as u32, ty).map(<[Expr]>::len)
    }

    /// The most shards that its bounds allow; `None` if an array decides that. 1 outside of shards.
    pub fn shards_in_bounds(&self) -> Option<usize> {
        let Some(count) = self.shard_count().map(usize::from) else { return Some(1) };
        let position = self.table.shard_key(self.table.index(self.index)?)?;
        if self.bounds.iter().any(|bound| bound.known_keys() <= position) {
            return Some(count);
        }
        let values = self.bounds.iter().map(|bound| bound.eq.get(position));
        let mut values = values.collect::<Option<Vec<_>>>()?;
        values.dedup_by(|a, b| same_expr(a, b));
        Some(values.len().min(count))
    }

    /// Whether it may have to merge the rows of several shards, to return them in the order of its index.
    pub fn merges_shards(&self) -> bool {
        let has_regions = self.table.region_column().is_some() && !self.finds_homes();
        self.ordered && (has_regions || self.shards_in_bounds().is_none_or(|shards| shards > 1))
    }
}
