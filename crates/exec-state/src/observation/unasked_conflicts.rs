//! Tells the operator of databases whose clients get 40001 at a level that they never asked for. Many applications do not
//! retry there, and some hide the error.

use crate::node::Node;
use crate::session::SessionShared;

/// A node names at most this many databases.
const DATABASES_MAX: usize = 1_000;

/// What the log and the console say about such a database.
pub fn advice(database: &str) -> String {
    let name = catalog::names::quote(database);
    format!(
        "Clients of database {name} get error 40001 although they never asked for SERIALIZABLE. If they do not retry, \
         give them PostgreSQL's isolation levels: ALTER DATABASE {name} SET compatibility = 'postgresql-18'"
    )
}

impl Node {
    /// A client gets 40001. `asked` are the rules of the level that it has asked for.
    pub fn note_shown_conflict(&self, session: &SessionShared, asked: Option<txn::Rules>) {
        let is_unasked = !asked.is_some_and(|rules| rules.validates_reads)
            && session.rules().validates_reads
            && !session.change_settings(|settings| settings.cached().compatibility.is_18());
        let mut databases = self.unasked_conflicts.lock();
        if is_unasked && databases.len() < DATABASES_MAX && databases.insert(session.database_name.clone()) {
            tracing::warn!("{}", advice(&session.database_name));
        }
    }

    /// The names of the databases in which that has happened at this node, since its start.
    pub fn unasked_conflicts_here(&self) -> Vec<String> {
        self.unasked_conflicts.lock().iter().cloned().collect()
    }
}
