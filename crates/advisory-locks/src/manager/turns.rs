//! How the nodes take turns with a lock that several of them want.
//!
//! ```text
//!   node 1   holder 12    queue  15 (ticket 40) ← 19 (ticket 70)      19 waits behind the rival 7
//!   node 2                queue   7 (ticket 55)                       7 waits behind the rival 15
//! ```
//!
//! A node whose claim is refused *announces* its first requests to all others. There they are *rivals*: later requests
//! that conflict wait behind them, so the claim becomes unused and is dropped. A node with rivals announces its own
//! requests too. Each change of a claim costs a commit, so a node that has just got one ignores rivals for a [`TURN`].
//!
//! Rivals only delay grants, and only the row allows them. So a lost or late announcement costs time, never exclusion.
//! `docs/internals/advisory-locks.md` has the invariants K12 to K14.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base::NodeId;
use catalog::DescriptorId;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{Entry, Inner, Manager, POLL, Waiter};
use crate::{Announcer, LockKey, Mode};

/// How often requests are announced again while they wait.
const RENEWAL: Duration = Duration::from_millis(250);
/// K14: a rival that has not been announced again for this long is forgotten. Its node may have died.
const LAPSE: Duration = Duration::from_secs(1);

base::threshold! {
    /// How long a node that has just claimed an advisory lock passes it on among its own sessions, whoever waits
    /// elsewhere.
    TURN: Duration = Duration::from_millis(20), Time "locks.advisory_turn",
        drawn Duration::from_millis(5)..=Duration::from_millis(10);
}

/// The first requests of a node for an advisory lock. They replace those that it has announced before.
#[derive(Serialize, Deserialize)]
pub struct Announcement {
    node: NodeId,
    /// The fields of [`LockKey`].
    key: (u32, bool, i64),
    requests: Vec<Request>,
}

/// The answer to an [`Announcement`]: what the sessions of a node do with the lock.
#[derive(Default, Serialize, Deserialize)]
pub struct Usage {
    /// The strongest mode that one of them holds.
    held: Option<Mode>,
    /// The strongest mode that one of them waits for. `pg_try_…` does not count.
    awaited: Option<Mode>,
}

/// A [`Waiter`], as other nodes know it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Request {
    pub ticket: u64,
    pub pid: i32,
    pub mode: Mode,
    pub no_wait: bool,
}

/// What a node keeps about a lock while several nodes want it. A task announces its requests for as long.
#[derive(Default)]
pub(super) struct Contest {
    rivals: Vec<Rival>,
    /// The claim was lowered, and the rivals have not been told.
    has_yielded: bool,
    /// Wakes the task.
    pub changed: Arc<Notify>,
}

/// A request at another node.
struct Rival {
    node: NodeId,
    request: Request,
    heard: Instant,
}

/// What a node could announce now.
struct Draft {
    requests: Vec<Request>,
    has_yielded: bool,
    /// No request that exists has a later ticket.
    last_ticket: u64,
}

impl Request {
    /// K13: all nodes order requests alike.
    fn place(&self) -> (u64, i32) {
        (self.ticket, self.pid)
    }
}

impl Entry {
    /// The requests at other nodes that a waiter must let go first.
    pub(super) fn rivals_before(&self, waiter: &Waiter) -> impl Iterator<Item = &Request> {
        let passes = !self.has_rivals()
            || waiter.overtakes
            || self.claim >= Some(waiter.mode) && !self.rest_of_turn().is_zero();
        let rivals = if passes { &[] } else { self.rivals() };
        let requests = || rivals.iter().map(|rival| &rival.request);
        // As in PostgreSQL, a holder goes before the first request that waits for it.
        let waits_for_it = |request: &&Request| {
            self.holders.iter().any(|held| held.pid == waiter.pid && held.mode.conflicts(request.mode))
        };
        let place =
            requests().filter(waits_for_it).map(Request::place).fold((waiter.id, waiter.pid), Ord::min);
        let mode = waiter.mode;
        requests().filter(move |request| request.place() < place && request.mode.conflicts(mode))
    }

    pub(super) fn is_behind_rival(&self, waiter: &Waiter) -> bool {
        self.rivals_before(waiter).next().is_some()
    }

    pub(super) fn has_rivals(&self) -> bool {
        !self.rivals().is_empty()
    }

    pub(super) fn rest_of_turn(&self) -> Duration {
        self.turn_ends.map_or(Duration::ZERO, |end| end.saturating_duration_since(Instant::now()))
    }

    /// The row now grants this mode.
    pub(super) fn set_claim(&mut self, claim: Option<Mode>) {
        let is_raised = claim > self.claim;
        (self.claim, self.unsure) = (claim, false);
        self.turn_ends = is_raised.then(|| Instant::now() + TURN.get());
        if let Some(contest) = &mut self.contest {
            contest.has_yielded |= !is_raised && !contest.rivals.is_empty();
        }
    }

    fn rivals(&self) -> &[Rival] {
        self.contest.as_ref().map_or(&[], |contest| &contest.rivals)
    }

    /// The earliest request of each kind, if another node may be in their way. Whoever must wait behind any request must
    /// wait behind one of these.
    fn first_requests(&self) -> Vec<Request> {
        if !self.has_rivals() && self.waiters.iter().all(|waiter| self.claim >= Some(waiter.mode)) {
            return Vec::new();
        }
        let first = |(mode, no_wait): (Mode, bool)| {
            let such = self.waiters.iter().filter(|waiter| waiter.mode == mode && waiter.no_wait == no_wait);
            let waiter = such.min_by_key(|waiter| waiter.id)?;
            Some(Request { ticket: waiter.id, pid: waiter.pid, mode, no_wait })
        };
        let kinds =
            [Mode::Shared, Mode::Exclusive].into_iter().flat_map(|mode| [(mode, false), (mode, true)]);
        kinds.filter_map(first).collect()
    }
}

