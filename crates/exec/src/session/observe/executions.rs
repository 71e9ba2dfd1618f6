//! Passes the statements that have failed or were slow to the log and the history ([`exec_state::observation::incidents`]), and notes
//! DDL for the history.

use std::time::Duration;

use datum::Error;
use datum::error::sqlstate;
use exec_state::node::telemetry::{doubtful_text, has_arguments, shorten, statement_text};
use history::Execution;
use sql::plan::Query;
use sql::statement::AlterDatabase;
use sql::{Parsed, Statement, StatementKind};

use crate::session::Session;
use crate::session::portal::Prepared;

impl Session {
    /// A statement has failed, or was slow. `prepared` is `None` for an implicit commit, and `plan` is that of its
    /// portal. Call it before a rollback restores the settings.
    #[cold]
    pub(in crate::session) fn report_execution(
        &mut self,
        prepared: Option<&Prepared>,
        plan: Option<&Query>,
        took: Duration,
        error: Option<&Error>,
    ) {
        self.observer.has_timed_out |=
            error.is_some_and(|error| error.code() == sqlstate::TRANSACTION_TIMEOUT);
        let describe = |with_plan: bool| {
            let mut execution = match prepared.and_then(|prepared| prepared.parsed.as_ref()) {
                Some(parsed) => of_parsed(parsed, error),
                None => of_text(prepared.map_or("COMMIT", |prepared| prepared.text.as_str()), error),
            };
            if let Some((plan, plan_id)) =
                prepared.filter(|_| with_plan).and_then(|prepared| shown_plan(prepared, plan))
            {
                (execution.plan, execution.plan_id) = (Some(plan), plan_id);
            }
            Execution { retries: self.observer.retries, ..execution }
        };
        self.node.report_statement(&self.shared, took, error, &describe);
    }

    /// Handles the error of a Parse message, or of a query string that cannot be parsed.
    #[cold]
    pub(in crate::session) fn fail_to_prepare(&mut self, text: &str, error: Error) -> Error {
        let took = self.node.time_since(self.shared.read_activity(|activity| activity.query_start));
        self.fail_before_run(text, took, error)
    }

    /// Handles the error of a Bind or a Describe message for the prepared statement with this name.
    #[cold]
    pub(in crate::session) fn fail_to_bind(&mut self, name: &str, error: Error) -> Error {
        let prepared = self.find_statement(name);
        // The waits of the last statement are not those of this one.
        self.shared.watched.begin(self.shared.watched.query_id());
        self.fail_before_run(
            prepared.as_ref().map_or("", |prepared| prepared.text.as_str()),
            Duration::ZERO,
            error,
        )
    }

    fn fail_before_run(&mut self, text: &str, took: Duration, error: Error) -> Error {
        let error = self.explained(error);
        let error = self.with_stale_context(error);
        self.node.report_statement(&self.shared, took, Some(&error), &|_| of_text(text, Some(&error)));
        self.fail();
        error
    }

    /// The server ends the session with this error.
    pub fn report_end(&self, error: &Error) {
        if !self.observer.has_timed_out {
            self.node.report_session_end(&self.shared, error);
        }
    }

    /// A statement has run as DDL. Its writes begin at position `first` of the transaction's written descriptors.
    pub(in crate::session) fn note_ddl(&mut self, statement: &Statement, prepared: &Prepared, first: usize) {
        let (Some(tx), Some(parsed)) = (&mut self.tx, &prepared.parsed) else { return };
        let is_ddl =
            matches!(parsed.kind(), StatementKind::Ddl(_)) || matches!(statement, Statement::Reindex(_));
        if self.node.keeps_history() && is_ddl {
            let kind = match statement {
                Statement::AlterRoleSet { .. }
                | Statement::AlterDatabase { change: AlterDatabase::Set(..), .. } => "setting changed",
                _ => "schema changed",
            };
            // For CREATE TABLE AS EXECUTE, `parsed` has the text of the prepared query.
            let is_execute = has_arguments(&prepared.text, Some(parsed.kind()));
            let text = if is_execute { prepared.text.as_str() } else { parsed.text() };
            tx.note_ddl(&self.shared, kind, text, first);
        }
    }
}

/// The plan that a statement has run, or else the one that it was bound to, without secrets. And its id.
pub(super) fn shown_plan(prepared: &Prepared, run: Option<&Query>) -> Option<(String, u64)> {
    let (parsed, bound) = (prepared.parsed.as_ref()?, prepared.last_bound());
    if bound.as_ref().is_some_and(|bound| bound.hides_plan()) {
        return None;
    }
    let generic = bound.as_ref().and_then(|bound| bound.plan());
    let (query, text) = (run.or(generic)?, parsed.text());
    // The constants of another plan may be values of parameters.
    let is_secret = !generic.is_some_and(|generic| std::ptr::eq(generic, query))
        || has_arguments(text, Some(parsed.kind()))
        || sql::is_sensitive(text);
    Some((shorten(exec_operators::explain::for_log(query, is_secret)), sql::plan_id(query)))
}

/// The text of a statement that has ended, without secrets. A syntax error in the body of a DO block or of a routine is
/// found only after parsing.
pub(super) fn shown_text(text: &str, kind: StatementKind, error: Option<&Error>) -> String {
    if error.is_some_and(|error| error.code() == sqlstate::SYNTAX_ERROR) {
        doubtful_text(text)
    } else {
        statement_text(text, Some(kind))
    }
}

fn of_parsed(parsed: &Parsed, error: Option<&Error>) -> Execution {
    let statement = shown_text(parsed.text(), parsed.kind(), error);
    Execution { query_id: parsed.fingerprint(), statement, ..Execution::default() }
}

fn of_text(text: &str, error: Option<&Error>) -> Execution {
    match sql::parse(text).as_deref() {
        Ok([parsed]) => of_parsed(parsed, error),
        _ => Execution { statement: doubtful_text(text), ..Execution::default() },
    }
}
