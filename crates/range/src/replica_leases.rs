//! Replica leases at the leaseholder. Followers in other regions serve reads of the present, so each write of the leased
//! keys is first announced to them. docs/internals/replica-leases.md has the invariants MR5 to MR8.
//!
//! ```text
//!   write ─► grant that lists it ─┬─► "read up to r" ────────────► evaluated above r ──► applied ─► grant without it
//!                                 └─► no answer until u has passed ► evaluated above u
//! ```
//!
//! A writer first registers as in flight, and then looks here. A new span is first noted here, and is leased only when the
//! commands that were in flight then have ended. This module sends nothing: the node collects the grants of its ranges.

mod holder;
mod reads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{NodeId, Span, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::replica_leases::{AnnouncedWrite, LeaseAnswer, LeaseGrant};
use tokio::sync::Notify;
use tokio::time::Instant;

pub use self::holder::{LeaseHolding, NotedRead, ReadState};
pub use self::reads::read_leased;
use crate::in_flight::{Commands, Footprint};
use crate::leaseholder::{Core, Leaseholder};
use crate::planted::{self, Bug};
use crate::serving_checker;

/// A lease is renewed as soon as it can be this much longer.
const GAIN_MIN: Duration = Duration::from_millis(100);
/// The longest pause between two grants. It also repeats announcements that were lost.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The lease of a holder that has not answered for this long is not renewed, so that writers stop waiting for it.
const SILENCE_MAX: Duration = Duration::from_millis(500);

base::threshold! {
    /// A write of more keys of global tables is announced to the other regions as one span.
    ANNOUNCED_KEYS_MAX: usize = 64, Count "range.announced_keys", drawn 1..=4;
}

/// The replica leases that an incarnation has granted.
#[derive(Default)]
pub(crate) struct ReplicaLeases {
    /// Writers look at this before they take the mutex.
    is_on: AtomicBool,
    state: Mutex<State>,
    answered: Notify,
}

#[derive(Default)]
struct State {
    /// Writes in these spans are announced. The list only grows.
    spans: Vec<Span>,
    /// So many of them are leased. The others wait for `unannounced`.
    leased_count: usize,
    unannounced: Commands,
    holders: BTreeMap<NodeId, Holder>,
    writes: BTreeMap<u64, PendingWrite>,
    /// Counts grants and writes.
    last_number: u64,
    /// When the last grants were made, and the lease that was possible then. `None`: the holders must learn of a change.
    last_round: Option<(Instant, Timestamp)>,
    /// The range is being handed off.
    is_closing: bool,
}

#[derive(Default)]
struct Holder {
    run: Timestamp,
    /// The latest end of any lease that it was sent.
    until: Timestamp,
    answered_at: Option<Instant>,
}

struct PendingWrite {
    write: AnnouncedWrite,
    /// The holders that have not answered, with the end of the leases that do not list this write.
    awaited: BTreeMap<NodeId, Timestamp>,
    /// The others have read its keys up to here.
    read_ts: Timestamp,
}

/// Keeps a write listed in the grants. It must live until the write is applied, or never will be.
pub(crate) struct Announcement {
    core: Arc<Core>,
    id: u64,
}

impl Drop for Announcement {
    fn drop(&mut self) {
        let mut state = self.core.replica_leases.state.lock();
        state.writes.remove(&self.id);
        self.core.hurry_grants(&mut state);
    }
}

impl ReplicaLeases {
    /// Whether the command must be announced.
    pub fn cover(&self, footprint: &Footprint) -> bool {
        if !self.is_on.load(Ordering::SeqCst) || planted::on(Bug::WriteUnannounced) {
            return false;
        }
        self.state.lock().spans.iter().any(|leased| {
            footprint.keys.iter().any(|key| leased.contains(key.as_bytes()))
                || footprint.spans.iter().any(|span| leased.overlaps(span))
        })
    }

    /// The latest end of any lease that was not taken back.
    pub fn latest(&self) -> Timestamp {
        self.state.lock().holders.values().map(|holder| holder.until).max().unwrap_or(Timestamp::ZERO)
    }

    /// Stops waiting for the leases that ended before `ended_ts`. Returns the timestamp that the write must exceed, and the
    /// end of the first lease that it still waits for.
    fn progress(&self, id: u64, ended_ts: Timestamp) -> (Timestamp, Option<Timestamp>) {
        let mut state = self.state.lock();
        let PendingWrite { awaited, read_ts, .. } =
            state.writes.get_mut(&id).expect("its announcement is alive");
        awaited.retain(|_, until| {
            let has_ended = until.wall < ended_ts.wall;
            if has_ended {
                *read_ts = (*read_ts).max(*until);
            }
            !has_ended
        });
        (*read_ts, awaited.values().copied().min())
    }
}

impl Core {
    /// MR5: returns when no holder serves the keys of a command any more, and the timestamp cache has their reads.
    pub(crate) async fn announce_write(self: &Arc<Core>, of: &Footprint, txn: Option<TxnId>) -> Announcement {
        let (leases, spans) = (&self.replica_leases, announced_spans(of));
        let id = {
            let mut state = leases.state.lock();
            state.last_number += 1;
            let id = state.last_number;
            let awaited = state.holders.iter().map(|(node, holder)| (*node, holder.until)).collect();
            let write = AnnouncedWrite { id, txn, spans: spans.clone() };
            state.writes.insert(id, PendingWrite { write, awaited, read_ts: Timestamp::ZERO });
            self.hurry_grants(&mut state);
            id
        };
        let announcement = Announcement { core: self.clone(), id };
        let read_ts = loop {
            let answered = leases.answered.notified();
            // A lease must have ended by the clock of each gateway.
            let ended_ts = Timestamp::new(self.clock.physical(), 0).sub(self.clock.max_offset());
            let (read_ts, awaited) = leases.progress(id, ended_ts);
            let Some(until) = awaited else { break read_ts };
            let left = Duration::from_nanos(until.wall - ended_ts.wall + 1);
            if tokio::time::timeout(left, answered).await.is_err() {
                base::sometimes!("a replica lease was waited out");
            }
        };
        if !planted::on(Bug::WriteBelowReplicaReads) {
            spans.iter().for_each(|span| self.ts_cache.bump_span(span, read_ts, None));
        }
        announcement
    }

