//! Which rows the next calls of a routine will lock, if they are like the watched one (W9).

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Key;
use datum::Datum;
use exec_state::basics::bounds;
use exec_state::transaction::kv::{WatchedQueries, WatchedQuery};
use proto::LockOptions;
use sql::plan::PlanKind;
use txn::WantedLocks;

use super::alike;
use crate::Cx;
use crate::ahead::dry_run::DryRuns;
use crate::ahead::tasks::begin_query;
use crate::dml::arbiters::guessed::RowInsert;

/// The keys for each kind of lock. `None` unless the parameters of the watched statements explain all their locks: any
/// other request for a lock would end those that were taken ahead.
pub(super) fn guess(
    watched: &WatchedQueries,
    (row, later): (&[Datum], &[&[Datum]]),
    cx: &mut Cx<'_>,
) -> Option<Vec<WantedLocks>> {
    let mut dry_runs = DryRuns::dropped(cx.state);
    let mut pass = dry_runs.pass(cx);
    let (mut groups, mut unexplained) = (Vec::<(LockOptions, BTreeSet<Key>)>::new(), watched.locks.clone());
    let mut wanted = Vec::new();
    for query in &watched.locking {
        let runs = alike(query, row, later);
        if let Some(upsert) = RowInsert::of(&query.query) {
            begin_query(query, &query.params, &mut pass.cx);
            wanted.push(upsert.wanted(runs.into_iter(), KEYS_MAX.get(), &mut pass.cx)?);
            continue;
        }
        let own = named_keys(query, &query.params, &mut pass.cx)?;
        let is_own = |(key, _): &(Key, LockOptions)| own.contains(key);
        // Two statements may lock one row in two ways, such as FOR UPDATE and then UPDATE.
        let mut locks: Vec<LockOptions> =
            watched.locks.iter().filter(|it| is_own(it)).map(|it| it.1).collect();
        locks.dedup();
        if locks.is_empty() || !locks.iter().copied().all(txn::may_lock_ahead) {
            return None;
        }
        unexplained.retain(|it| !is_own(it));
        let keys = runs.iter().filter_map(|params| named_keys(query, params, &mut pass.cx)).flatten();
        let keys: Vec<Key> = keys.take(KEYS_MAX.get()).collect();
        for lock in locks {
            match groups.iter_mut().find(|(other, _)| *other == lock) {
                Some((_, all)) => all.extend(keys.iter().cloned()),
                None => groups.push((lock, keys.iter().cloned().collect())),
            }
        }
    }
    // Their checks would have to come before each use of a lock (W9).
    for query in &watched.inserts[..watched.inserts_before_lock] {
        let runs = alike(query, row, later).into_iter();
        let insert = RowInsert::of(&query.query)?;
        begin_query(query, &query.params, &mut pass.cx);
        wanted.extend(insert.wanted(runs, KEYS_MAX.get(), &mut pass.cx));
    }
    drop(pass);
    let groups = groups.into_iter().filter(|(_, keys)| !keys.is_empty());
    wanted.extend(groups.map(|(lock, keys)| WantedLocks::of_rows(lock, Vec::from_iter(keys))));
    let is_far = wanted.iter().flat_map(|it| &it.keys).any(|key| cx.tx.txn().is_led_elsewhere(key));
    (is_far && unexplained.is_empty()).then_some(wanted)
}

/// The whole primary keys that the scans of a query name. `None` if they cannot be computed.
fn named_keys(watched: &WatchedQuery, params: &Arc<[Datum]>, cx: &mut Cx<'_>) -> Option<Vec<Key>> {
    begin_query(watched, params, cx);
    let mut all = Vec::new();
    for plan in watched.query.nodes() {
        if let PlanKind::Scan(scan) = &plan.kind
            && catalog::layout::is_primary_index(&scan.table, scan.index)
            && !scan.finds_homes()
        {
            let keys = cx.guess(|cx| {
                let layout = cx.layout(&scan.table)?;
                bounds::points(&layout.primary, &scan.bounds, scan.filter.as_ref(), &cx.eval())
            });
            all.extend(keys?.unwrap_or_default());
        }
    }
    Some(all)
}

base::threshold! {
    /// The most rows that are locked ahead for one statement of a routine.
    KEYS_MAX: usize = 4096, Count "read_ahead.locked_keys", drawn 1..=16;
}
