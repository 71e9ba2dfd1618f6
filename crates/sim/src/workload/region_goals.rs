//! Clients update one row in each region, in a database that is restricted or that survives a region.
//!
//! No update may be lost. Restricted rows contain a text that the invariant `resident` looks for. In the end, no
//! region may have a quorum of a range that must survive it (DI1).

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::count::Count;
use super::{Workload, ask, number};
use crate::regions::{self, REGIONS};
use crate::session::{Failure, Outcome, Rows, Session};

/// The position of `replica_localities` in SHOW RANGES.
const LOCALITIES: usize = 10;

/// The workloads `region-residency` and `region-survival`.
pub struct RegionGoals {
    is_restricted: bool,
    updates: [Count; REGIONS.len()],
}

impl RegionGoals {
    pub fn new(is_restricted: bool) -> RegionGoals {
        RegionGoals { is_restricted, updates: Default::default() }
    }

    fn table(&self) -> &'static str {
        if self.is_restricted { "residents" } else { "survivors" }
    }
}

impl Workload for RegionGoals {
    fn tables(&self) -> Vec<String> {
        let (table, alter) = (self.table(), "ALTER DATABASE holdfast");
        let mut all = vec![format!("{alter} PRIMARY REGION eu")];
        all.extend(self.is_restricted.then(|| format!("{alter} PLACEMENT RESTRICTED")));
        all.push(format!("CREATE TABLE IF NOT EXISTS {table} (k int PRIMARY KEY, n int, name text) LOCALITY REGIONAL BY ROW"));
        for (k, region) in REGIONS.into_iter().enumerate() {
            let name = if self.is_restricted { regions::resident(region) } else { String::new() };
            // In one transaction, because its commit waits for the ranges and would hide a write that comes too early.
            all.push(format!("{alter} ADD REGION IF NOT EXISTS {region}; INSERT INTO {table} (k, n, name, crdb_region) VALUES ({k}, 0, '{name}', '{region}') ON CONFLICT DO NOTHING"));
        }
        all.extend((!self.is_restricted).then(|| format!("{alter} SURVIVE REGION FAILURE")));
        all.push(format!("CREATE TABLE IF NOT EXISTS {table}_split (k int PRIMARY KEY)"));
        all
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let k = session.rng.below(REGIONS.len() as u64) as usize;
            let (table, region, updates) = (self.table(), REGIONS[k], &self.updates[k]);
            let least = updates.least();
            updates.begin(1);
            let sql = format!(
                "UPDATE {table} SET n = n + 1 WHERE k = {k} AND crdb_region = '{region}' RETURNING n"
            );
            let done = ask(session, &sql, &[]).await;
            updates.end(1, Outcome::of(&done));
            updates.check(&format!("updates in {region}"), least + 1, number(&done?)?).map_err(Failure::Wrong)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE {}_split SPLIT AT VALUES ({})", self.table(), rng.below(4))
    }

    fn final_statements(&self) -> Vec<String> {
        let table = self.table();
        vec![format!("UPDATE {table} SET n = n"), format!("SELECT n FROM {table} ORDER BY k")]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        for (k, updates) in self.updates.iter().enumerate() {
            let stored =
                answers[1].get(k).and_then(|row| row[0].parse::<u64>().ok()).ok_or("a row is missing")?;
            updates.check(&format!("updates in {}", REGIONS[k]), updates.least(), stored)?;
        }
        Ok(())
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(async move {
            if self.is_restricted {
                return Ok(None);
            }
            let ranges = ask(session, "SHOW RANGES FROM TABLE survivors", &[]).await?;
            let has_quorum =
                |voters: &str, region: &str| voters.matches(region).count() * 2 >= voters.split(';').count();
            let weak = ranges
                .iter()
                .find(|range| REGIONS.into_iter().any(|region| has_quorum(&range[LOCALITIES], region)));
            Ok(weak.map(|range| format!("voters that survive a region, in place of {}", range[LOCALITIES])))
        })
    }
}
