//! Reads that look into the [`Memory`] first, and put there what another node has answered (RA1, RA2).

use base::{Key, Span, Timestamp};
use bytes::Bytes;
use proto::{
    BatchPage, FOLLOWER_READ_LAG, GetRequest, LockOptions, ReadOptions, ReaderKind, Request, Response,
    ScanRequest, ScanResponse,
};

use crate::ahead::end_of_dry_run;
use crate::error::Error;
use crate::memory::{Memory, page_bytes};
use crate::planted::{self, Bug};
use crate::read::unexpected;
use crate::scan::{PageRead, ScanOptions};
use crate::transaction::Transaction;
use crate::view::Snapshot;

/// Keys in more ranges than this go out as a batch, which is one message to each node.
const SCATTERED_RANGES: usize = 4;

base::threshold! {
    /// A transaction does not remember a larger value or page that it has read: its transfer costs more than the
    /// round trip.
    REMEMBERED_BYTES_MAX: u64 = 16 << 10, Bytes "cache.read_bytes", drawn 16..=(1 << 10);
    /// A transaction does not remember a page with more rows.
    REMEMBERED_ROWS_MAX: usize = 256, Count "cache.read_page_rows", drawn 1..=8;
    /// A later page of a scan is read ahead only if its row limit is at most this. A long scan pays its own way.
    LATER_PAGE_ROWS_MAX: u64 = 1024, Count "read_ahead.later_page_rows", drawn 1..=16;
}

/// Positions among some keys, with their values.
pub(crate) type Values = Vec<(usize, Option<Bytes>)>;

impl Transaction {
    /// Whether any request of this node has gone to another one. If not, nothing is far.
    pub fn is_spread(&self) -> bool {
        self.coordinator.sender.is_spread()
    }

    /// About how many ranges other nodes would be asked for: that of `first`, and those that follow it below `end`.
    pub fn far_ranges(&self, first: &Key, end: &Key) -> usize {
        if !self.is_spread() {
            return 0;
        }
        let is_old =
            |read_ts: Timestamp| read_ts.add(FOLLOWER_READ_LAG).wall <= self.coordinator.clock.physical();
        let is_stale = self.is_fixed() && self.read_ts().is_some_and(is_old);
        let reader = if is_stale { ReaderKind::Stale } else { self.query.reader_kind() };
        self.coordinator.sender.far_ranges(first, end, reader)
    }

