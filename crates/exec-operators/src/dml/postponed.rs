//! The checks of unique and foreign keys that wait for the end of their [scope](exec_state::transaction::kv::CheckScope), with what they
//! need for their errors. And the keys that need no check before the commit, because they are random.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Key;
use bytes::Bytes;
use catalog::{RegionPlace, TableLayout};
use datum::{Datum, Error, Result};
use exec_state::transaction::StatementSession;
use exec_state::transaction::deferred::Check;
use exec_state::transaction::kv::{CheckOrigin, Constraint};
use sql::plan::{Plan, PlanKind, RowLock};
use sql_eval::Expr;
use txn::CheckKind;

use super::claims::{self, KeySource};
use super::entry_rows::{self, EntryRows};
use super::foreign_keys;
use crate::{Cx, row_bytes};

/// The functions that return a UUID with 122 random bits.
pub(super) const RANDOM_UUIDS: [&str; 4] = ["gen_random_uuid", "uuid_generate_v4", "uuidv4", "uuidv7"];

base::threshold! {
    /// The constraint check of a wider row is not postponed. A postponed check keeps its rows for its error message,
    /// outside of any memory account.
    ROW_BYTES_MAX: u64 = 8 << 10, Bytes "sql.postponed_check_row_bytes", drawn 32..=512;
}

struct UniqueRows {
    layout: Arc<TableLayout>,
    keys: Vec<Key>,
    sources: Vec<KeySource>,
    rows: Vec<Vec<Datum>>,
}

impl Constraint for UniqueRows {
    fn violation(&self, positions: &[usize], session: &StatementSession) -> Error {
        let first = positions.iter().map(|position| self.sources[*position]).min();
        let KeySource { row, index } = first.unwrap_or(self.sources[0]);
        claims::duplicate(&self.layout, &self.rows[row], index, session).unwrap_or_else(|error| error)
    }

    fn row_of(&self, position: usize, value: &Bytes) -> Option<Key> {
        claims::row_of_entry(&self.layout, self.sources[position].index?, &self.keys[position], value).ok()
    }

    fn has_drawn_keys(&self) -> bool {
        self.sources.iter().all(|source| source.is_drawn(&self.layout))
    }
}

struct ReferencingRows(Vec<Check>, Option<Arc<EntryRows>>);

impl Constraint for ReferencingRows {
    fn violation(&self, positions: &[usize], session: &StatementSession) -> Error {
        foreign_keys::missing_target(&self.0[positions.first().copied().unwrap_or(0)], session)
    }

    fn row_of(&self, position: usize, value: &Bytes) -> Option<Key> {
        self.1.as_ref()?.row_of(position, value)
    }
}

fn origin(cx: &Cx<'_>) -> CheckOrigin {
    let wait = claims::options(RowLock::KeyShare, cx).wait;
    CheckOrigin { session: cx.session().clone(), wait, is_nested: cx.state.calls.is_nested() }
}

/// Lets [`claims::require_absent`] wait. Returns whether it does.
pub(super) async fn unique_keys(
    layout: &Arc<TableLayout>,
    keys: &[Key],
    sources: &[KeySource],
    rows: &[&[Datum]],
    cx: &mut Cx<'_>,
) -> Result<bool> {
    // The error shows the values of an index's expressions, and only the statement can call a routine for them.
    if layout.secondary.iter().any(|index| index.unique && index.exprs.iter().any(Expr::calls_routine)) {
        return Ok(false);
    }
    if rows.iter().copied().map(row_bytes).sum::<u64>() > ROW_BYTES_MAX.get() * keys.len() as u64 {
        return Ok(false);
    }
    let constraint = || -> Box<dyn Constraint> {
        let rows = rows.iter().map(|row| row.to_vec()).collect();
        Box::new(UniqueRows { layout: layout.clone(), keys: keys.to_vec(), sources: sources.to_vec(), rows })
    };
    let origin = origin(cx);
    cx.tx.postpone((CheckKind::Unique, keys), constraint, origin).await
}

/// Lets the search for the targets of foreign keys wait. Each check has one key. Returns whether it does.
pub(super) async fn targets(checks: &[Check], keys: &[Key], locks: bool, cx: &mut Cx<'_>) -> Result<bool> {
    let rows = if locks { EntryRows::of(checks, keys, cx)?.map(Arc::new) } else { None };
    let kind = match rows {
        Some(_) => CheckKind::LockedEntry,
        None if locks => CheckKind::LockedTarget,
        None => CheckKind::Target,
    };
    let constraint = || -> Box<dyn Constraint> { Box::new(ReferencingRows(checks.to_vec(), rows.clone())) };
    let origin = origin(cx);
    cx.tx.postpone((kind, keys), constraint, origin).await
}

/// Tries to lock the targets of checks that are due later, so that these need no request. It is for primary keys.
pub(crate) async fn lock_targets_ahead(checks: &[Check], cx: &mut Cx<'_>) -> Result<()> {
    let key_of = |check: &Check, cx: &Cx<'_>| -> Result<Option<Key>> {
        if super::periods::has_period(check) {
            return Ok(None);
        }
        let (_, entry, _) = foreign_keys::entry_of(check, cx)?;
        let (one, entries) = (std::slice::from_ref(check), [entry]);
        let is_plain = RegionPlace::of_key(entries[0].as_bytes()).is_none()
            && !entry_rows::compares_keys(one, cx)
            && EntryRows::of(one, &entries, cx)?.is_none();
        Ok(entries.into_iter().next().filter(|_| is_plain))
    };
    let keys: BTreeSet<Key> = checks.iter().filter_map(|check| cx.guess(|cx| key_of(check, cx))?).collect();
    // Each of these checks would lock its target, however many they are.
    match foreign_keys::lock_for_targets(1, cx) {
        Some(_) => cx.tx.try_targets(CheckKind::LockedTarget, &Vec::from_iter(keys)).await.map(drop),
        None => Ok(()),
    }
}

/// The positions of the columns for which an INSERT draws a random UUID for each row of its input.
pub(super) fn random_columns(row: &[Expr], input: &Plan) -> Vec<usize> {
    (0..row.len()).filter(|at| is_random(&row[*at], Some(input))).collect()
}

fn is_random(expr: &Expr, input: Option<&Plan>) -> bool {
    match (expr, input.map(|plan| &plan.kind)) {
        (Expr::Call { function, .. }, _) => RANDOM_UUIDS.contains(&function.name),
        (Expr::Column(at, _), Some(PlanKind::Values(rows))) => {
            rows.iter().all(|row| row.get(*at as usize).is_some_and(|expr| is_random(expr, None)))
        }
        (Expr::Column(at, _), Some(PlanKind::Project { input, exprs })) => {
            exprs.get(*at as usize).is_some_and(|expr| is_random(expr, Some(&**input)))
        }
        _ => false,
    }
}
