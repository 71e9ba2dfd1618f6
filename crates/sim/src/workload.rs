//! Workloads: the statements that clients run, and the checks of their results.

mod advisory;
mod append;
mod backdating;
mod backfill;
mod backup;
mod bank;
mod batches;
mod blocks;
mod bulk;
mod causality;
mod claims;
mod commutative;
mod copies;
mod count;
mod counter;
mod cron;
mod cut_off;
mod ddl;
mod ddl_objects;
mod deadlocks;
mod documents;
mod export;
mod history;
mod key_scans;
mod levels;
mod limits;
mod notify;
mod on_call;
mod online_ddl;
mod outbox;
mod pages;
mod payments;
mod private_load;
mod queue;
mod region_goals;
mod regions;
mod register;
mod reports;
mod routines;
mod row_mutex;
mod sequence;
mod sequence_order;
mod set;
mod shard_reads;
mod statement_order;
mod stranded;
mod streams;
mod table_lock;
mod temporary;
mod tenants;
mod ttl;
mod vectors;

use std::time::Duration;

use base::Timestamp;
use base::env::Rng;
use futures::future::LocalBoxFuture;

pub use self::backup::Backup;
pub use self::blocks::load_blocks;
pub use self::export::follow_exports;
use self::streams::{Kind, Streams};
use crate::Options;
use crate::client::Shared;
use crate::net::Host;
use crate::session::{Failure, Rows, Session};

/// A workload.
pub trait Workload {
    /// Statements that create the tables. Each can be repeated.
    fn tables(&self) -> Vec<String>;

    /// Follows each of those statements in its session. If it fails, both are repeated.
    fn note_setup<'a>(&'a self, _: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async { Ok(()) })
    }

    /// Runs one or a few transactions. If it fails inside of a transaction, the caller rolls that back.
    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>>;

    /// Runs beside the clients, from the start of the run until [`Workload::finish`] has no more use for it.
    fn follow<'a>(&'a self, _: &'a Shared, _: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async { Ok(()) })
    }

    /// A statement that splits a range of the tables at a random key.
    fn split(&self, rng: &Rng) -> String;

    /// The node whose loss would do most harm now. The fault `ambush` cuts it off.
    fn target(&self) -> Option<Host> {
        None
    }

    /// Statements that each node must answer after all faults. Writes must succeed, and all nodes must return the same
    /// rows.
    fn final_statements(&self) -> Vec<String>;

    /// Checks the answers to [`Workload::final_statements`] and the results that clients got during the run.
    ///
    /// # Errors
    /// The first contradiction, as text.
    fn check(&self, answers: &[Rows]) -> Result<(), String>;

    /// Goes on with work that follows all other checks. Returns what it still waits for, and is then called again, as it
    /// is after a failure.
    fn finish<'a>(&'a self, _: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async { Ok(None) })
    }
}

type Make = fn() -> Box<dyn Workload>;

const KINDS: &[(&str, Make)] = &[
    ("append", || Box::new(append::Append::new("lists", false))),
    ("backfill", || Box::new(backfill::Backfill::default())),
    ("bank", || Box::new(bank::Bank::default())),
    ("bulk", || Box::new(bulk::Bulk::default())),
    ("changefeed", || Box::new(Streams::new(Kind::Changefeed))),
    ("claims", || Box::new(claims::Claims::default())),
    ("counter", || Box::new(counter::Counter::default())),
    ("ddl", || Box::new(ddl::Ddl::default())),
    ("ddl-objects", || Box::new(ddl_objects::DdlObjects::default())),
    ("deadlocks", || Box::new(deadlocks::Deadlocks::default())),
    ("export", || Box::new(export::Export)),
    ("levels", || Box::new(levels::Levels::default())),
    ("on-call", || Box::new(on_call::OnCall)),
    ("online-ddl", || Box::new(online_ddl::OnlineDdl::default())),
    ("queue", || Box::new(queue::Queue::default())),
    ("register", || Box::new(register::Register::default())),
    ("sequence", || Box::new(sequence::Sequence::default())),
    ("set", || Box::new(set::Set::new("elements"))),
    ("stream", || Box::new(Streams::new(Kind::Stream))),
    ("subscription", || Box::new(Streams::new(Kind::Subscription))),
    ("table-lock", || Box::new(table_lock::TableLock::default())),
    ("ttl", || Box::new(ttl::Ttl::default())),
];

