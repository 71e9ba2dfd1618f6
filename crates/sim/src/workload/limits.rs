//! The workload `set` for a role whose limits keep changing. A wait or a refusal must neither lose a row nor leave one
//! behind, and the requests of such a role travel in other messages (RL4, RL5).

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::set::Set;
use super::{Workload, ask};
use crate::session::{Failure, Rows, Session};

/// The other workloads run as a superuser, so the limit of the database does not apply to them.
const CHANGES: &[&str] = &[
    "ALTER ROLE limited SET cpu_share_limit = 5",
    "ALTER ROLE limited SET write_rate_limit = '1kB'",
    "ALTER ROLE limited SET memory_limit = '1MB'",
    "ALTER ROLE limited RESET ALL",
    "ALTER DATABASE holdfast SET storage_limit = '4kB'",
    "ALTER DATABASE holdfast RESET storage_limit",
    "SELECT count(*) FROM holdfast_limits",
];

/// The workload of a limited role.
pub struct Limits(Set);

impl Default for Limits {
    fn default() -> Limits {
        Limits(Set::new("limited_elements"))
    }
}

impl Workload for Limits {
    fn tables(&self) -> Vec<String> {
        let mut statements = self.0.tables();
        statements.push("DROP ROLE IF EXISTS limited; CREATE ROLE limited LOGIN".to_owned());
        statements
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if session.rng.below(4) == 0 {
                let change = CHANGES[session.rng.below(CHANGES.len() as u64) as usize];
                return ask(session, change, &[]).await.map(drop);
            }
            let limited = session.open_as("limited").await.ok_or(Failure::Silence)?;
            for _ in 0..4 {
                self.0.step(&limited).await?;
            }
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        self.0.split(rng)
    }

    fn final_statements(&self) -> Vec<String> {
        self.0.final_statements()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        self.0.check(answers)
    }
}
