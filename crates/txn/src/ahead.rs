//! Reads ahead: many gets and scans go out together, and their answers wait in the [`Memory`]
//! until an ordinary read uses them (RA3 to RA5 in docs/internals/read-ahead.md).
//!
//! ```text
//!   want_row, want_scan ──┐
//!                         ├─► PendingReads ── read_ahead ──► one batch ──► Memory ──► get, next_page: now it counts as read
//!   a read in a dry run ──┘                                       └─ refused: the ordinary read sends its own request
//! ```
//! Wanting the wrong reads costs time, and changes no result.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base::map::{HashMap, HashSet};
use base::{Key, Span};
use bytes::Bytes;
use proto::{BatchAnswer, BatchPage, BatchRequest, BatchResponse, BatchScan, BoxFuture, ScanRows};

use crate::error::Error;
use crate::locks_ahead::LocksAhead;
use crate::memory::{Code, Memory};
use crate::planted::{self, Bug};
use crate::scan::{PageRead, ScanOptions, run_program};
use crate::shared_snapshot::SharedSnapshot;
use crate::transaction::Transaction;
use crate::view::View;

/// About the most bytes of the programs in one batch.
const CODE_BYTES_MAX: usize = 1 << 20;

base::threshold! {
    /// The most reads in one batch that is read ahead.
    READS_MAX: usize = 8192, Count "read_ahead.batch_reads", drawn 1..=32;
    /// About the most bytes of the values, and of the pages, in the answers to one batch.
    ANSWER_BYTES_MAX: u64 = 2 << 20, Bytes "read_ahead.answer_bytes", drawn 64..=(8 << 10);
    /// About the most keys that the scans of one batch look at. The default is some milliseconds of work.
    EXAMINED_MAX: u64 = 64 << 10, Count "read_ahead.examined_keys", drawn 4..=256;
}

/// The reads of the next batch, in the order in which they were wanted.
#[derive(Default)]
pub(crate) struct PendingReads {
    keys: Vec<Key>,
    groups: Vec<Group>,
    /// The position of the group for a program, a direction, the limits, and whether the program runs here.
    positions: HashMap<(Option<Code>, bool, u64, u64, bool), usize>,
    known_keys: HashSet<Key>,
    known_spans: HashSet<(usize, Span)>,
    code_bytes: usize,
}

/// Pages that differ only in their spans.
struct Group {
    first: PageRead,
    spans: Vec<Span>,
}

/// The state of a transaction in a dry run.
#[derive(Clone, Copy)]
pub(crate) struct DryRun {
    kind: DryRunKind,
    rows_read: u64,
    misses: u32,
}

/// What becomes of the reads of a dry run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DryRunKind {
    /// They do not enter the read set, so the caller must drop all that it computes (RA5).
    Dropped,
    /// They count like ordinary ones, so the caller may use what it computes (RA7).
    Counted,
}

/// The error of a read that a dry run cannot answer. Nobody shows it.
pub(crate) fn end_of_dry_run() -> Error {
    Error::Unavailable { waited: Duration::ZERO, why: "a dry run sends no request".into() }
}

impl PendingReads {
    fn is_full(&self) -> bool {
        self.keys.len() + self.known_spans.len() >= READS_MAX.get() || self.code_bytes >= CODE_BYTES_MAX
    }

    fn add_page(&mut self, page: &PageRead, code: Option<Code>) {
        let position = match self.groups.last() {
            // The usual case needs no hash of the program.
            Some(last) if last.first.is_like(page) => self.groups.len() - 1,
            _ => {
                let code_bytes = code.as_ref().map_or(0, |code| code.len());
                let shape = (code, page.reverse, page.row_limit, page.byte_limit, page.is_raw);
                *self.positions.entry(shape).or_insert_with(|| {
                    self.code_bytes += code_bytes;
                    self.groups.push(Group { first: page.clone(), spans: Vec::new() });
                    self.groups.len() - 1
                })
            }
        };
        if self.known_spans.insert((position, page.span.clone())) {
            self.groups[position].spans.push(page.span.clone());
        }
    }
}

