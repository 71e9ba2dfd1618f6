//! [`RecordedValues`]: the non-deterministic values that a statement got (time, random numbers, sequence values, ids),
//! and its effects outside of its transaction.
//!
//! A replay gets the same values, and does not repeat the effects. The same holds when a single row is evaluated again
//! because a sequence had no cached value. A replay that needs more values than before gets new ones: the digest shows
//! whether that changes the results.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use advisory_locks::Call;
use base::map::HashMap;
use catalog::DescriptorId;
use datum::{Datum, Result, Type};
use parking_lot::Mutex;
use proto::SessionSignal;

use super::pin_calls::PinChange;
use crate::node::sequence::SequenceState;
use crate::node::statement_stats::StatementKey;

/// Above this number, values of one kind are dropped once their row is done: a replay gets new ones.
const KEPT_MAX: usize = 1 << 16;
/// Code that cannot wait evaluates many rows without ending one. No single row makes so many calls of the session.
const SESSION_CALLS_MAX: usize = 1 << 12;

/// Values in the order in which they were given.
struct Series<T> {
    values: Vec<T>,
    next: usize,
    /// Where the current row began.
    row: usize,
}

impl<T> Default for Series<T> {
    fn default() -> Series<T> {
        Series { values: Vec::new(), next: 0, row: 0 }
    }
}

impl<T> Series<T> {
    fn clear(&mut self) {
        self.values.clear();
        self.to_start();
    }
}

impl<T: Copy + PartialEq> Series<T> {
    /// The value that was given at this position before.
    fn again(&mut self) -> Option<T> {
        let value = self.values.get(self.next).copied();
        self.next += usize::from(value.is_some());
        value
    }

    /// The value that was given at this position before, or a new one.
    fn give(&mut self, new: impl FnOnce() -> T) -> T {
        self.again().unwrap_or_else(|| {
            let value = new();
            self.values.push(value);
            self.next = self.values.len();
            value
        })
    }

    /// Whether this value comes next. If so, moves past it.
    fn has(&mut self, value: T) -> bool {
        let found = self.values.get(self.next) == Some(&value);
        self.next += usize::from(found);
        found
    }

    /// Adds a value that is returned when the row is evaluated again.
    fn note(&mut self, value: T) {
        self.values.truncate(self.next);
        self.values.push(value);
    }

    fn bytes(&self) -> usize {
        self.values.capacity() * size_of::<T>()
    }
}

/// Moves the position of a series.
trait Rewind {
    fn to_start(&mut self);
    fn to_row(&mut self);
    fn row_done(&mut self, kept_max: usize);
}

impl<T> Rewind for Series<T> {
    fn to_start(&mut self) {
        (self.next, self.row) = (0, 0);
    }

    fn to_row(&mut self) {
        self.next = self.row;
    }

    fn row_done(&mut self, kept_max: usize) {
        if self.next > kept_max {
            self.values.truncate(kept_max);
            self.next = kept_max;
        }
        self.row = self.next;
    }
}

#[derive(Default)]
struct Recording {
    /// statement_timestamp
    begun: Option<i64>,
    /// holdfast_last_read
    last_read: Option<Datum>,
    /// clock_timestamp
    clock: Series<i64>,
    random: Series<f64>,
    uuids: Series<[u8; 16]>,
    next: HashMap<DescriptorId, Series<i64>>,
    set: Series<(DescriptorId, i64, bool)>,
    /// States of sequences that the statement has read.
    looked: Series<(DescriptorId, SequenceState)>,
    slept: Series<Duration>,
    /// pg_cancel_backend, pg_terminate_backend: whether the session existed.
    signalled: Series<(i32, SessionSignal, bool)>,
    /// pg_stat_statements_reset
    reset: Series<StatementKey>,
    /// holdfast_pin_plan, holdfast_unpin_plan. Few statements have any, and each has this struct.
    pins: Option<Box<Series<PinChange>>>,
    /// pg_stat_reset, pg_stat_reset_single_table_counters
    reset_counters: Series<Option<DescriptorId>>,
    /// Calls of functions on replication slots, with their results.
    published: Series<(Vec<Datum>, Datum)>,
    /// Calls of advisory lock functions in the current row. After the row, the session's locks remember them.
    advised: Series<(Call, bool)>,
    /// The results of user functions in the current row. A replay calls the functions again.
    called: Series<(Datum, Arc<[Datum]>)>,
    /// The calls of the current row that have read or changed the session, with their results.
    session_calls: Series<(Datum, Datum)>,
    /// The arguments of the call that the row waits for, and their types.
    pending_call: Option<(Vec<Datum>, Vec<Type>)>,
    /// The ids of new objects, each with what it was taken for.
    ids: Series<(String, DescriptorId)>,
    /// The sequences that DDL has restarted: the counter, and its next value.
    restarted: Series<(DescriptorId, i64)>,
    /// The digests of the messages that were emitted outside of the transaction.
    emitted: Series<u128>,
    /// The values of the statements inside of these functions.
    nested: Option<Arc<RecordedValues>>,
}

