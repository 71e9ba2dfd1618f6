//! Unique keys that one key of an index cannot enforce: deferrable constraints, and NULLs with NULLS NOT DISTINCT.
//!
//! The entries of such rows end with the primary key, so rows with equal values share only a prefix. The check scans
//! this prefix after the row is written, and fails if there are two entries. The scan is in the read set. So of two
//! transactions that write the same values, only one can commit without seeing the other's entry.
//! A check also announces its key, and waits for transactions that have announced the same. A deferred one does so only
//! under READ COMMITTED.
//!
//! The checks of exclusion constraints ([`super::exclusion`]) run at the same times. Their keys are whole entries.

use std::sync::Arc;

use base::{Key, Span};
use catalog::{IndexId, IndexLayout, KeyRules, TableDescriptor, TableLayout};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::basics::error::out_of_memory;
use exec_state::transaction::deferred::UniqueKeys;

use super::backlog::{BlockReader, BlockWriter, WAITING_BYTES_MAX};
use super::{RowWriter, claims, exclusion, violation};
use crate::{Cx, eval_rows, row_bytes};

base::threshold! {
    /// The rows whose exclusion constraints, deferrable keys or periods are checked together through another node.
    pub(super) TOGETHER_MAX: usize = 256, Count "sql.scanning_checks", drawn 1..=8;
}

/// Whether a table has an index that needs these checks.
pub(crate) fn is_needed(table: &TableDescriptor) -> bool {
    table.indexes.iter().any(|index| index.rules != KeyRules::default() || index.is_exclusion())
}

/// The prefix that the entries of rows with the same values share. `None` if the row needs no scan in this index.
pub async fn prefix(
    table: &TableDescriptor,
    index: &IndexLayout,
    row: &[Datum],
    cx: &mut Cx<'_>,
) -> Result<Option<Key>> {
    let descriptor = &table.indexes[index.position];
    if descriptor.is_exclusion() {
        return exclusion::entry_key(index, row, cx).await;
    }
    let rules = descriptor.rules;
    if rules == KeyRules::default() || !descriptor.is_declared_unique() {
        return Ok(None);
    }
    let exprs = eval_rows(cx, |eval| match &index.predicate {
        Some(predicate) if !predicate.eval_bool(row, eval)? => Ok(None),
        _ => RowWriter::expression_values(index, row, eval).map(Some),
    })
    .await?;
    let Some(exprs) = exprs else { return Ok(None) };
    let value = |at: usize| row.get(at).or_else(|| exprs.get(at - row.len())).cloned().unwrap_or_default();
    let keys = index.layout.key.iter().take(descriptor.keys.len());
    let values: Vec<Datum> = keys.map(|key| value(key.ordinal as usize)).collect();
    let is_scanned =
        if values.iter().any(Datum::is_null) { rules.nulls_not_distinct } else { rules.deferrable };
    if !is_scanned {
        return Ok(None);
    }
    Ok(Some(Key::from(index.layout.first_key_prefix(&values)?)))
}

/// Call this after writing rows, each with the row that it has replaced. With `at_once`, no check is deferred.
pub(crate) async fn written(
    layout: &TableLayout,
    rows: Vec<(Option<&[Datum]>, &[Datum])>,
    at_once: bool,
    cx: &mut Cx<'_>,
) -> Result<()> {
    let table = &layout.table;
    let arbiters = std::mem::take(&mut cx.state.triggers.arbiters);
    for index in &layout.secondary {
        let (mut keys, mut memory) = (Vec::new(), cx.state.memory.reservation());
        for &(old, new) in &rows {
            let Some(key) = prefix(table, index, new, cx).await? else { continue };
            if let Some(old) = old
                && prefix(table, index, old, cx).await?.as_ref() == Some(&key)
            {
                continue;
            }
            memory.grow(row_bytes(new) + key.as_bytes().len() as u64).map_err(out_of_memory)?;
            keys.push((key, new.to_vec()));
        }
        if keys.is_empty() {
            continue;
        }
        // Their errors come first, and must not be taken for those of these keys.
        cx.tx.settle_checks().await?;
        let descriptor = &table.indexes[index.position];
        let (constraint, rules) = (descriptor.oid, descriptor.rules);
        let bytes = memory.bytes();
        let pending =
            UniqueKeys { table: table.clone(), index: index.id, constraint, rules, keys, _memory: memory };
        if at_once {
            check(&pending, cx).await?;
        } else if !rules.deferrable {
            let arbiter = pending.keys.iter().find(|(key, _)| arbiters.contains(key));
            match (check_waiting(&pending, cx).await, arbiter) {
                // The other row has committed since ON CONFLICT looked. The next run of the statement finds it.
                (Err(error), Some((key, _))) if is_violation(&error) => {
                    return Err(cx.tx.conflict_at(key.clone()).into());
                }
                (checked, _) => checked?,
            }
        } else {
            cx.state.triggers.unique.push(pending);
            cx.state.triggers.unique_bytes += bytes;
            if cx.state.triggers.unique_bytes > WAITING_BYTES_MAX.get() {
                super::boxed(spill(cx)).await?;
            }
        }
    }
    Ok(())
}

