//! The leaseholder's side of the leases of near followers: it counts their reads, offers them leases, and ends these (FR1,
//! FR2, FR8). The node calls a group when the [schedule](super::GrantSchedule) says so.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::version::Version;
use base::{NodeId, Span, Timestamp};
use proto::Request;
use proto::replica_leases::{LeaseGrant, NearAnswer, NearGrant, index_prefix};
use tokio::time::Instant;

use super::demand::{Demand, ENABLED};
use super::indexes::Indexes;
use super::{LeasedRead, State};
use crate::in_flight::Footprint;
use crate::leaseholder::{Core, Leaseholder};
use crate::planted::{self, Bug};

/// FR1: a near lease ends this long after the holder's clock in its last answer.
pub const NEAR_LEASE: Duration = Duration::from_millis(250);
/// A holder that has not answered for this long gets no more grants until it reads again.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// What near followers read.
#[derive(Default)]
pub(super) struct NearDemand {
    pub indexes: Indexes,
    readers: BTreeMap<NodeId, Demand>,
    /// The ids of the pending writes that stand for leaving indexes.
    leaving: Vec<u64>,
    /// Whether the group is in the schedule of reviews.
    is_reviewed: bool,
}

/// A follower that gets near grants.
pub(super) struct NearHolder {
    /// If not, its grants have no lease.
    is_wanted: bool,
    /// The latest clock in its answers.
    clock: Timestamp,
    /// The generation of the spans that it has.
    generation: u64,
    /// Its last answer, or the first offer.
    heard_at: Instant,
}

impl Leaseholder {
    /// Counts a request that another node of this region has sent.
    pub fn count_near_read(&self, from: NodeId, request: &Request) {
        let core = &self.0;
        if !core.grants_near_leases()
            || request.closed_read_ts().is_some()
            || matches!(request, Request::Validate(_))
        {
            return;
        }
        let Some(read) = LeasedRead::of(request) else { return };
        let has_replica =
            core.served_span.read().descriptor.replicas.iter().any(|replica| replica.node == from);
        if has_replica {
            read.each_index(|prefix| core.replica_leases.state.lock().count_reads(core, from, prefix, 1));
        }
    }

    /// Decides which indexes are leased, and to which of these followers.
    pub fn review_near_leases(&self, followers: &[NodeId]) {
        self.0.replica_leases.state.lock().review(&self.0, followers, Instant::now());
    }

    /// The grants for the near holders. The range's own lease must cover `until` (MR8). The caller fills in the term, and
    /// the index that is applied after this call.
    pub fn grant_near_leases(&self, until: Timestamp, is_renewal: bool) -> Vec<(NodeId, NearGrant)> {
        let core = &self.0;
        let mut grants = {
            let mut state = core.replica_leases.state.lock();
            if is_renewal {
                state.prepare_renewal(core, Instant::now());
            }
            state.near_round(until)
        };
        if !core.confirm_grants(grants.iter_mut().map(|(_, near)| &mut near.grant)) {
            grants.clear();
        }
        grants
    }

    /// Takes the answer to a near grant of this incarnation.
    pub fn note_near_answer(&self, from: NodeId, answer: &NearAnswer) {
        let leases = &self.0.replica_leases;
        leases.state.lock().note_near_answer(&self.0, from, answer);
        leases.answered.notify_waiters();
    }
}

impl Core {
    /// Counts a command that is proposed, if near followers read in this group.
    pub(crate) fn count_write(&self, footprint: &Footprint) {
        if self.replica_leases.is_on.load(Ordering::Relaxed) {
            let queued = self.locks.with_waiters(&footprint.keys);
            self.replica_leases.state.lock().near.indexes.count_write(footprint, &queued);
        }
    }

    fn grants_near_leases(&self) -> bool {
        ENABLED.get() && self.settings.version.is_active(Version::RELEASE_0_6)
    }
}

impl State {
    fn count_reads(&mut self, core: &Core, from: NodeId, prefix: &[u8], reads: u32) {
        self.near.indexes.count_reads(prefix, reads);
        self.near.readers.entry(from).or_insert_with(Demand::new).count_reads(reads);
        if !std::mem::replace(&mut self.near.is_reviewed, true) {
            core.replica_leases.is_on.store(true, Ordering::SeqCst);
            core.settings.grants.review_later(core.id);
        }
    }

    fn review(&mut self, core: &Core, followers: &[NodeId], now: Instant) {
        let schedule = &core.settings.grants;
        let is_allowed = core.grants_near_leases() && !self.is_closing;
        let mut readers = Vec::new();
        self.near.readers.retain(|node, demand| {
            let holder = self.holders.get(node).and_then(|holder| holder.near.as_ref());
            let is_read = demand.review_follower(holder.is_some_and(|near| near.is_wanted), now);
            if is_read && is_allowed && followers.contains(node) && !schedule.is_barred(*node, now) {
                readers.push(*node);
            }
            !demand.is_over(now)
        });
        let lot = core.clock.physical();
        let leaving = self.near.indexes.review(!readers.is_empty(), &core.in_flight, lot, now);
        self.begin_leaving(leaving);
        if !self.near.indexes.are_offered() {
            readers.clear();
        }
        for node in &readers {
            let new = NearHolder { is_wanted: true, clock: Timestamp::ZERO, generation: 0, heard_at: now };
            self.holders.entry(*node).or_default().near.get_or_insert(new);
        }
        for (node, holder) in &mut self.holders {
            if let Some(near) = &mut holder.near {
                near.is_wanted = readers.contains(node);
            }
        }
        let is_busy = self.needs_renewals();
        if is_busy {
            schedule.renew_later(core.id);
        }
        self.near.is_reviewed = is_busy || !self.near.indexes.is_empty();
        if self.near.is_reviewed {
            schedule.review_later(core.id);
        } else if self.spans.is_empty() {
            core.replica_leases.is_on.store(false, Ordering::SeqCst);
        }
    }

