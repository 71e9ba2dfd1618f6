//! The step `verify`: compares checksums of each table, also while the application writes.
//!
//! The first comparison takes no lock. If it finds a difference, changes may just be on their way. Then the writers of
//! that table wait until the stream has caught up and both servers have a snapshot (MV6), but not while those are read.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::options::Databases;
use crate::report::{Unfit, counted, say};
use crate::server::{Server, sqlstate};
use crate::state::{Move, Phase};
use crate::stream::{Stream, begin_with_lock};
use crate::tables::{Checksum, Table};

/// The server releases the writers after this time, even if the command hangs.
const LOCK_TIME_MAX: Duration = Duration::from_secs(15);

pub(crate) async fn verify(databases: &Databases) -> Result<()> {
    let mut moving = Move::open(databases).await?;
    let (stream, is_running) = match moving.state.phase {
        Phase::Copying => return Err(moving.wrong_step()),
        Phase::Following => (moving.forward(), true),
        Phase::WayBack => (moving.way_back(), true),
        Phase::Finished | Phase::Returned | Phase::Stopped => (moving.forward(), false),
    };
    if is_running {
        ensure!(
            stream.is_enabled().await?,
            "subscription {} does not run: repeat the last step",
            stream.name
        );
        stream.catch_up().await?;
    }
    let (mut compared, mut different) = (0, 0);
    let all = Table::all(stream.from).await?;
    for table in &all {
        if table.is_unlogged && is_running {
            say(&format!("skipped {}: it is unlogged, so it is compared when it is copied", table.name));
            continue;
        }
        let is_same = compare(&stream, table, is_running).await;
        different += usize::from(!is_same.with_context(|| format!("cannot compare table {}", table.name))?);
        compared += 1;
    }
    let compared = counted(compared, "table");
    if different > 0 {
        return Err(Unfit(format!("found differences in {different} of {compared}")).into());
    }
    if is_running {
        moving.state.storages = all.iter().map(|table| table.storage).collect();
        moving.state.store(&moving.target).await?;
    }
    say(&format!("no differences in {compared}"));
    Ok(())
}

/// MV7: compares the tables that have none of these storages. Nobody may write meanwhile.
pub(crate) async fn compare_rewritten(stream: &Stream<'_>, storages: &BTreeSet<u32>) -> Result<()> {
    for table in Table::all(stream.from).await? {
        if !table.is_unlogged && !storages.contains(&table.storage) && !compare(stream, &table, false).await?
        {
            let (name, side) = (&table.name, stream.to.address.side);
            return Err(Unfit(format!("DDL has changed the rows of table {name}. Nothing was switched: make the same change in the {side}")).into());
        }
    }
    Ok(())
}

/// Prints and returns whether a table is the same in both servers.
async fn compare(stream: &Stream<'_>, table: &Table, is_running: bool) -> Result<bool> {
    let (original, copy) = match table.checksums(stream.from, stream.to).await {
        Ok((original, copy)) if original != copy && is_running => checksums_at_rest(stream, table).await?,
        // The schema, the table or a column is missing.
        Err(error) if matches!(sqlstate(&error), "3F000" | "42P01" | "42703") => {
            say(&format!("DIFFERENT {}: {error:#}", table.name));
            return Ok(false);
        }
        checksums => checksums?,
    };
    let (name, rows) = (&table.name, counted(original.rows, "row"));
    let (from, to) = (stream.from.address.side, stream.to.address.side);
    if original == copy {
        say(&format!("same {name}: {rows}"));
    } else if original.rows == copy.rows {
        say(&format!("DIFFERENT {name}: {rows} on both sides, but with other values"));
    } else {
        say(&format!("DIFFERENT {name}: {rows} in the {from}, {} in the {to}", copy.rows));
    }
    Ok(original == copy)
}

async fn checksums_at_rest(stream: &Stream<'_>, table: &Table) -> Result<(Checksum, Checksum)> {
    // Most of the lag passes before anybody waits.
    stream.catch_up().await?;
    let locker = Server::connect(&stream.from.address).await?;
    locker.run(&format!("SET idle_in_transaction_session_timeout = {}", LOCK_TIME_MAX.as_millis())).await?;
    begin_with_lock(&locker, &format!("LOCK TABLE ONLY {} IN SHARE MODE", table.name)).await?;
    stream.catch_up().await?;
    // The lock keeps TRUNCATE from emptying the snapshot. Holdfast never moves a snapshot that was exported.
    let snapshot = format!(
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; LOCK TABLE ONLY {} IN ACCESS SHARE MODE; SELECT pg_export_snapshot()",
        table.name
    );
    stream.from.run(&snapshot).await?;
    stream.to.run(&snapshot).await?;
    locker.run("COMMIT").await.context("the stream is too far behind to let the writers wait for it")?;
    let checksums = table.checksums(stream.from, stream.to).await?;
    stream.from.run("COMMIT").await?;
    stream.to.run("COMMIT").await?;
    Ok(checksums)
}