impl Group {
    fn scan(&self) -> BatchScan {
        let PageRead { reverse, row_limit, byte_limit, is_raw, .. } = self.first;
        let program = self.first.sent_program().cloned();
        let table = self.first.table.clone().filter(|_| !is_raw);
        BatchScan { spans: self.spans.clone(), reverse, row_limit, byte_limit, program, table }
    }

    /// The keys of the rows that the reader of this page will want next.
    fn row_keys(&self, rows: &ScanRows) -> Vec<Key> {
        let (Some(table), Some(program)) = (&self.first.table, &self.first.program) else {
            return Vec::new();
        };
        match rows {
            ScanRows::Program(entries) => proto::row_keys(table, entries),
            ScanRows::Raw(stored) => match run_program(program, stored, 0, |_| {}) {
                Ok((entries, _)) => proto::row_keys(table, &entries),
                Err(_) => Vec::new(),
            },
        }
    }
}

/// A clean page that is not in memory yet, with the keys of its rows.
type Arrived = (PageRead, BatchPage, Vec<Key>);

/// What a transaction has read ahead, or is about to.
#[derive(Default)]
pub(crate) struct ReadsAhead {
    /// Answers that need no request: at the snapshot of the statement, and at that of a check.
    pub memory: Option<Box<Memory>>,
    pub check_memory: Option<Box<Memory>>,
    pub shared: Option<Box<SharedSnapshot>>,
    pub shared_checks: Weak<View>,
    pub locks: Option<Box<LocksAhead>>,
    pending_reads: Option<Box<PendingReads>>,
    dry_run: Option<DryRun>,
}

impl Transaction {
    /// Adds a key to the next [`Transaction::read_ahead`], unless its stored value is known. Returns whether it is wanted.
    pub fn want_row(&mut self, key: &Key) -> bool {
        let is_wanted = self.known().is_none_or(|memory| memory.lacks_row(key));
        if is_wanted
            && let Some(wanted) = self.note_miss()
            && wanted.known_keys.insert(key.clone())
        {
            wanted.keys.push(key.clone());
        }
        is_wanted
    }

    /// The stored value of a key, if it is in memory. It does not count as read.
    pub fn peek_row(&mut self, key: &Key) -> Option<Option<Bytes>> {
        self.known()?.use_row(key, true)
    }

    /// [`Transaction::want_row`] for the first page of [`Transaction::scan`] with these arguments. Returns whether it is wanted now.
    pub fn want_scan(&mut self, span: &Span, options: &ScanOptions) -> bool {
        let page = self.first_page(span, options);
        options.lock.is_none() && !span.is_empty() && self.want_page(&page)
    }

    /// [`Transaction::want_scan`] for each of these spans. Returns whether any is wanted.
    pub fn want_scans(&mut self, spans: &[Span], options: &ScanOptions) -> bool {
        let mut is_wanted = false;
        for span in spans {
            is_wanted |= self.want_scan(span, options);
            if is_wanted && !self.can_want_more() {
                break;
            }
        }
        is_wanted
    }

    /// If the first page of `span` is not in memory, reads it together with those of the `later` spans.
    pub async fn read_first_pages(&mut self, span: &Span, later: &[Span], options: &ScanOptions) {
        if !later.is_empty() && self.want_scan(span, options) {
            self.want_scans(later, options);
            self.read_ahead().await;
        }
    }

    pub(crate) fn want_page(&mut self, page: &PageRead) -> bool {
        let Some(memory) = self.known_or_new() else { return false };
        if !memory.lacks_page(page) {
            return false;
        }
        let code = page.program.as_ref().map(|program| memory.codes.of(program));
        if let Some(wanted) = self.note_miss() {
            wanted.add_page(page, code);
        }
        true
    }

