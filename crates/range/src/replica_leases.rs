//! Replica leases at the leaseholder. Followers serve reads of the present, so each write of the leased keys is first
//! announced to them. Those in other regions hold the global keys, and [`near`] ones the indexes that they mostly read.
//! docs/internals/replica-leases.md has the invariants MR5 to MR8, and those that begin with FR.
//!
//! ```text
//!   write ─► grant that lists it ─┬─► "read up to r" ────────────► evaluated above r ──► applied ─► grant without it
//!                                 └─► no answer until u has passed ► evaluated above u
//! ```
//!
//! A writer first registers as in flight, and then looks here. A new span is first noted here, and is leased only when the
//! commands that were in flight then have ended. This module sends nothing: the node collects the grants of its ranges.

mod demand;
mod holder;
mod indexes;
mod leased_read;
mod listed;
mod near;
mod reads;
mod schedule;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Key, NodeId, Span, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::replica_leases::{AnnouncedWrite, LeaseAnswer, LeaseGrant, index_prefix};
use smallvec::SmallVec;
use tokio::sync::Notify;
use tokio::time::Instant;

pub use self::holder::{LeaseHolding, NotedRead, ReadState};
pub use self::leased_read::LeasedRead;
pub use self::near::NEAR_LEASE;
use self::near::{NearDemand, NearHolder};
pub use self::reads::read_leased;
pub use self::schedule::{DueGroups, GrantSchedule};
use crate::in_flight::{Commands, Footprint};
use crate::leaseholder::{Core, Leaseholder};
use crate::planted::{self, Bug};
use crate::serving_checker;

/// A far lease is renewed as soon as it can be this much longer.
const GAIN_MIN: Duration = Duration::from_millis(100);
/// The longest pause between two far grants. It also repeats announcements that were lost.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The lease of a far holder that has not answered for this long is not renewed, so that writers stop waiting for it.
const SILENCE_MAX: Duration = Duration::from_millis(500);
/// A shorter wait for the end of a lease is not held against its holder, which had little time to answer.
const TIMEOUT_MIN: Duration = Duration::from_millis(100);

base::threshold! {
    /// A write of more keys is announced to the holders of replica leases as one span in each index.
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
    /// The global keys, whose writes are announced to the far holders. The list only grows.
    spans: Vec<Span>,
    /// So many of them are leased. The others wait for `unannounced`.
    leased_count: usize,
    unannounced: Commands,
    near: NearDemand,
    holders: BTreeMap<NodeId, Holder>,
    /// The leases that `holders` does not have any more were used up to here.
    ended_ts: Timestamp,
    writes: BTreeMap<u64, PendingWrite>,
    /// Counts grants and writes.
    last_number: u64,
    /// When the last far grants were made, and the lease that was possible then. `None`: the holders must learn of a change.
    last_round: Option<(Instant, Timestamp)>,
    /// The range is being handed off.
    is_closing: bool,
}

#[derive(Default)]
struct Holder {
    /// The latest one in its answers.
    run: Timestamp,
    /// The latest end of any lease that it was sent, and has not returned.
    end: LeaseEnd,
    /// Whether it has got far grants, and when it has last answered one.
    is_far: bool,
    answered_at: Option<Instant>,
    near: Option<NearHolder>,
}

#[derive(Clone, Copy, Default)]
struct LeaseEnd {
    /// Zero if there is no lease.
    until: Timestamp,
    /// A near lease lasts at least up to this time of the monotonic clock, even if the physical one is set forward.
    at: Option<Instant>,
}

struct PendingWrite {
    write: AnnouncedWrite,
    /// The holders that have not answered, with the end of the leases that do not list this write.
    awaited: BTreeMap<NodeId, LeaseEnd>,
    /// The others have read its keys up to here.
    read_ts: Timestamp,
    answers: Answers,
}

/// The holders that have answered an announcement, and when.
type Answers = SmallVec<(NodeId, Instant), 2>;

/// Keeps a write listed in the grants. It must live until the write is applied, or never will be.
pub(crate) struct Announcement {
    core: Arc<Core>,
    id: u64,
    announced_at: Instant,
    answers: Answers,
    /// When the command could go on.
    ready_at: Instant,
    is_global: bool,
}

impl Announcement {
    /// The write is applied. Compares the time of each holder's answer with that of the replication.
    pub fn note_applied(&self) {
        let replication = self.ready_at.elapsed();
        for (node, at) in &self.answers {
            self.core.settings.grants.note_answer(
                *node,
                self.announced_at,
                *at - self.announced_at,
                replication,
            );
        }
    }
}

impl Drop for Announcement {
    fn drop(&mut self) {
        let mut state = self.core.replica_leases.state.lock();
        state.writes.remove(&self.id);
        // Near holders learn it from their next grants. No read waits there.
        if self.is_global {
            self.core.hurry_grants(&mut state);
        }
    }
}

impl ReplicaLeases {
    /// Whether the command must be announced.
    pub fn cover(&self, footprint: &Footprint) -> bool {
        if !self.is_on.load(Ordering::SeqCst) || planted::on(Bug::WriteUnannounced) {
            return false;
        }
        let state = self.state.lock();
        state.is_global(footprint) || state.near.indexes.cover(footprint)
    }

