//! Commands in flight: from before their T1 check until they are applied, or known to be never applied.
//!
//! A read first bumps the timestamp cache, and then looks here. A write first registers here, and then looks at the
//! timestamp cache. So one of the two always sees the other: the write moves above the read, or the read waits for
//! the write.
//!
//! ```text
//!   read   bump cache ─────────────► look here ──► wait ──► snapshot
//!   write             register here ─► look at cache ─► evaluate ─► proposed ─► applied
//! ```

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};

use base::{Key, Span, Timestamp};
use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::Notify;

use crate::proposer::Fate;

/// What a command writes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Footprint {
    /// Single keys.
    pub keys: SmallVec<Key, 1>,
    /// Spans, if the keys are not known in advance.
    pub spans: Vec<Span>,
    /// The anchor whose record it may change.
    pub record: Option<Key>,
    /// The command writes nothing below this timestamp.
    pub bound: Timestamp,
}

/// A command in flight.
pub(crate) struct Command {
    footprint: Footprint,
    bound: Mutex<Timestamp>,
    stage: AtomicU8,
    changed: Notify,
    /// Its effect may wait, to share a log entry with the next one.
    patient: AtomicBool,
    /// A request waits for its fate.
    wanted: AtomicBool,
}

/// Being evaluated, or proposed.
const UNDER_WAY: u8 = 0;
const APPLIED: u8 = 1;
const NOT_APPLIED: u8 = 2;
const UNKNOWN: u8 = 3;

/// Several commands.
pub(crate) type Commands = SmallVec<Arc<Command>, 4>;

impl Command {
    /// What it may write.
    pub(crate) fn footprint(&self) -> &Footprint {
        &self.footprint
    }

    /// The command writes nothing below this timestamp.
    pub(crate) fn bound(&self) -> Timestamp {
        *self.bound.lock()
    }

    /// Raises the bound to `bound`, once the timestamp of the writes is known. It must not be lower than before.
    pub(crate) fn raise_bound(&self, bound: Timestamp) {
        *self.bound.lock() = bound;
    }

    /// Marks the effect as patient. Call it before the effect is proposed, and [`Command::is_wanted`] after that.
    pub(crate) fn set_patient(&self) {
        self.patient.store(true, Ordering::SeqCst);
    }

    /// Whether a request already waits for its fate.
    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted.load(Ordering::SeqCst)
    }

    /// Marks that a request is about to wait for its fate. Returns whether the effect must be hurried.
    pub(crate) fn want(&self) -> bool {
        // Either this call sees that the effect is patient, or the proposing task sees that it is wanted.
        self.wanted.store(true, Ordering::SeqCst);
        self.patient.load(Ordering::SeqCst) && !self.is_settled()
    }

    fn set(&self, stage: u8) {
        // Stages only increase: after the end of the incarnation no request starts to wait again.
        self.stage.fetch_max(stage, Ordering::AcqRel);
        self.changed.notify_waiters();
    }

    /// Whether its fate is known.
    pub(crate) fn is_settled(&self) -> bool {
        self.stage.load(Ordering::Acquire) >= APPLIED
    }

    /// Waits for its fate. Callers use [`crate::leaseholder::Core::fate`], which hurries a patient effect first.
    pub(crate) async fn settled(&self) -> Fate {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            match self.stage.load(Ordering::Acquire) {
                UNDER_WAY => changed.await,
                APPLIED => return Fate::Applied,
                NOT_APPLIED => return Fate::NotApplied,
                _ => return Fate::Unknown,
            }
        }
    }
}

/// Everything in flight in one incarnation.
#[derive(Default)]
pub(crate) struct InFlight {
    /// Reads look at this before they take the mutex.
    count: AtomicUsize,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    keys: BTreeMap<Key, Commands>,
    spans: Vec<(Span, Arc<Command>)>,
    records: BTreeMap<Key, Commands>,
}

/// A registered command that is not proposed yet. Dropping it removes the registration.
pub(crate) struct Registration {
    in_flight: Arc<InFlight>,
    command: Option<Arc<Command>>,
}

impl InFlight {
    /// Registers a command, before its T1 check.
    pub(crate) fn register(self: &Arc<Self>, footprint: Footprint) -> Registration {
        let command = Arc::new(Command {
            bound: Mutex::new(footprint.bound),
            footprint,
            stage: AtomicU8::new(UNDER_WAY),
            changed: Notify::new(),
            patient: AtomicBool::new(false),
            wanted: AtomicBool::new(false),
        });
        self.count.fetch_add(1, Ordering::SeqCst);
        let mut inner = self.inner.lock();
        for key in &command.footprint.keys {
            push(&mut inner.keys, key, &command);
        }
        for span in &command.footprint.spans {
            inner.spans.push((span.clone(), command.clone()));
        }
        if let Some(anchor) = &command.footprint.record {
            push(&mut inner.records, anchor, &command);
        }
        drop(inner);
        Registration { in_flight: self.clone(), command: Some(command) }
    }

