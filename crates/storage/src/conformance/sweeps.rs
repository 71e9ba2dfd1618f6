//! An engine that is swept shows what a plain engine shows after the same writes (SW1 to SW5).

use std::sync::Arc;

use base::env::Rng;
use base::{Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use proto::{Intent, TxnRef};

use super::{Harness, chance, dump, pick};
use crate::batch::WriteBatch;
use crate::engine::{Cursor, CursorOptions, Engine, Snapshot, Space};
use crate::keys::{intent_key, mvcc_prefix, mvcc_span, user_key_prefix, version_key};
use crate::mvcc::write::{put_intent, put_version, remove_intent};
use crate::mvcc::{ReadAt, ReadError, Reader, VersionMeta, collect};
use crate::sweeps::{Step, Sweep};
use crate::{MemEngine, Op, SweptEngine};

const KEYS: u64 = 8;
/// Under this key in [`Space::Local`] each batch has its number, which tells what a crash has left.
const NUMBER: &[u8] = b"number";

/// Interleaves writes, ingestions, deletions, the phases of steps and crashes at random, and compares reads with those
/// of a plain engine. Returns the number of entries that were moved.
pub fn sweeps_change_no_read(harness: &mut dyn Harness, rng: &Rng) -> u64 {
    let mut disk = harness.create();
    let mut run = Run::new(rng, &disk, Vec::new());
    let mut moved = 0;
    for _ in 0..4 {
        for _ in 0..60 {
            moved += run.act();
            run.check();
        }
        let states = run.into_states();
        disk = harness.crash(disk);
        run = Run::new(rng, &disk, states);
        run.check();
    }
    moved
}

/// The life of a process.
struct Run<'a> {
    rng: &'a Rng,
    swept: SweptEngine,
    plain: MemEngine,
    /// After each batch; the last one is the present.
    states: Vec<State>,
    step: Option<Step>,
    /// A snapshot of the swept engine, and the state at its time.
    earlier: Option<(Arc<dyn Snapshot>, State)>,
}

#[derive(Clone)]
struct State {
    plain: Arc<dyn Snapshot>,
    now: u64,
    /// Reads and writes lie above this (T8).
    gc_threshold: u64,
}