    /// The time of this node by which each lease that was not taken back has ended on all clocks. If this node is elected
    /// again at once, it must acknowledge no write before.
    pub fn latest(&self, max_offset: Duration) -> Timestamp {
        let state = self.state.lock();
        let ends =
            state.holders.values().map(|holder| holder.end.until).filter(|until| *until > Timestamp::ZERO);
        ends.map(|until| until.add(max_offset)).fold(state.ended_ts, Timestamp::max)
    }
}

impl LeaseEnd {
    /// How long some node may still use the lease. `None` if it has ended.
    fn left(self, passed_ts: Timestamp, now: Instant) -> Option<Duration> {
        let by_wall =
            self.until.wall.checked_sub(passed_ts.wall).map(|nanos| Duration::from_nanos(nanos + 1));
        by_wall.max(self.at.filter(|at| now < *at).map(|at| at - now))
    }
}

impl PendingWrite {
    fn answer(&mut self, from: NodeId, read_ts: Timestamp, now: Instant) {
        if self.awaited.remove(&from).is_some() {
            self.read_ts = self.read_ts.max(read_ts);
            self.answers.push((from, now));
        }
    }

    /// Stops waiting for the leases that have ended, and returns their holders.
    fn end_leases(&mut self, passed_ts: Timestamp, now: Instant) -> Vec<NodeId> {
        let mut ended = Vec::new();
        self.awaited.retain(|node, end| {
            let has_ended = end.left(passed_ts, now).is_none();
            if has_ended {
                self.read_ts = self.read_ts.max(end.until);
                ended.push(*node);
            }
            !has_ended
        });
        ended
    }
}

impl Core {
    /// MR5: returns when no holder serves the keys of a command any more, and the timestamp cache has their reads.
    pub(crate) async fn announce_write(self: &Arc<Core>, of: &Footprint, txn: Option<TxnId>) -> Announcement {
        let (leases, schedule, spans) = (&self.replica_leases, &self.settings.grants, announced_spans(of));
        let (id, is_global) = self.list_command(of, spans.clone(), txn);
        let announced_at = Instant::now();
        let (core, answers) = (self.clone(), Answers::new());
        let mut announcement =
            Announcement { core, id, announced_at, answers, ready_at: announced_at, is_global };
        let read_ts = loop {
            let answered = leases.answered.notified();
            let (passed_ts, now) = (self.passed_ts(), Instant::now());
            let left = {
                let mut state = leases.state.lock();
                let pending = state.writes.get_mut(&id).expect("its announcement is alive");
                let ended = pending.end_leases(passed_ts, now);
                if now >= announced_at + TIMEOUT_MIN {
                    ended.into_iter().for_each(|node| schedule.note_timeout(node, now));
                }
                let Some(left) = pending.awaited.values().filter_map(|end| end.left(passed_ts, now)).min()
                else {
                    announcement.answers = std::mem::take(&mut pending.answers);
                    announcement.ready_at = now;
                    break pending.read_ts;
                };
                left
            };
            let _has_ended = tokio::time::timeout(left, answered).await;
        };
        if !planted::on(Bug::WriteBelowReplicaReads) {
            spans.iter().for_each(|span| self.ts_cache.bump_span(span, read_ts, None));
        }
        announcement
    }

    /// Lists a command, and asks for the grants that it needs. Returns its id, and whether it writes global keys.
    fn list_command(&self, of: &Footprint, spans: Vec<Span>, txn: Option<TxnId>) -> (u64, bool) {
        let mut state = self.replica_leases.state.lock();
        let (is_global, is_near) = (state.is_global(of), state.near.indexes.cover(of));
        let is_asked = |holder: &Holder| (is_global && holder.is_far) || (is_near && holder.near.is_some());
        let id = state.list_write(spans, txn, is_asked);
        if is_global {
            self.hurry_grants(&mut state);
        }
        if state.holders.values().any(|holder| is_asked(holder) && holder.end.until > Timestamp::ZERO) {
            self.settings.grants.announcements.inc();
            if is_near {
                self.settings.grants.announce(self.id);
            }
        }
        (id, is_global)
    }

    /// FR1: a lease that ends before this has ended by the clock of each node.
    fn passed_ts(&self) -> Timestamp {
        let physical = Timestamp::new(self.clock.physical(), 0);
        if planted::on(Bug::LeaseEndsWithoutOffset) {
            physical
        } else {
            physical.sub(self.clock.max_offset())
        }
    }

    /// Whether these grants may be sent. Call it after they are made: a command that they no longer list may have an
    /// unknown fate, or have frozen the range.
    fn confirm_grants<'a>(&self, grants: impl Iterator<Item = &'a mut LeaseGrant>) -> bool {
        if self.chain.check().is_err() {
            return false;
        }
        let is_frozen = self.served_span.read().frozen.is_some();
        for grant in grants {
            if is_frozen {
                grant.until = Timestamp::ZERO;
            }
            serving_checker::leases(self.id, &self.chain, grant.until);
        }
        true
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
        self.settings.grants.far_due.notify_one();
    }
}

