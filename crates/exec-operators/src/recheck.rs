//! READ COMMITTED: locks the rows that a statement has found in its snapshot, and evaluates it again on those that have
//! changed since. PostgreSQL calls this EvalPlanQual.
//!
//! ```text
//!   the locked row is         then
//!   unchanged                 it is returned
//!   changed                   mostly the plan runs again on its newest version: see `Strategy`
//!   deleted                   it is left out
//!   moved to another key      it is locked there, and counts as changed
//! ```
//! A recheck reads all other rows at the statement's snapshot. A row that no longer qualifies stays locked.

mod joined;
mod merge_join;
mod refill;
mod rerun;
mod route;
mod strategy;
mod substitutes;

use base::Key;
use base::map::{HashMap, HashSet};
use bytes::Bytes;
use catalog::TableDescriptor;
use datum::{Batch, Datum, Result, apart};
use exec_state::basics::error::not_obtained_in;
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::kv::{ChangedRow, ChangedRows};
use proto::{LockOptions, LockStrength};
use sql::plan::{Plan, PlanKind, Scan};

use self::joined::JoinedRows;
pub(crate) use self::merge_join::{MergeRecheck, matched_key};
use self::refill::Refill;
pub(crate) use self::rerun::{Reruns, keep_or_replay};
use self::route::Route;
pub(crate) use self::route::may_vary;
use self::strategy::Strategy;
pub(crate) use self::substitutes::{Substitutes, looked_up, scanned, substituted};
use super::{BATCH_BYTES, BATCH_ROWS, BoxOperator, Cx, Next, Operator, build};

base::threshold! {
    /// A READ COMMITTED transaction with more row locks than this locks the tables that it changes in bulk, because
    /// row locks take memory.
    pub(crate) LOCKED_ROWS_MAX: usize = 1_000_000, Count "contention.read_committed_row_locks", drawn 4..=512;
    /// After this many rechecks, UPDATE, DELETE and MERGE collect the changed rows of several batches. Each recheck
    /// reads the other side of a join again.
    pub(crate) PROMPT_RECHECKS_MAX: usize = 2, Count "sql.prompt_rechecks", drawn 0..=1;
}

/// Finds the key of a table's row in a row of a plan. `None` on the outer side of a join.
pub(crate) type KeyOf<'p> = Box<dyn Fn(&[Datum], &Cx<'_>) -> Result<Option<Key>> + Send + Sync + 'p>;

/// A table whose rows are locked.
pub(crate) struct LockedTable<'p> {
    pub table: &'p TableDescriptor,
    pub lock: LockOptions,
    pub key: KeyOf<'p>,
    /// For SELECT … FOR: a column of the plan that comes from the table's primary key.
    pub key_column: Option<usize>,
}

/// Why rows are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// FOR UPDATE and similar clauses.
    Hold,
    /// UPDATE and DELETE.
    Change,
}

/// The rows of a plan, locked, and as they are then.
pub(crate) struct LockNewest<'p> {
    plan: &'p Plan,
    input: BoxOperator<'p>,
    tables: Vec<LockedTable<'p>>,
    purpose: Purpose,
    /// Rows that are not locked yet.
    rest: Option<Batch>,
    /// A row because of which the statement must run again.
    stale: Option<Key>,
    /// The number of rows that it has got from its input.
    rows_found: usize,
    has_table_lock: bool,
    rechecks: usize,
    /// The newest versions of locked rows that still need their recheck.
    pending: Vec<(Key, Bytes)>,
    is_open: bool,
    is_input_done: bool,
    /// Set once SELECT … FOR with a join has met a changed row.
    joined: Option<JoinedRows<'p>>,
    /// Set if the input of SELECT … FOR has a limit.
    refill: Option<Box<Refill<'p>>>,
    /// For a join: the rows that were unchanged when FOR KEY SHARE locked them. They may change later, but the join must
    /// return one version of each.
    key_shared: Option<HashSet<Key>>,
}

