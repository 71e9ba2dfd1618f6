//! [`PortalRows`]: the rows of a portal, and the current position in them.
//!
//! ```text
//!   position   0      1 … n       n and `at_end`
//!              │      on a row    behind the last row
//!              └ before the first row
//! ```
//! Execute, FETCH and MOVE all continue from the position. A portal that can move backward keeps its rows
//! ([`KeptRows`]); other portals drop them.

use std::collections::VecDeque;
use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use exec_operators::kept_rows::{KeptRows, PageCache};
use exec_operators::{BATCH_ROWS, Cx, Running, StatementState, TxHandle, split};
use exec_state::node::Node;
use exec_state::services::changefeeds::FeedRows;

use super::portal::Bound;
use super::transaction::restart::{self, RowLimit};

base::threshold! {
    /// Under READ COMMITTED, a query can run again until its rows have this size.
    BYTES_HELD: u64 = 1 << 20, Bytes "contention.restartable_result_bytes", drawn 64..=(4 << 10);
    /// Under READ COMMITTED, a query that locks rows can run again until they have this size. It is more likely to
    /// meet a conflict than a plain query.
    LOCKED_BYTES_HELD: u64 = 16 << 20, Bytes "contention.restartable_locked_bytes", drawn 64..=(4 << 10);
}

/// The rows of a portal, and the current position in them.
pub(super) struct PortalRows {
    pub bound: Arc<Bound>,
    /// The command tag.
    pub tag: Tag,
    /// Produces the remaining rows.
    source: Option<Source>,
    /// The same for a changefeed, which needs no transaction.
    feed: Option<Box<dyn FeedRows>>,
    /// Rows that are produced but not returned yet.
    ahead: VecDeque<Batch>,
    /// The memory of `ahead`, if these rows were produced before the first one was returned.
    _memory: Option<Reservation>,
    /// All rows from position `kept_from` on, if the portal can move backward or is held.
    kept: Option<Arc<KeptRows>>,
    kept_from: u64,
    last_page: PageCache,
    position: u64,
    at_end: bool,
    /// The values of [`sql::plan::Plan::cursor_keys`] in the row that was returned last.
    key: Vec<Datum>,
}