impl Leaseholder {
    /// The grants that are due for these far followers. The range's own lease must cover `until` (MR8). The caller fills in the
    /// term, and the index that is applied after this call.
    pub fn grant_replica_leases(
        &self,
        spans: &[Span],
        followers: &[NodeId],
        until: Timestamp,
    ) -> Vec<(NodeId, LeaseGrant)> {
        let core = &self.0;
        let mut grants = core.replica_leases.state.lock().next_round(core, spans, followers, until);
        if !core.confirm_grants(grants.iter_mut().map(|(_, grant)| grant)) {
            grants.clear();
        }
        grants
    }

    /// Takes the answer to a far grant of this incarnation.
    pub fn note_lease_answer(&self, from: NodeId, answer: &LeaseAnswer) {
        let (leases, now) = (&self.0.replica_leases, Instant::now());
        let mut state = leases.state.lock();
        state.note_reads(from, answer, now);
        let holder = state.holders.entry(from).or_default();
        holder.answered_at = Some(now);
        if holder.run < answer.run {
            holder.run = answer.run;
            self.0.hurry_grants(&mut state);
        }
        drop(state);
        leases.answered.notify_waiters();
    }

    /// The followers that hold a lease on keys of these spans now.
    pub fn replica_lease_holders(&self, spans: &[Span]) -> Vec<NodeId> {
        let (state, physical) = (self.0.replica_leases.state.lock(), self.0.clock.physical());
        let is_asked = |leased: &Span| spans.iter().any(|span| span.overlaps(leased));
        let is_global = state.spans[..state.leased_count].iter().any(is_asked);
        let is_near = state.near.indexes.leased().any(is_asked);
        let holds = |holder: &Holder| {
            physical <= holder.end.until.wall
                && ((is_global && holder.is_far) || (is_near && holder.near.is_some()))
        };
        state.holders.iter().filter(|(_, holder)| holds(holder)).map(|(node, _)| *node).collect()
    }
}

impl State {
    fn is_global(&self, footprint: &Footprint) -> bool {
        self.spans.iter().any(|leased| {
            footprint.keys.iter().any(|key| leased.contains(key.as_bytes()))
                || footprint.spans.iter().any(|span| leased.overlaps(span))
        })
    }

    /// Lists a write in all further grants, and returns its id. It waits for the holders that may serve its keys now.
    ///
    /// `spans` has also the keys that are not leased, because they may be leased before the write is evaluated.
    fn list_write(
        &mut self,
        spans: Vec<Span>,
        txn: Option<TxnId>,
        is_asked: impl Fn(&Holder) -> bool,
    ) -> u64 {
        self.last_number += 1;
        let id = self.last_number;
        let asked =
            self.holders.iter().filter(|(_, holder)| is_asked(holder) && holder.end.until > Timestamp::ZERO);
        let awaited = asked.map(|(node, holder)| (*node, holder.end)).collect();
        let write = AnnouncedWrite { id, txn, spans };
        self.writes
            .insert(id, PendingWrite { write, awaited, read_ts: self.ended_ts, answers: Answers::new() });
        id
    }

    fn note_reads(&mut self, from: NodeId, answer: &LeaseAnswer, now: Instant) {
        for (id, read_ts) in &answer.reads {
            if let Some(pending) = self.writes.get_mut(id) {
                pending.answer(from, *read_ts, now);
            }
        }
    }

    /// What all grants of a round have in common.
    fn next_grant(&mut self) -> LeaseGrant {
        self.last_number += 1;
        let writes = self.writes.values().map(|pending| pending.write.clone()).collect();
        LeaseGrant { number: self.last_number, writes, ..LeaseGrant::default() }
    }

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
        self.add_spans(core, spans);
        let spans = self.spans[..self.leased_count].to_vec();
        let grant = LeaseGrant { spans, ..self.next_grant() };
        let mut grants = Vec::with_capacity(followers.len());
        for node in followers {
            let holder = self.holders.entry(*node).or_default();
            holder.is_far = true;
            if !self.is_closing && holder.answered_at.is_some_and(|at| at.elapsed() < SILENCE_MAX) {
                holder.end.until = holder.end.until.max(until);
            }
            let until = if self.is_closing { Timestamp::ZERO } else { holder.end.until };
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

/// One span for all keys would have the tables between them too.
fn announced_spans(footprint: &Footprint) -> Vec<Span> {
    let (keys, mut spans) = (&footprint.keys, footprint.spans.clone());
    if keys.len() <= ANNOUNCED_KEYS_MAX.get() {
        spans.extend(keys.iter().cloned().map(Span::point));
        return spans;
    }
    let hull = |keys: &[Key]| Some(Span::new(keys.iter().min()?.clone(), keys.iter().max()?.next()));
    spans.extend(keys.chunk_by(|a, b| index_prefix(a) == index_prefix(b)).filter_map(hull));
    spans
}
