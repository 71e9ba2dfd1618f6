//! [`RaftProposer`]: the command chain of one incarnation, from the evaluator to the log (T6).
//!
//! ```text
//!   propose(7) ─┐  pending            in flight            applied
//!   propose(8) ─┼─► [7][8][9] ──────► [4 5 6]  [1 2 3] ────► 0
//!   propose(9) ─┘     │ at most `entries_in_flight_max` entries; meanwhile further commands share the next one
//! ```
//!
//! A range with a distant quorum has more entries in flight ([`Pace`]).
//!
//! A deferrable command ([`Effect::patient`]) waits for the next command, to share its entry. It does not wait long,
//! and stops waiting when another request needs it. This saves one of three entries for a transaction over two ranges.
//!
//! A command gets its number and its predecessor when it is proposed. From then on later evaluations see its effect. If
//! a command is refused, the chain is broken:
//!   - pending commands fail at once;
//!   - commands in flight fail when they are applied, because their predecessor is missing;
//!   - new commands fail, because they were evaluated on top of an effect that will never exist.
//!
//! Once no entry is in flight, the chain continues from the last applied command.
//!
//! Locks: never hold `queue` while an entry is handed to Raft or a fate is reported. Both may call back into this
//! module.

mod pace;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Env;
use base::trace::{self, Context, Kind};
use base::{NodeId, Timestamp, invariant};
use bytes::Bytes;
use parking_lot::Mutex;
use proto::BoxFuture;
use proto::wire::replication::{Command, Proposal};
use range::{Done, Effect, Fate, Proposer};
use tokio::sync::watch;
use tokio::time::Instant;

use self::pace::Pace;
use crate::lease::Lease;
use crate::metrics::Metrics;
use crate::raft::{EntryTrace, Group, Leadership, Outcome};

/// Takes the entries of a proposer: Raft, or a test.
pub(crate) trait Log: Send + Sync + 'static {
    /// See [`Group::propose`].
    fn propose(&self, term: u64, proposal: Proposal, done: Box<dyn FnOnce(Outcome) + Send>);
    /// The same for an entry with a trace. Only Raft has steps to note in it.
    fn propose_traced(
        &self,
        term: u64,
        proposal: Proposal,
        _trace: Arc<EntryTrace>,
        done: Box<dyn FnOnce(Outcome) + Send>,
    ) {
        self.propose(term, proposal, done);
    }
    /// The leader, if this replica does not lead.
    fn leader_hint(&self) -> Option<NodeId>;
    /// See [`Group::quorum_round_trip`].
    fn quorum_round_trip(&self) -> Option<Duration> {
        None
    }
    /// Asks every follower to acknowledge this leader.
    fn heartbeat(&self) -> BoxFuture<'_, ()>;
}

impl Log for Group {
    fn propose(&self, term: u64, proposal: Proposal, done: Box<dyn FnOnce(Outcome) + Send>) {
        Group::propose(self, term, proposal, done);
    }

    fn propose_traced(
        &self,
        term: u64,
        proposal: Proposal,
        trace: Arc<EntryTrace>,
        done: Box<dyn FnOnce(Outcome) + Send>,
    ) {
        Group::propose_traced(self, term, proposal, Some(trace), done);
    }

    fn quorum_round_trip(&self) -> Option<Duration> {
        Group::quorum_round_trip(self)
    }

    fn leader_hint(&self) -> Option<NodeId> {
        match self.leadership() {
            Leadership::Elsewhere(hint) => hint,
            Leadership::Here(_) => None,
        }
    }

    fn heartbeat(&self) -> BoxFuture<'_, ()> {
        // A closed group acknowledges nothing, so its lease expires.
        Box::pin(async { drop(Group::heartbeat(self).await) })
    }
}

/// Limits of a proposer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Entries in flight at once.
    pub(crate) entries_in_flight_max: usize,
    /// An entry takes more commands up to this size.
    pub(crate) entry_bytes_max: usize,
    /// How long a deferrable command waits for another one to share an entry with.
    pub(crate) company_wait_max: Duration,
    /// How long to wait for the acknowledgements of a heartbeat.
    pub(crate) heartbeat_wait_max: Duration,
}

