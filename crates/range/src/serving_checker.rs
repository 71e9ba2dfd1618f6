//! Checks what all ranges of this thread serve, on any node. For the simulator: its clients notice a violation only
//! if they read the right key at the right moment.
//!
//! - A leaseholder serves no timestamp at or above a write of a later leaseholder (T7a). It may still serve what its
//!   lease covers after it was replaced: its successors write above that.
//! - No write is applied that was accepted at or below a timestamp at which another transaction had read the key (T1,
//!   T7).
//! - A leaseholder that writes a key knows of all earlier reads of it, also of those before a split, a merge or a change
//!   of the leader (T7). Most writes lie above such reads by chance, so the rule before this one rarely shows a loss.
//! - A leaseholder grants no lock at or below a timestamp that an earlier one has served (RC5).
//!
//! Without debug assertions, which no release has, all of this does nothing.

use std::sync::Arc;

use base::{GroupId, Timestamp, TxnId};

use crate::chain::Chain;
use crate::commands::Write;
use crate::in_flight::Command;
use crate::leaseholder::Core;
use crate::read::Extent;

#[cfg(debug_assertions)]
mod history {
    use std::cell::RefCell;
    use std::collections::VecDeque;
    use std::sync::Weak;

    use base::map::HashMap;
    use base::{Key, Span};

    use super::{Arc, Chain, Extent, GroupId, Timestamp, TxnId};

    /// Number of remembered reads of spans. A write below a read happens within seconds, if at all.
    const SPANS_MAX: usize = 2_000;

    #[derive(Default)]
    pub struct ServingHistory {
        /// The leaseholders of each Raft group in order, with the lowest timestamp that each has written at.
        leaders: HashMap<GroupId, Vec<(Weak<Chain>, Timestamp)>>,
        /// For each Raft group, the highest timestamp that was served, and by whom.
        highest: HashMap<GroupId, (Timestamp, Weak<Chain>)>,
        points: HashMap<Key, Vec<(Timestamp, Option<TxnId>)>>,
        spans: VecDeque<(Span, Timestamp, Option<TxnId>)>,
        pub wrong: Option<String>,
        pub forgotten_read: Option<String>,
    }

    thread_local! {
        pub static HISTORY: RefCell<Option<ServingHistory>> = const { RefCell::new(None) };
    }

    /// Calls `look` with what was seen, if this thread is watched.
    pub fn with<T>(look: impl FnOnce(&mut ServingHistory) -> T) -> Option<T> {
        HISTORY.with_borrow_mut(|seen| seen.as_mut().map(look))
    }

    impl ServingHistory {
        /// This leaseholder, and those after it.
        pub fn leaders(&mut self, group: GroupId, chain: &Weak<Chain>) -> &mut [(Weak<Chain>, Timestamp)] {
            let leaders = self.leaders.entry(group).or_default();
            let place = leaders.iter().position(|(leader, _)| leader.ptr_eq(chain));
            let place = place.unwrap_or_else(|| {
                leaders.push((chain.clone(), Timestamp::MAX));
                leaders.len() - 1
            });
            &mut leaders[place..]
        }

        pub fn serves(&mut self, group: GroupId, chain: &Arc<Chain>, read_ts: Timestamp) {
            let highest = self.highest.entry(group).or_default();
            if read_ts > highest.0 {
                *highest = (read_ts, Arc::downgrade(chain));
            }
            self.covers(group, chain, read_ts);
        }

        pub fn covers(&mut self, group: GroupId, chain: &Arc<Chain>, read_ts: Timestamp) {
            let leaders = self.leaders(group, &Arc::downgrade(chain));
            if let Some((_, at)) = leaders[1..].iter().find(|(_, written)| *written <= read_ts) {
                let wrong = format!(
                    "{group} is read at {read_ts}, but a later leaseholder has written at {at} (T7a)"
                );
                self.wrong.get_or_insert(wrong);
            }
        }

        pub fn grants(&mut self, group: GroupId, chain: &Arc<Chain>, now: Timestamp) {
            let Some((served, by)) = self.highest.get(&group).filter(|(served, _)| *served >= now).cloned()
            else {
                return;
            };
            if self.leaders(group, &Arc::downgrade(chain)).iter().all(|(leader, _)| !leader.ptr_eq(&by)) {
                let wrong = format!(
                    "{group} grants a lock at {now}, but an earlier leaseholder served {served} (RC5)"
                );
                self.wrong.get_or_insert(wrong);
            }
        }

        pub fn writes(&mut self, group: GroupId, chain: &Weak<Chain>, at: Timestamp) {
            let lowest = &mut self.leaders(group, chain)[0].1;
            *lowest = at.min(*lowest);
        }

        pub fn read(&mut self, extent: Extent<'_>, read_ts: Timestamp, owner: Option<TxnId>) {
            match extent {
                Extent::Keys(keys) => {
                    for key in keys {
                        let reads = self.points.entry(key.clone()).or_default();
                        // Keep the highest read of two different readers: at least one of them is not the writer.
                        match reads.iter_mut().find(|(_, reader)| *reader == owner) {
                            Some((at, _)) => *at = read_ts.max(*at),
                            None => reads.push((read_ts, owner)),
                        }
                        reads.sort_by_key(|read| std::cmp::Reverse(*read));
                        reads.truncate(2);
                    }
                }
                Extent::Spans(spans) => {
                    self.spans.extend(spans.iter().map(|span| (span.clone(), read_ts, owner)));
                    let more = self.spans.len().saturating_sub(SPANS_MAX);
                    self.spans.drain(..more);
                }
            }
        }

