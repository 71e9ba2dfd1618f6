//! What the operator does to the two sites, and what must hold afterwards.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use external_storage::{MemoryStore, Store as _};
use futures::FutureExt as _;
use tokio::time::sleep;

use super::Drill;
use super::clients::BUILD_ONLINE;
use super::ledger::Ids;
use super::sites::{PASSPHRASE, Pending, folder, url};
use crate::session::{Outcome, Rows, Session};
use crate::workload::ask;

/// The columns of the row that each change of role returns.
const SOURCE_TIME: usize = 1;
const DEMOTED_AT: usize = 2;

/// Long enough for an increment to be written and applied, if no fault delays it.
const TWO_INCREMENTS: Duration = Duration::from_millis(2_500);

/// One step of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Change {
    /// The sites swap their roles.
    Switchover,
    /// The primary is demoted, and takes that back.
    Undo,
    /// It takes it back while the standby is promoted.
    Race,
    /// The primary loses power, the standby is promoted, and the old primary returns.
    Failover,
    /// The standby is promoted while the primary runs.
    Takeover,
    /// An increment is missing for a while.
    Gap,
}

/// A transaction that tries to commit after a switchover.
struct LateTransfer {
    may_commit: Rc<Cell<bool>>,
    pending: Pending<()>,
}

impl Change {
    pub(super) fn draw(rng: &Rng) -> Change {
        match rng.below(12) {
            0..5 => Change::Switchover,
            5 => Change::Undo,
            6 | 7 => Change::Race,
            8 | 9 => Change::Failover,
            10 => Change::Takeover,
            _ => Change::Gap,
        }
    }
}

