//! [`Journal`]: how far an import is, in a table of the target database. Each batch updates it in its own transaction, so
//! a row is neither lost nor loaded twice when the import is interrupted and started again.
//!
//! Only the order of statements and rows counts. Each has the hash of everything up to it ([`after`]). So a file may be
//! corrected after the last row that was loaded, and the import still continues.

use std::hash::Hasher as _;

use anyhow::{Result, bail};
use siphasher::sip::SipHasher13;
use tokio_postgres::{Client, Row};

/// The table. It stays after an import, so that a file is not loaded twice.
const CREATE: &str = "\
CREATE SCHEMA IF NOT EXISTS holdfast_import;
CREATE TABLE IF NOT EXISTS holdfast_import.files (
    id text PRIMARY KEY,
    file text NOT NULL,
    position bigint NOT NULL DEFAULT 0,
    hash bigint NOT NULL DEFAULT 0,
    rows bigint NOT NULL DEFAULT 0,
    bad_rows bigint NOT NULL DEFAULT 0,
    rejected_file text,
    rejected_bytes bigint NOT NULL DEFAULT 0,
    notes text[] NOT NULL DEFAULT '{}',
    first_table text,
    first_oid oid,
    started timestamptz NOT NULL DEFAULT now(),
    finished timestamptz
)";

const COLUMNS: &str = "id, position, hash, rows, bad_rows, rejected_bytes, notes, finished IS NOT NULL AS finished, \
                       first_table IS NOT NULL AS has_table, rejected_file";

/// How far an import is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The number of statements and rows that are done.
    pub items: u64,
    /// The hash of them.
    pub hash: u64,
    /// The number of rows among them that were loaded.
    pub rows: u64,
    /// The number of rows that were skipped.
    pub bad_rows: u64,
    /// The length of the file with the skipped rows.
    pub rejected_bytes: u64,
}

/// The record of one file.
#[derive(Clone, Debug)]
pub struct Journal {
    id: String,
    /// How far the import was when the journal was opened.
    pub position: Position,
    /// What was not imported.
    pub notes: Vec<String>,
    /// Whether the import is complete.
    pub finished: bool,
    /// Whether [`Journal::set_first_table`] has succeeded.
    pub has_table: bool,
    /// The absolute path of the file with the skipped rows.
    pub rejected_file: Option<String>,
}

/// The hash of all items, with one more.
pub fn after(before: u64, item: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(before, 0);
    hasher.write(item);
    hasher.finish()
}

impl Journal {
    /// Finds the record of a file, or creates one. `id` identifies the content and the options, `file` the name.
    ///
    /// # Errors
    /// If the table cannot be created, read or written.
    pub async fn open(client: &Client, id: &str, file: &str, again: bool) -> Result<Journal> {
        client.batch_execute(CREATE).await?;
        if again {
            client
                .execute(
                    "DELETE FROM holdfast_import.files WHERE id = $1 OR (file = $2 AND finished IS NULL)",
                    &[&id, &file],
                )
                .await?;
        }
        // A table that was dropped since then is to be imported again.
        client
            .execute(
                "DELETE FROM holdfast_import.files WHERE (id = $1 OR file = $2) AND first_table IS NOT NULL \
                 AND to_regclass(first_table)::oid IS DISTINCT FROM first_oid",
                &[&id, &file],
            )
            .await?;
        // A file that was corrected continues the import of the file with the same name.
        client
            .execute(
                "UPDATE holdfast_import.files SET id = $1 WHERE file = $2 AND finished IS NULL AND file <> 'standard input' \
                 AND NOT EXISTS (SELECT FROM holdfast_import.files WHERE id = $1)",
                &[&id, &file],
            )
            .await?;
        client
            .execute(
                "INSERT INTO holdfast_import.files (id, file) VALUES ($1, $2) ON CONFLICT (id) DO NOTHING",
                &[&id, &file],
            )
            .await?;
        Journal::read(client, id).await
    }

