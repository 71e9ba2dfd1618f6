//! [`Lookup`]: finds one row by a whole unique key, and locks it as the operators would.
//!
//! | the level | by the primary key alone | with a filter, or by another key |
//! |---|---|---|
//! | SERIALIZABLE | lock and read the row | the same, after the entry of the index; then filter |
//! | the weaker ones | lock and read its newest version | read, filter, lock; decline if the row has changed |

use std::borrow::Cow;
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{TableDescriptor, TableLayout};
use datum::row::Decoder;
use datum::{Batch, Datum, Result, RowLayout, apart};
use exec_state::basics::bounds::{self, Preconditions};
use exec_state::basics::error::not_obtained_in;
use exec_state::node::hot_rows::AccessPath;
use exec_state::node::pushdown;
use exec_state::session::counters::ScanTarget;
use exec_state::transaction::Tx;
use exec_state::transaction::kv::ChangedRows;
use proto::{BoxFuture, LockOptions};
use sql::plan::{Plan, PlanKind, Scan};
use sql_eval::program::Precheck;
use sql_eval::{EvalContext, Expr, key_bound};
use txn::{Read, WantedValues};

use super::Layouts;
use crate::Cx;
use crate::dml::boxed;
use crate::get_rows::get_rows;
use crate::recheck::is_by_key;

/// A scan that finds at most one row.
pub(super) struct Lookup {
    pub scan: Scan,
    pub layout: Arc<TableLayout>,
    pub target: ScanTarget,
    /// Decodes the columns of the filter and of the output.
    decoder: Decoder,
    path: AccessPath,
    index: Option<UniqueIndex>,
    /// The filter needs nothing but its row and the parameters.
    has_fixed_filter: bool,
}

/// A secondary index.
struct UniqueIndex {
    layout: Arc<RowLayout>,
    decoder: Decoder,
    /// Its entries have all columns that are needed.
    is_covering: bool,
}

/// The outcome of a lookup.
pub(super) enum Found {
    /// Its primary key, and the output of the scan.
    Row(Key, Batch),
    Nothing,
    /// The operators must look again.
    Declined,
}

impl Lookup {
    /// `None` unless the scan names one whole unique key. The caller minds its limit.
    pub fn compile(scan: &Scan, layouts: Layouts<'_>) -> Option<Lookup> {
        let ([bound], descriptor) = (scan.bounds.as_slice(), scan.table.index(scan.index)?) else {
            return None;
        };
        let is_point = bound.eq.len() >= descriptor.keys.len()
            && bound.any.is_none()
            && !bound.has_range()
            && !bound.is_null;
        if !is_point
            || scan.skips_locked
            || scan.searches()
            || scan.finds_homes()
            || scan.table.is_unpopulated()
        {
            return None;
        }
        let layout = layouts(&scan.table)?;
        let filtered = scan.filter.as_ref().map(Expr::columns).unwrap_or_default();
        let mut needed = vec![false; scan.table.columns.len()];
        for column in scan.output.iter().copied().chain(filtered.iter().map(|column| *column as usize)) {
            *needed.get_mut(column)? = true;
        }
        let index = match catalog::layout::is_primary_index(&scan.table, scan.index) {
            true if bound.eq.len() == layout.primary.key.len() => None,
            true => return None,
            false => {
                let index = layout.index(scan.index).filter(|index| index.unique)?;
                let is_covered = |column: usize| index.covered.get(column) == Some(&true);
                // A scan applies such a filter to the entry, and so neither reads nor locks a row that fails it.
                let filters_entry = filtered.iter().any(|column| is_covered(*column as usize));
                let is_one_key = index.layout.unique_prefix == Some(bound.eq.len() as u32)
                    && index.layout.shards.is_none()
                    && index.layout.buckets.is_none();
                if filters_entry || !is_one_key || layout.primary.regions().is_some() {
                    return None;
                }
                let mut decoded: Vec<bool> =
                    (0..needed.len()).map(|at| needed[at] && is_covered(at)).collect();
                let is_covering = decoded == needed;
                layout.key_ordinals.iter().for_each(|at| decoded[*at] = true);
                decoded.resize(index.layout.width as usize, false);
                let decoder = index.layout.decoder(Some(&decoded));
                Some(UniqueIndex { layout: index.layout.clone(), decoder, is_covering })
            }
        };
        Some(Lookup {
            scan: scan.clone(),
            target: ScanTarget::lookup(scan),
            decoder: layout.primary.decoder(Some(&needed)),
            path: AccessPath::new(&layout.table, &needed),
            has_fixed_filter: scan.filter.iter().all(needs_no_session),
            index,
            layout,
        })
    }

