//! [`LeaseHolding`]: a follower's side of its replica lease, without I/O (MR6, FR3, FR7, FR8).
//!
//! ```text
//!   grants   [ 7: applied 40, lists a ] [ 8: applied 41, lists b ] [ 9: applied 43 ]      the log is applied up to 41
//!                    dropped               gives the lease                                b stays listed until 43
//! ```
//!
//! The caller has one lock around it. So a read is either in the answer to a grant, or finds the writes of that grant.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp};
use proto::SpanSet;
use proto::replica_leases::{AnnouncedWrite, LeaseAnswer, LeaseGrant, NearAnswer, NearGrant};

use super::LeasedRead;
use super::listed::ListedWrites;
use crate::planted::{self, Bug};
use crate::settings::{TS_CACHE_POINTS_MAX, TS_CACHE_SPANS_MAX};
use crate::ts_cache::TsCache;

/// If the time of the node falls behind its monotonic clock by this much between two grants, the machine was frozen (CL4)
/// or its clock was set back. It then cannot tell when a lease ends.
const CLOCK_LOSS_MAX: Duration = Duration::from_millis(200);
/// A near holder returns its lease if it has not applied the log of a grant after this time.
const LAG_MAX: Duration = Duration::from_secs(1);
/// The least pause between two reports of served reads.
const REPORT_PAUSE: Duration = Duration::from_millis(100);
/// A holder forgets the keys of reads that are older than this, as a leaseholder does. They then count for all keys.
const READS_KEPT: Duration = Duration::from_secs(10);
/// With more listed keys, a holder drops its lease and its list.
const LISTED_MAX: usize = 65_536;

base::threshold! {
    /// The grants of a replica lease that a follower keeps while it applies their log. A further one replaces the last.
    GRANTS_MAX: usize = 256, Count "range.unapplied_grants", drawn 2..=8;
}

/// The grants that a follower has got, and the reads that it has served.
pub struct LeaseHolding {
    run: Timestamp,
    term: u64,
    /// In the order of their numbers. Only the first one gives a lease (FR7).
    grants: VecDeque<HeldGrant>,
    listed: ListedWrites,
    reads: TsCache,
    trimmed_ts: Timestamp,
    /// The physical and the monotonic clock at the last grant or read.
    clocks: (u64, Duration),
    /// The spans of the last near grant that had them, with their generation.
    near_spans: (u64, Arc<SpanSet>),
    /// The reads under near grants since the last report, by the prefix of their index.
    counts: BTreeMap<Key, u32>,
    reported_ts: Timestamp,
}

struct HeldGrant {
    number: u64,
    applied: u64,
    until: Timestamp,
    spans: Arc<SpanSet>,
    is_near: bool,
    arrived_ts: Timestamp,
}

/// What a read must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadState {
    /// Read the engine.
    Ready,
    /// Wait for further grants, or for the log. Only a holder in another region than the leaseholder waits.
    Waiting(NotedRead),
    /// Go to the leaseholder.
    Declined,
}

/// A read that the holder has noted, and that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotedRead {
    /// The run and the term in which it was noted.
    tenure: (Timestamp, u64),
    /// The last write of its keys that was announced before. Later writes lie above it.
    last_write: Option<u64>,
}

impl LeaseHolding {
    /// A holder without a lease. Earlier runs may have served reads up to `now`, the time of the hybrid clock (T12).
    pub fn new(now: Timestamp) -> LeaseHolding {
        LeaseHolding {
            run: now,
            term: 0,
            grants: VecDeque::new(),
            listed: ListedWrites::default(),
            reads: TsCache::new(now, TS_CACHE_POINTS_MAX.get(), TS_CACHE_SPANS_MAX.get()),
            trimmed_ts: now,
            clocks: (0, Duration::ZERO),
            near_spans: Default::default(),
            counts: BTreeMap::new(),
            reported_ts: Timestamp::ZERO,
        }
    }

    /// Ends the run if the physical clock has lost time. Call it before each grant and each read.
    pub fn check_clocks(&mut self, now: Timestamp, physical: u64, monotonic: Duration) {
        let (last_physical, last_monotonic) = std::mem::replace(&mut self.clocks, (physical, monotonic));
        let expected = Duration::from_nanos(last_physical) + monotonic.saturating_sub(last_monotonic);
        if Duration::from_nanos(physical) + CLOCK_LOSS_MAX < expected {
            self.begin_run(now);
        }
    }