    /// FR2: indexes leave like a write of all their keys. A holder lists it until it has applied a grant without them.
    fn begin_leaving(&mut self, spans: Vec<Span>) {
        if planted::on(Bug::IndexLeavesUnannounced) {
            spans.iter().for_each(|span| self.near.indexes.finish_leaving(span));
        } else if !spans.is_empty() {
            let id = self.list_write(spans, None, |holder| holder.near.is_some());
            self.near.leaving.push(id);
        }
    }

    fn needs_renewals(&self) -> bool {
        !self.near.leaving.is_empty() || self.holders.values().any(|holder| holder.near.is_some())
    }

    /// Lets indexes join and leave, and forgets the holders that are not wanted and have no lease.
    fn prepare_renewal(&mut self, core: &Core, now: Instant) {
        let (schedule, passed_ts) = (&core.settings.grants, core.passed_ts());
        self.near.indexes.finish_joining();
        let leaving_before = self.near.leaving.len();
        self.near.leaving.retain(|id| {
            let Some(pending) = self.writes.get_mut(id) else { return false };
            pending.end_leases(passed_ts, now);
            if !pending.awaited.is_empty() {
                return true;
            }
            for span in &pending.write.spans {
                core.ts_cache.bump_span(span, pending.read_ts, None);
                self.near.indexes.finish_leaving(span);
            }
            self.writes.remove(id);
            false
        });
        // Far grants have listed these writes too, and reads wait for them there.
        if self.near.leaving.len() < leaving_before && !self.spans.is_empty() {
            core.hurry_grants(self);
        }
        self.holders.retain(|node, holder| {
            let Some(near) = &mut holder.near else { return true };
            near.is_wanted &= now < near.heard_at + SILENCE_MAX && !schedule.is_barred(*node, now);
            if near.is_wanted || holder.end.left(passed_ts, now).is_some() {
                return true;
            }
            self.ended_ts = self.ended_ts.max(holder.end.until);
            // No write may still wait for it: a late answer would be compared with the run of its next entry.
            self.writes.values_mut().for_each(|pending| drop(pending.end_leases(passed_ts, now)));
            holder.near = None;
            holder.is_far
        });
        if self.needs_renewals() {
            schedule.renew_later(core.id);
        }
    }

    fn near_round(&mut self, until: Timestamp) -> Vec<(NodeId, NearGrant)> {
        let (shared, generation) = (self.next_grant(), self.near.indexes.generation);
        let mut grants = Vec::with_capacity(self.holders.len());
        for (node, holder) in &mut self.holders {
            let Some(near) = &holder.near else { continue };
            let mut grant = LeaseGrant { run: holder.run, ..shared.clone() };
            if near.is_wanted && !self.is_closing && near.clock > Timestamp::ZERO {
                let is_unbounded = planted::on(Bug::SilentHolderRenewed);
                let own_end = if is_unbounded { until } else { near.clock.add(NEAR_LEASE) };
                holder.end.until = holder.end.until.max(until.min(own_end));
                holder.end.at = Some(near.heard_at + NEAR_LEASE);
                grant.until = holder.end.until;
            }
            let has_spans = near.generation != generation;
            if has_spans {
                grant.spans = self.near.indexes.leased().cloned().collect();
            }
            grants.push((*node, NearGrant { grant, generation, has_spans }));
        }
        grants
    }

    fn note_near_answer(&mut self, core: &Core, from: NodeId, answer: &NearAnswer) {
        let (run, now) = (answer.answer.run, Instant::now());
        self.note_reads(from, &answer.answer, now);
        let Some(holder) = self.holders.get_mut(&from).filter(|holder| run >= holder.run) else { return };
        let Some(near) = &mut holder.near else { return };
        near.clock = near.clock.max(answer.clock);
        near.generation = answer.generation;
        near.heard_at = now;
        near.is_wanted &= answer.is_willing;
        // FR8: all its grants have named earlier runs, and these have read nothing above the beginning of this one.
        if std::mem::replace(&mut holder.run, run) < run && holder.end.until > Timestamp::ZERO {
            base::sometimes!("a holder returned its lease");
            let until = std::mem::take(&mut holder.end).until;
            let read_ts = if planted::on(Bug::ReturnForgetsReads) { Timestamp::ZERO } else { run.min(until) };
            self.ended_ts = self.ended_ts.max(read_ts);
            self.writes.values_mut().for_each(|pending| pending.answer(from, read_ts, now));
        }
        for (key, reads) in &answer.reads {
            if let Some(prefix) = index_prefix(key) {
                self.count_reads(core, from, prefix, *reads);
            }
        }
        if let Some(demand) = self.near.readers.get_mut(&from).filter(|_| !answer.is_willing) {
            demand.pause(now);
        }
    }
}
