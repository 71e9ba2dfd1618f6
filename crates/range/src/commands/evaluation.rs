//! [`Evaluation`]: what a command reads and produces while it is evaluated, and the checks that several commands
//! share.

use std::sync::Arc;

use base::{GroupId, Key, Span, Timestamp, TxnId};
use proto::wire::replication::Split;
use proto::{Decision, Intent, KvError, Load, Merge, TxnRef, Validation};
use storage::mvcc::{Head, History, ValidationConflict, write};
use storage::{Reader, Snapshot, WriteBatch};

use super::invariants::Facts;
use crate::garbage::NewGarbage;
use crate::in_flight::Command;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::promises::Promises;
use crate::proposer::Effect;
use crate::watches::LongRead;

/// One evaluation in progress.
pub(crate) struct Evaluation<'a> {
    pub core: &'a Core,
    /// Reads the engine with all effects in flight over it.
    pub reader: Reader,
    /// What it writes.
    pub batch: WriteBatch,
    /// Set if the command splits the range.
    pub split: Option<Box<Split>>,
    /// Set if the command merges the next range into this one.
    pub merge: Option<Box<Merge>>,
    /// Set if the command loads a block.
    pub load: Option<Box<Load>>,
    /// It writes intents or a record.
    pub lays: bool,
    /// Requests hardly ever wait for it ([`Effect::patient`]).
    pub patient: bool,
    pub command: &'a Arc<Command>,
    /// Its validation passes these intents.
    promises: &'a Promises,
    /// Set if the command must be evaluated again. Then its answer does not count.
    pub detour: Option<Detour>,
    /// What the checks of the invariants need to know.
    pub facts: Facts,
    /// The versions that its writes hide, without timestamps.
    pub hidden: NewGarbage,
}

/// What a validation needs first.
pub(crate) enum Detour {
    /// A watch, because its reads are too long for one step.
    Watch(LongRead),
    /// Promises of the owners of these intents to commit above this timestamp.
    Promises(Intents, Timestamp),
}

/// What the first look of a commit command has found (T9).
pub(crate) enum FirstLook {
    /// No earlier send has left anything. The newest version of the key is at or below this.
    New { newest_ts: Timestamp, intent: Option<Intent> },
    /// An earlier send of the same prepare has written its intents.
    Prepared(Timestamp),
}