    /// Reads the record again, after the connection was lost.
    ///
    /// # Errors
    /// If it cannot be read.
    pub async fn read(client: &Client, id: &str) -> Result<Journal> {
        let query = format!("SELECT {COLUMNS} FROM holdfast_import.files WHERE id = $1");
        let row = client.query_one(&query, &[&id]).await?;
        let number = |column: &str| -> u64 { get::<i64>(&row, column).cast_unsigned() };
        let position = Position {
            items: number("position"),
            hash: number("hash"),
            rows: number("rows"),
            bad_rows: number("bad_rows"),
            rejected_bytes: number("rejected_bytes"),
        };
        Ok(Journal {
            id: id.to_owned(),
            position,
            notes: get(&row, "notes"),
            finished: get(&row, "finished"),
            has_table: get(&row, "has_table"),
            rejected_file: get(&row, "rejected_file"),
        })
    }

    /// The id of the record.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Stores a position in the present transaction.
    ///
    /// # Errors
    /// If it cannot be stored, or if another import has changed the record.
    pub async fn advance(&mut self, client: &Client, to: &Position) -> Result<()> {
        let changed = client
            .execute(
                "UPDATE holdfast_import.files SET position = $3, hash = $4, rows = $5, bad_rows = $6, \
                 rejected_bytes = $7 WHERE id = $1 AND position = $2",
                &[
                    &self.id,
                    &self.position.items.cast_signed(),
                    &to.items.cast_signed(),
                    &to.hash.cast_signed(),
                    &to.rows.cast_signed(),
                    &to.bad_rows.cast_signed(),
                    &to.rejected_bytes.cast_signed(),
                ],
            )
            .await?;
        if changed != 1 {
            bail!("another import of this file is running");
        }
        Ok(())
    }

    /// Stores that something was not imported.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn note(&mut self, client: &Client, note: String) -> Result<()> {
        // A statement is tried again if the import is interrupted after its note.
        if self.notes.contains(&note) {
            return Ok(());
        }
        client
            .execute(
                "UPDATE holdfast_import.files SET notes = notes || $2 WHERE id = $1",
                &[&self.id, &vec![note.clone()]],
            )
            .await?;
        self.notes.push(note);
        Ok(())
    }

    /// Stores the first table of the file, if it exists by now. If it is dropped later, the record is void.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn set_first_table(&mut self, client: &Client, table: &str) -> Result<()> {
        let changed = client
            .execute(
                "UPDATE holdfast_import.files SET first_table = $2, first_oid = to_regclass($2)::oid \
                 WHERE id = $1 AND to_regclass($2) IS NOT NULL",
                &[&self.id, &table],
            )
            .await?;
        self.has_table = changed == 1;
        Ok(())
    }

    /// Stores that this empty file takes the skipped rows from now on.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn set_rejected_file(&mut self, client: &Client, path: String) -> Result<()> {
        client
            .execute(
                "UPDATE holdfast_import.files SET rejected_file = $2, rejected_bytes = 0 WHERE id = $1",
                &[&self.id, &path],
            )
            .await?;
        (self.rejected_file, self.position.rejected_bytes) = (Some(path), 0);
        Ok(())
    }

    /// Stores that the import is complete.
    ///
    /// # Errors
    /// If it cannot be stored.
    pub async fn finish(&self, client: &Client) -> Result<()> {
        client
            .execute("UPDATE holdfast_import.files SET finished = now() WHERE id = $1", &[&self.id])
            .await?;
        Ok(())
    }
}

/// The columns are those of [`CREATE`], so the types fit.
fn get<'a, T: tokio_postgres::types::FromSql<'a> + Default>(row: &'a Row, column: &str) -> T {
    row.try_get(column).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    /// A later release may go on with an import, and compares its hash with the stored one.
    #[test]
    fn the_hash_does_not_change() {
        assert_eq!(super::after(7, b"item"), 0x1826_ab72_7dc1_e594);
    }
}