/// The name of [`Backup`]. It is not drawn like the others, but runs beside them.
const BACKUP: &str = "backup";

/// Workloads that are not drawn either, so that each seed keeps those that it draws. Each runs beside them if its function
/// accepts the seed.
const BESIDE: &[(&str, fn(u64) -> bool, Make)] = &[
    ("backdating", |seed| seed % 47 == 21, || Box::new(backdating::Backdating::default())),
    ("statement-order", |seed| seed % 43 % 14 == 9, || Box::new(statement_order::StatementOrder::default())),
    ("routines", |seed| seed % 31 % 8 == 5 && seed % 7 != 6, || Box::new(routines::Routines)),
    ("batches", |seed| seed % 29 % 7 == 3, || Box::new(batches::Batches)),
    ("blocks", |seed| seed % 61 % 9 == 7, || Box::new(blocks::Blocks::begin())),
    ("causality", |seed| seed % 19 % 5 == 2, || Box::new(causality::Causality::default())),
    ("commutative", |seed| seed % 23 % 6 == 4, || Box::new(commutative::Commutative::default())),
    ("notify", |seed| seed % 43 % 11 == 9, || Box::new(notify::Notify::default())),
    ("outbox", |seed| seed % 67 % 22 == 19, || Box::new(outbox::Outbox::default())),
    ("payments", |seed| seed % 29 % 7 == 1, || Box::new(payments::Payments::default())),
    ("advisory", |seed| seed % 43 % 4 == 3, || Box::new(advisory::Advisory::default())),
    ("temporary", |seed| seed % 53 % 13 == 8, || Box::new(temporary::Temporary::default())),
    ("private-load", |seed| seed % 61 % 20 == 17, || Box::new(private_load::PrivateLoad::default())),
    ("regions", |_| false, || Box::new(regions::Regions::default())),
    ("region-tables", |_| false, || Box::new(regions::Localities::default())),
    ("row-mutex", |seed| seed % 47 == 34, || Box::new(row_mutex::RowMutex::default())),
    ("shard-reads", |seed| seed % 59 == 37 && seed % 7 != 6, || Box::new(shard_reads::ShardReads)),
    ("tenants", |seed| seed % 53 % 6 == 5, || Box::new(tenants::Tenants::default())),
    ("sequence-order", |seed| seed % 83 % 13 == 11, || Box::new(sequence_order::SequenceOrder::default())),
    ("documents", |seed| seed % 73 % 11 == 7, || Box::new(documents::Documents::default())),
    ("pages", |seed| seed % 71 % 4 == 2, || Box::new(pages::Pages::default())),
    ("reports", |seed| seed % 79 % 8 == 4, || Box::new(reports::Reports)),
    ("key-scans", |seed| seed % 89 % 11 == 10, || Box::new(key_scans::KeyScans)),
    ("vectors", |seed| seed % 89 % 15 == 14, || Box::new(vectors::Vectors)),
    ("cron", |seed| seed % 101 % 14 == 12, || Box::new(cron::Cron::default())),
    ("cut-off", |seed| seed % 97 % 16 == 14, || Box::new(cut_off::CutOff::new("tide", false))),
    // These give the run regions, so they run only if they are named.
    ("region-residency", |_| false, || Box::new(region_goals::RegionGoals::new(true))),
    ("region-survival", |_| false, || Box::new(region_goals::RegionGoals::new(false))),
    // It would change the events of the seeds that have it, so it runs only if it is named.
    ("limits", |_| false, || Box::new(limits::Limits::default())),
    // Other workloads do not expect further databases, so it runs only if it is named.
    ("copies", |_| false, || Box::new(copies::Copies::default())),
    // It needs the fault `ambush`, so it runs only if it is named.
    ("stranded", |_| false, || Box::new(stranded::Stranded::default())),
    // The same, and it is right only with three nodes and without other faults.
    ("cut-off-served", |_| false, || Box::new(cut_off::CutOff::new("served_tide", true))),
];

/// The workloads of release 0.2.0, in their order then.
const ORIGINAL: &[&str] = &["append", "bank", "counter", "ddl", "on-call", "register", "sequence", "set"];

