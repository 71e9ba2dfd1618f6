//! Copies what no stream carries: unlogged tables, large objects, sequences, and the rows of materialized views.
//! Each part replaces what the receiver has, so it can be repeated.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};

use crate::large_objects;
use crate::report::{counted, say, warn};
use crate::server::{Server, literal, sqlstate};
use crate::tables::{self, Table};

const IS_SEQUENCE: &str = "c.relkind = 'S'";
const SEQUENCES_FOR_EACH_QUERY: usize = 100;

pub(crate) async fn copy(from: &Server, to: &Server) -> Result<()> {
    for table in Table::all(from).await?.iter().filter(|table| table.is_unlogged) {
        copy_table(from, to, table)
            .await
            .with_context(|| format!("cannot copy unlogged table {}", table.name))?;
    }
    large_objects::copy(from, to).await.context("cannot copy the large objects")?;
    copy_sequences(from, to).await.context("cannot copy the sequences")?;
    refresh_views(from, to).await
}

async fn copy_table(from: &Server, to: &Server, table: &Table) -> Result<()> {
    // As in a subscription, triggers and foreign keys have done their work at the sender.
    to.run(&format!("BEGIN; SET LOCAL session_replication_role = replica; DELETE FROM ONLY {}", table.name))
        .await?;
    from.copy_to(to, &table.with_columns()).await?;
    to.run("COMMIT").await?;
    let (original, copy) = table.checksums(from, to).await?;
    ensure!(original == copy, "the copy has another checksum");
    say(&format!("copied unlogged table {}: {}", table.name, counted(copy.rows, "row")));
    Ok(())
}

/// Fails if the receiver lacks a sequence. That should be known before the writers are locked out.
pub(crate) async fn require_sequences(from: &Server, to: &Server) -> Result<()> {
    let present: BTreeSet<String> = tables::names(to, IS_SEQUENCE).await?.into_iter().collect();
    let mut missing = tables::names(from, IS_SEQUENCE).await?;
    missing.retain(|name| !present.contains(name));
    ensure!(
        missing.is_empty(),
        "the {} lacks these sequences: {}. Create them there, or give them these names with ALTER SEQUENCE",
        to.address.side,
        missing.join(", ")
    );
    Ok(())
}

async fn copy_sequences(from: &Server, to: &Server) -> Result<()> {
    let all = tables::names(from, IS_SEQUENCE).await?;
    for names in all.chunks(SEQUENCES_FOR_EACH_QUERY) {
        let queries: Vec<String> =
            names.iter().map(|name| format!("SELECT last_value, is_called FROM {name}")).collect();
        let states = from.rows::<2>(&queries.join("; ")).await?;
        let changes = names.iter().zip(&states).map(|(name, [last, is_called])| {
            format!("SELECT setval({}, {}, {})", literal(name), literal(last), literal(is_called))
        });
        to.run(&changes.collect::<Vec<String>>().join("; ")).await?;
    }
    say(&format!("copied {}", counted(all.len(), "sequence")));
    Ok(())
}

/// A view may read another one, also through a function, of which the catalog knows nothing. So all are emptied first.
/// A view that then meets an empty one fails, and is tried again after the others.
async fn refresh_views(from: &Server, to: &Server) -> Result<()> {
    let mut waiting = tables::names(from, "c.relkind = 'm' AND c.relispopulated").await?;
    let session = Server::connect_as_application(&to.address).await?;
    session
        .run("SET statement_timeout = 0; SET lock_timeout = 0; SET default_transaction_read_only = off")
        .await?;
    for view in std::mem::take(&mut waiting) {
        match session.run(&format!("REFRESH MATERIALIZED VIEW {view} WITH NO DATA")).await {
            Ok(()) => waiting.push(view),
            Err(error) if sqlstate(&error) == "42P01" => {
                warn(&format!("the {} lacks materialized view {view}", to.address.side))
            }
            Err(error) => return Err(error),
        }
    }
    let mut before = usize::MAX;
    while waiting.len() < before {
        before = waiting.len();
        for view in std::mem::take(&mut waiting) {
            match session.run(&format!("REFRESH MATERIALIZED VIEW {view}")).await {
                Ok(()) => say(&format!("refreshed materialized view {view}")),
                Err(error) if sqlstate(&error) == "55000" => waiting.push(view),
                Err(error) => return Err(error.context(format!("cannot refresh materialized view {view}"))),
            }
        }
    }
    for view in waiting {
        warn(&format!("materialized view {view} is not populated, because it reads one that is not"));
    }
    Ok(())
}
