//! Compiles a statement to a [`RowProgram`] when it first runs, and runs the reads that need no state of a statement.

use std::collections::VecDeque;
use std::sync::Arc;

use datum::{Batch, Error, Result};
use exec_operators::RowProgram;
use exec_state::basics::api::Completion;
use exec_state::node::hot_rows::ReadLocking;

use crate::session::Session;
use crate::session::output::Output;
use crate::session::portal::{Bound, Portal, Progress};
use crate::session::portal_rows::{PortalRows, Tag};
use crate::session::run::Run;

impl Session {
    /// The program of a statement, if it has one.
    pub(in crate::session) fn program<'b>(&mut self, bound: &'b Bound) -> Option<&'b Arc<RowProgram>> {
        let compile = || {
            RowProgram::compile(
                bound.query.as_ref().filter(|query| !query.is_outline())?,
                &self.session_catalog(),
                &self.node,
            )
            .map(Arc::new)
        };
        bound.program.get_or_init(compile).as_ref()
    }

    /// The rows of a plain read. `None` if the statement is none, or needs more in this transaction.
    pub(in crate::session) async fn read_plainly(
        &mut self,
        bound: &Bound,
        portal: &mut Portal,
    ) -> Result<Option<Batch>> {
        // A routine may be opening a cursor, which must not read yet.
        let program = self.program(bound).filter(|program| {
            program.is_plain_read()
                && self.nesting.depth == 0
                && self.situation().read_locking() == ReadLocking::Nothing
                && !self.shared.enforces_home_region(&self.node)
        });
        let Some(program) = program else { return Ok(None) };
        let tx = self.tx.as_mut().ok_or_else(|| Error::internal("a query runs without a transaction"))?;
        match program.read_plainly(portal.values(), tx, &self.shared.counters).await {
            // The operators can run the statement again.
            Err(error) if tx.txn().rules().rechecks_after_wait && tx.is_settled_by_restart(&error) => {
                Ok(None)
            }
            rows => Ok(rows?.inspect(|_| self.node.counters.point_reads.inc())),
        }
    }

    /// Hands out the rows of a plain read. Returns the completion, unless the portal lasts and keeps them.
    pub(in crate::session) fn hand_out(
        &mut self,
        rows: Batch,
        bound: Arc<Bound>,
        portal: &mut Portal,
        run: Run,
        output: &mut Output<'_, '_>,
    ) -> Option<Completion> {
        if !(run.commit && run.max_rows == 0 && self.autocommit) {
            let rows = PortalRows::ready(VecDeque::from([rows]), None, bound, Tag::Counted("SELECT"));
            portal.progress = Progress::Open(Box::new(rows));
            return None;
        }
        self.describe_output(&bound, portal.formats(bound.width()), output);
        if rows.is_empty() {
            return Some(Completion::Done("SELECT 0".to_owned()));
        }
        output.hold(rows);
        Some(Completion::Done("SELECT 1".to_owned()))
    }
}
