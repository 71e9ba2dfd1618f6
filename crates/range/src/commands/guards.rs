//! The validation of [`Guard`]s (RC3, RC4). The caller has raised the timestamp cache over their spans, as for T2.

use std::collections::BTreeMap;

use base::{Key, Span, Timestamp, TxnId};
use proto::{Guard, GuardKind, KvError};
use sql_eval::program::ProgramRunner;
use storage::mvcc::ValidationConflict;
use storage::{ReadAt, Reader};

use super::evaluation::{Intents, too_long};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::watches::LongRead;

/// Checks guards in one step, as a command must. Returns a read that needs a watch first, if there is one.
pub(super) fn check_at_once(
    core: &Core,
    reader: &mut Reader,
    txn: TxnId,
    guards: &[Guard],
    upto: Timestamp,
) -> Result<Option<LongRead>, KvError> {
    for (since, spans) in unchanged_spans(guards) {
        if let Some(read) = too_long(core, reader, txn, &spans, since, upto)? {
            return Ok(Some(read));
        }
    }
    let mut others = GuardCheck::new(core, txn, guards, upto);
    while !others.turn(reader)? {}
    Ok(None)
}

/// Checks guards of any length.
pub(super) async fn check_in_turns(
    core: &Core,
    reader: &mut Reader,
    txn: TxnId,
    guards: &[Guard],
    upto: Timestamp,
) -> Result<(), KvError> {
    for (since, spans) in unchanged_spans(guards) {
        super::validate::check(core, reader, &LongRead { txn, spans, since, upto }).await?;
        admission::yield_point().await;
    }
    let mut others = GuardCheck::new(core, txn, guards, upto);
    while !others.turn(reader)? {
        admission::yield_point().await;
    }
    Ok(())
}

/// For each timestamp, the spans that must be unchanged since then: disjoint, and in key order, as those of a read set.
fn unchanged_spans(guards: &[Guard]) -> BTreeMap<Timestamp, Vec<Span>> {
    let mut all: BTreeMap<Timestamp, Vec<Span>> = BTreeMap::new();
    for guard in guards.iter().filter(|guard| matches!(guard.kind, GuardKind::Unchanged)) {
        all.entry(guard.since).or_default().push(guard.span.clone());
    }
    for spans in all.values_mut() {
        spans.sort_unstable_by(|a, b| a.start.cmp(&b.start));
        spans.dedup_by(|next, last| {
            let overlaps = next.start < last.end;
            if overlaps && next.end > last.end {
                last.end = next.end.clone();
            }
            overlaps
        });
    }
    all
}

/// A validation of the guards of the other kinds up to one timestamp, in turns.
struct GuardCheck<'a> {
    core: &'a Core,
    txn: TxnId,
    upto: Timestamp,
    guards: std::slice::Iter<'a, Guard>,
    /// The guard that the last turn has not finished, and the rest of its span.
    rest: Option<(&'a Guard, Span)>,
    intents: Intents,
}

