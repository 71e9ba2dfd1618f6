//! A session's temporary schema: creates it, empties it, and runs the ON COMMIT actions of its tables.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Key, Span};
use catalog::*;
use datum::Result;
use exec_state::transaction::temporary;
use proto::BoxFuture;
use sql::statement::NewName;
use txn::{OwnWrites, ScanOptions};

use super::Ddl;

base::threshold! {
    /// The rows that ON COMMIT DELETE ROWS deletes at once.
    ROWS_AT_ONCE: u64 = 4096, Count "sql.temporary_delete_rows", drawn 1..=16;
}

impl Ddl<'_> {
    /// The schema for a new object. The session's temporary schema is created when it is first needed.
    pub(super) async fn schema_for(&mut self, name: &NewName) -> Result<DescriptorId> {
        if name.schema != SESSION_SCHEMA {
            return Ok(name.schema);
        }
        self.shared.refuse_if_restricted("create temporary table")?;
        let id = match self.shared.temporary() {
            Some(id) => id,
            None => {
                // The session keeps it, so a replay does not ask for it again.
                let id = DescriptorId(self.node.catalog.next_id().await?);
                self.shared.set_temporary(id)
            }
        };
        if self.catalog().schema_by_id(id).is_none() {
            let owner = TemporaryOwner {
                node: self.node.coordinator.node().0,
                process: self.node.coordinator.process().0,
                since: self.node.env.clock().wall(),
            };
            let schema = SchemaDescriptor {
                id,
                database: self.database(),
                name: format!("pg_temp_{}", id.0),
                owner: self.user(),
                temporary: Some(owner),
            };
            self.put(id, Descriptor::Schema(Arc::new(schema)))?;
        }
        Ok(id)
    }

    /// Whether a schema holds temporary objects.
    pub(super) fn is_temporary(&self, schema: DescriptorId) -> bool {
        self.catalog().schema_by_id(schema).is_some_and(|schema| schema.temporary.is_some())
    }

    /// DISCARD TEMP.
    pub fn discard_temporary(&mut self) -> Result<()> {
        match self.shared.temporary() {
            Some(schema) => temporary::remove_content(&mut self.tx, schema),
            None => Ok(()),
        }
    }

    /// Before COMMIT: ON COMMIT DROP and ON COMMIT DELETE ROWS.
    pub fn on_commit(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let Some(schema) = self.shared.temporary() else { return Ok(()) };
            let search = self.catalog().search(schema);
            let tables: Vec<Arc<TableDescriptor>> = self
                .catalog()
                .inside(self.database(), schema)
                .tables()
                .filter(|table| table.on_commit != OnCommit::PreserveRows)
                .cloned()
                .collect();
            drop(search);
            let dropped = tables.iter().filter(|table| table.on_commit == OnCommit::Drop);
            let mut named: BTreeSet<DescriptorId> = dropped.clone().map(|table| table.id).collect();
            for table in dropped {
                if self.catalog().get(table.id).is_some() {
                    self.drop_relation(table.id, true, &mut named, &mut Vec::new())?;
                }
            }
            for table in tables.iter().filter(|table| table.on_commit == OnCommit::DeleteRows) {
                if self.tx.has_used(table.id) {
                    for span in table.spans().to_vec() {
                        self.delete_all(span).await?;
                    }
                }
            }
            Ok(())
        })
    }

    /// Deletes rows and index entries. All of them are the transaction's own writes, because the table was empty
    /// before it.
    async fn delete_all(&mut self, span: Span) -> Result<()> {
        let end = span.end.clone();
        let mut rest = Some(span);
        while let Some(span) = rest.take() {
            let options = ScanOptions {
                own_writes: OwnWrites::All,
                row_limit: ROWS_AT_ONCE.get(),
                ..ScanOptions::default()
            };
            let keys: Vec<Key> = self.tx.scan_keys(span, options).await?;
            if keys.len() as u64 == ROWS_AT_ONCE.get()
                && let Some(last) = keys.last()
            {
                rest = Some(Span::new(last.next(), end.clone()));
            }
            for key in keys {
                self.tx.delete(key)?;
            }
        }
        Ok(())
    }
}
