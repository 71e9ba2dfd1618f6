//! Reads rows by key. If that prevents conflicts, locks them first ([`exec_state::node::hot_rows`]) or queues for them
//! ([`exec_state::node::rmw_prediction`]).

use std::time::Duration;

use base::Key;
use bytes::Bytes;
use datum::Result;
use datum::error::sqlstate;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::hot_rows::{AccessPath, GuardPlan, KEYS_MAX, ReadLocking};
use exec_state::node::remedies::{self, ReadRemedy};
use exec_state::transaction::kv::{LockOutcome, Locking};
use proto::{LockOptions, LockStrength, LockWait};
use txn::Read;

use super::Cx;
use super::ahead::dry_run;

/// How long to wait for a lock that no statement requested.
const WAIT_MAX: Duration = Duration::from_secs(2);
fn options(strength: LockStrength) -> LockOptions {
    LockOptions::new(strength, LockWait::Wait(WAIT_MAX)).with_purpose(proto::LockPurpose::Hold)
}

/// Whether the lock failed, so that the read can continue without it.
fn is_lock_failure(error: &datum::Error) -> bool {
    matches!(
        error.code(),
        sqlstate::LOCK_NOT_AVAILABLE | sqlstate::DEADLOCK_DETECTED | sqlstate::SERIALIZATION_FAILURE
    )
}

/// Reads rows by key. Locks them first if that prevents conflicts.
pub(super) async fn get_rows(path: AccessPath, keys: &[Key], cx: &mut Cx<'_>) -> Result<Vec<Option<Bytes>>> {
    let node = cx.node;
    let is_one_of_many = cx.state.reads_in_batches || cx.tx.reads.has_guessed_keys;
    let may_queue = keys.len() == 1 && !is_one_of_many && !planted::on(Bug::TakeNoTurns);
    let writes_back = || may_queue && node.contention.rmw_prediction.writes_back(path);
    let read_locking = cx.session().read_locking;
    if cx.state.dry_run.as_ref().is_some_and(|run| !run.is_counted) {
        // The real run would ask for its place in the queue, whatever is in memory.
        let queues = remedies::for_read(read_locking, GuardPlan::default, writes_back) == ReadRemedy::Queue;
        return if queues { Err(dry_run::stopped()) } else { cx.tx.get(keys, Read::Query).await };
    }
    match read_locking {
        ReadLocking::Nothing => return cx.tx.get(keys, Read::Query).await,
        ReadLocking::Hot => cx.tx.reads.seen.note(path, keys),
        ReadLocking::All => {}
    }
    let hot = || match node.contention.hot_rows.is_cold()
        || keys.len() > KEYS_MAX
        || planted::on(Bug::LockNoHotRows)
    {
        true => GuardPlan::default(),
        false => node.contention.hot_rows.guard_plan(path, keys, node.env.clock().monotonic()),
    };
    let needs_gate = match remedies::for_read(read_locking, hot, writes_back) {
        ReadRemedy::None => return cx.tx.get(keys, Read::ForWrite).await,
        _ if cx.state.dry_run.is_some() => return Err(dry_run::stopped()),
        ReadRemedy::Queue => return Ok(vec![cx.tx.queue_for(&keys[0]).await?]),
        ReadRemedy::Lock { gate } => gate,
    };
    if needs_gate && !cx.tx.reads.seen.has_guarded_table(path) {
        let gate = keys
            .first()
            .and_then(|key| catalog::Marker::Gate.beside(key, &[]))
            .unwrap_or_else(|| path.gate());
        match cx.tx.lock(std::slice::from_ref(&gate), options(LockStrength::Update), Locking::Unasked).await {
            Err(error) if is_lock_failure(&error) => {}
            Err(error) => return Err(error),
            Ok(_) => node.counters.replays.gates.inc(),
        }
    }
    cx.tx.reads.seen.note_guard(path, keys);
    let before = cx.tx.read_ts();
    match cx.tx.lock(keys, options(LockStrength::NoKeyUpdate), Locking::UnaskedRead).await {
        Ok(LockOutcome { values, .. }) => {
            node.counters.replays.guards.inc();
            if cx.tx.read_ts() != before {
                node.contention.hot_rows.renew(path, keys, node.env.clock().monotonic());
            }
            Ok(values)
        }
        Err(error) if is_lock_failure(&error) => cx.tx.get(keys, Read::ForWrite).await,
        Err(error) => Err(error),
    }
}