/// The parameters of a proposer.
pub(crate) struct Parts {
    pub(crate) node: NodeId,
    pub(crate) term: u64,
    pub(crate) log: Arc<dyn Log>,
    pub(crate) env: Env,
    pub(crate) lease: Arc<Lease>,
    pub(crate) limits: Limits,
    pub(crate) metrics: Metrics,
    /// Notified when intents or a record were applied, which must be resolved later.
    pub(crate) laid: watch::Sender<()>,
}

/// Numbers the commands of one incarnation, and proposes them to the Raft log in order.
pub(crate) struct RaftProposer {
    this: std::sync::Weak<RaftProposer>,
    parts: Parts,
    ended: AtomicBool,
    queue: Mutex<Queue>,
    /// Whether no command is pending or in flight.
    quiet: watch::Sender<bool>,
}

#[derive(Default)]
struct Queue {
    /// The number of the newest command.
    last_number: u64,
    /// The predecessor of the next command.
    tail: u64,
    /// The number of the last command that was applied.
    applied: u64,
    pending: VecDeque<Pending>,
    entries_in_flight: usize,
    bytes_in_flight: usize,
    /// A caller is handing entries to Raft, and will take the pending commands too.
    sending: bool,
    /// Deferrable commands are sent too.
    hurried: bool,
    /// A task will call `hurry` soon.
    timed: bool,
    pace: Pace,
    /// A task will send the next entry when the pace allows it.
    paced: bool,
    /// A command was not applied. New commands fail until no entry is in flight.
    broken: bool,
}

struct Pending {
    command: Command,
    done: Done,
    patient: bool,
    /// The span of the proposal, if its statement is recorded.
    span: Option<Context>,
}

impl Queue {
    /// Whether some command does not wait for another one.
    fn wants_entry(&self) -> bool {
        !self.pending.is_empty() && (self.hurried || self.pending.iter().any(|pending| !pending.patient))
    }

    /// When an entry above the usual number may be sent. Such entries do not raise the limit of bytes in flight.
    fn next_paced_entry(&self, limits: &Limits) -> Option<Instant> {
        let bytes_max = limits.entries_in_flight_max.saturating_mul(limits.entry_bytes_max);
        let extra = self.entries_in_flight.saturating_sub(limits.entries_in_flight_max);
        self.pace.next_entry(extra).filter(|_| self.bytes_in_flight < bytes_max)
    }
}

/// An entry in flight.
struct InFlight {
    proposer: Arc<RaftProposer>,
    waiting: Vec<(u64, Done)>,
    bytes: usize,
    sent: Instant,
    trace: Option<Arc<EntryTrace>>,
}

impl RaftProposer {
    pub(crate) fn new(parts: Parts) -> Arc<RaftProposer> {
        Arc::new_cyclic(|this| RaftProposer {
            this: this.clone(),
            parts,
            ended: AtomicBool::new(false),
            queue: Mutex::default(),
            quiet: watch::Sender::new(true),
        })
    }

    /// The incarnation has ended: nothing more is proposed. Pending commands are never handed to Raft.
    pub(crate) fn end(&self) {
        if self.ended.swap(true, Ordering::AcqRel) {
            return;
        }
        let pending = std::mem::take(&mut self.queue.lock().pending);
        fail(pending);
        self.update_quiet();
    }

    /// The size of the entries that Raft has, and whose outcome is not known yet.
    pub(crate) fn bytes_in_flight(&self) -> usize {
        self.queue.lock().bytes_in_flight
    }

    fn update_quiet(&self) {
        let queue = self.queue.lock();
        let quiet = queue.pending.is_empty() && queue.entries_in_flight == 0;
        // Under the lock, so that the watch ends with the newest value.
        self.quiet.send_if_modified(|now| std::mem::replace(now, quiet) != quiet);
    }