    /// Commands that may write one of these keys at or below `limit`.
    pub(crate) fn on_keys<'a>(&self, keys: impl IntoIterator<Item = &'a Key>, limit: Timestamp) -> Commands {
        let mut found = Commands::new();
        if self.count.load(Ordering::SeqCst) != 0 {
            let inner = self.inner.lock();
            for key in keys {
                inner.on_key(key, limit, &mut found);
            }
        }
        found
    }

    /// Commands that may write into the span at or below `limit`.
    pub(crate) fn on_span(&self, span: &Span, limit: Timestamp) -> Commands {
        let mut found = Commands::new();
        if self.count.load(Ordering::SeqCst) != 0 {
            self.inner.lock().on_span(span, limit, &mut found);
        }
        found
    }

    /// The keys of the span that commands may write. `None` if a command does not list them.
    pub(crate) fn keys_in(&self, span: &Span) -> Option<Vec<Key>> {
        let inner = self.inner.lock();
        let keys = inner.keys.range::<Key, _>(&span.start..).map(|(key, _)| key);
        let keys = keys.take_while(|key| **key < span.end).cloned();
        inner.spans.iter().all(|(other, _)| !other.overlaps(span)).then(|| keys.collect())
    }

    /// Commands that may change a record at this anchor.
    pub(crate) fn on_record(&self, anchor: &Key) -> Commands {
        if self.count.load(Ordering::SeqCst) == 0 {
            return Commands::new();
        }
        self.inner.lock().records.get(anchor).cloned().unwrap_or_default()
    }

    /// All other commands that overlap the footprint of `own` or its reads, at any timestamp.
    pub(crate) fn around(&self, own: &Command, reads: &[Span]) -> Commands {
        let mut found = Commands::new();
        let inner = self.inner.lock();
        for key in &own.footprint.keys {
            inner.on_key(key, Timestamp::MAX, &mut found);
        }
        for span in own.footprint.spans.iter().chain(reads) {
            inner.on_span(span, Timestamp::MAX, &mut found);
        }
        if let Some(anchor) = &own.footprint.record {
            found.extend(inner.records.get(anchor).into_iter().flatten().cloned());
        }
        found.retain(|command| !std::ptr::eq(&**command, own));
        found
    }

    /// All commands that may write at or below `limit`.
    pub(crate) fn all(&self, limit: Timestamp) -> Commands {
        let mut found = Commands::new();
        self.inner.lock().on_span(&Span::new(Key::MIN, Key::MAX), limit, &mut found);
        found
    }

    /// The number of commands in flight.
    pub(crate) fn len(&self) -> usize {
        self.count.load(Ordering::SeqCst)
    }

    /// The incarnation is over: every wait ends.
    pub(crate) fn close(&self) {
        let commands: Vec<Arc<Command>> = {
            let inner = self.inner.lock();
            let keys = inner.keys.values().flatten().chain(inner.records.values().flatten());
            keys.chain(inner.spans.iter().map(|(_, command)| command)).cloned().collect()
        };
        for command in commands {
            if command.stage.load(Ordering::Acquire) < APPLIED {
                command.set(UNKNOWN);
            }
        }
    }

    /// The fate of a proposed command is known.
    pub(crate) fn settle(&self, command: &Arc<Command>, fate: Fate) {
        self.remove(command);
        command.set(match fate {
            Fate::Applied => APPLIED,
            Fate::NotApplied => NOT_APPLIED,
            Fate::Unknown => UNKNOWN,
        });
    }

    fn remove(&self, command: &Arc<Command>) {
        let mut inner = self.inner.lock();
        for key in &command.footprint.keys {
            pull(&mut inner.keys, key, command);
        }
        if !command.footprint.spans.is_empty() {
            inner.spans.retain(|(_, other)| !Arc::ptr_eq(other, command));
        }
        if let Some(anchor) = &command.footprint.record {
            pull(&mut inner.records, anchor, command);
        }
        drop(inner);
        self.count.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Inner {
    fn on_key(&self, key: &Key, limit: Timestamp, found: &mut Commands) {
        if let Some(commands) = self.keys.get(key) {
            found.extend(commands.iter().filter(|command| *command.bound.lock() <= limit).cloned());
        }
        for (span, command) in &self.spans {
            if span.contains(key.as_bytes()) && *command.bound.lock() <= limit {
                found.push(command.clone());
            }
        }
    }

    fn on_span(&self, span: &Span, limit: Timestamp, found: &mut Commands) {
        if span.is_empty() {
            return;
        }
        let within = (Bound::Included(&span.start), Bound::Excluded(&span.end));
        for commands in self.keys.range::<Key, _>(within).map(|(_, commands)| commands) {
            found.extend(commands.iter().filter(|command| *command.bound.lock() <= limit).cloned());
        }
        for (other, command) in &self.spans {
            if other.overlaps(span) && *command.bound.lock() <= limit {
                found.push(command.clone());
            }
        }
    }
}

fn push(map: &mut BTreeMap<Key, Commands>, key: &Key, command: &Arc<Command>) {
    match map.get_mut(key) {
        Some(commands) => commands.push(command.clone()),
        None => {
            let mut commands = Commands::new();
            commands.push(command.clone());
            map.insert(key.clone(), commands);
        }
    }
}

fn pull(map: &mut BTreeMap<Key, Commands>, key: &Key, command: &Arc<Command>) {
    if let Some(commands) = map.get_mut(key) {
        commands.retain(|other| !Arc::ptr_eq(other, command));
        if commands.is_empty() {
            map.remove(key);
        }
    }
}

impl Registration {
    /// The command.
    pub(crate) fn command(&self) -> &Arc<Command> {
        self.command.as_ref().expect("taken only with the guard itself")
    }

    /// The command is being proposed. From now on [`InFlight::settle`] must be called once its fate is known.
    pub(crate) fn into_proposed(mut self) -> Arc<Command> {
        self.command.take().expect("taken only here")
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Some(command) = self.command.take() {
            self.in_flight.settle(&command, Fate::NotApplied);
        }
    }
}
