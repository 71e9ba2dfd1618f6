//! After all faults, each statement of [`CASES`] must get by with so many waits for other regions. A case is repeated until
//! the ranges are back in their regions.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::CREATE_REGIONS;
use crate::client::Shared;
use crate::regions::{self, REGIONS};
use crate::session::{Failure, Session};
use crate::workload::number;

/// A statement, its far waits, and whether it commits rows at home. That takes one more wait if the quorum is far.
type Case = (&'static str, u64, bool);

const CASES: [Case; 8] = [
    ("SELECT visits FROM region_nomads WHERE id = 0", 0, false),
    ("SELECT price FROM region_plans WHERE id = 0", 0, false),
    ("SELECT count(*) FROM region_plans", 0, false),
    ("UPDATE region_nomads SET visits = visits + 1 WHERE id = 0 AND crdb_region = 'asia'", 0, true),
    ("INSERT INTO region_children (plan) VALUES (0)", 0, true),
    ("INSERT INTO region_events DEFAULT VALUES", 0, true),
    ("INSERT INTO region_members (email) VALUES (random()::text)", 1, true),
    ("UPDATE region_plans SET price = 1 WHERE id = 0", 3, false),
];
const SETUP: [&str; 4] = [
    CREATE_REGIONS[2],
    "UPDATE region_nomads SET crdb_region = 'asia' WHERE id = 0",
    "INSERT INTO region_plans VALUES (0) ON CONFLICT DO NOTHING",
    "SELECT setval('region_events_id_seq', 1000000000)",
];
const COUNT: &str = "SELECT holdfast_far_round_trips()";
/// The read lease of the gateway ends within this time.
const IDLE: Duration = Duration::from_millis(700);
/// Clocks that differ by more than this allows use up the replica leases.
const MAX_OFFSET: Duration = Duration::from_millis(250);

/// The cases that a client in asia has yet to pass.
#[derive(Default)]
pub struct FarWaits {
    /// Each statement with its goal.
    left: RefCell<Vec<(&'static str, u64)>>,
    is_set_up: Cell<bool>,
}

impl FarWaits {
    /// Sets the goals for the cluster of this run.
    pub fn plan(&self, shared: &Shared) {
        let is_quorum_far = shared.nodes < 2 * REGIONS.len();
        if shared.max_offset <= MAX_OFFSET {
            let goal = |(sql, waits, commits): Case| (sql, waits + u64::from(commits && is_quorum_far));
            self.left.replace(CASES.map(goal).into());
        }
    }

    /// See [`crate::workload::Workload::finish`].
    pub async fn check(&self, session: &Session) -> Result<Option<String>, Failure> {
        let cases = self.left.borrow().clone();
        if regions::of(session.node()) == "asia" && !cases.is_empty() {
            for sql in SETUP.into_iter().filter(|_| !self.is_set_up.get()) {
                session.ask(sql).await?;
            }
            self.is_set_up.set(true);
            for (sql, goal) in cases {
                let before: u64 = number(&session.ask(COUNT).await?)?;
                tokio::time::sleep(IDLE).await;
                session.ask(sql).await?;
                if number::<u64>(&session.ask(COUNT).await?)? <= before + goal {
                    self.left.borrow_mut().retain(|(other, _)| *other != sql);
                }
            }
        }
        let left = self.left.borrow();
        Ok((!left.is_empty()).then(|| format!("statements that need at most so many far waits: {:?}", *left)))
    }
}
