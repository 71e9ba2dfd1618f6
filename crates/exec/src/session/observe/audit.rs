//! Decides which statements of a session are audited, and writes their records in the order of the events.
//!
//! A session that has never had an `audit_log` and has never used an audited table pays only for reading flags.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::observation::audit::{Event, Record};
use exec_state::session::audit_classes::{Class, Classes};
use exec_state::session::settings::Identity;
use exec_state::transaction::StatementSession;
use exec_state::transaction::statement::audited_objects::Objects;
use sql::statement::{CopyWhat, Discard};
use sql::{Statement, StatementKind, Uses};

use crate::session::portal::{Bound, Portal, Prepared};
use crate::session::{Block, Session};

/// What the audit log still needs about the current transaction.
#[derive(Default)]
pub(in crate::session) struct Trail {
    /// The class of an audited change in it. Then its end gets a record too.
    change: Option<Class>,
    /// A statement runs. If it ends the transaction, that record waits for the statement's own.
    in_statement: bool,
    /// That record: whether it is about a commit, and the SQLSTATE if the commit has failed.
    end: Option<(bool, Option<&'static str>)>,
    /// The prepared statement that an EXPLAIN EXECUTE names.
    pub explained: Option<Arc<Bound>>,
    /// A COPY FROM whose data has not ended.
    copy: Option<(Start, Arc<Prepared>)>,
    /// The settings when the session first bound a statement with an audited table.
    first: Option<Start>,
}

/// The settings at the start of a statement. They decide, so a statement that changes them is audited too.
struct Start {
    classes: Classes,
    identity: Arc<Identity>,
}

/// A portal that runs.
pub(in crate::session) struct Begun {
    /// `None` if nothing of the session has been audited so far.
    start: Option<Start>,
    /// The portal starts, and is not asked for more rows.
    is_first: bool,
}

/// The class of a statement. `bound` is missing if a name in it is wrong.
fn class_of(kind: StatementKind, bound: Option<&Bound>) -> Option<Class> {
    use StatementKind as K;
    let writes = bound.is_some_and(|bound| bound.objects.writes);
    let is_identity = |name: &str| matches!(name, "role" | "session_authorization" | "audit_log");
    Some(match (kind, bound.and_then(|bound| bound.statement.as_ref())) {
        (K::Insert | K::Update | K::Delete | K::Merge | K::Ddl("TRUNCATE TABLE"), _) => Class::Write,
        (K::Copy, Some(Statement::Copy(copy))) if matches!(copy.what, CopyWhat::From { .. }) => Class::Write,
        (K::Select | K::Explain | K::Declare | K::Copy | K::Execute, _) if writes => Class::Write,
        (K::Select | K::Explain | K::Declare | K::Copy | K::Execute, _) => Class::Read,
        (K::Ddl("CREATE ROLE" | "ALTER ROLE" | "DROP ROLE" | "GRANT ROLE" | "REVOKE ROLE"), _)
        | (K::Ddl("GRANT" | "REVOKE" | "ALTER DEFAULT PRIVILEGES" | "REASSIGN OWNED" | "DROP OWNED"), _)
        | (K::Ddl("CREATE POLICY" | "ALTER POLICY" | "DROP POLICY"), _) => Class::Role,
        (K::Job(tag), _) if tag.starts_with("SHOW") || tag == "EXPERIMENTAL CHANGEFEED" => Class::Read,
        (K::Ddl(_) | K::Job(_), _) | (_, Some(Statement::SplitAt { .. } | Statement::Unsplit { .. })) => {
            Class::Ddl
        }
        (_, Some(Statement::Set { name, .. } | Statement::Reset(Some(name)))) if is_identity(name) => {
            Class::Role
        }
        (_, Some(Statement::Reset(None) | Statement::Discard(Discard::All))) => Class::Role,
        _ => return None,
    })
}

impl Session {
    fn audit_settings(&self) -> Start {
        self.shared.change_settings(|s| Start { classes: s.cached().audit, identity: s.identity().clone() })
    }

    /// What the records of a statement need to know about its binding.
    pub(in crate::session) fn audit_objects(
        &mut self,
        statement: &Statement,
        uses: &Uses,
        session: &StatementSession,
    ) -> Objects {
        let is_audited = self.shared.is_audited();
        if !is_audited
            && !session.catalog.snapshot.has_audited_tables()
            && !self.node.catalog.has_audited_tables()
        {
            return Objects::default();
        }
        let objects = Objects::of(statement, uses, session);
        if !is_audited && objects.audited != Classes::default() {
            self.shared.start_auditing();
            self.trail.first = Some(self.audit_settings());
        }
        objects
    }

    /// Before a portal runs.
    pub(in crate::session) fn audit_begin(&mut self, portal: &Portal) -> Begun {
        self.trail.in_statement = true;
        let start = self.shared.is_audited().then(|| self.audit_settings());
        // A cursor is audited when it is declared.
        Begun { start, is_first: !portal.has_begun() && !portal.declared }
    }