impl<'p> LockNewest<'p> {
    pub fn new(plan: &'p Plan, tables: Vec<LockedTable<'p>>, purpose: Purpose) -> LockNewest<'p> {
        LockNewest {
            plan,
            input: build(plan),
            tables,
            purpose,
            rest: None,
            stale: None,
            rows_found: 0,
            has_table_lock: false,
            rechecks: 0,
            pending: Vec::new(),
            is_open: false,
            is_input_done: false,
            joined: None,
            refill: None,
            key_shared: None,
        }
    }

    fn route(&self) -> Option<Route<'p>> {
        match self.purpose {
            Purpose::Hold => strategy::held_route(self.plan, &self.tables),
            Purpose::Change => strategy::target_route(self.plan, self.tables[0].table),
        }
    }

    /// Before the input begins: keeps what a recheck will need.
    fn open(&mut self, cx: &mut Cx<'_>) {
        if cx.tx.txn().keeps_snapshot() || is_whole_scan(self.plan) {
            return;
        }
        let Some(route) = self.route() else { return };
        route.keep_sides(cx);
        if self.purpose == Purpose::Change {
            return;
        }
        self.refill = Refill::of(&route).map(Box::new);
        if self.refill.as_ref().is_some_and(|refill| !refill.has_own_limit && refill.sorts_effects()) {
            self.begin_refill();
        }
        let shares_keys = self.tables.iter().any(|table| table.lock.strength == LockStrength::KeyShare);
        self.key_shared = (shares_keys && strategy::is_join(self.plan, &self.tables)).then(HashSet::default);
    }

    fn begin_refill(&mut self) {
        if let Some(input) = self.refill.as_mut().and_then(|refill| refill.begin()) {
            (self.input, self.rest) = (input, None);
        }
    }

    /// Locks the rows of a batch. Returns them as they are now, unless it sets `stale`.
    async fn lock(&mut self, mut batch: Batch, cx: &mut Cx<'_>) -> Result<Batch> {
        if let Some(refill) = &mut self.refill {
            batch = refill.new_rows(batch, &self.tables, cx)?;
        }
        let (found, mut first_changed) = (batch.len(), None);
        self.rows_found += found;
        // The rows that a join rechecks together, once all its tables are locked.
        let mut updated: HashMap<Key, (Key, Bytes)> = HashMap::default();
        for at in 0..self.tables.len() {
            let table = &self.tables[at];
            let keys = batch.rows().filter_map(|row| (table.key)(row, cx).transpose());
            let mut keys = keys.collect::<Result<Vec<Key>>>()?;
            let has_too_many = cx.tx.txn().locked_rows() > LOCKED_ROWS_MAX.get();
            let is_bulk = self.purpose == Purpose::Change && self.rows_found >= BATCH_ROWS.get();
            // Joined guards also cover the rows in between, so any writer of the table could fail the commit.
            if is_bulk && !self.has_table_lock && (has_too_many || cx.tx.txn().is_short_of_guards()) {
                cx.lock_instead_of_rows(table.table.id).await?;
                self.has_table_lock = true;
            }
            if self.has_table_lock && has_too_many {
                cx.tx.require_snapshot_versions(&keys).await?;
                keys.into_iter().for_each(|key| cx.tx.add_read(base::Span::point(key)));
                continue;
            }
            let key_shared =
                self.key_shared.as_mut().filter(|_| table.lock.strength == LockStrength::KeyShare);
            if let Some(shared) = &key_shared {
                keys.retain(|key| !shared.contains(key));
            }
            let changed = cx.tx.lock_and_compare(&keys, table.lock).await;
            let ChangedRows { rows: mut changed, untraced } =
                changed.map_err(|error| not_obtained_in(error, &table.table.name))?;
            if let Some(shared) = key_shared {
                shared.extend(keys);
                changed.iter().for_each(|row| _ = shared.remove(&row.key));
            }
            if changed.is_empty() || self.stale.is_some() || planted::on(Bug::SkipRecheck) {
                continue;
            }
            first_changed = Some(changed[0].key.clone());
            // A change that cannot restart fails, rather than miss a row.
            let restarts = cx.state.may_restart || self.purpose == Purpose::Change;
            if untraced.is_some() && restarts {
                self.stale = untraced;
                continue;
            }
            if self.purpose == Purpose::Hold
                && self.joined.is_none()
                && strategy::is_join(self.plan, &self.tables)
            {
                self.joined = self.route().map(|route| JoinedRows::new(route, cx));
            }
            if self.joined.is_some() {
                updated.extend(changed.iter().filter_map(|row| Some((row.key.clone(), row.newest.clone()?))));
                changed.retain(|row| row.newest.is_none());
            }
            if !changed.is_empty() {
                batch = Box::pin(self.replace_changed(at, batch, changed, cx)).await?;
            }
        }
        if let Some(joined) = self.joined.as_mut().filter(|_| !updated.is_empty() && self.stale.is_none()) {
            batch = Box::pin(joined.replace(batch, &self.tables, &updated, cx)).await?;
        }
        if self.purpose == Purpose::Hold && batch.len() < found && self.stale.is_none() {
            // A limited input lacks the rows that take the places of those left out.
            let must_restart = match &self.refill {
                Some(refill) => refill.has_own_limit,
                None => {
                    self.route().is_none()
                        && self.plan.subtree().into_iter().any(|it| route::limit_of(it).is_some())
                }
            };
            match must_restart {
                true => self.stale = first_changed.filter(|_| cx.state.may_restart),
                false => self.begin_refill(),
            }
        }
        Ok(batch)
    }

    /// Replaces the rows of a batch in which a row of the table at this position has changed, or leaves them out.
    async fn replace_changed(
        &mut self,
        table: usize,
        batch: Batch,
        changed: Vec<ChangedRow>,
        cx: &mut Cx<'_>,
    ) -> Result<Batch> {
        // The new rows of the plan by the old keys, and the old keys by the new ones.
        let mut newest: HashMap<Key, Option<Vec<Datum>>> = HashMap::default();
        let mut old_keys: HashMap<Key, Key> = HashMap::default();
        for row in changed {
            old_keys.extend(row.newest.as_ref().map(|(key, _)| (key.clone(), row.key.clone())));
            self.pending.extend(row.newest);
            newest.insert(row.key, None);
        }
        if self.purpose == Purpose::Hold || self.rechecks < PROMPT_RECHECKS_MAX.get() {
            let rechecked = self.recheck(cx).await?;
            for row in rechecked.into_rows() {
                let key = (self.tables[table].key)(&row, cx)?.and_then(|key| old_keys.remove(&key));
                newest.extend(key.map(|key| (key, Some(row))));
            }
        }
        let mut out = Batch::with_capacity(batch.width(), batch.len());
        for row in batch.into_rows() {
            let key = (self.tables[table].key)(&row, cx)?;
            if let Some(row) = key.and_then(|key| newest.get_mut(&key)).map_or(Some(row), Option::take) {
                out.push(row);
            }
        }
        Ok(out)
    }

    /// What the plan makes of the pending rows: at most one row for each. It may set `stale` instead.
    async fn recheck(&mut self, cx: &mut Cx<'_>) -> Result<Batch> {
        let mut out = Batch::new(self.plan.columns.len());
        let mut rows = std::mem::take(&mut self.pending);
        if rows.is_empty() {
            return Ok(out);
        }
        let target = &self.tables[0];
        // An UPDATE that gets a ctid from its client uses it as the key that it is.
        let is_update_by_key =
            matches!(self.plan.kind, PlanKind::Scan(_)) && target.lock.strength == LockStrength::NoKeyUpdate;
        let strategy = |route: &Route<'_>| match self.purpose == Purpose::Hold || is_update_by_key {
            true => Strategy::Recheck,
            false => Strategy::of(route, target.table),
        };
        let route = match self.route().map(|route| (strategy(&route), route)) {
            Some((Strategy::Recheck, route)) => route,
            Some((Strategy::Skip, _)) => return Ok(out),
            Some((Strategy::Restart, _)) | None => {
                self.stale = Some(rows.swap_remove(0).0);
                return Ok(out);
            }
        };
        base::sometimes!("a locked row was evaluated again under READ COMMITTED");
        self.rechecks += 1;
        let mut unanswered: HashSet<Key> = rows.iter().map(|(key, _)| key.clone()).collect();
        let mut operator = route.rerun(self.plan, rows);
        while let Some(batch) = operator.next(cx).await? {
            for row in batch.into_rows() {
                if (self.tables[0].key)(&row, cx)?.is_some_and(|key| unanswered.remove(&key)) {
                    out.push(row);
                }
            }
        }
        Ok(out)
    }

    fn is_recheck_due(&self) -> bool {
        !self.pending.is_empty()
            && self.stale.is_none()
            && (self.is_input_done
                || are_enough_to_recheck(self.pending.iter().map(|(_, value)| apart::whole_len(value))))
    }
}

