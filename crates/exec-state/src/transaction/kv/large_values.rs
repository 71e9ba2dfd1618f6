//! Gives one stored row its [large values](datum::apart).

use base::Key;
use bytes::Bytes;
use datum::{Result, RowLayout, apart};
use txn::{Read, WantedValues};

use crate::transaction::Tx;

impl Tx {
    /// The value of a row of this primary index, which was just read for this purpose, with all of its large values.
    pub async fn whole_row(
        &mut self,
        layout: &RowLayout,
        key: &Key,
        value: Bytes,
        read: Read,
    ) -> Result<Bytes> {
        if !apart::has_references(&value) {
            return Ok(value);
        }
        self.row_with_values(&WantedValues::all(layout), key, value, read).await
    }

    /// The same with only some of them.
    pub async fn row_with_values(
        &mut self,
        wanted: &WantedValues,
        key: &Key,
        value: Bytes,
        read: Read,
    ) -> Result<Bytes> {
        let mut rows = [(key.clone(), value)];
        self.txn.fetch_values(&mut rows, wanted, read).await?;
        let [(_, value)] = rows;
        Ok(value)
    }
}
