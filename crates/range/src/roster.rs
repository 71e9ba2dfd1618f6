//! [`Roster`]: what a node tells exports about its replicas, so that they need not ask each range.
//!
//! ```text
//!   roll call   raise the read mark ──► answer with the entries that have changed      ┐ under one lock
//!   command     withdraw the idle report ──► take the mark into the timestamp cache    ┘ (NW1)
//! ```
//!
//! So a command either writes above the export, or the export sees no report and asks the range. A report needs no lease:
//! the caller compares its term with the terms in the rosters of the voters. See docs/internals/export.md.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use base::{GroupId, Timestamp};
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{IdleReport, RollCall, RosterCursor, RosterEntry, RosterPage};
use storage::Reader;

use crate::changed_keys::listing_time;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};

base::threshold! {
    /// The replicas in one answer to a roll call.
    PAGE_ENTRIES: usize = 2_048, Count "range.roster_page_entries", drawn 4..=32;
}

/// The terms of a node's replicas, and the reports of its idle leaseholders.
#[derive(Default)]
pub struct Roster(Mutex<State>);

#[derive(Default)]
struct State {
    /// Each with the number of its last change. A removed replica leaves an empty entry, so that callers learn of it.
    entries: BTreeMap<GroupId, (u64, RosterEntry)>,
    by_change: BTreeMap<u64, GroupId>,
    last_change: u64,
    run: Option<Timestamp>,
    /// The highest `upto` of any roll call.
    read_mark: Timestamp,
    slowest: Option<Consumer>,
    /// The leaseholders without a report.
    busy: BTreeMap<GroupId, Weak<Core>>,
}

/// An export that has made a roll call.
#[derive(Clone, Copy)]
struct Consumer {
    after: Timestamp,
    asked_at: Timestamp,
}

impl Consumer {
    fn expected_until(self) -> Timestamp {
        self.asked_at.add(listing_time(self.after, self.asked_at))
    }
}

/// The part of one incarnation. Its lock is taken before that of the roster.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Reporting {
    /// Counts what would make a report wrong, so that one can be prepared without the lock.
    withdrawals: u64,
    is_idle: bool,
    is_closed: bool,
}

impl Roster {
    /// Notes the term of a replica. Call it before a vote of that term is stored (NW3). `None`: the replica is closed.
    pub fn set_term(&self, group: GroupId, term: Option<u64>) {
        let mut state = self.0.lock();
        if state.entries.get(&group).and_then(|(_, entry)| entry.term) != term {
            state.change(group).term = term;
        }
    }

    /// Answers a roll call. Its cost follows the ranges that were written since the last one. `None` if the clock refuses
    /// the timestamp.
    pub async fn answer(&self, clock: &Clock, call: RollCall) -> Option<RosterPage> {
        clock.wait_update(call.upto).await.ok()?;
        let now = clock.wait_now().await.ok()?;
        let busy: Vec<Weak<Core>> = self.0.lock().busy.values().cloned().collect();
        for core in busy {
            if let Some(core) = core.upgrade() {
                core.report_if_idle(call.upto);
            }
            tokio::task::consume_budget().await;
        }
        Some(self.0.lock().answer(call, now))
    }

    /// An incarnation begins. It has no report.
    pub(crate) fn enter(&self, core: &Arc<Core>) {
        self.0.lock().busy.insert(core.id, Arc::downgrade(core));
    }
}

impl State {
    /// The entry of a range, which the next answers will contain.
    fn change(&mut self, group: GroupId) -> &mut RosterEntry {
        self.last_change += 1;
        let (change, entry) = self.entries.entry(group).or_default();
        self.by_change.remove(&std::mem::replace(change, self.last_change));
        self.by_change.insert(self.last_change, group);
        entry
    }

    fn answer(&mut self, call: RollCall, now: Timestamp) -> RosterPage {
        self.read_mark = self.read_mark.max(call.upto);
        let consumer = Consumer { after: call.after, asked_at: now };
        if self.slowest.is_none_or(|slowest| slowest.expected_until() < consumer.expected_until()) {
            self.slowest = Some(consumer);
        }
        let run = *self.run.get_or_insert(now);
        let mut cursor = if call.known.run == run { call.known } else { RosterCursor { run, change: 0 } };
        let mut entries = Vec::new();
        for (change, range) in
            self.by_change.range(cursor.change.saturating_add(1)..).take(PAGE_ENTRIES.get())
        {
            entries.extend(self.entries.get(range).map(|(_, entry)| (*range, entry.clone())));
            cursor.change = *change;
        }
        RosterPage { cursor, entries, is_last: cursor.change >= self.last_change }
    }
}

impl Core {
    /// NW1. A command calls this after it has registered as in flight, and before it chooses its timestamp.
    pub(crate) fn withdraw_report(self: &Arc<Core>) {
        let mut reporting = self.reporting.lock();
        reporting.withdrawals += 1;
        if !std::mem::take(&mut reporting.is_idle) {
            return;
        }
        let (read_mark, slowest) = {
            let mut roster = self.settings.roster.0.lock();
            roster.change(self.id).idle = None;
            roster.busy.insert(self.id, Arc::downgrade(self));
            (roster.read_mark, roster.slowest)
        };
        if !planted::on(Bug::IdleRangeForgetsMark) {
            self.ts_cache.raise_low_water(read_mark);
        }
        // Otherwise the next export would have to scan the range for this one write.
        if let Some(slowest) = slowest.filter(|slowest| slowest.expected_until() > self.physical_now()) {
            self.changed_keys.want(slowest.after, slowest.asked_at);
        }
    }

    /// The incarnation ends. Its highest read includes the read mark afterwards (T7).
    pub(crate) fn leave_roster(self: &Arc<Core>) {
        let was_closed = std::mem::replace(&mut self.reporting.lock().is_closed, true);
        self.withdraw_report();
        if !was_closed {
            self.settings.roster.0.lock().busy.remove(&self.id);
        }
    }

    fn report_if_idle(&self, upto: Timestamp) {
        let before = *self.reporting.lock();
        if before.is_idle || before.is_closed {
            return;
        }
        let Some(report) = self.idle_report(upto) else { return };
        let mut reporting = self.reporting.lock();
        if *reporting == before {
            reporting.is_idle = true;
            let mut roster = self.settings.roster.0.lock();
            roster.change(self.id).idle = Some(Box::new(report));
            roster.busy.remove(&self.id);
        }
    }

    /// NW2. The commands in flight come first: all that follows is then applied state.
    fn idle_report(&self, upto: Timestamp) -> Option<IdleReport> {
        if self.in_flight.len() != 0 || self.chain.check().is_err() {
            return None;
        }
        let gc_threshold = self.thresholds.lock().gc;
        let since = self.changed_keys.newest().max(gc_threshold);
        // The caller must ask this range anyway. So a range that is written all the time never takes the read mark.
        if since > upto {
            return None;
        }
        let (term, voters) = self.proposer.term_and_voters()?;
        // Exports always ask the guests of a Raft group.
        let span = {
            let served_span = self.served_span.read();
            served_span.frozen.is_none().then(|| served_span.descriptor.span.clone())?
        };
        let intents = Reader::new(self.engine.snapshot().ok()?).keys_with_intents(&span, 1).ok()?;
        let is_idle = intents.is_empty() || planted::on(Bug::IdleWithIntents);
        is_idle.then_some(IdleReport { term, voters, span, since })
    }
}