impl<'a> GuardCheck<'a> {
    fn new(core: &'a Core, txn: TxnId, guards: &'a [Guard], upto: Timestamp) -> GuardCheck<'a> {
        GuardCheck { core, txn, upto, guards: guards.iter(), rest: None, intents: Intents::new() }
    }

    /// Checks some of the guards. Returns whether all hold, or else that more turns are needed.
    ///
    /// # Errors
    /// `Conflict` if one does not hold. `Intents` if that depends on undecided transactions.
    fn turn(&mut self, reader: &mut Reader) -> Result<bool, KvError> {
        let settings = &self.core.settings;
        let keys_max = (settings.scan_rows_per_turn as usize).max(1);
        for _ in 0..keys_max {
            let next =
                self.rest.take().or_else(|| self.guards.next().map(|guard| (guard, guard.span.clone())));
            let Some((guard, span)) = next.filter(|_| self.intents.len() < settings.intents_max) else {
                let intents = std::mem::take(&mut self.intents);
                return if intents.is_empty() { Ok(true) } else { Err(KvError::Intents(intents)) };
            };
            self.rest = self.check(reader, guard, &span, keys_max)?.map(|rest| (guard, rest));
            if !span.is_point() && !matches!(guard.kind, GuardKind::Unchanged) {
                break;
            }
        }
        Ok(false)
    }

    /// Checks a guard in the first part of a span, and returns the rest.
    fn check(
        &mut self,
        reader: &mut Reader,
        guard: &Guard,
        span: &Span,
        keys_max: usize,
    ) -> Result<Option<Span>, KvError> {
        match guard.kind {
            GuardKind::Unchanged => return Ok(None),
            GuardKind::Locked => return self.check_lock(&span.start, guard.since).map(|()| None),
            GuardKind::Absent => return self.check_absent(reader, &span.start).map(|()| None),
            GuardKind::Present | GuardKind::Unmatched(_) => {}
        }
        // The search stops at each key that was written, since most writes do not matter.
        let (met, rest) = reader
            .conflict_in_part(span, guard.since, self.upto, Some(self.txn), 1, keys_max)
            .map_err(|e| e.into_kv(self.core.id))?;
        let key = match met {
            None => return Ok(rest),
            Some(ValidationConflict::Version { key, .. }) => key,
            Some(ValidationConflict::Intents(mut intents)) => intents.swap_remove(0).0,
        };
        self.check_writes(reader, guard, &key)?;
        Ok(Some(Span::new(key.next(), span.end.clone())).filter(|rest| !rest.is_empty()))
    }

    /// Looks at each value that other transactions have written to a key.
    fn check_writes(&mut self, reader: &mut Reader, guard: &Guard, key: &Key) -> Result<(), KvError> {
        let group = self.core.id;
        let conflict = |at| Err(KvError::Conflict { key: key.clone(), at });
        let history = reader.history(key.as_bytes(), guard.since).map_err(|e| e.into_kv(group))?;
        // A counter gets many versions while a transaction refers to its row.
        let written =
            if matches!(guard.kind, GuardKind::Present) { &history.deletions } else { &history.versions };
        for version in written.iter().filter(|it| it.ts <= self.upto && it.txn != self.txn) {
            let at = ReadAt { own: Some(self.txn), ..ReadAt::up_to(version.ts, version.ts) };
            let value = reader.get_ref(key.as_bytes(), &at).map_err(|e| e.into_kv(group))?;
            if breaks(guard, key, value)? {
                return conflict(version.ts);
            }
        }
        let intent = history.intent.filter(|it| it.txn.id != self.txn && it.prepare_ts <= self.upto);
        let Some(intent) = intent else { return Ok(()) };
        if !breaks(guard, key, intent.value.as_deref())? {
            return Ok(());
        }
        // A decided intent is read as the version that it becomes.
        let head = reader.settled_head(key.as_bytes(), self.txn).map_err(|e| e.into_kv(group))?;
        self.intents.extend(head.intent.map(|intent| (key.clone(), storage::mvcc::blocker(intent))));
        match head.newest.filter(|newest| newest.txn == intent.txn.id) {
            Some(newest) if guard.since < newest.ts && newest.ts <= self.upto => conflict(newest.ts),
            _ => Ok(()),
        }
    }

    fn check_absent(&mut self, reader: &mut Reader, key: &Key) -> Result<(), KvError> {
        let at = ReadAt { own: Some(self.txn), ..ReadAt::up_to(self.upto, self.upto) };
        match reader.get_ref(key.as_bytes(), &at).map_err(|e| e.into_kv(self.core.id)) {
            Ok(None) => Ok(()),
            // No other timestamp helps.
            Ok(Some(_)) => Err(KvError::Conflict { key: key.clone(), at: Timestamp::MAX }),
            Err(KvError::Intents(intents)) => {
                self.intents.extend(intents);
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    fn check_lock(&self, key: &Key, since: Timestamp) -> Result<(), KvError> {
        // First, so that the next holder gets the lock above this validation (RC5).
        self.core.update_clock(self.upto)?;
        let granted = self.core.locks.held_since(self.txn, key);
        if granted.is_some_and(|granted| granted <= since) || planted::on(Bug::IgnoreLostLock) {
            return Ok(());
        }
        base::sometimes!("a commit found that one of its locks was lost");
        Err(KvError::Conflict { key: key.clone(), at: Timestamp::MAX })
    }
}

/// Whether a write of this value ends what the guard demands. `None` is a deletion.
fn breaks(guard: &Guard, key: &Key, value: Option<&[u8]>) -> Result<bool, KvError> {
    Ok(match (&guard.kind, value) {
        (GuardKind::Present, value) => value.is_none(),
        (GuardKind::Unmatched(_), None) => false,
        // The row of a newer definition of the table may be unreadable.
        (GuardKind::Unmatched(program), Some(value)) => {
            ProgramRunner::new(program.clone())?.push(key.as_bytes(), value).unwrap_or(true)
        }
        (GuardKind::Unchanged | GuardKind::Locked | GuardKind::Absent, _) => true,
    })
}
