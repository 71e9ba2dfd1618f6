//! The DDL of a transaction as events of the history. They are recorded if it commits.

use history::Client;

use crate::node::telemetry::statement_text;
use crate::session::SessionShared;
use crate::transaction::Tx;

/// A transaction has at most so many events, and one that says that there were more.
const EVENTS_MAX: usize = 256;

/// A statement that has changed the catalog.
pub(crate) struct DdlEvent {
    pub kind: &'static str,
    pub detail: String,
    pub client: Client,
}

impl Tx {
    /// Notes a statement whose writes begin at position `first` of [`Tx::written_descriptors`], unless it has changed
    /// nothing that other sessions see.
    pub fn note_ddl(&mut self, session: &SessionShared, kind: &'static str, text: &str, first: usize) {
        if self.written_descriptors().iter().skip(first).any(|id| self.has_shared_change(*id)) {
            self.note_event(session, kind, text);
        }
    }

    /// Notes a statement, whatever it has written. Subscriptions are no part of the catalog.
    pub fn note_event(&mut self, session: &SessionShared, kind: &'static str, text: &str) {
        let count = self.effects.ddl_events.len();
        if count > EVENTS_MAX {
            return;
        }
        let detail = match count {
            EVENTS_MAX => format!("further statements of a transaction with more than {EVENTS_MAX}"),
            _ => statement_text(text, None).lines().map(str::trim).collect::<Vec<_>>().join(" "),
        };
        self.effects.ddl_events.push(DdlEvent { kind, detail, client: session.client() });
    }
}
