//! One client changes the schemas of tables online, while the others write them (S1 to S11). No write may be lost, no index
//! may differ from its table, and a migration happens completely or not at all.
//!
//! The writers of these tables keep all constraints that are ever added. So each violation that is reported is false.
//!
//! | file | |
//! |---|---|
//! | `table.rs`, `ledger.rs` | the writers of a table, and what the clients know of its rows and its changes |
//! | `statements.rs`, `change.rs` | the DDL; the transactions that it runs in |
//! | `contest.rs` | another table, whose writer breaks the constraint that is being added |
//! | `conversion.rs` | a third table, whose writer must not overtake a conversion |
//! | `operator.rs` | pauses, cancels and judges the jobs |

mod change;
mod contest;
mod conversion;
mod ledger;
mod operator;
mod statements;
mod table;

use std::cell::{Cell, OnceCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, join};

use self::change::Change;
use self::table::Table;
use super::{Workload, ask, judged, linger};
use crate::net::Host;
use crate::session::{Failure, Rows, Session};
use crate::time;

/// A run has time for few changes. So it begins with the kinds below this number, which show the planted bugs.
const OPENINGS: u64 = 4;

/// The workload that changes schemas online.
pub struct OnlineDdl {
    /// The second one is partitioned.
    tables: [Table; 2],
    /// The position of the table that is being changed. It gets most of the writes.
    focus: Cell<usize>,
    /// When the next change begins.
    due: Cell<Duration>,
    changes: Cell<u64>,
    first_kind: OnceCell<u64>,
    /// See [`Workload::target`].
    target: Cell<Option<Host>>,
    /// A change has succeeded after all faults.
    has_recovered: Cell<bool>,
}

impl Default for OnlineDdl {
    fn default() -> OnlineDdl {
        OnlineDdl {
            tables: [Table::new("reshaped", false), Table::new("sliced", true)],
            focus: Cell::default(),
            due: Cell::default(),
            changes: Cell::default(),
            first_kind: OnceCell::new(),
            target: Cell::default(),
            has_recovered: Cell::default(),
        }
    }
}

impl OnlineDdl {
    async fn change(&self, session: &Session) -> Result<(), Failure> {
        operator::look(session).await?;
        let (rng, count) = (&session.rng, self.changes.replace(self.changes.get() + 1));
        let (is_opening, first) = (count < OPENINGS, *self.first_kind.get_or_init(|| rng.below(OPENINGS)));
        let kind = if is_opening { (first + count) % OPENINGS } else { rng.below(19) };
        let at = usize::from(!is_opening && rng.below(3) == 0);
        let table = &self.tables[at];
        table.create(session).await?;
        self.focus.set(at);
        let (change, is_over) = (Change::open(session, table, &self.target).await?, Cell::new(false));
        if !is_opening {
            change.vary_settings().await?;
        }
        let changing = async {
            let done = match kind {
                0 => contest::run(&change.session, session, is_opening).await,
                1 => change.index_after_rollback().await,
                2 => change.rewrite_and_use().await,
                3 => conversion::run(&change.session, session, count).await,
                4..6 => change.migration().await,
                6 => change.mark().await,
                7..10 => change.chain().await,
                10..14 => change.distribute().await,
                _ => change.alone().await,
            };
            is_over.set(true);
            done
        };
        let disturbing = async {
            if is_opening { Ok(()) } else { operator::disturb(session, &change.session, &is_over).await }
        };
        let ends = join(changing, disturbing).await;
        change.session.hang_up();
        match ends {
            (wrong @ Err(Failure::Wrong(_)), _) | (_, wrong @ Err(Failure::Wrong(_))) => wrong,
            // The next change could repair an index.
            (done, _) => table.check(session).await.and(done),
        }
    }

    async fn end(&self, session: &Session) -> Result<Option<String>, Failure> {
        if let Some(job) = operator::look(session).await?.first() {
            return Ok(Some(format!("the end of job {job}")));
        }
        for table in self.tables.iter().filter(|table| table.exists()) {
            table.check(session).await?;
        }
        contest::check(session).await?;
        if self.has_recovered.get() {
            return Ok(None);
        }
        // It waits for ever if a lock or a barrier is left.
        Change::open(session, &self.tables[0], &self.target).await?.mark().await?;
        self.has_recovered.set(true);
        Ok(Some("the end of the last job".to_owned()))
    }
}

impl Workload for OnlineDdl {
    fn tables(&self) -> Vec<String> {
        let others =
            table::SHARED.into_iter().chain(contest::TABLES).chain([conversion::TABLE]).map(str::to_owned);
        others.chain(self.tables[0].definition()).collect()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let rng = &session.rng;
            if self.due.get() <= time::now() {
                self.due.set(Duration::MAX);
                let done = self.change(session).await;
                self.due.set(time::now() + Duration::from_millis(rng.below(300)));
                return done;
            }
            let table = &self.tables[if rng.below(8) == 0 { 0 } else { self.focus.get() }];
            if rng.below(50) == 0 { table.check(session).await } else { table.write(session).await }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE reshaped SPLIT AT VALUES ({})", rng.below(20))
    }

    fn target(&self) -> Option<Host> {
        self.target.get()
    }

    fn final_statements(&self) -> Vec<String> {
        let all = [
            "UPDATE reshaped SET n = n WHERE k = 0",
            "DELETE FROM keepers WHERE k < 0",
            "SELECT k, u, n FROM reshaped ORDER BY k",
        ];
        all.map(str::to_owned).into()
    }

    /// A job may still be changing the tables. So they are checked in [`Workload::finish`].
    fn check(&self, _: &[Rows]) -> Result<(), String> {
        Ok(())
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(self.end(session))
    }
}
