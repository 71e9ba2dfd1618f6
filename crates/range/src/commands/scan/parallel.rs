//! Scans the rest of a long span with several threads.
//!
//! ```text
//!   |─ read alone ─|─ 0 ─|─ 1 ─|─ 2 ─|─ 3 ─| … |      parts, taken in key order by the request's task and its helpers
//! ```
//!
//! All parts read the same snapshot. Their outputs are joined in key order, up to the first part that has failed, has
//! reached the byte limit, or was not read. So rows and errors are those of a scan by one thread, except that a group
//! may have a partial state from each part.
//!
//! Helpers come and go as [cores are idle](ScanHelpers). One that leaves hands its part to the next thread that needs one.

mod helpers;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use base::interrupt::{Interrupt, watching};
use base::{GroupId, Span};
use parking_lot::Mutex;
use proto::{KvError, ScanCounter, ScanRequest, ScanResponse, ScanRows};
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use storage::keys::mvcc_span;
use storage::split_key::divide;
use storage::{Engine, ReadAt, Space};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinHandle;

pub use self::helpers::ScanHelpers;
use super::{Pass, Progress, Source, between_turns};
use crate::settings::Settings;

/// The first look whether to divide a scan comes after this fraction of [`Settings::scan_rows_alone`].
const FIRST_LOOK: u64 = 8;
/// A scan of unknown length is divided for at most so many threads.
const GUESSED_THREADS_MAX: usize = 8;
/// With several parts for each thread, the threads end at about the same time even if the parts differ in size.
const PARTS_PER_THREAD: usize = 12;
/// If a page has room for more than so many stretches like the one that was read alone, all of the span is divided.
const STRETCHES_MAX: u64 = 2048;
const HALVINGS_MAX: usize = 12;

base::threshold! {
    /// A scan with more groups than fit this size uses one thread. Merging their states would cost the gateway more
    /// than threads save.
    SCATTERED_GROUPS_BYTES_MAX: u64 = 512 << 10, Bytes "range.parallel_group_bytes", drawn 256..=(16 << 10);
    /// A page of rows of this size is worth the start of several threads.
    LARGE_PAGE_BYTES: u64 = 2 << 20, Bytes "range.parallel_page_bytes", drawn 256..=(64 << 10);
    /// After so many turns a helper checks whether other work needs its core, and a scan looks for idle cores.
    TURNS_PER_CHECK: u32 = 8, Count "range.parallel_check_turns", drawn 1..=4;
}

/// Whether a scan that has read so many keys alone, before and after its last turn, should look for helpers now.
pub(super) fn is_due(before: u64, keys: u64, settings: &Settings) -> bool {
    let (first, every) = (settings.scan_rows_alone / FIRST_LOOK, settings.scan_rows_alone.max(1));
    (before < first && first <= keys) || before / every < keys / every
}

/// Whether the scan's role or database must wait for its share of CPU time. A helper cannot wait.
fn is_held() -> bool {
    admission::payer().is_some_and(|payer| payer.is_held())
}

/// Whether the rest of a scan may be divided, after its first rows have given `bytes` of output. The page must have
/// room for much more: if one part reaches the limit, the work on the later parts is lost.
fn pays(request: &ScanRequest, bytes: u64, byte_limit: u64) -> bool {
    let reads_all = request.row_limit == 0 && request.read.lock.is_none() && !request.reverse;
    let Some(program) = request.program.as_ref().filter(|_| reads_all) else { return false };
    let bytes_max = match (program.output.is_partial(), grows_steadily(program)) {
        (true, false) => SCATTERED_GROUPS_BYTES_MAX.get().min(byte_limit / 2),
        (false, _) if byte_limit < LARGE_PAGE_BYTES.get() => byte_limit / 32,
        _ => byte_limit / 2,
    };
    bytes <= bytes_max
}

/// Whether each part adds its own share of the output: rows, or groups that follow the order of the keys. Other groups
/// may get a state from each part, and each part has its own first rows for a sort.
fn grows_steadily(program: &Program) -> bool {
    let Output::Partial { group_by, .. } = program.output.after_joins() else {
        return !program.output.is_partial();
    };
    let is_first = |column: u32| program.layout.key.first().is_some_and(|first| first.ordinal == column);
    group_by.iter().any(|key| matches!(key, Expr::Column(column, _) if is_first(*column)))
}

