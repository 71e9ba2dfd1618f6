//! Which jobs a schedule of backups starts.
//!
//! ```text
//!   full ─ increment ─ increment ─┬─ increment ─ increment ─ …      increments go on while a full backup is written
//!                                 └─ full                           it lies at the end of an increment
//! ```
//! With the option `standby` a chain begins with increments, and its first full backup is like the later ones.

use std::time::Duration;

use backup_files::LayerName;
use base::Timestamp;
use base::env::Rng;
use bytes::Bytes;
use datum::error::sqlstate;
use jobs::{Event, JobStatus, NewJob, Planner, Recurrence, Schedule, decode, encode};
use serde::{Deserialize, Serialize};

use crate::backing_up::{Details, Scheduled, Target};
use crate::error::UNDEFINED_FILE;
use crate::{BACKUP, Check, MERGE, Service, Summary, merging, whole_microseconds};

/// An increment ends this long ago. Then it seldom waits for a commit, or makes one move its timestamp.
pub const LAG: Duration = Duration::from_millis(500);
/// The longest pause after a backup that has failed.
const RETRY: Duration = Duration::from_secs(300);
/// An increment that holds up the next one is reported when it is this old.
const SLOW: Duration = Duration::from_secs(60);
/// So many full backups without a check are remembered.
const UNCHECKED_MAX: usize = 64;

/// When the full backup after one at `end` is due. That one was due a moment after its end.
fn next_full(full: Option<&Recurrence>, end: Timestamp) -> Timestamp {
    full.map_or(Timestamp::MAX, |full| full.next(end.add(2 * LAG)))
}

/// The state of a schedule. It is stored by [`State::encode`].
#[derive(Clone, Serialize, Deserialize)]
pub struct State {
    pub target: Target,
    /// When full backups are due. `None`: each backup is one.
    pub full: Option<Recurrence>,
    pub retention: Option<Duration>,
    /// Random. Retention deletes only chains that have it in their names.
    pub owner: u64,
    /// Whether the last full backup has found damage in the backups before it.
    pub is_damaged: bool,
    /// The end of the first of the full backups that have failed since the last good one.
    pub full_failed: Option<Timestamp>,
    /// See [`Scheduled::unchecked`]. The last one is that of the newest full backup.
    unchecked: Vec<Timestamp>,
    chain: Option<Chain>,
    /// The layers that its jobs are writing.
    running: Vec<LayerName>,
    /// It was due when no job could be started.
    is_behind: bool,
    /// Of the last increment, and of the last full backup.
    problems: [Option<String>; 2],
    /// With the option `standby`. It is stored behind the other fields, since cluster version 9.
    #[serde(skip)]
    pub standby: Option<Standby>,
}

/// What only a schedule with the option `standby` has.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Standby {
    /// The chain has no full backup yet. [`Chain::last_full`] only says where it begins.
    lacks_full: bool,
    /// A job merges small increments.
    is_merging: bool,
}

/// A chain to which increments can be added.
#[derive(Clone, Serialize, Deserialize)]
struct Chain {
    /// The layer that ends last.
    tip: LayerName,
    last_full: LayerName,
    next_full: Timestamp,
}

impl State {
    pub fn new(target: Target, full: Option<Recurrence>, retention: Option<Duration>, owner: u64) -> State {
        State {
            target,
            full,
            retention,
            owner,
            is_damaged: false,
            full_failed: None,
            unchecked: Vec::new(),
            chain: None,
            running: Vec::new(),
            is_behind: false,
            problems: [None, None],
            standby: None,
        }
    }

    pub fn encode(&self) -> Bytes {
        self.standby.as_ref().map_or_else(|| encode(self), |standby| encode(&(self, standby)))
    }

    pub fn decode(bytes: &[u8]) -> datum::Result<State> {
        decode(bytes).or_else(|_| {
            let (state, standby): (State, Standby) = decode(bytes)?;
            Ok(State { standby: Some(standby), ..state })
        })
    }

    /// The next increment starts at its end. In a chain that has no layer yet, no manifest has this name.
    pub fn tip(&self) -> Option<&LayerName> {
        self.chain.as_ref().map(|chain| &chain.tip)
    }