        pub fn read_above(&self, key: &Key, at: Timestamp, writer: TxnId) -> Option<Timestamp> {
            let others = |read_ts: Timestamp, reader: Option<TxnId>| read_ts >= at && reader != Some(writer);
            let points = self.points.get(key).into_iter().flatten().copied();
            let spans = self
                .spans
                .iter()
                .filter(|(span, read_ts, _)| *read_ts >= at && span.contains(key.as_bytes()));
            points
                .chain(spans.map(|(_, read_ts, reader)| (*read_ts, *reader)))
                .find(|(read_ts, reader)| others(*read_ts, *reader))
                .map(|(read_ts, _)| read_ts)
        }
    }
}

/// Starts to watch this thread.
#[cfg(debug_assertions)]
pub fn watch() {
    history::HISTORY.set(Some(history::ServingHistory::default()));
}

/// Whether this thread is watched. Then exports also compare each shortcut with its scan (B4).
#[inline]
pub(crate) fn is_watching() -> bool {
    #[cfg(debug_assertions)]
    return history::with(|_| ()).is_some();
    #[cfg(not(debug_assertions))]
    false
}

/// The first violation.
#[cfg(debug_assertions)]
pub fn wrong() -> Option<String> {
    history::with(|seen| seen.wrong.clone()).flatten()
}

/// The first read since the last call below which a leaseholder would have allowed a write. It is a violation unless a
/// clock was wrong by more than `--max-offset`.
#[cfg(debug_assertions)]
pub fn take_forgotten_read() -> Option<String> {
    history::with(|seen| seen.forgotten_read.take()).flatten()
}

/// This incarnation grants a read lease. It does not count for RC5: a transfer of the leadership takes it back.
#[inline]
pub(crate) fn leases(_group: GroupId, _chain: &Arc<Chain>, _until: Timestamp) {
    #[cfg(debug_assertions)]
    history::with(|seen| seen.covers(_group, _chain, _until));
}

/// This incarnation serves a read under its lease.
#[inline]
pub(crate) fn serves(_group: GroupId, _chain: &Arc<Chain>, _read_ts: Timestamp) {
    #[cfg(debug_assertions)]
    history::with(|seen| seen.serves(_group, _chain, _read_ts));
}

/// This incarnation grants a lock while its clock shows `now`.
#[inline]
pub(crate) fn grants(_group: GroupId, _chain: &Arc<Chain>, _now: Timestamp) {
    #[cfg(debug_assertions)]
    history::with(|seen| seen.grants(_group, _chain, _now));
}

/// Keys or spans were read.
#[inline]
pub(crate) fn read(_extent: Extent<'_>, _read_ts: Timestamp, _owner: Option<TxnId>) {
    #[cfg(debug_assertions)]
    history::with(|seen| seen.read(_extent, _read_ts, _owner));
}

/// Called once a write is applied.
type Applied = Box<dyn FnOnce() + Send>;

/// A write is accepted. Returns what to do once it is applied.
#[cfg(debug_assertions)]
pub(crate) fn accepts<W: Write>(core: &Core, command: &W, registered: &Command) -> Option<Applied> {
    let wanted = command.wanted_locks()?;
    let (group, at) = (core.id, registered.bound());
    let chain = Arc::downgrade(&core.chain);
    let read = history::with(|seen| {
        // Register it among the leaseholders now: the next one may serve before this write is applied.
        seen.leaders(group, &chain);
        let mut keys = wanted.keys.iter().map(|(key, _)| *key);
        keys.find_map(|key| Some((key.clone(), seen.read_above(key, at, wanted.txn.id)?)))
    })?;
    let wrong = read
        .map(|(key, read_ts)| format!("{key} is written at {at}, and was read at {read_ts} before (T1, T7)"));
    let thresholds = *core.thresholds.lock();
    let forgotten_read = history::with(|seen| {
        wanted.keys.iter().map(|(key, _)| *key).find_map(|key| {
            let cached = core.ts_cache.floor(key.as_bytes(), Some(wanted.txn.id));
            let floor = cached.max(thresholds.closed).max(thresholds.gc);
            let read_ts = seen.read_above(key, floor.next(), wanted.txn.id)?;
            Some(format!("{group} allows writes of {key} above {floor}, but it was read at {read_ts} (T7)"))
        })
    })?;
    Some(Box::new(move || {
        history::with(|seen| {
            seen.writes(group, &chain, at);
            seen.wrong = seen.wrong.take().or(wrong);
            seen.forgotten_read = seen.forgotten_read.take().or(forgotten_read);
        });
    }))
}

/// Nothing is checked.
#[cfg(not(debug_assertions))]
#[inline]
pub(crate) fn accepts<W: Write>(_core: &Core, _command: &W, _registered: &Command) -> Option<Applied> {
    None
}
