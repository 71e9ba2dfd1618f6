//! The shell of a commit: plans it, and performs the actions of its [`Machine`].

use std::collections::BTreeMap;
use std::future::{Future, pending};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use base::trace::{self, Kind};
use base::{Key, Span, Timestamp, round_trips};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use proto::{
    BoxFuture, CommitRequest, Intent, KvError, Place, PrepareRequest, RecordRequest, Request, Response,
    TxnRecord, ValidateRequest, Validation, Write,
};
use tokio::sync::oneshot;

use super::answer::{Answer, TASK_ENDED, not_sent};
use super::deferred;
use super::machine::{Setup, number};
use super::parts::{Parts, WRITE_BYTES};
use super::prepares::{Division, ReadAhead};
use super::task::CommitTask;
use super::{Action, Command, Event, Form, Machine, Outcome, Part, Plan, PushFailure, Replan, Sent};
use crate::buffer::OwnWrites;
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::intent_resolver::IntentResolver;
use crate::leased::CommitLease;
use crate::planted::{self, Bug};
use crate::push::Waiter;
use crate::read_set::ReadSet;
use crate::registry::Registration;
use crate::settle::{LostSends, SentCommit};
use crate::transaction::{Committed, Transaction};

/// A commit with the keys of more steps than this is open. Otherwise all its prepares would be sent at once, and readers
/// would wait for them.
const STAGED_STEPS_MAX: usize = 2;
/// How often one commit is planned before it fails because the ranges of its keys keep changing.
const PLANS_MAX: u32 = 8;

base::threshold! {
    /// A transaction that has written more commits in a task of its own.
    INLINE_BYTES_MAX: u64 = 16 << 10, Bytes "commit.inline_bytes", drawn 32..=(1 << 10);
    /// A transaction that has read more rows commits in a task of its own.
    INLINE_ROWS_MAX: u64 = 1024, Count "commit.inline_rows", drawn 1..=64;
    /// The keys whose ranges a commit looks up at once.
    PLAN_KEYS: usize = 1024, Count "commit.planned_keys", drawn 2..=32;
}

type Pending = Pin<Box<dyn Future<Output = Event> + Send>>;

/// Commits. What is left after the answer, or when this future is dropped, goes on in a task of its own.
pub(crate) async fn commit(txn: Transaction) -> Result<Committed, Error> {
    let coordinator = txn.coordinator.clone();
    let started = tokio::time::Instant::now();
    let (answer, received) = Answer::new();
    let span = trace::span(Kind::Commit);
    // Admission control paces the caller as a whole. A large commit must get its permits step by step instead, and a
    // small one must not wait behind bulk work with its locks and intents.
    let is_small = txn.buffer.written_bytes() <= INLINE_BYTES_MAX.get()
        && txn.rows_read <= INLINE_ROWS_MAX.get()
        && !admission::may_need_permit();
    let work = boxed_run(&coordinator, txn, answer, span.context());
    let result = if is_small {
        let mut task = CommitTask::new(&coordinator.env, work);
        task.run_until(received).await
    } else {
        match admission::payer() {
            Some(payer) => coordinator.env.spawn("commit", payer.scope(work)),
            None => coordinator.env.spawn("commit", work),
        };
        received.await.ok()
    };
    let result = result.unwrap_or_else(|| Err(not_sent(TASK_ENDED.to_owned())));
    let metrics = &coordinator.metrics;
    match &result {
        Ok(_) => metrics.commit_seconds.observe(started.elapsed()),
        Err(Error::Conflict { .. }) => metrics.conflicts.inc(),
        Err(Error::Unknown { .. }) => metrics.unknown.inc(),
        Err(_) => {}
    }
    result
}