impl<'a> Evaluation<'a> {
    pub(crate) fn new(
        core: &'a Core,
        snapshot: Arc<dyn Snapshot>,
        command: &'a Arc<Command>,
        promises: &'a Promises,
    ) -> Evaluation<'a> {
        let (reader, batch) = (core.reader(snapshot), WriteBatch::new());
        Evaluation {
            core,
            reader,
            batch,
            split: None,
            merge: None,
            load: None,
            lays: false,
            patient: false,
            command,
            promises,
            detour: None,
            hidden: NewGarbage::default(),
            facts: Facts { thresholds: *core.thresholds.lock(), ..Facts::default() },
        }
    }

    pub(crate) fn into_effect(self) -> Effect {
        Effect {
            writes: self.batch,
            packed: None,
            split: self.split,
            merge: self.merge,
            load: self.load,
            lays: self.lays,
            patient: self.patient,
        }
    }

    pub(crate) fn group(&self) -> GroupId {
        self.core.id
    }

    /// The command writes nothing below `bound`, and something at it. From now on the clock is above it
    /// ([`crate::observed_ts`]).
    pub(crate) fn raise_bound(&self, bound: Timestamp) -> Result<(), KvError> {
        self.command.raise_bound(bound);
        self.core.update_clock(bound)
    }

    /// Turns an intent into a committed version, or removes it, as decided.
    pub(crate) fn resolve(&mut self, key: &Key, intent: &Intent, decision: Decision) {
        self.core.note_resolution(intent, decision);
        write::resolve_intent(&mut self.batch, key.as_bytes(), intent, decision);
    }

    /// Counts the newest version of a write key as garbage, if there is one.
    pub(crate) fn hide(&mut self, key: &Key, version_bytes: Option<u64>) {
        if let Some(bytes) = version_bytes {
            self.core.count_hidden(&mut self.hidden, key, bytes);
        }
    }

    pub(crate) fn error(&self, error: storage::Error) -> KvError {
        error.into_kv(self.core.id)
    }

    /// T9: looks at the first write key for versions and intents that an earlier send of this command has left there.
    pub(crate) fn first_look(
        &mut self,
        key: &Key,
        txn: &TxnRef,
        start_ts: Timestamp,
        number: Option<u32>,
    ) -> Result<FirstLook, KvError> {
        let group = self.group();
        let history: History = self.reader.history(key.as_bytes(), start_ts).map_err(|e| e.into_kv(group))?;
        self.hide(key, history.newest_bytes);
        let newest_ts = history.versions.first().map_or(start_ts, |version| version.ts);
        if planted::on(Bug::SkipFirstLook) {
            return Ok(FirstLook::New { newest_ts, intent: history.intent });
        }
        self.facts.has_looked = true;
        if let Some(own) = history.versions.iter().find(|version| version.txn == txn.id) {
            base::sometimes!("a commit found an earlier send of itself");
            return Err(KvError::AlreadyCommitted(own.ts));
        }
        match &history.intent {
            Some(own) if own.txn.id == txn.id => {
                if number == Some(own.number) {
                    Ok(FirstLook::Prepared(own.prepare_ts))
                } else {
                    Err(KvError::Conflict { key: key.clone(), at: own.prepare_ts })
                }
            }
            _ => Ok(FirstLook::New { newest_ts, intent: history.intent }),
        }
    }

    /// T9: no command is evaluated after its deadline.
    pub(crate) fn check_deadline(&self, deadline: Timestamp) -> Result<(), KvError> {
        if self.core.now()? > deadline && !planted::on(Bug::IgnoreDeadline) {
            return Err(KvError::DeadlinePassed { deadline });
        }
        Ok(())
    }

    /// A command with a longer deadline could still be evaluated after T5a and T9 allow the removal of what it must
    /// find.
    pub(crate) fn check_deadline_length(&self, deadline: Timestamp) -> Result<(), KvError> {
        let settings = &self.core.settings;
        let latest = self.core.clock.last().add(settings.commit_deadline_max + settings.max_offset);
        if deadline > latest && deadline != Timestamp::MAX {
            return Err(self.core.unavailable("the deadline of the commit is too far in the future"));
        }
        Ok(())
    }

    /// T1 without the check for intents: the greatest timestamp at or below which `writer` may not write `key`.
    /// `newest_ts` is at or above the newest version of the key.
    pub(crate) fn floor(&self, key: &Key, writer: TxnId, newest_ts: Timestamp) -> Timestamp {
        let mut floor = Timestamp::ZERO;
        if !planted::on(Bug::IgnoreTsCache) {
            floor = self.core.ts_cache.floor(key.as_bytes(), Some(writer));
        }
        if !planted::on(Bug::IgnoreNewestVersion) {
            floor = floor.max(newest_ts);
        }
        let thresholds = *self.core.thresholds.lock();
        if !planted::on(Bug::IgnoreClosedTs) {
            floor = floor.max(thresholds.closed);
        }
        floor.max(thresholds.gc)
    }

    /// T1 for a whole write set: the least timestamp at or above `min_ts` at which all keys may be written. `first`
    /// is what the first look has found at the first key.
    ///
    /// # Errors
    /// `Intents` if keys have intents of other transactions that are not known to be decided. Decided ones are
    /// resolved here.
    pub(crate) fn write_ts<'k>(
        &mut self,
        keys: impl IntoIterator<Item = &'k Key>,
        first: (Timestamp, Option<Intent>),
        writer: TxnId,
        min_ts: Timestamp,
    ) -> Result<Timestamp, KvError> {
        self.write_ts_with(keys, first, Vec::new(), writer, min_ts)
    }

    /// [`Evaluation::write_ts`] with the heads of the second key and of some that follow it.
    pub(crate) fn write_ts_with<'k>(
        &mut self,
        keys: impl IntoIterator<Item = &'k Key>,
        first: (Timestamp, Option<Intent>),
        heads: Vec<Head>,
        writer: TxnId,
        min_ts: Timestamp,
    ) -> Result<Timestamp, KvError> {
        let mut heads = heads.into_iter();
        let mut floor = Timestamp::ZERO;
        let mut intents = Vec::new();
        let mut first = Some(first);
        for key in keys {
            let (mut newest_ts, intent) = match first.take() {
                Some(first) => first,
                None => {
                    let group = self.group();
                    let head = match heads.next() {
                        Some(head) => head,
                        None => self.reader.head(key.as_bytes()).map_err(|e| e.into_kv(group))?,
                    };
                    self.hide(key, head.newest_bytes);
                    (head.newest.map_or(Timestamp::ZERO, |newest| newest.ts), head.intent)
                }
            };
            if let Some(intent) = intent.filter(|intent| intent.txn.id != writer)
                && !planted::on(Bug::OverwriteForeignIntent)
            {
                // A resolution copies the value. If there is no room for that, the sender resolves the intent.
                let bytes = self.batch.byte_len() + intent.value.as_ref().map_or(0, |value| value.len());
                let recorded = self.core.decided.recorded(intent.txn.id);
                if let Some(decision) = recorded.filter(|_| bytes <= super::resolve::EFFECT_BYTES.get()) {
                    // The coordinator of that transaction would do the same a moment later (T3), so the writer need
                    // not wait.
                    self.resolve(key, &intent, decision);
                    if let Decision::Committed(commit_ts) = decision
                        && intent.prepare_ts <= commit_ts
                    {
                        newest_ts = newest_ts.max(commit_ts);
                    }
                } else {
                    intents.push((key.clone(), storage::mvcc::blocker(intent)));
                    if intents.len() >= self.core.settings.intents_max {
                        break;
                    }
                }
            }
            self.facts.newest_ts = self.facts.newest_ts.max(newest_ts);
            floor = floor.max(self.floor(key, writer, newest_ts));
        }
        if !intents.is_empty() {
            return Err(KvError::Intents(intents));
        }
        Ok(above(floor, min_ts))
    }

    /// T2 within this range: checks that no other transaction has written in `(read_ts, upto]`, and that none can do
    /// so later.
    pub(crate) fn validate(
        &mut self,
        txn: TxnId,
        reads: &Validation,
        upto: Timestamp,
    ) -> Result<(), KvError> {
        if reads.spans.is_empty() || planted::on(Bug::SkipValidation) {
            return Ok(());
        }
        self.core.check_gc(|| reads.spans[0].clone(), reads.read_ts)?;
        if !planted::on(Bug::ValidateWithoutBump) {
            for span in &reads.spans {
                self.core.ts_cache.bump_span(span, upto, Some(txn));
            }
        }
        let mut passing = self.promises.cover(upto).then(|| self.promises.pass(self.reader.fork(), upto));
        let reader = passing.as_mut().unwrap_or(&mut self.reader);
        let checked = match &reads.guards {
            None => too_long(self.core, reader, txn, &reads.spans, reads.read_ts, upto),
            Some(guards) => super::guards::check_at_once(self.core, reader, txn, guards, upto),
        };
        self.detour = Some(match checked {
            Ok(None) => {
                self.facts.validated_ts = Some(upto);
                return Ok(());
            }
            Ok(Some(read)) => Detour::Watch(read),
            Err(KvError::Intents(intents)) if intents.iter().any(|(_, intent)| intent.is_open()) => {
                Detour::Promises(intents, upto)
            }
            Err(error) => return Err(error),
        });
        Err(self.core.unavailable("the validation is not complete"))
    }
}

