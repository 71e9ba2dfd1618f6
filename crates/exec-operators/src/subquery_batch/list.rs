//! The rows that pass from one stage of a subquery to the next.

use datum::{Batch, Result};
use sql::plan::Plan;

use crate::ahead::dry_run::stopped;
use crate::{BATCH_BYTES, BATCH_ROWS, batch_bytes, node_id};

/// The rows of a node for one outer row.
#[derive(Clone, Default)]
pub(super) struct List {
    pub rows: Batch,
    pub bytes: u64,
    /// The node has no further rows.
    pub is_whole: bool,
}

impl List {
    /// Adds what a node has returned. Returns whether to ask it for more.
    pub fn add(&mut self, batch: Option<Batch>, rows_wanted: u64) -> bool {
        let Some(batch) = batch else {
            self.is_whole = true;
            return false;
        };
        self.bytes += batch_bytes(&batch);
        if self.rows.is_empty() {
            self.rows = batch;
        } else {
            self.rows.append(batch);
        }
        (self.rows.len() as u64) < rows_wanted && self.bytes < BATCH_BYTES.get() as u64
    }
}

/// Takes the place of a node that has run in an earlier stage.
pub(crate) struct Feed {
    node: usize,
    list: List,
}

impl Feed {
    pub(super) fn new(node: &Plan, list: List) -> Feed {
        Feed { node: node_id(node), list }
    }

    pub fn replaces(&self, node: &Plan) -> bool {
        self.node == node_id(node)
    }

    /// Fails after the last row of a list that is not whole.
    pub fn next(&mut self) -> Result<Option<Batch>> {
        match self.list.rows.len() {
            0 if self.list.is_whole => Ok(None),
            0 => Err(stopped()),
            rows if rows <= BATCH_ROWS.get() => Ok(Some(std::mem::take(&mut self.list.rows))),
            _ => Ok(Some(self.list.rows.take_first(BATCH_ROWS.get()))),
        }
    }
}