impl Recording {
    /// Every series. Effects outside of the transaction must never be repeated, so these series have no limit.
    fn each(&mut self, mut visit: impl FnMut(&mut dyn Rewind, usize)) {
        visit(&mut self.clock, KEPT_MAX);
        visit(&mut self.random, KEPT_MAX);
        visit(&mut self.uuids, KEPT_MAX);
        self.next.values_mut().for_each(|series| visit(series, KEPT_MAX));
        visit(&mut self.set, usize::MAX);
        visit(&mut self.looked, KEPT_MAX);
        visit(&mut self.slept, usize::MAX);
        visit(&mut self.signalled, usize::MAX);
        visit(&mut self.reset, usize::MAX);
        self.pins.iter_mut().for_each(|series| visit(&mut **series, usize::MAX));
        visit(&mut self.reset_counters, usize::MAX);
        visit(&mut self.published, usize::MAX);
    }
}

/// The non-deterministic values that a statement got.
#[derive(Default)]
pub struct RecordedValues {
    recording: Mutex<Recording>,
    /// A value was given since the last row was done. Each row of a filter asks, so it is outside of the mutex.
    has_moved: AtomicBool,
}

impl RecordedValues {
    /// The statement is executed again.
    pub fn rewind(&self) {
        let mut nested = self.rewind_own();
        while let Some(values) = nested {
            nested = values.rewind_own();
        }
    }

    fn rewind_own(&self) -> Option<Arc<RecordedValues>> {
        let mut recording = self.recording.lock();
        recording.each(|series, _| series.to_start());
        // They do not belong to a row.
        recording.ids.to_start();
        recording.restarted.to_start();
        recording.emitted.to_start();
        recording.advised = Series::default();
        recording.called = Series::default();
        recording.session_calls.clear();
        recording.nested.clone()
    }

    /// The row is evaluated again from its beginning.
    pub(crate) fn rewind_row(&self) {
        let mut recording = self.recording.lock();
        recording.each(|series, _| series.to_row());
        recording.advised.to_start();
        recording.called.to_start();
        recording.session_calls.to_start();
    }

    /// The row is done: its values are final.
    pub fn row_done(&self) {
        if self.has_moved.load(Ordering::Relaxed) {
            self.has_moved.store(false, Ordering::Relaxed);
            let mut recording = self.recording.lock();
            recording.each(|series, kept_max| series.row_done(kept_max));
            recording.advised = Series::default();
            recording.called = Series::default();
            recording.session_calls.clear();
        }
    }

    /// Its approximate memory use.
    pub fn bytes(&self) -> usize {
        let recording = self.recording.lock();
        let next: usize = recording.next.values().map(|series| 64 + series.bytes()).sum();
        let nested = recording.nested.as_ref().map_or(0, |values| values.bytes());
        let published: usize = recording.published.values.iter().map(|(_, rows)| rows.memory_size()).sum();
        nested
            + published
            + recording.clock.bytes()
            + recording.random.bytes()
            + recording.uuids.bytes()
            + next
    }

