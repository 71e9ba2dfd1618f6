//! The workload `stream`: two consumers apply the changes of their slots row by row. They crash, change nodes, and confirm
//! late.
//!
//! The first one sometimes goes on from the position of its slot, and gets transactions again. It may pause until garbage
//! collection would have overtaken it. The second one keeps no log, and comes back with or without that publication (P5).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use change_streams::Lsn;
use futures::future::try_join;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};

use super::connection::Connection;
use super::follower::{DATABASE, Follower, insist, tolerated};
use super::pgoutput::{Change, Decoder, Event, Transaction};
use super::source::{Row, TABLES, accounts, check_sum};
use crate::session::{Failure, Rows};
use crate::time;
use crate::workload::linger;

/// In a run that collects garbage, old versions would be removed during so long a pause.
const LONG_PAUSE: Duration = Duration::from_secs(12);
/// A node waits up to 4 s for the owner of a slot.
const START_MAX: Duration = Duration::from_secs(6);
/// After so long without progress a consumer tries another node.
const STALL_MAX: Duration = Duration::from_secs(2);
/// After all faults, a stream that has lost its slot must end within this time.
const FENCED_WITHIN: Duration = Duration::from_secs(20);

/// How each transaction was first sent: by whether the log was published, and by its id.
type Sent = RefCell<BTreeMap<(bool, Bytes), Vec<(Lsn, Bytes)>>>;

struct Consumer<'a> {
    follower: Follower<'a>,
    sent: &'a Sent,
    slot: String,
    keeps_log: bool,
    asks_for_log: bool,
    /// A start that got no answer may take effect later, and must not have other publications than the stream after it.
    may_switch: bool,
    /// The copy has exactly the commits below this.
    position: Lsn,
    copy: BTreeSet<Row>,
    applied: BTreeSet<Bytes>,
    messages: BTreeSet<String>,
    /// A stream that does not advance, and whether the slot was refused since. Then it is closed at the next refusal.
    stalled: Option<(Connection, bool)>,
    /// Each of these waits for the end of a stream whose slot another one has taken.
    replaced: Vec<JoinHandle<()>>,
}

pub async fn follow(first: Follower<'_>, second: Follower<'_>) -> Result<(), Failure> {
    first.publish().await?;
    // An export may keep all history since its snapshot, so that the protections do not move.
    let (exports, sent) = (first.rng.below(2) == 0, Sent::default());
    try_join(consume(first, &sent, true, exports), consume(second, &sent, false, exports)).await.map(drop)
}

async fn consume(follower: Follower<'_>, sent: &Sent, keeps_log: bool, exports: bool) -> Result<(), Failure> {
    let (source, slot) = (follower.source, follower.create_slot(exports).await?);
    let reading =
        async || match source.read(&follower.session(DATABASE).await?, &slot.begin, &tables(keeps_log)).await
        {
            Err(Failure::Code(code)) if code == "72000" => {
                Err(Failure::Wrong("the snapshot of a slot is no longer stored".to_owned()))
            }
            read => read,
        };
    let copy: BTreeSet<Row> = insist(reading).await?.into_iter().collect();
    let earlier_writes = source.writes.get();
    let mut consumer = Consumer {
        follower,
        sent,
        slot: slot.name,
        keeps_log,
        asks_for_log: true,
        may_switch: !keeps_log,
        position: slot.created,
        copy,
        applied: BTreeSet::new(),
        messages: BTreeSet::new(),
        stalled: None,
        replaced: Vec::new(),
    };
    consumer.run().await?;
    for stream in consumer.replaced {
        if timeout(FENCED_WITHIN, stream).await.is_err() {
            return Err(Failure::Wrong(
                "a stream goes on although another one has taken its slot".to_owned(),
            ));
        }
    }
    let is_missing =
        |number: &u64| *number > earlier_writes && !consumer.messages.contains(&number.to_string());
    let missing = source.messages.borrow().iter().copied().find(is_missing);
    missing.map_or(Ok(()), |number| Err(Failure::Wrong(format!("message {number} has not arrived"))))
}

fn tables(keeps_log: bool) -> Vec<&'static str> {
    TABLES.into_iter().filter(|table| keeps_log || *table != "log").collect()
}

