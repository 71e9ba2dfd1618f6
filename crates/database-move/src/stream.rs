//! [`Stream`]: a publication, a slot and a subscription with one name. Each method can be repeated.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::time::{Instant, sleep};

use crate::report::say;
use crate::server::{POLL_EVERY, Server, literal, sqlstate};
use crate::{tables, triggers};

/// How long a step waits for something that makes no progress.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) struct Stream<'a> {
    pub from: &'a Server,
    pub to: &'a Server,
    /// It needs no quotes.
    pub name: String,
}

impl Stream<'_> {
    /// Makes the parts that are missing. A new subscription is disabled.
    pub async fn create(&self, connection: &str, copies: bool) -> Result<()> {
        if self.exists().await? {
            return Ok(());
        }
        // An attempt that was killed may have left a slot.
        self.remove().await?;
        for table in tables::without_identity(self.from).await? {
            let change = format!("ALTER TABLE ONLY {table} REPLICA IDENTITY FULL");
            begin_with_lock(self.from, &change)
                .await
                .with_context(|| format!("cannot change table {table}"))?;
            self.from.run("COMMIT").await?;
            say(&format!("in the {}: {change}", self.from.address.side));
        }
        let name = &self.name;
        self.publish().await?;
        say(&format!(
            "creating slot {name}, which waits for the open transactions of the {}",
            self.from.address.side
        ));
        let subscribe = format!(
            "CREATE SUBSCRIPTION {name} CONNECTION {} PUBLICATION {name} WITH (enabled = false, copy_data = {copies})",
            literal(connection)
        );
        self.to.run(&subscribe).await.map_err(|error| match sqlstate(&error) {
            "3F000" | "42P01" => error.context(
                "each table must exist on both sides: create the missing one, and run this command again",
            ),
            _ => error,
        })
    }

    pub async fn exists(&self) -> Result<bool> {
        self.to.holds(&format!("true FROM pg_subscription WHERE subname = '{}'", self.name)).await
    }

    pub async fn is_enabled(&self) -> Result<bool> {
        self.to.holds(&format!("subenabled FROM pg_subscription WHERE subname = '{}'", self.name)).await
    }

    pub async fn enable(&self) -> Result<()> {
        if self.is_enabled().await? {
            return Ok(());
        }
        if !self.to.is_holdfast {
            triggers::silence(self.to).await?;
        }
        self.to.run(&format!("ALTER SUBSCRIPTION {} ENABLE", self.name)).await
    }

    /// Drops the parts that exist. The servers need not reach each other for that.
    pub async fn remove(&self) -> Result<()> {
        let name = &self.name;
        if self.exists().await? {
            self.to.run(&format!("ALTER SUBSCRIPTION {name} DISABLE")).await?;
            if !self.to.is_holdfast {
                // The subscription still exists, so a command that is killed here repeats this.
                triggers::restore(self.to, self.from).await?;
            }
            self.to.run(&format!("ALTER SUBSCRIPTION {name} SET (slot_name = NONE)")).await?;
            self.to.run(&format!("DROP SUBSCRIPTION {name}")).await?;
        }
        let began = Instant::now();
        while self.from.holds(&format!("true FROM pg_replication_slots WHERE slot_name = '{name}'")).await? {
            match self.from.run(&format!("SELECT pg_drop_replication_slot('{name}')")).await {
                // Its last user has not left yet, or has just dropped it.
                Err(error) if matches!(sqlstate(&error), "55006" | "42704") && began.elapsed() < PATIENCE => {
                    sleep(POLL_EVERY).await
                }
                dropped => dropped?,
            }
        }
        self.from.run(&format!("DROP PUBLICATION IF EXISTS {name}")).await
    }

    /// Waits until all earlier commits are applied. Fails if the stream stands still and keeps no connection, which
    /// each error ends. One that keeps it is in a large transaction, or waits for a lock.
    pub async fn catch_up(&self) -> Result<()> {
        // PostgreSQL sends only what is on its disk. The commit of a message puts all earlier ones there.
        let end = match self.from.is_holdfast {
            true => "SELECT pg_current_wal_lsn()",
            false => "SELECT pg_logical_emit_message(true, 'holdfast_move', '')",
        };
        let (name, end) = (&self.name, literal(&self.from.value(end).await?));
        let query = format!(
            "SELECT confirmed_flush_lsn, confirmed_flush_lsn >= {end}, active_pid FROM pg_replication_slots WHERE slot_name = '{name}'"
        );
        let (mut last_position, mut last_pid, mut advanced) = (String::new(), String::new(), Instant::now());
        loop {
            let Some([position, has_arrived, pid]) = self.from.rows::<3>(&query).await?.pop() else {
                bail!("the {} no longer has slot {name}, so changes are missing", self.from.address.side);
            };
            if has_arrived == "t" {
                return Ok(());
            }
            if position != last_position {
                (last_position, last_pid, advanced) = (position, pid, Instant::now());
            } else if last_pid.is_empty() && !pid.is_empty() {
                last_pid = pid;
            } else if advanced.elapsed() > PATIENCE {
                let reason = self.reason().await?;
                let text =
                    format!("subscription {name} has not advanced for {} s: {reason}", PATIENCE.as_secs());
                ensure!(!pid.is_empty() && pid == last_pid, "{text}");
                say(&format!("still waiting, although {text}"));
                advanced = Instant::now();
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// Fails if the stream passes over a table, because that was not there when it began or lacks its copy.
    pub async fn require_all_tables(&self) -> Result<()> {
        let name = &self.name;
        let is_subscribed = format!(
            "c.oid IN (SELECT r.srrelid FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = r.srsubid \
             WHERE s.subname = '{name}' AND r.srsubstate IN ('r', 's'))"
        );
        let subscribed = plain_names(self.to, &is_subscribed).await?;
        let mut missing = plain_names(self.from, tables::IS_STREAMED).await?;
        missing.retain(|table| subscribed.binary_search(table).is_err());
        ensure!(
            missing.is_empty(),
            "the stream does not have {}. If publication {name} lists its tables, add them to it. \
             Create what is missing in the {}, run ALTER SUBSCRIPTION {name} REFRESH \
             PUBLICATION there, and wait for the copy",
            missing.iter().map(|table| table.join(".")).collect::<Vec<String>>().join(", "),
            self.to.address.side
        );
        Ok(())
    }

    /// A role that may not publish all tables can still list those that it owns. The tables of pg_cron must stay out.
    async fn publish(&self) -> Result<()> {
        let create = format!("CREATE PUBLICATION {}", self.name);
        if !self.from.holds(tables::HAS_CRON).await? {
            match self.from.run(&format!("{create} FOR ALL TABLES")).await {
                Err(error) if sqlstate(&error) == "42501" => {}
                created => return created,
            }
        }
        let all = tables::names(self.from, tables::IS_STREAMED).await?;
        let list =
            if all.is_empty() { String::new() } else { format!(" FOR TABLE ONLY {}", all.join(", ONLY ")) };
        self.from.run(&format!("{create}{list}")).await
    }

    async fn reason(&self) -> Result<String> {
        if !self.to.is_holdfast {
            return Ok("see the log of PostgreSQL".to_owned());
        }
        let reason = "coalesce(last_error, 'it is ' || state)";
        self.to
            .value(&format!("SELECT {reason} FROM holdfast_subscriptions WHERE subname = '{}'", self.name))
            .await
    }
}

/// Begins a transaction with a statement that locks a table of a running application. The application waits behind
/// that statement, so it makes several short attempts. Each is long enough for autovacuum to give way.
pub(crate) async fn begin_with_lock(server: &Server, statement: &str) -> Result<()> {
    let began = Instant::now();
    loop {
        match server.run(&format!("BEGIN; SET LOCAL lock_timeout = '2s'; {statement}")).await {
            Err(error) if matches!(sqlstate(&error), "55P03" | "40P01") && began.elapsed() < PATIENCE => {
                server.run("ROLLBACK").await?;
                sleep(Duration::from_secs(2)).await;
            }
            done => return done,
        }
    }
}

/// Schemas and names, sorted. Two servers may quote a name differently.
async fn plain_names(server: &Server, condition: &str) -> Result<Vec<[String; 2]>> {
    let query = format!("SELECT n.nspname, c.relname FROM {} AND {condition}", tables::RELATIONS);
    let mut names = server.rows::<2>(&query).await?;
    names.sort();
    Ok(names)
}