    fn recording(&self) -> parking_lot::MutexGuard<'_, Recording> {
        self.has_moved.store(true, Ordering::Relaxed);
        self.recording.lock()
    }

    pub fn begun(&self, now: impl FnOnce() -> i64) -> i64 {
        *self.recording.lock().begun.get_or_insert_with(now)
    }

    pub(crate) fn last_read(&self, rows: impl FnOnce() -> Datum) -> Datum {
        self.recording.lock().last_read.get_or_insert_with(rows).clone()
    }

    pub fn clock(&self, now: impl FnOnce() -> i64) -> i64 {
        self.recording().clock.give(now)
    }

    pub(crate) fn random(&self, new: impl FnOnce() -> f64) -> f64 {
        self.recording().random.give(new)
    }

    pub(crate) fn uuid(&self, new: impl FnOnce() -> [u8; 16]) -> [u8; 16] {
        self.recording().uuids.give(new)
    }

    /// The next value of a sequence; `None` if `draw` returns none.
    pub fn next(&self, sequence: DescriptorId, draw: impl FnOnce() -> Option<i64>) -> Option<i64> {
        let mut recording = self.recording();
        let series = recording.next.entry(sequence).or_default();
        match series.again() {
            Some(value) => Some(value),
            None => draw().map(|value| series.give(|| value)),
        }
    }

    /// How many values of a sequence an earlier run has got after this point.
    pub(crate) fn values_left(&self, sequence: DescriptorId) -> u64 {
        let recording = self.recording.lock();
        recording
            .next
            .get(&sequence)
            .map_or(0, |series| series.values.len().saturating_sub(series.next) as u64)
    }

    /// The id that an earlier run has taken at this point, if that was for the same purpose.
    pub fn id(&self, purpose: &str) -> Option<DescriptorId> {
        let ids = &mut self.recording.lock().ids;
        let id = ids.values.get(ids.next).filter(|(before, _)| before == purpose)?.1;
        ids.next += 1;
        Some(id)
    }

    /// Records a new id.
    pub fn note_id(&self, purpose: &str, id: DescriptorId) {
        let ids = &mut self.recording.lock().ids;
        ids.values.truncate(ids.next);
        ids.values.push((purpose.to_owned(), id));
        ids.next += 1;
    }

    /// Whether an earlier run has restarted this sequence. Its values may have been given out since.
    pub fn was_restarted(&self, counter: DescriptorId, next: i64) -> bool {
        self.recording.lock().restarted.has((counter, next))
    }

    /// Records the restart of a sequence.
    pub fn note_restarted(&self, counter: DescriptorId, next: i64) {
        self.recording.lock().restarted.note((counter, next));
        self.was_restarted(counter, next);
    }

    /// Whether an earlier run has emitted this message.
    pub fn was_emitted(&self, digest: u128) -> bool {
        self.recording.lock().emitted.has(digest)
    }

    /// Records a message that is not transactional.
    pub fn note_emitted(&self, digest: u128) {
        self.recording.lock().emitted.note(digest);
        self.was_emitted(digest);
    }

    /// Whether this setval has been executed.
    pub(crate) fn was_set(&self, sequence: DescriptorId, value: i64, called: bool) -> bool {
        self.recording().set.has((sequence, value, called))
    }

    /// Records a setval that the row waited for.
    pub(crate) fn note_set(&self, sequence: DescriptorId, value: i64, called: bool) {
        self.recording().set.note((sequence, value, called));
    }

    /// The state of this sequence when it was read before.
    pub(crate) fn looked(&self, sequence: DescriptorId) -> Option<SequenceState> {
        let mut recording = self.recording();
        let at = recording.looked.next;
        let (_, state) = *recording.looked.values.get(at).filter(|(before, _)| *before == sequence)?;
        recording.looked.next = at + 1;
        Some(state)
    }

    /// Records the state of a sequence that the row waited for.
    pub(crate) fn note_looked(&self, sequence: DescriptorId, state: SequenceState) {
        self.recording().looked.note((sequence, state));
    }

    /// Whether this sleep is over.
    pub(crate) fn has_slept(&self, time: Duration) -> bool {
        self.recording().slept.has(time)
    }

    /// Records a sleep that the row waited for.
    pub(crate) fn note_slept(&self, time: Duration) {
        self.recording().slept.note(time);
    }

    /// Makes a call that reads or changes the session, such as set_config. If the row is evaluated again, it gets the
    /// first result, and the call is not repeated. A replay repeats it, because a rollback has undone it.
    pub(crate) fn once_in_row(&self, name: &str, call: impl FnOnce() -> Result<Datum>) -> Result<Datum> {
        let at = {
            let calls = &mut self.recording().session_calls;
            if let Some((known, value)) = calls.values.get(calls.next)
                && known.as_str() == Some(name)
            {
                calls.next += 1;
                return Ok(value.clone());
            }
            calls.next
        };
        let value = call()?;
        if at < SESSION_CALLS_MAX {
            let calls = &mut self.recording().session_calls;
            calls.values.truncate(at);
            // A long setting that is read again and again is kept once.
            let last = calls.values.iter().rfind(|(known, _)| known.as_str() == Some(name));
            let same = last
                .filter(|(_, known)| known.as_str().is_some() && known.as_str() == value.as_str())
                .cloned();
            calls.values.push(same.unwrap_or_else(|| (Datum::text(name), value.clone())));
            calls.next = calls.values.len();
        }
        Ok(value)
    }

    /// The result of this advisory lock call in the current row, if it has been made.
    pub(crate) fn advised(&self, call: Call) -> Option<bool> {
        let mut recording = self.recording();
        let at = recording.advised.next;
        let (_, done) = *recording.advised.values.get(at).filter(|(before, _)| *before == call)?;
        recording.advised.next = at + 1;
        Some(done)
    }

    /// Records an advisory lock call that the row waited for.
    pub(crate) fn note_advised(&self, call: Call, done: bool) {
        self.recording().advised.note((call, done));
    }

    /// The result of the next call of a user's function in the current row, if it has been made. If not, the row waits
    /// for this call.
    pub fn called(&self, args: &[Datum], types: &[Type]) -> Option<Arc<[Datum]>> {
        let mut recording = self.recording();
        let known = recording.called.values.get(recording.called.next);
        let rows = known.filter(|(id, _)| Some(id) == args.first()).map(|(_, rows)| rows.clone());
        match rows {
            Some(_) => recording.called.next += 1,
            None => recording.pending_call = Some((args.to_vec(), types.to_vec())),
        }
        rows
    }

    /// The result of this call of the publisher, if it has been made. If not, the row waits for it. A replay may make
    /// its calls in another order, and must not lose the changes that one of them has consumed.
    pub(crate) fn published(&self, call: &[Datum]) -> Option<Datum> {
        let recording = &mut *self.recording();
        let Series { values, next, .. } = &mut recording.published;
        let Some(skipped) = values.iter().skip(*next).position(|(before, _)| before[..] == *call) else {
            recording.pending_call = Some((call.to_vec(), Vec::new()));
            return None;
        };
        values[*next..=*next + skipped].rotate_right(1);
        *next += 1;
        Some(values[*next - 1].1.clone())
    }

    /// Records the result of such a call.
    pub(crate) fn note_published(&self, call: Vec<Datum>, result: Datum) {
        let published = &mut self.recording().published;
        published.values.insert(published.next, (call, result));
    }

    /// The statement cannot be replayed any more.
    pub fn forget_published(&self) {
        self.recording().published = Series::default();
    }

    /// The call that the row waits for.
    pub fn take_pending_call(&self) -> Option<(Vec<Datum>, Vec<Type>)> {
        self.recording().pending_call.take()
    }

    /// Records the result of that call.
    pub fn note_called(&self, id: Datum, rows: Arc<[Datum]>) {
        let called = &mut self.recording().called;
        called.values.truncate(called.next);
        called.values.push((id, rows));
    }

    /// The values for statements inside of user functions. They are separate, because those statements have rows of
    /// their own while a row of this one is under way.
    pub fn nested(&self) -> Arc<RecordedValues> {
        let mut recording = self.recording.lock();
        let begun = recording.begun;
        let new = || {
            Arc::new(RecordedValues {
                recording: Mutex::new(Recording { begun, ..Recording::default() }),
                has_moved: AtomicBool::new(false),
            })
        };
        recording.nested.get_or_insert_with(new).clone()
    }

    /// Whether these statement statistics have been reset.
    pub(crate) fn has_reset(&self, filter: StatementKey) -> bool {
        self.recording().reset.has(filter)
    }

    /// Records a reset that the row waited for.
    pub(crate) fn note_reset(&self, filter: StatementKey) {
        self.recording().reset.note(filter);
    }

    /// Whether this change of a pin has been stored.
    pub(crate) fn has_changed_pin(&self, change: PinChange) -> bool {
        self.recording().pins.as_mut().is_some_and(|series| series.has(change))
    }

    /// Records a change of a pin that the row waited for.
    pub(crate) fn note_changed_pin(&self, change: PinChange) {
        self.recording().pins.get_or_insert_default().note(change);
    }

    /// Whether the counters of this relation, or of the database, have been reset.
    pub(crate) fn has_reset_counters(&self, relation: Option<DescriptorId>) -> bool {
        self.recording().reset_counters.has(relation)
    }

    /// Records a reset of counters that the row waited for.
    pub(crate) fn note_reset_counters(&self, relation: Option<DescriptorId>) {
        self.recording().reset_counters.note(relation);
    }

    /// Whether the session existed, if this signal has been sent.
    pub(crate) fn signalled(&self, pid: i32, signal: SessionSignal) -> Option<bool> {
        let mut recording = self.recording();
        let at = recording.signalled.next;
        let sent =
            recording.signalled.values.get(at).filter(|(to, what, _)| (*to, *what) == (pid, signal))?;
        let found = sent.2;
        recording.signalled.next = at + 1;
        Some(found)
    }

    /// Records a signal that the row waited for.
    pub(crate) fn note_signalled(&self, pid: i32, signal: SessionSignal, found: bool) {
        self.recording().signalled.note((pid, signal, found));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEQUENCE: DescriptorId = DescriptorId(1);

    #[test]
    fn a_replay_gets_recorded_values_and_then_new_ones() {
        let recorded = RecordedValues::default();
        let mut values = 10..;
        let mut draw = || recorded.next(SEQUENCE, || values.next());
        assert_eq!((draw(), draw()), (Some(10), Some(11)));
        recorded.rewind();
        assert_eq!((draw(), draw(), draw()), (Some(10), Some(11), Some(12)));
        recorded.rewind();
        assert_eq!(draw(), Some(10));
        assert_eq!(recorded.next(DescriptorId(2), || None), None, "another sequence has values of its own");
    }

    #[test]
    fn a_row_gets_the_same_values_until_it_is_done() {
        let recorded = RecordedValues::default();
        let mut chance = [0.1, 0.2, 0.3].into_iter();
        let mut draw = || recorded.random(|| chance.next().unwrap());
        assert_eq!(draw(), 0.1);
        recorded.row_done();
        assert_eq!(draw(), 0.2);
        recorded.rewind_row();
        assert_eq!((draw(), draw()), (0.2, 0.3));
    }

    #[test]
    fn effects_outside_of_the_transaction_happen_once() {
        let recorded = RecordedValues::default();
        // The row asks for a setval, waits, and is evaluated again.
        assert!(!recorded.was_set(SEQUENCE, 5, true));
        recorded.note_set(SEQUENCE, 5, true);
        recorded.rewind_row();
        assert!(recorded.was_set(SEQUENCE, 5, true));
        assert!(!recorded.was_set(SEQUENCE, 5, true), "it was set once only");
        recorded.rewind();
        assert!(!recorded.was_set(SEQUENCE, 6, true), "another value was not set");
        assert!(recorded.was_set(SEQUENCE, 5, true));
    }

    #[test]
    fn consumed_changes_are_returned_again_in_any_order() {
        let (recorded, call) = (RecordedValues::default(), |slot: &str| vec![Datum::text(slot)]);
        for (slot, rows) in [("a", 1), ("b", 2)] {
            assert_eq!(recorded.published(&call(slot)), None);
            recorded.note_published(call(slot), Datum::Int4(rows));
            assert_eq!(recorded.published(&call(slot)), Some(Datum::Int4(rows)));
        }
        recorded.rewind();
        let again = ["b", "c", "a", "a"].map(|slot| recorded.published(&call(slot)));
        assert_eq!(again, [Some(Datum::Int4(2)), None, Some(Datum::Int4(1)), None]);
    }

    #[test]
    fn a_large_statement_does_not_fill_the_memory() {
        let recorded = RecordedValues::default();
        for i in 0..3 * KEPT_MAX as i64 {
            assert_eq!(recorded.clock(|| i), i);
            recorded.rewind_row();
            assert_eq!(recorded.clock(|| -1), i, "a value is kept at least until its row is done");
            recorded.row_done();
        }
        assert!(recorded.recording.lock().clock.values.len() <= KEPT_MAX + 1);
    }
}
