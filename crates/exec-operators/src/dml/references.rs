//! [`Reference`]: a foreign key that may refer to a removed key. If other nodes have the referencing rows, the searches
//! for many removed keys go out together. The actions and checks then run one by one, and find the answers in memory,
//! or at the weaker levels in [`searches_ahead`].

use std::sync::Arc;

use base::Key;
use catalog::{ColumnId, ReferentialAction, TableDescriptor};
use datum::regions::{in_region, region_of_rank};
use datum::{Datum, Result};
use exec_state::session::counters::ScanTarget;
use exec_state::transaction::deferred::{RemovedKey, UnreferencedKey};
use sql::plan::RowLock;
use txn::Read;

use super::foreign_keys::{are_identical, children, foreign_key, target_key, target_of, values_of};
use super::referencing::{ReferenceScan, scans};
use super::{claims, key_locks, searches_ahead};
use crate::Cx;
use crate::recheck::LOCKED_ROWS_MAX;

base::threshold! {
    /// The removed keys whose referencing rows are searched for together.
    pub(crate) AHEAD_MAX: usize = 512, Count "sql.reference_batch_keys", drawn 1..=8;
    /// At READ COMMITTED, so many searches for referencing rows are made together even if their own node has them.
    NEAR_MIN: usize = 8, Count "sql.reference_batch_local_keys", drawn 2..=3;
}

/// A foreign key that may refer to a removed key.
pub(crate) struct Reference {
    target: Arc<TableDescriptor>,
    pub child: Arc<TableDescriptor>,
    /// Its position among the foreign keys of `child`.
    pub position: usize,
    /// The removed values of the referenced columns.
    pub old: Vec<Datum>,
    /// Their new values, if the row was updated.
    pub new: Option<Vec<Datum>>,
    /// The region of the old row, if its table is regional by row.
    home: Option<u16>,
}

/// The foreign keys that act on the removal of a row or of its key, in the order of their actions.
pub(crate) fn to(gone: &RemovedKey, cx: &Cx<'_>) -> Result<Vec<Reference>> {
    let home = gone.table.region_ordinal().and_then(|at| gone.old[at].as_i64()).map(region_of_rank);
    let mut all = Vec::new();
    for child in children(&gone.table, cx)? {
        for (position, key) in child.foreign_keys.iter().enumerate() {
            // The key of a partitioned table acts for its copies in the partitions, so that a row can move between them.
            if key.target != gone.table.id
                || key.not_enforced
                || child.inheritance.parent_of(key.oid).is_some()
            {
                continue;
            }
            let old = values_of(&gone.table, &key.target_columns, &gone.old);
            let new = gone.new.as_ref().map(|new| values_of(&gone.table, &key.target_columns, new));
            if !old.iter().any(Datum::is_null) && !new.as_ref().is_some_and(|new| are_identical(new, &old)) {
                all.push(Reference {
                    target: gone.table.clone(),
                    child: child.clone(),
                    position,
                    old,
                    new,
                    home,
                });
            }
        }
    }
    Ok(all)
}

impl Reference {
    /// The removed entry, if the foreign key refers to a secondary index.
    pub(super) fn secondary_entry(&self, cx: &Cx<'_>) -> Result<Option<Key>> {
        let key = &self.child.foreign_keys[self.position];
        let found = target_key(&self.target, &key.target_columns, &self.old, cx)?;
        let found = found.filter(|(_, index)| matches!(index, ScanTarget::Index(_)));
        Ok(found.map(|(entry, _)| in_region(&entry, self.home.unwrap_or(0))))
    }

    pub(super) fn action(&self) -> ReferentialAction {
        let key = &self.child.foreign_keys[self.position];
        if self.new.is_some() { key.on_update } else { key.on_delete }
    }

    /// The columns that its action sets, unless that deletes the rows.
    pub(super) fn set_columns(&self) -> &[ColumnId] {
        let key = &self.child.foreign_keys[self.position];
        if self.new.is_none() && !key.delete_columns.is_empty() { &key.delete_columns } else { &key.columns }
    }

    /// How its action or check locks the referencing rows at the weaker levels.
    pub(super) fn lock(&self) -> RowLock {
        match self.action() {
            ReferentialAction::NoAction | ReferentialAction::Restrict => RowLock::KeyShare,
            ReferentialAction::Cascade if self.new.is_none() => RowLock::Update,
            _ => {
                let ordinals = self.set_columns().iter().filter_map(|id| self.child.column_ordinal(*id));
                key_locks::to_assign(&self.child, ordinals)
            }
        }
    }

    /// Whether its search was made ahead, after its [entry](Reference::secondary_entry) was locked.
    pub(super) fn is_searched(&self, cx: &Cx<'_>) -> bool {
        let scans = cx.guess(|cx| self.scans(cx)).unwrap_or_default();
        scans.first().is_some_and(|scan| cx.state.triggers.searched.has(&scan.span))
    }

    /// The scans that its action or check makes within the statement.
    fn scans(&self, cx: &Cx<'_>) -> Result<Vec<ReferenceScan>> {
        let key = &self.child.foreign_keys[self.position];
        let is_deferred = cx.session().deferred.lock().is_deferred(key);
        let max = match self.action() {
            ReferentialAction::NoAction if is_deferred || key.period => return Ok(Vec::new()),
            ReferentialAction::NoAction | ReferentialAction::Restrict => 1,
            _ => usize::MAX,
        };
        scans(
            &self.old,
            (&*self.target, &key.target_columns[..]),
            (&self.child, &key.columns[..]),
            (max, &[]),
            cx,
        )
    }
}