/// The start of `rest` that will probably fill the page of a pass, if that is far less than all of it. Otherwise the
/// first part alone would fill the page.
fn within_page(
    engine: &dyn Engine,
    source: &Source,
    request: &ScanRequest,
    pass: &Pass,
    mut rest: Span,
) -> storage::Result<Span> {
    let stretches = pass.byte_limit / pass.bytes().max(1);
    if stretches > STRETCHES_MAX || !request.program.as_deref().is_some_and(grows_steadily) {
        return Ok(rest);
    }
    let size = |span: &Span| size_of_span(engine, span);
    // The engine may not know the size of recent writes.
    let size_max =
        size(&Span::new(request.span.start.clone(), rest.start.clone()))?.saturating_mul(2 * stretches);
    for _ in 0..HALVINGS_MAX {
        if size_max == 0 || size(&rest)? <= size_max {
            break;
        }
        match divide(engine, &**source.reader.snapshot(), &rest, 2)?.as_slice() {
            [first, _] => rest = first.clone(),
            _ => break,
        }
    }
    Ok(rest)
}

/// About how many keys `rest` has, if so many lie before it. `None` if the engine does not know the sizes.
fn keys_left(
    engine: &dyn Engine,
    request: &ScanRequest,
    rest: &Span,
    keys: u64,
) -> storage::Result<Option<u64>> {
    let read = size_of_span(engine, &Span::new(request.span.start.clone(), rest.start.clone()))?;
    Ok(size_of_span(engine, rest)?.saturating_mul(keys).checked_div(read).filter(|left| *left > 0))
}

fn size_of_span(engine: &dyn Engine, span: &Span) -> storage::Result<u64> {
    let (start, end) = mvcc_span(span);
    engine.approximate_size(Space::Mvcc, &start, &end)
}

/// The threads of one scan, before they begin.
pub(super) struct Team {
    job: Arc<Job>,
    source: Source,
    hired: Vec<OwnedSemaphorePermit>,
}

/// What the threads share.
struct Job {
    request: ScanRequest,
    at: ReadAt,
    settings: Settings,
    group: GroupId,
    helpers: ScanHelpers,
    parts: Vec<Span>,
    /// The parts that helpers have begun and left.
    left: Mutex<Vec<(usize, Pass)>>,
    /// The next part to read.
    next: AtomicUsize,
    /// The parts from this one on are not needed.
    needed: AtomicUsize,
    /// The size of the outputs of the finished parts.
    bytes: AtomicU64,
}

/// The answers for some parts, each with its number.
type Answers = Vec<(usize, Result<ScanResponse, KvError>)>;

/// Stops the helpers when the request ends or is dropped.
struct Stop(Arc<Job>);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.needed.store(0, Ordering::Relaxed);
    }
}

