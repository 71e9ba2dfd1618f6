//! The stored records of jobs, pieces, schedules and heartbeats, and how transactions read and write them.
//!
//! A record is a version and its fields in postcard's encoding, so fields and variants keep their order.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span, Timestamp};
use bytes::Bytes;
use proto::wire::message;
use proto::{LockOptions, LockStrength, LockWait};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use txn::{GetOptions, OwnWrites, ScanOptions, Transaction};

use crate::error::Problem;
use crate::keys;
use crate::recurrence::Recurrence;
use crate::run::Stage;

const VERSION: u8 = 1;
/// Only short transactions lock a record.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(10);

/// The bytes of a record. Also for the details and checkpoints of the kinds of jobs.
pub fn encode<T: Serialize>(record: &T) -> Bytes {
    message::encode(&(VERSION, record)).into()
}

/// The inverse of [`encode`].
///
/// # Errors
/// XX001 if the bytes are not such a record.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> datum::Result<T> {
    let unknown = || catalog::corrupt("a record of a job has an unknown format");
    let [VERSION, rest @ ..] = bytes else { return Err(unknown()) };
    message::decode(rest).map_err(|_| unknown())
}

/// A job. Jobs and schedules draw from one counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobId(pub u64);

/// A schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ScheduleId(pub u64);

/// What a node can claim: a job, or a piece of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TaskId {
    pub job: JobId,
    pub piece: Option<u32>,
}

/// Who runs a task (J1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub holder: Option<Holder>,
    /// The task is not claimed again before this time.
    pub not_before: Timestamp,
    /// The attempts since its last progress that have stopped with an error, or were taken over.
    pub failures: u32,
    /// How many of them had [`crate::Error::External`], and the time of the first.
    pub external_failures: Option<(u32, Timestamp)>,
    pub last_error: Option<String>,
}

/// One attempt to run a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Holder {
    pub node: NodeId,
    pub process: ProcessId,
    /// Random, so that it differs also from those of a piece of an earlier stage.
    pub attempt: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Phase {
    Running,
    Paused,
    /// It removes what it has written, after this error or (`None`) after CANCEL JOB.
    Reverting(Option<Problem>),
    Succeeded,
    Failed(Problem),
    Canceled,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Job {
    pub id: JobId,
    pub kind: String,
    pub description: String,
    pub user: String,
    pub schedule: Option<ScheduleId>,
    pub is_routine: bool,
    pub created: Timestamp,
    pub phase: Phase,
    pub claim: Claim,
    /// Its effect is decided: it is neither cancelled nor reverted.
    pub is_committed: bool,
    pub stage: Option<Stage>,
    pub protected: Option<Timestamp>,
    pub progress_at: Timestamp,
    pub ended: Option<Timestamp>,
    pub warnings: Vec<Problem>,
    pub result: Bytes,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PieceState {
    Open,
    Done,
    Failed(Problem),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Piece {
    pub job: JobId,
    pub number: u32,
    pub weight: u64,
    pub near: Option<NodeId>,
    pub state: PieceState,
    pub claim: Claim,
}

/// Says that a node still runs these tasks. No transaction of a job reads it, so it invalidates none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub at: Timestamp,
    /// The attempt of each task, and how far it is, from 0 to 1.
    pub attempts: Vec<(u64, f64)>,
}

/// Starts jobs from time to time. Its [`crate::Planner`] may change the public fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Schedule {
    pub(crate) id: ScheduleId,
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) user: String,
    pub(crate) created: Timestamp,
    pub(crate) is_paused: bool,
    pub(crate) next_run: Timestamp,
    pub(crate) running: Vec<JobId>,
    /// Its last routine jobs that have ended.
    pub(crate) history: Vec<JobId>,
    /// Its statement, without secrets.
    pub description: String,
    /// When it is due.
    pub recurrence: Recurrence,
    /// What its planner needs.
    pub state: Bytes,
    /// Garbage collection keeps what is needed to read at this timestamp (J4).
    pub protected: Option<Timestamp>,
    /// The time up to which its work is done.
    pub done_until: Option<Timestamp>,
    /// When the first run was due whose work is not done. The planner clears it.
    pub due_since: Option<Timestamp>,
    /// What has gone wrong, for people.
    pub last_error: Option<String>,
}

impl Schedule {
    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The name of its planner.
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Whether PAUSE SCHEDULE has stopped it.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Makes it due at this time at the latest.
    pub fn run_by(&mut self, at: Timestamp) {
        self.next_run = self.next_run.min(at);
    }

    /// Since when it owes work. In the future if it owes none.
    pub fn owes_from(&self) -> Timestamp {
        self.due_since.unwrap_or(self.next_run)
    }
}

/// All that has not ended.
#[derive(Default)]
pub(crate) struct LiveRecords {
    pub jobs: BTreeMap<JobId, Job>,
    pub pieces: BTreeMap<JobId, Vec<Piece>>,
    pub schedules: Vec<Schedule>,
    /// By attempt: the time of its last heartbeat, and how far it is.
    pub beats: BTreeMap<u64, (Timestamp, f64)>,
}

