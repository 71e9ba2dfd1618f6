//! [`LeaseHolding`]: a follower's side of its replica lease, without I/O (MR6).
//!
//! ```text
//!   grants   [ 7: applied 40, lists a ] [ 8: applied 41, lists b ] [ 9: applied 43 ]      the log is applied up to 41
//!                    dropped               gives the lease                                reads of b wait for 43
//! ```
//!
//! The caller has one lock around it. So a read is either in the answer to a grant, or waits for the writes of that grant.

use std::collections::VecDeque;
use std::time::Duration;

use base::{Span, Timestamp, TxnId};
use proto::Request;
use proto::replica_leases::{AnnouncedWrite, LeaseAnswer, LeaseGrant};

use crate::planted::{self, Bug};
use crate::read::Extent;
use crate::serving_checker;
use crate::settings::{TS_CACHE_POINTS_MAX, TS_CACHE_SPANS_MAX};
use crate::ts_cache::TsCache;

/// If the time of the node falls behind its monotonic clock by this much between two grants, the machine was frozen (CL4)
/// or its clock was set back. It then cannot tell when a lease ends.
const CLOCK_LOSS_MAX: Duration = Duration::from_millis(200);

base::threshold! {
    /// The grants of a replica lease that a follower keeps while it applies their log. With more, it serves no reads.
    GRANTS_MAX: usize = 256, Count "range.unapplied_grants", drawn 2..=8;
}

/// The grants that a follower has got, and the reads that it has served.
pub struct LeaseHolding {
    run: Timestamp,
    term: u64,
    /// In the order of their numbers. Only the first one gives a lease, but the writes of all count.
    grants: VecDeque<LeaseGrant>,
    reads: TsCache,
    /// The physical and the monotonic clock at the last grant.
    clocks: (u64, Duration),
}

/// A read that the holder has noted.
pub struct NotedRead {
    spans: Vec<Span>,
    read_ts: Timestamp,
    owner: Option<TxnId>,
    /// The run and the term in which it was noted.
    tenure: (Timestamp, u64),
    /// The last write of its keys that was announced before. Later writes lie above it.
    last_write: Option<u64>,
}

/// What a [`NotedRead`] must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadState {
    /// Take a snapshot of the engine, and read.
    Ready,
    /// Wait for further grants, or for the log.
    Waiting,
    /// Go to the leaseholder.
    Declined,
}

impl LeaseHolding {
    /// A holder without a lease. Earlier runs may have served reads up to `now`, the time of the hybrid clock (T12).
    pub fn new(now: Timestamp) -> LeaseHolding {
        let reads = TsCache::new(now, TS_CACHE_POINTS_MAX.get(), TS_CACHE_SPANS_MAX.get());
        LeaseHolding { run: now, term: 0, grants: VecDeque::new(), reads, clocks: (0, Duration::ZERO) }
    }

    /// Ends the run if the physical clock has lost time. Call it before each grant and each read.
    pub fn check_clocks(&mut self, now: Timestamp, physical: u64, monotonic: Duration) {
        let (last_physical, last_monotonic) = std::mem::replace(&mut self.clocks, (physical, monotonic));
        let expected = Duration::from_nanos(last_physical) + monotonic.saturating_sub(last_monotonic);
        if Duration::from_nanos(physical) + CLOCK_LOSS_MAX < expected {
            self.run = now;
            self.grants.clear();
        }
    }

    /// Takes a grant. A replaced leaseholder gets no answer. `now` is at or above all noted reads.
    pub fn accept(&mut self, mut grant: LeaseGrant, applied: u64, now: Timestamp) -> Option<LeaseAnswer> {
        if grant.term < self.term {
            return None;
        }
        if std::mem::replace(&mut self.term, grant.term) != grant.term {
            self.grants.clear();
        }
        let reads = grant.writes.iter().map(|write| (write.id, self.last_read(write, now))).collect();
        // A grant that was overtaken adds nothing: its writes have ended, or are listed again.
        if self.grants.back().is_none_or(|last| last.number < grant.number) {
            if grant.run != self.run {
                grant.until = Timestamp::ZERO;
            }
            self.grants.push_back(grant);
            self.advance(applied);
        }
        Some(LeaseAnswer { term: self.term, run: self.run, reads })
    }

    /// Notes a read, if the lease covers it. `now` is the time of the hybrid clock.
    pub fn note(&mut self, request: &Request, applied: u64, now: Timestamp) -> Option<NotedRead> {
        let (spans, read_ts, owner) = extent_of(request)?;
        self.advance(applied);
        let lease = self.grants.front().filter(|lease| read_ts <= now && lasts(lease, now))?;
        if !spans.iter().all(|span| lease.spans.iter().any(|leased| leased.contains_span(span))) {
            return None;
        }
        spans.iter().for_each(|span| self.reads.bump_span(span, read_ts, owner));
        let last_write = self.writes_in(&spans).max();
        Some(NotedRead { spans, read_ts, owner, tenure: (self.run, self.term), last_write })
    }

    /// Whether the read can be served now.
    pub fn state_of(&mut self, read: &NotedRead, applied: u64, now: Timestamp) -> ReadState {
        self.advance(applied);
        // The command that it has waited for may have ended the lease, as a freeze does.
        let lease = self.grants.front().filter(|it| read.tenure == (self.run, self.term) && lasts(it, now));
        let Some(lease) = lease else { return ReadState::Declined };
        let is_written = read.last_write.is_some_and(|last| self.writes_in(&read.spans).any(|id| id <= last));
        if is_written || !is_applied(lease, applied) { ReadState::Waiting } else { ReadState::Ready }
    }