    /// For a schedule with the option `standby`: begins a chain whose first increment starts at this moment.
    pub fn begin_chain_at(&mut self, start: Timestamp, rng: &Rng) -> LayerName {
        let first = LayerName::first(start, self.owner, rng.next_u64());
        self.chain = Some(Chain { tip: first.clone(), last_full: first.clone(), next_full: start });
        self.standby.get_or_insert_default().lacks_full = true;
        first
    }

    fn lacks_full(&self) -> bool {
        self.standby.as_ref().is_some_and(|standby| standby.lacks_full)
    }

    /// For CREATE OR REPLACE. The chain goes on if it has the same objects and key; its first job looks whether it is at
    /// the new destination.
    pub fn replace(schedule: &mut Schedule, mut new: State) -> datum::Result<()> {
        let old = State::decode(&schedule.state)?;
        let goes_on =
            old.target.scope == new.target.scope && old.target.key.check() == new.target.key.check();
        if old.standby.is_some() && !(goes_on && new.standby.is_some()) {
            let message = "a schedule for a standby keeps that option and its passphrase";
            return Err(datum::Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint("Drop it, and create another one. The standby then needs a full copy."));
        }
        if goes_on {
            let standby = old.standby.clone().or(new.standby);
            new = State { target: new.target, full: new.full, retention: new.retention, standby, ..old };
            let has_full = !new.lacks_full();
            if let Some(chain) = new.chain.as_mut().filter(|_| has_full) {
                chain.next_full = next_full(new.full.as_ref(), chain.last_full.end);
            }
        } else {
            (new.owner, new.unchecked) = (old.owner, old.unchecked);
            (schedule.protected, schedule.done_until, schedule.last_error) = (None, None, None);
        }
        schedule.state = new.encode();
        Ok(())
    }

    fn start(&mut self, schedule: &Schedule, layer: LayerName) -> NewJob {
        let follows = match &self.chain {
            Some(chain) if chain.tip.chain != layer.chain => Vec::new(),
            Some(chain) if self.lacks_full() && chain.tip.is_full() => Vec::new(),
            Some(chain) if self.lacks_full() || chain.tip == chain.last_full => vec![chain.tip.clone()],
            Some(chain) => vec![chain.tip.clone(), chain.last_full.clone()],
            None => Vec::new(),
        };
        let what = if layer.is_full() { "full backup" } else { "increment" };
        let is_routine = !layer.is_full() || self.full.is_none();
        // A job that expires anything has checked the newest one.
        let unchecked = self.unchecked.split_last().map_or(Vec::new(), |(_, older)| older.to_vec());
        let scheduled = Scheduled { owner: self.owner, retention: self.retention, unchecked };
        self.running.push(layer.clone());
        let details = Details { target: self.target.clone(), layer, follows, schedule: Some(scheduled) };
        details
            .job(format!("{what} of schedule \"{}\": {}", schedule.name(), schedule.description), is_routine)
    }

    /// The next backup, unless the last one still runs.
    fn start_next(&mut self, schedule: &Schedule, now: Timestamp, rng: &Rng) -> Option<NewJob> {
        if self.standby.is_some() && self.chain.is_none() {
            self.begin_chain_at(whole_microseconds(now), rng);
        }
        let layer = match self.chain.as_ref().filter(|_| self.full.is_some()) {
            Some(Chain { tip, .. }) => {
                let end = whole_microseconds(now.sub(LAG)).max(tip.end.add(Duration::from_micros(1)));
                self.running.iter().all(LayerName::is_full).then(|| tip.increment(end, rng.next_u64()))
            }
            None => self
                .running
                .is_empty()
                .then(|| LayerName::first(whole_microseconds(now), self.owner, rng.next_u64())),
        };
        self.is_behind = layer.is_none();
        if self.running.iter().any(|layer| !layer.is_full() && layer.end.add(SLOW) < now) {
            self.problems[0] = Some("the last increment has not ended: see SHOW JOBS".to_owned());
        }
        Some(self.start(schedule, layer?))
    }