fn is_violation(error: &Error) -> bool {
    [sqlstate::UNIQUE_VIOLATION, sqlstate::EXCLUSION_VIOLATION].contains(&error.code())
}

/// At the end of a statement: checks deferrable keys, or passes them on to COMMIT.
pub(crate) async fn finish(cx: &mut Cx<'_>) -> Result<()> {
    if cx.state.triggers.earlier_unique.is_used() {
        super::boxed(finish_earlier(cx)).await?;
    }
    cx.state.triggers.unique_bytes = 0;
    for pending in std::mem::take(&mut cx.state.triggers.unique) {
        let deferred = cx.session().deferred.clone();
        if deferred.lock().defers(pending.constraint, pending.rules.initially_deferred) {
            deferred.lock().unique.push(Arc::new(pending));
        } else {
            super::boxed(check_waiting(&pending, cx)).await?;
        }
    }
    Ok(())
}

/// The same for a deferred check. An index that was dropped needs none, and one that was rebuilt has been checked.
pub(crate) async fn check_deferred(pending: &UniqueKeys, cx: &mut Cx<'_>) -> Result<()> {
    let now = cx.session().catalog.snapshot.table_by_id(pending.table.id);
    if now.is_some_and(|now| now.storage_id == pending.table.storage_id && now.index(pending.index).is_some())
    {
        match cx.tx.txn().rules().checks_latest {
            true => super::boxed(check_waiting(pending, cx)).await?,
            false => check(pending, cx).await?,
        }
    }
    Ok(())
}

/// Moves the keys that wait for the end of the statement to a temporary file.
async fn spill(cx: &mut Cx<'_>) -> Result<()> {
    let session = cx.session().shared.clone();
    let mut block = BlockWriter::default();
    for pending in std::mem::take(&mut cx.state.triggers.unique) {
        block.table(&pending.table);
        block.number(pending.index as usize);
        block.number(pending.keys.len());
        for (key, row) in &pending.keys {
            block.key(key);
            block.row(row)?;
        }
    }
    cx.state.triggers.unique_bytes = 0;
    cx.state.triggers.earlier_unique.push(block, cx.node, &session).await
}

fn read_keys(block: &mut BlockReader, cx: &Cx<'_>) -> Result<UniqueKeys> {
    let table = block.table()?;
    let index = block.number()? as IndexId;
    let (constraint, rules) =
        table.index(index).map(|it| (it.oid, it.rules)).ok_or_else(crate::spill::corrupt)?;
    let mut keys = Vec::new();
    let mut memory = cx.state.memory.reservation();
    for _ in 0..block.number()? {
        let key = block.key()?;
        let row = block.row()?;
        memory.grow(row_bytes(&row) + key.as_bytes().len() as u64).map_err(out_of_memory)?;
        keys.push((key, row));
    }
    Ok(UniqueKeys { table, index, constraint, rules, keys, _memory: memory })
}

/// [`finish`] for the keys in the file. Deferred ones wait for COMMIT only if they fail now, because a later row with
/// the same key has a check of its own.
async fn finish_earlier(cx: &mut Cx<'_>) -> Result<()> {
    let deferred = cx.session().deferred.clone();
    loop {
        let Some(mut block) = cx.state.triggers.earlier_unique.pop(cx.node).await? else { return Ok(()) };
        while block.has_more() {
            let pending = read_keys(&mut block, cx)?;
            let is_deferred = deferred.lock().defers(pending.constraint, pending.rules.initially_deferred);
            let checked = match is_deferred {
                true => super::boxed(check_deferred(&pending, cx)).await,
                false => super::boxed(check_waiting(&pending, cx)).await,
            };
            match checked {
                Err(error) if is_deferred && is_violation(&error) => {
                    deferred.lock().unique.push(Arc::new(pending))
                }
                checked => checked?,
            }
        }
    }
}