    /// MR8: takes back all replica leases, and grants none from now on.
    pub(crate) async fn take_back_replica_leases(self: &Arc<Core>) {
        let leases = &self.replica_leases;
        leases.state.lock().is_closing = true;
        if leases.is_on.load(Ordering::SeqCst) && !planted::on(Bug::TransferKeepsReplicaLeases) {
            let all = Footprint { spans: vec![Span::all()], ..Footprint::default() };
            // It need not stay listed, because no later grant has a lease.
            drop(self.announce_write(&all, None).await);
        }
        leases.state.lock().holders.clear();
    }

    fn hurry_grants(&self, state: &mut State) {
        state.last_round = None;
        self.settings.grants_due.notify_one();
    }
}

impl Leaseholder {
    /// The grants that are due for these followers. The range's own lease must cover `until` (MR8). The caller fills in the
    /// term, and the index that is applied after this call.
    pub fn grant_replica_leases(
        &self,
        spans: &[Span],
        followers: &[NodeId],
        until: Timestamp,
    ) -> Vec<(NodeId, LeaseGrant)> {
        let core = &self.0;
        let mut grants = core.replica_leases.state.lock().next_round(core, spans, followers, until);
        // Both checks come second. A command that is no longer listed may have an unknown fate, or have frozen the range.
        if grants.is_empty() || core.chain.check().is_err() {
            return Vec::new();
        }
        if core.served_span.read().frozen.is_some() {
            grants.iter_mut().for_each(|(_, grant)| grant.until = Timestamp::ZERO);
        }
        if let Some(until) = grants.iter().map(|(_, grant)| grant.until).max() {
            serving_checker::leases(core.id, &core.chain, until);
        }
        grants
    }

    /// Takes the answer to a grant of this incarnation.
    pub fn note_lease_answer(&self, from: NodeId, answer: &LeaseAnswer) {
        let leases = &self.0.replica_leases;
        let mut state = leases.state.lock();
        for (id, read_ts) in &answer.reads {
            if let Some(pending) = state.writes.get_mut(id)
                && pending.awaited.remove(&from).is_some()
            {
                pending.read_ts = pending.read_ts.max(*read_ts);
            }
        }
        let holder = state.holders.entry(from).or_default();
        holder.answered_at = Some(Instant::now());
        if std::mem::replace(&mut holder.run, answer.run) != answer.run {
            self.0.hurry_grants(&mut state);
        }
        drop(state);
        leases.answered.notify_waiters();
    }
}

impl State {
    fn next_round(
        &mut self,
        core: &Core,
        spans: &[Span],
        followers: &[NodeId],
        until: Timestamp,
    ) -> Vec<(NodeId, LeaseGrant)> {
        if self.last_round.is_some_and(|(at, last)| at.elapsed() < PAUSE_MAX && until < last.add(GAIN_MIN)) {
            return Vec::new();
        }
        self.last_round = Some((Instant::now(), until));
        self.last_number += 1;
        self.add_spans(core, spans);
        let grant = LeaseGrant {
            number: self.last_number,
            spans: self.spans[..self.leased_count].to_vec(),
            writes: self.writes.values().map(|pending| pending.write.clone()).collect(),
            ..LeaseGrant::default()
        };
        let mut grants = Vec::with_capacity(followers.len());
        for node in followers {
            let holder = self.holders.entry(*node).or_default();
            if !self.is_closing && holder.answered_at.is_some_and(|at| at.elapsed() < SILENCE_MAX) {
                holder.until = holder.until.max(until);
            }
            let until = if self.is_closing { Timestamp::ZERO } else { holder.until };
            grants.push((*node, LeaseGrant { run: holder.run, until, ..grant.clone() }));
        }
        grants
    }

    fn add_spans(&mut self, core: &Core, spans: &[Span]) {
        let new: Vec<Span> = spans.iter().filter(|span| !self.spans.contains(span)).cloned().collect();
        if !new.is_empty() {
            self.spans.extend(new);
            core.replica_leases.is_on.store(true, Ordering::SeqCst);
            self.unannounced = core.in_flight.all(Timestamp::MAX);
        }
        self.unannounced.retain(|command| !command.is_settled());
        if self.unannounced.is_empty() {
            self.leased_count = self.spans.len();
        }
    }
}

fn announced_spans(footprint: &Footprint) -> Vec<Span> {
    let (keys, mut spans) = (&footprint.keys, footprint.spans.clone());
    match keys.iter().min().zip(keys.iter().max()) {
        Some((first, last)) if keys.len() > ANNOUNCED_KEYS_MAX.get() => {
            spans.push(Span::new(first.clone(), last.next()));
        }
        _ => spans.extend(keys.iter().cloned().map(Span::point)),
    }
    spans
}