/// The workloads that the options name. If there are none, one or two random ones, and for some seeds `backup` or those of
/// [`BESIDE`] too. With `--original`, they are drawn from [`ORIGINAL`].
///
/// # Errors
/// If a name is unknown.
pub fn choose(
    rng: &Rng,
    options: &Options,
    backup: Backup,
) -> Result<Vec<(&'static str, Box<dyn Workload>)>, String> {
    let (only, original) = (&options.workloads[..], options.original);
    let kinds = || KINDS.iter().copied().chain(BESIDE.iter().map(|(name, _, make)| (*name, *make)));
    let known: Vec<&str> = kinds().map(|(name, _)| name).chain([BACKUP, crate::standby::NAME]).collect();
    if let Some(unknown) = only.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(format!("unknown workload `{unknown}`; the workloads are {}", known.join(", ")));
    }
    let names = if original { ORIGINAL.to_vec() } else { KINDS.iter().map(|(name, _)| *name).collect() };
    let drawn = [(); 2].map(|()| names[rng.below(names.len() as u64) as usize]);
    let wanted = |name: &str| match only {
        // Five of 17 seeds, spread out so that the first few have some.
        [] if name == BACKUP => options.seed % 17 * 7 % 17 < 5 && !original,
        [] if BESIDE.iter().any(|(beside, runs, _)| *beside == name && runs(options.seed)) => !original,
        [] => drawn.contains(&name),
        _ => only.iter().any(|wanted| wanted == name),
    };
    let chosen = kinds().filter(|(name, _)| wanted(name)).map(|(name, make)| (name, make()));
    Ok(chosen.chain(wanted(BACKUP).then(|| (BACKUP, Box::new(backup) as Box<dyn Workload>))).collect())
}

/// Reads a number from the first column of the first row.
fn number<T: std::str::FromStr>(rows: &Rows) -> Result<T, Failure> {
    let text = rows.first().and_then(|row| row.first());
    text.and_then(|text| text.parse().ok())
        .ok_or_else(|| Failure::Wrong(format!("expected a number, not {rows:?}")))
}

/// A timestamp as `cluster_logical_timestamp()` shows it.
fn decimal(moment: Timestamp) -> String {
    format!("{}.{:010}", moment.wall, moment.logical)
}

/// The inverse of [`decimal`].
fn moment_of(text: &str) -> Result<Timestamp, Failure> {
    let parts = text.split_once('.').and_then(|(wall, logical)| wall.parse().ok().zip(logical.parse().ok()));
    let moment = parts.map(|(wall, logical)| Timestamp::new(wall, logical)).filter(|it| decimal(*it) == text);
    moment.ok_or_else(|| Failure::Wrong(format!("expected a moment, not {text}")))
}

/// An error that blames the statement, the rows or the program is wrong, unless it is `explained`.
pub fn judged<T>(answer: Result<T, Failure>, what: &str, explained: &[&str]) -> Result<T, Failure> {
    let is_wrong = |code: &str| {
        ["0A", "22", "23", "42", "XX"].iter().any(|class| code.starts_with(class))
            && !explained.contains(&code)
    };
    match answer {
        Err(Failure::Code(code)) if is_wrong(&code) => Err(Failure::Wrong(format!("{code} for {what}"))),
        answer => answer,
    }
}

/// Runs a statement, whose error is [`judged`].
pub async fn ask(session: &Session, sql: &str, explained: &[&str]) -> Result<Rows, Failure> {
    judged(session.ask(sql).await, sql, explained)
}

/// Waits for a random time below this many milliseconds.
pub async fn linger(rng: &Rng, millis_max: u64) {
    tokio::time::sleep(Duration::from_millis(rng.below(millis_max))).await;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{BESIDE, KINDS};

    #[test]
    fn no_two_workloads_have_a_table_of_the_same_name() {
        let mut names = BTreeSet::new();
        let makes = KINDS.iter().map(|(_, make)| make).chain(BESIDE.iter().map(|(_, _, make)| make));
        for sql in makes.flat_map(|make| make().tables()) {
            if let Some(rest) = sql.strip_prefix("CREATE TABLE IF NOT EXISTS ") {
                assert!(names.insert(rest.split(' ').next().map(str::to_owned)), "{sql}");
            }
        }
        assert!(names.len() >= KINDS.len());
    }
}
