//! [`SentTable`]: a small table outside of shards, which the gateway reads and sends to each shard of a join.

use datum::{Datum, Result};
use sql::plan::Plan;
use sql_eval::Expr;
use sql_eval::join::JoinTable;

use crate::{Cx, build, eval_into};

pub(super) struct SentTable<'p> {
    /// The position of its probe among the steps.
    pub step: usize,
    /// Its scan.
    pub plan: &'p Plan,
    pub keys: &'p [Expr],
}

impl SentTable<'_> {
    /// `None` if it is empty or exceeds `work_mem`, or at an error in its data. The ordinary join deals with these.
    pub async fn read(&self, cx: &mut Cx<'_>) -> Result<Option<JoinTable>> {
        let wanted = std::mem::replace(&mut cx.state.rows_wanted, u64::MAX);
        let table = self.read_whole(cx).await;
        cx.state.rows_wanted = wanted;
        match table {
            Err(error) if error.code().starts_with("22") => Ok(None),
            table => table,
        }
    }

    async fn read_whole(&self, cx: &mut Cx<'_>) -> Result<Option<JoinTable>> {
        let mut table = JoinTable::new(self.keys.len(), self.plan.columns.len());
        let (mut rows, mut key) = (build(self.plan), Vec::new());
        while let Some(batch) = rows.next(cx).await? {
            for row in batch.rows() {
                eval_into(self.keys, row, &cx.eval(), &mut key)?;
                if !key.iter().any(Datum::is_null) {
                    table.insert(&key, row);
                }
            }
            if table.bytes() as u64 > cx.state.work_mem {
                return Ok(None);
            }
        }
        Ok((!table.rows().is_empty()).then_some(table))
    }
}