    /// The job that merges small increments, if this one ends a period.
    fn start_merge(&mut self, schedule: &Schedule, layer: &LayerName) -> Option<NewJob> {
        let standby =
            self.standby.as_mut().filter(|standby| !standby.is_merging && merging::is_due(layer))?;
        standby.is_merging = true;
        let fulls = self.running.iter().filter(|other| other.is_full());
        let running_fulls = fulls.map(|full| full.end).collect();
        let details = merging::Details { target: self.target.clone(), last: layer.clone(), running_fulls };
        Some(details.job(format!("merge the increments of schedule \"{}\"", schedule.name())))
    }

    /// Takes the end of a job. Returns whether a later moment can be restored now.
    fn note_end(&mut self, job: &JobStatus, details: &Details, now: Timestamp) -> datum::Result<bool> {
        let layer = &details.layer;
        let texts = job.error.iter().chain(&job.warnings).map(|error| error.fields().message.clone());
        self.problems[usize::from(layer.is_full())] = texts.reduce(|all, next| format!("{all}; {next}"));
        let next_full = next_full(self.full.as_ref(), layer.end);
        let has_succeeded = job.state == jobs::State::Succeeded;
        if has_succeeded && layer.is_full() {
            let check = decode::<Summary>(&job.result)?.check;
            (self.is_damaged, self.full_failed) = (check == Check::Damaged, None);
            self.unchecked.pop_if(|_| check == Check::Passed);
            self.unchecked.push(layer.end);
            self.unchecked.drain(..self.unchecked.len().saturating_sub(UNCHECKED_MAX));
        } else if layer.is_full() {
            self.full_failed.get_or_insert(layer.end);
        }
        // CREATE OR REPLACE may have added the option `standby`, and a chain, while a first full backup was written.
        let has_other_chain = self.standby.is_some() && self.chain.is_some();
        if has_succeeded && layer.is_full() && details.follows.is_empty() && !has_other_chain {
            self.chain = Some(Chain { tip: layer.clone(), last_full: layer.clone(), next_full });
            self.problems[0] = None;
            return Ok(true);
        }
        let Some(chain) = self.chain.as_mut().filter(|chain| chain.tip.chain == layer.chain) else {
            return Ok(false);
        };
        // Its old versions are gone, its last layer is, or the cluster has a new id.
        let is_broken = job.error.as_ref().is_some_and(|error| {
            use sqlstate::{DATA_CORRUPTED, OBJECT_NOT_IN_PREREQUISITE_STATE, SNAPSHOT_TOO_OLD};
            matches!(
                error.code(),
                SNAPSHOT_TOO_OLD | UNDEFINED_FILE | DATA_CORRUPTED | OBJECT_NOT_IN_PREREQUISITE_STATE
            )
        });
        match (has_succeeded, layer.is_full()) {
            (true, true) => (chain.last_full, chain.next_full) = (layer.clone(), next_full),
            (true, false) => chain.tip = layer.clone(),
            (false, true) => chain.next_full = next_full.min(now.add(RETRY)),
            (false, false) if is_broken => (self.chain, self.is_behind) = (None, true),
            (false, false) => {}
        }
        if let Some(standby) = &mut self.standby {
            standby.lacks_full &= !(has_succeeded && layer.is_full());
        }
        Ok(has_succeeded && !layer.is_full())
    }
}

impl Service {
    /// The schedule with the option `standby`. A cluster has at most one.
    pub(crate) async fn standby_schedule(&self) -> jobs::Result<Option<(Schedule, State)>> {
        let schedules = self.node().durable_jobs.read_schedules().await?;
        for schedule in schedules.into_iter().filter(|schedule| schedule.kind() == BACKUP) {
            let state = State::decode(&schedule.state)?;
            if state.standby.is_some() {
                return Ok(Some((schedule, state)));
            }
        }
        Ok(None)
    }
}

pub struct BackupPlanner(pub Rng);