    fn far_ranges_among<'k>(&self, keys: impl Iterator<Item = &'k Key> + Clone) -> usize {
        if !self.is_spread() {
            return 0;
        }
        keys.clone().min().zip(keys.max()).map_or(0, |(first, last)| self.far_ranges(first, last))
    }

    /// A check has a memory of its own, so that it does not displace that of its statement.
    fn memory_slot(&mut self) -> &mut Option<Box<Memory>> {
        if self.is_checking() {
            return &mut self.ahead.check_memory;
        }
        match &mut self.ahead.shared {
            Some(shared) if shared.is(self.view.snapshot) => &mut shared.memory,
            _ => &mut self.ahead.memory,
        }
    }

    /// The memory, if it is that of the present snapshot (RA1).
    pub(crate) fn known(&mut self) -> Option<&mut Memory> {
        let snapshot = self.view.snapshot?;
        self.memory_slot().as_deref_mut().filter(|memory| memory.snapshot == snapshot)
    }

    /// The same, or else an empty one.
    pub(crate) fn known_or_new(&mut self) -> Option<&mut Memory> {
        let snapshot = self.view.snapshot?;
        if self.known().is_none() {
            let memory = Box::new(Memory::new(snapshot, &self.coordinator.memory));
            *self.memory_slot() = Some(memory);
        }
        self.known()
    }

    /// The read set was validated up to this snapshot, which is about to be the present one.
    pub(crate) fn carry_memory_to(&mut self, moved: Snapshot) {
        // A check validates nothing when its snapshot moves.
        let present = self.view.snapshot.filter(|_| !self.is_checking());
        if let Some(memory) =
            self.ahead.memory.as_deref_mut().filter(|memory| Some(memory.snapshot) == present)
        {
            if !planted::on(Bug::MemorySurvivesRefresh) {
                memory.retain(&self.reads);
            }
            memory.snapshot = moved;
        }
    }

    /// Some locks of the transaction may be released before its end. The next locking reads are sent again.
    pub fn forget_locks(&mut self) {
        self.ahead.memory.iter_mut().for_each(|memory| memory.forget_locks());
        self.end_shared_snapshot();
    }

    /// Whether all these keys are in memory.
    pub(crate) fn knows(&mut self, keys: &[Key]) -> bool {
        self.known().is_some_and(|memory| keys.iter().all(|key| memory.has_row(key)))
    }

    /// Whether the first page of [`Transaction::scan`] with these arguments needs no request.
    pub fn knows_scan(&mut self, span: &Span, options: &ScanOptions) -> bool {
        if options.lock.is_some() || self.known().is_none() {
            return false;
        }
        let page = self.first_page(span, options);
        self.known().is_some_and(|memory| memory.has_page(&page))
    }

    /// Whether [`Transaction::ask_unless_known`] could do more for these keys than send a request.
    pub(crate) fn needs_memory(&mut self, keys: &[Key]) -> bool {
        self.is_dry_run() || self.known().is_some() || self.far_ranges_among(keys.iter()) > 0
    }

    /// The stored values of the keys at these positions, without a lock. The caller records the read.
    pub(crate) async fn ask_unless_known(&mut self, keys: &[Key], which: &[usize]) -> Result<Values, Error> {
        let (known_at, is_dry_run) = (self.snapshot()?, self.is_dry_run());
        if which.len() > SCATTERED_RANGES && self.far_ranges_among(keys.iter()) > SCATTERED_RANGES {
            which.iter().for_each(|i| _ = self.want_row(&keys[*i]));
            self.read_ahead().await;
        }
        let (mut found, mut missing) = (Vec::with_capacity(which.len()), Vec::new());
        let mut memory = self.known();
        for &i in which {
            match memory.as_mut().and_then(|memory| memory.use_row(&keys[i], is_dry_run)) {
                Some(value) => found.push((i, value)),
                None => missing.push(i),
            }
        }
        if missing.is_empty() {
            return Ok(found);
        }
        if is_dry_run {
            missing.iter().for_each(|i| _ = self.want_row(&keys[*i]));
            return Err(end_of_dry_run());
        }
        // The known values are not in the read set yet. If the snapshot moves, they are read again with the others.
        let request = |read: ReadOptions| {
            let has_moved = Snapshot { read_ts: read.read_ts, limit: read.uncertainty_limit } != known_at;
            let asked = if has_moved { which } else { missing.as_slice() };
            Request::Get(GetRequest { keys: asked.iter().map(|i| keys[*i].clone()).collect(), read })
        };
        let response = self.read(None, false, request).await?;
        if self.view.snapshot != Some(known_at) {
            (found, missing) = (Vec::new(), which.to_vec());
        }
        let read: Values = match response {
            Response::Get(values) if values.len() == missing.len() => {
                missing.into_iter().zip(values).collect()
            }
            _ => return Err(unexpected("get")),
        };
        self.remember(keys, &read, None);
        found.extend(read);
        found.sort_unstable_by_key(|(i, _)| *i);
        Ok(found)
    }

    /// What a locking read of the keys at these positions would return, if it would lock nothing new.
    pub(crate) fn known_locked(
        &mut self,
        keys: &[Key],
        which: &[usize],
        lock: LockOptions,
    ) -> Option<Values> {
        // A lock with a number of its own may have to outlast the one that is held.
        let memory = self.known().filter(|_| lock.number == 0)?;
        which.iter().map(|&i| Some((i, memory.locked_row(&keys[i], lock)?))).collect()
    }

    /// Remembers what another node has answered at the present snapshot. Without a lock, the read must have had the
    /// whole uncertainty interval. With one, only its rows count: the leaseholder has checked that they are the newest.
    pub(crate) fn remember(
        &mut self,
        keys: &[Key],
        found: &[(usize, Option<Bytes>)],
        lock: Option<LockOptions>,
    ) {
        if self.far_ranges_among(found.iter().map(|(i, _)| &keys[*i])) == 0 {
            return;
        }
        // RC4 needs a guard from the time of the grant, and statements drop their guards.
        let held = lock.filter(|_| self.rules().validates_reads && !self.is_checking());
        let Some(memory) = self.known_or_new() else { return };
        memory.make_room();
        for (i, value) in found {
            if value.as_ref().map_or(lock.is_none(), |value| value.len() as u64 <= REMEMBERED_BYTES_MAX.get())
            {
                memory.add_row(keys[*i].clone(), value.clone(), held, true);
            }
        }
        memory.charge();
    }

    /// The stored rows of a page. The caller records the read.
    pub(crate) async fn read_page(
        &mut self,
        page: PageRead,
        lock: Option<LockOptions>,
    ) -> Result<ScanResponse, Error> {
        let far = if lock.is_none() { self.far_ranges(&page.span.start, &page.span.end) } else { 0 };
        if lock.is_none() {
            let is_dry_run = self.is_dry_run();
            if !is_dry_run && page.gains_from_batch(far) && self.want_page(&page) {
                self.read_ahead().await;
            }
            if let Some(known) = self.known().and_then(|memory| memory.use_page(&page, is_dry_run)) {
                return Ok(known.into());
            }
            if is_dry_run && (page.is_first || (1..=LATER_PAGE_ROWS_MAX.get()).contains(&page.row_limit)) {
                self.want_page(&page);
            }
        }
        let request = |read: ReadOptions| {
            Request::Scan(ScanRequest {
                span: page.span.clone(),
                reverse: page.reverse,
                row_limit: page.row_limit,
                byte_limit: page.byte_limit,
                program: page.sent_program().cloned(),
                read,
            })
        };
        let is_plain = page.is_short && page.is_first && lock.is_none();
        let answer = match is_plain.then(|| self.try_read(&request)).flatten() {
            Some(answer) => answer,
            None => self.read(lock, false, request).await?,
        };
        let Response::Scan(found) = answer else { return Err(unexpected("scan")) };
        if far > 0
            && found.rows.len() <= REMEMBERED_ROWS_MAX.get()
            && page_bytes(&found.rows) <= REMEMBERED_BYTES_MAX.get()
            && let Some(memory) = self.known_or_new()
        {
            let ScanResponse { rows, resume, examined } = found.clone();
            memory.make_room();
            memory.add_page(page, BatchPage { rows, resume, examined }, true);
            memory.charge();
        }
        Ok(found)
    }
}
