//! The steps that end a stream: `finish`, `back` and `stop`.
//!
//! Each has one commit point, where it stores the new phase. Before that, the old stream is intact, and the application
//! may go on where it was. After that, a repetition only drops and enables streams, and overwrites no data (MV4).

use anyhow::{Context as _, Result, bail, ensure};

use crate::address::Recipient;
use crate::dump::Dump;
use crate::options::{Databases, FinishOptions};
use crate::report::{Problems, say};
use crate::schema::SchemaLoad;
use crate::server::{POLL_EVERY, Server, sqlstate};
use crate::state::{Move, Phase, State};
use crate::stream::Stream;
use crate::{remainder, tables, verify};

pub(crate) async fn finish(options: &FinishOptions) -> Result<()> {
    let mut moving = Move::open(&options.databases).await?;
    match (moving.state.phase, options.way_back) {
        (Phase::Following, _) => switch_to_target(&mut moving, options).await?,
        (Phase::Finished, false) | (Phase::WayBack, _) => {
            say("an earlier command has copied the last change")
        }
        _ => return Err(moving.wrong_step()),
    }
    moving.forward().remove().await?;
    if moving.state.phase == Phase::WayBack {
        // MV5: only now, so that no change can go round in a circle.
        moving.way_back().enable().await?;
        say("the source follows the target, until `holdfast move back` or `holdfast move stop`");
    }
    say(
        "finished: start the application on the target. Keep all writers away from the source, which still accepts them",
    );
    Ok(())
}

pub(crate) async fn back(databases: &Databases) -> Result<()> {
    let mut moving = Move::open(databases).await?;
    match moving.state.phase {
        Phase::WayBack => {
            // `finish` may have been killed after its commit point.
            moving.forward().remove().await?;
            let fence = drain(&moving.way_back(), &moving.state).await?;
            fence.require_no_writer().await?;
            moving.enter(Phase::Returned).await?;
        }
        Phase::Returned => say("an earlier command has copied the last change"),
        _ => return Err(moving.wrong_step()),
    }
    moving.way_back().remove().await?;
    say("returned: start the application on the source");
    Ok(())
}

pub(crate) async fn stop(databases: &Databases) -> Result<()> {
    let mut moving = Move::open(databases).await?;
    let (phase, current) = match moving.state.phase {
        Phase::Copying | Phase::Following | Phase::Stopped => (Phase::Stopped, "source"),
        Phase::Finished | Phase::WayBack => (Phase::Finished, "target"),
        Phase::Returned => (Phase::Returned, "source"),
    };
    moving.enter(phase).await?;
    moving.forward().remove().await?;
    moving.way_back().remove().await?;
    say(&format!("stopped: no stream is left, and the application stays on the {current}"));
    Ok(())
}

async fn switch_to_target(moving: &mut Move, options: &FinishOptions) -> Result<()> {
    let dump =
        Dump::of(&moving.source, options.databases.pg_bin.as_deref(), moving.target.address.database())
            .await?;
    ensure!(
        options.allow_schema_change || dump.checksum() == moving.state.schema_checksum,
        "the schema of the source has changed since the start. Make the same change in the target, and add \
         --allow-schema-change"
    );
    // MV5: the slot of an earlier attempt would send back what has arrived since.
    moving.way_back().remove().await?;
    let fence = drain(&moving.forward(), &moving.state).await?;
    if options.way_back {
        fence.guard(prepare_way_back(moving, options)).await.context("cannot set up the way back")?;
        moving.state.storages = tables::storages(&moving.target).await?;
    }
    // `start` has tried these statements, so one that is refused has been skipped on purpose.
    let mut problems = Problems::default();
    SchemaLoad::begin(&moving.target, &mut problems, true).await?.run_all(&dump.after_rows).await?;
    moving.enter(if options.way_back { Phase::WayBack } else { Phase::Finished }).await?;
    fence.require_no_writer().await?;
    moving.target.run("COMMIT").await
}

async fn prepare_way_back(moving: &Move, options: &FinishOptions) -> Result<()> {
    let is_unlogged = "c.relkind = 'r' AND c.relpersistence = 'u'";
    let unlogged = tables::names(&moving.source, is_unlogged).await?;
    ensure!(
        tables::names(&moving.target, is_unlogged).await?.len() >= unlogged.len(),
        "these tables must be UNLOGGED in the target too: {}",
        unlogged.join(", ")
    );
    let connection = match &options.way_back_url {
        Some(url) => url.0.clone(),
        None => moving.target.address.connection_string(Recipient::Postgres)?,
    };
    match moving.way_back().create(&connection, false).await {
        // PostgreSQL's message would quote the string.
        Err(error) if sqlstate(&error) == "42601" => bail!("--way-back-url is not a valid connection string"),
        created => created,
    }
}

/// Makes the receiver of a stream equal to its sender, which stays unchanged as long as the result lives.
async fn drain(stream: &Stream<'_>, state: &State) -> Result<Fence> {
    stream.enable().await?;
    stream.require_all_tables().await?;
    remainder::require_sequences(stream.from, stream.to).await?;
    say("waiting for the last change");
    let fence = Fence::raise(stream.from).await?;
    let copying = async {
        stream.catch_up().await?;
        verify::compare_rewritten(stream, &state.storages).await?;
        remainder::copy(stream.from, stream.to).await?;
        // The fence does not prevent CREATE TABLE.
        stream.require_all_tables().await
    };
    fence.guard(copying).await?;
    Ok(fence)
}

/// MV3: a session that keeps writers from all tables, and so can see whether there still is one.
struct Fence(Server);

impl Fence {
    async fn raise(server: &Server) -> Result<Fence> {
        let fence = Fence(Server::connect(&server.address).await?);
        let all = tables::names(server, "c.relkind = 'r'").await?;
        if all.is_empty() {
            return Ok(fence);
        }
        let lock =
            format!("BEGIN; SET LOCAL lock_timeout = '5s'; LOCK TABLE {} IN SHARE MODE", all.join(", "));
        match fence.0.run(&lock).await {
            Err(error) if matches!(sqlstate(&error), "55P03" | "40P01") => {
                Err(fence.still_writes("an open transaction"))
            }
            locked => locked.map(|()| fence),
        }
    }

    /// It also fails if the session has ended, and its locks with it.
    async fn require_no_writer(&self) -> Result<()> {
        let query = "SELECT l.pid FROM pg_locks l JOIN pg_database d ON d.oid = l.database \
             WHERE d.datname = current_database() AND l.locktype = 'relation' AND NOT l.granted \
             AND l.mode NOT IN ('AccessShareLock', 'ShareUpdateExclusiveLock')";
        match self.0.column(query).await?.first() {
            Some(pid) => Err(self.still_writes(&format!("the session with pid {pid}"))),
            None => Ok(()),
        }
    }

    /// Gives the work up as soon as a writer waits, so that an application that still runs is not held up.
    async fn guard(&self, work: impl Future<Output = Result<()>>) -> Result<()> {
        tokio::select! {
            done = work => done,
            error = self.watch() => Err(error),
        }
    }

    async fn watch(&self) -> anyhow::Error {
        loop {
            if let Err(error) = self.require_no_writer().await {
                return error;
            }
            tokio::time::sleep(POLL_EVERY * 3).await;
        }
    }

    fn still_writes(&self, who: &str) -> anyhow::Error {
        let side = self.0.address.side;
        anyhow::anyhow!(
            "{who} still writes to the {side}. Nothing was switched: stop all writers, and run this command again"
        )
    }
}
