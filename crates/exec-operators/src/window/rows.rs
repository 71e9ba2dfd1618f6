//! [`Rows`]: the rows of a window's partition at the gateway, where they may be on disk.

use datum::{Datum, Error, Result};
use sql_eval::window::{PartitionRows, Pending};
use sql_eval::{EvalContext, Expr};

use crate::kept_rows::{KeptRows, PageCache};
use crate::{BATCH_ROWS, Cx, eval_row};

/// The columns that [`Rows`] needs at the end of each row.
pub(super) const ADDED_COLUMNS: usize = 2;

/// Each row has the columns of the input and of further arguments, then the value of the first ORDER BY key (or
/// NULL), then the number of its group of peers.
pub(super) struct Rows<'a, 'e> {
    pub kept: &'a KeptRows,
    pub cache: &'a mut PageCache,
    pub cx: &'a mut Cx<'e>,
}

impl PartitionRows for Rows<'_, '_> {
    fn count(&self) -> usize {
        self.kept.len()
    }

    fn fetch(&mut self, at: usize) -> Option<Pending<'_, ()>> {
        // A frame can be as long as the partition.
        let ends_turn = (at + 1).is_multiple_of(BATCH_ROWS.get());
        if !ends_turn && self.kept.in_memory(at, self.cache).is_some() {
            return None;
        }
        Some(Box::pin(async move {
            self.cx.yield_point().await?;
            self.kept.row(at, self.cache, self.cx.node).await?;
            Ok(())
        }))
    }

    fn row(&self, at: usize) -> Result<&[Datum]> {
        let row = self.kept.in_memory(at, self.cache);
        row.ok_or_else(|| Error::internal("a row of a partition was not fetched"))
    }

    fn key_and_group(&self, at: usize) -> Result<(&Datum, i64)> {
        match self.row(at)? {
            [.., key, Datum::Int8(group)] => Ok((key, *group)),
            _ => Err(Error::internal("a row of a partition lacks its group")),
        }
    }

    fn context(&self) -> EvalContext<'_> {
        self.cx.eval()
    }

    fn resume<'a>(&'a mut self, error: Error, argument: &'a Expr, at: usize) -> Pending<'a, Datum> {
        Box::pin(async move {
            if self.cx.state.session.take_operation().is_none() {
                return Err(error);
            }
            let row = self.row(at)?.to_vec();
            eval_row(self.cx, |eval| argument.eval(&row, eval)).await
        })
    }
}