    /// The same for the input of UPDATE or DELETE.
    pub fn of_target(input: &Plan, table: &TableDescriptor, layouts: Layouts<'_>) -> Option<Lookup> {
        let PlanKind::Scan(scan) = &input.kind else { return None };
        let is_whole = scan.table.id == table.id
            && scan.limit.is_none()
            && scan.output.iter().copied().eq(0..table.columns.len());
        Lookup::compile(is_whole.then_some(scan)?, layouts)
    }

    pub fn is_by_primary_key(&self) -> bool {
        self.index.is_none()
    }

    /// Whether it reads by the primary key, and can be evaluated without a session.
    pub fn is_plain(&self) -> bool {
        let mut parts = self.scan.bounds[0].eq.iter().zip(&self.layout.primary.key);
        self.is_by_primary_key()
            && self.has_fixed_filter
            && parts.all(|(value, key)| needs_no_session(value) && !key_bound::needs_zone(value.ty(), key.ty))
    }

    /// Whether a row that it has waited for may no longer be the one that it looks for.
    pub fn may_need_recheck(&self, cx: &Cx<'_>) -> bool {
        cx.tx.txn().rules().rechecks_after_wait && !is_by_key(&self.scan)
    }

    /// The key in its index. `None` if no row can have it.
    pub fn key(&self, eval: &EvalContext<'_>) -> Result<Option<Key>> {
        let layout = self.index.as_ref().map_or(&self.layout.primary, |index| &index.layout);
        let preconditions = Preconditions::of_scan(&self.scan.bounds, self.scan.filter.as_ref());
        let values = bounds::key_values(layout, &self.scan.bounds[0].eq, &preconditions, &[], eval)?;
        values.map(|values| layout.encode_key_prefix(&values).map(Key::from)).transpose()
    }

    /// All columns of a stored row. Those that are not needed are NULL.
    pub fn decode(&self, key: &Key, value: &Bytes) -> Result<Vec<Datum>> {
        let mut row = Vec::with_capacity(self.layout.table.columns.len());
        self.decoder.decode(key.as_bytes(), value, &mut row)?;
        Ok(row)
    }

    /// False if a stored row with references fails the filter before that needs a large value.
    pub fn may_pass(&self, key: &Key, value: &[u8], filter: Option<&Expr>, eval: &EvalContext<'_>) -> bool {
        filter.is_none() || Precheck::new(&self.layout.primary, filter).may_pass(key.as_bytes(), value, eval)
    }

