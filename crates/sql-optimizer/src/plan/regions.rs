//! Which regions a scan reads, if its table is regional by row.

use catalog::{IndexDescriptor, IndexKeyKind, TableDescriptor};

use super::{KeyBounds, Scan};

/// For the choice of a plan, a scan of another region counts as so many searches. So small tables are joined by key too.
const FAR_SEARCHES: u16 = 256;

/// The cost of a search that knows the first `known` keys of an index, in searches of one region.
pub(super) fn searches(table: &TableDescriptor, index: &IndexDescriptor, known: usize) -> u16 {
    let Some(regions) = table.row_regions() else { return 1 };
    let is_near = names_region(table, index, known) || (index.unique && known >= index.keys.len());
    // The searches of a join go out together, so each of them is cheap.
    let each = if known == 0 { FAR_SEARCHES } else { 1 };
    if is_near { 1 } else { 1 + regions.count().saturating_sub(1) * each }
}

fn names_region(table: &TableDescriptor, index: &IndexDescriptor, known: usize) -> bool {
    let region = table.region_column().map(IndexKeyKind::Column);
    index.keys.iter().take(known).any(|key| Some(&key.what) == region.as_ref())
}

impl Scan {
    /// MR9: whether it looks up whole unique keys that do not name their region. It asks the nearest region first.
    pub fn finds_homes(&self) -> bool {
        let Some(index) = self.table.region_column().and_then(|_| self.table.index(self.index)) else {
            return false;
        };
        let is_key = |bound: &KeyBounds| {
            bound.known_keys() == index.keys.len() && !bound.has_range() && !bound.is_null
        };
        index.unique
            && !self.searches()
            && !names_region(&self.table, index, index.keys.len())
            && self.bounds.iter().all(is_key)
    }

    /// The regions that it reads, for EXPLAIN.
    pub fn regions_read(&self) -> Option<String> {
        let count = usize::from(self.table.row_regions()?.count());
        let index = self.table.index(self.index)?;
        let is_bound = self.bounds.iter().all(|bound| names_region(&self.table, index, bound.eq.len()));
        let named =
            is_bound.then_some(self.bounds.len()).or(self.shards_in_filter()).filter(|_| !self.searches());
        Some(match named {
            Some(1) => format!("1 of {count}"),
            _ if self.finds_homes() => "nearest first".to_owned(),
            Some(named) if named < count => format!("up to {named} of {count}"),
            _ => format!("{count} of {count}"),
        })
    }
}
