//! [`Log`]: the steps of a transaction, kept so that they can be replayed.

use std::sync::Arc;

use base::map::HashMap;
use base::memory::Reservation;
use base::{Key, Timestamp};
use bytes::Bytes;
use datum::Datum;
use exec_state::basics::api::Format;
use exec_state::node::hot_rows::ReadKeys;
use exec_state::session::SequenceValues;
use exec_state::transaction::statement::RecordedValues;
use sql::StatementKind;
use tokio::time::Instant;

use crate::session::Block;
use crate::session::locks::escalation::Escalation;
use crate::session::portal::{Portal, Prepared};
use crate::session::prepared_statements::{StatementChange, StatementList};
use crate::session::run::Run;

/// Memory is reserved in units of this size.
const RESERVE_BYTES: u64 = 64 << 10;
/// The memory of a step without its inputs.
const STEP_BYTES: u64 = 256;

/// One step of a transaction.
pub(in crate::session) struct Step {
    pub what: StepKind,
    /// The non-deterministic values that it got.
    pub recorded: Arc<RecordedValues>,
    /// The digest of everything that was sent to the client.
    pub result_digest: u128,
}

/// The kinds of steps.
pub(in crate::session) enum StepKind {
    /// Bind made a named portal.
    Bound(PortalSpec),
    /// A portal started or continued.
    Run { portal: PortalRef, run: Run },
    /// The client closed a portal by a Close message.
    Closed(String),
    /// The data of a COPY FROM STDIN, up to its end or its failure. The step before it is the COPY statement.
    Copied { data: Vec<Bytes>, last: bool },
    /// The transaction failed for a reason outside of its data, such as an invalid message or a cancelled statement.
    /// The client got no results from it.
    Failed,
    /// It changed the session and not the transaction, and stays in effect: PREPARE, DEALLOCATE.
    Nothing,
    /// The client changed its prepared statements after a routine had used them.
    Statements(StatementChange),
}

/// The portal that a step runs.
pub(in crate::session) enum PortalRef {
    /// A portal that is made for this step.
    New(PortalSpec),
    /// A named portal that an earlier step has made.
    Named(String),
}

impl PortalRef {
    pub fn of(portal: &Portal) -> PortalRef {
        match &portal.name {
            Some(name) if portal.logged => PortalRef::Named(name.clone()),
            _ => PortalRef::New(PortalSpec::of(portal)),
        }
    }

    fn bytes(&self) -> u64 {
        match self {
            PortalRef::New(spec) => spec.bytes(),
            PortalRef::Named(name) => name.len() as u64,
        }
    }
}

/// What is needed to make a portal again.
pub(in crate::session) struct PortalSpec {
    name: Option<String>,
    savepoints: usize,
    created: i64,
    prepared: Arc<Prepared>,
    params: Arc<[Datum]>,
    formats: Vec<Format>,
}

impl PortalSpec {
    pub fn of(portal: &Portal) -> PortalSpec {
        PortalSpec {
            name: portal.name.clone(),
            savepoints: portal.savepoints,
            created: portal.created,
            prepared: portal.prepared.clone(),
            params: portal.params.clone(),
            formats: portal.formats.clone(),
        }
    }

    pub fn portal(&self) -> Portal {
        let portal = Portal::new(self.prepared.clone(), self.params.clone(), self.formats.clone());
        let (name, savepoints, created) = (self.name.clone(), self.savepoints, self.created);
        Portal { name, savepoints, created, logged: true, ..portal }
    }

    fn bytes(&self) -> u64 {
        let params: usize = self.params.iter().map(Datum::memory_size).sum();
        (params + self.prepared.text.len()) as u64
    }
}

/// Whether the transaction has done all steps of its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::session) enum ReplayState {
    /// It has done all of them.
    #[default]
    Complete,
    /// A replay was stopped half way: it must be finished before the transaction continues.
    Behind,
    /// The client has seen results that no replay can reproduce: only ROLLBACK is possible.
    Lost,
}

