//! The session's part in a command of the replication protocol, which is no statement.

use base::Timestamp;
use datum::Result;
use exec_state::basics::time::snapshot_identifier;
use exec_state::services::publisher::Caller;
use proto::BoxFuture;
use sql::StatementKind;

use super::{NullSink, Session};

impl Session {
    /// A command begins: pg_stat_activity shows it, and it can be cancelled. Call [`Session::end_command`] in any case.
    ///
    /// # Errors
    /// 25P02 in a failed transaction.
    pub fn begin_command(&mut self, text: &str) -> Result<Caller> {
        self.note_query(text);
        self.shared.cancel.begin();
        self.check_allowed(StatementKind::Select)?;
        Ok(self.statement_session().caller())
    }

    /// The command has ended.
    pub fn end_command(&mut self, has_failed: bool) {
        self.shared.cancel.end();
        if has_failed {
            self.fail();
        }
        self.note_idle();
    }

    /// SET TRANSACTION SNAPSHOT. It runs as a statement, so that a replay of the transaction repeats it.
    pub fn use_snapshot(&mut self, read_ts: Timestamp) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let statement = format!("SET TRANSACTION SNAPSHOT '{}'", snapshot_identifier(read_ts));
            self.simple(&statement, &mut NullSink).await.map(drop)
        })
    }
}
