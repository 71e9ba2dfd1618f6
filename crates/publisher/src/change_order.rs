//! Makes the writers of a database note the order of their changes for as long as it has a slot (SO4).
//!
//! The session that creates the first slot switches that on, and the one that drops the last slot switches it off. The
//! keepers do the rest: for slots of release 0.3.0, for slots that end by themselves, and after a cancelled creation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::TxnId;
use base::backoff::Backoff;
use catalog::{ChangeOrder, DescriptorId};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::SessionShared;
use tokio::time::{Instant, sleep, timeout};

use crate::record::Slot;
use crate::{Service, keeper};

const LOOKS: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(250) };
/// After this time the drop of a slot leaves the switch to the keepers.
const SWITCH_OFF_MAX: Duration = Duration::from_secs(1);

/// What a keeper waits for before it changes the order of a database.
pub(crate) struct PendingSwitch {
    from: ChangeOrder,
    since: Instant,
    older_writers: BTreeSet<(i32, TxnId)>,
}

impl Service {
    /// Returns once all later commits in the session's database note their order.
    pub(crate) async fn switch_order_on(&self, session: &SessionShared) -> Result<ChangeOrder> {
        let database = session.database;
        let limit = session.rare_settings().lock_timeout;
        loop {
            let order = self.node.change_order(database).await?;
            match order {
                ChangeOrder::Net => {}
                ChangeOrder::Preparing => {
                    self.changed.notify_one();
                    self.outwait_writers(database, session.pid, limit).await?;
                }
                ChangeOrder::Statements(_) => return Ok(order),
            }
            self.advance_order(database, order).await?;
        }
    }

    /// After a slot was dropped. It does nothing if the database has another one.
    pub(crate) async fn switch_order_off(&self, database: DescriptorId) {
        let switching = async {
            match self.node.change_order(database).await? {
                order @ ChangeOrder::Statements(_) => self.advance_order(database, order).await,
                ChangeOrder::Net | ChangeOrder::Preparing => Ok(()),
            }
        };
        if !matches!(timeout(SWITCH_OFF_MAX, switching).await, Ok(Ok(()))) {
            tracing::debug!(database = database.0, "writers note their order until a keeper ends that");
        }
    }

    /// A keeper's round: takes the steps that are due, without waiting. `pending` gets the others.
    pub(crate) async fn keep_orders(
        &self,
        slots: &[Slot],
        pending: &mut BTreeMap<DescriptorId, PendingSwitch>,
    ) -> Result<()> {
        let mut earlier = std::mem::take(pending);
        let mut catalog = self.node.catalog.latest();
        if catalog.version == 0 {
            catalog = self.node.newest_catalog().await?;
        }
        if catalog.is_standby() {
            return Ok(());
        }
        let orders: Vec<_> = catalog.databases().map(|it| (it.id, it.change_order)).collect();
        for (database, mut from) in orders {
            let has_slots = slots.iter().any(|slot| slot.needs_order(database));
            match (from, has_slots) {
                (ChangeOrder::Net, false) | (ChangeOrder::Statements(_), true) => continue,
                (ChangeOrder::Net, true) => {
                    self.advance_order(database, from).await?;
                    from = self.node.change_order(database).await?;
                }
                _ => {}
            }
            let is_preparing = from == ChangeOrder::Preparing;
            let writers = if is_preparing { self.node.writers_in(database).await } else { BTreeSet::new() };
            let new = PendingSwitch { from, since: Instant::now(), older_writers: writers.clone() };
            let mut switch = earlier.remove(&database).filter(|it| it.from == from).unwrap_or(new);
            switch.older_writers.retain(|writer| writers.contains(writer));
            // Without slots, a session may be creating the first one.
            if switch.older_writers.is_empty() && (has_slots || switch.since.elapsed() >= keeper::PAUSE) {
                self.advance_order(database, from).await?;
            }
            pending.insert(database, switch);
        }
        Ok(())
    }

    /// Waits for the transactions that may have changed rows without notes. One that is missed is retried (SO1). That
    /// also ends a deadlock with a writer that waits for this session.
    async fn outwait_writers(&self, database: DescriptorId, pid: i32, limit: Option<Duration>) -> Result<()> {
        let began = Instant::now();
        let mut older = self.node.writers_in(database).await;
        older.retain(|(writer, _)| *writer != pid);
        let mut pause = LOOKS.first;
        while let Some(&(writer, _)) = older.first() {
            if limit.is_some_and(|limit| began.elapsed() >= limit) {
                let detail = format!(
                    "The first replication slot of a database waits for the transaction of process {writer}."
                );
                return Err(Error::new(
                    sqlstate::LOCK_NOT_AVAILABLE,
                    "canceling statement due to lock timeout",
                )
                .detail(detail));
            }
            base::sometimes!("a new slot waited for an older writer");
            sleep(pause).await;
            pause = LOOKS.after(pause);
            let open = self.node.writers_in(database).await;
            let blocked = if pause == LOOKS.max { self.blocked_by(pid).await } else { BTreeSet::new() };
            older.retain(|writer| open.contains(writer) && !blocked.contains(&writer.0));
        }
        Ok(())
    }

    /// A session, and all that wait for it directly or through others.
    async fn blocked_by(&self, pid: i32) -> BTreeSet<i32> {
        let waits = self.node.cluster_blockers().await.found;
        let mut blocked = BTreeSet::from([pid]);
        let mut unvisited = vec![pid];
        while let Some(holder) = unvisited.pop() {
            for (waiter, wait) in &waits {
                if wait.by.contains(&holder) && blocked.insert(*waiter) {
                    unvisited.push(*waiter);
                }
            }
        }
        blocked
    }

    /// A conflict is no error: the caller looks again.
    async fn advance_order(&self, database: DescriptorId, from: ChangeOrder) -> Result<()> {
        match self.node.advance_change_order(database, from, needs_order).await {
            Err(error) if error.code() == sqlstate::SERIALIZATION_FAILURE => {
                sleep(LOOKS.first).await;
                Ok(())
            }
            done => done,
        }
    }
}

fn needs_order(record: &[u8], database: DescriptorId) -> bool {
    jobs::decode::<Slot>(record).ok().is_none_or(|slot| slot.needs_order(database))
}