impl Drill<'_> {
    /// Makes a change. Afterwards one site follows the other again.
    pub(super) fn change(&mut self, change: Change) -> Result<(), String> {
        self.linger(2_500)?;
        match change {
            Change::Switchover | Change::Undo | Change::Race => self.switch(change),
            Change::Failover | Change::Takeover => self.fail_over(change == Change::Failover),
            Change::Gap => self.hide_increment(),
        }
    }

    /// Makes the empty cluster of the other site a standby.
    pub(super) fn follow_anew(&mut self) -> Result<(), String> {
        self.sites
            .await_row(self.primary, "SELECT 1 FROM holdfast_schedules WHERE restorable_until IS NOT NULL")?;
        let follow = format!("ALTER CLUSTER FOLLOW {} WITH {PASSPHRASE}", url(self.primary));
        self.sites.ask(self.standby(), &follow)?;
        self.sites.await_row(self.standby(), "SELECT 1 FROM holdfast_standby WHERE state = 'following'")
    }

    /// SB3, SB5 and SB6: exactly one site becomes the primary, and it has all transfers.
    fn switch(&mut self, change: Change) -> Result<(), String> {
        let (old, new) = (self.primary, self.standby());
        self.mark += 1_000;
        self.sites.ask(old, &format!("SELECT setval('marks', {})", self.mark))?;
        // The blocks that this takes are still there when the site is the primary again.
        self.check_marks()?;
        let late = self.begin_late_transfer()?;
        let demoted_at = column(&self.sites.ask(old, "ALTER CLUSTER DEMOTE")?, DEMOTED_AT)?;
        let promote = format!("ALTER CLUSTER PROMOTE INTO {} WITH demoted_at = '{demoted_at}'", url(new));
        let undo = "ALTER CLUSTER PROMOTE";
        let (undone, promoted) = match change {
            Change::Undo => (self.sites.try_change(old, undo)?, self.sites.try_change(new, &promote)?),
            Change::Race => {
                let promoting = self.sites.begin_change(new, &promote);
                self.linger(2_500)?;
                (self.sites.try_change(old, undo)?, self.sites.finish(promoting)?)
            }
            _ => (None, self.sites.try_change(new, &promote)?),
        };
        match (undone.is_some(), promoted.is_some()) {
            (true, true) => return Err("both sites have been promoted (SB5)".to_owned()),
            (false, false) => return Err("neither site can be promoted".to_owned()),
            (true, false) => base::sometimes!("a switchover was undone"),
            (false, true) => self.primary = new,
        }
        late.may_commit.set(true);
        self.sites.finish(late.pending)?;
        self.check_transfers()?;
        self.check_marks()?;
        if self.primary == new {
            if !self.try_to_follow()? {
                return Err("after a switchover, the old primary cannot follow (SB6)".to_owned());
            }
            base::sometimes!("an old primary follows after a switchover");
        }
        Ok(())
    }

    /// SB3: opens a transaction at the primary, in a session that a demotion does not end.
    fn begin_late_transfer(&mut self) -> Result<LateTransfer, String> {
        let (has_written, may_commit) = (Rc::new(Cell::new(false)), Rc::new(Cell::new(false)));
        let (shared, written, commits) = (self.sites.shared.clone(), has_written.clone(), may_commit.clone());
        let transfer = async move |session: &Session| {
            // At a primary it does nothing else.
            ask(session, "ALTER CLUSTER PROMOTE", &[]).await?;
            let id = shared.ledger.borrow_mut().begin();
            ask(session, &format!("BEGIN; INSERT INTO transfers (id) VALUES ({id})"), &[]).await?;
            written.set(true);
            while !commits.get() {
                sleep(Duration::from_millis(10)).await;
            }
            if session.ask("COMMIT").await.is_ok() {
                shared.ledger.borrow_mut().end(id, Outcome::Done);
            }
            Ok(())
        };
        let pending = self.sites.begin(self.primary, None, "a late transfer", transfer);
        self.sites.run_until("an open transfer", |_| has_written.get().then_some(()))?;
        Ok(LateTransfer { may_commit, pending })
    }

    /// SB5, SB7 and SB8: the old primary stops, and shows exactly what the new one lacks.
    fn fail_over(&mut self, loses_power: bool) -> Result<(), String> {
        let (old, new) = (self.primary, self.standby());
        self.leave_build_open()?;
        if loses_power {
            self.sites.set_down(old, true);
        }
        let force = if self.rng.below(4) == 0 { " WITH force" } else { "" };
        let promoted = self.sites.ask(new, &format!("ALTER CLUSTER PROMOTE INTO {}{force}", url(new)))?;
        let reached = column(&promoted, SOURCE_TIME)?;
        self.primary = new;
        self.check_new_index()?;
        if loses_power {
            self.sites.set_down(old, false);
        }
        self.sites.await_row(old, "SELECT 1 FROM holdfast_standby WHERE state = 'replaced'")?;
        let shown = self.sites.status(old)?.position;
        if shown != reached {
            return Err(format!("the failover has reached {reached}, and the old primary shows {shown}"));
        }
        let before = self.transfers(old, &format!(" AS OF SYSTEM TIME '{reached}'"))?;
        let lost: Ids = self.transfers(old, "")?.difference(&before).copied().collect();
        self.sites.shared.ledger.borrow_mut().add_lost(&lost);
        self.check_transfers()?;
        if !lost.is_empty() {
            base::sometimes!("an old primary has shown lost commits");
        }
        match self.try_to_follow()? {
            true if lost.is_empty() => Ok(()),
            true => {
                Err(format!("the old primary follows, although only it has the transfers {lost:?} (SB8)"))
            }
            false => {
                self.sites.replace(old)?;
                self.follow_anew()
            }
        }
    }

    /// Whether the old primary becomes the standby.
    fn try_to_follow(&mut self) -> Result<bool, String> {
        let follow = format!("ALTER CLUSTER FOLLOW {}", url(self.primary));
        Ok(self.sites.try_change(self.standby(), &follow)?.is_some())
    }

    /// SB2: the standby waits for a missing increment. The client that compares would notice if it went on.
    fn hide_increment(&mut self) -> Result<(), String> {
        let (standby, files) = (self.standby(), self.sites.bucket.folder(folder(self.primary)));
        let job = self.sites.status(standby)?.job;
        self.sites.try_change(standby, &format!("PAUSE JOB {job}"))?;
        let before = increments(&files);
        // The primary needs its last increment.
        let hidden = self.sites.run_until("three increments", |_| {
            let now = increments(&files);
            let new: Vec<&String> = now.difference(&before).collect();
            (new.len() >= 3).then(|| new[0].clone())
        })?;
        let content = at_once(files.get(&hidden, None));
        at_once(files.delete(&hidden));
        let resume = format!("RESUME JOB {job}");
        self.sites.try_change(standby, &resume)?;
        self.sites.wait(TWO_INCREMENTS)?;
        at_once(files.put(&hidden, content));
        self.sites.try_change(standby, &resume)?;
        self.await_present()
    }

    /// Builds an index in a transaction that never ends, so that the standby gets entries that no table names.
    fn leave_build_open(&mut self) -> Result<(), String> {
        let build = async |session: &Session| {
            for sql in [BUILD_ONLINE, "BEGIN", "CREATE INDEX ON spare (a)"] {
                // The demotion ends this session, and the operator needs no other.
                if ask(session, sql, &[]).await.is_err() {
                    return Ok(());
                }
            }
            sleep(4 * TWO_INCREMENTS).await;
            Ok(())
        };
        drop(self.sites.begin(self.primary, None, "a build", build));
        self.sites.wait(TWO_INCREMENTS)
    }

    /// SB7: a new index gets none of those entries.
    fn check_new_index(&mut self) -> Result<(), String> {
        self.sites.ask(self.primary, "CREATE INDEX IF NOT EXISTS spare_b ON spare (b)")?;
        let count = "SET enable_seqscan = off; SELECT count(b) FROM spare WHERE b > 0";
        let count = column(&self.sites.ask(self.primary, count)?, 0)?;
        if count != "10" {
            return Err(format!("after a failover, a new index of 10 rows has {count} entries (SB7)"));
        }
        self.sites.ask(self.primary, "DROP INDEX IF EXISTS spare_b").map(drop)
    }

    /// SB9: no node of the primary has values left from before the last `setval`. Each then has a block of them.
    pub(super) fn check_marks(&mut self) -> Result<(), String> {
        for node in 0..self.sites.sizes()[self.primary] {
            let value = column(&self.sites.ask_at(self.primary, Some(node), "SELECT nextval('marks')")?, 0)?;
            if !value.parse::<u64>().is_ok_and(|value| value > self.mark) {
                return Err(format!("a sequence that was set to {} gives {value} (SB9)", self.mark));
            }
        }
        Ok(())
    }

    pub(super) fn check_transfers(&mut self) -> Result<(), String> {
        let ledger = self.sites.shared.ledger.borrow().clone();
        // At another node than that of its commit, only a read that begins this much later must see it.
        self.sites.wait(self.sites.max_offset())?;
        ledger.check(&self.transfers(self.primary, "")?)
    }

    fn transfers(&mut self, site: usize, as_of: &str) -> Result<Ids, String> {
        let ids = self.sites.ask(site, &format!("SELECT id FROM transfers{as_of}"))?.concat();
        ids.iter().map(|id| id.parse().map_err(|_| format!("expected an id, not {id}"))).collect()
    }
}

fn column(rows: &Rows, at: usize) -> Result<String, String> {
    rows.first().and_then(|row| row.get(at)).cloned().ok_or_else(|| format!("expected a row, not {rows:?}"))
}

/// The names of the manifests of increments. Those of one chain are in the order of their ends.
fn increments(files: &MemoryStore) -> BTreeSet<String> {
    let names = at_once(files.list("manifests")).into_iter().map(|entry| entry.name);
    names.filter(|name| name.ends_with(".inc")).collect()
}

fn at_once<T>(call: impl Future<Output = Result<T, external_storage::Error>>) -> T {
    call.now_or_never().and_then(Result::ok).expect("memory answers at once")
}
