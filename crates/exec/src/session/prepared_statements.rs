//! The prepared statements of a session, by name. Its statements and routines see them in pg_prepared_statements.

use std::sync::Arc;

use datum::Result;
use exec_state::session::ListedStatement;
use system_views::PreparedStatement;

use super::Session;
use super::portal::Prepared;

impl Session {
    /// Adds a statement that has been bound. `from_sql`: it comes from PREPARE, not from the protocol.
    pub(super) fn add_statement(
        &mut self,
        name: &str,
        prepared: Arc<Prepared>,
        from_sql: bool,
    ) -> Result<()> {
        if !name.is_empty() {
            let memory = self.reserve_statement(&prepared)?;
            prepared.memory.get_or_init(|| memory);
        }
        // What a routine prepares ends with the statement that has called it.
        if !name.is_empty() && !self.is_nested() {
            let bound = prepared.last_bound();
            let listed = Arc::new(ListedStatement::new(PreparedStatement {
                name: name.to_owned(),
                statement: prepared.as_sent().to_owned(),
                prepared: self.node.now(),
                parameter_types: bound.iter().flat_map(|bound| &bound.params).map(|ty| ty.oid()).collect(),
                from_sql,
                generic_plans: 0,
                custom_plans: 0,
            }));
            prepared.listed.get_or_init(|| listed.clone());
            self.shared.prepared.lock().insert(name.to_owned(), listed);
        }
        self.statements.insert(name.to_owned(), prepared);
        Ok(())
    }

    /// Close of a statement; no error if there is none.
    pub fn close_statement(&mut self, name: &str) {
        if self.statements.remove(name).is_some_and(|prepared| prepared.listed.get().is_some()) {
            self.shared.prepared.lock().remove(name);
        }
    }

    pub(super) fn close_all_statements(&mut self) {
        self.statements.clear();
        if !self.is_nested() {
            self.shared.prepared.lock().clear();
        }
    }
}
