//! [`Backlog`]: checks, actions or triggers that wait for the end of their statement in a temporary file.

use std::collections::VecDeque;
use std::sync::Arc;

use base::Key;
use bytes::{Buf as _, Bytes};
use catalog::{DescriptorId, TableDescriptor};
use datum::{Datum, Result};
use exec_state::node::Node;
use exec_state::session::SessionShared;
use exec_state::transaction::deferred::{Check, RemovedKey};

use crate::spill::{self, SpillFile, corrupt};

base::threshold! {
    /// Rows that wait for the end of their statement, as for AFTER triggers, go to a temporary file above this size.
    pub(crate) WAITING_BYTES_MAX: u64 = 4 << 20, Bytes "spill.waiting_row_bytes", drawn (1 << 10)..=(16 << 10);
}

/// Blocks of entries, first in, first out.
#[derive(Default)]
pub(crate) struct Backlog(Option<Box<Blocks>>);

struct Blocks {
    file: SpillFile,
    read_offset: u64,
    /// The size of each unread block, and the tables that it names.
    unread: VecDeque<(usize, Vec<Arc<TableDescriptor>>)>,
}

impl Backlog {
    /// Whether it has ever had a block.
    pub fn is_used(&self) -> bool {
        self.0.is_some()
    }

    pub async fn push(&mut self, block: BlockWriter, node: &Node, session: &SessionShared) -> Result<()> {
        let empty =
            || Box::new(Blocks { file: SpillFile::new("backlog"), read_offset: 0, unread: VecDeque::new() });
        let blocks = self.0.get_or_insert_with(empty);
        let len = block.bytes.len();
        if len > 0 {
            blocks.file.append(block.bytes, &node.temp_files, session, &session.counters).await?;
            blocks.unread.push_back((len, block.tables));
        }
        Ok(())
    }

    /// The oldest block. It is not empty.
    pub async fn pop(&mut self, node: &Node) -> Result<Option<BlockReader>> {
        let Some(blocks) = &mut self.0 else { return Ok(None) };
        let Some((len, tables)) = blocks.unread.pop_front() else { return Ok(None) };
        let bytes = blocks.file.read(blocks.read_offset, len, &node.temp_files).await?;
        blocks.read_offset += len as u64;
        Ok(Some(BlockReader { bytes: Bytes::from(bytes), tables }))
    }
}

/// Encodes the fields of entries. [`BlockReader`] has the inverse of each method.
#[derive(Default)]
pub(crate) struct BlockWriter {
    bytes: Vec<u8>,
    tables: Vec<Arc<TableDescriptor>>,
}

impl BlockWriter {
    pub fn number(&mut self, number: usize) {
        self.bytes.extend_from_slice(&(number as u64).to_le_bytes());
    }

    pub fn table(&mut self, table: &Arc<TableDescriptor>) {
        let known = self.tables.iter().rposition(|known| Arc::ptr_eq(known, table));
        self.number(known.unwrap_or(self.tables.len()));
        if known.is_none() {
            self.tables.push(table.clone());
        }
    }

    pub fn key(&mut self, key: &Key) {
        self.number(key.as_bytes().len());
        self.bytes.extend_from_slice(key.as_bytes());
    }

    pub fn row(&mut self, row: &[Datum]) -> Result<()> {
        spill::put_row(row, &mut self.bytes)
    }

    pub fn optional_row(&mut self, row: Option<&[Datum]>) -> Result<()> {
        self.number(usize::from(row.is_some()));
        row.map_or(Ok(()), |row| self.row(row))
    }

    pub fn checks(&mut self, checks: &[Check]) -> Result<()> {
        self.number(checks.len());
        for check in checks {
            self.table(&check.table);
            self.number(check.constraint.0 as usize);
            self.key(&check.row);
            self.row(&check.values)?;
        }
        Ok(())
    }

    pub fn removed_keys(&mut self, removed: &[RemovedKey]) -> Result<()> {
        self.number(removed.len());
        for key in removed {
            self.table(&key.table);
            self.row(&key.old)?;
            self.optional_row(key.new.as_deref())?;
        }
        Ok(())
    }
}

/// Decodes the fields of entries, in the order in which they were written.
pub(crate) struct BlockReader {
    bytes: Bytes,
    tables: Vec<Arc<TableDescriptor>>,
}

impl BlockReader {
    pub fn has_more(&self) -> bool {
        !self.bytes.is_empty()
    }

    pub fn number(&mut self) -> Result<usize> {
        Ok(self.next_bytes(8)?.get_u64_le() as usize)
    }

    pub fn table(&mut self) -> Result<Arc<TableDescriptor>> {
        let position = self.number()?;
        self.tables.get(position).cloned().ok_or_else(corrupt)
    }

    pub fn key(&mut self) -> Result<Key> {
        let len = self.number()?;
        // A slice would keep the whole block in memory.
        Ok(Key::from(self.next_bytes(len)?.to_vec()))
    }

    pub fn row(&mut self) -> Result<Vec<Datum>> {
        let len = self.next_bytes(4)?.get_u32_le() as usize;
        spill::take_row(&self.next_bytes(len)?)
    }

    pub fn optional_row(&mut self) -> Result<Option<Vec<Datum>>> {
        if self.number()? == 0 { Ok(None) } else { self.row().map(Some) }
    }

    pub fn checks(&mut self) -> Result<Vec<Check>> {
        let mut checks = Vec::new();
        for _ in 0..self.number()? {
            let table = self.table()?;
            let constraint = DescriptorId(self.number()? as u32);
            checks.push(Check { table, constraint, row: self.key()?, values: self.row()? });
        }
        Ok(checks)
    }

    pub fn removed_keys(&mut self) -> Result<Vec<RemovedKey>> {
        let mut removed = Vec::new();
        for _ in 0..self.number()? {
            removed.push(RemovedKey { table: self.table()?, old: self.row()?, new: self.optional_row()? });
        }
        Ok(removed)
    }

    fn next_bytes(&mut self, len: usize) -> Result<Bytes> {
        if len > self.bytes.len() { Err(corrupt()) } else { Ok(self.bytes.split_to(len)) }
    }
}