    /// Hands pending commands to Raft, up to the limit of entries in flight.
    fn send_pending(&self) {
        loop {
            let (proposal, in_flight) = {
                let mut queue = self.queue.lock();
                if queue.sending || !queue.wants_entry() {
                    return;
                }
                if queue.entries_in_flight >= self.parts.limits.entries_in_flight_max {
                    if queue.pace.is_stale() {
                        drop(queue);
                        let round_trip = self.parts.log.quorum_round_trip();
                        self.queue.lock().pace.update(round_trip);
                        continue;
                    }
                    let Some(next) = queue.next_paced_entry(&self.parts.limits) else { return };
                    if next > Instant::now() {
                        drop(queue);
                        return self.send_at(next);
                    }
                }
                queue.pace.proposed();
                queue.sending = true;
                queue.entries_in_flight += 1;
                self.take_entry(&mut queue)
            };
            self.parts.metrics.entries_proposed.inc();
            self.parts.metrics.commands_proposed.add(proposal.commands.len() as u64);
            // Only one caller at a time gets here, so entries reach the log in the order of their commands.
            let trace = in_flight.trace.clone();
            let done = Box::new(move |outcome| in_flight.finish(outcome));
            match trace {
                Some(trace) => self.parts.log.propose_traced(self.parts.term, proposal, trace, done),
                None => self.parts.log.propose(self.parts.term, proposal, done),
            }
            self.queue.lock().sending = false;
        }
    }

    fn take_entry(&self, queue: &mut Queue) -> (Proposal, InFlight) {
        let mut commands: Vec<Command> = Vec::with_capacity(queue.pending.len());
        let mut waiting = Vec::with_capacity(queue.pending.len());
        let mut spans = Vec::new();
        let mut bytes = 0;
        while let Some(next) = queue.pending.front() {
            bytes += next.command.byte_len();
            // IN4: a block enters the engine apart from the batch of its entry, so it shares that with no command.
            let has_load =
                commands.first().is_some_and(|first| first.load.is_some()) || next.command.load.is_some();
            if !commands.is_empty() && (has_load || bytes > self.parts.limits.entry_bytes_max) {
                break;
            }
            let Some(Pending { command, done, patient: _, span }) = queue.pending.pop_front() else { break };
            waiting.push((command.number, done));
            commands.push(command);
            spans.extend(span);
        }
        let bytes: usize = commands.iter().map(|command| command.byte_len()).sum();
        queue.bytes_in_flight += bytes;
        queue.hurried &= !queue.pending.is_empty();
        let proposal =
            Proposal { term: self.parts.term, node: self.parts.node, commands, transfer: None, check: None };
        let proposer = self.this.upgrade().expect("a caller holds it");
        let trace = (!spans.is_empty()).then(|| Arc::new(EntryTrace::new(spans)));
        (proposal, InFlight { proposer, waiting, bytes, sent: Instant::now(), trace })
    }

    /// Calls `send_pending` at this time, unless that is scheduled already.
    fn send_at(&self, at: Instant) {
        if std::mem::replace(&mut self.queue.lock().paced, true) {
            return;
        }
        let this = self.this.clone();
        self.parts.env.spawn("pace", async move {
            tokio::time::sleep_until(at).await;
            if let Some(this) = this.upgrade() {
                this.queue.lock().paced = false;
                this.send_pending();
            }
        });
    }

    /// Calls `hurry` after a pause, unless that is scheduled already.
    fn hurry_later(&self) {
        if std::mem::replace(&mut self.queue.lock().timed, true) {
            return;
        }
        let (this, wait) = (self.this.clone(), self.parts.limits.company_wait_max);
        self.parts.env.spawn("patience", async move {
            tokio::time::sleep(wait).await;
            if let Some(this) = this.upgrade() {
                this.queue.lock().timed = false;
                this.hurry();
            }
        });
    }

    /// Notifies the intent resolver after the effect can be read. If it looked earlier, it would find nothing and not
    /// look again.
    fn notifying_resolver(&self, done: Done) -> Done {
        let laid = self.parts.laid.clone();
        Done::new(move |fate| {
            done.complete(fate);
            if fate != Fate::NotApplied {
                laid.send_replace(());
            }
        })
    }

    /// Breaks the chain. Returns the pending commands, which fail.
    fn break_chain(&self) -> VecDeque<Pending> {
        let mut queue = self.queue.lock();
        queue.broken = true;
        std::mem::take(&mut queue.pending)
    }
}

fn fail(pending: VecDeque<Pending>) {
    for pending in pending {
        pending.done.complete(Fate::NotApplied);
    }
}