/// Returns 23505 if one of the keys has several entries, or 23P01 for an exclusion constraint.
async fn check(pending: &UniqueKeys, cx: &mut Cx<'_>) -> Result<()> {
    let layout = cx.layout(&pending.table)?;
    let Some(index) = layout.index(pending.index) else { return Ok(()) };
    for keys in pending.keys.chunks(TOGETHER_MAX.get()) {
        check_together(&pending.table, index, keys, cx).await?;
    }
    Ok(())
}

/// A key, with its row.
type RowKey = (Key, Vec<Datum>);

fn may_go_together(keys: &[RowKey], cx: &Cx<'_>) -> bool {
    keys.len() > 1
        && cx.tx.may_batch_far_reads()
        && keys.iter().any(|(key, _)| cx.tx.txn().is_led_elsewhere(key))
}

/// [`check_key`] for each, with one round trip for all (W8).
async fn check_together(
    table: &TableDescriptor,
    index: &IndexLayout,
    keys: &[RowKey],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let shared = may_go_together(keys, cx).then(|| cx.tx.share_checks()).transpose()?;
    if shared.is_some() {
        cx.tx.begin_check()?;
        // The check of a key meets its error again.
        keys.iter().for_each(|(key, _)| _ = want_scans(table, index, key, cx));
        cx.tx.read_ahead().await;
        cx.tx.end_check();
    }
    for (key, row) in keys {
        super::boxed(check_key(table, index, key, row, cx)).await?;
    }
    Ok(())
}

fn want_scans(table: &TableDescriptor, index: &IndexLayout, key: &Key, cx: &mut Cx<'_>) -> Result<()> {
    if table.indexes[index.position].is_exclusion() {
        return exclusion::Probe::new(table, index, key)?.map_or(Ok(()), |probe| probe.want_scans(key, cx));
    }
    let spans = spans_of(table, index, key, cx)?;
    cx.tx.want_scans(&spans, &txn::ScanOptions::default());
    Ok(())
}

/// What a check tells other transactions about its key.
struct Announcement<'t> {
    key: Key,
    /// Where their keys may conflict with it.
    span: Span,
    probe: Option<exclusion::Probe<'t>>,
    is_exclusion: bool,
}

impl<'t> Announcement<'t> {
    fn new(table: &'t TableDescriptor, index: &'t IndexLayout, key: &Key) -> Result<Announcement<'t>> {
        let is_exclusion = table.indexes[index.position].is_exclusion();
        let probe = if is_exclusion { exclusion::Probe::new(table, index, key)? } else { None };
        let span = probe.as_ref().map_or_else(|| Span::point(key.clone()), |probe| probe.span.clone());
        // The rivals of all regions meet in the first one.
        Ok(Announcement { key: exclusion::in_region_of(key, &span), span, probe, is_exclusion })
    }

    /// Those of their keys that do.
    fn rivals(&self, others: Vec<Key>, cx: &Cx<'_>) -> Result<Vec<Key>> {
        let mut rivals = Vec::new();
        for other in others {
            if self.probe.as_ref().map_or(Ok(!self.is_exclusion), |probe| probe.conflicts_with(&other, cx))? {
                rivals.push(other);
            }
        }
        Ok(rivals)
    }
}

/// [`check`], after waiting for uncommitted rows that conflict.
async fn check_waiting(pending: &UniqueKeys, cx: &mut Cx<'_>) -> Result<()> {
    let (table, layout) = (&*pending.table, cx.layout(&pending.table)?);
    let Some(index) = layout.index(pending.index) else { return Ok(()) };
    for keys in pending.keys.chunks(TOGETHER_MAX.get()) {
        if may_go_together(keys, cx) && super::boxed(announce_together(table, index, keys, cx)).await? {
            super::boxed(check_together(table, index, keys, cx)).await?;
            continue;
        }
        for (key, row) in keys {
            check_key_waiting(table, index, key, row, cx).await?;
        }
    }
    Ok(())
}

