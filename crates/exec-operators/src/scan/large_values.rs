//! Gives the rows of a [`Fetcher`] their [large values](datum::apart). For scans with programs, `txn` does that.

use base::Key;
use bytes::Bytes;
use catalog::TableLayout;
use datum::{Result, apart};
use proto::BoxFuture;
use sql_eval::Expr;
use sql_eval::program::Precheck;
use txn::{Read, WantedValues};

use super::Fetcher;
use crate::Cx;

impl Fetcher {
    /// Replaces the references in the rows that it has just read, and takes out those that fail the filter before it
    /// needs their values. Returns false if the values are too large to be fetched at once.
    pub(super) fn add_large_values<'a>(
        &'a self,
        keys: &'a [Key],
        values: &'a mut [Option<Bytes>],
        filter: Option<&'a Expr>,
        cx: &'a mut Cx<'_>,
    ) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            let layout = cx.layout(&self.table)?;
            let carried = self.carried.as_deref().unwrap_or_default();
            let wanted = WantedValues::new(&layout.primary, |id| self.decoder.needs_column(id), carried);
            let mut precheck = Precheck::new(&layout.primary, filter);
            let mut positions = Vec::new();
            let mut rows = Vec::new();
            for (at, key) in keys.iter().enumerate() {
                let Some(value) = values[at].take_if(|value| apart::has_references(value)) else { continue };
                if wanted.bytes_for(&value) == 0 || precheck.may_pass(key.as_bytes(), &value, &cx.eval()) {
                    positions.push(at);
                    rows.push((self.stored_key(&layout, key, &value)?, value));
                }
            }
            if wanted.rows_in_part(&rows) < rows.len() {
                return Ok(false);
            }
            cx.tx.fetch_values(&mut rows, &wanted, self.lock.map_or(Read::Query, Read::Lock)).await?;
            for (at, (_, value)) in positions.into_iter().zip(rows) {
                values[at] = Some(value);
            }
            Ok(true)
        })
    }

    /// The key under which a row was found. A search may have asked for it in another region first.
    fn stored_key(&self, layout: &TableLayout, key: &Key, value: &[u8]) -> Result<Key> {
        if self.search.is_none() {
            return Ok(key.clone());
        }
        let mut row = Vec::new();
        layout.key_decoder().decode(key.as_bytes(), value, &mut row)?;
        layout.row_key(&row)
    }
}