/// The command tag for rows.
#[derive(Clone, Copy, Debug)]
pub(super) enum Tag {
    /// Followed by the number of rows.
    Counted(&'static str),
    Plain(&'static str),
}

/// A running query.
pub(super) struct Source {
    pub running: Running,
    pub state: StatementState,
}

impl PortalRows {
    /// The rows of a running query.
    pub fn of(source: Source, bound: Arc<Bound>, tag: Tag) -> PortalRows {
        PortalRows {
            bound,
            tag,
            source: Some(source),
            feed: None,
            ahead: VecDeque::new(),
            _memory: None,
            kept: None,
            kept_from: 0,
            last_page: PageCache::default(),
            position: 0,
            at_end: false,
            key: Vec::new(),
        }
    }

    /// Rows that have been produced already.
    pub fn ready(
        mut rows: VecDeque<Batch>,
        memory: Option<Reservation>,
        bound: Arc<Bound>,
        tag: Tag,
    ) -> PortalRows {
        rows.retain(|batch| !batch.is_empty());
        PortalRows {
            bound,
            tag,
            source: None,
            feed: None,
            ahead: rows,
            _memory: memory,
            kept: None,
            kept_from: 0,
            last_page: PageCache::default(),
            position: 0,
            at_end: false,
            key: Vec::new(),
        }
    }

    /// The rows of a changefeed.
    pub fn of_feed(feed: Box<dyn FeedRows>, bound: Arc<Bound>, tag: Tag) -> PortalRows {
        PortalRows { feed: Some(feed), ..PortalRows::ready(VecDeque::new(), None, bound, tag) }
    }

    /// Whether the next rows may take any time, so that the client must get the earlier ones first.
    pub fn is_feed(&self) -> bool {
        self.feed.is_some()
    }

    /// The same rows with a position of their own. Only for held portals, whose rows are all produced.
    pub fn fork(&self) -> PortalRows {
        PortalRows {
            bound: self.bound.clone(),
            tag: self.tag,
            source: None,
            feed: None,
            ahead: self.ahead.clone(),
            _memory: None,
            kept: self.kept.clone(),
            kept_from: self.kept_from,
            last_page: PageCache::default(),
            position: self.position,
            at_end: self.at_end,
            key: self.key.clone(),
        }
    }

    /// Keeps all rows from here on, so that the portal can move backward.
    pub fn keep(&mut self) {
        let Some(source) = &self.source else { return };
        if self.kept.is_none() {
            let width = self.bound.fields.as_ref().map_or(0, |fields| fields.len()) + self.key_width();
            self.kept = Some(Arc::new(KeptRows::new(width, &source.state)));
            self.kept_from = self.position;
        }
    }

    /// Whether rows remain to be produced, which needs the transaction.
    pub fn is_running(&self) -> bool {
        self.source.is_some()
    }

    /// Whether rows may be sent before the statement has ended.
    pub fn may_send(&self) -> bool {
        self.source.is_some() || self.kept.is_some()
    }

    /// The number of the current row, if the position is on a row.
    pub fn row(&self) -> Option<u64> {
        (self.position > 0 && !self.at_end).then_some(self.position)
    }

    /// The number of rows up to the position.
    pub fn passed(&self) -> u64 {
        self.position
    }

    /// Whether the position is before the first row.
    pub fn is_at_start(&self) -> bool {
        self.position == 0 && !self.at_end
    }

    /// Whether it is after its last row.
    pub fn is_at_end(&self) -> bool {
        self.at_end
    }

    /// Moves before the first row.
    pub fn rewind(&mut self) {
        (self.position, self.at_end) = (0, false);
    }

    /// The next rows, at most `max`; `None` after the last one.
    pub async fn next(
        &mut self,
        max: u64,
        tx: Option<TxHandle<'_>>,
        node: &Arc<Node>,
    ) -> Result<Option<Batch>> {
        if self.at_end {
            return Ok(None);
        }
        let batch = match &self.kept {
            Some(_) => {
                self.make_up_to(self.position.saturating_add(1), max, tx, node).await?;
                self.read(self.position, false, max, node).await?
            }
            None => {
                let batch = match self.ahead.pop_front() {
                    None => self.make(max, tx, node).await?,
                    batch => batch,
                };
                batch.map(|batch| {
                    let (now, later) = split(batch, usize::try_from(max).unwrap_or(usize::MAX));
                    later.into_iter().for_each(|later| self.ahead.push_front(later));
                    now
                })
            }
        };
        match &batch {
            Some(batch) => self.position += batch.len() as u64,
            None => self.at_end = true,
        }
        Ok(batch.map(|batch| self.without_keys(batch)))
    }

    /// The rows before the current one, at most `max`, nearest first; `None` before the first row.
    pub async fn prior(&mut self, max: u64, node: &Arc<Node>) -> Result<Option<Batch>> {
        let next = if self.at_end { self.position } else { self.position.saturating_sub(1) };
        self.at_end = false;
        if next == 0 {
            self.position = 0;
            return Ok(None);
        }
        let batch = self.read(next - 1, true, max, node).await?;
        self.position = next + 1 - batch.as_ref().map_or(1, |batch| batch.len() as u64);
        Ok(batch.map(|batch| self.without_keys(batch)))
    }

    /// The primary keys of the current row, if the position is on a row.
    pub fn key(&self) -> Option<&[Datum]> {
        self.row().map(|_| &self.key[..])
    }

    pub fn key_width(&self) -> usize {
        self.bound.query.as_ref().map_or(0, |query| query.root.cursor_keys().len())
    }

    /// Removes the keys that the query of a cursor adds, and keeps those of the last row.
    fn without_keys(&mut self, batch: Batch) -> Batch {
        let shown = batch.width().saturating_sub(self.key_width());
        if shown == batch.width() {
            return batch;
        }
        self.key = batch.rows().last().map(|row| row[shown..].to_vec()).unwrap_or_default();
        let mut out = Batch::with_capacity(shown, batch.len());
        batch.rows().for_each(|row| out.push_row(&row[..shown]));
        out
    }

    /// Produces all remaining rows: after this, the portal does not need its transaction.
    pub async fn hold(&mut self, tx: Option<TxHandle<'_>>, node: &Arc<Node>) -> Result<()> {
        self.keep();
        self.make_up_to(u64::MAX, u64::MAX, tx, node).await
    }

    /// Ends a query whose remaining rows are not needed. One that writes runs to its end.
    pub async fn stop(&mut self, mut tx: TxHandle<'_>, node: &Arc<Node>) -> Result<()> {
        let writes = self.bound.query.as_ref().is_some_and(|query| query.writes && !query.ctes.is_empty());
        while writes && self.make(u64::MAX, Some(tx.reborrow()), node).await?.is_some() {}
        self.source = None;
        Ok(())
    }

    async fn read(&mut self, row: u64, backward: bool, max: u64, node: &Node) -> Result<Option<Batch>> {
        let Some(kept) = &self.kept else { return Ok(None) };
        let Some(at) = row.checked_sub(self.kept_from).filter(|at| *at < kept.len() as u64) else {
            return Ok(None);
        };
        let max = max.min(BATCH_ROWS.get() as u64);
        kept.read(
            at as usize,
            backward,
            usize::try_from(max).unwrap_or(usize::MAX),
            &mut self.last_page,
            node,
        )
        .await
        .map(Some)
    }

    /// Produces rows until there are `rows` of them.
    async fn make_up_to(
        &mut self,
        rows: u64,
        wanted: u64,
        mut tx: Option<TxHandle<'_>>,
        node: &Arc<Node>,
    ) -> Result<()> {
        while self.kept.as_ref().is_some_and(|kept| self.kept_from + (kept.len() as u64) < rows) {
            let work_mem = self.source.as_ref().map_or(0, |source| source.state.work_mem);
            let made = match self.ahead.pop_front() {
                None => self.make(wanted, tx.as_mut().map(TxHandle::reborrow), node).await?,
                batch => batch,
            };
            let Some(batch) = made else { break };
            // A portal is forked only after all of its rows are produced, so the `Arc` is not shared yet.
            if let Some(kept) = self.kept.as_mut().and_then(Arc::get_mut) {
                for row in batch.rows() {
                    kept.push(row.iter().cloned(), work_mem, node).await?;
                }
            }
        }
        Ok(())
    }

    async fn make(
        &mut self,
        wanted: u64,
        tx: Option<TxHandle<'_>>,
        node: &Arc<Node>,
    ) -> Result<Option<Batch>> {
        if let Some(feed) = &mut self.feed {
            return node.until_drain(feed.next()).await;
        }
        let Some(Source { running, state }) = &mut self.source else { return Ok(None) };
        let mut tx = tx.ok_or_else(|| datum::Error::internal("a query runs without a transaction"))?;
        // Operators that lock rows lock only as many as are wanted.
        state.rows_wanted = wanted;
        let mut cx = Cx::new(tx.reborrow(), state, node);
        if !running.has_begun() && restart::is_possible(&cx) {
            let bytes = if running.writes() { LOCKED_BYTES_HELD.get() } else { BYTES_HELD.get() };
            let first =
                Box::pin(restart::first_rows(running, RowLimit { rows: wanted, bytes }, &mut cx)).await?;
            if first.is_complete {
                self.source = None;
            }
            (self.ahead, self._memory) = (first.rows, Some(first.memory));
            return Ok(self.ahead.pop_front());
        }
        let batch = running.next(&mut cx).await?;
        if batch.is_none() {
            self.source = None;
        }
        Ok(batch)
    }
}

/// Runs a query to its end. Returns its rows, and the memory that they use.
pub(super) async fn run_to_end(
    running: &mut Running,
    cx: &mut Cx<'_>,
) -> Result<(VecDeque<Batch>, Reservation)> {
    let all = RowLimit { rows: u64::MAX, bytes: u64::MAX };
    let all = match restart::is_possible(cx) {
        true => Box::pin(restart::first_rows(running, all, cx)).await?,
        false => restart::collect(running, all, cx).await?,
    };
    Ok((all.rows, all.memory))
}
