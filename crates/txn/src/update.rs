//! Pushed-down updates of one row: the leaseholder reads, changes and commits the row in one command. Under
//! contention they queue there, and never fail the validation of the row itself.

use std::sync::Arc;

use base::trace::{self, Kind};
use base::{Key, Span, Timestamp, TxnId, round_trips};
use datum::regions::is_global;
use proto::{KvError, Request, Response, UpdateRequest, UpdateResponse, ValidateRequest, Validation};
use sql_eval::RowUpdate;

use crate::commit::machine::{AtMostOnce, Judgement, why_unknown};
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::leased::{CommitLease, LeasedKey};
use crate::push::Waiter;
use crate::settle::{FIRST_ATTEMPT_SPAN, LostSends, SentCommit};

/// What an update depends on besides its row.
#[derive(Clone, Default)]
pub struct UpdateOptions {
    /// Spans that were read to plan the update (descriptors), as of `read_ts`.
    pub reads: Vec<Span>,
    /// The snapshot of these reads. Ignored without `reads`.
    pub read_ts: Timestamp,
    /// These spans change only in transactions that also write this key.
    pub with: Option<Arc<LeasedKey>>,
    /// The age of the first attempt, if this is a retry.
    pub age: Option<Timestamp>,
}

/// How often an update at an exact timestamp is tried again because the row has changed in between.
const MOVES_MAX: u32 = 3;
/// How often an update follows a change of its range, however long it has taken. It may have waited for a slow split,
/// or for the first election after it, and the router has not given up then.
const RANGE_CHANGES_MAX: u32 = 8;

base::threshold! {
    /// A larger write of a single row takes the path of an ordinary transaction. On a slow link it might not reach
    /// the leaseholder before its deadline.
    WIDE_BYTES: usize = 1 << 20, Bytes "txn.single_row_bytes", drawn 64..=(1 << 10);
}

impl Coordinator {
    /// Changes one row at its newest version, as a separate transaction.
    ///
    /// # Errors
    /// - `Conflict` if one of the other reads has changed.
    /// - `Locked`, after a short time, if another transaction holds a lock on the row. Also if the other reads lie in
    ///   another range, and the row changes all the time. A transaction should then lock and change the row, because
    ///   that wait can be cancelled. The same for a wide row, which needs the longer deadline of a large commit.
    /// - `Unknown` if the outcome cannot be known, or if the answer is lost and cannot be computed again.
    /// - `User` if an expression or check has failed.
    pub async fn update_row(
        self: &Arc<Self>,
        key: Key,
        update: Arc<RowUpdate>,
        options: UpdateOptions,
    ) -> Result<UpdateResponse, Error> {
        if update.insert.iter().flatten().map(datum::Datum::memory_size).sum::<usize>() > WIDE_BYTES.get() {
            return Err(Error::Locked { key, holder: TxnId::default() });
        }
        let started = tokio::time::Instant::now();
        let start_ts = self.clock.wait_now().await?;
        let txn = self.fresh_ref(options.age.unwrap_or(start_ts));
        let deadline = start_ts.add(self.settings.commit_deadline);
        let request = UpdateRequest {
            txn: txn.clone(),
            start_ts,
            key: key.clone(),
            update: update.clone(),
            reads: Validation { spans: options.reads, read_ts: options.read_ts, guards: None },
            min_ts: start_ts,
            max_ts: Timestamp::MAX,
            deadline,
        };
        let lease = options.with.and_then(|key| key.hold_for_commit(request.reads.read_ts));
        // A separate task: if the client is gone, the retries must still run to their end.
        let owned = self.clone();
        let updating = async move {
            let mut lease = lease;
            let result = owned.update_until_done(request, &mut lease).await;
            if result.as_ref().is_ok_and(|done| done.commit_ts.is_some()) {
                owned.metrics.one_range.inc();
                owned.metrics.commit_seconds.observe(started.elapsed());
            }
            if let (Some(lease), false) = (&lease, matches!(result, Err(Error::Unknown { .. }))) {
                lease.settle();
            }
            result
        };
        let task = {
            let updating = round_trips::inherit(trace::within(Kind::Commit, updating));
            match admission::payer() {
                Some(payer) => self.env.spawn("update-row", payer.scope(updating)),
                None => self.env.spawn("update-row", updating),
            }
        };
        let mut result = task.await.unwrap_or_else(|error| {
            Err(Error::unknown(txn.id, format!("the task of the update has failed: {error}")))
        });
        if let Err(Error::Unknown { sent, .. }) = &mut result {
            let deadline = Some(deadline);
            *sent =
                Some(Box::new(SentCommit { txn: txn.id, first_key: key, start_ts, deadline, birth: None }));
        }
        result
    }