/// Not async, so that only this crate compiles the task.
fn boxed_run(
    coordinator: &Coordinator,
    txn: Transaction,
    answer: Answer,
    context: Option<trace::Context>,
) -> BoxFuture<'static, ()> {
    let busy = coordinator.intent_resolver.busy();
    let committing = async move {
        run(txn, answer).await;
        drop(busy);
    };
    Box::pin(round_trips::inherit(trace::scope(context, committing)))
}

async fn run(mut txn: Transaction, answer: Answer) {
    let coordinator = txn.coordinator.clone();
    coordinator.metrics.spills.add(txn.buffer.spills());
    let mut answer = Some(answer);
    let (mut openly, mut begins_at) = (false, None);
    let last = coordinator.clock.last();
    let earliest = || {
        let now = last.max(Timestamp::new(coordinator.clock.physical(), 0));
        now.sub(coordinator.backdating_max())
    };
    txn.paused_at = txn.paused_at.filter(|at| txn.read_ts() < Some(*at) && *at >= earliest());
    // T9: every send of every plan writes above this. From the start of the transaction, the leaseholder would read
    // the versions of all transactions that were before it in the queue of a lock.
    let start_ts = txn.paused_at.map_or(last, |at| at.prev());
    for attempt in 0..PLANS_MAX {
        txn.deferred.must_settle |= attempt >= deferred::PLANS_MAX;
        let admission = &coordinator.settings.admission;
        let planned = admission.paced(pin!(plan(&coordinator, &mut txn, attempt > 0, openly))).await;
        let (plan, lease) = match planned {
            Ok(Some(planned)) => planned,
            Ok(None) => {
                coordinator.metrics.read_only.inc();
                txn.release_locks();
                return tell(&mut answer, Ok(Committed { commit_ts: None, pieces: 0 }));
            }
            Err(error) => return tell(&mut answer, Err(error)),
        };
        let Some(replan) =
            drive(&coordinator, &mut txn, (start_ts, begins_at), attempt, plan, lease, &mut answer).await
        else {
            return;
        };
        match replan {
            Replan::Open { .. } => openly = true,
            Replan::Settled { .. } => txn.deferred.must_settle = true,
            Replan::Ranges { .. } => tokio::time::sleep(coordinator.pause(attempt)).await,
            Replan::Earlier { conflict } => {
                if !Box::pin(txn.may_be_dated_back()).await {
                    txn.release_locks();
                    return tell(&mut answer, Err(conflict));
                }
                base::sometimes!("a commit began again before the write that it conflicted with");
                begins_at = txn.paused_at.take();
            }
        }
    }
    let waited = coordinator.settings.unavailable_max;
    tell(&mut answer, Err(Error::Unavailable { waited, why: "the ranges of its keys keep changing".into() }));
}

fn tell(answer: &mut Option<Answer>, result: Result<Committed, Error>) {
    if let Some(mut answer) = answer.take() {
        round_trips::leave();
        answer.send(result);
    }
}