    /// Takes a grant from another region. A replaced leaseholder gets no answer. `now` is at or above all noted reads.
    pub fn accept(&mut self, mut grant: LeaseGrant, applied: u64, now: Timestamp) -> Option<LeaseAnswer> {
        self.enter_term(grant.term)?;
        let spans = Arc::new(SpanSet::new(std::mem::take(&mut grant.spans)));
        Some(self.queue(grant, spans, false, applied, now))
    }

    /// [`LeaseHolding::accept`] for a grant from this region. A node that is not willing returns its lease.
    pub fn accept_near(
        &mut self,
        NearGrant { mut grant, generation, has_spans }: NearGrant,
        is_willing: bool,
        applied: u64,
        now: Timestamp,
    ) -> Option<NearAnswer> {
        self.enter_term(grant.term)?;
        self.advance(applied);
        let unapplied = self.grants.iter().find(|held| !held.is_applied(applied));
        let is_willing = is_willing && unapplied.is_none_or(|held| now < held.arrived_ts.add(LAG_MAX));
        let reads = self.report(now);
        if !is_willing || (grant.run == self.run && grant.until == Timestamp::ZERO) {
            self.begin_run(now);
        }
        if has_spans && generation > self.near_spans.0 {
            self.near_spans = (generation, Arc::new(SpanSet::new(std::mem::take(&mut grant.spans))));
        }
        if generation != self.near_spans.0 {
            grant.until = Timestamp::ZERO;
        }
        let answer = self.queue(grant, self.near_spans.1.clone(), true, applied, now);
        Some(NearAnswer { answer, clock: now, generation: self.near_spans.0, is_willing, reads })
    }

    /// Whether a near lease is likely to cover this key at this time of the physical clock.
    pub fn holds_near(&self, key: &Key, physical: u64) -> bool {
        let last = self.grants.back();
        last.is_some_and(|held| {
            held.is_near && physical <= held.until.wall && held.spans.contains(key.as_bytes())
        })
    }

    /// Notes a read, unless it is declined. `now` is the time of the hybrid clock.
    pub fn note(&mut self, read: &LeasedRead<'_>, applied: u64, now: Timestamp) -> ReadState {
        self.advance(applied);
        let Some(lease) = self.lease(read, now) else { return ReadState::Declined };
        let is_near = lease.is_near;
        let noted =
            NotedRead { tenure: (self.run, self.term), last_write: self.listed.overlapping(read).max() };
        let is_ready = noted.last_write.is_none() && self.is_caught_up(applied);
        // The leaseholder is closer than the end of the write.
        if is_near && !is_ready {
            return ReadState::Declined;
        }
        read.record_in(&self.reads);
        if is_near {
            base::sometimes!("a near follower served a read of the present");
            read.each_index(|prefix| match self.counts.get_mut(prefix) {
                Some(count) => *count = count.saturating_add(1),
                None => drop(self.counts.insert(Key::from(prefix), 1)),
            });
        }
        if is_ready { ReadState::Ready } else { ReadState::Waiting(noted) }
    }

    /// Whether a read that waits can be served now.
    pub fn state_of(
        &mut self,
        read: &LeasedRead<'_>,
        noted: NotedRead,
        applied: u64,
        now: Timestamp,
    ) -> ReadState {
        self.advance(applied);
        // The command that it has waited for may have ended the lease, as a freeze does.
        if noted.tenure != (self.run, self.term) || self.lease(read, now).is_none() {
            return ReadState::Declined;
        }
        let is_written =
            noted.last_write.is_some_and(|last| self.listed.overlapping(read).any(|id| id <= last));
        if is_written || !self.is_caught_up(applied) { ReadState::Waiting(noted) } else { ReadState::Ready }
    }

    /// FR8: from now on no earlier grant gives a lease, nor does any that is on its way.
    fn begin_run(&mut self, now: Timestamp) {
        *self = LeaseHolding { term: self.term, clocks: self.clocks, ..LeaseHolding::new(now) };
    }

    /// `None` for the term of a replaced leaseholder.
    fn enter_term(&mut self, term: u64) -> Option<()> {
        if term > self.term {
            self.term = term;
            self.grants.clear();
            self.listed = ListedWrites::default();
            self.near_spans = Default::default();
        }
        (term == self.term).then_some(())
    }

