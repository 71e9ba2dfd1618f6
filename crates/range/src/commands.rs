//! The commands, one file each, and [`Write`], the common part of those that write.
//!
//! A command is evaluated in one step, without waiting. It reads the engine with all effects in flight applied on
//! top. It returns a batch, and the answer to give once that batch is applied. If the batch is empty, the answer is
//! given after everything that it may depend on is applied (T10).

pub(crate) mod claim;
pub(crate) mod clear_span;
pub(crate) mod commit;
pub(crate) mod deferred_commit;
pub(crate) mod evaluation;
pub(crate) mod export;
pub(crate) mod gc;
pub(crate) mod get;
pub(crate) mod guards;
mod invariants;
pub(crate) mod load;
pub(crate) mod lock;
pub(crate) mod lock_free;
pub(crate) mod mark;
pub(crate) mod merge;
pub(crate) mod prepare;
pub(crate) mod query_record;
pub(crate) mod read_lease;
pub(crate) mod record;
pub(crate) mod recover;
pub(crate) mod resolve;
pub(crate) mod scan;
pub(crate) mod split;
pub(crate) mod try_read;
pub(crate) mod update;
pub(crate) mod validate;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use admission::Cost;
use base::trace::{self, Kind, SpanGuard};
use base::{Key, Span, Timestamp, TxnId};
use proto::{BoxFuture, KvError, LockStrength, Response, TxnRef};
use smallvec::SmallVec;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::chain::{After, Release, View};
use crate::in_flight::{Commands, Footprint};
use crate::latch::{LatchGuard, LatchSet};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::promises::Promises;
use crate::proposer::{Effect, Fate};
use crate::read_leases::Suspended;
use crate::replica_leases::Announcement;
use crate::serving_checker;
use crate::watches::Watched;

use evaluation::Detour;
pub(crate) use evaluation::Evaluation;

/// A command that may write.
pub(crate) trait Write: Send + Sync {
    /// What no other evaluation may read or change at the same time.
    fn latches(&self, set: &mut LatchSet);

    /// What it may write.
    fn footprint(&self) -> Footprint;

    /// Its size, if it can be large.
    fn cost(&self) -> Cost {
        Cost::default()
    }

    /// The transaction whose writes these are, if that may have read much.
    fn writer(&self) -> Option<TxnId> {
        None
    }

    /// Spans that it validates here.
    fn reads(&self) -> &[Span] {
        &[]
    }

    /// The locks that it needs: locks of other transactions that conflict with them must go first.
    fn wanted_locks(&self) -> Option<WantedLocks<'_>> {
        None
    }

    /// Which locks are released once it is applied.
    fn release(&self) -> Option<Release> {
        None
    }

    /// Whether its latches are held until it is applied. For effects that the overlay cannot show, and for those too
    /// large to be worth it.
    fn exclusive_until_applied(&self) -> bool {
        false
    }

    /// Whether it only cleans up: it changes no value that a read can see.
    fn is_upkeep(&self) -> bool {
        false
    }

    /// Whether it only resolves applied intents, and enough of them to leave their values out of the log (T3a).
    fn resolves_in_bulk(&self) -> bool {
        false
    }

    /// What changes in the incarnation once its writes are applied, before any request that waits for them continues.
    fn when_applied(&self, _core: &Arc<Core>) -> Option<Box<dyn FnOnce() + Send>> {
        None
    }

    /// Called once its effect has a place in the chain, so that later evaluations see it.
    fn when_proposed(&self, _core: &Core) {}

    /// Reads what is too much for one step (A1). It runs before each evaluation, under the same latches.
    fn inspect<'a>(&'a self, _core: &'a Core) -> Option<BoxFuture<'a, Result<(), KvError>>> {
        None
    }

    /// Reads, and puts its writes into the batch of `eval`.
    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError>;
}

base::threshold! {
    /// A command with this many writes latches the span around them until it is applied.
    ///
    /// Other commands of the same load are in flight at the same time. Any other transaction that needs a key in
    /// between waits for one log entry.
    pub(crate) BULK_WRITES: usize = 256, Count "range.bulk_writes", drawn 2..=16;
    /// Intents and their resolutions of this size are logged in a short form.
    PACKED_BYTES: usize = 16 << 10, Bytes "range.packed_effect_bytes", drawn 64..=(2 << 10);
}

