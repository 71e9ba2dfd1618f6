//! [`NetChanges`]: what a run of changes does to each key of one table, so that three statements can do it all (U6).
//!
//! The deletes come first, then the updates, then the inserts. The result is the state after the run. That was a state
//! of the publisher, so it violates no unique key, and a statement removes all old keys before it checks the new ones.

use std::collections::BTreeMap;

use datum::{Batch, Datum};
use exec::{ReplicaChanges, RowAddress};

/// The values of the columns that the publisher sends. `None` is unchanged.
pub(super) type Line = Vec<Option<Datum>>;

/// The local primary key of a row.
pub(super) struct PrimaryKey {
    pub values: Vec<Datum>,
    /// The same for keys of the same row.
    pub encoded: Vec<u8>,
}

#[derive(Default)]
pub(super) struct NetChanges {
    /// In the order of their first changes.
    entries: Vec<Entry>,
    positions: BTreeMap<Vec<u8>, usize>,
}

#[derive(Default)]
struct Entry {
    key: Vec<Datum>,
    /// What happens to the row that has the key before the run.
    old: Option<Fate>,
    /// The row that the run inserts afterwards.
    new: Option<Line>,
}

enum Fate {
    Update(Line),
    Delete,
}

impl NetChanges {
    /// Whether the run inserts a row with this key. A second one must be in the next run, where it is a conflict.
    pub fn inserts(&self, key: &PrimaryKey) -> bool {
        self.positions.get(&key.encoded).is_some_and(|at| self.entries[*at].new.is_some())
    }

    /// Whether the run changes the row with this key.
    pub fn touches(&self, key: &PrimaryKey) -> bool {
        self.positions.contains_key(&key.encoded)
    }

    /// A row without a key cannot be changed in the same run.
    pub fn insert(&mut self, key: Option<PrimaryKey>, line: Line) {
        match key {
            Some(key) => self.entry(key).new = Some(line),
            None => self.entries.push(Entry { new: Some(line), ..Entry::default() }),
        }
    }

    /// The key must stay the same.
    pub fn update(&mut self, key: PrimaryKey, line: Line) {
        let entry = self.entry(key);
        match (&mut entry.new, &mut entry.old) {
            (Some(earlier), _) | (None, Some(Fate::Update(earlier))) => {
                for (place, value) in earlier.iter_mut().zip(line).filter(|(_, value)| value.is_some()) {
                    *place = value;
                }
            }
            (None, Some(Fate::Delete)) => {}
            (None, old) => *old = Some(Fate::Update(line)),
        }
    }

    pub fn delete(&mut self, key: PrimaryKey) {
        let entry = self.entry(key);
        if entry.new.take().is_none() {
            entry.old = Some(Fate::Delete);
        }
    }

    /// Ends the run. `width` is that of its lines.
    pub fn take(&mut self, width: usize) -> Vec<ReplicaChanges> {
        let (mut deletes, mut updates, mut inserts) = (Vec::new(), Vec::new(), Batch::new(width));
        for Entry { key, old, new } in std::mem::take(self).entries {
            match old {
                Some(Fate::Delete) => deletes.push(RowAddress::Values(key)),
                Some(Fate::Update(line)) => updates.push((RowAddress::Values(key), line)),
                None => {}
            }
            if let Some(line) = new {
                inserts.push(line.into_iter().map(Option::unwrap_or_default));
            }
        }
        let statements = [
            (!deletes.is_empty()).then_some(ReplicaChanges::Delete(deletes)),
            (!updates.is_empty()).then_some(ReplicaChanges::Update(updates)),
            (!inserts.is_empty()).then_some(ReplicaChanges::Insert(inserts)),
        ];
        statements.into_iter().flatten().collect()
    }

    fn entry(&mut self, key: PrimaryKey) -> &mut Entry {
        let at = *self.positions.entry(key.encoded).or_insert(self.entries.len());
        if at == self.entries.len() {
            self.entries.push(Entry { key: key.values, ..Entry::default() });
        }
        &mut self.entries[at]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Row = Option<Vec<Datum>>;

    fn update(row: &mut Row, line: Line) {
        for (place, value) in row.iter_mut().flatten().zip(line) {
            *place = value.unwrap_or_else(|| place.clone());
        }
    }

    /// All runs of five changes of one key that have no conflict, on a row that exists or is missing.
    #[test]
    fn a_run_has_the_effect_of_its_changes() {
        let key = || PrimaryKey { values: Vec::new(), encoded: Vec::new() };
        for run in 0..2 * 4_i32.pow(5) {
            let first: Row = (run % 2 == 0).then(|| vec![Datum::Null, Datum::Null]);
            let (mut one_by_one, mut at_once, mut net) = (first.clone(), first, NetChanges::default());
            for step in 0..5 {
                let value = Some(Datum::Int4(step));
                match run / 2 / 4_i32.pow(step as u32) % 4 {
                    0 if one_by_one.is_none() => {
                        one_by_one = Some(vec![Datum::Int4(step); 2]);
                        net.insert(Some(key()), vec![value; 2]);
                    }
                    0 | 1 => {
                        one_by_one = None;
                        net.delete(key());
                    }
                    kind => {
                        let line = if kind == 2 { vec![value, None] } else { vec![None, value] };
                        update(&mut one_by_one, line.clone());
                        net.update(key(), line);
                    }
                }
            }
            for statement in net.take(2) {
                match statement {
                    ReplicaChanges::Delete(_) => at_once = None,
                    ReplicaChanges::Update(mut rows) => update(&mut at_once, rows.remove(0).1),
                    ReplicaChanges::Insert(rows) => assert!(at_once.replace(rows.row(0).to_vec()).is_none()),
                }
            }
            assert_eq!(at_once, one_by_one, "{run}");
        }
    }
}
