//! [`Machine`]: one commit, without I/O. See the [module](super) for the picture.

mod anchored;
mod forwarded;
mod invariants;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{Key, Span, Timestamp, invariant};
use proto::{Decision, Evidence, KvError, Piece, Response, SpanSet, StageRecord, Staged, TxnRecord, TxnRef};

use super::{Action, Command, Event, Form, Outcome, Part, Plan, PushFailure, Replan, Sent};
use crate::error::Error;
use crate::intent_resolver::Cleanup;
use crate::planted::{self, Bug};
use crate::push::PushError;
use crate::settle::{FIRST_ATTEMPT_SPAN, SentCommit};

/// How often a commit at an exact timestamp is moved before it writes intents instead.
const EXACT_MOVES_MAX: u32 = 2;
/// Validations before the first write may take the time to the deadline, divided by this.
const VALIDATION_DIVISOR: u32 = 5;
/// How long a prepare of an open commit is sent again while a key is locked. Longer than the holder of a lock waits for
/// an intent, so that in a cycle the small transaction fails.
const LOCKED_MAX: Duration = Duration::from_secs(3);
/// After this many validations an open commit gives no more promises.
const PROMISING_VALIDATIONS_MAX: u32 = 3;
/// Why an outcome is unknown that could be found out if the disk had free space.
const UNKNOWN_ON_FULL_DISK: &str = "the disk became full before it was known";

base::threshold! {
    /// The prepares that an open commit has in flight at once.
    WINDOW_PREPARES: usize = 16, Count "commit.window_prepares", drawn 1..=8;
    /// Neighbouring parts of an open commit are resolved together, up to this size.
    RESOLUTION_BYTES: u64 = 1 << 20, Bytes "commit.resolved_bytes", drawn 512..=(32 << 10);
    /// The record of a commit with more parts lists neighbouring ones as one span.
    SPANS_MAX: usize = 256, Count "commit.record_spans", drawn 1..=8;
}

/// The inputs of a machine.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The committing transaction.
    pub txn: TxnRef,
    /// The snapshot of its reads.
    pub read_ts: Timestamp,
    /// The clock after its last statement, if a conflict may lead to [`Replan::Earlier`].
    pub paused_at: Option<Timestamp>,
    /// The first c, if that is not the present.
    pub begins_at: Option<Timestamp>,
    /// Whether it holds locks.
    pub holds_locks: bool,
    /// The time from c to the deadline of its commands.
    pub deadline: Duration,
    /// The largest difference between two clocks.
    pub max_offset: Duration,
    /// How long requests to an unavailable cluster are repeated.
    pub unavailable_max: Duration,
    /// Bytes of prepares in flight at once.
    pub window_bytes_max: u64,
}

/// Decides when a negative answer to a command that takes effect at most once is final (T9).
#[derive(Clone, Debug)]
pub struct AtMostOnce {
    /// After this timestamp no send of the command can be evaluated any more.
    dead_after: Timestamp,
    /// When the command was last sent.
    sent_at: Timestamp,
    unanswered: bool,
    /// The last answer was negative, and is not final only because of an unanswered send.
    doubts_refusal: bool,
}

/// How to treat a negative answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// It is final.
    Final,
    /// Send the same command again.
    Again,
    /// The outcome cannot be known.
    Unknown,
}

/// The reason for an unknown outcome, if this was the last answer.
pub fn why_unknown(error: &KvError) -> String {
    match error {
        KvError::DiskFull => UNKNOWN_ON_FULL_DISK.to_owned(),
        error => error.to_string(),
    }
}

impl AtMostOnce {
    /// For a command that no node evaluates after `dead_after`.
    pub fn new(dead_after: Timestamp) -> AtMostOnce {
        AtMostOnce { dead_after, sent_at: Timestamp::ZERO, unanswered: false, doubts_refusal: false }
    }

    /// The command is being sent.
    pub fn sent(&mut self, now: Timestamp) {
        self.sent_at = now;
    }

    /// Whether an earlier send was never answered.
    pub fn unanswered(&self) -> bool {
        self.unanswered
    }

    /// No unanswered send has taken effect, and none can any more.
    pub fn void_unanswered(&mut self) {
        (self.unanswered, self.doubts_refusal) = (false, false);
    }

    /// Judges an error. [`KvError::AlreadyCommitted`] is a success, which the caller handles itself.
    pub fn judge(&mut self, now: Timestamp, error: &KvError) -> Judgement {
        if let KvError::Unknown(_) = error {
            if planted::on(Bug::UnknownIsFailed) {
                return Judgement::Final;
            }
            (self.unanswered, self.doubts_refusal) = (true, false);
            return if now <= self.dead_after { Judgement::Again } else { Judgement::Unknown };
        }
        // These answers come after the look at the first write key, which precedes every other check, that of the
        // deadline included. A refusal because of a lock comes before that look, and says nothing about earlier
        // sends.
        let looked = matches!(
            error,
            KvError::Conflict { .. }
                | KvError::Intents(_)
                | KvError::Eval(_)
                | KvError::DeadlinePassed { .. }
        );
        match (self.judge_negative(looked), error) {
            // An earlier send can be looked for only when the disk has free space, or the range a leaseholder. The
            // router has already waited for a leaseholder for longer than an election takes. Do not let the client
            // wait for more.
            (Judgement::Again, KvError::DiskFull | KvError::Unavailable { .. }) => Judgement::Unknown,
            (judgement, _) => judgement,
        }
    }