impl Planner for BackupPlanner {
    fn advance(
        &self,
        schedule: &mut Schedule,
        event: Event<'_>,
        now: Timestamp,
    ) -> datum::Result<Vec<NewJob>> {
        let (mut state, mut jobs) = (State::decode(&schedule.state)?, Vec::new());
        match event {
            Event::Due => jobs.extend(state.start_next(schedule, now, &self.0)),
            Event::Ended { job, .. } if job.kind == MERGE => {
                if let Some(standby) = &mut state.standby {
                    standby.is_merging = false;
                }
            }
            Event::Ended { job, details } => {
                let details: Details = decode(details)?;
                // It is not there if CREATE OR REPLACE has begun another chain.
                let Some(index) = state.running.iter().position(|layer| *layer == details.layer) else {
                    return Ok(jobs);
                };
                state.running.remove(index);
                let has_advanced = state.note_end(job, &details, now)?;
                if has_advanced {
                    schedule.due_since = state.is_behind.then_some(now);
                    if !state.lacks_full() {
                        schedule.done_until = Some(details.layer.end);
                    }
                }
                if job.state == jobs::State::Failed {
                    schedule.run_by(now.add(RETRY));
                }
                let is_new_chain = state.chain.is_none() && !details.follows.is_empty();
                if !schedule.is_paused() {
                    let due = state
                        .chain
                        .as_ref()
                        .filter(|chain| has_advanced && chain.next_full <= chain.tip.end.add(2 * LAG));
                    if let Some(layer) = due
                        .filter(|chain| !chain.tip.is_full() && state.running.is_empty())
                        .map(|chain| chain.tip.full(self.0.next_u64()))
                    {
                        jobs.push(state.start(schedule, layer));
                    }
                    if has_advanced {
                        jobs.extend(state.start_merge(schedule, &details.layer));
                    }
                    if state.is_behind && (has_advanced || is_new_chain) {
                        jobs.extend(state.start_next(schedule, now, &self.0));
                    }
                }
            }
        }
        // The next increment begins at the tip, or at the end of the first full backup.
        let next_start = state.tip().or(state.running.last());
        schedule.protected = next_start.filter(|_| state.full.is_some()).map(|layer| layer.end);
        schedule.last_error =
            state.problems.iter().flatten().cloned().reduce(|all, next| format!("{all}; {next}"));
        schedule.state = state.encode();
        Ok(jobs)
    }
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;
    use catalog::backup::Scope;

    use super::*;
    use crate::destination::Destination;
    use crate::stored_key::StoredKey;

    const TARGET: &str = "00010165000001";
    const LAYER: &str = "016303000004";

    fn target() -> Target {
        let destination = Destination::Connection("e".into(), String::new());
        Target { scope: Scope::Cluster, destination, key: StoredKey::Unencrypted, has_history: true }
    }

    fn layer() -> LayerName {
        LayerName { chain: "c".into(), end: Timestamp::new(3, 0), start: None, tag: 4 }
    }

    #[test]
    fn the_option_standby_follows_the_released_bytes_of_a_state() {
        let full = Recurrence::parse("@daily").ok();
        let mut state = State::new(target(), full, Some(Duration::from_secs(2)), 7);
        state.chain = Some(Chain { tip: layer(), last_full: layer(), next_full: Timestamp::new(5, 0) });
        let released = format!("01{TARGET}0106406461696c790102000700000001{LAYER}{LAYER}050000000000");
        for (standby, tail) in [(None, ""), (Some(Standby { lacks_full: true, is_merging: false }), "0100")] {
            state.standby = standby;
            let bytes = state.encode();
            assert_eq!(Hex(&bytes).to_string(), format!("{released}{tail}"));
            assert_eq!(State::decode(&bytes).unwrap().encode(), bytes);
        }
    }

    #[test]
    fn the_details_of_a_merge_keep_their_bytes() {
        let running_fulls = vec![Timestamp::new(2, 0)];
        let job = merging::Details { target: target(), last: layer(), running_fulls }.job(String::new());
        assert_eq!(job.kind, "BACKUP MERGE");
        assert_eq!(Hex(&job.details).to_string(), format!("01{TARGET}{LAYER}010200"));
    }
}