/// Whether [`prepare`] or [`search_ahead`] may save requests for so many removed keys.
pub(crate) fn may_go_together(keys: usize, cx: &Cx<'_>) -> bool {
    cx.tx.may_batch_far_reads() || (keys >= NEAR_MIN.get() && cx.tx.txn().rules().checks_latest)
}

/// Before the actions for these keys. Returns whether it has locked their [entries](Reference::secondary_entry).
pub(super) async fn prepare(gone: &[RemovedKey], cx: &mut Cx<'_>) -> Result<bool> {
    let mut all = Vec::<Reference>::new();
    for gone in gone {
        all.extend(to(gone, cx)?);
    }
    let entries = entries_of(all.iter(), cx)?;
    let locks = entries.len() > 1 && cx.tx.may_claim_ahead(&entries[0]);
    if locks {
        claims::lock_removed_targets(entries, cx).await?;
    }
    if cx.tx.txn().rules().checks_latest {
        // These have a batch of their own, after all actions.
        all.retain(|reference| reference.action() != ReferentialAction::NoAction);
    }
    search_ahead(&all, locks, cx).await?;
    Ok(locks)
}

fn entries_of<'a>(references: impl Iterator<Item = &'a Reference>, cx: &Cx<'_>) -> Result<Vec<Key>> {
    references.filter_map(|reference| reference.secondary_entry(cx).transpose()).collect()
}

/// Sends the searches of these references together. `are_locked`: see [`prepare`].
pub(crate) async fn search_ahead(references: &[Reference], are_locked: bool, cx: &mut Cx<'_>) -> Result<()> {
    if references.len() < 2 {
        return Ok(());
    }
    if !cx.tx.txn().rules().checks_latest {
        read_ahead(references, cx).await;
        return Ok(());
    }
    let (mut scans, mut searched) = (Vec::new(), Vec::new());
    for reference in references {
        let mut own = cx.guess(|cx| reference.scans(cx)).unwrap_or_default();
        own.retain(|scan| {
            scan.is_exact
                && !cx.tx.txn().has_writes_in(&scan.span)
                && !cx.state.triggers.searched.has(&scan.span)
        });
        searched.extend((!own.is_empty()).then_some(reference));
        scans.extend(own.into_iter().map(|scan| (scan, reference.lock())));
    }
    let is_far = |(scan, _): &(ReferenceScan, RowLock)| cx.tx.is_far(&scan.span.start, &scan.span.end);
    let pays = scans.len() >= NEAR_MIN.get() || (scans.len() > 1 && scans.iter().any(is_far));
    if !pays || cx.tx.txn().locked_rows() > LOCKED_ROWS_MAX.get() {
        return Ok(());
    }
    let entries = if are_locked { Vec::new() } else { entries_of(searched.into_iter(), cx)? };
    if !entries.is_empty() {
        claims::lock_removed_targets(entries, cx).await?;
    }
    searches_ahead::search(&scans, cx).await
}

async fn read_ahead(references: &[Reference], cx: &mut Cx<'_>) {
    let mut is_wanted = false;
    for reference in references {
        for scan in cx.guess(|cx| reference.scans(cx)).unwrap_or_default() {
            is_wanted |= want(&scan, cx);
        }
    }
    if is_wanted {
        cx.tx.read_ahead().await;
    }
}

fn want(scan: &ReferenceScan, cx: &mut Cx<'_>) -> bool {
    cx.tx.is_far(&scan.span.start, &scan.span.end) && cx.tx.want_scan(&scan.span, &scan.options)
}

/// Whether it is certain that no row references one of these keys. If not, each one needs its own check.
pub(super) async fn are_unreferenced(keys: &[UnreferencedKey], cx: &mut Cx<'_>) -> Result<bool> {
    let (mut all, mut entries) = (Vec::<ReferenceScan>::new(), Vec::<(Key, ScanTarget)>::new());
    for gone in keys {
        let Some(key) = foreign_key(&gone.child, gone.constraint) else { continue };
        if key.period {
            return Ok(false);
        }
        let target = target_of(key, cx.session())?;
        entries.extend(target_key(&target, &key.target_columns, &gone.values, cx)?);
        let sides = ((&*target, &key.target_columns[..]), (&gone.child, &key.columns[..]));
        all.extend(scans(&gone.values, sides.0, sides.1, (1, &[]), cx)?);
    }
    let is_far = all.first().is_some_and(|scan| cx.tx.is_far(&scan.span.start, &scan.span.end));
    let (entries, indexes): (Vec<Key>, Vec<ScanTarget>) = entries.into_iter().unzip();
    // Another row may have a key again.
    if !is_far || cx.tx.get(&entries, Read::ConstraintCheck).await?.iter().any(Option::is_some) {
        return Ok(false);
    }
    let mark = cx.tx.txn().guard_mark();
    cx.tx.begin_check()?;
    let are_empty = scan_together(&all, cx).await;
    cx.tx.end_check();
    if !are_empty? {
        cx.tx.forget_guards(mark);
        return Ok(false);
    }
    indexes.into_iter().for_each(|index| cx.counters().looked_up(index, 1, 0));
    all.iter().for_each(|scan| cx.counters().scanned(scan.counted, 1, 0));
    Ok(true)
}

/// Whether none of these scans finds a row.
async fn scan_together(scans: &[ReferenceScan], cx: &mut Cx<'_>) -> Result<bool> {
    for scan in scans {
        want(scan, cx);
    }
    cx.tx.read_ahead().await;
    for scan in scans {
        let mut stream = cx.tx.scan(scan.span.clone(), scan.options.clone());
        while let Some(page) = cx.tx.next_page(&mut stream).await? {
            cx.counters().scanned(scan.counted, 0, stream.last_examined());
            if !page.is_empty() {
                return Ok(false);
            }
            cx.yield_point().await?;
        }
    }
    Ok(true)
}
