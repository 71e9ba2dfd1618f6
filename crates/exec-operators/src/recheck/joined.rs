//! [`JoinedRows`]: the recheck for SELECT … FOR with a join.
//!
//! A result row is known by the keys of its locked rows. If one of them has changed, the plan runs again on the newest
//! versions of all of them. A table that is not locked can give several result rows the same keys. The new rows then
//! take the places of the old ones in turn, which keeps their order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::Key;
use base::map::HashMap;
use base::memory::Reservation;
use bytes::Bytes;
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use txn::Read;

use super::LockedTable;
use super::route::Route;
use crate::{Cx, Operator, row_bytes};

/// The keys of the locked rows in a result row.
pub(super) type RowKeys = Vec<Option<Key>>;

/// The results of the rechecks of one join.
pub(super) struct JoinedRows<'p> {
    route: Route<'p>,
    /// The new rows that have not taken the place of an old one yet.
    rechecked: BTreeMap<RowKeys, VecDeque<Vec<Datum>>>,
    /// For those whose recheck may lack partners: how many new rows have been returned. Each batch rechecks them again.
    partial: HashMap<RowKeys, usize>,
    memory: Reservation,
}

impl<'p> JoinedRows<'p> {
    pub fn new(route: Route<'p>, cx: &Cx<'_>) -> JoinedRows<'p> {
        JoinedRows {
            route,
            rechecked: BTreeMap::new(),
            partial: HashMap::default(),
            memory: cx.state.memory.reservation(),
        }
    }

    /// Replaces the rows of a batch that contain a changed row, or leaves them out. `changed` has the newest key and
    /// value for the key in the snapshot.
    pub async fn replace(
        &mut self,
        batch: Batch,
        tables: &[LockedTable<'_>],
        changed: &HashMap<Key, (Key, Bytes)>,
        cx: &mut Cx<'_>,
    ) -> Result<Batch> {
        let all = batch.rows().map(|row| keys_of(row, tables, cx)).collect::<Result<Vec<RowKeys>>>()?;
        let mut wanted = BTreeSet::new();
        for keys in &all {
            if keys.iter().flatten().any(|key| changed.contains_key(key))
                && (!self.rechecked.contains_key(keys) || self.partial.contains_key(keys))
            {
                wanted.insert(keys.clone());
            }
        }
        if !wanted.is_empty() {
            self.recheck(wanted, tables, changed, cx).await?;
        }
        let mut out = Batch::with_capacity(batch.width(), batch.len());
        for (row, keys) in batch.into_rows().zip(all) {
            if let Some(row) = self.rechecked.get_mut(&keys).map_or(Some(row), VecDeque::pop_front) {
                out.push(row);
                if let Some(returned) = self.partial.get_mut(&keys) {
                    *returned += 1;
                }
            }
        }
        Ok(out)
    }

    /// The rows that are left at the end, because a new version has more partners than the old one.
    pub fn into_rest(self) -> Option<Batch> {
        let mut rest = Batch::new(self.route.plan.columns.len());
        self.rechecked.into_values().flatten().for_each(|row| rest.push(row));
        (!rest.is_empty()).then_some(rest)
    }

    async fn recheck(
        &mut self,
        wanted: BTreeSet<RowKeys>,
        tables: &[LockedTable<'_>],
        changed: &HashMap<Key, (Key, Bytes)>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let keys: BTreeSet<Key> = wanted.iter().flatten().flatten().cloned().collect();
        let mut rows: Vec<(Key, Bytes)> = Vec::new();
        let mut unchanged: Vec<Key> = Vec::new();
        for key in keys {
            match changed.get(&key) {
                Some(newest) => rows.push(newest.clone()),
                None => unchanged.push(key),
            }
        }
        let values = cx.tx.get(&unchanged, Read::Query).await?;
        rows.extend(unchanged.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))));
        self.rechecked.extend(wanted.iter().map(|keys| (keys.clone(), VecDeque::new())));
        let old_keys: HashMap<&Key, &Key> = changed.iter().map(|(old, (new, _))| (new, old)).collect();
        let mut operator = self.route.rerun(self.route.plan, rows);
        while let Some(batch) = operator.next(cx).await? {
            for row in batch.into_rows() {
                let mut keys = keys_of(&row, tables, cx)?;
                for key in keys.iter_mut().flatten() {
                    if let Some(old) = old_keys.get(&*key) {
                        *key = Key::clone(old);
                    }
                }
                if wanted.contains(&keys) {
                    self.memory.grow(row_bytes(&row)).map_err(out_of_memory)?;
                    self.rechecked.entry(keys).or_default().push_back(row);
                }
            }
        }
        let is_partial = self.route.has_open_side(cx);
        for keys in wanted {
            let returned = self.partial.remove(&keys).unwrap_or(0);
            if let Some(rows) = self.rechecked.get_mut(&keys) {
                rows.drain(..returned.min(rows.len()));
            }
            if is_partial {
                self.partial.insert(keys, returned);
            }
        }
        Ok(())
    }
}

pub(super) fn keys_of(row: &[Datum], tables: &[LockedTable<'_>], cx: &Cx<'_>) -> Result<RowKeys> {
    tables.iter().map(|table| (table.key)(row, cx)).collect()
}
