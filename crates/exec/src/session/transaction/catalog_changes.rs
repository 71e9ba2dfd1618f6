//! The steps of a session around DDL that keep it from conflicting with the DDL of other transactions.

use std::time::Duration;

use catalog::{Recording, Reliance};
use datum::Result;
use exec_operators::scan::LOCK_WAIT_MAX;
use exec_state::node::stored_catalog::VERSION_WAIT_MAX;
use exec_state::transaction::{ReadsAt, Tx};
use proto::BoxFuture;
use sql::{Statement, StatementKind};

use crate::session::Session;
use crate::session::run::cancellable;

impl Session {
    /// Begins a transaction whose catalog has the session's temporary tables.
    pub(in crate::session) fn new_tx(
        &self,
        first: Option<txn::FirstAttempt>,
        moment: ReadsAt,
    ) -> BoxFuture<'_, Result<Tx>> {
        Box::pin(self.shared.temporary_commits.begin_tx(&self.node.catalog, &self.memory, first, moment))
    }

    /// Before DDL is bound: what it drops or changes may be used by temporary tables at other nodes. Without this, COMMIT
    /// would still find those that are new (C3), but those that are gone would stand in its way.
    pub(in crate::session) async fn load_temporary_tables(&mut self) -> Result<()> {
        match self.tx.as_mut().filter(|tx| !tx.is_as_of() && !tx.is_detached) {
            Some(tx) if !self.node.is_sole_gateway() => tx.load_temporary_tables().await,
            _ => Ok(()),
        }
    }

    /// While a statement is bound: notes its lookups if it is DDL.
    pub(in crate::session) fn record_binding(&mut self, kind: StatementKind) -> Option<Recording> {
        let tx = self.tx.as_mut().filter(|tx| matches!(kind, StatementKind::Ddl(_)) && !tx.is_as_of())?;
        Some(tx.record_lookups(None))
    }

    /// While a statement runs as DDL: notes its lookups, unless it cannot change a descriptor.
    pub(in crate::session) fn record_run(&mut self, statement: &Statement) -> Option<Recording> {
        use Statement as S;
        let is_ddl = !matches!(statement, S::Analyze(_) | S::Vacuum { .. } | S::Cluster(_));
        let tx = self.tx.as_mut().filter(|tx| is_ddl && !tx.is_as_of())?;
        let copies_tables = matches!(statement, S::CreateTable(_));
        Some(tx.record_lookups(Some(Reliance {
            copies_tables,
            is_serializable: tx.txn().rules().validates_reads,
        })))
    }

    /// After a DDL statement: see [`Tx::claim_names`].
    pub(in crate::session) async fn claim_names(&mut self) -> Result<()> {
        let wait = self.catalog_wait();
        self.parts()?.0.claim_names(wait).await
    }

    /// Before the first DDL of a replay: queues at the descriptors that the last attempt has changed, and then moves to the
    /// present. Otherwise many sessions that change one role or schema could defeat one of them each time.
    pub(in crate::session) async fn queue_for_replay(&mut self) -> Result<()> {
        let (contested, wait) = (std::mem::take(&mut self.log.contested), self.catalog_wait());
        let (tx, _) = self.parts()?;
        tx.queue_at(&contested, wait).await?;
        tx.move_to_present().await
    }

    /// Before a commit with DDL: waits for its turn, and checks that the DDL holds in the newest catalog. Nothing of the
    /// commit has been sent, so this can be cancelled.
    pub(in crate::session) async fn lock_catalog(&mut self) -> Result<()> {
        // PostgreSQL has no such wait, so a short lock_timeout must not end it.
        let wait = self.catalog_wait().max(VERSION_WAIT_MAX);
        let (cancel, deadline) = (self.shared.cancel.clone(), self.statement_deadline());
        let Some(tx) = &mut self.tx else { return Ok(()) };
        tx.guard_all_reads();
        tx.set_session(&self.shared);
        self.log.contested = tx.contested_keys();
        cancellable(&cancel, deadline, tx.queue_at(&self.log.contested, wait)).await?;
        cancellable(&cancel, deadline, tx.lock_catalog(wait)).await?;
        let session = self.statement_session();
        let (tx, _) = self.parts()?;
        if tx.txn().rules().validates_reads { tx.check_catalog_queries(&session) } else { Ok(()) }
    }

    fn catalog_wait(&self) -> Duration {
        self.shared.rare_settings().lock_timeout.unwrap_or(LOCK_WAIT_MAX)
    }
}
