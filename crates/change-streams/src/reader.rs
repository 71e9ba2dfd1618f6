//! [`Reader`]: a task that reads window after window, and stays one batch ahead of its consumer.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use catalog::DescriptorId;
use catalog::streams::Lsn;
use datum::{Error, Result};
use exec_state::node::Node;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::draft::Draft;
use crate::epoch::Selection;
use crate::event::Event;
use crate::history::{History, now};
use crate::numbering::{Numbering, advanced};
use crate::planted::{self, Bug};
use crate::window::{Frontier, Window};

/// The usual [`ReaderOptions::delay`].
pub const DELAY: Duration = Duration::from_millis(100);
/// A reader that has caught up begins a window so often.
const INTERVAL: Duration = Duration::from_millis(50);
/// After so long without a change it slows down: it then reads for a twentieth of the time, within these bounds.
const IDLE_AFTER: Duration = Duration::from_secs(2);
const IDLE_INTERVALS: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

base::threshold! {
    /// The events that the reader of a change stream hands over at once.
    BATCH_EVENTS: usize = 1024, Count "streams.batch_events", drawn 1..=16;
    /// The bytes that the reader of a change stream hands over at once.
    BATCH_BYTES: usize = 256 << 10, Bytes "streams.batch_bytes", drawn 64..=(4 << 10);
}

/// What a reader reads.
#[derive(Clone)]
pub struct ReaderOptions {
    /// The database of the tables and messages.
    pub database: DescriptorId,
    /// The tables.
    pub selection: Arc<dyn Selection>,
    /// Transactions whose commit lies below this are left out. The caller protects the history from its
    /// [snapshot](Lsn::snapshot) on.
    pub from: Lsn,
    /// The reader ends with [`Event::Resolved`] at this boundary, or at once if it begins there or later.
    pub until: Option<Lsn>,
    /// How far it stays behind the clock. A commit that takes longer has to move to a later timestamp.
    pub delay: Duration,
    /// A slot gets each change in the order of the statements (SO2), and may have the same unique keys (N5). Other
    /// consumers get the net change of each primary key.
    pub is_for_slot: bool,
}

/// A stream of events. It waits for as long as the cluster cannot answer. Dropping it stops it.
pub struct Reader {
    batches: mpsc::Receiver<Result<Option<Vec<Event>>>>,
    history: Arc<History>,
    task: JoinHandle<()>,
}

impl Reader {
    /// Starts to read.
    pub fn start(node: &Arc<Node>, options: ReaderOptions) -> Reader {
        let (sender, batches) = mpsc::channel(1);
        let history = Arc::new(History::new(node.clone()));
        let mut task = Task {
            history: history.clone(),
            resolved: options.from,
            options,
            numbering: Numbering::default(),
            sender,
            batch: Vec::new(),
            batch_bytes: 0,
        };
        let admission = node.coordinator.settings().admission.clone();
        let task = node.env.spawn("change stream", async move {
            let end = admission.paced(std::pin::pin!(task.run())).await;
            drop(task.sender.send(end.map(|()| None)).await);
        });
        Reader { batches, history, task }
    }

    /// The next events, at least one. `None` after [`ReaderOptions::until`]. A batch may end inside of a transaction.
    /// Nothing is lost if the future is dropped. Do not call it again after `None` or an error.
    ///
    /// # Errors
    /// 55000 if the [history is lost](crate::is_history_lost). Others if memory or temporary files are exhausted, or rows
    /// are damaged; then another reader may try again.
    pub async fn next(&mut self) -> Result<Option<Vec<Event>>> {
        let batch = self.batches.recv().await;
        batch.unwrap_or_else(|| {
            Err(Error::internal("the change stream has met a bug; see the log of its node"))
        })
    }

