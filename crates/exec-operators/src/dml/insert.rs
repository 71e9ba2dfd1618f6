//! INSERT, with ON CONFLICT and RETURNING.

use std::sync::Arc;

use base::{Key, Span};
use catalog::{IndexId, TableDescriptor};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result};
use exec_state::basics::error::corrupt;
use exec_state::session::counters::ScanTarget;
use proto::LockPurpose;
use sql::plan::{OnConflict, Plan, RowLock};
use sql_eval::Expr;
use txn::{OwnWrites, Read};

use super::arbiters::{Arbiters, claim_options};
use super::first_error::FirstError;
use super::key_set::KeySet;
use super::{RowWriter, claims, key_locks, large_values, postponed, regional_keys, regional_targets};
use crate::scan::lock_options;
use crate::{Cx, Next, OneByOne, Operator, build, eval_rows};

pub(crate) struct Insert<'p> {
    rows: NewRows<'p>,
    input: OneByOne<'p>,
    writer: Option<RowWriter>,
    /// The primary keys of rows that this statement has inserted, or updated by ON CONFLICT DO UPDATE.
    touched: KeySet,
}

impl<'p> Insert<'p> {
    pub fn new(
        table: &'p Arc<TableDescriptor>,
        source: &'p Plan,
        row: &'p [Expr],
        on_conflict: Option<&'p OnConflict>,
        checks: &'p [(String, Expr)],
        returning: &'p [Expr],
    ) -> Insert<'p> {
        Insert {
            rows: NewRows { table, source, row, on_conflict, checks, returning },
            input: OneByOne::new(build(source)),
            writer: None,
            touched: KeySet::default(),
        }
    }
}

/// Makes complete rows from the input rows, and checks them.
pub async fn make_rows(
    batch: &Batch,
    row: &[Expr],
    checks: &[(String, Expr)],
    writer: &RowWriter,
    cx: &mut Cx<'_>,
) -> Result<Batch> {
    let (rows, error) = make_good_rows(batch, row, checks, writer, cx).await?;
    error.finish().map(|()| rows)
}

/// The same up to the first bad row.
async fn make_good_rows(
    batch: &Batch,
    row: &[Expr],
    checks: &[(String, Expr)],
    writer: &RowWriter,
    cx: &mut Cx<'_>,
) -> Result<(Batch, FirstError)> {
    let mut rows = Batch::with_capacity(row.len(), batch.len());
    let mut values: Vec<Datum> = Vec::with_capacity(row.len());
    let session = cx.session().clone();
    if batch.len() > 1
        && let Some(taking) = session.take_values_ahead(row.iter(), batch.len())
    {
        taking.await?;
    }
    let made = eval_rows(cx, |eval| {
        while rows.len() < batch.len() {
            let input = batch.row(rows.len());
            values.clear();
            for expr in row {
                values.push(expr.eval(input, eval)?);
            }
            session.row_done();
            rows.push(values.drain(..));
        }
        Ok(())
    })
    .await;
    let mut error = FirstError::default();
    error.note(made)?;
    if writer.table().home_key().is_some() {
        super::boxed(regional_targets::infer_homes(writer.table(), &mut rows, cx)).await?;
    }
    for i in 0..rows.len() {
        writer.complete_new(rows.row_mut(i), cx).await?;
    }
    error.check(&mut rows, checks, writer, cx).await?;
    Ok((rows, error))
}

/// Evaluates RETURNING over some rows.
pub(crate) async fn returning<'r>(
    rows: impl Iterator<Item = &'r [Datum]>,
    exprs: &[Expr],
    out: &mut Batch,
    cx: &mut Cx<'_>,
) -> Result<()> {
    if exprs.is_empty() {
        return Ok(());
    }
    for row in rows {
        let values =
            eval_rows(cx, |eval| exprs.iter().map(|e| e.eval(row, eval)).collect::<Result<Vec<Datum>>>())
                .await?;
        out.push(values);
    }
    Ok(())
}