/// Whether changed rows of these sizes fill a batch.
pub(crate) fn are_enough_to_recheck(sizes: impl ExactSizeIterator<Item = usize>) -> bool {
    sizes.len() >= BATCH_ROWS.get() || sizes.sum::<usize>() >= BATCH_BYTES.get()
}

impl Operator for LockNewest<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            // The hint is for this operator, and must not reach the input.
            let wanted = std::mem::replace(&mut cx.state.rows_wanted, u64::MAX);
            let wanted = if self.purpose == Purpose::Hold { wanted } else { u64::MAX };
            if !std::mem::replace(&mut self.is_open, true) {
                self.open(cx);
            }
            loop {
                if self.is_recheck_due() {
                    let rechecked = Box::pin(self.recheck(cx)).await?;
                    if !rechecked.is_empty() {
                        return Ok(Some(rechecked));
                    }
                }
                if self.is_input_done {
                    break;
                }
                let batch = match self.rest.take() {
                    None => self.input.next(cx).await?,
                    rest => rest,
                };
                let Some(batch) = batch else {
                    self.is_input_done = true;
                    continue;
                };
                let (now, later) = super::split(batch, usize::try_from(wanted).unwrap_or(usize::MAX).max(1));
                self.rest = later;
                let locked = self.lock(now, cx).await?;
                match self.stale {
                    None if !locked.is_empty() => return Ok(Some(locked)),
                    Some(_) if wanted != u64::MAX => break,
                    // Before a restart the other rows are locked too, or each of them could cause another one.
                    _ => cx.yield_point().await?,
                }
            }
            let rest = self.joined.take().and_then(JoinedRows::into_rest);
            self.stale.take().map_or(Ok(rest), |key| Err(cx.tx.conflict_at(key).into()))
        })
    }
}