/// The span from the first of these keys to the last, if they are many.
pub(crate) fn bulk_span(keys: &[Key]) -> Option<Span> {
    match keys {
        [first, .., last] if keys.len() >= BULK_WRITES.get() && first <= last => {
            Some(Span::new(first.clone(), last.next()))
        }
        _ => None,
    }
}

/// The size of a command with these writes.
fn cost_of(writes: &[proto::Write]) -> Cost {
    let bytes =
        |write: &proto::Write| write.key.as_bytes().len() + write.value.as_ref().map_or(0, |v| v.len());
    Cost { keys: writes.len(), bytes: writes.iter().map(bytes).sum::<usize>() as u64 }
}

/// The locks that a command would take if it locked what it writes.
pub(crate) struct WantedLocks<'a> {
    pub txn: &'a TxnRef,
    /// The HLC at the start of the commit (T9).
    pub start_ts: Timestamp,
    /// The first is the first write key.
    pub keys: SmallVec<(&'a Key, LockStrength), 1>,
    /// What to do if other transactions hold conflicting locks.
    pub policy: WaitPolicy,
}

/// How long a command of [`WaitPolicy::Briefly`] waits for a lock.
const BRIEF_WAIT_MAX: Duration = Duration::from_millis(20);

/// How long a transaction that holds intents waits for a lock. Other transactions may wait for its intents, and the
/// wait graph does not know of these waits: this limit ends a deadlock through both. It is longer than the time that
/// holders of locks wait for intents of older transactions, so that of two transactions the younger nearly always
/// fails.
const YOUNGER_WAIT_MAX: Duration = Duration::from_secs(1);

/// Which lock holders a command waits for before it is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitPolicy {
    /// All of them.
    Wait,
    /// Only younger transactions, and at most [`YOUNGER_WAIT_MAX`]: the transaction of the command holds intents.
    YoungerOnly,
    /// All of them, and at most [`YOUNGER_WAIT_MAX`]: the transaction holds intents, and its row is wanted by many.
    Bounded,
    /// All of them, for a short time only ([`BRIEF_WAIT_MAX`]). Then the sender takes the lock itself,
    /// which is a wait that can be cancelled.
    Briefly,
}

impl WantedLocks<'_> {
    /// The lock strength of a write. Only a deletion removes the key.
    pub(crate) fn strength(value: Option<&bytes::Bytes>) -> LockStrength {
        if value.is_some() { LockStrength::NoKeyUpdate } else { LockStrength::Update }
    }
}

/// Locks that a command has taken for itself, released when the command is over. Its transaction held them, or should
/// have, at an earlier leaseholder that had them in memory only.
struct TemporaryLocks<'a> {
    core: &'a Core,
    txn: TxnId,
    keys: Vec<Key>,
}

impl Drop for TemporaryLocks<'_> {
    fn drop(&mut self) {
        if !self.keys.is_empty() {
            self.core.locks.release_keys(self.txn, &self.keys);
        }
    }
}

/// Keeps other nodes from serving the keys of a command under their leases.
#[derive(Default)]
struct Recall<'a> {
    _suspended: Option<Suspended<'a>>,
    announcement: Option<Arc<Announcement>>,
}

impl Recall<'_> {
    /// Whether the command may be evaluated.
    fn is_enough(&self, core: &Core, footprint: &Footprint) -> bool {
        !core.read_leases.cover(footprint) && !self.must_announce(core, footprint)
    }

    fn must_announce(&self, core: &Core, footprint: &Footprint) -> bool {
        self.announcement.is_none() && core.replica_leases.cover(footprint)
    }

    /// Lets the announcement last until the fate of the command is known, even if its request is dropped.
    fn until_settled(&self, applied: Option<Box<dyn FnOnce() + Send>>) -> Option<Box<dyn FnOnce() + Send>> {
        let Some(announcement) = self.announcement.clone() else { return applied };
        Some(Box::new(move || {
            applied.into_iter().for_each(|applied| applied());
            announcement.note_applied();
        }))
    }
}

/// The result of one evaluation.
enum Step {
    Proposed {
        response: Response,
        fate: oneshot::Receiver<Fate>,
        span: SpanGuard,
        bytes: u64,
    },
    Answer {
        answer: Result<Response, KvError>,
        depends_on: Commands,
    },
    /// The chain is broken, or broke during the evaluation.
    Broken,
    /// Another transaction has locked a key that it would write.
    Locked,
    /// Read leases or replica leases cover what it would write.
    UnderReadLease,
    /// Its validation needs something that cannot be done under latches.
    Detour(Detour),
}