impl Team {
    /// A team for the rest of a pass that has read so many keys. `None` if no core is idle, or dividing does not pay.
    pub(super) fn gather(
        engine: &dyn Engine,
        source: &Source,
        request: &ScanRequest,
        (pass, keys): (&Pass, u64),
        at: ReadAt,
        settings: &Settings,
    ) -> Result<Option<Team>, KvError> {
        let Some(helpers) = &settings.scan_helpers else { return Ok(None) };
        let (group, alone) = (pass.group, settings.scan_rows_alone);
        let is_early = keys < alone;
        let bytes = if is_early { pass.bytes().saturating_mul(alone) / keys.max(1) } else { pass.bytes() };
        if !pays(request, bytes, pass.byte_limit) || is_held() {
            return Ok(None);
        }
        let mut hired = helpers.hire(usize::MAX);
        if hired.is_empty() {
            return Ok(None);
        }
        let rest =
            within_page(engine, source, request, pass, pass.span.clone()).map_err(|e| e.into_kv(group))?;
        let threads = helpers.threads_max();
        let count = match keys_left(engine, request, &rest, keys).map_err(|e| e.into_kv(group))? {
            left if is_early && left.is_none_or(|left| left < alone) => return Ok(None),
            // Each part starts its program anew, so it should not be much shorter than the first stretch.
            Some(left) => (left / (alone / FIRST_LOOK).max(1))
                .clamp(FIRST_LOOK, (threads * PARTS_PER_THREAD) as u64) as usize,
            None => threads.min(GUESSED_THREADS_MAX) * PARTS_PER_THREAD,
        };
        let snapshot = source.reader.snapshot();
        let parts = match snapshot.stripes().and_then(|stripes| stripes.divide(&rest, count)) {
            Some(parts) => parts,
            None => divide(engine, &**snapshot, &rest, count).map_err(|e| e.into_kv(group))?,
        };
        if parts.len() < 2 {
            return Ok(None);
        }
        hired.truncate(parts.len() - 1);
        let job = Job {
            request: request.clone(),
            at,
            settings: settings.clone(),
            group,
            helpers: helpers.clone(),
            left: Mutex::default(),
            next: AtomicUsize::new(0),
            needed: AtomicUsize::new(parts.len()),
            bytes: AtomicU64::new(0),
            parts,
        };
        Ok(Some(Team { job: Arc::new(job), source: source.fork(), hired }))
    }

    /// Reads the parts, and appends their outputs to that of `begun`.
    pub(super) async fn finish(self, begun: Pass) -> Result<ScanResponse, KvError> {
        let Team { job, source, hired } = self;
        let _stop = Stop(job.clone());
        let rows = begun.sink.finish()?;
        drop(begun.scanner);
        let mut worker = Worker::new(&job, source);
        let mut running: Vec<_> = hired.into_iter().map(|permit| worker.spawn_helper(permit)).collect();
        let mut turns = 0_u32;
        loop {
            let has_work = worker.turn();
            if has_work {
                between_turns().await;
                turns = turns.wrapping_add(1);
                if turns.is_multiple_of(TURNS_PER_CHECK.get()) {
                    running.extend(job.hire().into_iter().map(|permit| worker.spawn_helper(permit)));
                }
            }
            // A helper may leave a part, so the request looks for work again after each one has ended.
            let helper = match running.iter().position(JoinHandle::is_finished) {
                Some(ended) => running.swap_remove(ended),
                None if has_work => continue,
                None => match running.pop() {
                    Some(helper) => helper,
                    None => break,
                },
            };
            let lost =
                |e| KvError::Unavailable { range: job.group, why: format!("a part of a scan was lost: {e}") };
            worker.answers.extend(helper.await.map_err(lost)?);
        }
        job.join(rows, begun.examined, worker.answers)
    }
}

impl Job {
    /// Whether the answer is large enough.
    fn is_full(&self) -> bool {
        let (asked, bytes_max) = (self.request.byte_limit, self.settings.answer_bytes_max);
        let bytes_max = match self.request.program.as_ref().map(|program| program.output.after_joins()) {
            Some(Output::Rows(_)) if asked > 0 => asked.min(bytes_max),
            // Each part may have all groups.
            _ => bytes_max,
        };
        self.bytes.load(Ordering::Relaxed) >= bytes_max
    }

    /// The number of a part to read.
    fn claim(&self) -> Option<usize> {
        if self.is_full() {
            return None;
        }
        Some(self.next.fetch_add(1, Ordering::Relaxed)).filter(|part| self.needs(*part))
    }

    /// The first part that a helper has left.
    fn take_left(&self) -> Option<(usize, Pass)> {
        let mut left = self.left.lock();
        let first = (0..left.len()).min_by_key(|at| left[*at].0)?;
        Some(left.swap_remove(first))
    }

    /// Helpers for the parts that nobody reads.
    fn hire(&self) -> Vec<OwnedSemaphorePermit> {
        let unclaimed = self.needed.load(Ordering::Relaxed).saturating_sub(self.next.load(Ordering::Relaxed));
        let unclaimed = if self.is_full() { 0 } else { unclaimed };
        let open = unclaimed + self.left.lock().len();
        self.helpers.hire(if is_held() { 0 } else { open })
    }

