//! [`Notices`]: the notices of the running statement.
//!
//! They are results: a statement that runs again discards them. So they wait until the statement has ended. A loop can
//! raise any number of them, so all but the newest wait in a temporary file.

use base::memory::Account;
use datum::error::{Fields, Origin, sqlstate};
use datum::{Error, Result};
use proto::wire::message;
use serde::{Deserialize, Serialize};

use super::SessionShared;
use super::spill_file::{SpillFile, TempFiles, corrupt};
use crate::basics::api::{Severity, Sink, flush_if_full};
use crate::basics::error::out_of_memory;

/// An endless loop must not fill the disk.
const FILE_BYTES_MAX: u64 = 4 << 30;

base::threshold! {
    /// The notices of a statement go to a temporary file when they take this much memory.
    BLOCK_BYTES: usize = 256 << 10, Bytes "spill.notice_bytes", drawn 1..=(2 << 10);
}

/// The notices that the client has not got yet, oldest first.
#[derive(Clone, Default)]
pub struct Notices {
    file: Option<SpillFile>,
    blocks: Vec<Block>,
    newest: Vec<(Severity, Error)>,
    newest_bytes: usize,
}

/// Consecutive notices in the file.
#[derive(Clone)]
struct Block {
    offset: u64,
    bytes: usize,
    /// The positions of its notices among all. The file has more of them after a truncation.
    positions: std::ops::Range<usize>,
    /// The distinct sources of its notices. They point into the program, so they stay in memory.
    sources: Vec<(Severity, &'static str, Origin)>,
}

/// A notice in the file.
#[derive(Serialize, Deserialize)]
struct SpilledNotice {
    /// An index into [`Block::sources`].
    source: usize,
    message: String,
    texts: [Option<String>; 8],
    position: Option<usize>,
    internal_query: Option<(String, usize)>,
    is_raised: bool,
}

impl Notices {
    pub fn push(&mut self, severity: Severity, notice: Error) {
        self.newest_bytes += memory_size(&notice);
        self.newest.push((severity, notice));
    }

    pub fn len(&self) -> usize {
        self.spilled_count() + self.newest.len()
    }

    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.newest.is_empty()
    }

    /// Whether it is time for [`SessionShared::spill_notices`].
    pub fn should_spill(&self) -> bool {
        self.newest_bytes >= BLOCK_BYTES.get()
    }

    /// Keeps the first `count` notices.
    pub fn truncate(&mut self, count: usize) {
        let in_memory = count.saturating_sub(self.spilled_count()).min(self.newest.len());
        self.newest_bytes -=
            self.newest.drain(in_memory..).map(|(_, notice)| memory_size(&notice)).sum::<usize>();
        self.blocks.retain(|block| block.positions.start < count);
        match self.blocks.last_mut() {
            Some(last) => last.positions.end = last.positions.end.min(count),
            None => self.file = None,
        }
    }

    pub fn clear(&mut self) {
        *self = Notices::default();
    }

    /// Passes all notices to a sink, at the pace of its client. The statement may have committed, so this cannot fail.
    pub async fn send(self, files: &TempFiles, sink: &mut dyn Sink) {
        for block in &self.blocks {
            let notices = self.read(block, files).await.unwrap_or_else(|error| {
                let lost = format!(
                    "{} notices could not be read: {}",
                    block.positions.len(),
                    error.fields().message
                );
                vec![(Severity::Warning, Error::new(error.code(), lost))]
            });
            if send_all(notices, sink).await.is_err() {
                return;
            }
        }
        // If the client has gone, the next write finds that out too.
        drop(send_all(self.newest, sink).await);
    }

    fn spilled_count(&self) -> usize {
        self.blocks.last().map_or(0, |block| block.positions.end)
    }

