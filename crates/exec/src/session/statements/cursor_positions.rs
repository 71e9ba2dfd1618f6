//! What a statement learns about the cursors of its session: for pg_cursors, and for WHERE CURRENT OF.

use catalog::{ColumnId, DescriptorId, SessionCatalog};
use datum::{Datum, Result};
use exec_operators::StatementState;
use exec_state::transaction::OpenPortal;
use exec_state::transaction::statement::CursorPosition;
use sql::plan::Query;

use crate::session::Session;
use crate::session::portal::{Hold, Portal, Progress};

impl Session {
    /// Passes the open cursors to a query that depends on pg_cursors.
    pub(in crate::session) fn pass_cursors(
        &self,
        query: &Query,
        running: &Portal,
        state: &StatementState,
    ) -> Result<()> {
        if !query.depends_on.iter().any(|(id, _)| *id == system_views::PG_CURSORS_ID) {
            return Ok(());
        }
        let mut portals = Vec::new();
        for portal in self.portals.values().chain([running]) {
            let Some(name) = portal.name.clone() else { continue };
            portals.push(OpenPortal {
                name,
                statement: portal.prepared.as_sent().to_owned(),
                hold: portal.hold != Hold::No,
                binary: portal.binary,
                scroll: portal.scroll,
                position: self.position(portal, &state.session.catalog)?,
                created: if portal.created == 0 { state.session.statement_ts } else { portal.created },
            });
        }
        portals.sort_by(|a, b| a.name.cmp(&b.name));
        *state.session.portals.lock() = portals;
        Ok(())
    }

    /// The row that a portal is on.
    fn position(&self, portal: &Portal, catalog: &SessionCatalog) -> Result<CursorPosition> {
        let rows = match &portal.progress {
            Progress::Open(rows) if portal.declared && !portal.is_held() => rows,
            _ => return Ok(CursorPosition::Untracked),
        };
        let keys = rows.bound.query.iter().flat_map(|query| query.root.cursor_keys());
        let columns: Vec<_> = keys.filter_map(|key| key.origin).collect();
        let mut values = rows.key().map(<[Datum]>::to_vec);
        if let Some(mut rest) = values.as_deref_mut() {
            for of_table in columns.chunk_by(|a, b| a.0 == b.0) {
                let Some(key) = rest.split_off_mut(..of_table.len()) else { break };
                self.renew_key(of_table, key, portal.first_unseen_step, catalog)?;
            }
        }
        Ok(CursorPosition::Keys(columns, values))
    }

    /// Gives the key columns of one table the values that their row has now. A row that is gone gets NULLs, which are
    /// equal to no key.
    fn renew_key(
        &self,
        columns: &[(DescriptorId, ColumnId)],
        values: &mut [Datum],
        step: u64,
        catalog: &SessionCatalog,
    ) -> Result<()> {
        let Some(tx) = self.tx.as_ref().filter(|tx| tx.may_have_moved_rows()) else { return Ok(()) };
        let table = columns.first().and_then(|(table, _)| catalog.snapshot.table_by_id(*table));
        let Some(table) = table.filter(|table| !table.indexes.is_empty()) else { return Ok(()) };
        let ordinals: Vec<usize> = columns.iter().filter_map(|(_, id)| table.column_ordinal(*id)).collect();
        if ordinals.is_empty()
            && let [Datum::Oid(member), key, ..] = &mut *values
        {
            return self.renew_member_key(DescriptorId(*member), key, step, catalog);
        }
        if ordinals != catalog::layout::primary_key_ordinals(table) || values.iter().any(Datum::is_null) {
            return Ok(());
        }
        let mut row = vec![Datum::Null; table.columns.len()];
        ordinals.iter().zip(&*values).for_each(|(at, value)| row[*at] = value.clone());
        let row = tx.follow_own_moves(&*self.node.layouts.get(table, catalog)?, row, step)?;
        for (at, value) in ordinals.iter().zip(values) {
            *value = row.as_ref().map_or(Datum::Null, |row| row[*at].clone());
        }
        Ok(())
    }

    /// The same for the record of a key in a partition or child.
    fn renew_member_key(
        &self,
        member: DescriptorId,
        key: &mut Datum,
        step: u64,
        catalog: &SessionCatalog,
    ) -> Result<()> {
        let (Some(table), Datum::Record(record)) = (catalog.snapshot.table_by_id(member), &*key) else {
            return Ok(());
        };
        let ordinals = catalog::layout::primary_key_ordinals(table);
        let columns: Vec<_> = ordinals.iter().map(|at| (member, table.columns[*at].id)).collect();
        let (mut fields, types) = (record.fields.clone(), record.types.clone());
        self.renew_key(&columns, &mut fields, step, catalog)?;
        *key = Datum::record(fields, types);
        Ok(())
    }
}