    /// After a portal has run.
    pub(in crate::session) fn audit_end(
        &mut self,
        begun: Begun,
        portal: &Portal,
        result: &Result<Completion>,
    ) {
        self.trail.in_statement = false;
        let start = begun.start.or_else(|| self.trail.first.take());
        // A routine of this statement may be the first to use an audited table.
        let Some(start) = start.or_else(|| self.trail.change.map(|_| self.audit_settings())) else {
            self.trail.explained = None;
            return;
        };
        let (change, end) = (self.trail.change, self.trail.end.take());
        match result {
            Ok(Completion::CopyIn) => self.trail.copy = Some((start, portal.prepared.clone())),
            Ok(_) if !begun.is_first => {}
            _ => self.audit_statement(&start, &portal.prepared, result.as_ref().err()),
        }
        if let (Some(class), Some((commit, failure))) = (change, end) {
            // An implicit commit with an unknown outcome looks like a rollback to the session.
            let unknown = result
                .as_ref()
                .err()
                .map(Error::code)
                .filter(|code| *code == sqlstate::STATEMENT_COMPLETION_UNKNOWN);
            self.write_end(class, commit || unknown.is_some(), failure.or(unknown));
        }
    }

    /// A statement of a routine has run.
    pub(in crate::session) fn audit_in_routine(&mut self, prepared: &Prepared, error: Option<&Error>) {
        if self.shared.is_audited() {
            self.audit_statement(&self.audit_settings(), prepared, error);
            if self.is_nested()
                && let Some(class) = self.trail.change.take()
            {
                // The client's session ends the transaction.
                *self.shared.nested_change.lock() = Some(class);
            }
        }
    }

    /// A statement could not be prepared.
    pub(in crate::session) fn audit_unprepared(&mut self, prepared: &Prepared, error: &Error) {
        if self.shared.is_audited() {
            self.audit_statement(&self.audit_settings(), prepared, Some(error));
        }
    }

    /// A command of the replication protocol has its answer. That of a stream is its beginning.
    pub fn audit_command(&self, text: &str, error: Option<&Error>) {
        const AUDITED: [(&str, Class); 3] = [
            ("CREATE_REPLICATION_SLOT", Class::Ddl),
            ("DROP_REPLICATION_SLOT", Class::Ddl),
            ("START_REPLICATION", Class::Read),
        ];
        let Start { classes, identity } = self.audit_settings();
        for (command, class) in AUDITED {
            if classes.has(class) && text.trim_start().starts_with(command) {
                let failure = error.map(Error::code);
                let event = Event { class, command, statement: Some(text), objects: Vec::new(), failure };
                self.write_record(&identity, event);
            }
        }
    }

    /// The data of a COPY FROM has ended.
    pub(in crate::session) fn audit_copy(&mut self, error: Option<&Error>) {
        self.observe_copy(error);
        if let Some((begun, prepared)) = self.trail.copy.take() {
            self.audit_statement(&begun, &prepared, error);
        }
    }

    /// The transaction ends. `failure`: the error of its commit.
    pub(in crate::session) fn audit_transaction(&mut self, failure: Option<&Error>, commit: bool) {
        if self.trail.copy.is_some() {
            self.audit_copy(Some(&Error::new(sqlstate::QUERY_CANCELED, "the data has not ended")));
        }
        if self.shared.is_audited() && !self.is_nested() {
            self.trail.change = self.trail.change.or(self.shared.nested_change.lock().take());
        }
        let Some(class) = self.trail.change else { return };
        match self.trail.in_statement {
            true => self.trail.end = self.trail.end.or(Some((commit, failure.map(Error::code)))),
            false => self.write_end(class, commit, failure.map(Error::code)),
        }
    }

    fn audit_statement(&mut self, begun: &Start, prepared: &Prepared, error: Option<&Error>) {
        let bound = self.trail.explained.take().or_else(|| prepared.last_bound());
        let Some(parsed) = &prepared.parsed else { return };
        let objects = bound.as_ref().map(|bound| &bound.objects);
        let classes = begun.classes | objects.map(|objects| objects.audited).unwrap_or_default();
        if classes == Classes::default() {
            return;
        }
        let Some(mut class) = class_of(parsed.kind(), bound.as_deref()) else { return };
        let now = self.audit_settings();
        if !classes.has(class)
            && (now.classes != begun.classes || now.identity.current().id != begun.identity.current().id)
        {
            // It has called set_config.
            class = Class::Role;
        }
        // A statement that writes one table may read another.
        if !classes.has(class) && !objects.is_some_and(|objects| objects.has_audited_read) {
            return;
        }
        let names = objects.map(|objects| objects.names(&self.node.catalog.latest())).unwrap_or_default();
        let command = parsed.kind().command_tag().trim_end_matches(" 0");
        let event = Event {
            class,
            command,
            statement: Some(parsed.text()),
            objects: names,
            failure: error.map(Error::code),
        };
        self.write_record(&begun.identity, event);
        if class != Class::Read && error.is_none() && self.block != Block::None {
            self.trail.change = Some(class);
        }
    }

    fn write_end(&mut self, class: Class, commit: bool, failure: Option<&'static str>) {
        self.trail.change = None;
        let command = if commit { "COMMIT" } else { "ROLLBACK" };
        self.write_record(
            &self.shared.identity(),
            Event { class, command, statement: None, objects: Vec::new(), failure },
        );
    }

    fn write_record(&self, identity: &Identity, event: Event<'_>) {
        let shared = &self.shared;
        let application =
            shared.change_settings(|settings| settings.get("application_name")).unwrap_or_default();
        self.node.audit(&Record {
            session: Some(shared.pid),
            user: &shared.login.session.name,
            system_user: shared.connection.system_user.as_deref(),
            role: &identity.current().name,
            database: &shared.database_name,
            peer: &shared.connection.peer,
            application: &application,
            event,
        });
    }
}