    /// Judges an answer that says "nothing was written". `looked`: the range has looked for earlier sends. What
    /// counts is when the command was sent, not when the answer came: an earlier send may have been evaluated in
    /// between.
    pub fn judge_negative(&mut self, looked: bool) -> Judgement {
        let is_early = self.sent_at <= self.dead_after;
        self.doubts_refusal = self.unanswered && is_early;
        match (self.unanswered, is_early) {
            (false, _) => Judgement::Final,
            (true, true) => Judgement::Again,
            (true, false) if looked => Judgement::Final,
            (true, false) => Judgement::Unknown,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    /// Validating reads elsewhere at c. Nothing else was sent, unless the commit is anchored.
    Validating,
    /// Locking the rows with deferred updates.
    Locking,
    /// Sending the one-range command.
    Committing,
    /// Writing the open STAGING record.
    Opening,
    /// Sending the prepares.
    Preparing,
    /// Validating all reads at a later c.
    Refreshing,
    /// Writing STAGING at the later c.
    Restaging,
    /// Comparing c of an open commit with its promises.
    Fixing,
    /// Writing COMMITTED to an open record. The client is told afterwards.
    Deciding,
    /// Writing ABORTED. The client is told afterwards (T11).
    Aborting,
    /// Writing COMMITTED to a record with evidence. The client was told before.
    Recording,
    /// Waiting for outstanding answers.
    Draining,
    Done,
}

/// One commit.
pub struct Machine {
    setup: Setup,
    plan: Plan,
    state: State,
    now: Timestamp,
    birth: Timestamp,
    commit_ts: Timestamp,
    deadline: Timestamp,
    stage: u32,
    /// The record as far as this coordinator knows.
    record: Option<TxnRecord>,
    confirmed: invariants::Confirmations,
    once: AtMostOnce,
    /// The number of parts that are prepared, and their highest timestamp.
    prepared: (usize, Timestamp),
    /// When a part has first met a lock.
    locked_since: BTreeMap<usize, Timestamp>,
    next_part: usize,
    window_bytes: u64,
    outstanding: BTreeSet<Sent>,
    /// The last command sent under each name, with the number of earlier tries.
    current: BTreeMap<Sent, (Command, u32)>,
    unavailable_since: Option<Timestamp>,
    moves: u32,
    failure: Option<Outcome>,
    answered: bool,
    may_forward: bool,
    is_first_attempt: bool,
    clean: Option<Cleanup>,
    actions: Vec<Action>,
}

impl Machine {
    /// A commit of this plan.
    pub fn new(setup: Setup, plan: Plan) -> Machine {
        invariant!(!plan.parts.is_empty(), "a commit writes something");
        invariant!(plan.form != Form::OneRange || plan.parts.len() == 1, "one range, one part");
        Machine {
            setup,
            plan,
            state: State::New,
            now: Timestamp::ZERO,
            birth: Timestamp::ZERO,
            commit_ts: Timestamp::ZERO,
            deadline: Timestamp::ZERO,
            stage: 1,
            record: None,
            confirmed: invariants::Confirmations::default(),
            once: AtMostOnce::new(Timestamp::ZERO),
            prepared: (0, Timestamp::ZERO),
            locked_since: BTreeMap::new(),
            next_part: 0,
            window_bytes: 0,
            outstanding: BTreeSet::new(),
            current: BTreeMap::new(),
            unavailable_since: None,
            moves: 0,
            failure: None,
            answered: false,
            may_forward: false,
            is_first_attempt: false,
            clean: None,
            actions: Vec::new(),
        }
    }

    /// This is the first plan of its commit, so [`Machine::unleased_max_ts`] may cost it a second one.
    pub(crate) fn note_first_attempt(&mut self) {
        self.is_first_attempt = true;
    }

    /// The greatest timestamp of a one-range command that no read lease limits.
    pub(crate) fn unleased_max_ts(&self) -> Timestamp {
        let is_limited = self.is_first_attempt && self.plan.form == Form::OneRange;
        if is_limited { self.commit_ts.add(FIRST_ATTEMPT_SPAN) } else { Timestamp::MAX }
    }

    /// The HLC at COMMIT.
    pub fn birth(&self) -> Timestamp {
        self.birth
    }

    /// The key whose range holds the record.
    pub fn anchor(&self) -> &Key {
        &self.plan.parts[self.anchored_part().unwrap_or(0)].first
    }

    /// The plan.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// What finds its outcome later. Call it after [`Event::Start`].
    pub(crate) fn sent_commit(&self, start_ts: Timestamp) -> SentCommit {
        let has_command = !matches!(self.plan.form, Form::Staged | Form::Open);
        SentCommit {
            txn: self.setup.txn.id,
            first_key: self.anchor().clone(),
            start_ts,
            deadline: has_command.then_some(self.deadline),
            birth: self.may_stage().then_some(self.birth),
        }
    }

    /// Whether the one-range command was refused, but an earlier send that was never answered may still take effect.
    pub(crate) fn doubts_refusal(&self) -> bool {
        self.once.doubts_refusal
    }

    /// Whether it may write a record. A one-range commit may become a staged one after several moves.
    pub(crate) fn may_stage(&self) -> bool {
        self.plan.form != Form::OneRange || !self.plan.elsewhere.is_empty()
    }

    /// Processes one event and returns the actions to perform.
    pub fn step(&mut self, now: Timestamp, event: Event) -> Vec<Action> {
        self.now = self.now.max(now);
        match event {
            Event::Start => self.start(),
            Event::Answer(sent, answer) => {
                if self.outstanding.remove(&sent) {
                    self.on_answer(sent, answer);
                }
            }
            Event::Pushed(sent, result) => {
                if self.outstanding.remove(&sent) {
                    self.on_pushed(sent, result);
                }
            }
            Event::Forwarded(answers) => self.on_forwarded(answers),
            Event::ForwardLost => self.on_forward_lost(),
            Event::LostSendsVoid => {
                if self.outstanding.remove(&Sent::Commit) {
                    self.once.void_unanswered();
                    self.again_now(Sent::Commit);
                }
            }
            Event::Fixed(is_allowed) => self.on_fixed(is_allowed),
        }
        if self.state == State::Draining && self.outstanding.is_empty() {
            if let Some(clean) = self.clean.take() {
                self.actions.push(Action::Clean(clean));
            }
            self.actions.push(Action::Done);
            self.state = State::Done;
        }
        std::mem::take(&mut self.actions)
    }

    fn start(&mut self) {
        invariant!(self.state == State::New, "a commit starts once");
        // Mostly c is the current HLC, above every timestamp that the gateway has seen.
        self.birth = self.setup.begins_at.unwrap_or(self.now);
        self.commit_ts = self.birth;
        self.deadline = self.birth.add(self.setup.deadline);
        self.once = AtMostOnce::new(self.deadline.add(self.setup.max_offset));
        let late = self.plan.form == Form::Staged && planted::on(Bug::StageUnvalidated);
        match self.plan.form {
            Form::OneRange | Form::Staged if !self.plan.elsewhere.is_empty() && self.may_forward => {
                self.forward()
            }
            Form::OneRange | Form::Staged if !self.plan.elsewhere.is_empty() && !late => {
                self.state = State::Validating;
                self.send(Sent::Validate, Command::Validate { all: false, at: self.commit_ts });
            }
            Form::OneRange => self.send_commit(false),
            Form::Anchored { .. } if self.plan.parts.len() == 1 => self.approach_anchor(),
            Form::Staged | Form::Anchored { .. } => self.start_preparing(),
            Form::Open => {
                self.state = State::Opening;
                let new = self.staging(self.stage, self.commit_ts);
                self.send(Sent::Record, Command::Record { expect: None, new });
            }
        }
    }

    fn on_answer(&mut self, sent: Sent, answer: Result<Response, KvError>) {
        self.note_confirmation(sent, &answer);
        // T5a: the deadline of an open commit runs from its last progress, so that it may take any time. A validation
        // has no deadline. Even after one that has failed, the record needs time.
        if self.plan.form == Form::Open && (answer.is_ok() || sent == Sent::Validate) {
            self.deadline = self.now.add(self.setup.deadline);
        }
        if !matches!(answer, Err(KvError::Unavailable { .. })) {
            self.unavailable_since = None;
        }
        if let Sent::Prepare(part) = sent {
            self.window_bytes = self.window_bytes.saturating_sub(self.plan.parts[part].bytes);
        }
        match (sent, self.state) {
            (_, State::Draining | State::Done) => {}
            // The answer to a prepare that was in flight when the commit failed.
            (Sent::Prepare(_), State::Aborting) => {}
            (Sent::Validate, State::Aborting) => {}
            (Sent::Validate, _) => self.on_validated(answer),
            (Sent::Commit, _) => self.on_committed(answer),
            (Sent::Prepare(part), _) => self.on_prepared(part, answer),
            (Sent::Record, _) => self.on_recorded(answer),
            (Sent::Lock, _) => self.on_locked(answer),
        }
    }

    // -- validation ----------------------------------------------------------------------------------------

    fn on_validated(&mut self, answer: Result<Response, KvError>) {
        match answer {
            Ok(_) if self.is_in_doubt() => self.send_commit(true),
            Ok(_) => match (self.plan.form, self.state) {
                // The rest may need more such validations, and would end after the deadline. A retry would too.
                (Form::OneRange, _) | (Form::Staged, State::Validating)
                    if self.now > self.birth.add(self.setup.deadline / VALIDATION_DIVISOR) =>
                {
                    base::sometimes!("a commit became an open one after a long validation");
                    self.finish(Outcome::Replan(Replan::Open { fresh_id: false }));
                }
                (Form::OneRange, _) | (Form::Anchored { .. }, State::Validating) => self.send_commit(true),
                (Form::Anchored { .. }, _) => self.approach_anchor(),
                (Form::Staged, State::Validating) => self.start_preparing(),
                (Form::Staged, _) => self.restage(),
                (Form::Open, _) => self.fix(),
            },
            Err(KvError::Intents(intents)) => self.push(Sent::Validate, intents),
            Err(KvError::Conflict { key, at }) if self.may_precede(at) => self.begin_earlier(key),
            // A validation has no effect, so its outcome cannot be unknown.
            Err(KvError::Unknown(why)) => {
                let group = base::GroupId(0);
                self.again_or_fail(Sent::Validate, KvError::Unavailable { range: group, why });
            }
            Err(error) => self.again_or_fail(Sent::Validate, error),
        }
    }

    /// Whether a write at this timestamp has followed the last statement, and this commit has written nothing yet.
    fn may_precede(&self, write: Timestamp) -> bool {
        let is_unwritten = self.next_part == 0 && self.plan.form != Form::Open && !self.is_in_doubt();
        is_unwritten && write != Timestamp::MAX && self.setup.paused_at.is_some_and(|at| at < write)
    }

    fn begin_earlier(&mut self, key: Key) {
        self.finish(Outcome::Replan(Replan::Earlier { conflict: self.conflict(Some(key), None) }));
    }

    // -- one range -----------------------------------------------------------------------------------------

    fn send_commit(&mut self, exact: bool) {
        self.state = State::Committing;
        let command = Command::Commit { at: self.commit_ts, exact, deadline: self.deadline };
        self.send(Sent::Commit, command);
    }

    fn on_committed(&mut self, answer: Result<Response, KvError>) {
        let error = match answer {
            Ok(Response::Committed(at)) | Err(KvError::AlreadyCommitted(at)) => {
                if self.has_intents() {
                    self.clean_up(Decision::Committed(at));
                }
                return self.finish(Outcome::Committed(at));
            }
            // A recovery has decided an anchored commit. No send can change that.
            Err(KvError::RecordMismatch(found @ Some(_))) => return self.on_record(found),
            Ok(_) => KvError::Unknown("unexpected response to a commit".into()),
            Err(error) => error,
        };
        let judgement = self.once.judge(self.now, &error);
        match (judgement, error) {
            (Judgement::Again, KvError::Intents(intents)) => self.push(Sent::Commit, intents),
            (Judgement::Again, _) => self.again(Sent::Commit),
            (Judgement::Unknown, error) => self.finish_unknown(why_unknown(&error)),
            (Judgement::Final, KvError::Intents(intents)) => self.push(Sent::Commit, intents),
            (Judgement::Final, KvError::RangeChanged { .. }) => {
                self.replan(|fresh_id| Replan::Ranges { fresh_id });
            }
            // Its intents go for a moment, since the holder of the lock may be waiting for them.
            (Judgement::Final, KvError::LockNotAvailable { .. }) if self.has_intents() => {
                self.replan(|fresh_id| Replan::Ranges { fresh_id });
            }
            // The commit took longer than the read lease that it depends on, or than a first attempt may.
            (Judgement::Final, KvError::DeadlinePassed { .. }) if self.now <= self.deadline => {
                self.replan(|fresh_id| Replan::Ranges { fresh_id });
            }
            (Judgement::Final, KvError::DeadlinePassed { .. }) => {
                self.replan(|fresh_id| Replan::Open { fresh_id });
            }
            // Only with a planted bug: an unknown answer is never final.
            (Judgement::Final, KvError::Unknown(_)) => self.fail(self.conflict(None, None)),
            (Judgement::Final, KvError::Conflict { key, at }) => self.move_or_fail(key, at),
            (Judgement::Final, error) => self.again_or_fail(Sent::Commit, error),
        }
    }

    /// The transaction cannot commit at the exact timestamp. Move the timestamp if the reads allow it. Two
    /// transactions that each read what the other writes could move each other for ever. So after a few moves the
    /// commit becomes a staged one, whose intents stay where they are written. Every send of the one-range command
    /// was answered, so it cannot take effect any more.
    fn move_or_fail(&mut self, key: Key, at: Timestamp) {
        let exact = self
            .current_command(Sent::Commit)
            .is_some_and(|command| matches!(command, Command::Commit { exact: true, .. }));
        let to = self.now.max(at.next());
        if !exact && self.may_precede(at) {
            return self.begin_earlier(key);
        }
        if !exact || at == Timestamp::MAX {
            return self.fail(self.conflict(Some(key), None));
        }
        if self.anchored_part().is_some() {
            return self.move_anchor(key, at);
        }
        self.moves += 1;
        self.commit_ts = to;
        if self.moves > EXACT_MOVES_MAX {
            self.plan.form = Form::Staged;
            self.state = State::Validating;
            return self.send(Sent::Validate, Command::Validate { all: false, at: to });
        }
        self.state = State::Refreshing;
        self.send(Sent::Validate, Command::Validate { all: true, at: to });
    }

    // -- several pieces ------------------------------------------------------------------------------------

    fn start_preparing(&mut self) {
        self.state = State::Preparing;
        self.fill_window();
    }

    fn fill_window(&mut self) {
        while self.next_part < self.plan.parts.len() {
            let part = self.next_part;
            let bytes = self.plan.parts[part].bytes;
            // The evidence needs all prepares, so they are sent at once. Open commits send one window at a time.
            let open = self.plan.form == Form::Open;
            let is_full = self.window_bytes > 0 && self.window_bytes + bytes > self.setup.window_bytes_max;
            if open && (is_full || self.outstanding.len() >= WINDOW_PREPARES.get()) {
                return;
            }
            self.next_part += 1;
            if self.anchored_part() == Some(part) {
                // It needs no prepare.
                self.prepared.0 += 1;
                continue;
            }
            self.send(Sent::Prepare(part), self.prepare_of(part));
        }
    }

    fn prepare_of(&self, part: usize) -> Command {
        let anchors = part == 0 && self.plan.form == Form::Staged;
        let stage =
            anchors.then(|| StageRecord { stage: self.stage, staged: self.staged(), spans: self.spans() });
        Command::Prepare { part, at: self.commit_ts, stage, deadline: self.deadline }
    }

    fn on_prepared(&mut self, part: usize, answer: Result<Response, KvError>) {
        let error = match answer {
            Ok(Response::Prepared(at)) => {
                if part == 0 && self.plan.form == Form::Staged && self.record.is_none() {
                    self.record = Some(self.staging(self.stage, self.commit_ts));
                }
                self.prepared = (self.prepared.0 + 1, self.prepared.1.max(at));
                self.current.remove(&Sent::Prepare(part));
                return self.on_progress();
            }
            Ok(_) => KvError::Corrupt("unexpected response to a prepare".into()),
            Err(error) => error,
        };
        let open = self.plan.form == Form::Open;
        match error {
            // Its own version: another node has already decided the transaction and resolved the intent.
            KvError::AlreadyCommitted(at)
            | KvError::RecordMismatch(Some(TxnRecord::Committed { commit_ts: at, .. })) => {
                self.clean_up(Decision::Committed(at));
                self.finish(Outcome::Committed(at));
            }
            KvError::RecordMismatch(Some(TxnRecord::Aborted { .. })) => {
                self.clean_up(Decision::Aborted);
                self.finish(Outcome::Failed(self.conflict(None, None)));
            }
            // Send the same prepare again. If its intents exist, the answer says so.
            KvError::Unknown(_) if self.now <= self.deadline.add(self.setup.max_offset) => {
                self.again(Sent::Prepare(part));
            }
            KvError::Intents(intents) => self.push(Sent::Prepare(part), intents),
            // The shell divides the prepares of an open commit.
            KvError::RangeChanged { .. } if !open => {
                self.abort(Outcome::Replan(Replan::Ranges { fresh_id: true }));
            }
            KvError::LockNotAvailable { .. } if open && self.waits_for_lock(part) => {
                self.again(Sent::Prepare(part))
            }
            // It is no conflict, and would be as late if it ran again.
            KvError::DeadlinePassed { .. } if open => {
                let why = "a part of the transaction could not be written in that time".to_owned();
                let waited = self.setup.deadline;
                self.abort(Outcome::Failed(Error::Unavailable { waited, why }));
            }
            KvError::DeadlinePassed { .. } if self.now <= self.deadline => {
                self.abort(Outcome::Replan(Replan::Ranges { fresh_id: true }));
            }
            KvError::DeadlinePassed { .. } => {
                base::sometimes!("a late commit became an open one");
                self.abort(Outcome::Replan(Replan::Open { fresh_id: true }));
            }
            KvError::Unknown(why) => {
                let waited = self.setup.deadline;
                self.abort(Outcome::Failed(Error::Unavailable { waited, why }));
            }
            error => self.again_or_fail(Sent::Prepare(part), error),
        }
    }

    fn waits_for_lock(&mut self, part: usize) -> bool {
        self.now <= self.locked_since.entry(part).or_insert(self.now).add(LOCKED_MAX)
    }

    fn on_progress(&mut self) {
        if self.state != State::Preparing {
            return;
        }
        self.fill_window();
        let (prepared, highest) = self.prepared;
        if prepared < self.plan.parts.len() {
            return;
        }
        invariant!(highest >= self.commit_ts, "T1: intents lie at or above the requested timestamp");
        let moved = highest > self.commit_ts && !planted::on(Bug::IgnorePrepareTs);
        match self.plan.form {
            Form::OneRange => {}
            Form::Anchored { .. } => self.on_others_prepared(highest),
            Form::Staged if planted::on(Bug::StageUnvalidated) && !self.plan.elsewhere.is_empty() => {
                self.state = State::Refreshing;
                self.send(Sent::Validate, Command::Validate { all: true, at: highest });
            }
            // T4: every evidence key has its intent at or below c.
            Form::Staged if !moved => self.committed(),
            form => {
                self.commit_ts = highest;
                if self.plan.reads && !planted::on(Bug::RestageUnvalidated) {
                    self.state = State::Refreshing;
                    self.send(Sent::Validate, Command::Validate { all: true, at: highest });
                } else if form == Form::Staged {
                    self.restage();
                } else {
                    self.fix();
                }
            }
        }
    }

    /// Writes STAGING again at the later c, at which all reads were validated.
    fn restage(&mut self) {
        if let Err(violation) = self.check_may_commit() {
            return self.finish_unknown(violation.to_string());
        }
        base::sometimes!("a commit was staged again");
        self.state = State::Restaging;
        self.stage += 1;
        let new = self.staging(self.stage, self.commit_ts);
        self.send(Sent::Record, Command::Record { expect: self.record.clone(), new });
    }

    /// An open commit: all intents are written, and all reads were validated at c.
    fn fix(&mut self) {
        self.state = State::Fixing;
        self.moves += 1;
        let is_last = !self.plan.reads || self.moves >= PROMISING_VALIDATIONS_MAX;
        self.actions.push(Action::Fix { commit_ts: self.commit_ts, is_last });
    }

    fn on_fixed(&mut self, is_allowed: bool) {
        invariant!(self.state == State::Fixing, "A6: promises are compared after a validation");
        if is_allowed || planted::on(Bug::CommitBelowPromise) {
            return self.decide();
        }
        self.commit_ts = self.now.max(self.commit_ts);
        if !self.plan.reads {
            return self.decide();
        }
        base::sometimes!("an open commit was validated again above its promises");
        self.state = State::Refreshing;
        self.send(Sent::Validate, Command::Validate { all: true, at: self.commit_ts });
    }

    /// An open commit: c lies above all promises, and no more are given (A6).
    fn decide(&mut self) {
        if let Err(violation) = self.check_may_commit() {
            return self.finish_unknown(violation.to_string());
        }
        self.state = State::Deciding;
        self.send(
            Sent::Record,
            Command::Record { expect: self.record.clone(), new: self.committed_record() },
        );
    }

    /// The transaction is committed at c by T4. Tell the client first, then write COMMITTED.
    fn committed(&mut self) {
        if let Err(violation) = self.check_prepared() {
            return self.finish_unknown(violation.to_string());
        }
        self.answer(Outcome::Committed(self.commit_ts));
        if planted::on(Bug::ResolveUnrecorded) {
            self.clean_up(Decision::Committed(self.commit_ts));
            return self.finish_quietly();
        }
        self.state = State::Recording;
        self.send(
            Sent::Record,
            Command::Record { expect: self.record.clone(), new: self.committed_record() },
        );
    }

    /// Fails the commit. If intents may exist, ABORTED is written first (T11).
    fn abort(&mut self, failure: Outcome) {
        self.failure = Some(failure);
        self.state = State::Aborting;
        if planted::on(Bug::AbortUnrecorded) {
            let failure = self.failure.clone();
            self.answered_with(failure);
        }
        let new = TxnRecord::Aborted { birth: self.birth };
        self.send(Sent::Record, Command::Record { expect: self.record.clone(), new });
    }

    fn on_recorded(&mut self, answer: Result<Response, KvError>) {
        let Some(Command::Record { new, .. }) = self.current_command(Sent::Record).cloned() else { return };
        match answer {
            Ok(Response::Resolved(count)) => {
                self.on_record(Some(new));
                let resolved: Vec<Span> = self.spans().into_iter().take(count as usize).collect();
                if let Some(cleanup) = &mut self.clean {
                    cleanup.leave_out(&resolved);
                }
            }
            Ok(_) => self.on_record(Some(new)),
            // The record as found: from an earlier send, or from another node.
            Err(KvError::RecordMismatch(found)) => self.on_record(found),
            Err(KvError::RecordThreshold(_)) => {
                let first = self.current_tries(Sent::Record) == 0;
                match self.state {
                    // The record was never created, and never can be.
                    State::Opening if first => self.finish(Outcome::Failed(self.conflict(None, None))),
                    State::Recording => self.finish_quietly(),
                    _ => self.finish_unknown("its transaction record was removed".into()),
                }
            }
            Err(KvError::DiskFull) => self.on_no_room(),
            Err(error) => {
                let over = self.now > self.deadline.add(self.setup.max_offset);
                match error {
                    KvError::Unknown(_) if !over => self.again(Sent::Record),
                    KvError::Unavailable { .. } if !over && self.state == State::Recording => {
                        self.again(Sent::Record);
                    }
                    // Sent once and refused: there is no record, and nothing else was sent.
                    KvError::Unavailable { why, .. }
                        if self.state == State::Opening && self.current_tries(Sent::Record) == 0 =>
                    {
                        let waited = self.setup.unavailable_max;
                        self.finish(Outcome::Failed(Error::Unavailable { waited, why }));
                    }
                    // Readers will recover the transaction.
                    _ if self.state == State::Recording => self.finish_quietly(),
                    error => self.finish_unknown(error.to_string()),
                }
            }
        }
    }

    /// A change of the record was refused because the disk is full. Decisions may use the reserve of the disk. So
    /// either this was the first record of an open commit, or the reserve is used up too.
    fn on_no_room(&mut self) {
        match self.state {
            // Sent once and refused: there is no record, and nothing else was sent.
            State::Opening if self.current_tries(Sent::Record) == 0 => {
                self.finish(Outcome::Failed(Error::DiskFull));
            }
            State::Opening => self.fail(Error::DiskFull),
            // Recovery will reach the outcome that the client was told.
            State::Recording => self.finish_quietly(),
            _ => self.finish_unknown(UNKNOWN_ON_FULL_DISK.into()),
        }
    }

    /// The current record, as written or as reported by a refused change.
    fn on_record(&mut self, record: Option<TxnRecord>) {
        let before = std::mem::replace(&mut self.record, record.clone());
        match (record, self.state) {
            (Some(TxnRecord::Committed { commit_ts, .. }), _) => {
                self.clean_up(Decision::Committed(commit_ts));
                self.finish(Outcome::Committed(commit_ts));
            }
            (Some(TxnRecord::Aborted { .. }), state) => {
                invariant!(
                    state != State::Recording,
                    "T4: {} was committed, and its record says ABORTED",
                    self.setup.txn.id
                );
                self.clean_up(Decision::Aborted);
                let failure = self.failure.take();
                self.finish(failure.unwrap_or_else(|| Outcome::Failed(self.conflict(None, None))));
            }
            (Some(TxnRecord::Staging { .. }), State::Opening) => self.start_preparing(),
            (Some(TxnRecord::Staging { stage, commit_ts, .. }), State::Restaging)
                if stage == self.stage && commit_ts == self.commit_ts =>
            {
                self.committed();
            }
            (now, State::Aborting) if now != before || self.current_tries(Sent::Record) < 3 => {
                let new = TxnRecord::Aborted { birth: self.birth };
                self.send(Sent::Record, Command::Record { expect: now, new });
            }
            (_, State::Recording) => self.finish_quietly(),
            // For a coordinator that asks for its own outcome, an absent record means unknown (T5a).
            (_, _) => self.finish_unknown("its transaction record is not the one that was written".into()),
        }
    }

    // -- common --------------------------------------------------------------------------------------------

    fn on_pushed(&mut self, sent: Sent, result: Result<(), PushFailure>) {
        if matches!(self.state, State::Draining | State::Done | State::Aborting) {
            return;
        }
        match result {
            Ok(()) => self.again_now(sent),
            Err(PushFailure(error)) => {
                if sent == Sent::Commit && self.once.judge_negative(true) != Judgement::Final {
                    return self.again(sent);
                }
                let error = match error {
                    PushError::Blocked { key, owner } => self.conflict(Some(key), Some(owner)),
                    error => error.into_error(self.setup.read_ts),
                };
                self.fail(error);
            }
        }
    }

    /// Repeats a request that was not served, for a limited time. Other errors end the commit.
    fn again_or_fail(&mut self, sent: Sent, error: KvError) {
        let not_served = matches!(
            error,
            KvError::Unavailable { .. } | KvError::NotLeader { .. } | KvError::RangeChanged { .. }
        );
        let since = *self.unavailable_since.get_or_insert(self.now);
        if not_served && self.now <= since.add(self.setup.unavailable_max) {
            return self.again(sent);
        }
        let waited = Duration::from_nanos(self.now.wall.saturating_sub(since.wall));
        let error = match error {
            KvError::LockNotAvailable { key, holder } => self.conflict(Some(key), Some(holder)),
            KvError::Conflict { key, .. } => self.conflict(Some(key), None),
            error => Error::from_kv(error, self.setup.txn.id, self.setup.read_ts, waited),
        };
        self.fail(error);
    }

    /// Ends the commit as failed. If a prepare or a record was sent, ABORTED is written first.
    fn fail(&mut self, error: Error) {
        if self.is_in_doubt() {
            return self.look_for_forwarded();
        }
        let sent = self.next_part > 0 || self.record.is_some() || self.state == State::Opening;
        if sent && self.plan.form != Form::OneRange {
            self.abort(Outcome::Failed(error));
        } else {
            self.finish(Outcome::Failed(error));
        }
    }

    /// Whether a prepare was sent.
    fn has_intents(&self) -> bool {
        self.next_part > 0
    }

    /// Ends this plan. If intents may exist, ABORTED is written first, and the next plan needs a fresh id.
    fn replan(&mut self, how: fn(bool) -> Replan) {
        if self.has_intents() {
            self.abort(Outcome::Replan(how(true)));
        } else {
            self.finish(Outcome::Replan(how(false)));
        }
    }

    fn conflict(&self, key: Option<Key>, blocker: Option<base::TxnId>) -> Error {
        let key = key.unwrap_or_else(|| self.anchor().clone());
        Error::Conflict { key, read_ts: self.setup.read_ts, blocker }
    }

    fn finish(&mut self, outcome: Outcome) {
        self.answer(outcome);
        self.finish_quietly();
    }

    fn finish_unknown(&mut self, why: String) {
        let txn = self.setup.txn.id;
        self.finish(Outcome::Failed(Error::unknown(txn, why)));
    }

    fn finish_quietly(&mut self) {
        self.state = State::Draining;
    }

    fn answer(&mut self, outcome: Outcome) {
        self.answered_with(Some(outcome));
    }

    fn answered_with(&mut self, outcome: Option<Outcome>) {
        if let Some(outcome) = outcome
            && !std::mem::replace(&mut self.answered, true)
        {
            let outcome = match self.check_outcome(&outcome) {
                Ok(()) => outcome,
                Err(violation) => Outcome::Failed(Error::unknown(self.setup.txn.id, violation.to_string())),
            };
            self.actions.push(Action::Answer(outcome));
        }
    }

    fn clean_up(&mut self, decision: Decision) {
        if self.check_decided(decision).is_err() {
            // Recovery resolves the intents.
            return;
        }
        let sent: Vec<&Part> = self.parts_with_intents(self.next_part).collect();
        let (mut spans, mut joined_bytes) = (Vec::<(Piece, Vec<Span>)>::new(), u64::MAX);
        let mut interval = 0;
        for part in &sent {
            let is_wide = self.plan.form == Form::Open && part.listed.is_empty();
            let follows = std::mem::replace(&mut interval, part.interval) == part.interval;
            joined_bytes = joined_bytes.saturating_add(part.bytes);
            match spans.last_mut() {
                Some((piece, joined))
                    if is_wide
                        && follows
                        && *piece == part.piece
                        && joined_bytes <= RESOLUTION_BYTES.get() =>
                {
                    joined[0].end = part.last.next();
                }
                _ => {
                    spans.push((part.piece, part.spans()));
                    joined_bytes = if is_wide { part.bytes } else { u64::MAX };
                }
            }
        }
        let bytes = sent.iter().map(|part| part.bytes).sum();
        self.clean = Some(Cleanup { txn: self.setup.txn.id, decision, spans, bytes });
    }

    fn push(&mut self, sent: Sent, intents: Vec<(Key, proto::Intent)>) {
        self.outstanding.insert(sent);
        let holds = self.setup.holds_locks || self.next_part > 0;
        self.actions.push(Action::Push { sent, intents, holds });
    }

    fn send(&mut self, sent: Sent, command: Command) {
        self.current.insert(sent, (command, 0));
        self.send_current(sent, 0);
    }

    /// Sends the same command again, after a pause.
    fn again(&mut self, sent: Sent) {
        let Some((_, tries)) = self.current.get_mut(&sent) else { return };
        *tries += 1;
        let tries = *tries;
        self.send_current(sent, tries);
    }

    fn again_now(&mut self, sent: Sent) {
        self.send_current(sent, 0);
    }

    fn send_current(&mut self, sent: Sent, tries: u32) {
        let Some(command) = self.current_command(sent).cloned() else { return };
        if let Sent::Prepare(part) = sent {
            self.window_bytes += self.plan.parts[part].bytes;
        }
        if sent == Sent::Commit {
            self.once.sent(self.now);
        }
        self.outstanding.insert(sent);
        self.actions.push(Action::Send { sent, command, tries });
    }

    fn current_command(&self, sent: Sent) -> Option<&Command> {
        self.current.get(&sent).map(|(command, _)| command)
    }

    fn current_tries(&self, sent: Sent) -> u32 {
        self.current.get(&sent).map_or(0, |(_, tries)| *tries)
    }

    fn staged(&self) -> Staged {
        if self.plan.form == Form::Open {
            return Staged::Open;
        }
        let evidence = self.plan.parts.iter().enumerate();
        Staged::Evidence(
            evidence.map(|(i, part)| Evidence { key: part.first.clone(), number: number(i) }).collect(),
        )
    }

    /// The spans with intents. If there are very many parts, neighbours are joined.
    fn spans(&self) -> Vec<Span> {
        let parts = &self.plan.parts;
        if parts.len() <= SPANS_MAX.get() {
            let mut spans: Vec<Span> = self.parts_with_intents(parts.len()).flat_map(Part::spans).collect();
            spans.sort_unstable();
            return spans;
        }
        let together = parts.len().div_ceil(SPANS_MAX.get());
        let hull = |parts: &[super::Part]| {
            let (first, last) = (&parts.first()?.first, parts.iter().map(|part| &part.last).max()?);
            Some(Span::new(first.clone(), last.next()))
        };
        parts.chunks(together).filter_map(hull).collect::<SpanSet>().into_spans()
    }

    fn staging(&self, stage: u32, commit_ts: Timestamp) -> TxnRecord {
        TxnRecord::Staging { stage, commit_ts, staged: self.staged(), spans: self.spans(), birth: self.birth }
    }

    fn committed_record(&self) -> TxnRecord {
        TxnRecord::Committed { commit_ts: self.commit_ts, spans: self.spans(), birth: self.birth }
    }
}

/// The number of the prepare of a part.
pub(crate) fn number(part: usize) -> u32 {
    u32::try_from(part).unwrap_or(u32::MAX - 1) + 1
}
