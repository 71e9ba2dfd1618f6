//! Clients in all regions insert equal e-mail addresses and ids into tables that are regional by row, move rows between
//! regions, and delete the parents of new rows. Unique and foreign keys must hold across regions (MR9 to MR13).
//! Others use snapshot isolation beside DDL ([`snapshots`]).
//!
//! After the faults it counts the waits for other regions ([`far_waits`]).

mod far_waits;
mod localities;
mod snapshots;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use self::far_waits::FarWaits;
pub use self::localities::Localities;
use self::snapshots::Snapshots;
use super::{Workload, ask, linger, number};
use crate::client::Shared;
use crate::regions::REGIONS;
use crate::session::{Failure, Rows, Session};
use crate::time;

const PARENTS: u64 = 4;
/// Rows that only move, so that each lookup must find them.
const NOMADS: u64 = 4;
/// A duplicate, a missing parent, and a region that is dropped at the moment.
const EXPLAINED: [&str; 3] = ["23505", "23503", "22P02"];
const CREATE_REGIONS: [&str; 3] = [
    "ALTER DATABASE holdfast PRIMARY REGION eu",
    "ALTER DATABASE holdfast ADD REGION IF NOT EXISTS us",
    "ALTER DATABASE holdfast ADD REGION IF NOT EXISTS asia",
];
const BY_ROW: [(&str, &str); 7] = [
    ("region_members", "id uuid PRIMARY KEY DEFAULT gen_random_uuid(), email text UNIQUE"),
    ("region_events", "id bigserial PRIMARY KEY"),
    ("region_nomads", "id int PRIMARY KEY, visits int NOT NULL DEFAULT 0"),
    ("region_rivals", "id int PRIMARY KEY"),
    ("region_tallies", "id int PRIMARY KEY, n int NOT NULL DEFAULT 0"),
    ("region_teams", "id int PRIMARY KEY"),
    (
        "region_children",
        "id uuid PRIMARY KEY DEFAULT gen_random_uuid(), plan int REFERENCES region_plans ON DELETE CASCADE, \
         team int REFERENCES region_teams ON DELETE CASCADE",
    ),
];
/// All that is checked, at one snapshot. The client checks it, because the optimiser relies on the constraints.
const CONTENTS: &str = "SELECT 'e-mail', email FROM region_members WHERE email IS NOT NULL \
    UNION ALL SELECT 'member', id::text FROM region_members UNION ALL SELECT 'event', id::text FROM region_events \
    UNION ALL SELECT 'nomad', id::text FROM region_nomads UNION ALL SELECT 'pair', (id / 2)::text FROM region_rivals \
    UNION ALL SELECT 'plan', id::text FROM region_plans UNION ALL SELECT 'team', id::text FROM region_teams \
    UNION ALL SELECT 'child of plan', plan::text FROM region_children WHERE plan IS NOT NULL \
    UNION ALL SELECT 'child of team', team::text FROM region_children WHERE team IS NOT NULL ORDER BY 1, 2";

/// The workload that checks keys across regions.
#[derive(Default)]
pub struct Regions {
    /// The last id that the sequence has given to a client.
    last_event: Cell<u64>,
    /// A random id that a client has seen before its commit.
    early_member: RefCell<Option<String>>,
    snapshots: Snapshots,
    far_waits: FarWaits,
}

fn any_region(rng: &Rng) -> &'static str {
    REGIONS[rng.below(REGIONS.len() as u64) as usize]
}

/// Runs a statement alone, or in a block at some isolation level.
async fn write(session: &Session, sql: &str) -> Result<Rows, Failure> {
    let rng = &session.rng;
    let Some(level) = ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"].get(rng.below(6) as usize) else {
        return ask(session, sql, &EXPLAINED).await;
    };
    // Without it, REPEATABLE READ is SERIALIZABLE.
    session.ask("SET compatibility = 'postgresql-18'").await?;
    let writing = async {
        session.ask(&format!("BEGIN ISOLATION LEVEL {level}")).await?;
        let rows = ask(session, sql, &EXPLAINED).await?;
        linger(rng, 200).await;
        ask(session, "COMMIT", &EXPLAINED).await.map(|_| rows)
    };
    let written = writing.await;
    if matches!(written, Ok(_) | Err(Failure::Code(_))) {
        session.ask("ROLLBACK; RESET compatibility").await?;
    }
    written
}