impl Operator for Insert<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.writer.is_none() {
                let writer = RowWriter::new(self.rows.table, cx)?;
                self.writer = Some(self.rows.writer(writer, cx.tx.may_batch_far_reads()));
            }
            let Some(writer) = &self.writer else { return Ok(None) };
            let mut out = Batch::new(self.rows.returning.len());
            while let Some(batch) = self.input.next(cx).await? {
                self.rows.apply(&batch, writer, &mut self.touched, &mut out, cx).await?;
                if !out.is_empty() {
                    return Ok(Some(out));
                }
                cx.yield_point().await?;
            }
            Ok(None)
        })
    }
}

/// What an INSERT does with the rows of its source.
pub(crate) struct NewRows<'p> {
    pub table: &'p Arc<TableDescriptor>,
    pub source: &'p Plan,
    pub row: &'p [Expr],
    pub on_conflict: Option<&'p OnConflict>,
    pub checks: &'p [(String, Expr)],
    pub returning: &'p [Expr],
}

impl NewRows<'_> {
    /// Tells a writer of the table what it needs to know about this statement.
    pub fn writer(&self, mut writer: RowWriter, batches_far_reads: bool) -> RowWriter {
        writer.is_plain_insert = self.on_conflict.is_none() && self.table.triggers.is_empty();
        if batches_far_reads || writer.is_regional() {
            writer.random = postponed::random_columns(self.row, self.source);
        }
        if let Some(OnConflict::Update { set, filter, .. }) = self.on_conflict
            && writer.tree.is_none()
            && !writer.layout.apart.is_empty()
        {
            let assigned: Vec<usize> = set.iter().map(|it| it.0).collect();
            let computed = set.iter().map(|it| &it.1).chain(self.checks.iter().map(|it| &it.1));
            // These see the existing row and then the proposed one. RETURNING sees the written row, then the existing one.
            let width = self.table.columns.len();
            let returned = self.returning.iter().flat_map(Expr::columns).map(|at| at as usize % width);
            let read: Vec<usize> = computed
                .chain(filter)
                .flat_map(Expr::columns)
                .map(|at| at as usize)
                .chain(returned)
                .collect();
            writer.carried = writer.layout.carried_columns(Some(assigned.as_slice()));
            writer.carried.retain(|at| !read.contains(at));
        }
        writer
    }

    /// Inserts rows of the source, and adds their results to `out`.
    pub async fn apply(
        &self,
        batch: &Batch,
        writer: &RowWriter,
        touched: &mut KeySet,
        out: &mut Batch,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let (rows, error) = make_good_rows(batch, self.row, self.checks, writer, cx).await?;
        match self.on_conflict {
            _ if rows.is_empty() => error.finish()?,
            None => {
                let all: Vec<&[Datum]> = rows.rows().collect();
                writer.insert(&all, cx).await?;
                error.finish()?;
                crate::dml::foreign_keys::inserted(self.table, &all, cx).await?;
                cx.state.affected += all.len() as u64;
                returning(all.into_iter(), self.returning, out, cx).await?;
            }
            Some(conflict) => {
                let is_many = rows.len() > 1 && cx.tx.may_batch_far_reads();
                let mut arbiters =
                    if is_many { Arbiters::of(writer, rows.rows(), conflict, cx) } else { None };
                for (position, row) in rows.rows().enumerate() {
                    if let Some(arbiters) = &mut arbiters {
                        arbiters.before_row(position, cx).await?;
                    }
                    let written =
                        super::boxed(upsert(writer, row, conflict, self.checks, touched, cx)).await?;
                    if let Some(written) = written {
                        cx.state.affected += 1;
                        returning(std::iter::once(&written[..]), self.returning, out, cx).await?;
                    }
                }
                if arbiters.is_some() {
                    Arbiters::end(cx);
                }
                error.finish()?;
            }
        }
        Ok(())
    }
}