impl Consumer<'_> {
    async fn run(&mut self) -> Result<(), Failure> {
        let pauses = self.keeps_log && self.follower.rng.below(2) == 0;
        let mut pause_at = pauses.then(|| self.follower.within(6_000));
        while tolerated(self.stream().await)? != Some(true) {
            linger(&self.follower.rng, 200).await;
            if pause_at.take_if(|at| *at <= time::now()).is_some() && self.follower.has_faults() {
                self.stalled = None;
                sleep(LONG_PAUSE).await;
            }
        }
        Ok(())
    }

    async fn start(&mut self, from: Lsn) -> Result<Connection, Failure> {
        self.asks_for_log ^= self.may_switch && self.follower.rng.below(2) == 0;
        let schema = self.follower.source.schema;
        let publications =
            if self.asks_for_log { format!("{schema},{schema}_log") } else { schema.to_owned() };
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {from} (proto_version '1', publication_names '{publications}', messages 'on')",
            self.slot
        );
        let mut connection = Connection::open(&self.follower).await?;
        let started = connection.command(&command, START_MAX).await;
        match &started {
            Ok(_) => {
                self.replaced.extend(self.stalled.take().map(|(old, _)| spawn_local(old.wait_for_end())))
            }
            Err(Failure::Code(code)) if code == "55006" => {
                self.stalled =
                    self.stalled.take().and_then(|(old, was_refused)| (!was_refused).then_some((old, true)));
            }
            Err(Failure::Silence) => self.may_switch = false,
            Err(_) => {}
        }
        started.map(|_| connection)
    }

    /// Follows the slot through one connection. Returns whether the follower has reached its goal.
    async fn stream(&mut self) -> Result<bool, Failure> {
        let rng = self.follower.rng.clone();
        let from = if self.keeps_log && rng.below(2) == 0 { Lsn(0) } else { self.position };
        let (mut connection, mut decoder) = (self.start(from).await?, Decoder::default());
        let (crash_at, mut advanced_at) = (self.follower.within(3_000), time::now());
        let (mut confirm_at, mut earlier) = (time::now(), self.position);
        loop {
            if confirm_at <= time::now() {
                let late = std::mem::replace(&mut earlier, self.position);
                connection.confirm(if rng.below(2) == 0 { late } else { self.position }).await?;
                confirm_at = self.follower.within(1_000);
            }
            if self.follower.has_faults() && advanced_at + STALL_MAX < time::now() {
                self.stalled = Some((connection, false));
                return Ok(false);
            }
            let Ok(data) = timeout(200 * time::TICK, connection.next()).await else { continue };
            // Mostly it crashes between two transactions of one cell.
            let crash_one_of = match decoder.decode(data?)? {
                Event::Part(lsn) if lsn.cell() < self.position && self.position < lsn => 2,
                Event::Commit(transaction) => {
                    connection.note(format_args!("{}: {:?}", transaction.commit_lsn, transaction.changes));
                    let commit_lsn = transaction.commit_lsn;
                    let taken = self.take(transaction, from);
                    taken.map_err(|why| Failure::Wrong(format!("in the commit at {commit_lsn}, {why}")))?;
                    advanced_at = time::now();
                    50
                }
                Event::Keepalive(lsn) if lsn >= self.position => {
                    self.position = lsn;
                    if lsn == lsn.cell() && self.follower.wants_comparison() {
                        let copy: Rows = self.copy.iter().cloned().collect();
                        if self.follower.compare(&copy, &tables(self.keeps_log), lsn.snapshot()).await? {
                            return Ok(true);
                        }
                    }
                    advanced_at = time::now();
                    50
                }
                Event::Part(_) | Event::Keepalive(_) => 50,
            };
            if self.follower.has_faults() && crash_at <= time::now() && rng.below(crash_one_of) == 0 {
                connection.note(format_args!("crashes at {}", self.position));
                if rng.below(2) == 0 {
                    connection.confirm(self.position).await?;
                }
                return Ok(false);
            }
        }
    }

    /// Applies a transaction of a stream that was asked to begin at `from`, unless it is a repeat.
    fn take(&mut self, transaction: Transaction, from: Lsn) -> Result<(), String> {
        let Transaction { id, commit_lsn, end_lsn, changes, outputs } = transaction;
        // The first cell may be counted with the publications of an earlier stream.
        if self.keeps_log || commit_lsn.cell() != from.cell() {
            let mut sent = self.sent.borrow_mut();
            let first = sent.entry((self.asks_for_log, id.clone())).or_insert_with(|| outputs.clone());
            if *first != outputs {
                return Err(format!("a transaction that was sent as {first:?} is now {outputs:?}"));
            }
        }
        let position = self.position;
        match (commit_lsn < position, self.applied.insert(id)) {
            _ if commit_lsn < from => return Err(format!("the stream is below its start {from}")),
            (true, false) => {
                base::sometimes!("a consumer got a transaction again");
                return Ok(());
            }
            (true, true) => return Err(format!("a new transaction comes below the position {position}")),
            (false, false) => return Err("a transaction comes again with a later position".to_owned()),
            (false, true) => self.position = end_lsn,
        }
        changes.into_iter().try_for_each(|change| self.apply(change))?;
        check_sum(&self.copy)
    }

    fn apply(&mut self, change: Change) -> Result<(), String> {
        match change {
            Change::Row { new: Some(new), .. } if new[0] == "log" && !self.keeps_log => {}
            Change::Row { old, new } => {
                if let Some(old) = old {
                    let found =
                        self.find(&old).ok_or_else(|| format!("the copy lacks the old row {old:?}"))?;
                    self.copy.remove(&found);
                }
                if let Some(new) = new {
                    let same_value =
                        accounts(&self.copy).find(|row| row[0] == new[0] && row[2] == new[2]).cloned();
                    if let Some(other) = self.find(&new[..2]).or(same_value) {
                        return Err(format!("{new:?} has a unique key of {other:?}"));
                    }
                    self.copy.insert(new);
                }
            }
            Change::Truncate(table) => self.copy.retain(|row| row[0] != table),
            Change::Message(number) => {
                if let Some(number) = self.messages.replace(number) {
                    return Err(format!("message {number} comes again"));
                }
            }
        }
        Ok(())
    }

    /// The row that begins with these values.
    fn find(&self, start: &[String]) -> Option<Row> {
        self.copy.range(start.to_vec()..).next().filter(|row| row.starts_with(start)).cloned()
    }
}