    /// The newest notices as a block for this offset, and its bytes.
    fn encode_newest(&self, offset: u64) -> (Block, Vec<u8>) {
        let mut sources: Vec<(Severity, &'static str, Origin)> = Vec::new();
        let mut spilled = Vec::with_capacity(self.newest.len());
        for (severity, notice) in &self.newest {
            let fields = notice.fields();
            let known = sources.iter().position(|(own, code, origin)| {
                own == severity && *code == fields.code && origin.0 == fields.origin.0
            });
            let source = known.unwrap_or_else(|| {
                sources.push((*severity, fields.code, fields.origin));
                sources.len() - 1
            });
            spilled.push(SpilledNotice {
                source,
                message: fields.message.clone(),
                texts: optional_texts(fields).map(Clone::clone),
                position: fields.position,
                internal_query: fields.internal_query.clone(),
                is_raised: fields.is_raised,
            });
        }
        let bytes = message::encode(&spilled);
        (Block { offset, bytes: bytes.len(), positions: self.spilled_count()..self.len(), sources }, bytes)
    }

    async fn read(&self, block: &Block, files: &TempFiles) -> Result<Vec<(Severity, Error)>> {
        let bytes = self.file.as_ref().ok_or_else(corrupt)?.read(block.offset, block.bytes, files).await?;
        let spilled: Vec<SpilledNotice> = message::decode(&bytes).map_err(|_| corrupt())?;
        let mut notices = Vec::with_capacity(block.positions.len());
        for notice in spilled.into_iter().take(block.positions.len()) {
            let SpilledNotice { source, message, texts, position, internal_query, is_raised } = notice;
            let (severity, code, origin) = *block.sources.get(source).ok_or_else(corrupt)?;
            let [detail, hint, schema, table, column, data_type, constraint, context] = texts;
            let fields = Fields {
                code,
                message,
                detail,
                hint,
                position,
                schema,
                table,
                column,
                data_type,
                constraint,
                context,
                origin,
                internal_query,
                is_raised,
                cause: Default::default(),
            };
            notices.push((severity, Error::from(fields)));
        }
        Ok(notices)
    }
}

impl SessionShared {
    /// The number of notices that the client has not got yet.
    pub fn notice_count(&self) -> usize {
        self.notices.if_used().map_or(0, |notices| notices.len())
    }

    /// Takes the notices of the statement, if it has any.
    pub fn take_notices(&self) -> Option<Notices> {
        let mut notices = self.notices.if_used()?;
        (!notices.is_empty()).then(|| std::mem::take(&mut *notices))
    }

    /// Moves the notices that are in memory to the file. If that fails, the notice that has filled the memory counts
    /// as not raised: a routine that catches the error must not be able to pile up more.
    pub async fn spill_notices(&self, files: &TempFiles, memory: &Account) -> Result<()> {
        let spilled = self.append_notices(files, memory).await;
        let mut notices = self.notices.lock();
        while spilled.is_err() && notices.should_spill() {
            let count = notices.len() - 1;
            notices.truncate(count);
        }
        spilled
    }

    async fn append_notices(&self, files: &TempFiles, memory: &Account) -> Result<()> {
        let mut file = self.notices.lock().file.clone().unwrap_or_else(|| SpillFile::new("notices"));
        if file.size() > FILE_BYTES_MAX {
            let message = format!("the notices of a statement are limited to {FILE_BYTES_MAX} bytes");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message)
                .hint("A higher client_min_messages suppresses them."));
        }
        // A single long notice makes the block larger, and exists three times while it is encoded.
        let excess_bytes = self.notices.lock().newest_bytes.saturating_sub(2 * BLOCK_BYTES.get());
        let _copies = memory.reserve(3 * excess_bytes as u64).map_err(out_of_memory)?;
        let (block, bytes) = self.notices.lock().encode_newest(file.size());
        file.append(bytes, files, self, &self.counters).await?;
        // Only the statement adds notices, and it has waited here.
        let mut notices = self.notices.lock();
        notices.truncate(block.positions.start);
        notices.blocks.push(block);
        notices.file = Some(file);
        Ok(())
    }
}

async fn send_all(notices: Vec<(Severity, Error)>, sink: &mut dyn Sink) -> Result<()> {
    for (severity, notice) in notices {
        sink.notice(severity, &notice);
        drop(notice);
        flush_if_full(sink).await?;
    }
    Ok(())
}

fn optional_texts(fields: &Fields) -> [&Option<String>; 8] {
    let Fields { detail, hint, schema, table, column, data_type, constraint, context, .. } = fields;
    [detail, hint, schema, table, column, data_type, constraint, context]
}

fn memory_size(notice: &Error) -> usize {
    let fields = notice.fields();
    let texts = optional_texts(fields).into_iter().flatten().map(String::len).sum::<usize>();
    let query = fields.internal_query.as_ref().map_or(0, |(text, _)| text.len());
    size_of::<Fields>() + fields.message.len() + texts + query
}
