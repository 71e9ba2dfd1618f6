//! The workload `subscription`: a second database of the cluster subscribes to the first one. An operator reads its
//! snapshots, and ends the attempts of its job: in the first copy, and while it applies changes.

use std::time::Duration;

use change_streams::Lsn;
use tokio::time::sleep;

use super::follower::{DATABASE, Follower, insist, is_explained};
use super::source::{TABLES, check_sum};
use crate::cluster::NODES;
use crate::session::{Failure, Session};
use crate::time;
use crate::workload::{ask, linger, number};

/// The name of the second database, and of its subscription.
const MIRROR: &str = "mirror";
/// All statements after this have one snapshot, which does not move.
const BEGIN: &str = "BEGIN AS OF SYSTEM TIME '-1ms'";
/// For so long the operator waits for moments in which a copy has begun and not ended.
const AMBUSH_FOR: Duration = Duration::from_secs(6);
/// A copy waits half an hour for a publisher that has lost power. The operator does not.
const STUCK_AFTER: Duration = Duration::from_secs(20);

struct Operator<'a> {
    follower: Follower<'a>,
    /// The letter of each table in pg_subscription_rel, and since when they are the same.
    states: (String, Duration),
    ambush_until: Duration,
    disturb_at: Duration,
    is_binary: bool,
}

pub async fn follow(follower: Follower<'_>) -> Result<(), Failure> {
    let (schema, definitions) = (follower.source.schema, follower.source.definitions().join("; "));
    follower.create(DATABASE, &format!("CREATE DATABASE {MIRROR}")).await?;
    let tables = format!("{definitions}; ALTER TABLE {schema}.items ADD COLUMN IF NOT EXISTS x int");
    follower.create(MIRROR, &tables).await?;
    follower.publish().await?;
    // Not by CREATE SUBSCRIPTION, which does not say whether the protection has come in time.
    let slot = follower.create_slot(false).await?.name;
    let mut hosts = NODES[..follower.shared.nodes].to_vec();
    hosts.rotate_left(follower.any_node());
    let subscribe = format!(
        "CREATE SUBSCRIPTION {MIRROR} CONNECTION 'host={} user=root dbname={DATABASE} sslmode=disable connect_timeout=2' \
         PUBLICATION {schema}, {schema}_log WITH (create_slot = false, slot_name = '{slot}')",
        hosts.join(",")
    );
    follower.create(MIRROR, &subscribe).await?;
    let now = time::now();
    let mut operator = Operator {
        follower,
        states: (String::new(), now),
        ambush_until: now + AMBUSH_FOR,
        disturb_at: now,
        is_binary: false,
    };
    insist(async || {
        let session = operator.follower.session(MIRROR).await?;
        while !operator.step(&session).await? {}
        Ok(())
    })
    .await
}

impl Operator<'_> {
    /// Checks a snapshot, and acts on it. Returns whether the follower has reached its goal.
    async fn step(&mut self, session: &Session) -> Result<bool, Failure> {
        let sql = format!(
            "{BEGIN}; SELECT state, applied_lsn, last_error FROM holdfast_subscriptions; \
             SELECT srsubstate FROM pg_subscription_rel"
        );
        let rows = ask(session, &sql, &[]).await?;
        // The views are empty before the subscription, and while the node starts or stops.
        let Some([state, position, error]) = rows.first().filter(|_| rows.len() > 1).map(Vec::as_slice)
        else {
            return Err(Failure::Silence);
        };
        if !error.is_empty() && !is_explained(error) {
            return Err(Failure::Wrong(format!("no fault explains the error of the subscription: {error}")));
        }
        let (states, position) = (rows[1..].concat().concat(), Lsn::parse(position).unwrap_or_default());
        let is_copied = !states.contains(['i', 'd']);
        let is_ready = states.chars().all(|letter| letter == 'r');
        let compares = is_ready && position == position.cell() && self.follower.wants_comparison();
        let tables = &TABLES[..if compares { states.len() } else { usize::from(is_copied) }];
        let copy = self.follower.source.read(session, "", tables).await?;
        if is_copied {
            check_sum(&copy).map_err(Failure::Wrong)?;
        }
        if compares && self.follower.compare(&copy, tables, position.snapshot()).await? {
            return Ok(true);
        }

        let (now, has_faults) = (time::now(), self.follower.has_faults());
        let is_in_ambush = !is_copied && has_faults && now < self.ambush_until;
        let has_copied_more = states != self.states.0 && states.contains(['d', 's']);
        if states != self.states.0 {
            self.states = (states, now);
        }
        if state == "disabled" {
            alter(session, "ENABLE").await?;
        } else if (is_in_ambush && has_copied_more) || (!is_copied && self.states.1 + STUCK_AFTER < now) {
            self.states.1 = now;
            self.restart(session).await?;
        } else if is_copied && has_faults && self.disturb_at <= now {
            self.disturb_at = self.follower.within(4_000);
            match session.rng.below(4) {
                0 => alter(session, "REFRESH PUBLICATION").await?,
                1 => self.restart(session).await?,
                _ => self.disable(session).await?,
            }
        }
        linger(&session.rng, if is_in_ambush { 20 } else { 600 }).await;
        Ok(false)
    }

    /// Another option ends the attempt of the job.
    async fn restart(&mut self, session: &Session) -> Result<(), Failure> {
        self.is_binary = !self.is_binary;
        alter(session, &format!("SET (binary = {})", self.is_binary)).await
    }

    /// Nothing may be applied after the transaction that disables the subscription (U2).
    async fn disable(&self, session: &Session) -> Result<(), Failure> {
        let count = format!("SELECT count(*) FROM {}.log", self.follower.source.schema);
        let before: u64 =
            number(&ask(session, &format!("ALTER SUBSCRIPTION {MIRROR} DISABLE; {count}"), &[]).await?)?;
        sleep(300 * time::TICK).await;
        // An ENABLE that got no answer may have taken effect meanwhile, and a bad clock may be older than the table.
        let sql = format!("{BEGIN}; {count}; SELECT state FROM holdfast_subscriptions; COMMIT");
        let rows = ask(session, &sql, &["42P01"]).await?;
        let after: u64 = number(&rows)?;
        if after > before && rows.get(1).is_some_and(|row| row[0] == "disabled") {
            return Err(Failure::Wrong(format!(
                "the log has grown from {before} to {after} rows after DISABLE"
            )));
        }
        alter(session, "ENABLE").await
    }
}

async fn alter(session: &Session, action: &str) -> Result<(), Failure> {
    ask(session, &format!("ALTER SUBSCRIPTION {MIRROR} {action}"), &[]).await.map(drop)
}
