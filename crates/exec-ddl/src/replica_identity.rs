//! ALTER TABLE … REPLICA IDENTITY.

use catalog::{
    IndexDescriptor, IndexKeyKind, Relation, RelationKind, ReplicaIdentity, TableDescriptor, layout,
};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use sql::statement::IdentityChoice;

use super::Ddl;
use super::inheritance::wrong_type;

impl Ddl<'_> {
    pub(super) fn set_replica_identity(
        &mut self,
        table: &TableDescriptor,
        choice: &IdentityChoice,
    ) -> Result<()> {
        if table.kind != RelationKind::Table {
            let message =
                format!("ALTER action REPLICA IDENTITY cannot be performed on relation \"{}\"", table.name);
            return Err(wrong_type(message).detail("This operation is not supported for views."));
        }
        let identity = match choice {
            IdentityChoice::Plain(identity) => *identity,
            IdentityChoice::Index(name) => {
                let index = self.index_of_table(table, name)?;
                require_identifying(table, index)?;
                ReplicaIdentity::Index(index.oid)
            }
            IdentityChoice::Unknown(word) => {
                let message = format!("unrecognized replica identity \"{word}\" has no effect");
                let hint = "Use DEFAULT, FULL, NOTHING or USING INDEX.";
                self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message).hint(hint));
                return Ok(());
            }
        };
        if identity == table.replica_identity {
            return Ok(());
        }
        self.change_table(table.id, |table| table.replica_identity = identity)
    }

    fn index_of_table<'t>(&self, table: &'t TableDescriptor, name: &str) -> Result<&'t IndexDescriptor> {
        let own = table.indexes.iter().find(|index| index.name == name);
        own.ok_or_else(|| match self.catalog().relation(table.schema, name) {
            Some(Relation::Index(..)) => {
                wrong_type(format!("\"{name}\" is not an index for table \"{}\"", table.name))
            }
            Some(_) => wrong_type(format!("\"{name}\" is not an index")),
            None => {
                let message = format!("index \"{name}\" for table \"{}\" does not exist", table.name);
                Error::new(sqlstate::UNDEFINED_OBJECT, message)
            }
        })
    }
}

/// Each row must have other values in the columns of the index, at all times.
fn require_identifying(table: &TableDescriptor, index: &IndexDescriptor) -> Result<()> {
    let refused = |code: &'static str, kind: &str| -> Result<()> {
        Err(Error::new(code, format!("cannot use {kind} index \"{}\" as replica identity", index.name)))
    };
    if !(index.is_declared_unique() || index.rules.without_overlaps) {
        return refused(sqlstate::WRONG_OBJECT_TYPE, "non-unique");
    }
    if index.rules.deferrable {
        return refused(sqlstate::FEATURE_NOT_SUPPORTED, "non-immediate");
    }
    if index.keys.iter().any(|key| matches!(key.what, IndexKeyKind::Expression(..))) {
        return refused(sqlstate::FEATURE_NOT_SUPPORTED, "expression");
    }
    if index.predicate.is_some() {
        return refused(sqlstate::FEATURE_NOT_SUPPORTED, "partial");
    }
    let key = layout::key_columns(index);
    // No stream sends a hidden column.
    match table.columns.iter().find(|column| (column.nullable || column.hidden) && key.contains(&column.id)) {
        Some(column) => Err(wrong_type(format!(
            "index \"{}\" cannot be used as replica identity because column \"{}\" is {}",
            index.name,
            column.name,
            if column.hidden { "hidden" } else { "nullable" }
        ))),
        None => Ok(()),
    }
}