    /// Why it does not advance, for people.
    pub fn obstacle(&self) -> Option<String> {
        self.history.obstacle.lock().clone()
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Task {
    history: Arc<History>,
    options: ReaderOptions,
    numbering: Numbering,
    /// No lower boundary is handed out.
    resolved: Lsn,
    sender: mpsc::Sender<Result<Option<Vec<Event>>>>,
    batch: Vec<Event>,
    batch_bytes: usize,
}

impl Task {
    async fn run(&mut self) -> Result<()> {
        let history = self.history.clone();
        let ReaderOptions { database, selection, from, until, delay, is_for_slot } = self.options.clone();
        let start = if planted::on(Bug::ResumeAtNextCell) && from != from.cell() {
            from.next_cell()
        } else {
            from.cell()
        };
        let until = until.map_or(Lsn(u64::MAX), Lsn::cell);
        if start >= until {
            return Ok(());
        }
        self.wait_for(start, Duration::ZERO).await?;
        let mut frontier = Frontier::at(start, database, selection, is_for_slot, &history).await?;
        if self.options.until.is_none() {
            let now = self.now().await?;
            frontier.announce(now, &history).await?;
            self.wait_for(Lsn::above(self.now().await?), delay).await?;
        }
        let mut changed = Instant::now();
        while frontier.lsn < until {
            let end = self.wait_for(frontier.lsn.next_cell(), delay).await?.min(until);
            let began = Instant::now();
            if planted::on(Bug::NumberByWindow) {
                self.numbering.skip_to(Lsn(frontier.lsn.0 + 1));
            }
            let window = frontier.advance(end, &history).await?;
            let took = began.elapsed();
            if planted::on(Bug::ResolveAhead) {
                self.resolve(frontier.lsn).await;
                self.flush().await;
            }
            if self.hand_out(window).await? {
                changed = Instant::now();
            }
            self.resolve(frontier.lsn).await;
            self.flush().await;
            if frontier.lsn == end && end < until {
                let is_idle = changed.elapsed() > IDLE_AFTER;
                let interval =
                    if is_idle { (20 * took).clamp(IDLE_INTERVALS.0, IDLE_INTERVALS.1) } else { INTERVAL };
                tokio::time::sleep_until(began + interval).await;
            }
        }
        Ok(())
    }

    async fn now(&self) -> Result<Timestamp> {
        now(&self.history.node).await
    }

    /// Waits until a boundary lies this far in the past. Returns the last one that does.
    async fn wait_for(&self, boundary: Lsn, delay: Duration) -> Result<Lsn> {
        loop {
            let past = self.now().await?.sub(delay);
            if Lsn::below(past) >= boundary {
                return Ok(Lsn::below(past));
            }
            // The clock may be set meanwhile.
            tokio::time::sleep(Duration::from_nanos(boundary.0 - past.wall).min(Duration::from_secs(1)))
                .await;
        }
    }

    /// Returns whether the window had a change.
    async fn hand_out(&mut self, window: Window) -> Result<bool> {
        let mut draft: Option<Draft> = None;
        while let Some((commit_ts, txn, change)) = window.pop()? {
            if let Some(complete) = draft.take_if(|draft| (draft.commit_ts, draft.txn) != (commit_ts, txn)) {
                self.hand_out_transaction(complete).await?;
            }
            let new = || Draft::new(commit_ts, txn, &window, &self.history);
            draft.get_or_insert_with(new).add(change)?;
            admission::yield_point().await;
        }
        let Some(last) = draft else { return Ok(false) };
        self.hand_out_transaction(last).await.map(|()| true)
    }

    async fn hand_out_transaction(&mut self, mut draft: Draft) -> Result<()> {
        let changes = draft.complete(&self.history).await?;
        if changes == 0 {
            return Ok(());
        }
        let mut commit = self.numbering.next(draft.txn, draft.commit_ts, changes);
        commit.origin = draft.origin();
        if commit.commit_lsn < self.options.from {
            base::sometimes!("a change stream went on inside of a cell");
            return Ok(());
        }
        self.resolve(Lsn::below(draft.commit_ts)).await;
        self.history.metrics.changes.add(changes);
        if draft.is_loose_message() {
            if let Some((message, bytes)) = draft.pop(commit.end_lsn)? {
                self.push(message, bytes).await;
            }
            return Ok(());
        }
        self.push(Event::Begin(commit), 0).await;
        let mut lsn = commit.first_lsn;
        while let Some((event, bytes)) = draft.pop(lsn)? {
            self.push(event, bytes).await;
            lsn = advanced(lsn, 1);
        }
        self.push(Event::Commit(commit), 0).await;
        Ok(())
    }

    async fn resolve(&mut self, boundary: Lsn) {
        if boundary > self.resolved {
            self.resolved = boundary;
            self.push(Event::Resolved(boundary), 0).await;
        }
    }

    async fn push(&mut self, event: Event, bytes: usize) {
        self.batch.push(event);
        self.batch_bytes += bytes;
        if self.batch.len() >= BATCH_EVENTS.get() || self.batch_bytes >= BATCH_BYTES.get() {
            self.flush().await;
        }
        admission::yield_point().await;
    }

    async fn flush(&mut self) {
        self.batch_bytes = 0;
        if !self.batch.is_empty() {
            // Without a receiver this task is being aborted.
            drop(self.sender.send(Ok(Some(std::mem::take(&mut self.batch)))).await);
        }
    }
}