    /// Gives such a row the large values that [`Lookup::decode`] needs.
    pub fn with_large_values<'a>(
        &'a self,
        key: &'a Key,
        value: Bytes,
        read: Read,
        tx: &'a mut Tx,
    ) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            let is_needed = |id: u32| self.decoder.needs_column(id);
            let wanted = WantedValues::new(&self.layout.primary, is_needed, &self.scan.carried);
            tx.row_with_values(&wanted, key, value, read).await
        })
    }

    /// Finds the row, and locks it if there is a lock.
    pub async fn find(&self, lock: Option<LockOptions>, cx: &mut Cx<'_>) -> Result<Found> {
        let filter = match &self.scan.filter {
            Some(filter) if !self.has_fixed_filter => Some(Cow::Owned(pushdown::fold(filter, &cx.eval())?)),
            filter => filter.as_ref().map(Cow::Borrowed),
        };
        let Some(mut key) = cx.waiting(|cx| self.key(&cx.eval())).await? else { return Ok(Found::Nothing) };
        let mut row = None;
        if let Some(index) = &self.index {
            // A scan of a far index brings the row with the entry.
            if cx.tx.is_far(&key, &key.next()) {
                return Ok(Found::Declined);
            }
            let Some(entry) = boxed(self.read_entry(index, key, cx)).await? else {
                return Ok(Found::Nothing);
            };
            key = self.layout.row_key(&entry)?;
            row = (index.is_covering && lock.is_none()).then_some(entry);
        }
        let late_lock = lock.filter(|_| self.may_need_recheck(cx));
        let in_table = |error| not_obtained_in(error, &self.scan.table.name);
        if row.is_none() {
            let lock = lock.filter(|_| late_lock.is_none());
            row = self.read_row(&key, lock, filter.as_deref(), cx).await.map_err(in_table)?;
        }
        let Some(row) = row else { return Ok(Found::Nothing) };
        if let Some(filter) = &filter
            && !cx.waiting(|cx| filter.eval_bool(&row, &cx.eval())).await?
        {
            return Ok(Found::Nothing);
        }
        if let Some(lock) = late_lock {
            let changed = boxed(cx.tx.lock_and_compare(std::slice::from_ref(&key), lock)).await;
            let ChangedRows { rows, untraced } = changed.map_err(in_table)?;
            if let Some(changed) = rows.first() {
                // The key of a deleted row is free again. The operators would wait for whoever has taken it.
                let is_deleted = changed.newest.is_none() && untraced.is_none();
                return Ok(if is_deleted { Found::Nothing } else { Found::Declined });
            }
        }
        Ok(Found::Row(key, pick(&row, &self.scan.output)))
    }

    async fn read_entry(&self, index: &UniqueIndex, key: Key, cx: &mut Cx<'_>) -> Result<Option<Vec<Datum>>> {
        let value = cx.tx.get(std::slice::from_ref(&key), Read::Query).await?.pop().flatten();
        cx.counters().scanned(self.target, 1, value.is_some().into());
        let Some(value) = value else { return Ok(None) };
        let mut entry = Vec::with_capacity(index.layout.width as usize);
        index.decoder.decode(key.as_bytes(), &value, &mut entry)?;
        Ok(Some(entry))
    }

    /// It may leave out a row that fails the filter.
    async fn read_row(
        &self,
        key: &Key,
        lock: Option<LockOptions>,
        filter: Option<&Expr>,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Vec<Datum>>> {
        let keys = std::slice::from_ref(key);
        let mut values = match lock {
            None => boxed(get_rows(self.path, keys, cx)).await?,
            // A row that has moved no longer has the one key that the statement names.
            Some(lock) if cx.tx.txn().rules().rechecks_after_wait => {
                cx.tx.lock_newest(keys, lock, false, &mut Vec::new()).await?
            }
            Some(lock) => cx.tx.get(keys, Read::Lock(lock)).await?,
        };
        let value = values.pop().flatten();
        match self.index {
            Some(_) => cx.counters().fetched(self.target, 1),
            None => cx.counters().scanned(self.target, 1, value.is_some().into()),
        }
        let Some(mut value) = value else { return Ok(None) };
        if apart::has_references(&value) {
            if !self.may_pass(key, &value, filter, &cx.eval()) {
                return Ok(None);
            }
            value =
                self.with_large_values(key, value, lock.map_or(Read::Query, Read::Lock), &mut cx.tx).await?;
        }
        self.decode(key, &value).map(Some)
    }
}

/// A batch with these columns of one row.
pub(super) fn pick(row: &[Datum], columns: &[usize]) -> Batch {
    let mut batch = Batch::with_capacity(columns.len(), 1);
    batch.push(columns.iter().map(|column| row[*column].clone()));
    batch
}

/// Whether an expression needs nothing but its row and the parameters.
pub(super) fn needs_no_session(expr: &Expr) -> bool {
    expr.volatility() == datum::volatility::Volatility::Immutable && !expr.calls_routine()
}
