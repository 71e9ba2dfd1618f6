//! Which rows the next calls of a routine will lock, if they are like the watched one (W9).

use std::collections::BTreeSet;

use base::Key;
use datum::Datum;
use exec_state::kv::WatchedQueries;
use proto::LockOptions;
use txn::WantedLocks;

use super::alike;
use crate::Cx;
use crate::dml::arbiters::guessed::RowInsert;
use crate::dry_run::Stage;

/// The keys for each kind of lock. `None` unless the parameters of the watched statements explain all their locks: any
/// other request for a lock would end those that were taken ahead.
pub(super) fn guess(
    watched: &WatchedQueries,
    (row, later): (&[Datum], &[&[Datum]]),
    cx: &mut Cx<'_>,
) -> Option<Vec<WantedLocks>> {
    let mut stage = Stage::new(cx.state);
    let mut dry = stage.enter(cx);
    let (mut groups, mut unexplained) = (Vec::<(LockOptions, BTreeSet<Key>)>::new(), watched.locks.clone());
    let mut wanted = Vec::new();
    for query in &watched.locking {
        let runs = alike(query, row, later);
        if let Some(upsert) = RowInsert::of(&query.query) {
            let runs = runs.into_iter().map(|(_, params)| params);
            wanted.push(upsert.wanted(runs, KEYS_MAX.get(), dry.context_of(query))?);
            continue;
        }
        let own = dry.named_keys(query, &query.params)?;
        let is_own = |(key, _): &(Key, LockOptions)| own.contains(key);
        // Two statements may lock one row in two ways, such as FOR UPDATE and then UPDATE.
        let mut locks: Vec<LockOptions> =
            watched.locks.iter().filter(|it| is_own(it)).map(|it| it.1).collect();
        locks.dedup();
        if locks.is_empty() || !locks.iter().copied().all(txn::may_lock_ahead) {
            return None;
        }
        unexplained.retain(|it| !is_own(it));
        let keys = runs.iter().filter_map(|(_, params)| dry.named_keys(query, params)).flatten();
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
        let runs = alike(query, row, later).into_iter().map(|(_, params)| params);
        let insert = RowInsert::of(&query.query)?;
        wanted.extend(insert.wanted(runs, KEYS_MAX.get(), dry.context_of(query)));
    }
    drop(dry);
    let groups = groups.into_iter().filter(|(_, keys)| !keys.is_empty());
    wanted.extend(groups.map(|(lock, keys)| WantedLocks::of_rows(lock, Vec::from_iter(keys))));
    let is_far = wanted.iter().flat_map(|it| &it.keys).any(|key| cx.tx.txn.is_led_elsewhere(key));
    (is_far && unexplained.is_empty()).then_some(wanted)
}

base::threshold! {
    /// The most rows that are locked ahead for one statement of a routine.
    KEYS_MAX: usize = 4096, Count "read_ahead.locked_keys", drawn 1..=16;
}