    /// Drops the grants before the last one whose log is applied.
    fn advance(&mut self, applied: u64) {
        while self.grants.get(1).is_some_and(|next| is_applied(next, applied))
            || self.grants.len() > GRANTS_MAX.get()
        {
            self.grants.pop_front();
        }
    }

    /// The ids of the listed writes that overlap these spans.
    fn writes_in<'a>(&'a self, spans: &'a [Span]) -> impl Iterator<Item = u64> + 'a {
        let is_read = move |written: &Span| spans.iter().any(|span| span.overlaps(written));
        let writes = self.grants.iter().flat_map(|grant| &grant.writes);
        writes.filter(move |write| write.spans.iter().any(is_read)).map(|write| write.id)
    }

    fn last_read(&self, write: &AnnouncedWrite, now: Timestamp) -> Timestamp {
        // The cache knows single keys only by their hashes, so it cannot search a span.
        let of_span = |span: &Span| match span.is_point() {
            true => self.reads.floor(span.start.as_bytes(), write.txn),
            false => now,
        };
        write.spans.iter().map(of_span).max().unwrap_or(Timestamp::ZERO)
    }
}

impl NotedRead {
    /// The read has succeeded. The simulator checks that nothing is written below it.
    pub fn served(&self) {
        serving_checker::read(Extent::Spans(&self.spans), self.read_ts, self.owner);
    }
}

fn lasts(lease: &LeaseGrant, now: Timestamp) -> bool {
    now <= lease.until || (lease.until > Timestamp::ZERO && planted::on(Bug::ReplicaLeaseNeverEnds))
}

fn is_applied(grant: &LeaseGrant, applied: u64) -> bool {
    grant.applied <= applied || planted::on(Bug::ReplicaReadsBeforeApplied)
}

/// What a request reads, up to which timestamp, and for whom. `None` if only a leaseholder can serve it.
fn extent_of(request: &Request) -> Option<(Vec<Span>, Timestamp, Option<TxnId>)> {
    let (spans, read): (Vec<Span>, _) = match request {
        Request::Get(get) => (get.keys.iter().cloned().map(Span::point).collect(), &get.read),
        Request::Scan(scan) => (vec![scan.span.clone()], &scan.read),
        Request::Batch(batch) => {
            (batch.keys.iter().cloned().map(Span::point).chain(batch.spans().cloned()).collect(), &batch.read)
        }
        Request::Validate(reads) => return Some((reads.spans.clone(), reads.commit_ts, Some(reads.txn.id))),
        _ => return None,
    };
    read.is_passive().then_some((spans, read.read_ts, read.txn.as_ref().map(|txn| txn.id)))
}

#[cfg(test)]
mod tests {
    use base::Key;
    use proto::{GetRequest, ReadOptions};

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

    fn read(holding: &mut LeaseHolding, key: u8, wall: u64) -> Option<NotedRead> {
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
        holding.note(&Request::Get(GetRequest { keys: vec![Key::from(vec![key])], read }), 5, at(wall))
    }

    fn leased() -> LeaseHolding {
        let mut holding = LeaseHolding::new(at(1));
        holding.accept(grant(1, 5, &[]), 5, at(2)).unwrap();
        holding
    }

    #[test]
    fn a_read_is_reported_to_a_write_or_waits_until_it_is_applied() {
        let mut holding = leased();
        let before = read(&mut holding, 7, 10).unwrap();
        let answer = holding.accept(grant(2, 5, &[7, 8]), 5, at(11)).unwrap();
        assert_eq!(answer.reads, [(7, at(10)), (8, at(1))]);
        // A late copy of an earlier grant does not end the write.
        holding.accept(grant(1, 5, &[]), 5, at(12)).unwrap();
        let (after, other) = (read(&mut holding, 7, 13).unwrap(), read(&mut holding, 9, 13).unwrap());
        holding.accept(grant(3, 6, &[]), 5, at(14)).unwrap();
        let states = [&before, &after, &other].map(|read| holding.state_of(read, 5, at(15)));
        assert_eq!(states, [ReadState::Ready, ReadState::Waiting, ReadState::Ready]);
        assert_eq!(holding.state_of(&after, 6, at(16)), ReadState::Ready);
    }

    #[test]
    fn a_waiting_read_is_declined_after_a_freeze_or_an_election() {
        let next = grant(3, 5, &[]);
        for next in [LeaseGrant { until: Timestamp::ZERO, ..next.clone() }, LeaseGrant { term: 3, ..next }] {
            let mut holding = leased();
            holding.accept(grant(2, 5, &[7]), 5, at(3)).unwrap();
            let waiting = read(&mut holding, 7, 4).unwrap();
            holding.accept(next, 5, at(5)).unwrap();
            assert_eq!(holding.state_of(&waiting, 5, at(6)), ReadState::Declined);
        }
    }

    #[test]
    fn a_lease_ends_with_its_time_and_with_the_run() {
        let mut holding = leased();
        assert!(read(&mut holding, 7, 101).is_none());
        assert!(holding.accept(LeaseGrant { term: 1, ..grant(2, 5, &[]) }, 5, at(3)).is_none());
        // The machine was frozen, and a grant has waited in its socket.
        holding.check_clocks(at(4), 4, Duration::from_secs(1));
        assert_eq!(holding.accept(grant(2, 5, &[]), 5, at(5)).unwrap().run, at(4));
        assert!(read(&mut holding, 7, 6).is_none());
    }
}