    /// A read is wanted. Returns the next batch, if that has room for it.
    fn note_miss(&mut self) -> Option<&mut PendingReads> {
        if let Some(run) = &mut self.ahead.dry_run {
            run.misses = run.misses.wrapping_add(1);
        }
        let wanted: &mut PendingReads = self.ahead.pending_reads.get_or_insert_default();
        (!wanted.is_full()).then_some(wanted)
    }

    /// Whether the next batch has room for more reads.
    pub fn can_want_more(&self) -> bool {
        self.ahead.pending_reads.as_ref().is_none_or(|wanted| !wanted.is_full())
    }

    /// Drops the wanted reads.
    pub fn forget_wanted(&mut self) {
        self.ahead.pending_reads = None;
    }

    /// Sends the wanted reads together, at the present snapshot, and returns whether any has got an answer. It waits for
    /// no other transaction, does not move the snapshot, and reads nothing as far as the commit is concerned. In a dry run
    /// it does nothing, and the reads stay wanted.
    pub fn read_ahead(&mut self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            if self.is_dry_run() {
                return false;
            }
            let Some(wanted) = self.ahead.pending_reads.take() else { return false };
            self.send_wanted(*wanted).await.unwrap_or(false)
        })
    }

    async fn send_wanted(&mut self, PendingReads { keys, groups, .. }: PendingReads) -> Option<bool> {
        self.snapshot().ok()?;
        self.known_or_new()?.make_room();
        let scans = groups.iter().map(Group::scan).collect();
        let BatchResponse { values, pages, is_far, .. } = self.send_batch(&keys, scans).await?;
        let has_answers = values.iter().any(is_answer) || pages.iter().any(is_answer);
        self.add_values(keys, values, is_far)?;
        let arrived = self.sort_pages(&groups, pages)?;
        // The rows that lie at other nodes than their index entries.
        let lacking = lacking_rows(&arrived, self.known()?);
        if !lacking.is_empty() {
            let rows = self.send_batch(&lacking, Vec::new()).await?;
            self.add_values(lacking, rows.values, rows.is_far)?;
        }
        let memory = self.known()?;
        for (position, (read, page, keys)) in arrived.into_iter().enumerate() {
            // With the page alone, its reader would fetch the rows in a request of their own, and so would the next one.
            if position == 0 || !keys.iter().any(|key| memory.lacks_row(key)) {
                memory.add_page(read, page, is_far);
            }
        }
        Some(memory.charge() && has_answers)
    }

    /// Sends a batch, and puts the rows that have come with index entries into memory.
    async fn send_batch(&mut self, keys: &[Key], scans: Vec<BatchScan>) -> Option<BatchResponse> {
        let mut read = self.query_options(self.view.snapshot?);
        if planted::on(Bug::AheadIgnoresUncertainty) {
            read.uncertainty_limit = read.read_ts;
        }
        let (bytes_max, examined_max) = (ANSWER_BYTES_MAX.get(), EXAMINED_MAX.get());
        let batch = BatchRequest { keys: keys.to_vec(), scans, bytes_max, examined_max, read };
        let mut response = self.coordinator.sender.read_batch(batch).await;
        self.coordinator.metrics.batches.inc();
        base::sometimes!("a transaction has read ahead");
        // The batch may have ignored versions that are uncertain now.
        if self.follow_clock_step() {
            return None;
        }
        let memory = self.known()?;
        for (_, key, value) in std::mem::take(&mut response.rows) {
            if !memory.has_row(&key) {
                memory.add_row(key, value, None, true);
            }
        }
        Some(response)
    }

    fn add_values(
        &mut self,
        keys: Vec<Key>,
        values: Vec<BatchAnswer<Option<Bytes>>>,
        is_far: bool,
    ) -> Option<()> {
        let memory = self.known()?;
        for (key, value) in keys.into_iter().zip(values) {
            match value {
                BatchAnswer::Clean(value) => memory.add_row(key, value, None, is_far),
                BatchAnswer::Refused if planted::on(Bug::RefusedIsAbsent) => {
                    memory.add_row(key, None, None, is_far);
                }
                BatchAnswer::Refused => memory.refuse(key),
                BatchAnswer::Skipped => {}
            }
        }
        Some(())
    }

    /// Notes the refused pages, and returns the clean ones.
    fn sort_pages(&mut self, groups: &[Group], pages: Vec<BatchAnswer<BatchPage>>) -> Option<Vec<Arrived>> {
        // The reader of a single page loses nothing if it fetches the rows itself, and it may want to queue for them.
        let with_rows = groups.iter().filter(|group| group.first.table.is_some());
        let reads_rows = with_rows.map(|group| group.spans.len()).sum::<usize>() > 1;
        let spans = groups.iter().flat_map(|group| group.spans.iter().map(move |span| (group, span)));
        let (memory, mut arrived) = (self.known()?, Vec::with_capacity(pages.len()));
        for ((group, span), answer) in spans.zip(pages) {
            match answer {
                BatchAnswer::Clean(page) => {
                    let keys = if reads_rows { group.row_keys(&page.rows) } else { Vec::new() };
                    arrived.push((group.first.over(span.clone()), page, keys));
                }
                BatchAnswer::Refused => memory.refuse(span.start.clone()),
                BatchAnswer::Skipped => {}
            }
        }
        Some(arrived)
    }

    /// Until [`Transaction::end_dry_run`], reads are answered from own writes and from memory. One that would need a
    /// request is wanted instead, and fails. The caller must neither write nor lock meanwhile.
    pub fn begin_dry_run(&mut self, kind: DryRunKind) {
        self.ahead.dry_run = Some(DryRun { kind, rows_read: self.rows_read, misses: 0 });
    }

    /// Sets [`Transaction::rows_read`] back, after a counted dry run that will be repeated.
    pub fn reset_rows_read(&mut self, rows_read: u64) {
        self.rows_read = rows_read;
    }

    /// Reads send requests again.
    pub fn end_dry_run(&mut self) {
        if let Some(run) = self.ahead.dry_run.take().filter(|run| run.kind == DryRunKind::Dropped) {
            self.rows_read = run.rows_read;
        }
    }

    /// Whether nothing will depend on the reads that are made now.
    pub(crate) fn drops_reads(&self) -> bool {
        self.ahead
            .dry_run
            .is_some_and(|run| run.kind == DryRunKind::Dropped || planted::on(Bug::AttemptNotRead))
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.ahead.dry_run.is_some()
    }

    /// A number that changes whenever a read is wanted in the present dry run.
    pub fn dry_run_misses(&self) -> u32 {
        self.ahead.dry_run.map_or(0, |run| run.misses)
    }
}

fn lacking_rows(arrived: &[Arrived], memory: &Memory) -> Vec<Key> {
    let keys = arrived.iter().flat_map(|(_, _, keys)| keys);
    keys.filter(|key| memory.lacks_row(key)).take(2 * READS_MAX.get()).cloned().collect()
}

fn is_answer<T>(answer: &BatchAnswer<T>) -> bool {
    !matches!(answer, BatchAnswer::Skipped)
}

impl PageRead {
    /// The same read of another span.
    fn over(&self, span: Span) -> PageRead {
        PageRead { span, program: self.program.clone(), table: self.table.clone(), ..*self }
    }

    /// Whether it is known at a glance to differ from another read only in its span.
    fn is_like(&self, other: &PageRead) -> bool {
        let shape = |it: &PageRead| {
            (it.program.as_ref().map(Arc::as_ptr), it.reverse, it.row_limit, it.byte_limit, it.is_raw)
        };
        shape(self) == shape(other)
    }
}
