//! Scans the rest of a long span with several threads.
//!
//! ```text
//!   |─ read alone ─|─ 0 ─|─ 1 ─|─ 2 ─|─ 3 ─| … |      parts, taken in key order by the request's task and its helpers
//! ```
//!
//! All parts read the same snapshot. Their outputs are joined in key order, up to the first part that has failed, has
//! reached the byte limit, or was not read. So rows and errors are those of a scan by one thread, except that a group
//! may have a partial state from each part.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use base::env::Env;
use base::interrupt::{Interrupt, watching};
use base::{GroupId, Span};
use proto::{DeadEntries, KvError, ScanRequest, ScanResponse, ScanRows};
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use storage::keys::mvcc_span;
use storage::split_key::divide;
use storage::{Engine, ReadAt, Space};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{Pass, Progress, Source, between_turns};
use crate::settings::Settings;

/// The most helpers of one scan.
const HELPERS_MAX: usize = 7;
/// With several parts for each thread, the threads end at about the same time even if the parts differ in size.
const PARTS_PER_THREAD: usize = 12;
/// If a page has room for more than so many stretches like the one that was read alone, all of the span is divided.
const STRETCHES_MAX: u64 = 256;
const HALVINGS_MAX: usize = 12;

base::threshold! {
    /// A scan with more groups than fit this size uses one thread. Merging their states would cost the gateway more
    /// than threads save.
    SCATTERED_GROUPS_BYTES_MAX: u64 = 512 << 10, Bytes "range.parallel_group_bytes", drawn 256..=(16 << 10);
    /// A page of rows of this size is worth the start of several threads.
    LARGE_PAGE_BYTES: u64 = 2 << 20, Bytes "range.parallel_page_bytes", drawn 256..=(64 << 10);
}

/// The threads that help with long scans. All ranges of a node share them.
#[derive(Clone)]
pub struct ScanHelpers {
    env: Env,
    idle: Arc<Semaphore>,
}

impl ScanHelpers {
    /// At most `count` helpers work at the same time.
    pub fn new(env: Env, count: usize) -> ScanHelpers {
        ScanHelpers { env, idle: Arc::new(Semaphore::new(count)) }
    }
}

/// Whether the rest of a scan may be divided, after its first rows have given `bytes` of output. The page must have
/// room for much more: if one part reaches the limit, the work on the later parts is lost.
pub(super) fn pays(request: &ScanRequest, bytes: u64, byte_limit: u64) -> bool {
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
pub(super) fn within_page(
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
    let size = |span: &Span| {
        let (start, end) = mvcc_span(span);
        engine.approximate_size(Space::Mvcc, &start, &end)
    };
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

/// The threads of one scan, before they begin.
pub(super) struct Team {
    job: Arc<Job>,
    env: Env,
    source: Source,
    helpers: Vec<OwnedSemaphorePermit>,
}

/// What the threads share.
struct Job {
    request: ScanRequest,
    at: ReadAt,
    settings: Settings,
    group: GroupId,
    parts: Vec<Span>,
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
    /// A team for the span `rest`. `None` if no helper is idle, or the span cannot be divided.
    pub(super) fn gather(
        engine: &dyn Engine,
        source: &Source,
        request: &ScanRequest,
        rest: &Span,
        at: ReadAt,
        settings: &Settings,
        group: GroupId,
    ) -> Result<Option<Team>, KvError> {
        let Some(ScanHelpers { env, idle }) = &settings.scan_helpers else { return Ok(None) };
        let mut helpers: Vec<_> =
            (0..HELPERS_MAX).map_while(|_| idle.clone().try_acquire_owned().ok()).collect();
        if helpers.is_empty() {
            return Ok(None);
        }
        let count = (helpers.len() + 1) * PARTS_PER_THREAD;
        let snapshot = source.reader.snapshot();
        let parts = match snapshot.stripes().and_then(|stripes| stripes.divide(rest, count)) {
            Some(parts) => parts,
            None => divide(engine, &**snapshot, rest, count).map_err(|e| e.into_kv(group))?,
        };
        if parts.len() < 2 {
            return Ok(None);
        }
        helpers.truncate(parts.len() - 1);
        let job = Job {
            request: request.clone(),
            at,
            settings: settings.clone(),
            group,
            next: AtomicUsize::new(0),
            needed: AtomicUsize::new(parts.len()),
            bytes: AtomicU64::new(0),
            parts,
        };
        Ok(Some(Team { job: Arc::new(job), env: env.clone(), source: source.fork(), helpers }))
    }

    /// Reads the parts, and appends their outputs to that of `begun`.
    pub(super) async fn finish(self, begun: Pass) -> Result<ScanResponse, KvError> {
        let Team { job, env, source, helpers } = self;
        let _stop = Stop(job.clone());
        let rows = begun.sink.finish()?;
        drop(begun.scanner);
        let help = |permit: OwnedSemaphorePermit| {
            let (mut worker, own_env) = (Worker::new(&job, source.fork()), env.clone());
            let payer = admission::payer();
            let counter = DeadEntries::current();
            let work = move || {
                let job = worker.job.clone();
                // An error of an interrupted expression ends its part like any other.
                DeadEntries::within(counter, || {
                    watching(&|| (!job.needs(0)).then_some(Interrupt::Canceled), || {
                        while worker.help(payer.as_ref()) {}
                    });
                });
                drop(permit);
                worker.answers
            };
            env.spawn("scan-helper", async move { own_env.run_blocking(work).await })
        };
        let helpers: Vec<_> = helpers.into_iter().map(help).collect();
        let mut worker = Worker::new(&job, source);
        while worker.turn() {
            between_turns().await;
        }
        let mut answers = worker.answers;
        for helper in helpers {
            let lost =
                |e| KvError::Unavailable { range: job.group, why: format!("a part of a scan was lost: {e}") };
            answers.extend(helper.await.map_err(lost)?);
        }
        job.join(rows, begun.examined, answers)
    }
}

impl Job {
    /// The number of a part to read, unless the answer is large enough.
    fn claim(&self) -> Option<usize> {
        let (asked, bytes_max) = (self.request.byte_limit, self.settings.answer_bytes_max);
        let bytes_max = match self.request.program.as_ref().map(|program| program.output.after_joins()) {
            Some(Output::Rows(_)) if asked > 0 => asked.min(bytes_max),
            // Each part may have all groups.
            _ => bytes_max,
        };
        if self.bytes.load(Ordering::Relaxed) >= bytes_max {
            return None;
        }
        Some(self.next.fetch_add(1, Ordering::Relaxed)).filter(|part| self.needs(*part))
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

    /// [`Worker::turn`] for a helper. It cannot wait for a share of CPU time, so it leaves further parts to the request.
    fn help(&mut self, payer: Option<&Arc<admission::Payer>>) -> bool {
        match payer {
            Some(payer) => (self.current.is_some() || !payer.is_held()) && payer.poll(|| self.turn()),
            None => self.turn(),
        }
    }

    /// Reads a few rows. Returns false if there is no more work.
    fn turn(&mut self) -> bool {
        let job = &*self.job;
        let (part, pass) = match self.current.take() {
            Some((part, _)) if !job.needs(part) => return false,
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
