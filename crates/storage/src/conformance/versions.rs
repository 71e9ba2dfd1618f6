//! Checks of versions, intents and garbage collection against the model.

use std::sync::Arc;

use base::env::Rng;
use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use proto::{Decision, Intent, TxnRecord};

use super::model::{Model, Scanned, random_read, random_span, random_ts, random_txn, random_user_key};
use super::{Harness, chance, pick};
use crate::batch::WriteBatch;
use crate::engine::{Engine, Snapshot};
use crate::mvcc::{Decided, ReadAt, Reader, ValidationConflict, collect, write};
use crate::overlay::Pending;

pub fn reads_agree_with_the_model(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    for _ in 0..25 {
        let mut batch = WriteBatch::new();
        for _ in 0..=rng.below(12) {
            model.write_something(rng, &mut batch);
        }
        engine.write(&batch).expect("a write");
        if chance(rng, 20) {
            engine.sync().expect("a sync");
        }
        compare(&engine.snapshot().expect("a snapshot"), &model, rng, 12);
    }
}

pub fn an_overlay_agrees_with_the_model(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    let mut pending = Pending::new();
    let mut in_flight = std::collections::VecDeque::new();
    for number in 0..40 {
        let mut batch = WriteBatch::new();
        for _ in 0..=rng.below(8) {
            model.write_something(rng, &mut batch);
        }
        assert!(pending.add(number, &batch));
        in_flight.push_back((number, batch));
        while in_flight.len() > rng.below(5) as usize {
            let (number, batch) = in_flight.pop_front().expect("it is not empty");
            engine.write(&batch).expect("a write");
            pending.retire(number, &batch);
        }
        compare(&pending.over(engine.snapshot().expect("a snapshot")), &model, rng, 8);
        assert_eq!(pending.is_empty(), in_flight.is_empty());
    }
    let mut batch = WriteBatch::new();
    batch.delete_range(crate::Space::Mvcc, b"a", b"b");
    assert!(!pending.add(99, &batch));
}

/// All kinds of reads, with random parameters.
fn compare(snapshot: &Arc<dyn Snapshot>, model: &Model, rng: &Rng, times: usize) {
    let mut reader = Reader::new(snapshot.clone());
    for _ in 0..times {
        let at = random_read(rng);
        let key = random_user_key(rng);
        let k = key.as_bytes();
        let expected = model.get(&key, &at).map(|found| found.map(|(value, _)| value));
        assert_eq!(reader.get(k, &at), expected, "get {key} {at:?}");

        let head = reader.head(k).expect("a read");
        let newest = model.versions_of(&key).next();
        assert_eq!(head.intent.as_ref(), model.intents.get(&key));
        assert_eq!(reader.intent(k).expect("a read"), head.intent);
        assert_eq!(head.newest, newest.map(|(meta, _)| meta));
        let version = reader.newest(k).expect("a read");
        assert_eq!(version.map(|v| (v.meta, v.value)), newest.map(|(m, v)| (m, v.clone())));

        let after = random_ts(rng);
        let history = reader.history(k, after).expect("a read");
        assert_eq!(history.intent, head.intent);
        let versions: Vec<_> = model.versions_of(&key).map(|(m, _)| m).filter(|m| m.ts > after).collect();
        assert_eq!(history.versions, versions, "history of {key} after {after}");

        let span = random_span(rng);
        for reverse in [false, true] {
            let found = scanned(&reader, &span, reverse, at);
            assert_eq!(found, model.scan(&span, reverse, &at), "scan {span} {reverse} {at:?}");
        }

        let (after, upto) = (at.read_ts, at.uncertainty_limit);
        let met = reader.conflict_in(&span, after, upto, at.own, 100).expect("a validation");
        assert_eq!(met, model.conflict_in(&span, after, upto, at.own), "{span} in ({after}, {upto}]");
        let (mut left, mut intents, mut version) = (Some(span.clone()), Vec::new(), None);
        while let Some(part) = left.take().filter(|_| version.is_none()) {
            let part = reader.conflict_in_part(&part, after, upto, at.own, 100, 2).expect("a part of one");
            match part.0 {
                Some(ValidationConflict::Intents(met)) => intents.extend(met),
                met => version = met,
            }
            left = part.1;
        }
        let by_parts = version.or((!intents.is_empty()).then_some(ValidationConflict::Intents(intents)));
        assert_eq!(met, by_parts, "two keys at a time: {span} in ({after}, {upto}]");

        let intents = reader.intents_in(&span, at.own, 100).expect("a read");
        let expected: Vec<_> = model
            .intents
            .iter()
            .filter(|(key, intent)| {
                span.contains(key.as_bytes()) && at.own.is_none_or(|own| own == intent.txn.id)
            })
            .map(|(key, intent)| (key.clone(), intent.clone()))
            .collect();
        assert_eq!(intents, expected, "intents in {span}");
    }
}