/// The least timestamp that is above `floor`, and at or above `min_ts`.
pub(crate) fn above(floor: Timestamp, min_ts: Timestamp) -> Timestamp {
    if floor < min_ts { min_ts } else { floor.next() }
}

/// Intents that a validation has found.
pub(crate) type Intents = Vec<(Key, Intent)>;

/// Collects the intents that a validation has found. A version is a conflict at once.
pub(crate) fn note(met: Option<ValidationConflict>, intents: &mut Intents) -> Result<(), KvError> {
    match met {
        None => {}
        Some(ValidationConflict::Version { key, meta }) => {
            return Err(KvError::Conflict { key, at: meta.ts });
        }
        Some(ValidationConflict::Intents(met)) => intents.extend(met),
    }
    Ok(())
}

/// The result of a validation of reads at `read_ts` that has found these intents.
pub(crate) fn conclude(mut intents: Intents, read_ts: Timestamp) -> Result<(), KvError> {
    if planted::on(Bug::IntentsOnlyAboveReadTs) {
        intents.retain(|(_, intent)| intent.prepare_ts > read_ts);
    }
    if intents.is_empty() { Ok(()) } else { Err(KvError::Intents(intents)) }
}

/// How far a validation has come in one step, without finding a conflict.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checked {
    All,
    /// The reads are too long for one step (A1).
    TooLong,
}

/// [`conflicts`], which returns the read if it is too long for one step.
pub(crate) fn too_long(
    core: &Core,
    reader: &mut Reader,
    txn: TxnId,
    spans: &[Span],
    since: Timestamp,
    upto: Timestamp,
) -> Result<Option<LongRead>, KvError> {
    let is_long = conflicts(core, reader, txn, spans, since, upto)? == Checked::TooLong;
    Ok(is_long.then(|| LongRead { txn, spans: spans.to_vec(), since, upto }))
}

/// Looks for versions of other transactions in `(since, upto]`, and for their intents, in one step.
pub(crate) fn conflicts(
    core: &Core,
    reader: &mut Reader,
    txn: TxnId,
    spans: &[Span],
    since: Timestamp,
    upto: Timestamp,
) -> Result<Checked, KvError> {
    let changed = core.changed_parts(txn, since, spans);
    let spans = changed.as_deref().unwrap_or(spans);
    let (intents_max, keys_max) = (core.settings.intents_max, core.settings.admission.step_keys_max());
    if spans.len() > keys_max {
        return Ok(Checked::TooLong);
    }
    let share = keys_max / spans.iter().filter(|span| !span.is_point()).count().max(1);
    let mut intents = Vec::new();
    for span in spans {
        let (met, rest) = reader
            .conflict_in_part(span, since, upto, Some(txn), intents_max, share + 1)
            .map_err(|e| e.into_kv(core.id))?;
        note(met, &mut intents)?;
        if intents.len() >= intents_max {
            break;
        }
        if rest.is_some_and(|rest| !rest.is_empty()) {
            return Ok(Checked::TooLong);
        }
    }
    conclude(intents, since).map(|()| Checked::All)
}
