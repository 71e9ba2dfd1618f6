//! Passes the statements about subscriptions on.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::services::subscriptions::Caller;
use sql::statement::SubscriptionChange;

use crate::session::Session;
use crate::session::portal::Prepared;

impl Session {
    pub(in crate::session) async fn change_subscription(
        &mut self,
        change: &SubscriptionChange,
        prepared: &Prepared,
    ) -> Result<()> {
        let subscriptions = self.node.subscriptions().ok_or_else(|| {
            let message = "subscriptions are not available while the node starts or stops";
            Error::new(sqlstate::CANNOT_CONNECT_NOW, message)
        })?;
        self.ensure_tx().await?;
        let is_alone = prepared.parsed.as_ref().is_some_and(|parsed| parsed.is_alone());
        let in_block = if self.nesting.depth > 0 {
            Some("cannot be executed from a function")
        } else if self.is_in_block() || !is_alone {
            Some("cannot run inside a transaction block")
        } else {
            self.tx
                .as_ref()
                .is_some_and(|tx| tx.txn().has_writes())
                .then_some("cannot be executed within a pipeline")
        };
        let statement = self.statement_session();
        let (tx, _) = self.parts()?;
        tx.effects.wakes_jobs = true;
        let caller = Caller::new(tx.system_keys(), &statement);
        subscriptions.change(caller, change, in_block).await?;
        if let (Some(tx), Some(parsed)) = (&mut self.tx, &prepared.parsed)
            && self.node.keeps_history()
            && tx.txn().has_writes()
        {
            tx.note_event(&self.shared, "schema changed", parsed.text());
        }
        Ok(())
    }
}
