//! [`Source`]: a task that makes the messages of a feed from a position on, and stays one chunk ahead of its consumer.
//!
//! ```text
//!   scans at the start │ commits … │ scans at DDL, its rows │ commits … │ the end, or an error
//! ```
//! The messages depend on the history alone. So a source that begins at an earlier position repeats them in the same
//! order (F2).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use catalog::{DescriptorId, Snapshot};
use change_streams::{Commit, DELAY, Event, History, Lsn, Reader, ReaderOptions, RowChange, Table};
use datum::{Error, Result};
use exec_state::node::Node;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::envelope::{Encoder, Origin};
use crate::options::Options;
use crate::planted::{self, Bug};
use crate::progress::{ADDED_SCANS, Position};
use crate::scan::{Backfill, Scan, stopped};
use crate::sink::Message;
use crate::spec::Spec;
use crate::tables::{FeedTables, check_privileges};
use crate::{now, to_sql};

/// A feed that lags learns of a REVOKE within this time. Any other learns of it with its commit.
const PRIVILEGES_AGE_MAX: Duration = Duration::from_secs(1);
/// After so long without an event the source says what it waits for.
const SILENT_MAX: Duration = Duration::from_secs(2);

base::threshold! {
    /// The size of the messages that a changefeed encodes before it passes them on for delivery.
    CHUNK_BYTES: usize = 1 << 20, Bytes "streams.changefeed_chunk_bytes", drawn 64..=(4 << 10);
}

/// One step of a feed.
pub(crate) enum Item {
    Message(Message),
    /// All messages before this position have been handed out.
    Progress(Position),
    /// Why nothing comes, if there is a reason.
    Obstacle(Option<String>),
}

/// The items of a feed. Dropping it stops it.
pub(crate) struct Source {
    chunks: mpsc::Receiver<Result<Option<Vec<Item>>>>,
    task: JoinHandle<()>,
}

impl Source {
    pub fn start(node: &Arc<Node>, spec: Arc<Spec>, options: Options, position: Position) -> Source {
        let (sender, chunks) = mpsc::channel(1);
        let mut task = Task {
            history: History::new(node.clone()),
            tables: Arc::new(FeedTables::new(&spec)),
            encoder: Encoder::new(&spec, options.clone()),
            spec,
            options,
            position,
            catalog: Arc::default(),
            covered: (Timestamp::ZERO, BTreeSet::new()),
            txn: None,
            checked: Instant::now(),
            sender,
            chunk: Vec::new(),
            chunk_bytes: 0,
        };
        let admission = node.coordinator.settings().admission.clone();
        let task = node.env.spawn("changefeed", async move {
            let end = admission.paced(std::pin::pin!(task.run())).await;
            let flushed = task.flush().await;
            drop(task.sender.send(end.and(flushed).map(|()| None)).await);
        });
        Source { chunks, task }
    }

