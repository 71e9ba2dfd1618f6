//! Where a session waits for the [limits](exec_state::session::limits) of its role and its database.

use datum::Result;
use exec_state::session::cancel::CancelHandle;
use sql::StatementKind;
use tokio::time::Instant;

use super::Session;
use super::run::cancellable;

impl Session {
    /// Before a statement that is no transaction control.
    pub(super) async fn wait_before_statement(
        &mut self,
        kind: StatementKind,
        deadline: Option<Instant>,
    ) -> Result<()> {
        let Some(limits) = self.shared.limits() else { return Ok(()) };
        let waiting = limits.before_statement(kind, self.tx.as_ref());
        wait(&self.shared.cancel, deadline, async move {
            waiting.await;
            Ok(())
        })
        .await
    }

    /// Before Parse plans a statement.
    pub(super) async fn wait_before_planning(&mut self) -> Result<()> {
        let Some(turn) = self.shared.limits().and_then(|limits| limits.payer.turn_before_statement()) else {
            return Ok(());
        };
        let deadline = self.statement_deadline();
        wait(&self.shared.cancel, deadline, async move {
            turn.await;
            Ok(())
        })
        .await
    }

    /// Before a commit that writes takes its last locks.
    pub(super) async fn wait_before_commit(&mut self, deadline: Option<Instant>) -> Result<()> {
        let (Some(limits), Some(tx)) = (self.shared.limits(), &mut self.tx) else { return Ok(()) };
        let checking = limits.before_commit(&self.node, tx);
        wait(&self.shared.cancel, deadline, checking).await
    }
}

/// A wait that can be cancelled like a statement, also during Parse and Sync.
async fn wait(
    cancel: &CancelHandle,
    deadline: Option<Instant>,
    waiting: impl Future<Output = Result<()>>,
) -> Result<()> {
    if cancel.is_running() {
        return cancellable(cancel, deadline, waiting).await;
    }
    cancel.begin();
    let waited = cancellable(cancel, deadline, waiting).await;
    cancel.end();
    waited
}
