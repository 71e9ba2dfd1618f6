//! A statement as the caller of [`crate::services::subscriptions::Subscriptions`].

use txn::Transaction;

use super::StatementSession;
use crate::services::subscriptions::Caller;

impl<'a> Caller<'a> {
    pub fn new(txn: &'a mut Transaction, statement: &StatementSession) -> Caller<'a> {
        Caller {
            txn,
            catalog: statement.catalog.snapshot.clone(),
            rights: statement.rights.clone(),
            session: statement.shared.clone(),
            database: statement.catalog.database,
        }
    }
}
