//! Statements whose rows work together through a far node, at all levels: triggers and loops that read, update and upsert,
//! cascades, and exclusion constraints (W7 to W10). Each till has the total of its sales, each visit is counted twice, and
//! no two stays overlap.

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::{Workload, ask, linger};
use crate::session::{Failure, Rows, Session};

const TILLS: u64 = 24;
const NIGHTS: u64 = 60;

/// Returns a row for each thing that is wrong.
const AUDIT: &str = "SELECT 'till', id, total FROM tills \
    WHERE total <> (SELECT coalesce(sum(amount), 0) FROM till_sales WHERE till = tills.id AND is_paid) \
    UNION ALL SELECT 'sale', till, amount FROM till_sales WHERE basket NOT IN (SELECT id FROM till_baskets) \
    UNION ALL SELECT 'visit', day, coalesce(visits, 0) FROM till_days FULL JOIN till_weekdays USING (day) \
    WHERE visits IS DISTINCT FROM guests \
    UNION ALL SELECT 'stay', lower(a.nights), lower(b.nights) FROM till_stays a JOIN till_stays b \
    ON a.id < b.id AND a.nights && b.nights";
const COUNT_SALE: &str =
    "CREATE OR REPLACE FUNCTION count_sale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF TG_OP = 'INSERT' AND NEW.is_paid THEN
        UPDATE tills SET total = total + NEW.amount WHERE id = NEW.till;
    ELSIF TG_OP = 'DELETE' AND OLD.is_paid THEN
        UPDATE tills SET total = total - OLD.amount WHERE id = OLD.till;
    END IF;
    RETURN NULL;
END $$";

/// The workload for locks ahead and for batches of checks.
pub struct Routines;

fn check(rows: &Rows) -> Result<(), String> {
    if rows.is_empty() { Ok(()) } else { Err(format!("the tills are wrong: {rows:?}")) }
}

/// A new basket, with sales at ascending tills. Some are not paid, so their tills are locked ahead in vain.
fn sell(rng: &Rng) -> String {
    let (basket, first, count) = (rng.below(1 << 50), rng.below(TILLS), 3 + rng.below(5));
    let sale = |till: u64| format!("({basket}, {till}, {}, {})", 100 + rng.below(900), rng.below(6) > 0);
    let sales: Vec<String> = (first..TILLS.min(first + count)).map(sale).collect();
    format!(
        "WITH basket AS (INSERT INTO till_baskets VALUES ({basket})) INSERT INTO till_sales VALUES {}",
        sales.join(", ")
    )
}

fn book(rng: &Rng) -> String {
    let stay = |night: u64| format!("({}, '[{night},{})')", rng.below(1 << 50), night + 1 + rng.below(3));
    let first = rng.below(NIGHTS);
    format!("INSERT INTO till_stays VALUES {}", [first, first + 5, first + 10].map(stay).join(", "))
}

/// A loop that counts by a primary key and by a unique one. It may exit early, so that keys are claimed in vain.
fn visit(rng: &Rng) -> String {
    let first = rng.below(NIGHTS);
    format!(
        "DO $$ BEGIN FOR i IN {first}..{} LOOP \
         INSERT INTO till_days VALUES (i, 1) ON CONFLICT (day) DO UPDATE SET visits = till_days.visits + 1; \
         INSERT INTO till_weekdays VALUES (-i, i, 1) ON CONFLICT (day) DO UPDATE SET guests = till_weekdays.guests + 1; \
         EXIT WHEN i = {}; END LOOP; END $$",
        first + 4,
        first + 2 + rng.below(4)
    )
}

async fn change(session: &Session) -> Result<(), Failure> {
    let rng = &session.rng;
    let sql = match rng.below(12) {
        0 => format!("DELETE FROM till_baskets WHERE id % 3 = {}", rng.below(3)),
        1 => format!("DELETE FROM till_stays WHERE id % 2 = {}", rng.below(2)),
        2..4 => book(rng),
        _ => sell(rng),
    };
    // The stay is taken, or its rival has committed meanwhile.
    let sql = format!("DO $$ BEGIN {sql}; EXCEPTION WHEN exclusion_violation THEN NULL; END $$");
    // No key is claimed ahead within a block with handlers.
    let sql = if rng.below(6) == 0 { visit(rng) } else { sql };
    let level =
        ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED", "READ COMMITTED"][rng.below(4) as usize];
    let work = async || {
        session
            .ask(&format!(
                "SET LOCAL isolation_levels = 'postgresql'; SET TRANSACTION ISOLATION LEVEL {level}"
            ))
            .await?;
        session.ask(&sql).await?;
        linger(rng, 40).await;
        Ok(())
    };
    session.transact(work).await.1
}

impl Workload for Routines {
    fn tables(&self) -> Vec<String> {
        let tills =
            format!("INSERT INTO tills SELECT generate_series(0, {TILLS} - 1), 0 ON CONFLICT DO NOTHING");
        [
            "CREATE TABLE IF NOT EXISTS tills (id int PRIMARY KEY, total bigint NOT NULL)",
            &tills,
            "ALTER TABLE tills SPLIT AT VALUES (12)",
            "CREATE TABLE IF NOT EXISTS till_baskets (id bigint PRIMARY KEY)",
            "CREATE TABLE IF NOT EXISTS till_sales (basket bigint REFERENCES till_baskets ON DELETE CASCADE, \
             till int, amount int, is_paid bool, PRIMARY KEY (basket, till))",
            "CREATE TABLE IF NOT EXISTS till_stays \
             (id bigint PRIMARY KEY, nights int4range, EXCLUDE USING gist (nights WITH &&))",
            "CREATE TABLE IF NOT EXISTS till_days (day int PRIMARY KEY, visits int)",
            "CREATE TABLE IF NOT EXISTS till_weekdays (id int PRIMARY KEY, day int UNIQUE, guests int)",
            COUNT_SALE,
            "CREATE OR REPLACE TRIGGER count_sale AFTER INSERT OR DELETE ON till_sales \
             FOR EACH ROW EXECUTE FUNCTION count_sale()",
        ]
        .map(str::to_owned)
        .to_vec()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(8) {
                0 => check(&ask(session, AUDIT, &[]).await?).map_err(Failure::Wrong),
                _ => change(session).await,
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE tills SPLIT AT VALUES ({})", rng.below(TILLS))
    }

    fn final_statements(&self) -> Vec<String> {
        // No lock may stay.
        vec!["UPDATE tills SET total = total".to_owned(), AUDIT.to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        check(&answers[1])
    }
}