/// Whether a plan has one scan, no other input and no limit.
fn is_whole_scan(plan: &Plan) -> bool {
    match &plan.kind {
        PlanKind::Scan(scan) => scan.limit.is_none(),
        PlanKind::Filter { input, .. }
        | PlanKind::Project { input, .. }
        | PlanKind::Sort { input, limit: None, .. } => is_whole_scan(input),
        _ => false,
    }
}

/// Whether a recheck is under way that gives a plan its rows. They are locked already.
pub(crate) fn is_rechecked(plan: &Plan, cx: &Cx<'_>) -> bool {
    cx.state.substitutes.as_ref().is_some_and(|substitutes| {
        plan.subtree().into_iter().filter_map(route::scan_of).any(|scan| substitutes.replace(scan))
    })
}

/// Whether a scan finds rows by their whole primary keys, with no other condition. No change of such a row can make it
/// fail the scan. So [`Scan::locking`](super::scan::Scan::locking) locks and reads it with one request.
pub(crate) fn is_by_key(scan: &Scan) -> bool {
    let width = scan.table.indexes[0].keys.len();
    catalog::layout::is_primary_index(&scan.table, scan.index)
        && scan.filter.is_none()
        && scan.bounds.iter().all(|bound| bound.eq.len() + usize::from(bound.any.is_some()) == width)
}
