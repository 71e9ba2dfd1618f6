//! The workload `standby`: two clusters share a store, and change their roles under faults (SB1 to SB9).
//!
//! ```text
//!   clients ── transfers, DDL, loads ──► primary ── increments ──► bucket ──► standby
//!      └─ each read of the standby must equal the primary's past at its position ──┘
//!   operator ── switchovers, failovers ──► each acknowledged transfer survives, or the old primary shows it as lost
//! ```
//! It runs alone. The checkers of leases and timestamps are off, because they cannot tell two clusters apart.

mod changes;
mod clients;
mod ledger;
mod sites;
mod status;

use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;

pub use self::changes::Change;
use self::sites::Sites;
use crate::journal::Journal;
use crate::{Options, time};

/// The name for `--workloads`.
pub const NAME: &str = "standby";

/// A run has so many changes, unless `--changes` lists them.
const CHANGES: usize = 3;

const TABLES: [&str; 8] = [
    "CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance int NOT NULL)",
    "INSERT INTO accounts SELECT i, 0 FROM generate_series(0, 7) i ON CONFLICT DO NOTHING",
    "CREATE TABLE IF NOT EXISTS transfers (id int PRIMARY KEY, ticket bigserial UNIQUE)",
    "CREATE TABLE IF NOT EXISTS items (id int PRIMARY KEY, n int)",
    "INSERT INTO items SELECT i, i FROM generate_series(1, 30) i ON CONFLICT DO NOTHING",
    "CREATE TABLE IF NOT EXISTS spare (id int PRIMARY KEY, a int, b int)",
    "INSERT INTO spare SELECT i, 100 + i, 200 + i FROM generate_series(1, 10) i ON CONFLICT DO NOTHING",
    "CREATE SEQUENCE IF NOT EXISTS marks CACHE 32",
];

/// The two sites, and what their operator knows.
struct Drill<'a> {
    sites: Sites<'a>,
    rng: Rng,
    /// The site that takes writes.
    primary: usize,
    /// The last value to which the sequence `marks` was set.
    mark: u64,
}

/// Runs a seed. Returns a summary, or the first violation.
pub fn run(options: &Options, journal: &Rc<Journal>) -> Result<String, String> {
    if options.workloads.len() > 1 {
        return Err(format!("the workload `{NAME}` runs alone"));
    }
    let rng = Rng::new(options.seed);
    let temp = tempfile::tempdir().map_err(|e| format!("cannot create a temporary directory: {e}"))?;
    let sites = Sites::new(options, journal.clone(), temp.path(), &rng)?;
    let changes: Vec<Change> = match &options.changes[..] {
        [] => (0..CHANGES).map(|_| Change::draw(&rng)).collect(),
        listed => listed.to_vec(),
    };
    let mut drill = Drill { sites, rng, primary: 0, mark: 0 };
    drill.begin()?;
    for change in &changes {
        journal.note("", format_args!("── {change:?}"));
        drill.change(*change)?;
    }
    drill.end()?;
    let (sizes, shared) = (drill.sites.sizes(), &drill.sites.shared);
    Ok(format!(
        "{NAME} with {sizes:?} nodes and {changes:?}: {}, {} reads compared, in {} s",
        shared.ledger.borrow().summary(),
        shared.compared.get(),
        time::now().as_secs()
    ))
}

impl Drill<'_> {
    fn standby(&self) -> usize {
        1 - self.primary
    }

    fn begin(&mut self) -> Result<(), String> {
        for sql in TABLES {
            self.sites.ask(self.primary, sql)?;
        }
        self.check_marks()?;
        let schedule = format!(
            "CREATE SCHEDULE IF NOT EXISTS standby FOR BACKUP INTO {} WITH standby, {} \
             RECURRING '@every 1s' FULL BACKUP '@every {}s'",
            sites::url(self.primary),
            sites::PASSPHRASE,
            5 + self.rng.below(10)
        );
        self.sites.ask(self.primary, &schedule)?;
        self.sites.start_clients();
        self.sites.set_faulty(true);
        self.follow_anew()
    }

    /// After all faults, the standby catches up, and both sites have the same.
    fn end(&mut self) -> Result<(), String> {
        self.sites.set_faulty(false);
        self.sites.stop_clients()?;
        self.check_transfers()?;
        self.sites.check_leftovers(self.primary)?;
        self.await_present()?;
        let standby = self.standby();
        let (original, copy) = (self.sites.state(self.primary)?, self.sites.state(standby)?);
        if original != copy {
            return Err(format!("in the end, the standby has {copy:?}, and the primary {original:?}"));
        }
        self.sites.status(standby).map(drop)
    }

    /// Waits until the standby has all that the primary has committed so far.
    fn await_present(&mut self) -> Result<(), String> {
        // The clock of another node may be ahead.
        self.sites.wait(self.sites.max_offset())?;
        let now = self.sites.ask(self.primary, "SELECT now()")?.concat().concat();
        let sql =
            format!("SELECT 1 FROM holdfast_standby WHERE state = 'following' AND source_time >= '{now}'");
        self.sites.await_row(self.standby(), &sql)
    }

    fn linger(&mut self, millis_max: u64) -> Result<(), String> {
        self.sites.wait(Duration::from_millis(self.rng.below(millis_max)))
    }
}
