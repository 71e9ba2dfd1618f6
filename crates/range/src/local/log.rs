//! [`LocalLog`]: a [`Proposer`] that is its own log and state machine, and is controlled by a test.

use std::collections::VecDeque;
use std::sync::Arc;

use base::Timestamp;
use parking_lot::Mutex;
use proto::{BoxFuture, RangeDescriptor};
use storage::Engine;
use tokio::sync::Notify;

use crate::planted::{self, Bug};
use crate::proposer::{Done, Effect, Fate, Proposer};
use crate::state::put_split;

/// Called with the descriptor of each range that was split off.
pub(super) type OnSplit = Box<dyn Fn(RangeDescriptor) + Send + Sync>;

pub(super) struct LocalLog {
    engine: Arc<dyn Engine>,
    on_split: OnSplit,
    state: Mutex<State>,
    changed: Notify,
}

struct Entry {
    number: u64,
    predecessor: u64,
    effect: Effect,
    done: Done,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Entry>,
    /// The number of the newest command.
    last: u64,
    /// The number of the last applied command.
    applied: u64,
    held: bool,
    /// Patient effects wait until another effect comes, or a request waits for them.
    patient: bool,
    /// Entries taken out of the queue whose fate was not reported yet.
    under_way: usize,
    no_lease: bool,
    ended: bool,
}

impl LocalLog {
    pub(super) fn new(engine: Arc<dyn Engine>, on_split: OnSplit) -> LocalLog {
        LocalLog { engine, on_split, state: Mutex::default(), changed: Notify::new() }
    }

    fn write(&self, effect: &Effect) -> storage::Result<()> {
        if let Some(load) = &effect.load {
            storage::mvcc::load::ingest(&*self.engine, load)?;
        }
        let Some(split) = &effect.split else { return self.engine.write(&effect.writes) };
        let mut batch = effect.writes.clone();
        put_split(&mut batch, split);
        self.engine.write(&batch)
    }

    pub(super) fn hold(&self) {
        self.state.lock().held = true;
    }

    pub(super) fn release(&self) {
        self.state.lock().held = false;
        while self.apply_next() {}
    }

    pub(super) fn be_patient(&self) {
        self.state.lock().patient = true;
    }

    pub(super) fn queued(&self) -> usize {
        self.state.lock().queue.len()
    }

    pub(super) async fn until_queued(&self, least: usize) {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if self.queued() >= least {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn set_lease(&self, covers: bool) {
        self.state.lock().no_lease = !covers;
    }

    pub(super) fn end(&self) {
        let lost = {
            let mut state = self.state.lock();
            state.ended = true;
            std::mem::take(&mut state.queue)
        };
        drop(lost);
        self.changed.notify_waiters();
    }

    pub(super) fn apply_next(&self) -> bool {
        self.next(|log, state, entry| {
            if entry.predecessor != state.applied && !planted::on(Bug::ApplyOverGap) {
                return Fate::NotApplied;
            }
            match log.write(&entry.effect) {
                Ok(()) => {
                    state.applied = entry.number;
                    Fate::Applied
                }
                // As in production, the incarnation cannot continue from here.
                Err(_) => Fate::Unknown,
            }
        })
    }

    pub(super) fn refuse_next(&self) -> bool {
        self.next(|_, _, _| Fate::NotApplied)
    }

    pub(super) fn lose_next(&self, applied: bool) -> bool {
        self.next(|log, state, entry| {
            if applied && entry.predecessor == state.applied && log.write(&entry.effect).is_ok() {
                state.applied = entry.number;
            }
            Fate::Unknown
        })
    }

    fn next(&self, decide: impl FnOnce(&LocalLog, &mut State, &Entry) -> Fate) -> bool {
        let (entry, fate, child) = {
            let mut state = self.state.lock();
            let Some(entry) = state.queue.pop_front() else { return false };
            state.under_way += 1;
            let fate = decide(self, &mut state, &entry);
            state.ended |= fate == Fate::Unknown;
            let split = entry.effect.split.as_ref().filter(|_| state.applied == entry.number);
            let child = split.map(|split| split.right.clone());
            (entry, fate, child)
        };
        entry.done.complete(fate);
        if let Some(child) = child {
            (self.on_split)(child);
        }
        self.state.lock().under_way -= 1;
        self.changed.notify_waiters();
        true
    }
}

impl Proposer for LocalLog {
    fn propose(&self, effect: Effect, done: Done) {
        let held = {
            let mut state = self.state.lock();
            if state.ended {
                drop(state);
                done.complete(Fate::NotApplied);
                return;
            }
            // The predecessor is the last queued entry. If the queue is empty the chain is quiet, and continues from
            // the last applied command.
            let predecessor = if state.queue.is_empty() { state.applied } else { state.last };
            state.last += 1;
            let number = state.last;
            let held = state.held || (state.patient && effect.patient);
            state.queue.push_back(Entry { number, predecessor, effect, done });
            held
        };
        self.changed.notify_waiters();
        if !held {
            while self.apply_next() {}
        }
    }

    fn hurry(&self) {
        if !self.state.lock().held {
            while self.apply_next() {}
        }
    }

    fn quiet(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                let changed = self.changed.notified();
                tokio::pin!(changed);
                changed.as_mut().enable();
                {
                    let state = self.state.lock();
                    if state.ended || (state.queue.is_empty() && state.under_way == 0) {
                        return;
                    }
                }
                changed.await;
            }
        })
    }

    fn lease_covers(&self, _ts: Timestamp) -> bool {
        let state = self.state.lock();
        !state.no_lease && !state.ended
    }

    fn ended(&self) -> bool {
        self.state.lock().ended
    }
}