impl LiveRecords {
    pub async fn read(txn: &mut Transaction) -> txn::Result<LiveRecords> {
        let mut live = LiveRecords::default();
        let (jobs, pieces) = (keys::all_jobs(), keys::all_pieces());
        let (schedules, heartbeats) = (keys::all_schedules(), keys::all_heartbeats());
        for (key, value) in txn.scan_all(keys::all_live(), ScanOptions::default()).await? {
            if jobs.contains(key.as_bytes()) {
                let job: Job = stored(&value)?;
                live.jobs.insert(job.id, job);
            } else if pieces.contains(key.as_bytes()) {
                let piece: Piece = stored(&value)?;
                live.pieces.entry(piece.job).or_default().push(piece);
            } else if schedules.contains(key.as_bytes()) {
                live.schedules.push(stored(&value)?);
            } else if heartbeats.contains(key.as_bytes()) {
                let Heartbeat { at, attempts } = stored(&value)?;
                live.beats.extend(attempts.into_iter().map(|(attempt, fraction)| (attempt, (at, fraction))));
            }
        }
        Ok(live)
    }

    pub fn pieces_of(&self, job: JobId) -> &[Piece] {
        self.pieces.get(&job).map_or(&[], Vec::as_slice)
    }
}

fn stored<T: DeserializeOwned>(bytes: &[u8]) -> txn::Result<T> {
    decode(bytes).map_err(txn::Error::User)
}

pub(crate) async fn get<T: DeserializeOwned>(txn: &mut Transaction, key: Key) -> txn::Result<Option<T>> {
    txn.get(&[key], None).await?.pop().flatten().map(|bytes| stored(&bytes)).transpose()
}

/// Locks a record, and reads its newest version, or what the transaction has written.
pub(crate) async fn locked<T: DeserializeOwned>(txn: &mut Transaction, key: Key) -> txn::Result<Option<T>> {
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(LOCK_WAIT_MAX));
    let options = GetOptions { own_writes: OwnWrites::All, ..GetOptions::locking(lock) };
    txn.get_with(&[key], options).await?.pop().flatten().map(|bytes| stored(&bytes)).transpose()
}

pub(crate) async fn scan<T: DeserializeOwned>(txn: &mut Transaction, span: Span) -> txn::Result<Vec<T>> {
    txn.scan_all(span, ScanOptions::default()).await?.iter().map(|(_, bytes)| stored(bytes)).collect()
}

/// The next id of a job or schedule.
pub(crate) async fn next_id(txn: &mut Transaction) -> txn::Result<u64> {
    // So that it sees an id that the transaction has taken already.
    txn.begin_statement()?;
    let id = get::<u64>(txn, keys::last_id()).await?.unwrap_or(0) + 1;
    txn.put(keys::last_id(), encode(&id))?;
    Ok(id)
}

/// Removes the pieces of a job, which stops their runners (J1).
pub(crate) async fn delete_pieces(txn: &mut Transaction, job: JobId) -> txn::Result<()> {
    for Piece { number, .. } in scan(txn, keys::pieces(job)).await? {
        for key in [keys::piece(job, number), keys::input(job, number), keys::output(job, number)] {
            txn.delete(key)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    #[test]
    fn records_keep_their_bytes() {
        let at = |wall| Timestamp::new(wall, 0);
        let holder = Holder { node: NodeId(2), process: ProcessId(3), attempt: 4 };
        let claim = Claim { holder: Some(holder), last_error: Some("e".into()), ..Claim::default() };
        let problem = Problem::from(&datum::Error::new("58030", "m").hint("h"));
        let job = Job {
            id: JobId(7),
            kind: "K".into(),
            description: "d".into(),
            user: "u".into(),
            schedule: Some(ScheduleId(1)),
            is_routine: true,
            created: at(5),
            phase: Phase::Reverting(Some(problem)),
            claim: claim.clone(),
            is_committed: false,
            stage: Some(Stage { number: 1, activity: "a".into(), percent: 0..90 }),
            protected: Some(at(6)),
            progress_at: at(7),
            ended: None,
            warnings: Vec::new(),
            result: Bytes::from_static(b"r"),
        };
        let piece = Piece { job: job.id, number: 1, weight: 9, near: None, state: PieceState::Done, claim };
        let schedule = Schedule {
            id: ScheduleId(1),
            name: "n".into(),
            kind: "K".into(),
            user: "u".into(),
            created: at(1),
            is_paused: false,
            next_run: at(2),
            running: vec![job.id],
            history: Vec::new(),
            description: "d".into(),
            recurrence: Recurrence::parse("@daily").unwrap(),
            state: Bytes::from_static(b"s"),
            protected: Some(at(3)),
            done_until: None,
            due_since: Some(at(4)),
            last_error: None,
        };
        let heartbeat = Heartbeat { at: at(1), attempts: vec![(4, 0.5)] };
        let bytes = [encode(&job), encode(&piece), encode(&schedule), encode(&heartbeat)];
        assert_eq!(
            bytes.each_ref().map(|bytes| Hex(bytes).to_string()),
            [
                "0107014b0164017501010105000201053538303330016d00010168000000000001020304000000000101650001010161005a010600070000000172",
                "0107010900010102030400000000010165",
                "0101016e014b01750100000200010700016406406461696c7901730103000001040000",
                "0101000104000000000000e03f",
            ]
        );
        assert_eq!(decode::<Job>(&bytes[0]).unwrap(), job);
        assert_eq!(decode::<Job>(&[&[2], &bytes[0][1..]].concat()).unwrap_err().code(), "XX001");
    }
}