/// Runs one machine to its end. Returns a [`Replan`] if the commit must be planned again.
async fn drive(
    coordinator: &Arc<Coordinator>,
    txn: &mut Transaction,
    (start_ts, begins_at): (Timestamp, Option<Timestamp>),
    attempt: u32,
    plan: Plan,
    lease: Option<Arc<CommitLease>>,
    answer: &mut Option<Answer>,
) -> Option<Replan> {
    let settings = &coordinator.settings;
    let form = plan.form;
    let home = if let Form::Anchored { part } = form { part } else { 0 };
    let piece = plan.parts.get(home).map(|part| part.piece);
    // A transaction that only writes has no snapshot.
    let read_ts = txn.read_ts().unwrap_or(txn.start_ts);
    let setup = Setup {
        txn: txn.txn.clone(),
        read_ts,
        paused_at: txn.paused_at,
        begins_at,
        holds_locks: txn.holds_locks(),
        deadline: if form == Form::Open { settings.commit_deadline_open } else { settings.commit_deadline },
        max_offset: coordinator.clock.max_offset(),
        unavailable_max: settings.unavailable_max,
        window_bytes_max: settings.prepare_window_bytes_max,
    };
    let mut machine = Machine::new(setup, plan);
    if super::forward::pays(coordinator, machine.plan()) {
        machine.allow_forwarding();
    }
    if attempt == 0 {
        machine.note_first_attempt();
    }
    // A transaction that meets the intents waits for this registration until the record is decided.
    let live = machine.may_stage().then(|| coordinator.live.register(txn.txn.id));
    let promiser = (form == Form::Open).then(|| coordinator.promises.open(txn.txn.id));
    let (mut ahead, mut divisions) = (ReadAhead::default(), BTreeMap::<Sent, Division>::new());
    let settle = || lease.iter().for_each(|lease| lease.settle());
    let mut pending: FuturesUnordered<Pending> = FuturesUnordered::new();
    let (mut replan, mut cleanup) = (None, None);
    let mut event = Event::Start;
    loop {
        let now = match coordinator.clock.wait_now().await {
            Ok(now) => now,
            Err(error) => {
                let why = format!("the clock of the node failed during COMMIT: {error}");
                tell(answer, Err(Error::unknown(txn.txn.id, why)));
                return None;
            }
        };
        let is_start = matches!(event, Event::Start);
        if let Event::Answer(sent, Ok(_)) = &event {
            divisions.remove(sent);
        }
        let actions = machine.step(now, event);
        if let Some(answer) = answer.as_mut().filter(|_| is_start) {
            answer.sent = Some(machine.sent_commit(start_ts));
        }
        for action in actions {
            match action {
                Action::Send { sent, command, tries } => {
                    match request(txn, start_ts, &machine, &lease, &mut ahead, command) {
                        Ok(Request::Prepare(mut request)) if form == Form::Open => {
                            // Leaseholders ask for a promise only if the number of an intent says so.
                            request.number += Intent::OPEN_NUMBERS;
                            let division = divisions.entry(sent).or_default().clone();
                            let claims = txn.unlisted_among(&request.writes);
                            pending.push(send_divided(
                                coordinator.clone(),
                                sent,
                                request,
                                claims,
                                tries,
                                division,
                            ));
                        }
                        Ok(request) if sent == Sent::Commit && tries > 0 && machine.doubts_refusal() => {
                            let commit = machine.sent_commit(start_ts);
                            pending.push(close_or_send(
                                coordinator.clone(),
                                commit,
                                request,
                                tries,
                                lease.clone(),
                            ));
                        }
                        Ok(request) => {
                            let wanted = live
                                .as_ref()
                                .filter(|_| writes_committed(&request))
                                .map(Registration::wanted);
                            pending.push(send(
                                coordinator.clone(),
                                sent,
                                request,
                                tries,
                                lease.clone(),
                                wanted,
                            ));
                        }
                        Err(error) => pending.push(unsent(sent, error)),
                    }
                }
                Action::Forward { validate, commands } => {
                    let mut build = |command| request(txn, start_ts, &machine, &lease, &mut ahead, command);
                    let commands: Result<Vec<Request>, Error> =
                        commands.into_iter().map(&mut build).collect();
                    match (build(validate), commands) {
                        (Ok(validate), Ok(commands)) => {
                            pending.push(Box::pin(super::forward::send(
                                coordinator.clone(),
                                validate,
                                commands,
                            )));
                        }
                        (Err(error), _) | (_, Err(error)) => pending.push(unsent(Sent::Validate, error)),
                    }
                }
                Action::Push { sent, intents, holds } => {
                    let coordinator = coordinator.clone();
                    let older_max = match (holds, form) {
                        (false, _) => settings.wait_max,
                        // It would lose much work to a commit that is about to end.
                        (true, Form::Open) => settings.wait_older_max,
                        (true, _) => Duration::ZERO,
                    };
                    let waiter = Waiter { txn: txn.txn.clone(), older_max };
                    pending.push(Box::pin(async move {
                        let pushed = coordinator.push(intents, &waiter).await;
                        Event::Pushed(sent, pushed.map_err(PushFailure))
                    }));
                }
                Action::Fix { commit_ts, is_last } => {
                    let wait =
                        promiser.as_ref().and_then(|open| open.fix(&coordinator.clock, commit_ts, is_last));
                    pending.push(Box::pin(async move {
                        if let Some(wait) = wait {
                            tokio::time::sleep(wait).await;
                        }
                        Event::Fixed(wait.is_none())
                    }));
                }
                Action::Answer(Outcome::Committed(at)) => {
                    // Before another transaction gets the locks, and then meets the intents.
                    live.iter().for_each(Registration::committed);
                    let metrics = &coordinator.metrics;
                    let form = machine.plan().form;
                    match form {
                        Form::OneRange => metrics.one_range.inc(),
                        Form::Anchored { .. } if machine.plan().parts.len() == 1 => metrics.one_range.inc(),
                        Form::Staged | Form::Anchored { .. } => metrics.several_ranges.inc(),
                        Form::Open => metrics.open.inc(),
                    }
                    match form {
                        // The command has released the locks in its own range.
                        Form::OneRange => txn.release_locks_after_commit(piece, None),
                        Form::Anchored { .. } => txn.release_locks_after_commit(piece, Some(at)),
                        Form::Staged | Form::Open => txn.release_locks_after_commit(None, Some(at)),
                    }
                    settle();
                    let pieces = machine.plan().parts.chunk_by(|a, b| a.piece == b.piece).count() as u32;
                    tell(answer, Ok(Committed { commit_ts: Some(at), pieces }));
                }
                Action::Answer(Outcome::Failed(error)) => {
                    txn.release_locks();
                    if !matches!(error, Error::Unknown { .. }) {
                        settle();
                    }
                    tell(answer, Err(error));
                }
                Action::Answer(Outcome::Replan(how)) => {
                    settle();
                    replan = Some(how);
                }
                Action::Clean(intents) => cleanup = Some(intents),
                Action::Done => {
                    if replan.as_ref().is_some_and(Replan::needs_new_id) {
                        Box::pin(super::new_id::take(txn)).await;
                    }
                    cleanup.into_iter().for_each(|intents| IntentResolver::take(coordinator, intents));
                    drop(live);
                    return replan;
                }
            }
        }
        match pending.next().await {
            Some(next) => event = next,
            None => {
                // The machine waits for nothing and is not done. That is a bug, and the outcome is unknown.
                let why = "the commit has stopped because of an internal error".to_string();
                tell(answer, Err(Error::unknown(txn.txn.id, why)));
                return None;
            }
        }
    }
}