    /// `lease`: the read lease that protects the other reads. It is dropped if it ends too early.
    async fn update_until_done(
        self: &Arc<Self>,
        request: UpdateRequest,
        lease: &mut Option<CommitLease>,
    ) -> Result<UpdateResponse, Error> {
        let started = tokio::time::Instant::now();
        let mut once = AtMostOnce::new(request.deadline.add(self.clock.max_offset()));
        let waiter = Waiter { txn: request.txn.clone(), older_max: self.settings.wait_max };
        let fail = |error| Error::from_kv(error, request.txn.id, request.min_ts, started.elapsed());
        let mut tries = 0;
        let mut moves = 0;
        let mut range_changes = 0;
        // No send whose answer was lost may write above this.
        let mut lost_max_ts = Timestamp::ZERO;
        let mut is_first_attempt = true;
        let mut elsewhere = lease.is_none() && self.reads_elsewhere(&request, false).await;
        loop {
            let now = match self.clock.wait_now().await {
                Ok(now) => now,
                Err(_) if once.unanswered() => {
                    return Err(fail(KvError::Unknown("an earlier request was never answered".into())));
                }
                Err(error) => return Err(error.into()),
            };
            let mut sent = request.clone();
            if let Some(lease) = lease {
                if tries > 0 {
                    lease.extend().await;
                }
                sent.reads.spans.clear();
                sent.max_ts = lease.max_ts();
            } else if elsewhere {
                // The reads in other ranges are valid at exactly this timestamp, so the row must be changed at
                // exactly this timestamp.
                let spans = std::mem::take(&mut sent.reads.spans);
                let read_ts = request.reads.read_ts;
                let reads = ValidateRequest {
                    txn: request.txn.clone(),
                    spans,
                    read_ts,
                    commit_ts: now,
                    guards: None,
                };
                (sent.min_ts, sent.max_ts) = (now, now.min(request.max_ts));
                match self.send(Request::Validate(reads)).await {
                    Ok(_) => {}
                    // Send it only to look for an earlier send: this limit keeps it from writing.
                    Err(_) if once.unanswered() => sent.max_ts = Timestamp::ZERO,
                    Err(KvError::Intents(intents)) => match self.push(intents, &waiter).await {
                        Ok(()) => continue,
                        Err(error) => return Err(error.into_error(request.min_ts)),
                    },
                    Err(error) if not_served(&error) && started.elapsed() < self.settings.unavailable_max => {
                        tokio::time::sleep(self.pause(tries)).await;
                        tries += 1;
                        continue;
                    }
                    Err(error) => return Err(fail(error)),
                }
            } else if is_first_attempt {
                sent.max_ts = now.add(FIRST_ATTEMPT_SPAN);
            }
            once.sent(now);
            let max_ts = sent.max_ts;
            let answer = self.send(Request::Update(sent)).await;
            let is_lost = matches!(answer, Err(KvError::Unknown(_)));
            if is_lost {
                lost_max_ts = lost_max_ts.max(max_ts);
            }
            // Without a clock it is not known whether an earlier send can still be evaluated. Assume that this one
            // was sent too late.
            let now = self.clock.wait_now().await.unwrap_or(Timestamp::MAX);
            let error = match answer {
                Ok(Response::Updated(done)) if done.commit_ts.is_some() || !once.unanswered() => {
                    return Ok(done);
                }
                // "No row" is a negative answer like any other (T9).
                Ok(Response::Updated(done)) => match once.judge_negative(true) {
                    Judgement::Final => return Ok(done),
                    Judgement::Again => KvError::Unknown("an earlier request may still take effect".into()),
                    Judgement::Unknown => KvError::Unknown("an earlier request was never answered".into()),
                },
                Ok(_) => return Err(crate::read::unexpected("update")),
                Err(KvError::AlreadyCommitted(at)) => return self.lost_answer(&request, at, lease).await,
                Err(KvError::Intents(intents)) => match self.push(intents, &waiter).await {
                    Ok(()) => continue,
                    Err(error) => match once.judge_negative(true) {
                        Judgement::Final => return Err(error.into_error(request.min_ts)),
                        _ => KvError::Unknown("an earlier request was never answered".into()),
                    },
                },
                Err(error) => error,
            };
            if let KvError::RangeChanged { .. } = error
                && lease.is_none()
            {
                elsewhere = self.reads_elsewhere(&request, true).await;
            }
            let moved =
                elsewhere && matches!(error, KvError::DeadlinePassed { .. }) && now <= request.deadline;
            match once.judge(now, &error) {
                Judgement::Final
                    if (lease.is_some() || (is_first_attempt && !elsewhere))
                        && matches!(error, KvError::DeadlinePassed { .. })
                        && now <= request.deadline =>
                {
                    is_first_attempt = false;
                    lease.take().iter().for_each(CommitLease::settle);
                    elsewhere = self.reads_elsewhere(&request, false).await;
                    continue;
                }
                // Another transaction has changed the row in between. Readers would overtake a global row each time.
                Judgement::Final if moved && moves < MOVES_MAX && !is_global(request.key.as_bytes()) => {
                    moves += 1;
                    continue;
                }
                // The row changes all the time: a transaction that locks it can change it.
                Judgement::Final if moved || is_too_wide(&request.update, &error) => {
                    return Err(Error::Locked { key: request.key.clone(), holder: TxnId::default() });
                }
                Judgement::Final
                    if not_served(&error) && started.elapsed() < self.settings.unavailable_max => {}
                Judgement::Final
                    if matches!(error, KvError::RangeChanged { .. }) && range_changes < RANGE_CHANGES_MAX =>
                {
                    range_changes += 1;
                }
                Judgement::Final => {
                    if matches!(error, KvError::Conflict { .. }) {
                        self.metrics.conflicts.inc();
                    }
                    return Err(fail(error));
                }
                Judgement::Again if is_lost => {}
                // If an earlier send has taken effect, the next one finds that out.
                Judgement::Again => {
                    let commit = SentCommit {
                        txn: request.txn.id,
                        first_key: request.key.clone(),
                        start_ts: request.start_ts,
                        deadline: Some(request.deadline),
                        birth: None,
                    };
                    match self.close_lost_sends(&commit, lost_max_ts).await {
                        LostSends::Committed(at) => return self.lost_answer(&request, at, lease).await,
                        LostSends::Void => once.void_unanswered(),
                        LostSends::Open => {}
                    }
                }
                Judgement::Unknown => {
                    self.metrics.unknown.inc();
                    return Err(fail(KvError::Unknown(why_unknown(&error))));
                }
            }
            tokio::time::sleep(self.pause(tries)).await;
            tries += 1;
        }
    }