    /// Keeps a grant, lists its writes, and reports the reads of their keys.
    fn queue(
        &mut self,
        grant: LeaseGrant,
        spans: Arc<SpanSet>,
        is_near: bool,
        applied: u64,
        now: Timestamp,
    ) -> LeaseAnswer {
        if self.listed.entries() > LISTED_MAX {
            self.begin_run(now);
        }
        if now >= self.trimmed_ts.add(READS_KEPT) {
            self.reads.trim(std::mem::replace(&mut self.trimmed_ts, now));
        }
        let reads = grant.writes.iter().map(|write| (write.id, self.last_read(write, now))).collect();
        let last = self.grants.back().map_or(0, |held| held.number);
        let number = if planted::on(Bug::LateGrantUnlists) { last + 1 } else { grant.number };
        // A grant that was overtaken adds nothing: its writes have ended, or are listed again.
        if number > last {
            if self.grants.len() >= GRANTS_MAX.get() {
                self.grants.pop_back();
            }
            let until = if grant.run == self.run { grant.until } else { Timestamp::ZERO };
            let held = HeldGrant { number, applied: grant.applied, until, spans, is_near, arrived_ts: now };
            self.grants.push_back(held);
            grant.writes.into_iter().for_each(|write| self.listed.list(write, number));
            self.advance(applied);
            if planted::on(Bug::UnlistedBeforeApplied) {
                self.listed.unlist_before(number);
            }
        }
        LeaseAnswer { term: self.term, run: self.run, reads }
    }

    /// Drops the grants before the last one whose log is applied, and the writes that only they have listed (FR3).
    fn advance(&mut self, applied: u64) {
        let mut first = None;
        while let Some(next) = self.grants.get(1).filter(|next| next.is_applied(applied)) {
            first = Some(next.number);
            self.grants.pop_front();
        }
        if let Some(number) = first {
            self.listed.unlist_before(number);
        }
    }

    /// The grant that gives the lease, if that covers the read.
    fn lease(&self, read: &LeasedRead<'_>, now: Timestamp) -> Option<&HeldGrant> {
        let is_early = planted::on(Bug::SpansCountBeforeApplied);
        let lease = if is_early { self.grants.back()? } else { self.grants.front()? };
        let is_covered = read.keys.iter().all(|key| lease.spans.contains(key.as_bytes()))
            && read.spans().all(|span| lease.spans.covers(span));
        (read.read_ts <= now && lease.lasts(now) && is_covered).then_some(lease)
    }

    fn is_caught_up(&self, applied: u64) -> bool {
        self.grants.front().is_some_and(|held| held.is_applied(applied))
    }

    fn last_read(&self, write: &AnnouncedWrite, now: Timestamp) -> Timestamp {
        // The cache knows single keys only by their hashes, so it cannot search a span.
        let of_span = |span: &Span| match span.is_point() {
            true => self.reads.floor(span.start.as_bytes(), write.txn),
            false => now,
        };
        write.spans.iter().map(of_span).max().unwrap_or(Timestamp::ZERO)
    }

    /// The served reads, if a report is due.
    fn report(&mut self, now: Timestamp) -> Vec<(Key, u32)> {
        if self.counts.is_empty() || now < self.reported_ts.add(REPORT_PAUSE) {
            return Vec::new();
        }
        self.reported_ts = now;
        std::mem::take(&mut self.counts).into_iter().collect()
    }
}

impl HeldGrant {
    fn lasts(&self, now: Timestamp) -> bool {
        now <= self.until || (self.until > Timestamp::ZERO && planted::on(Bug::ReplicaLeaseNeverEnds))
    }

    fn is_applied(&self, applied: u64) -> bool {
        self.applied <= applied || planted::on(Bug::ReplicaReadsBeforeApplied)
    }
}

#[cfg(test)]
mod tests {
    use proto::{GetRequest, ReadOptions, Request};

    use super::*;

    fn at(wall: u64) -> Timestamp {
        Timestamp::new(wall, 0)
    }