/// The keys that ON CONFLICT checks: that of the given index, or those of all unique indexes.
pub(super) fn arbiter_keys(
    writer: &RowWriter,
    row: &[Datum],
    arbiter: Option<IndexId>,
    cx: &Cx<'_>,
) -> Result<Vec<(Key, Option<usize>)>> {
    let eval = cx.eval();
    let mut keys = Vec::new();
    let primary = writer.table().indexes[0].id;
    if arbiter.is_none_or(|index| index == primary) {
        keys.push((writer.layout.row_key(row)?, None));
    }
    for (at, index) in writer.layout.secondary.iter().enumerate() {
        if index.unique && arbiter.is_none_or(|wanted| wanted == index.id) {
            let entry = RowWriter::entry(index, row, &eval)?;
            keys.extend(entry.filter(|entry| entry.unique).map(|entry| (entry.key, Some(at))));
        }
    }
    Ok(keys)
}

/// How often ON CONFLICT looks for a row that loses its key while it is locked. Then the statement runs again.
const LOOKS_MAX: u32 = 8;

/// The row that a proposed row conflicts with. For DO UPDATE it is locked; for DO NOTHING it is not read, and empty.
/// If there is none, the keys are claimed.
pub(super) async fn conflicting_row(
    writer: &RowWriter,
    row: &[Datum],
    conflict: &OnConflict,
    lock: RowLock,
    cx: &mut Cx<'_>,
) -> Result<Option<Vec<Datum>>> {
    if let Some(tree) = &writer.tree {
        return tree.conflicting_row(row, conflict, lock, cx).await;
    }
    // A conflict in the row's own region spares the others (MR9). That look takes no lock, because all keys of a
    // new row must be claimed together.
    if writer.is_regional()
        && super::boxed(conflicts_at_home(writer, row, conflict, cx)).await?
        && let Some(found) =
            super::boxed(find_conflict(writer, row, conflict, lock, false, LOOKS_MAX, cx)).await?
    {
        return Ok(Some(found));
    }
    find_conflict(writer, row, conflict, lock, writer.is_regional(), LOOKS_MAX, cx).await
}

pub(super) fn arbiter_of(conflict: &OnConflict) -> Option<IndexId> {
    match conflict {
        OnConflict::Nothing(index) => *index,
        OnConflict::Update { index, .. } => Some(*index),
    }
}

async fn conflicts_at_home(
    writer: &RowWriter,
    row: &[Datum],
    conflict: &OnConflict,
    cx: &mut Cx<'_>,
) -> Result<bool> {
    let keys = cx.waiting(|cx| arbiter_keys(writer, row, arbiter_of(conflict), cx)).await?;
    let keys: Vec<Key> = keys.into_iter().map(|(key, _)| key).collect();
    if cx.tx.txn().has_claimed(&keys, LockPurpose::Claim) {
        // A batch of rows has claimed its keys ahead, in all regions.
        return Ok(false);
    }
    Ok(cx.tx.get(&keys, Read::Untracked(OwnWrites::All)).await?.iter().any(Option::is_some))
}