/// The answer to a request that cannot be built, since a temporary file cannot be read. It was never evaluated.
fn unsent(sent: Sent, error: Error) -> Pending {
    let error = match error {
        Error::DiskFull => KvError::DiskFull,
        error => KvError::Corrupt(error.to_string()),
    };
    Box::pin(std::future::ready(Event::Answer(sent, Err(error))))
}

fn send(
    coordinator: Arc<Coordinator>,
    sent: Sent,
    mut request: Request,
    tries: u32,
    lease: Option<Arc<CommitLease>>,
    wanted: Option<oneshot::Receiver<()>>,
) -> Pending {
    Box::pin(async move {
        if tries > 0 {
            tokio::time::sleep(coordinator.pause(tries - 1)).await;
            let max_ts = match &mut request {
                Request::Commit(CommitRequest { max_ts, .. })
                | Request::Prepare(PrepareRequest { max_ts, .. }) => Some(max_ts),
                Request::DeferredCommit(deferred) => Some(&mut deferred.commit.max_ts),
                _ => None,
            };
            if let (Some(lease), Some(max_ts)) = (lease, max_ts) {
                lease.extend().await;
                *max_ts = lease.max_ts();
            }
        }
        let answer = match wanted {
            Some(wanted) => write_committed(&coordinator, request, wanted).await,
            None => coordinator.send(request).await,
        };
        Event::Answer(sent, answer)
    })
}