    fn needs(&self, part: usize) -> bool {
        part < self.needed.load(Ordering::Relaxed)
    }

    fn join(
        &self,
        mut rows: ScanRows,
        mut examined: u64,
        mut answers: Answers,
    ) -> Result<ScanResponse, KvError> {
        answers.sort_by_key(|(part, _)| *part);
        let mut answers = answers.into_iter();
        for (part, span) in self.parts.iter().enumerate() {
            let left = match answers.next().filter(|(answered, _)| *answered == part) {
                Some((_, answer)) => {
                    let answer = answer?;
                    examined += answer.examined;
                    match (&mut rows, answer.rows) {
                        (ScanRows::Program(all), ScanRows::Program(more)) => all.append(more),
                        _ => return Err(KvError::Corrupt("a part of a scan has raw rows".into())),
                    }
                    answer.resume
                }
                None => Some(span.clone()),
            };
            if let Some(left) = left {
                let resume = Some(Span::new(left.start, self.request.span.end.clone()));
                return Ok(ScanResponse { rows, resume, examined });
            }
        }
        let behind = self.parts.last().map(|last| Span::new(last.end.clone(), self.request.span.end.clone()));
        Ok(ScanResponse { rows, resume: behind.filter(|span| !span.is_empty()), examined })
    }
}

/// One thread of a team.
struct Worker {
    job: Arc<Job>,
    source: Source,
    current: Option<(usize, Pass)>,
    answers: Answers,
}

impl Worker {
    fn new(job: &Arc<Job>, source: Source) -> Worker {
        Worker { job: job.clone(), source, current: None, answers: Vec::new() }
    }

    /// Starts one more thread for the same scan. Its time is charged to the payer of the request.
    fn spawn_helper(&self, permit: OwnedSemaphorePermit) -> JoinHandle<Answers> {
        let mut helper = Worker::new(&self.job, self.source.fork());
        let counter = ScanCounter::current();
        let work = admission::charged(move || {
            let job = helper.job.clone();
            // An error of an interrupted expression ends its part like any other.
            ScanCounter::within(counter, || {
                watching(&|| (!job.needs(0)).then_some(Interrupt::Canceled), || helper.help());
            });
            drop(permit);
            helper.answers
        });
        let env = self.job.helpers.env.clone();
        self.job.helpers.env.spawn("scan-helper", async move { env.run_blocking(work).await })
    }

    /// Works until no part is left, other work needs the core, or the payer has used its share of CPU time.
    fn help(&mut self) {
        while (0..TURNS_PER_CHECK.get()).all(|_| self.turn()) {
            admission::charge_so_far();
            if is_held() || self.job.helpers.are_too_many() {
                self.job.left.lock().extend(self.current.take());
                return;
            }
        }
    }

    /// Reads a few rows. Returns false if there is no more work.
    fn turn(&mut self) -> bool {
        let job = &*self.job;
        let (part, pass) = match self.current.take().or_else(|| job.take_left()) {
            Some((part, _)) if !job.needs(part) => return true,
            Some((part, pass)) => (part, Ok(pass)),
            None => {
                let Some(part) = job.claim() else { return false };
                let span = &job.parts[part];
                (part, Pass::new(&self.source, &job.request, span, job.at, &job.settings, job.group))
            }
        };
        let answer = match pass.and_then(|mut pass| Ok((pass.turn(&self.source, &job.settings)?, pass))) {
            Ok((Progress::More, pass)) => {
                self.current = Some((part, pass));
                return true;
            }
            Ok((Progress::Done(resume), pass)) => {
                job.bytes.fetch_add(pass.bytes(), Ordering::Relaxed);
                let examined = pass.examined;
                pass.sink.finish().map(|rows| ScanResponse { rows, resume, examined })
            }
            Err(error) => Err(error),
        };
        if !matches!(answer, Ok(ScanResponse { resume: None, .. })) {
            job.needed.fetch_min(part + 1, Ordering::Relaxed);
        }
        self.answers.push((part, answer));
        true
    }
}
