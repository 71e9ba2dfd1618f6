//! The input of UPDATE and DELETE under READ COMMITTED: each row is locked, and as it is then (RC2).

use std::sync::Arc;

use catalog::TableDescriptor;
use datum::Result;
use sql::plan::{LockWaitPolicy, Plan, PlanKind, RowLock};

use super::RowWriter;
use crate::recheck::{KeyOf, LockNewest, LockedTable, Purpose, is_by_key};
use crate::scan::{Scan, lock_options};
use crate::{BoxOperator, Cx, Next, Operator};

/// The input of a statement that changes rows, at the level of its transaction.
pub(super) struct AtLevel<'p> {
    /// At first the one for SERIALIZABLE.
    pub input: BoxOperator<'p>,
    /// Until the level is known: the plan, the table, and how its rows are locked.
    pub unopened: Option<(&'p Plan, &'p Arc<TableDescriptor>, RowLock)>,
}

impl Operator for AtLevel<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        if let Some((plan, table, lock)) =
            self.unopened.take().filter(|_| cx.tx.txn().rules().rechecks_after_wait)
        {
            match newest_rows(plan, table, lock, cx) {
                Ok(input) => self.input = input,
                Err(error) => return Box::pin(std::future::ready(Err(error))),
            }
        }
        self.input.next(cx)
    }
}

fn newest_rows<'p>(
    plan: &'p Plan,
    table: &'p Arc<TableDescriptor>,
    lock: RowLock,
    cx: &Cx<'_>,
) -> Result<BoxOperator<'p>> {
    if let PlanKind::Scan(scan) = &plan.kind
        && is_by_key(scan)
    {
        return Ok(Box::new(Scan::locking(scan, lock, LockWaitPolicy::Block)));
    }
    let (writer, width) = (RowWriter::new(table, cx)?, table.columns.len());
    let key: KeyOf<'p> = Box::new(move |row, cx| writer.key(&row[..width], cx).map(Some));
    let lock = lock_options(lock, LockWaitPolicy::Block, cx);
    let target = LockedTable { table, lock, key, key_column: None };
    Ok(Box::new(LockNewest::new(plan, vec![target], Purpose::Change)))
}