impl Core {
    /// Evaluates a command, proposes its writes, and answers once they are applied. If the chain breaks in between,
    /// it evaluates again.
    pub(crate) async fn write<W: Write>(self: &Arc<Core>, command: &W) -> Result<Response, KvError> {
        let mut attempts = 0;
        let mut temporary = TemporaryLocks { core: self, txn: TxnId::default(), keys: Vec::new() };
        let mut recall = Recall::default();
        let (mut promises, mut watches) = (Promises::default(), Vec::new());
        let admission = &self.settings.admission;
        let is_bulk = admission.is_bulk(command.cost());
        while attempts < self.settings.attempts_max {
            self.chain.check()?;
            let mut passes = false;
            if let Some(wanted) = command.wanted_locks() {
                // Followers must serve its keys while this command waits for a lock.
                recall.announcement.take_if(|_| {
                    self.locks.blocker(wanted.txn.id, wanted.keys.iter().copied()).is_some()
                        && !matches!(self.was_sent_before(&wanted), Ok(true))
                });
                passes = self.wait_for_locks(&wanted, &mut temporary).await?;
            }
            let mut permit = if is_bulk { Some(Box::pin(admission.turn()).await) } else { None };
            let mut set = LatchSet::default();
            command.latches(&mut set);
            let mut latching = pin!(self.latches.acquire(set));
            // A3: their holder may be waiting for the log. The command has had its turn, and needs no other.
            let latches = poll_fn(|cx| {
                let polled = latching.as_mut().poll(cx);
                permit.take_if(|_| polled.is_pending());
                polled
            })
            .await;
            if let Some(inspection) = command.inspect(self) {
                permit = None;
                inspection.await?;
            }
            let step = self.evaluate(command, latches, passes, &promises, &recall)?;
            permit.take_if(|_| !planted::on(Bug::PermitHeldWhileWaiting));
            if matches!(step, Step::Proposed { .. }) {
                command.when_proposed(self);
            }
            match step {
                // Another transaction has locked a key while this command waited for its latches. No command waits
                // for a lock with a latch held.
                Step::Locked => continue,
                Step::Proposed { response, fate, span, bytes } => match fate.await.unwrap_or(Fate::Unknown) {
                    Fate::Applied => {
                        drop((span, temporary, recall.announcement.take()));
                        if is_bulk {
                            // A5: afterwards, when no lock is held for it. The sender waits with its next command.
                            Box::pin(admission.write(bytes)).await;
                        }
                        return Ok(response);
                    }
                    Fate::Unknown => {
                        return Err(KvError::Unknown(format!(
                            "the leaseholder of {} changed before the command was known to be applied",
                            self.id
                        )));
                    }
                    Fate::NotApplied => {}
                },
                Step::Answer { answer, depends_on } => {
                    let depends = !depends_on.is_empty();
                    let mut valid = true;
                    for command in depends_on {
                        match self.fate(&command).await {
                            Fate::Applied => {}
                            Fate::NotApplied => valid = false,
                            Fate::Unknown => return Err(self.not_leader()),
                        }
                    }
                    if valid {
                        if depends || is_definite(&answer) {
                            self.check_lease(self.now()?).await?;
                        }
                        return answer;
                    }
                }
                Step::Broken => {}
                Step::Detour(Detour::Watch(read)) => {
                    let watching = Box::pin(async { admission.paced(pin!(self.watch(read))).await });
                    match watching.await? {
                        Watched::No(error) => return Err(error),
                        watched => watches.push(watched),
                    }
                }
                Step::Detour(Detour::Promises(intents, upto)) => {
                    // The next evaluation may choose a later timestamp.
                    let above = if promises.cover(upto) { upto } else { self.now()?.max(upto) };
                    if !Box::pin(promises.ask(&self.settings, &intents, above)).await {
                        return Err(KvError::Intents(intents));
                    }
                }
                Step::UnderReadLease => {
                    recall = self.recall(recall, command.footprint(), command.writer()).await;
                    continue;
                }
            }
            attempts += 1;
            self.chain.resumed().await?;
        }
        Err(self.unavailable("the commands before this one were not applied, several times in a row"))
    }

