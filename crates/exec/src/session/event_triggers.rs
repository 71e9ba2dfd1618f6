//! Fires event triggers. They run in the transaction of their statement, and again if that is replayed.
//!
//! ```text
//!   ddl_command_start ──► bind, lock ──► run (table_rewrite) ──► sql_drop ──► ddl_command_end
//! ```
//! The first event comes before the binding, so the statement sees what its triggers have changed.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{DatabaseEvent, SessionCatalog};
use datum::semantics::Semantics;
use datum::{Result, Type};
use exec_ddl::EventReport;
use exec_state::basics::api::Sink;
use exec_state::session::Invocation;
use exec_state::session::firing_event::FiringEvent;
use proto::BoxFuture;
use sql::{Parsed, Statement};

use super::Session;
use super::portal::{Portal, Prepared};
use super::run::Run;
use crate::routines::call::{find, invoke};

const LOGIN: &str = "LOGIN";

/// The state before a statement whose effects event triggers want to know.
pub(super) struct WatchedCommand {
    tag: &'static str,
    before: SessionCatalog,
    /// How many descriptors the transaction had written.
    written: usize,
}

impl Session {
    /// Fires the event triggers of a client's login, in a transaction of their own. An error must end the session.
    pub fn announce_login<'a>(&'a mut self, sink: &'a mut dyn Sink) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if self
                .shared
                .event_functions(&self.node.catalog.latest(), DatabaseEvent::Login, LOGIN)
                .is_empty()
            {
                return Ok(());
            }
            self.note_query(LOGIN);
            self.shared.routines.is_logging_in.store(true, Ordering::Relaxed);
            let prepared = Arc::new(Prepared::simple(Parsed::login_triggers(), LOGIN.to_owned(), None));
            let mut portal = Portal::new(prepared, Arc::from([]), Vec::new());
            self.execute_portal(&mut portal, Run { commit: true, describe: true, max_rows: 0 }, sink).await?;
            self.end_implicit().await?;
            self.shared.routines.is_logging_in.store(false, Ordering::Relaxed);
            self.note_idle();
            Ok(())
        })
    }

    /// Runs [`Statement::LoginTriggers`].
    pub(super) fn fire_login(&mut self) -> BoxFuture<'_, Result<()>> {
        self.fire(FiringEvent { event: DatabaseEvent::Login, tag: LOGIN, rows: Vec::new() })
    }

    /// Before a statement with this tag is bound.
    pub(super) fn announce_start(&mut self, tag: &'static str) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let event = DatabaseEvent::CommandStart;
            if !self.has_triggers(event, tag) || self.shared.is_read_only() {
                return Ok(());
            }
            self.fire(FiringEvent { event, tag, rows: Vec::new() }).await?;
            let (tx, _) = self.parts()?;
            tx.begin_statement()?;
            tx.follow_catalog().await
        })
    }

    /// Before a statement runs. `None` if no event trigger will fire after it.
    pub(super) fn watch_command(&mut self, prepared: &Prepared) -> Option<Box<WatchedCommand>> {
        let tag = prepared.parsed.as_ref()?.event_tag()?;
        let written = self.tx.as_ref()?.written_descriptors().len();
        let is_wanted =
            self.has_triggers(DatabaseEvent::Drop, tag) || self.has_triggers(DatabaseEvent::CommandEnd, tag);
        is_wanted.then(|| Box::new(WatchedCommand { tag, before: self.session_catalog(), written }))
    }

    /// After it has succeeded.
    pub(super) fn announce_end<'a>(
        &'a mut self,
        command: &'a WatchedCommand,
        statement: &'a Statement,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (tag, after) = (command.tag, self.session_catalog());
            let written =
                self.parts()?.0.written_descriptors().iter().skip(command.written).copied().collect();
            let report = EventReport { statement, tag, before: &command.before, after: &after, written };
            let (dropped, commands) = (report.dropped_objects(), report.commands());
            if !dropped.is_empty() {
                self.fire(FiringEvent { event: DatabaseEvent::Drop, tag, rows: dropped }).await?;
            }
            self.fire(FiringEvent { event: DatabaseEvent::CommandEnd, tag, rows: commands }).await
        })
    }

    /// Calls the functions of an event.
    pub(crate) fn fire(&mut self, event: FiringEvent) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let session = self.statement_session();
            let functions = self.shared.event_functions(&session.catalog.snapshot, event.event, event.tag);
            let _scope = event.enter(&self.shared);
            for function in functions {
                let call = Invocation {
                    routine: find(&session, function)?,
                    args: Vec::new(),
                    types: Vec::new(),
                    result: Type::Void,
                    columns: None,
                    trigger: None,
                    semantics: Semantics::Current,
                    collation: None,
                };
                let may_commit = std::mem::take(&mut self.nesting.may_commit);
                let called = invoke(self, &call).await;
                self.nesting.may_commit = may_commit;
                called?;
            }
            Ok(())
        })
    }

    fn has_triggers(&self, event: DatabaseEvent, tag: &str) -> bool {
        self.tx.as_ref().is_some_and(|tx| !self.shared.event_functions(&tx.catalog, event, tag).is_empty())
    }
}