impl<'a> Run<'a> {
    fn new(rng: &'a Rng, disk: &Arc<dyn Engine>, mut states: Vec<State>) -> Run<'a> {
        let swept = SweptEngine::open(disk.clone()).expect("a start");
        let number = swept.get(Space::Local, NUMBER).expect("a read");
        states.truncate(
            number.map_or(0, |bytes| usize::from_be_bytes(bytes[..].try_into().expect("a number"))) + 1,
        );
        let plain = MemEngine::new();
        let mut batch = WriteBatch::new();
        match states.last() {
            Some(state) => dump(&state.plain, &[Space::Mvcc, Space::Local])
                .iter()
                .for_each(|((space, key), value)| batch.put(*space, key, value)),
            None => {
                states.push(State { plain: plain.snapshot().expect("a snapshot"), now: 1, gc_threshold: 0 })
            }
        }
        plain.write(&batch).expect("a write");
        Run { rng, swept, plain, states, step: None, earlier: None }
    }

    fn into_states(self) -> Vec<State> {
        self.states
    }

    fn state(&self) -> State {
        self.states.last().expect("never empty").clone()
    }

    /// Returns the number of entries that were moved.
    fn act(&mut self) -> u64 {
        let rng = self.rng;
        match rng.below(40) {
            0 => self.swept.sync().expect("a sync"),
            1 => self.ingest(),
            2..4 => self.earlier = Some((self.swept.snapshot().expect("a snapshot"), self.state())),
            4..20 => return self.sweep(),
            _ => self.write(),
        }
        0
    }

    fn sweep(&mut self) -> u64 {
        let rng = self.rng;
        let sweep = Sweep {
            span: random_span(rng),
            up_to_ts: at(self.state().now.saturating_sub(rng.below(6))),
            dead_percent_min: *pick(rng, &[0, 0, 50]),
        };
        match self.step.take() {
            None => self.step = self.swept.begin(&sweep).expect("a step"),
            Some(mut step) if chance(rng, 40) => {
                assert!(self.swept.begin(&sweep).expect("a step").is_none(), "two steps run at once");
                step.copy().expect("a copy");
                self.step = chance(rng, 90).then_some(step);
            }
            Some(step) => return step.finish().expect("a step").map_or(0, |progress| progress.moved),
        }
        0
    }

    fn write(&mut self) {
        let rng = self.rng;
        let mut state = self.state();
        state.now += 1;
        let mut batch = WriteBatch::new();
        if chance(rng, 10) {
            state.gc_threshold = state.gc_threshold.max(state.now.saturating_sub(2 + rng.below(30)));
            let (span, bytes_max) = (random_span(rng), *pick(rng, &[40, 10_000]));
            collect(&mut batch, &state.plain, &span, None, at(state.gc_threshold), bytes_max, 1_000)
                .expect("a collection");
        }
        for _ in 0..=rng.below(4) {
            let key = random_key(rng);
            let key = key.as_bytes();
            let value = chance(rng, 70).then(|| rng.next_u64().to_be_bytes());
            let value = value.as_ref().map(|value| &value[..]);
            match rng.below(50) {
                0 => {
                    let (start, end) = mvcc_span(&random_span(rng));
                    batch.delete_range(Space::Mvcc, &start, &end);
                }
                1..3 => put_intent(&mut batch, key, &intent(state.now)),
                3..10 => remove_intent(&mut batch, key),
                10..14 => put_version(&mut batch, key, state.random_ts(rng), TxnId(2), value),
                _ => put_version(&mut batch, key, at(state.now), TxnId(1), value),
            }
        }
        self.apply(batch, state);
    }

    fn apply(&mut self, mut batch: WriteBatch, state: State) {
        batch.put(Space::Local, NUMBER, &self.states.len().to_be_bytes());
        if chance(self.rng, 50) || !self.swept.write_unless_stalled(&batch).expect("a write") {
            self.swept.write(&batch).expect("a write");
        }
        self.plain.write(&batch).expect("a write");
        self.states.push(State { plain: self.plain.snapshot().expect("a snapshot"), ..state });
    }

    fn ingest(&mut self) {
        let mut state = self.state();
        state.now += 1;
        let mut versions = WriteBatch::new();
        for number in (0..KEYS).filter(|_| chance(self.rng, 50)) {
            put_version(&mut versions, key(number).as_bytes(), at(state.now), TxnId(3), Some(b"loaded"));
        }
        let mut writer = self.swept.sorted_writer();
        for op in versions.iter() {
            if let Op::Put { key, value, .. } = op {
                writer.put(key, value).expect("a sorted entry");
            }
        }
        self.swept
            .ingest_ahead(&writer.finish().expect("sorted entries"), &Span::all())
            .expect("an ingestion");
        self.plain.write(&versions).expect("a write");
        self.apply(WriteBatch::new(), state);
        // Else a crash could leave a state that has no number.
        self.swept.sync().expect("a sync");
    }

    fn check(&self) {
        compare(self.rng, &self.swept.snapshot().expect("a snapshot"), &self.state());
        if let Some((snapshot, state)) = self.earlier.as_ref().filter(|_| chance(self.rng, 30)) {
            compare(self.rng, snapshot, state);
        }
    }
}

impl State {
    fn random_ts(&self, rng: &Rng) -> Timestamp {
        let ages = self.now - self.gc_threshold;
        at(self.now - rng.below(if chance(rng, 50) { ages.min(4) } else { ages }))
    }
}

fn compare(rng: &Rng, swept: &Arc<dyn Snapshot>, state: &State) {
    let both = [swept, &state.plain];
    let [found, expected] = both.map(|snapshot| dump(snapshot, &[Space::Mvcc]));
    assert_eq!(found, expected, "all entries");

    let span = random_span(rng);
    let read_ts = state.random_ts(rng);
    let key = random_key(rng);
    let target =
        if chance(rng, 50) { intent_key(key.as_bytes()) } else { version_key(key.as_bytes(), read_ts) };
    let [found, expected] = both.map(|snapshot| snapshot.get(Space::Mvcc, &target).expect("a read"));
    assert_eq!(found, expected, "the entry {target:?}");
    let [found, expected] = both.map(|snapshot| rest_of_key(&**snapshot, &target));
    assert_eq!(found, expected, "a point cursor from {target:?}");
    let seed = rng.next_u64();
    let [found, expected] = both.map(|snapshot| random_walk(&Rng::new(seed), &**snapshot, &span));
    assert_eq!(found, expected, "a cursor in {span}");

    let read_at = ReadAt::up_to(read_ts, at(read_ts.wall + *pick(rng, &[0, 0, 2])));
    let reverse = chance(rng, 50);
    let mut readers = both.map(|snapshot| Reader::new(snapshot.clone()));
    if chance(rng, 50) {
        readers[0] = readers[0].sharing_cursor(&Span::all());
        // The shared cursor has served a later read.
        drop(rows(&readers[0], &span, reverse, ReadAt::exactly(at(state.now))));
    }
    let [found, expected] = readers.each_ref().map(|reader| rows(reader, &span, reverse, read_at));
    assert_eq!(found, expected, "a scan of {span} at {read_ts}");
    let upto = at(read_ts.wall + rng.below(4));
    let [found, expected] = readers.map(|mut reader| reader.conflict_in(&span, read_ts, upto, None, 100));
    assert_eq!(found, expected, "a validation of {span} from {read_ts}");
}

type Entry = (Vec<u8>, Vec<u8>);

fn entry(cursor: &dyn Cursor) -> Option<Entry> {
    cursor.valid().then(|| (cursor.key().to_vec(), cursor.value().to_vec()))
}

/// What a point cursor shows of a user key, from this entry on.
fn rest_of_key(snapshot: &dyn Snapshot, target: &[u8]) -> Vec<Entry> {
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::point()).expect("a cursor");
    let mut entries = Vec::new();
    let mut more = cursor.seek(target).expect("a seek");
    while more && user_key_prefix(cursor.key()) == user_key_prefix(target) {
        entries.extend(entry(&*cursor));
        more = cursor.next().expect("a step");
    }
    entries
}