impl InFlight {
    fn finish(self, outcome: Outcome) {
        let InFlight { proposer, waiting, bytes, sent, trace } = self;
        if let Some(trace) = trace {
            trace.report();
        }
        proposer.parts.metrics.propose_seconds.observe(sent.elapsed());
        match outcome {
            Outcome::Judged(verdicts) => {
                invariant!(verdicts.0.len() == waiting.len(), "T6: each command of an entry is judged");
                let applied = waiting.iter().zip(&verdicts.0).filter(|(_, applied)| **applied);
                if let Some(last) = applied.map(|((number, _), _)| *number).max() {
                    let mut queue = proposer.queue.lock();
                    queue.applied = queue.applied.max(last);
                }
                let gap = verdicts.0.contains(&false);
                // Break the chain before any caller hears of the gap.
                let pending = if gap { proposer.break_chain() } else { VecDeque::new() };
                for ((_, done), applied) in waiting.into_iter().zip(verdicts.0) {
                    done.complete(if applied { Fate::Applied } else { Fate::NotApplied });
                }
                fail(pending);
            }
            Outcome::Refused => {
                let pending = proposer.break_chain();
                for (_, done) in waiting {
                    done.complete(Fate::NotApplied);
                }
                fail(pending);
            }
            Outcome::Unknown => {
                proposer.end();
                for (_, done) in waiting {
                    done.complete(Fate::Unknown);
                }
            }
        }
        {
            let mut queue = proposer.queue.lock();
            queue.entries_in_flight -= 1;
            queue.bytes_in_flight -= bytes;
            if queue.entries_in_flight == 0 && queue.broken {
                // Every caller knows its fate, so the chain continues from the last applied command.
                queue.broken = false;
                queue.tail = queue.applied;
            }
        }
        proposer.update_quiet();
        proposer.send_pending();
    }
}

impl Proposer for RaftProposer {
    fn propose(&self, effect: Effect, done: Done) {
        let done = if effect.lays { self.notifying_resolver(done) } else { done };
        let patient = effect.patient;
        let refused = {
            let mut queue = self.queue.lock();
            if queue.broken || self.ended() {
                Some(done)
            } else {
                queue.last_number += 1;
                let (number, predecessor) = (queue.last_number, queue.tail);
                queue.tail = number;
                let writes = Bytes::from(effect.packed.unwrap_or_else(|| effect.writes.into_bytes()));
                let command = Command {
                    number,
                    predecessor,
                    writes,
                    split: effect.split,
                    merge: effect.merge,
                    load: effect.load,
                };
                queue.pending.push_back(Pending { command, done, patient, span: trace::current() });
                self.quiet.send_if_modified(|quiet| std::mem::replace(quiet, false));
                None
            }
        };
        match refused {
            Some(done) => done.complete(Fate::NotApplied),
            None => {
                self.send_pending();
                if patient {
                    self.hurry_later();
                }
            }
        }
    }

    fn hurry(&self) {
        {
            let mut queue = self.queue.lock();
            queue.hurried = !queue.pending.is_empty();
        }
        self.send_pending();
    }

    fn quiet(&self) -> BoxFuture<'_, ()> {
        self.hurry();
        let mut quiet = self.quiet.subscribe();
        Box::pin(async move {
            // `self` holds the sender, so this ends only when the value is true.
            drop(quiet.wait_for(|quiet| *quiet).await);
        })
    }

    fn lease_covers(&self, ts: Timestamp) -> bool {
        !self.ended() && self.parts.lease.covers(self.parts.term, ts)
    }

    fn renew_lease(&self, ts: Timestamp) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let deadline = Instant::now() + self.parts.limits.heartbeat_wait_max;
            let mut acknowledged = self.parts.lease.watch();
            if self.lease_covers(ts) {
                return true;
            }
            let _span = trace::span(Kind::LeaseWait);
            self.parts.log.heartbeat().await;
            while !self.lease_covers(ts) {
                match tokio::time::timeout_at(deadline, acknowledged.changed()).await {
                    Ok(Ok(())) => {}
                    _ => return self.lease_covers(ts),
                }
            }
            true
        })
    }

    fn term_and_voters(&self) -> Option<(u64, Vec<NodeId>)> {
        Some((self.parts.term, self.parts.lease.settled_voters(self.parts.term)?))
    }

    fn ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    fn leader_hint(&self) -> Option<NodeId> {
        self.parts.log.leader_hint()
    }
}

#[cfg(test)]
mod tests;