/// T8: collection changes no read at or above the threshold, and leaves at most the visible version below it.
pub fn collection_changes_no_read_above_its_threshold(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    let mut batch = WriteBatch::new();
    for _ in 0..150 {
        model.write_something(rng, &mut batch);
    }
    engine.write(&batch).expect("a write");
    let threshold = random_ts(rng);
    let mut span = random_span(rng);
    let all = span.clone();
    let mut collected = 0;
    loop {
        let mut batch = WriteBatch::new();
        let snapshot = engine.snapshot().expect("a snapshot");
        // Collect a few versions at a time, so that some steps end within a key.
        let step =
            collect(&mut batch, &snapshot, &span, None, threshold, 80, usize::MAX).expect("a collection");
        engine.write(&batch).expect("a write");
        assert_eq!(batch.len() as u64, step.versions);
        collected += step.versions;
        // After every step, reads must be correct.
        check_reads_from(&engine, &model, threshold, rng);
        match step.resume {
            Some(start) => span = Span::new(start, span.end),
            None => break,
        }
    }
    let mut reader = Reader::new(engine.snapshot().expect("a snapshot"));
    let mut left = 0;
    for key in model.keys(&Span::all()) {
        let versions = reader.history(key.as_bytes(), Timestamp::ZERO).expect("a read").versions;
        left += versions.len();
        if all.contains(key.as_bytes()) {
            let old = versions.iter().filter(|version| version.ts <= threshold).count();
            let visible =
                reader.get(key.as_bytes(), &ReadAt { own: own(&model, &key), ..ReadAt::exactly(threshold) });
            let visible = visible.expect("a transaction's own intent does not block it").is_some();
            assert_eq!(old, usize::from(visible), "only what is visible at {threshold} is left of {key}");
        } else {
            assert_eq!(versions.len(), model.versions_of(&key).count(), "{key} is outside");
        }
    }
    assert_eq!(left as u64 + collected, model.versions.len() as u64);
}

fn own(model: &Model, key: &Key) -> Option<TxnId> {
    model.intents.get(key).map(|intent| intent.txn.id)
}

fn check_reads_from(engine: &Arc<dyn Engine>, model: &Model, threshold: Timestamp, rng: &Rng) {
    let mut reader = Reader::new(engine.snapshot().expect("a snapshot"));
    for key in model.keys(&Span::all()) {
        let read_ts = threshold.max(random_ts(rng));
        let at = ReadAt { own: own(model, &key), ..ReadAt::exactly(read_ts) };
        let expected = model.get(&key, &at).map(|found| found.map(|(value, _)| value));
        assert_eq!(
            reader.get(key.as_bytes(), &at),
            expected,
            "{key} at {read_ts} collected below {threshold}"
        );
    }
}

/// Old intents are returned in pages and without their values. Intents of transactions that the caller knows are
/// skipped.
pub fn old_intents_are_found(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    let mut batch = WriteBatch::new();
    for _ in 0..100 {
        model.write_something(rng, &mut batch);
    }
    engine.write(&batch).expect("a write");
    let reader = Reader::new(engine.snapshot().expect("a snapshot"));
    let (all, before, known) = (random_span(rng), random_ts(rng), random_txn(rng));
    let mut found = Vec::new();
    let mut seen = 0;
    let mut span = all.clone();
    loop {
        let page = reader.old_intents(&span, before, 2, &|txn| txn == known).expect("a read");
        found.extend(page.found);
        seen += page.seen;
        match page.resume {
            Some(start) => span = Span::new(start, span.end),
            None => break,
        }
    }
    let inside = model.intents.into_iter().filter(|(key, _)| all.contains(key.as_bytes()));
    let inside: Vec<_> = inside.collect();
    assert_eq!(seen, inside.len() as u64);
    let old = inside.into_iter().filter(|(_, intent)| intent.txn.id != known && intent.birth < before);
    let old: Vec<_> = old.map(|(key, intent)| (key, Intent { value: None, ..intent })).collect();
    assert_eq!(found, old);
}

