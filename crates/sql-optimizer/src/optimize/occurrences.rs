//! [`Occurrences`]: tells the uses of one table in a statement apart, for the ids of plans.

use base::map::HashMap;
use catalog::DescriptorId;

use crate::logical::{ColId, ColMeta};

base::threshold! {
    /// Among the first so many columns of a statement, the earlier uses of a table are counted anew for each scan.
    RECOUNTED_COLUMNS: usize = 256, Count "sql.recounted_columns", drawn 1..=8;
}

/// The counts for the first columns of a statement. It stays empty for a small statement, which so allocates nothing.
#[derive(Default)]
pub struct Occurrences {
    by_column: Vec<u32>,
    by_origin: HashMap<Option<(DescriptorId, u32)>, u32>,
}

impl Occurrences {
    /// How many columns before this one have its origin. Between two calls, `cols` may only grow.
    pub fn before(&mut self, cols: &[ColMeta], id: ColId) -> u32 {
        let at = id as usize;
        let Some(own) = cols.get(at) else { return 0 };
        if at < RECOUNTED_COLUMNS.get() {
            return cols[..at].iter().filter(|col| col.origin == own.origin).count() as u32;
        }
        for col in cols.get(self.by_column.len()..=at).unwrap_or_default() {
            let count = self.by_origin.entry(col.origin).or_default();
            self.by_column.push(*count);
            *count += 1;
        }
        self.by_column[at]
    }
}