/// The steps of a transaction so far.
pub(in crate::session) struct Log {
    pub steps: Vec<Arc<Step>>,
    pub replay_state: ReplayState,
    /// The names of its savepoints, if it is lost because of a duplicate key ([`super::doomed`]).
    pub doomed: Option<Vec<String>>,
    /// The setting transaction_replay is on.
    pub wanted: bool,
    /// Why the transaction cannot be replayed.
    pub barred: Option<&'static str>,
    /// The state in which the transaction began.
    pub block: Block,
    pub read_only: bool,
    pub read_at: Option<Timestamp>,
    /// The state at its last conflict: block, read-only, read_at.
    pub at_conflict: (Block, bool, Option<Timestamp>),
    /// The transaction continues at this snapshot, because its results would differ at a newer one.
    pub stay_at: Option<Timestamp>,
    pub sequences: SequenceValues,
    /// The keys of the descriptors at which the next attempt queues before its DDL.
    pub contested: Vec<Key>,
    /// The number of replays, and when the first one began.
    pub runs: u32,
    pub since: Option<Instant>,
    pub escalation: Escalation,
    /// Its first query has failed because the node is cut off, so the replay may read a stale snapshot.
    pub has_met_cut: bool,
    /// An attempt with deferred updates has begun to commit.
    pub has_sent_counters: bool,
    /// The data of the COPY FROM STDIN under way.
    pub copied: Vec<Bytes>,
    /// The held cursors at the start of the transaction.
    pub held: Vec<Portal>,
    /// The portals from before the current replay, or from before one that was stopped.
    pub saved_portals: Option<HashMap<String, Portal>>,
    /// The prepared statements from before the current replay, if routines have used them.
    pub saved_statements: Option<StatementList>,
    /// The keys that the current attempt has read.
    pub seen: ReadKeys,
    bytes: u64,
    reserved: Option<Reservation>,
}

impl Default for Log {
    fn default() -> Log {
        Log {
            steps: Vec::new(),
            replay_state: ReplayState::Complete,
            doomed: None,
            wanted: true,
            barred: None,
            block: Block::Implicit,
            read_only: false,
            read_at: None,
            at_conflict: (Block::Implicit, false, None),
            stay_at: None,
            sequences: SequenceValues::default(),
            contested: Vec::new(),
            runs: 0,
            has_met_cut: false,
            has_sent_counters: false,
            since: None,
            escalation: Escalation::default(),
            copied: Vec::new(),
            held: Vec::new(),
            saved_portals: None,
            saved_statements: None,
            seen: ReadKeys::default(),
            bytes: 0,
            reserved: None,
        }
    }
}

impl Log {
    /// The transaction did something that cannot be replayed.
    pub fn bar(&mut self, why: &'static str) {
        self.barred.get_or_insert(why);
        self.steps = Vec::new();
        self.copied = Vec::new();
        self.bytes = 0;
        self.reserved = None;
    }

    /// How much more it may count without being dropped. There is no limit once it is.
    pub fn room(&self, bytes_max: u64) -> u64 {
        if self.barred.is_some() { u64::MAX } else { bytes_max.saturating_sub(self.bytes) }
    }

    /// Counts memory. Beyond the limit the log is dropped, and the transaction continues without retries.
    pub fn grow(&mut self, bytes: u64, bytes_max: u64, memory: &base::memory::Account) {
        self.bytes += bytes;
        let reserved = self.reserved.as_ref().map_or(0, Reservation::bytes);
        if self.bytes <= RESERVE_BYTES && reserved == 0 {
            return;
        }
        let wanted = self.bytes.next_multiple_of(RESERVE_BYTES);
        let reservation = self.reserved.get_or_insert_with(|| memory.reservation());
        if self.bytes > bytes_max || wanted > reserved && reservation.grow(wanted - reserved).is_err() {
            self.bar("its statements exceed replay_bytes_max");
        }
    }

    pub fn push(&mut self, step: Step, bytes_max: u64, memory: &base::memory::Account) {
        if !self.wanted {
            self.bar("transaction_replay");
        }
        if self.barred.is_some() {
            return;
        }
        let inputs = match &step.what {
            StepKind::Run { portal, .. } => portal.bytes(),
            StepKind::Bound(spec) => spec.bytes(),
            StepKind::Closed(name) => name.len() as u64,
            StepKind::Statements(StatementChange::Add(name, prepared)) => {
                (name.len() + prepared.text.len()) as u64
            }
            StepKind::Statements(StatementChange::Remove(name)) => name.len() as u64,
            StepKind::Statements(StatementChange::RemoveAll) => 0,
            // Counted when the data arrived.
            StepKind::Copied { .. } | StepKind::Failed | StepKind::Nothing => 0,
        };
        let bytes = STEP_BYTES + inputs + step.recorded.bytes() as u64;
        self.steps.push(Arc::new(step));
        self.grow(bytes, bytes_max, memory);
    }
}

/// Why a statement of this kind cannot be replayed, if it cannot.
pub(in crate::session) fn bars(kind: StatementKind) -> Option<&'static str> {
    match kind {
        // SPLIT AT and UNSPLIT take effect at once, outside of the transaction.
        StatementKind::Utility(sql::Utility::ChangeTableRanges | sql::Utility::ChangeIndexRanges) => {
            Some("a change of ranges")
        }
        StatementKind::Job(_) => Some("a statement about backups or jobs"),
        _ => None,
    }
}