/// Waits for the next multiple of 400 ms, and returns its number. So several clients use one new value at once.
async fn next_beat() -> u128 {
    let now_ms = time::now().as_millis();
    tokio::time::sleep(std::time::Duration::from_millis(400 - (now_ms % 400) as u64)).await;
    now_ms / 400
}

async fn sign_up(session: &Session) -> Result<Rows, Failure> {
    let conflict =
        ["", " ON CONFLICT DO NOTHING", " ON CONFLICT (email) DO UPDATE SET email = excluded.email"];
    let (email, conflict) = (next_beat().await / 2, conflict[session.rng.below(3) as usize]);
    write(session, &format!("INSERT INTO region_members (email) VALUES ('{email}'){conflict}")).await
}

/// Inserts one of a pair of rows if the other is absent. Only the read set of the miss keeps out the second one (MR9).
async fn compete(session: &Session) -> Result<Rows, Failure> {
    let id = next_beat().await * 2 + u128::from(session.rng.below(2));
    session.ask("BEGIN").await?;
    if session.ask(&format!("SELECT id FROM region_rivals WHERE id = {}", id ^ 1)).await?.is_empty() {
        ask(session, &format!("INSERT INTO region_rivals VALUES ({id})"), &EXPLAINED).await?;
    }
    session.ask("COMMIT").await
}

async fn move_or_find(session: &Session) -> Result<Rows, Failure> {
    let (id, region) = (session.rng.below(NOMADS), any_region(&session.rng));
    let sql = match session.rng.below(3) {
        0 => format!("UPDATE region_nomads SET crdb_region = '{region}' WHERE id = {id} RETURNING id"),
        1 => format!("UPDATE region_nomads SET visits = visits + 1 WHERE id = {id} RETURNING id"),
        _ => format!("SELECT visits FROM region_nomads WHERE id = {id}"),
    };
    match write(session, &sql).await? {
        rows if rows.len() == 1 => Ok(rows),
        rows => Err(Failure::Wrong(format!("{sql} has found {} rows", rows.len()))),
    }
}

/// Plans are global, and teams have a home.
async fn change_family(session: &Session) -> Result<Rows, Failure> {
    let rng = &session.rng;
    let (parent, id) = (["plan", "team"][rng.below(2) as usize], rng.below(PARENTS));
    let sql = match rng.below(8) {
        0..2 => format!("DELETE FROM region_{parent}s WHERE id = {id}"),
        2 => format!("INSERT INTO region_{parent}s (id) VALUES ({id}) ON CONFLICT DO NOTHING"),
        3 => format!("UPDATE region_teams SET crdb_region = '{}' WHERE id = {id}", any_region(rng)),
        _ => format!("INSERT INTO region_children ({parent}) VALUES ({id})"),
    };
    write(session, &sql).await
}

/// Empties a region, drops it and adds it again. The drop must fail if a row has got there meanwhile (MR13).
async fn drop_region(session: &Session) -> Result<Rows, Failure> {
    let moves =
        BY_ROW.map(|(table, _)| format!("UPDATE {table} SET crdb_region = 'eu' WHERE crdb_region = 'asia'"));
    for sql in moves.iter().map(String::as_str).chain(["ALTER DATABASE holdfast DROP REGION asia"]) {
        if session.ask(sql).await == Err(Failure::Silence) {
            return Err(Failure::Silence);
        }
    }
    session.ask(CREATE_REGIONS[2]).await
}

impl Regions {
    /// Passes on a random id before its commit, or inserts such an id again (MR12).
    async fn share_member(&self, session: &Session) -> Result<Rows, Failure> {
        if let Some(id) = self.early_member.take() {
            return ask(session, &format!("INSERT INTO region_members (id) VALUES ('{id}')"), &EXPLAINED)
                .await;
        }
        session.ask("BEGIN").await?;
        let rows = ask(session, "INSERT INTO region_members DEFAULT VALUES RETURNING id", &EXPLAINED).await?;
        self.early_member.replace(rows.first().map(|row| row[0].clone()));
        tokio::time::sleep(std::time::Duration::from_millis(session.rng.below(1500))).await;
        ask(session, "COMMIT", &EXPLAINED).await
    }