async fn find_conflict(
    writer: &RowWriter,
    row: &[Datum],
    conflict: &OnConflict,
    lock: RowLock,
    in_all_regions: bool,
    looks_left: u32,
    cx: &mut Cx<'_>,
) -> Result<Option<Vec<Datum>>> {
    let table = writer.table();
    let arbiter = arbiter_of(conflict);
    let mark = cx.tx.txn().guard_mark();
    let mut candidates = cx.waiting(|cx| arbiter_keys(writer, row, arbiter, cx)).await?;
    if in_all_regions {
        let twins = regional_keys::arbiter_twins(&writer.layout, &candidates, cx)?;
        candidates.extend(twins);
    }
    if super::unique::is_needed(table) {
        candidates.extend(Box::pin(super::unique::equal_entries(&writer.layout, row, arbiter, cx)).await?);
    }
    let keys: Vec<Key> = candidates.iter().map(|(key, _)| key.clone()).collect();
    cx.require_home(table, &keys, crate::homes::Access::Write)?;
    let indexes: Vec<Option<usize>> = candidates.iter().map(|(_, at)| *at).collect();
    let purpose = match conflict {
        OnConflict::Nothing(_) => LockPurpose::Claim,
        OnConflict::Update { .. } => LockPurpose::ClaimOrLock,
    };
    let locks_only_row =
        cx.tx.txn().rules().checks_latest && purpose == LockPurpose::ClaimOrLock && !indexes.contains(&None);
    let mut is_guessed = false;
    let found = 'found: {
        if cx.tx.may_use_locks_ahead() && !super::unique::is_needed(table) {
            let updates = purpose == LockPurpose::ClaimOrLock;
            let options = claim_options(lock, updates, indexes.iter().any(Option::is_some), cx);
            if let Some(found) = cx.tx.use_locks_ahead(&keys, options)? {
                is_guessed = true;
                break 'found found;
            }
        }
        match locks_only_row {
            true => super::boxed(claims::find_entries(&keys, cx)).await?,
            false => claims::find(&writer.layout, &keys, &indexes, (purpose, lock), cx).await?,
        }
    };
    for ((_, at), value) in candidates.iter().zip(&found) {
        let index = &table.indexes[at.map_or(0, |at| writer.layout.secondary[at].position)];
        cx.counters().looked_up(ScanTarget::index(table, index), 1, value.is_some().into());
    }
    let Some(hit) = found.iter().position(Option::is_some) else { return Ok(None) };
    if !is_guessed && (locks_only_row || purpose == LockPurpose::Claim) {
        // No write depends on these keys.
        cx.tx.forget_guards(mark);
    }
    let value = found[hit].as_ref().ok_or_else(|| corrupt("a row that was found does not exist"))?;
    if let OnConflict::Nothing(_) = conflict {
        // At a kept snapshot a try is refused if one of its rows has changed.
        if !is_guessed {
            claims::require_visible(&writer.layout, indexes[hit], &keys[hit], value, cx).await?;
        }
        return Ok(Some(Vec::new()));
    }
    let mut old: Vec<Datum> = Vec::with_capacity(table.columns.len() * 2);
    // The row is locked, so its large values are the latest ones.
    let (layout, carried, read) = (&*writer.layout, &writer.carried[..], Read::ConstraintCheck);
    match candidates[hit].1 {
        None => large_values::decode(layout, (&keys[hit], value), carried, read, &mut old, cx).await?,
        Some(at) => {
            let key = claims::row_of_entry(&writer.layout, at, &keys[hit], value)?;
            let options = lock_options(lock, sql::plan::LockWaitPolicy::Block, cx);
            let row_key = std::slice::from_ref(&key);
            let mut values = match cx.tx.use_locks_ahead(row_key, options.with_purpose(purpose))? {
                Some(values) => values,
                None if cx.tx.txn().has_claimed(row_key, LockPurpose::ClaimOrLock) => {
                    super::boxed(claims::find(&writer.layout, row_key, &[None], (purpose, lock), cx)).await?
                }
                None => cx.tx.get(row_key, Read::LockingCheck(options)).await?,
            };
            let value = values.pop().flatten();
            if let Some(value) = &value {
                large_values::decode(layout, (&key, value), carried, read, &mut old, cx).await?;
            } else if !locks_only_row {
                return Err(corrupt("an index entry refers to a row that does not exist"));
            }
            let has_entry = |cx: &mut Cx<'_>| {
                let entry = RowWriter::entry(&writer.layout.secondary[at], &old, &cx.eval())?;
                Ok(entry.is_some_and(|entry| entry.key == keys[hit]))
            };
            // The row may have gone, or got another key, before it was locked.
            if locks_only_row && (value.is_none() || !cx.waiting(has_entry).await?) {
                cx.tx.forget_guards(mark);
                // Or a duplicate whose check still waits has replaced it. The next look would find the same.
                cx.tx.settle_checks().await?;
                if looks_left <= 1 || cx.tx.txn().keeps_snapshot() {
                    return Err(cx.tx.conflict_at(key).into());
                }
                return look_again(writer, row, conflict, lock, in_all_regions, looks_left - 1, cx).await;
            }
        }
    }
    if lock == RowLock::Update {
        let key = writer.layout.row_key(&old)?;
        // A claim does not ask for a row that the transaction has written, whose lock may be a weak one.
        if !cx.tx.txn().has_writes_in(&Span::point(key.clone())) {
            key_locks::note_locked(vec![key], cx);
        }
    }
    Ok(Some(old))
}