/// [`send`] for a one-range command whose refusal is not final. It is sent only if its lost sends cannot be closed.
fn close_or_send(
    coordinator: Arc<Coordinator>,
    commit: SentCommit,
    request: Request,
    tries: u32,
    lease: Option<Arc<CommitLease>>,
) -> Pending {
    let command = match &request {
        Request::Commit(command) => Some(command),
        Request::DeferredCommit(deferred) => Some(&deferred.commit),
        _ => None,
    };
    // All sends since the last final answer have the same c, and are all exact or none is.
    let max_ts = command.map_or(Timestamp::MAX, |command| match &lease {
        _ if command.exact => command.min_ts,
        Some(lease) => lease.promised_ts(),
        None => command.max_ts,
    });
    Box::pin(async move {
        match coordinator.close_lost_sends(&commit, max_ts).await {
            LostSends::Committed(at) => Event::Answer(Sent::Commit, Err(KvError::AlreadyCommitted(at))),
            LostSends::Void => Event::LostSendsVoid,
            LostSends::Open => send(coordinator, Sent::Commit, request, tries, lease, None).await,
        }
    })
}

/// [`send`] for a prepare of an open commit.
fn send_divided(
    coordinator: Arc<Coordinator>,
    sent: Sent,
    request: PrepareRequest,
    claims: Option<Validation>,
    tries: u32,
    division: Division,
) -> Pending {
    Box::pin(async move {
        if tries > 0 {
            tokio::time::sleep(coordinator.pause(tries - 1)).await;
        }
        Event::Answer(sent, division.send(&coordinator, request, claims).await)
    })
}

/// Whether this request writes COMMITTED.
fn writes_committed(request: &Request) -> bool {
    matches!(request, Request::Record(RecordRequest { new: Some(TxnRecord::Committed { .. }), .. }))
}

/// Writes the COMMITTED record. It travels with the next entry in the log of its range. When a transaction waits for
/// the end of this one, the request is sent again, so that it is written at once.
async fn write_committed(
    coordinator: &Coordinator,
    request: Request,
    wanted: oneshot::Receiver<()>,
) -> Result<Response, KvError> {
    let mut first = pin!(coordinator.send(request.clone()));
    tokio::select! {
        biased;
        answer = &mut first => return answer,
        // (An error means that no transaction can start to wait any more.)
        _ = wanted => {}
    }
    let again = async {
        // BU3: the first answer may be waiting for the records of other transactions. A success of this send proves
        // as much (T10), and a failure says nothing about the first.
        match coordinator.send(request).await {
            Ok(response) => response,
            Err(_) => pending().await,
        }
    };
    tokio::select! {
        biased;
        answer = first => answer,
        response = again => Ok(response),
    }
}

