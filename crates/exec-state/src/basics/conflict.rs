//! Errors for conflicts between transactions that reach a client. They name the table and the key, never its bytes.

use base::Key;
use catalog::{Descriptor, SessionCatalog, keys, layout::SYSTEM_PREFIX};
use datum::{Error, FormatSettings};
pub use txn::sql_error::serialization_failure;

use crate::basics::table_key::{TableKey, may_see_index};

/// The hint of 40001 at a weaker level than SERIALIZABLE.
pub const RETRY_HINT: &str = "Retry the transaction from its first statement.";

/// The error 40001 for a statement that needs the present rows of a table, which a kept snapshot lacks (SI5).
pub fn newer_storage() -> Error {
    serialization_failure().detail("A table was rewritten, truncated or loaded after the snapshot was taken.")
}

/// Adds the detail to the error of a conflict: which row or table it is about, as far as the catalog knows it.
pub fn explain(
    error: Error,
    conflict: &txn::Error,
    catalog: &SessionCatalog,
    settings: &FormatSettings,
) -> Error {
    let (key, what) = match conflict {
        txn::Error::Conflict { key, blocker: None, .. } => (key, "was changed by another transaction"),
        txn::Error::Conflict { key, .. } => (key, "is being changed by another transaction"),
        txn::Error::Deadlock { key } => (key, "is locked by a transaction that waits for this one"),
        _ => return error,
    };
    if key.as_bytes().starts_with(&[SYSTEM_PREFIX]) {
        let is_descriptor = keys::descriptors().contains(key.as_bytes());
        let id = is_descriptor.then(|| keys::descriptor_id(key)).flatten().or(keys::change_marker_id(key));
        return match id.and_then(|id| catalog.snapshot.get(id)) {
            Some(Descriptor::Table(table)) => {
                error.detail(format!("The definition of table \"{}\" {what}.", table.name))
            }
            _ => error.detail(format!("The catalog {what}.")),
        };
    }
    let Some(found) = TableKey::decode(key, catalog) else { return unnamed(error, key, what) };
    let table = found.table;
    let schema = catalog.snapshot.schema_by_id(table.schema).map(|schema| schema.name.clone());
    let is_hidden = catalog
        .rights
        .as_ref()
        .zip(found.index)
        .is_some_and(|(rights, index)| !may_see_index(table, index, rights));
    let detail = match found.text(settings).filter(|_| !is_hidden) {
        Some(key) => format!("Key {key} of table \"{}\" {what}.", table.name),
        None => format!("A row of table \"{}\" {what}.", table.name),
    };
    error.detail(detail).table(schema.unwrap_or_default(), &table.name)
}

/// The detail without the key: its table was dropped, for example.
fn unnamed(error: Error, key: &Key, what: &str) -> Error {
    // A conflict about the transaction itself has no key.
    if *key == Key::MIN { error } else { error.detail(format!("A row that the transaction uses {what}.")) }
}

#[cfg(test)]
mod tests {
    use base::Timestamp;
    use catalog::Snapshot;
    use catalog::testing::table;
    use datum::settings::default_settings;

    use super::*;

    #[test]
    fn the_key_of_a_dropped_table_is_left_out() {
        let table = table();
        let layout = catalog::layout::row_layout(&table, table.indexes[0].id).expect("has an index");
        let key = Key::from(layout.encode_key_prefix(&[datum::Datum::text("é")]).expect("encodes"));
        let conflict = txn::Error::Conflict { key, read_ts: Timestamp::ZERO, blocker: None };
        let detail = |snapshot: Snapshot| {
            let catalog = SessionCatalog::new(snapshot.into(), table.database, "root", "", None);
            let error = explain(serialization_failure(), &conflict, &catalog, default_settings());
            error.fields().detail.clone().unwrap_or_default()
        };
        let mut snapshot = Snapshot::default();
        assert_eq!(
            detail(snapshot.clone()),
            "A row that the transaction uses was changed by another transaction."
        );
        snapshot.put(table.id, Descriptor::Table(table.clone().into()));
        assert_eq!(detail(snapshot), "Key (lower(a))=(é) of table \"t\" was changed by another transaction.");
    }
}