/// Announces these keys, unless one has a rival. Waiting with all of them could be a deadlock (W3).
async fn announce_together(
    table: &TableDescriptor,
    index: &IndexLayout,
    keys: &[RowKey],
    cx: &mut Cx<'_>,
) -> Result<bool> {
    let all = keys.iter().map(|(key, _)| Announcement::new(table, index, key));
    let Ok(all) = all.collect::<Result<Vec<_>>>() else { return Ok(false) };
    let (trial, mut answers) = (cx.tx.begin_lock_trial().await?, Vec::with_capacity(all.len()));
    for own in &all {
        answers.push(claims::announce(&own.key, own.span.clone(), cx).await);
    }
    let mut answers = all.iter().zip(futures::future::join_all(answers).await);
    let is_alone = answers.all(|(own, others)| own.rivals(others, cx).is_ok_and(|rivals| rivals.is_empty()));
    match is_alone {
        true => cx.tx.keep_lock_trial(trial),
        false => cx.tx.undo_lock_trial(trial).await,
    }
    Ok(is_alone)
}

async fn check_key_waiting(
    table: &TableDescriptor,
    index: &IndexLayout,
    key: &Key,
    row: &[Datum],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let own = Announcement::new(table, index, key)?;
    let announcing = claims::announce(&own.key, own.span.clone(), cx).await;
    let checks_latest = cx.tx.txn().rules().checks_latest;
    let others = if checks_latest {
        // Before the scan, which would miss a rival that commits between the two.
        announcing.await
    } else {
        // Beside the scan, so that it costs no round trip.
        let checking = super::boxed(check_key(table, index, key, row, cx));
        let (others, checked) = tokio::join!(biased; announcing, checking);
        checked.map(|()| others)?
    };
    let rivals = own.rivals(others, cx)?;
    if !rivals.is_empty() {
        super::boxed(claims::wait_for_rivals(&own.key, &rivals, cx)).await?;
    }
    if checks_latest || !rivals.is_empty() {
        super::boxed(check_key(table, index, key, row, cx)).await?;
    }
    Ok(())
}

pub async fn check_key(
    table: &TableDescriptor,
    index: &IndexLayout,
    key: &Key,
    row: &[Datum],
    cx: &mut Cx<'_>,
) -> Result<()> {
    let descriptor = &table.indexes[index.position];
    if descriptor.is_exclusion() {
        return exclusion::check(table, index, key, cx).await;
    }
    cx.yield_point().await?;
    if entries_with(table, index, key, cx).await?.len() < 2 {
        return Ok(());
    }
    let exprs = eval_rows(cx, |eval| RowWriter::expression_values(index, row, eval)).await?;
    Err(violation::unique(table, descriptor, row, &exprs, cx.session()))
}

/// The entries with a [`prefix`], in all regions.
async fn entries_with(
    table: &TableDescriptor,
    index: &IndexLayout,
    prefix: &Key,
    cx: &mut Cx<'_>,
) -> Result<Vec<Key>> {
    let mut keys = Vec::new();
    for span in spans_of(table, index, prefix, cx)? {
        keys.extend(cx.tx.scan_checked(span).await?.into_iter().map(|(key, _)| key));
    }
    Ok(keys)
}

fn spans_of(table: &TableDescriptor, index: &IndexLayout, prefix: &Key, cx: &Cx<'_>) -> Result<Vec<Span>> {
    let spans =
        index.layout.in_each_region(Span::prefix(prefix.clone()), table.indexes[index.position].keys.len());
    cx.require_home_spans(table, &spans, crate::homes::Access::Read)?;
    Ok(spans)
}

/// ON CONFLICT with NULLS NOT DISTINCT: the entries whose keys have NULLs and equal those of a row. Each comes with the
/// position of its index in `layout.secondary`.
pub(crate) async fn equal_entries(
    layout: &TableLayout,
    row: &[Datum],
    arbiter: Option<IndexId>,
    cx: &mut Cx<'_>,
) -> Result<Vec<(Key, Option<usize>)>> {
    let mut out = Vec::new();
    cx.state.triggers.arbiters.clear();
    for (at, index) in layout.secondary.iter().enumerate() {
        if arbiter.is_none_or(|wanted| wanted == index.id)
            && let Some(key) = prefix(&layout.table, index, row, cx).await?
        {
            if cx.tx.txn().rules().checks_latest {
                cx.state.triggers.arbiters.push(key.clone());
            }
            if layout.table.indexes[index.position].is_exclusion() {
                let found = exclusion::conflict(&layout.table, index, &key, true, cx).await?;
                out.extend(found.map(|key| (key, Some(at))));
                continue;
            }
            out.extend(
                entries_with(&layout.table, index, &key, cx).await?.into_iter().map(|key| (key, Some(at))),
            );
        }
    }
    Ok(out)
}