    /// The answer to an earlier send, which has committed at `commit_ts`.
    async fn lost_answer(
        self: &Arc<Self>,
        request: &UpdateRequest,
        commit_ts: Timestamp,
        lease: &mut Option<CommitLease>,
    ) -> Result<UpdateResponse, Error> {
        lease.take().iter().for_each(CommitLease::settle);
        if request.update.returning.is_empty() {
            // Without columns, the answer is known: one row was written.
            let mut row = datum::Batch::new(0);
            row.push([]);
            return Ok(UpdateResponse { row: Some(row), commit_ts: Some(commit_ts), existed: false });
        }
        let answer = self.recompute_answer(request, commit_ts).await;
        answer.ok_or_else(|| Error::lost_result(request.txn.id, commit_ts))
    }

    /// The expressions of an update are immutable, so the version before its commit gives the same answer again.
    /// `None` if the row cannot be read now, or if the stored row is not the computed one.
    async fn recompute_answer(
        self: &Arc<Self>,
        request: &UpdateRequest,
        commit_ts: Timestamp,
    ) -> Option<UpdateResponse> {
        let value_at = async |at: Timestamp| {
            self.read_at(at).await.ok()?.get(std::slice::from_ref(&request.key), None).await.ok()?.pop()
        };
        let (old, new) = (value_at(commit_ts.prev()).await?, value_at(commit_ts).await?);
        let outcome = request.update.apply(request.key.as_bytes(), old.as_deref()).ok()?;
        // During an upgrade, the leaseholder's binary may have computed something else.
        if outcome.write?.as_deref() != new.as_deref() {
            return None;
        }
        base::sometimes!("the lost answer of an update was computed again");
        let returned = outcome.returned?;
        let mut row = datum::Batch::new(returned.len());
        row.push(returned);
        Some(UpdateResponse { row: Some(row), commit_ts: Some(commit_ts), existed: old.is_some() })
    }

    /// Whether one of the reads lies in another piece than the row. Only a hint: the range of the row decides.
    async fn reads_elsewhere(&self, request: &UpdateRequest, fresh: bool) -> bool {
        let reads = request.reads.spans.iter().filter(|span| !span.is_empty());
        let mut keys = vec![request.key.clone()];
        for span in reads {
            keys.push(span.start.clone());
            if !span.is_point() {
                keys.push(span.end.clone());
            }
        }
        let pieces = self.partition.pieces(&keys, fresh).await;
        pieces.is_ok_and(|pieces| pieces.iter().any(|piece| *piece != pieces[0]))
    }
}

/// The request was not evaluated, and may be served in a moment.
fn not_served(error: &KvError) -> bool {
    matches!(error, KvError::Unavailable { .. } | KvError::RangeChanged { .. } | KvError::NotLeader { .. })
}

/// Whether the size of the update, or of its row, explains this error.
fn is_too_wide(update: &RowUpdate, error: &KvError) -> bool {
    match error {
        KvError::TooLarge { .. } => true,
        KvError::DeadlinePassed { .. } => datum::wire::Wire::to_bytes(update).len() > WIDE_BYTES.get(),
        _ => false,
    }
}