/// [`find_conflict`] once more. A new run of the statement would read its source at another snapshot.
fn look_again<'a>(
    writer: &'a RowWriter,
    row: &'a [Datum],
    conflict: &'a OnConflict,
    lock: RowLock,
    in_all_regions: bool,
    looks_left: u32,
    cx: &'a mut Cx<'_>,
) -> proto::BoxFuture<'a, Result<Option<Vec<Datum>>>> {
    Box::pin(find_conflict(writer, row, conflict, lock, in_all_regions, looks_left, cx))
}

/// The error 21000 of ON CONFLICT DO UPDATE.
pub(super) fn updated_twice() -> Error {
    Error::new(sqlstate::CARDINALITY_VIOLATION, "ON CONFLICT DO UPDATE command cannot affect row a second time")
        .hint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
}

/// Inserts a row, or runs the ON CONFLICT action. Returns the written row, if there is one, followed by the
/// row that it has replaced, or by NULLs.
async fn upsert(
    writer: &RowWriter,
    row: &[Datum],
    conflict: &OnConflict,
    checks: &[(String, Expr)],
    touched: &mut KeySet,
    cx: &mut Cx<'_>,
) -> Result<Option<Vec<Datum>>> {
    let table = writer.table().clone();
    let lock = key_locks::on_conflict(&table, conflict);
    let Some(old) = conflicting_row(writer, row, conflict, lock, cx).await? else {
        touched.insert(writer.key(row, cx)?, cx)?;
        writer.insert(&[row], cx).await?;
        super::foreign_keys::inserted(&table, &[row], cx).await?;
        return Ok(Some(row.iter().cloned().chain(row.iter().map(|_| Datum::Null)).collect()));
    };
    let OnConflict::Update { set, filter, .. } = conflict else { return Ok(None) };
    let (key, read_at) = (writer.key(&old, cx)?, super::changed::ReadAt::now(cx));
    if touched.contains(&key)? || super::changed::is_upserted_twice(&key, cx)? {
        return Err(updated_twice());
    }
    let width = old.len();
    let mut both = old;
    both.extend_from_slice(row);
    if let Some(filter) = filter
        && !eval_rows(cx, |eval| filter.eval_bool(&both, eval)).await?
    {
        return Ok(None);
    }
    let mut new = both[..width].to_vec();
    let values = eval_rows(cx, |eval| {
        set.iter().map(|(_, expr)| expr.eval(&both, eval)).collect::<Result<Vec<Datum>>>()
    })
    .await?;
    for ((ordinal, _), value) in set.iter().zip(values) {
        new[*ordinal] = value;
    }
    writer.tree.as_ref().map_or(Ok(()), |tree| tree.refuse_move(&new, cx))?;
    writer.complete_new(&mut new, cx).await?;
    writer.check_carrying(&new, checks, cx).await?;
    touched.insert(writer.key(&new, cx)?, cx)?;
    let old = &both[..width];
    read_at.require_unchanged(writer, [old], "updated", cx)?;
    writer.update(&[(old, &new)], cx).await?;
    super::foreign_keys::updated(&table, &[(old, &new)], cx).await?;
    new.extend_from_slice(old);
    Ok(Some(new))
}