    /// A grant for the run that began at 1. Each write has its one key as its id.
    fn grant(number: u64, applied: u64, written: &[u8]) -> LeaseGrant {
        let write = |key: &u8| AnnouncedWrite {
            id: u64::from(*key),
            txn: None,
            spans: vec![Span::point(Key::from(vec![*key]))],
        };
        let (spans, writes) = (vec![Span::all()], written.iter().map(write).collect());
        LeaseGrant { term: 2, number, run: at(1), spans, until: at(100), applied, writes }
    }

    fn get(key: u8, wall: u64) -> Request {
        let read = ReadOptions {
            txn: None,
            read_ts: at(wall),
            uncertainty_limit: at(wall),
            lock: None,
            stale_ok: false,
            turn: None,
            begun: None,
            marks: None,
        };
        Request::Get(GetRequest { keys: vec![Key::from(vec![key])], read })
    }

    fn read(holding: &mut LeaseHolding, key: u8, wall: u64) -> ReadState {
        holding.note(&LeasedRead::of(&get(key, wall)).unwrap(), 5, at(wall))
    }

    /// The next state of a read of key 7 that waits.
    fn resume(holding: &mut LeaseHolding, state: ReadState, applied: u64, wall: u64) -> ReadState {
        let ReadState::Waiting(noted) = state else { panic!("{state:?}") };
        holding.state_of(&LeasedRead::of(&get(7, 1)).unwrap(), noted, applied, at(wall))
    }

    fn leased() -> LeaseHolding {
        let mut holding = LeaseHolding::new(at(1));
        holding.accept(grant(1, 5, &[]), 5, at(2)).unwrap();
        holding
    }

    #[test]
    fn a_read_is_reported_to_a_write_or_waits_until_it_is_applied() {
        let mut holding = leased();
        assert_eq!(read(&mut holding, 7, 10), ReadState::Ready);
        let answer = holding.accept(grant(2, 5, &[7, 8]), 5, at(11)).unwrap();
        assert_eq!(answer.reads, [(7, at(10)), (8, at(1))]);
        // A late copy of an earlier grant does not end the write.
        holding.accept(grant(1, 5, &[]), 5, at(12)).unwrap();
        let after = read(&mut holding, 7, 13);
        assert_eq!(read(&mut holding, 9, 13), ReadState::Ready);
        holding.accept(grant(3, 6, &[]), 5, at(14)).unwrap();
        assert_eq!(resume(&mut holding, after, 5, 15), after);
        assert_eq!(resume(&mut holding, after, 6, 16), ReadState::Ready);
    }

    #[test]
    fn an_old_read_is_forgotten_and_then_counts_for_all_keys() {
        let mut holding = leased();
        assert_eq!(read(&mut holding, 7, 10), ReadState::Ready);
        let mut reads_after = |periods: u32| {
            let next = grant(1 + u64::from(periods), 5, &[7, 8]);
            holding.accept(next, 5, at(10).add(READS_KEPT * periods)).unwrap().reads
        };
        assert_eq!(reads_after(1), [(7, at(10)), (8, at(1))]);
        assert_eq!(reads_after(2), [(7, at(10)), (8, at(10))]);
    }

    #[test]
    fn a_waiting_read_is_declined_after_a_freeze_or_an_election() {
        let next = grant(3, 5, &[]);
        for next in [LeaseGrant { until: Timestamp::ZERO, ..next.clone() }, LeaseGrant { term: 3, ..next }] {
            let mut holding = leased();
            holding.accept(grant(2, 5, &[7]), 5, at(3)).unwrap();
            let waiting = read(&mut holding, 7, 4);
            holding.accept(next, 5, at(5)).unwrap();
            assert_eq!(resume(&mut holding, waiting, 5, 6), ReadState::Declined);
        }
    }

    #[test]
    fn a_lease_ends_with_its_time_and_with_the_run() {
        let mut holding = leased();
        assert_eq!(read(&mut holding, 7, 101), ReadState::Declined);
        assert!(holding.accept(LeaseGrant { term: 1, ..grant(2, 5, &[]) }, 5, at(3)).is_none());
        // The machine was frozen, and a grant has waited in its socket.
        holding.check_clocks(at(4), 4, Duration::from_secs(1));
        assert_eq!(holding.accept(grant(2, 5, &[]), 5, at(5)).unwrap().run, at(4));
        assert_eq!(read(&mut holding, 7, 6), ReadState::Declined);
    }
}