    /// Asks the holders of both kinds of leases at once.
    fn recall<'a>(
        self: &'a Arc<Core>,
        mut recall: Recall<'a>,
        footprint: Footprint,
        writer: Option<TxnId>,
    ) -> BoxFuture<'a, Recall<'a>> {
        Box::pin(async move {
            let _span = trace::span(Kind::LockWait);
            let must_announce = recall.must_announce(self, &footprint);
            let Recall { _suspended: suspended, announcement } = &mut recall;
            let taking_back = async {
                if self.read_leases.cover(&footprint) {
                    *suspended = Some(self.take_back(&footprint).await);
                }
            };
            let announcing = async {
                if must_announce {
                    *announcement = Some(Arc::new(self.announce_write(&footprint, writer).await));
                }
            };
            futures::future::join(taking_back, announcing).await;
            recall
        })
    }

    /// One evaluation, from the registration in `in_flight` to the place in the chain.
    fn evaluate<W: Write>(
        self: &Arc<Core>,
        command: &W,
        latches: LatchGuard,
        passes_locks: bool,
        promises: &Promises,
        recall: &Recall<'_>,
    ) -> Result<Step, KvError> {
        let footprint = command.footprint();
        self.check_span(
            footprint.keys.iter().chain(&footprint.record),
            footprint.spans.iter().chain(command.reads()),
        )?;
        let registered = self.in_flight.register(footprint);
        self.withdraw_report();
        // A locking read first locks, and then looks for commands in flight. So one of the two sees the other.
        if !passes_locks
            && let Some(wanted) = command.wanted_locks()
            && self.locks.blocker(wanted.txn.id, wanted.keys.iter().copied()).is_some()
        {
            return Ok(Step::Locked);
        }
        if !command.is_upkeep() && !recall.is_enough(self, registered.command().footprint()) {
            return Ok(Step::UnderReadLease);
        }
        let Some(View { snapshot, epoch }) = self.chain.view()? else { return Ok(Step::Broken) };
        // The snapshot ends with the evaluation. While it shares the overlay, `enqueue` would copy each node it changes.
        let mut eval = Evaluation::new(self, snapshot, registered.command(), promises);
        let answer = command.evaluate(&mut eval);
        if let Some(detour) = eval.detour.take() {
            return Ok(Step::Detour(detour));
        }
        let facts = eval.facts;
        let hidden = std::mem::take(&mut eval.hidden);
        let mut effect = eval.into_effect();
        match answer {
            Ok(response) if !effect.writes.is_empty() || effect.split.is_some() || effect.load.is_some() => {
                let (bytes, bytes_max) = (effect.applied_bytes(), self.settings.command_bytes_max);
                if bytes > bytes_max {
                    return Err(KvError::TooLarge { bytes, bytes_max });
                }
                let has_reads = !command.reads().is_empty();
                invariants::check_timestamp(self.id, registered.command(), has_reads, &facts, &response)
                    .and_then(|()| {
                        invariants::check_effect(self.id, registered.command().footprint(), &effect)
                    })
                    .map_err(|violation| KvError::Corrupt(violation.to_string()))?;
                self.note_garbage(hidden, registered.command().footprint(), &mut effect.writes);
                // T3a: an intent that is still in flight may get into the same entry, where no replica looks for it.
                let resolves = command.resolves_in_bulk()
                    && effect.writes.byte_len() >= PACKED_BYTES.get()
                    && self.in_flight.around(registered.command(), &[]).is_empty();
                effect.packed = self.pack(&effect, resolves);
                self.cut_dead_spans(&effect, registered.command().footprint());
                self.changed_keys.note(&effect.writes);
                if !command.is_upkeep() {
                    self.watches.note(command.writer(), registered.command().footprint());
                    self.count_write(registered.command().footprint());
                }
                // Either way the latches outlive `enqueue`: the next command that gets them must see this effect.
                let (hold, _latches) = if command.exclusive_until_applied() {
                    (Some(latches), None)
                } else {
                    (None, Some(latches))
                };
                let applied = effect.split.clone().map(|split| self.after_split(split));
                let applied = applied.or_else(|| command.when_applied(self));
                let applied = serving_checker::accepts(self, command, registered.command()).or(applied);
                let after =
                    After { applied: recall.until_settled(applied), release: command.release(), hold };
                let patient = effect.patient.then(|| registered.command().clone());
                patient.iter().for_each(|command| command.set_patient());
                let span = trace::span(Kind::Propose);
                match span.enter(|| self.chain.enqueue(epoch, effect, registered, after)) {
                    Ok(fate) => {
                        if patient.is_some_and(|command| command.is_wanted()) {
                            self.proposer.hurry();
                        }
                        Ok(Step::Proposed { response, fate, span, bytes })
                    }
                    Err(_) => Ok(Step::Broken),
                }
            }
            answer => {
                let depends_on = if is_definite(&answer) && !planted::on(Bug::AnswerFromUnapplied) {
                    self.in_flight.around(registered.command(), command.reads())
                } else {
                    Commands::new()
                };
                Ok(Step::Answer { answer, depends_on })
            }
        }
    }

    /// See [`Effect::packed`].
    fn pack(&self, effect: &Effect, resolves: bool) -> Option<Vec<u8>> {
        // A prepare of a few wide rows would only be copied.
        let pays = resolves || (effect.lays && effect.writes.len() >= BULK_WRITES.get());
        (pays && effect.writes.byte_len() >= PACKED_BYTES.get())
            .then(|| storage::mvcc::packed::pack(&effect.writes, resolves))
    }

    /// Waits until no lock of another transaction conflicts with what the command needs. A command that has to wait
    /// takes the lock: if it only waited until the lock is free, the next waiter could take it first, again and
    /// again.
    ///
    /// Returns true if the locks do not matter, because an earlier send of the command has already taken effect.
    ///
    /// # Errors
    /// `LockNotAvailable` and `Deadlock`. Never `Conflict`: that would mean that the command has looked for an
    /// earlier send of itself (T9), which happens later.
    async fn wait_for_locks(
        &self,
        wanted: &WantedLocks<'_>,
        temporary: &mut TemporaryLocks<'_>,
    ) -> Result<bool, KvError> {
        let blocker = || self.locks.blocker(wanted.txn.id, wanted.keys.iter().copied());
        let Some(mut next) = blocker() else { return Ok(false) };
        if self.was_sent_before(wanted)? {
            // The lock holder may be waiting for these very intents.
            return Ok(true);
        }
        temporary.txn = wanted.txn.id;
        let at_most = match wanted.policy {
            WaitPolicy::YoungerOnly | WaitPolicy::Bounded => {
                YOUNGER_WAIT_MAX.min(self.settings.lock_wait_max)
            }
            _ => self.settings.lock_wait_max,
        };
        let deadline = Instant::now() + at_most;
        loop {
            let (key, strength, holder) = next;
            let older = (holder.age, holder.id) < (wanted.txn.age, wanted.txn.id);
            match wanted.policy {
                WaitPolicy::YoungerOnly if older => {
                    if !self.locks.release_ended(&key, strength).await {
                        return Err(KvError::LockNotAvailable { key, holder: holder.id });
                    }
                }
                WaitPolicy::Wait | WaitPolicy::YoungerOnly | WaitPolicy::Bounded => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    self.locks.acquire_for_commit(&key, wanted.txn, strength, left).await?;
                    temporary.keys.push(key);
                }
                WaitPolicy::Briefly => {
                    self.locks.wait_free(&key, wanted.txn, strength, BRIEF_WAIT_MAX).await?
                }
            }
            match blocker() {
                Some(another) => next = another,
                None => return Ok(false),
            }
        }
    }

    /// Whether the first write key has a version or an intent of this transaction (T9). Only a hint: the evaluation
    /// decides.
    fn was_sent_before(&self, wanted: &WantedLocks<'_>) -> Result<bool, KvError> {
        let Some((first, _)) = wanted.keys.first() else { return Ok(false) };
        let snapshot = self.engine.snapshot().map_err(|e| e.into_kv(self.id))?;
        let history = self.reader(snapshot).history(first.as_bytes(), wanted.start_ts);
        let history = history.map_err(|e| e.into_kv(self.id))?;
        let own = |txn| txn == wanted.txn.id;
        Ok(history.versions.iter().any(|version| own(version.txn))
            || history.intent.is_some_and(|intent| own(intent.txn.id)))
    }
}

/// Whether an answer without an effect says more than "not now". Such an answer depends on the state that was read
/// (T10).
fn is_definite(answer: &Result<Response, KvError>) -> bool {
    !matches!(
        answer,
        Err(KvError::Conflict { .. }
            | KvError::Intents(_)
            | KvError::Uncertain { .. }
            | KvError::DeadlinePassed { .. }
            | KvError::TooLarge { .. }
            | KvError::BelowGcThreshold { .. }
            | KvError::NotLeader { .. }
            | KvError::RangeChanged { .. }
            | KvError::Unavailable { .. })
    )
}