    /// The next items, at least one. `None` at the end of the feed. Nothing is lost if the future is dropped. Do not
    /// call it again after `None` or an error.
    pub async fn next(&mut self) -> Result<Option<Vec<Item>>> {
        let chunk = self.chunks.recv().await;
        chunk.unwrap_or_else(|| Err(Error::internal("the changefeed has met a bug; see the log of its node")))
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Task {
    history: History,
    spec: Arc<Spec>,
    options: Options,
    tables: Arc<FeedTables>,
    encoder: Encoder,
    position: Position,
    /// That of the rows which are read now.
    catalog: Arc<Snapshot>,
    /// The last commit of DDL, and its [`Backfill::covered`].
    covered: (Timestamp, BTreeSet<DescriptorId>),
    /// The transaction that is being read, unless it is left out, and the number of its messages so far.
    txn: Option<(Commit, u64)>,
    /// When the privileges were checked last.
    checked: Instant,
    sender: mpsc::Sender<Result<Option<Vec<Item>>>>,
    chunk: Vec<Item>,
    /// Of its messages.
    chunk_bytes: usize,
}

impl Task {
    async fn run(&mut self) -> Result<()> {
        let start = self.spec.start;
        let first = self.position.high_water.max(start);
        // The timestamp may come from a clock that is ahead.
        self.history.node.coordinator.wait_until(first).await.map_err(to_sql)?;
        self.catalog = self.history.catalog(first).await?;
        self.check_privileges().await?;
        self.chunk.push(Item::Progress(self.position.clone()));
        if self.position.high_water < start {
            let scans = Scan::initial(&self.spec, &self.catalog)?;
            self.scan(scans, start).await?;
            self.advance(start);
        } else if self.position.scans_added_tables() {
            // The high water may have been sent as resolved (F8).
            let read_ts = first.next();
            self.history.node.coordinator.wait_until(read_ts).await.map_err(to_sql)?;
            let catalog = self.history.catalog(read_ts).await?;
            let scans = Scan::initial(&self.spec, &catalog)?;
            self.scan(scans, read_ts).await?;
            self.position.scan = None;
            self.chunk.push(Item::Progress(self.position.clone()));
        }
        self.flush().await?;
        if self.position.high_water >= self.end() { Ok(()) } else { self.follow().await }
    }

    fn end(&self) -> Timestamp {
        self.spec.end.unwrap_or(Timestamp::MAX)
    }

    async fn follow(&mut self) -> Result<()> {
        let from = self.position.lsn();
        let options = ReaderOptions {
            database: DescriptorId(self.spec.database),
            selection: self.tables.clone(),
            from: if planted::on(Bug::CursorAtNextCell) { from.next_cell() } else { from },
            until: self.spec.end.map(Lsn::above),
            delay: DELAY,
            is_for_slot: false,
        };
        let mut reader = Reader::start(&self.history.node, options);
        loop {
            let next = tokio::time::timeout(SILENT_MAX, reader.next()).await;
            match next {
                Err(_) => self.chunk.push(Item::Obstacle(reader.obstacle())),
                Ok(events) => {
                    let Some(events) = events? else { return Ok(()) };
                    for event in events {
                        self.handle(event).await?;
                    }
                }
            }
            self.flush().await?;
        }
    }

    async fn handle(&mut self, event: Event) -> Result<()> {
        match (event, self.txn) {
            (Event::Begin(commit), _) => {
                let is_wanted = commit.commit_ts > self.position.high_water && commit.commit_ts <= self.end();
                self.txn = is_wanted.then_some((commit, 0));
            }
            (Event::Truncate { tables, .. }, Some((Commit { commit_ts, .. }, _))) => {
                self.pass(commit_ts.prev()).await?;
                let name = tables.first().map_or("", |table| table.descriptor.name.as_str());
                return Err(stopped(name, "truncated", commit_ts));
            }
            (Event::Row { table, change, .. }, Some((commit, sent))) => {
                self.follow_catalog(commit.commit_ts).await?;
                if self.covered.0 == commit.commit_ts && self.covered.1.contains(&table.descriptor.id) {
                    return Ok(());
                }
                if sent == 0 {
                    self.push_marker(&commit, None);
                }
                let origin = Origin { commit_ts: commit.commit_ts, txn: Some(commit.txn) };
                self.txn = Some((commit, sent + self.push_change(&table, &change, origin).await?));
            }
            (Event::Commit(_), Some((commit, sent))) if sent > 0 => self.push_marker(&commit, Some(sent)),
            (Event::Resolved(boundary), _) => self.pass(boundary.snapshot().min(self.end())).await?,
            _ => {}
        }
        Ok(())
    }

    /// All commits up to this have been handled.
    async fn pass(&mut self, high_water: Timestamp) -> Result<()> {
        self.follow_catalog(high_water).await?;
        self.advance(high_water);
        Ok(())
    }

    fn advance(&mut self, high_water: Timestamp) {
        if high_water > self.position.high_water {
            self.position = Position { high_water, scan: None };
            self.chunk.push(Item::Progress(self.position.clone()));
        }
    }

    /// Handles the DDL up to a timestamp. The rows of all earlier commits have been handled.
    async fn follow_catalog(&mut self, upto: Timestamp) -> Result<()> {
        while let Some((commit_ts, catalog)) = self.tables.next_catalog(upto) {
            let loaded = self.tables.take_loads(commit_ts);
            // The reader begins a little before the feed.
            if commit_ts <= self.position.high_water {
                continue;
            }
            self.advance(commit_ts.prev());
            self.flush().await?;
            let backfill =
                Backfill::of(&self.spec, &self.options, (&self.catalog, &catalog), &loaded, commit_ts)?;
            (self.catalog, self.covered) = (catalog, (commit_ts, backfill.covered));
            self.encoder.forget_tables();
            self.check_privileges().await?;
            self.scan(backfill.scans, commit_ts).await?;
        }
        Ok(())
    }

    /// Runs the scans at the timestamp just above the high water, or what is left of them.
    async fn scan(&mut self, scans: Vec<Scan>, commit_ts: Timestamp) -> Result<()> {
        let (first, mut resume) =
            self.position.scan.clone().map_or((0, None), |(number, key)| (number, Some(key)));
        let base = if self.position.scans_added_tables() { ADDED_SCANS } else { 0 };
        for (number, scan) in (base..).zip(scans).skip((first - base) as usize) {
            if resume.is_some() {
                base::sometimes!("a changefeed went on inside of a scan");
                if planted::on(Bug::ResumeSkipsScan) {
                    break;
                }
            }
            let mut spans = scan.spans(resume.take().unwrap_or_default());
            while let Some(end) = spans.back().map(|last| last.end.clone()) {
                let changes = scan.next_page(&mut spans, commit_ts, &self.history).await?;
                for change in changes {
                    self.push_change(&scan.table, &change, Origin { commit_ts, txn: None }).await?;
                }
                self.position.scan = Some((number, spans.front().map_or(end, |next| next.start.clone())));
                self.chunk.push(Item::Progress(self.position.clone()));
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// Returns the number of messages.
    async fn push_change(&mut self, table: &Arc<Table>, change: &RowChange, origin: Origin) -> Result<u64> {
        let messages = self.encoder.change(table, change, origin)?;
        let count = messages.len() as u64;
        messages.into_iter().for_each(|message| self.push(message));
        if self.chunk_bytes >= CHUNK_BYTES.get() {
            self.flush().await?;
        }
        admission::yield_point().await;
        Ok(count)
    }

    fn push_marker(&mut self, commit: &Commit, rows: Option<u64>) {
        if let Some(marker) = self.encoder.marker(commit, rows) {
            self.push(marker);
        }
    }

    fn push(&mut self, message: Message) {
        self.chunk_bytes += message.bytes();
        self.chunk.push(Item::Message(message));
    }

    /// After an error the chunk is gone, with its positions.
    async fn flush(&mut self) -> Result<()> {
        let (chunk, bytes) = (std::mem::take(&mut self.chunk), std::mem::take(&mut self.chunk_bytes));
        if bytes > 0 && self.checked.elapsed() > PRIVILEGES_AGE_MAX {
            self.check_privileges().await?;
        }
        if !chunk.is_empty() {
            // Without a receiver this task is being aborted.
            drop(self.sender.send(Ok(Some(chunk))).await);
        }
        Ok(())
    }

    async fn check_privileges(&mut self) -> Result<()> {
        let began = Instant::now();
        let read_ts = now(&self.history.node).await?;
        let present = self.history.catalog(read_ts).await?;
        check_privileges(&self.spec, &present, &self.catalog)?;
        self.checked = began;
        Ok(())
    }
}
