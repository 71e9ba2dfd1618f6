//! A constraint is added to a table while a writer breaks it. Either of them may fail, but a constraint that is published
//! must hold (S1).

use futures::future::join;

use super::{ask, linger};
use crate::session::{Failure, Session};

/// The name of the table.
pub const NAME: &str = "guarded";
pub const TABLES: [&str; 3] = [
    "CREATE TABLE IF NOT EXISTS guardians (k int PRIMARY KEY)",
    "CREATE TABLE IF NOT EXISTS guarded (k int PRIMARY KEY, u int, parent int)",
    "INSERT INTO guarded SELECT k, k, k FROM generate_series(0, 5) k ON CONFLICT DO NOTHING",
];
const REPAIR: &str = "ALTER TABLE guarded DROP CONSTRAINT IF EXISTS guarded_rule, ALTER COLUMN u DROP NOT NULL; \
                      INSERT INTO guardians SELECT generate_series(0, 5) ON CONFLICT DO NOTHING; \
                      UPDATE guarded SET u = k, parent = k";
const FOREIGN_KEY: &str = "ADD CONSTRAINT guarded_rule FOREIGN KEY (parent) REFERENCES guardians";
/// Each constraint, and a write that breaks it for any of the first rows.
const RULES: [(&str, &str); 5] = [
    (FOREIGN_KEY, "DELETE FROM guardians"),
    (FOREIGN_KEY, "UPDATE guarded SET parent = -1"),
    ("ADD CONSTRAINT guarded_rule UNIQUE (u)", "UPDATE guarded SET u = 5"),
    ("ADD CONSTRAINT guarded_rule CHECK (u >= 0)", "UPDATE guarded SET u = -1"),
    ("ALTER COLUMN u SET NOT NULL", "UPDATE guarded SET u = NULL"),
];
/// The violations, and a name that the job of an earlier statement has taken.
const EXPLAINED: &[&str] = &["23502", "23503", "23505", "23514", "42710", "42P07"];
/// The kinds of the constraints that do not hold. `+ 0` keeps the planner from trusting them.
const BROKEN: &str = "SELECT kind FROM (\
    SELECT contype::text FROM pg_constraint WHERE conname = 'guarded_rule' UNION ALL \
    SELECT 'n' FROM pg_attribute WHERE attrelid = 'guarded'::regclass AND attname = 'u' AND attnotnull) rules (kind) \
    WHERE CASE kind \
    WHEN 'f' THEN EXISTS (SELECT FROM guarded WHERE parent + 0 NOT IN (SELECT k FROM guardians)) \
    WHEN 'u' THEN (SELECT count(u + 0) > count(DISTINCT u + 0) FROM guarded) \
    WHEN 'c' THEN EXISTS (SELECT FROM guarded WHERE u + 0 < 0) \
    ELSE EXISTS (SELECT FROM guarded WHERE u + 0 IS NULL) END";

/// `is_opening`: a referenced row is deleted by a block that commits during the build. Otherwise chance decides what happens when.
pub async fn run(changing: &Session, writing: &Session, is_opening: bool) -> Result<(), Failure> {
    let rng = &writing.rng;
    let ((rule, write), timing) = match is_opening {
        true => (RULES[0], 0),
        false => (RULES[rng.below(RULES.len() as u64) as usize], rng.below(3)),
    };
    let (add, write) = (format!("ALTER TABLE guarded {rule}"), format!("{write} WHERE k = {}", rng.below(5)));
    ask(writing, REPAIR, EXPLAINED).await?;
    let add = if timing == 2 { add } else { format!("BEGIN; {add}; COMMIT") };
    if timing == 0 {
        // The change cannot take its locks before this block ends.
        ask(writing, &format!("BEGIN; {write}"), EXPLAINED).await?;
    }
    let breaking = async {
        linger(rng, 2_000).await;
        ask(writing, if timing == 0 { "COMMIT" } else { write.as_str() }, EXPLAINED).await
    };
    let ends = join(breaking, ask(changing, &add, EXPLAINED)).await;
    match ends {
        (Err(Failure::Wrong(what)), _) | (_, Err(Failure::Wrong(what))) => Err(Failure::Wrong(what)),
        _ => check(writing).await,
    }
}

pub async fn check(session: &Session) -> Result<(), Failure> {
    match ask(session, BROKEN, &[]).await?.first() {
        Some(kind) => {
            Err(Failure::Wrong(format!("rows of {NAME} violate its constraint of the kind {kind:?}")))
        }
        None => Ok(()),
    }
}