/// The request for a command.
fn request(
    txn: &Transaction,
    start_ts: Timestamp,
    machine: &Machine,
    lease: &Option<Arc<CommitLease>>,
    ahead: &mut ReadAhead,
    command: Command,
) -> Result<Request, Error> {
    let txn_ref = txn.txn.clone();
    let max_ts = lease.as_ref().map_or(Timestamp::MAX, |lease| lease.max_ts());
    let mut part = |i: usize| -> Result<(Validation, Vec<Write>), Error> {
        let part = &machine.plan().parts[i];
        Ok((txn.validation(part.reads.clone()), ahead.writes(&txn.buffer, &machine.plan().parts, i)?))
    };
    Ok(match command {
        Command::Validate { all, at } => {
            let spans = if all { txn.reads.spans().collect() } else { machine.plan().elsewhere.clone() };
            let Validation { spans, read_ts, guards } = txn.validation(spans);
            Request::Validate(ValidateRequest { txn: txn_ref, spans, read_ts, commit_ts: at, guards })
        }
        Command::Commit { at, exact, deadline } => {
            let (reads, writes) = part(machine.anchored_part().unwrap_or(0))?;
            let max_ts = if lease.is_some() || exact { max_ts } else { machine.unleased_max_ts() };
            let commit =
                CommitRequest { txn: txn_ref, start_ts, reads, writes, min_ts: at, exact, max_ts, deadline };
            deferred::commit_request(txn, machine, commit)
        }
        Command::Lock => deferred::lock_request(txn),
        Command::Prepare { part: i, at, stage, deadline } => {
            let (reads, writes) = part(i)?;
            // The buffer has only a provisional value for such a row.
            let is_final =
                txn.deferred.is_empty() || !writes.iter().any(|write| txn.deferred.contains(&write.key));
            base::check_invariant!(is_final, "G6: a prepare of {} carries no deferred update", txn_ref.id)
                .map_err(|violation| Error::Corrupt(violation.to_string()))?;
            Request::Prepare(PrepareRequest {
                txn: txn_ref,
                start_ts,
                number: number(i),
                reads,
                writes,
                commit_ts: at,
                anchor: machine.anchor().clone(),
                birth: machine.birth(),
                stage,
                max_ts,
                deadline,
            })
        }
        Command::Record { expect, new } => Request::Record(RecordRequest {
            txn: txn_ref.id,
            anchor: machine.anchor().clone(),
            expect,
            new: Some(new),
        }),
    })
}

/// Finds out where the writes and reads lie, and chooses the protocol. Also returns the read lease that the commit
/// depends on. `None`: there is nothing to write.
async fn plan(
    coordinator: &Coordinator,
    txn: &mut Transaction,
    fresh: bool,
    mut openly: bool,
) -> Result<Option<(Plan, Option<Arc<CommitLease>>)>, Error> {
    let settings = &coordinator.settings;
    let keys_max =
        if planted::on(Bug::UnslicedPrepare) { usize::MAX } else { settings.admission.slice_keys() };
    let mut planner = Parts::new(keys_max, settings.prepare_bytes_max);
    let mut cursor = txn.buffer.cursor(&Span::all(), false, txn.buffer.read_sequence(OwnWrites::All));
    let mut keys = Vec::new();
    let mut sizes = Vec::new();
    let mut more = true;
    while more {
        match cursor.next()? {
            Some((key, value)) => {
                openly = openly || txn.may_be_unlisted(&key);
                let value_bytes = value.map_or(0, |v| v.len() as u64);
                sizes.push(key.as_bytes().len() as u64 + value_bytes + WRITE_BYTES);
                keys.push(key);
            }
            None => more = false,
        }
        if keys.len() == PLAN_KEYS.get() || (!more && !keys.is_empty()) {
            let found = places(coordinator, &keys, fresh).await?;
            for ((key, bytes), place) in keys.drain(..).zip(sizes.drain(..)).zip(found) {
                planner.add(key, bytes, place);
            }
            if more {
                admission::yield_point().await;
            }
        }
    }
    drop(cursor);
    let steps = planner.keys.div_ceil(settings.admission.step_keys_max());
    let together = planner.parts.windows(2).all(|pair| pair[0].piece == pair[1].piece);
    let is_one_command = together && steps == 1 && planner.bytes <= settings.commit_bytes_max;
    if !openly && !is_one_command && steps <= STAGED_STEPS_MAX {
        planner.join_by_piece();
    }
    let Parts { mut parts, bytes, has_global_rows, .. } = planner;
    let Some(last) = parts.last().map(|part| part.last.clone()) else { return Ok(None) };
    let form = if openly {
        Form::Open
    } else if is_one_command {
        parts = vec![Part { last, bytes, listed: Vec::new(), ..parts.swap_remove(0) }];
        Form::OneRange
    } else if parts.len() <= settings.evidence_count_max
        && steps <= STAGED_STEPS_MAX
        && bytes <= settings.prepare_window_bytes_max
    {
        Form::Staged
    } else {
        Form::Open
    };
    let carrier = match txn.deferred.is_empty() {
        true => None,
        false => Box::pin(deferred::carrier(txn, &parts, form)).await?,
    };
    let mut elsewhere = Vec::new();
    if planted::on(Bug::ForgetReads) {
        return Ok(Some((Plan { form, parts, elsewhere, reads: false }, None)));
    }
    // A lease that has expired once may expire again, and an open commit takes longer than any lease.
    // But deferred updates would need a lock without it.
    let lease = txn.commit_lease(fresh && carrier.is_none() || form == Form::Open)?.map(Arc::new);
    if form != Form::Open
        && let Err(error) =
            place_reads(coordinator, &txn.reads, &txn.guards.long, &mut parts, &mut elsewhere, fresh).await
    {
        lease.iter().for_each(|lease| lease.settle());
        return Err(error);
    }
    let mut plan = Plan { form, parts, elsewhere, reads: !txn.reads.is_empty() };
    if let Some(part) = carrier {
        Box::pin(deferred::anchor(txn, &mut plan, part)).await;
    } else if form == Form::OneRange && !plan.elsewhere.is_empty() && has_global_rows {
        // Each attempt at an exact timestamp would be announced to all regions, and fail if one has read the row meanwhile.
        plan.form = Form::Staged;
    }
    Ok(Some((plan, lease)))
}