/// Where a cursor is after each of some random moves.
fn random_walk(rng: &Rng, snapshot: &dyn Snapshot, span: &Span) -> Vec<Option<Entry>> {
    let (lower, upper) = mvcc_span(span);
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(lower, upper)).expect("a cursor");
    let mut places = Vec::new();
    for _ in 0..12 {
        let target = mvcc_prefix(random_key(rng).as_bytes());
        let moved = match rng.below(if cursor.valid() { 16 } else { 4 }) {
            0 => cursor.seek_to_first(),
            1 => cursor.seek_to_last(),
            2 => cursor.seek(&target),
            3 => cursor.seek_before(&target),
            4..10 => cursor.next(),
            _ => cursor.prev(),
        };
        moved.expect("a move");
        places.push(entry(&*cursor));
    }
    places
}

fn rows(
    reader: &Reader,
    span: &Span,
    reverse: bool,
    at: ReadAt,
) -> Result<Vec<(Entry, VersionMeta)>, ReadError> {
    let mut scan = reader.scan(span, reverse, at)?;
    let mut rows = Vec::new();
    while let Some(row) = scan.next()? {
        rows.push(((row.key.to_vec(), row.value.to_vec()), row.meta));
    }
    Ok(rows)
}

fn at(wall: u64) -> Timestamp {
    Timestamp::new(wall, 0)
}

/// Some are shorter than a timestamp, and some longer than the bounds of horizons.
fn key(number: u64) -> Key {
    Key::from(vec![number as u8; [1, 20, 3, 140][number as usize % 4]])
}

fn random_key(rng: &Rng) -> Key {
    key(rng.below(KEYS))
}

fn random_span(rng: &Rng) -> Span {
    let first = rng.below(KEYS);
    if chance(rng, 40) { Span::all() } else { Span::new(key(first), key(first + 1 + rng.below(KEYS))) }
}

fn intent(wall: u64) -> Intent {
    let txn = TxnRef { id: TxnId(9), age: at(wall), coordinator: NodeId(1), process: ProcessId(1) };
    Intent { txn, number: 1, prepare_ts: at(wall), anchor: key(0), birth: at(wall), value: None }
}