impl Manager {
    /// Sets how announcements reach the other nodes. Only the first call counts.
    pub fn set_announcer(&self, announcer: Weak<dyn Announcer>) {
        self.announcer.get_or_init(|| announcer);
    }

    /// Notes the requests of another node.
    pub fn hear(self: &Arc<Self>, announcement: Announcement) -> Usage {
        let Announcement { node, key: (database, pair, value), mut requests } = announcement;
        let key = LockKey { database: DescriptorId(database), pair, value };
        let inner = &mut *self.inner.lock();
        // Whatever the clocks say, the next request here is later than these.
        inner.next = requests.iter().map(|request| request.ticket).fold(inner.next, Ord::max);
        let entry = inner.entries.entry(key).or_default();
        let awaited = entry.waiters.iter().filter(|waiter| !waiter.no_wait).map(|waiter| waiter.mode).max();
        let held = entry.held();
        // The answer makes such a `pg_try_…` fail, so nobody need wait for it.
        requests
            .retain(|request| !(request.no_wait && held.is_some_and(|held| held.conflicts(request.mode))));
        if !requests.is_empty() {
            self.begin_contest(entry, key);
        }
        if let Some(contest) = &mut entry.contest {
            let heard = Instant::now();
            contest.rivals.retain(|rival| rival.node != node);
            contest.rivals.extend(requests.into_iter().map(|request| Rival { node, request, heard }));
        }
        // This also wakes a waiter for the row, which the other node may have freed.
        self.settle(inner, key);
        Usage { held, awaited }
    }

    /// Starts to announce requests.
    pub(super) fn begin_contest(self: &Arc<Self>, entry: &mut Entry, key: LockKey) {
        if entry.contest.is_none() {
            let (manager, changed) = (self.clone(), entry.contest.insert(Contest::default()).changed.clone());
            self.env.spawn("advisory-turns", async move { manager.announce(key, &changed).await });
        }
    }

    /// Keeps the other nodes informed until the contest is over. One message at a time, so that they stay in order.
    async fn announce(self: Arc<Self>, key: LockKey, changed: &Notify) {
        let (mut told, mut told_at) = (Vec::new(), Instant::now());
        loop {
            // Within a turn the queue changes with each grant, and the others wait anyway.
            if let Some(rest) = self.with(key, |entry| entry.rest_of_turn()).filter(|rest| !rest.is_zero()) {
                tokio::time::sleep(rest).await;
            }
            let Some(Draft { requests, has_yielded, last_ticket }) = self.draft(key, &told) else { return };
            let renewal = if requests.iter().any(|request| request.no_wait) { POLL } else { RENEWAL };
            if !has_yielded && requests == told && (told.is_empty() || told_at.elapsed() < renewal) {
                let _either = tokio::time::timeout(POLL, changed.notified()).await;
                continue;
            }
            (told, told_at) = (requests.clone(), Instant::now());
            if let Some(announcer) = self.announcer.get().and_then(Weak::upgrade) {
                let (node, _) = self.claims.me();
                let announcement =
                    Announcement { node, key: (key.database.0, key.pair, key.value), requests };
                let usages = announcer.announce(announcement).await;
                // These calls were under way at a moment when the lock was not free for them.
                self.fail_tries(&mut self.inner.lock(), key, |entry, waiter| {
                    let is_holder = entry.holders.iter().any(|held| held.pid == waiter.pid);
                    let modes = usages.iter().flat_map(|it| [it.held, it.awaited.filter(|_| !is_holder)]);
                    waiter.id <= last_ticket && modes.flatten().any(|mode| mode.conflicts(waiter.mode))
                });
            }
        }
    }

    /// Forgets silent rivals, and says what to announce. `None`: the contest has ended. `told` is what the others know.
    fn draft(self: &Arc<Self>, key: LockKey, told: &[Request]) -> Option<Draft> {
        let inner = &mut *self.inner.lock();
        let contest = inner.entries.get_mut(&key)?.contest.as_mut()?;
        let has_yielded = std::mem::take(&mut contest.has_yielded);
        let before = contest.rivals.len();
        contest.rivals.retain(|rival| rival.heard.elapsed() < LAPSE);
        if contest.rivals.len() < before {
            self.settle(inner, key);
        }
        self.fail_tries(inner, key, |entry, waiter| waiter.is_overdue() && entry.is_behind_rival(waiter));
        let entry = inner.entries.get_mut(&key)?;
        let requests = entry.first_requests();
        if requests.is_empty() && told.is_empty() && !entry.has_rivals() {
            entry.contest = None;
            self.settle(inner, key);
            return None;
        }
        Some(Draft { requests, has_yielded, last_ticket: inner.next })
    }

    /// Lets some calls of `pg_try_…` return false.
    fn fail_tries(
        self: &Arc<Self>,
        inner: &mut Inner,
        key: LockKey,
        which: impl Fn(&Entry, &Waiter) -> bool,
    ) {
        if inner.refuse(key, |entry, waiter| waiter.no_wait && which(entry, waiter), &Ok(false)) {
            self.settle(inner, key);
        }
    }
}