/// Assigns each read span in a piece with writes to the first part there. The others are validated separately,
/// and so are those with a `long` guard, which is too much for one command (A1).
async fn place_reads(
    coordinator: &Coordinator,
    reads: &ReadSet,
    long: &[Span],
    parts: &mut [Part],
    elsewhere: &mut Vec<Span>,
    fresh: bool,
) -> Result<(), Error> {
    let spans: Vec<Span> = reads.spans().collect();
    for chunk in spans.chunks(PLAN_KEYS.get() / 2) {
        let mut keys = Vec::with_capacity(chunk.len() * 2);
        for span in chunk {
            keys.push(span.start.clone());
            // If both ends have the same place, so has everything between them. No piece lies beyond the last key.
            let end = if span.is_point() || span.end >= Key::MAX { &span.start } else { &span.end };
            keys.push(end.clone());
        }
        let found = places(coordinator, &keys, fresh).await?;
        for (span, ends) in chunk.iter().zip(found.chunks(2)) {
            let within = match ends {
                [a, b] if a == b && span.end < Key::MAX => Some(a.piece),
                _ => None,
            };
            let within = within.filter(|_| long.iter().all(|long| long.intersect(span).is_none()));
            let home = within.and_then(|piece| parts.iter_mut().find(|part| part.piece == piece));
            match home {
                Some(part) => part.reads.push(span.clone()),
                None => elsewhere.push(span.clone()),
            }
        }
    }
    Ok(())
}

async fn places(coordinator: &Coordinator, keys: &[Key], fresh: bool) -> Result<Vec<Place>, Error> {
    let started = tokio::time::Instant::now();
    let mut tries = 0;
    loop {
        match coordinator.partition.places(keys, fresh).await {
            Ok(found) if found.len() == keys.len() => return Ok(found),
            Ok(_) => return Err(crate::read::unexpected("partition query")),
            // Nothing was sent yet, so whatever is wrong, the commit has not happened.
            Err(_) if started.elapsed() < coordinator.settings.unavailable_max => {
                tokio::time::sleep(coordinator.pause(tries)).await;
                tries += 1;
            }
            Err(error) => {
                return Err(Error::Unavailable { waited: started.elapsed(), why: error.to_string() });
            }
        }
    }
}