/// Resolving turns exactly the intents of one transaction into versions, or removes them, in several steps.
pub fn resolving_is_exact(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    let mut batch = WriteBatch::new();
    for _ in 0..150 {
        model.write_something(rng, &mut batch);
    }
    let record = TxnRecord::Aborted { birth: Timestamp::new(1, 0) };
    write::put_record(&mut batch, b"a", TxnId(1), &record);
    write::put_record(&mut batch, b"b", TxnId(2), &record);
    engine.write(&batch).expect("a write");

    let txn = random_txn(rng);
    let commit_ts = Timestamp::new(40 + rng.below(2), 0);
    let late = random_ts(rng);
    let decision =
        *pick(rng, &[Decision::Aborted, Decision::Committed(commit_ts), Decision::Committed(late)]);
    let number = chance(rng, 50).then(|| rng.below(2) as u32);
    let all = random_span(rng);
    let mut span = all.clone();
    let mut resolved = 0;
    loop {
        let mut batch = WriteBatch::new();
        let snapshot = engine.snapshot().expect("a snapshot");
        let step = write::resolve_span(&mut batch, &snapshot, &span, txn, decision, number, 2)
            .expect("a resolution");
        engine.write(&batch).expect("a write");
        resolved += step.intents;
        match step.resume {
            Some(start) => span = Span::new(start, span.end),
            None => break,
        }
    }
    let gone: Vec<_> = model
        .intents
        .iter()
        .filter(|(key, intent)| {
            all.contains(key.as_bytes()) && intent.txn.id == txn && number.is_none_or(|n| n == intent.number)
        })
        .map(|(key, intent)| (key.clone(), intent.clone()))
        .collect();
    assert_eq!(resolved, gone.len() as u64);
    for (key, intent) in gone {
        model.intents.remove(&key);
        if let Decision::Committed(ts) = decision
            && intent.prepare_ts <= ts
        {
            model.versions.insert((key, std::cmp::Reverse(ts)), (txn, intent.value));
        }
    }
    let snapshot = engine.snapshot().expect("a snapshot");
    compare(&snapshot, &model, rng, 20);

    let reader = Reader::new(snapshot.clone());
    assert_eq!(reader.record(b"a", TxnId(1)).expect("a read"), Some(record.clone()));
    assert_eq!(reader.record(b"a", TxnId(2)).expect("a read"), None);
    let b = (Key::from(&b"b"[..]), TxnId(2), record.clone());
    assert_eq!(
        reader.records_in(&Span::new(b.0.clone(), Key::MAX), 10).expect("a read"),
        std::slice::from_ref(&b)
    );

    let birth = Timestamp::new(1, 0);
    let old = reader.old_records(&Span::all(), birth.next(), 1).expect("a read");
    assert_eq!(
        (old.found.len(), old.resume),
        (1, Some(b.0.clone())),
        "the next page starts at the next anchor"
    );
    let young = reader.old_records(&Span::all(), birth, 1).expect("a read");
    assert_eq!((young.found, young.seen), (vec![], 2));

    // Clearing a span leaves the records, and everything outside of the span.
    let mut batch = WriteBatch::new();
    write::clear_span(&mut batch, &snapshot, &all).expect("a clearing");
    write::remove_record(&mut batch, b"a", TxnId(1));
    engine.write(&batch).expect("a write");
    model.versions.retain(|(key, _), _| !all.contains(key.as_bytes()));
    model.intents.retain(|key, _| !all.contains(key.as_bytes()));
    let snapshot = engine.snapshot().expect("a snapshot");
    compare(&snapshot, &model, rng, 20);
    assert_eq!(Reader::new(snapshot).records_in(&Span::all(), 10).expect("a read"), [b]);
}