    /// Inserts ids from the sequence, and the same ids by hand (MR11).
    async fn add_event(&self, session: &Session) -> Result<Rows, Failure> {
        let (rng, last) = (&session.rng, self.last_event.get());
        let insert = |id: &str| {
            format!(
                "INSERT INTO region_events (id, crdb_region) VALUES ({id}, '{}') RETURNING id",
                any_region(rng)
            )
        };
        if last > 0 {
            match rng.below(12) {
                0 => {
                    session.ask(&format!("SELECT setval('region_events_id_seq', {last}, false)")).await?;
                }
                // Past the markers of the ids so far.
                1 => {
                    session
                        .ask(&format!("SELECT setval('region_events_id_seq', {})", last + 100_000))
                        .await?;
                }
                _ => {}
            }
        }
        let rows = write(session, &insert("DEFAULT")).await?;
        let id: u64 = number(&rows)?;
        let other = self.last_event.replace(id);
        if other > 0 && other.abs_diff(id) > 64 && rng.below(3) > 0 {
            // Values that another node will draw soon. For those of its own block, this node would use its tickets.
            let ahead = format!("INSERT INTO region_events (id) SELECT {other} + generate_series(6, 30)");
            write(session, &ahead).await?;
        }
        write(session, "INSERT INTO region_events (id) VALUES (DEFAULT), (DEFAULT), (DEFAULT), (DEFAULT)")
            .await
    }
}

fn check_contents(rows: &Rows) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for row in rows {
        if !seen.insert((row[0].as_str(), row[1].as_str())) && !row[0].starts_with("child") {
            return Err(format!("the {} {} exists twice", row[0], row[1]));
        }
    }
    for (kind, id) in &seen {
        if kind.strip_prefix("child of ").is_some_and(|parent| !seen.contains(&(parent, *id))) {
            return Err(format!("a {kind} {id} has no parent"));
        }
    }
    match seen.iter().filter(|(kind, _)| *kind == "nomad").count() as u64 {
        NOMADS => Ok(()),
        count => Err(format!("{count} of the {NOMADS} rows that move are left")),
    }
}

impl Workload for Regions {
    fn tables(&self) -> Vec<String> {
        let mut all: Vec<String> = CREATE_REGIONS.map(str::to_owned).into();
        all.push(
            "CREATE TABLE IF NOT EXISTS region_plans (id int PRIMARY KEY, price int) LOCALITY GLOBAL".into(),
        );
        for (table, columns) in BY_ROW {
            all.push(format!("CREATE TABLE IF NOT EXISTS {table} ({columns}) LOCALITY REGIONAL BY ROW"));
        }
        for (table, count) in [("plans", PARENTS), ("teams", PARENTS), ("nomads", NOMADS)] {
            all.push(format!(
                "INSERT INTO region_{table} (id) SELECT generate_series(0, {count} - 1) ON CONFLICT DO NOTHING"
            ));
        }
        all.push("CREATE TABLE IF NOT EXISTS region_notes (id int PRIMARY KEY)".into());
        all.push(snapshots::FILL.into());
        all
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            // A step takes several far round trips. Clients meet only if they do the same for a while.
            let done = match (session.rng.below(150), time::now().as_secs() / 5 % 5) {
                (0, _) => drop_region(session).await,
                (1..15, _) => {
                    return check_contents(&ask(session, CONTENTS, &[]).await?).map_err(Failure::Wrong);
                }
                (15..70, 0) => self.share_member(session).await,
                (_, 0) => sign_up(session).await,
                (_, 1) => compete(session).await,
                (60.., 2) => return self.snapshots.step(session).await,
                (_, 2) => move_or_find(session).await,
                (_, 3) => change_family(session).await,
                _ => self.add_event(session).await,
            };
            done.map(drop)
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, _: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        self.far_waits.plan(shared);
        Box::pin(async { Ok(()) })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE region_plans SPLIT AT VALUES ({})", rng.below(PARENTS))
    }

    fn final_statements(&self) -> Vec<String> {
        ["UPDATE region_plans SET price = 0", CONTENTS, snapshots::TALLIES].map(str::to_owned).into()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check_contents(&answers[1])?;
        self.snapshots.check(&answers[2])
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(self.far_waits.check(session))
    }
}
