//! What all plugins ask of a change: whether it is wanted, and what PostgreSQL would know of its old row.

use catalog::{ReplicaIdentity, TableDescriptor};
use change_streams::{Cause, RowChange};
use datum::Datum;

/// A value for each kind of change that a consumer wants.
pub(super) struct Actions<T> {
    pub insert: Option<T>,
    pub update: Option<T>,
    pub delete: Option<T>,
}

impl<T> Actions<T> {
    /// The one that decides on a change. The deletes and inserts that stand for something else share theirs: without
    /// the deletes a consumer would have rows twice, and without the inserts it would lose them.
    pub fn of(&self, change: &RowChange, cause: Cause) -> Option<&T> {
        match (cause, change) {
            (Cause::Rewrite, _) => self.insert.as_ref().or(self.update.as_ref()).or(self.delete.as_ref()),
            (Cause::SplitUpdate, _) | (Cause::Statement, RowChange::Update { .. }) => self.update.as_ref(),
            (Cause::Statement, RowChange::Insert(_)) => self.insert.as_ref(),
            (Cause::Statement, RowChange::Delete(_)) => self.delete.as_ref(),
        }
    }
}

/// The columns by which a consumer finds an old row. The hidden key of a table is never one of them.
pub(super) enum Identity {
    Nothing,
    /// Positions in the row.
    Key(Vec<usize>),
    Full,
}

impl Identity {
    pub fn of(table: &TableDescriptor) -> Identity {
        if table.replica_identity == ReplicaIdentity::Full {
            return Identity::Full;
        }
        let key: Vec<usize> =
            table.identity_columns().into_iter().filter_map(|id| table.column_ordinal(id)).collect();
        if key.is_empty() { Identity::Nothing } else { Identity::Key(key) }
    }

    /// A delete that belongs to an insert must name its row, even if the table has no identity.
    pub fn for_cause(&self, cause: Cause) -> &Identity {
        static FULL: Identity = Identity::Full;
        if self.is_nothing() && cause != Cause::Statement { &FULL } else { self }
    }

    pub fn is_nothing(&self) -> bool {
        matches!(self, Identity::Nothing)
    }

    pub fn contains(&self, ordinal: usize) -> bool {
        match self {
            Identity::Nothing => false,
            Identity::Key(key) => key.contains(&ordinal),
            Identity::Full => true,
        }
    }

    /// Whether an update comes with its old row.
    pub fn shows_old_row(&self, old: &[Datum], new: &[Datum]) -> bool {
        match self {
            Identity::Nothing => false,
            Identity::Key(key) => key.iter().any(|at| !is_identical(&old[*at], &new[*at])),
            Identity::Full => true,
        }
    }
}

/// Stricter than `=`: 1.0 differs from 1.00, because a consumer may compare their texts.
fn is_identical(a: &Datum, b: &Datum) -> bool {
    let stored = |value: &Datum| {
        let mut bytes = Vec::new();
        datum::codec::put_datum(&mut bytes, value);
        bytes
    };
    match a {
        Datum::Int4(_) | Datum::Int8(_) | Datum::Uuid(_) | Datum::Text(_) => a == b,
        _ => stored(a) == stored(b),
    }
}