/// A reader that knows the decision about a transaction reads the same before and after its intents are resolved.
pub fn a_decided_intent_reads_as_if_resolved(harness: &mut dyn Harness, rng: &Rng) {
    let engine = harness.create();
    let mut model = Model::default();
    let mut batch = WriteBatch::new();
    for _ in 0..100 {
        model.write_something(rng, &mut batch);
    }
    engine.write(&batch).expect("a write");
    let unresolved = engine.snapshot().expect("a snapshot");

    // The commit timestamp lies above every version, as T1 requires. With an early one, some intents are late copies
    // of prepares.
    let txn = random_txn(rng);
    let decision = match rng.below(3) {
        0 => Decision::Aborted,
        1 => Decision::Committed(Timestamp::new(33, 0)),
        _ => {
            let (txns, late) = (&model.versions, random_ts(rng));
            let above = txns.keys().map(|(_, ts)| ts.0).max().unwrap_or(Timestamp::ZERO);
            Decision::Committed(late.max(above.next()))
        }
    };
    let decided = Arc::new(Decided::new(2));
    decided.learn(TxnId(77), Decision::Aborted);
    match decision {
        // Readers do not need the record.
        Decision::Committed(at) if chance(rng, 50) => {
            decided.learn_committed(txn, at);
            assert_eq!(decided.recorded(txn), None);
        }
        decision => {
            decided.learn(txn, decision);
            assert_eq!(decided.recorded(txn), Some(decision));
        }
    }
    let mut batch = WriteBatch::new();
    write::resolve_span(&mut batch, &unresolved, &Span::all(), txn, decision, None, usize::MAX)
        .expect("a resolution");
    engine.write(&batch).expect("a write");
    let resolved = engine.snapshot().expect("a snapshot");

    let mut through = Reader::new(unresolved).with_decided(decided);
    let mut plain = Reader::new(resolved);
    for _ in 0..40 {
        let mut at = random_read(rng);
        if chance(rng, 50) {
            (at.uncertainty_limit, at.moved_limit) = (Timestamp::new(40, 0), Timestamp::new(40, 0));
            at.read_ts = if chance(rng, 50) { at.uncertainty_limit } else { at.read_ts };
        }
        // The transaction was decided, so it does not read any more.
        at.own = at.own.filter(|own| *own != txn);
        let (key, span) = (random_user_key(rng), random_span(rng));
        let k = key.as_bytes();
        assert_eq!(through.get(k, &at), plain.get(k, &at), "get {key} {at:?} {decision:?} of {txn}");
        for reverse in [false, true] {
            let a = scanned(&through, &span, reverse, at);
            let b = scanned(&plain, &span, reverse, at);
            assert_eq!(a, b, "scan {span} {reverse} {at:?} {decision:?} of {txn}");
        }
        let met = |reader: &mut Reader| {
            reader.conflict_in(&span, at.read_ts, at.uncertainty_limit, at.own, 100).expect("a validation")
        };
        assert_eq!(met(&mut through), met(&mut plain), "conflicts in {span} {at:?} {decision:?} of {txn}");
    }
}

fn scanned(reader: &Reader, span: &Span, reverse: bool, at: ReadAt) -> Scanned {
    let mut scan = reader.scan(span, reverse, at).expect("a scan");
    let mut rows = Vec::new();
    let end = loop {
        match scan.next() {
            Ok(Some(row)) => rows.push((Key::from(row.key), Bytes::copy_from_slice(row.value), row.meta)),
            Ok(None) => break Ok(()),
            Err(e) => break Err(e),
        }
    };
    assert_eq!(scan.next(), Ok(None), "a finished scan returns no rows");
    // A visit gives the same, however often it is interrupted.
    const MAX: usize = usize::MAX;
    for (turn, budget, with_keys) in
        [(1, MAX, true), (3, MAX, false), (MAX, MAX, true), (MAX, 1, true), (2, 3, true)]
    {
        let mut scan = reader.scan(span, reverse, at).expect("a scan");
        let mut seen = 0;
        let visited = loop {
            let stopped = scan.visit(with_keys, budget, |key, value| {
                assert_eq!(value, rows[seen].1);
                let expected = rows[seen].0.as_bytes();
                assert_eq!(
                    key,
                    if with_keys { expected.to_vec() } else { crate::keys::mvcc_prefix(expected) }
                );
                seen += 1;
                seen % turn != 0
            });
            match stopped {
                Ok(true) if budget == MAX => assert_eq!(scan.last_key().expect("a key"), rows[seen - 1].0),
                Ok(true) => {
                    let last = scan.last_key().expect("a key");
                    let is_handled = |key: &Key| if reverse { *key >= last } else { *key <= last };
                    assert_eq!(seen, rows.iter().filter(|row| is_handled(&row.0)).count());
                }
                end => break end.map(drop),
            }
        };
        assert_eq!((seen, &visited), (rows.len(), &end), "a visit of {span} at {at:?}");
    }
    Scanned { rows, end }
}
