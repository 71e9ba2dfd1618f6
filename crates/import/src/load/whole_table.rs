//! Loads all rows of a large, empty table in one transaction, which the server stores as sorted blocks.
//!
//! The rows are not kept. After any failure the file is read again from the journal's position, and each batch gets its own
//! transaction. That pass finds the wrong row, or outlasts the failure.

use anyhow::{Result, ensure};
use tokio::sync::mpsc;

use super::{Batch, Item, Loader, is_transient};
use crate::journal::{Journal, Position};

/// A smaller file gains little, and keeps the progress of each batch.
const FILE_BYTES_MIN: u64 = 32 << 20;

impl Loader<'_> {
    /// Whether this batch and the following ones of its table should share a transaction.
    pub(super) async fn begins_large_table(&mut self, batch: &Batch) -> bool {
        if !batch.is_full || self.progress.total() < FILE_BYTES_MIN {
            return false;
        }
        let first_row = format!("SELECT 1 FROM {} LIMIT 1", batch.target.table);
        self.client.query(first_row.as_str(), &[]).await.is_ok_and(|rows| rows.is_empty())
    }

    /// Returns whether all went well. Then `following` is the item after the table's last batch.
    pub(super) async fn whole_table(
        &mut self,
        first: Batch,
        received: &mut mpsc::Receiver<Item>,
        following: &mut Option<Item>,
    ) -> Result<bool> {
        let start = self.journal.position.clone();
        let mut end = start.clone();
        let Err(error) = self.try_whole_table(first, received, following, &mut end).await else {
            self.journal.position = end;
            return Ok(true);
        };
        if !is_transient(&error) && self.client.batch_execute("ROLLBACK").await.is_ok() {
            return Ok(false);
        }
        self.reconnect(&error, &mut 0).await?;
        // The commit may still be running. This waits for its lock on the journal, and fails if it has succeeded.
        drop(self.journal.advance(&self.client, &start).await);
        if Journal::read(&self.client, self.journal.id()).await?.position == end {
            self.journal.position = end;
        }
        Ok(false)
    }

    async fn try_whole_table(
        &mut self,
        mut batch: Batch,
        received: &mut mpsc::Receiver<Item>,
        following: &mut Option<Item>,
        end: &mut Position,
    ) -> Result<()> {
        self.client.batch_execute("BEGIN").await?;
        loop {
            ensure!(batch.rows.iter().all(|row| row.bad.is_none()), "a row cannot be loaded");
            self.copy(&batch.target, batch.data.clone()).await?;
            end.items += batch.rows.len() as u64;
            end.rows += batch.rows.len() as u64;
            end.hash = batch.rows.last().map_or(end.hash, |row| row.hash);
            match received.recv().await {
                Some(Item::Batch(next)) if next.target.table == batch.target.table => batch = next,
                other => {
                    *following = other;
                    return self.commit(end).await;
                }
            }
        }
    }
}
