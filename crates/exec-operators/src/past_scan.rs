//! [`PastScan`]: the rows of a query AS OF SYSTEM TIME, inside of a statement that writes in the present.

use std::sync::Arc;

use base::Timestamp;
use exec_state::transaction::{ReadsAt, StatementSession, Tx};
use sql::plan::Query;

use super::{Calls, Cx, Next, Operator, Running, StatementState, TxHandle};

/// A query that is bound with the catalog of a time in the past.
pub struct PastQuery {
    pub read_ts: Timestamp,
    pub query: Arc<Query>,
    /// The session as expressions see it at that time.
    pub session: Arc<StatementSession>,
}

/// Runs the query in a transaction of its own, so that nothing goes into the read set of the statement.
pub struct PastScan {
    running: Running,
    state: StatementState,
    read_ts: Timestamp,
    tx: Option<Tx>,
}

impl PastScan {
    pub fn new(past: &PastQuery, outer: &StatementState) -> PastScan {
        let calls = Calls::new(outer.calls.runner, outer.calls.depth);
        let (params, memory) = (outer.params.clone(), outer.memory.clone());
        PastScan {
            running: Running::new(past.query.clone()),
            state: StatementState::new(params, past.session.clone(), memory, calls, outer.work_mem),
            read_ts: past.read_ts,
            tx: None,
        }
    }
}

impl Operator for PastScan {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.tx.is_none() {
                let moment = ReadsAt::AsOf(self.read_ts);
                self.tx = Some(Tx::begin(&cx.node.catalog, &cx.state.memory, None, moment).await?);
            }
            let tx = TxHandle::alone(&mut self.tx)?;
            self.running.next(&mut Cx::new(tx, &mut self.state, cx.node)).await
        })
    }
}
