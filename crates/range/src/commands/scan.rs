//! Scan: the rows of a span at one snapshot, raw or through a program that runs here.

pub(crate) mod batch;
pub(crate) mod parallel;
mod stripes;

use std::sync::Arc;

use base::{GroupId, Key, Span};
use bytes::Bytes;
use proto::{KvError, Response, ScanCounter, ScanRequest, ScanResponse, ScanRows};
use sql_eval::program::{BatchRunner, Limits};
use storage::keys::decode_mvcc_prefix;
use storage::{Engine, ReadAt, Reader, Scanner};

use self::parallel::Team;
use self::stripes::Striping;
use crate::leaseholder::Core;
use crate::promises::Promises;
use crate::read::{Extent, ReadSpec, read_at};
use crate::settings::Settings;

/// The cost of a row in an answer, beside its bytes.
const ROW_OVERHEAD: u64 = 16;

pub(crate) async fn execute(core: &Arc<Core>, request: ScanRequest) -> Result<Response, KvError> {
    let mut at = read_at(&request.read);
    let spec = ReadSpec {
        extent: Extent::Spans(std::slice::from_ref(&request.span)),
        read_ts: at.read_ts,
        limit: at.uncertainty_limit,
        owner: at.own,
        oldest_ts: at.read_ts,
    };
    let reader = core.reader(core.read_view(&spec).await?);
    core.narrow(&mut at, &request.read);
    let source = Source { reader, leaseholder: Some(core.clone()) };
    let (mut answer, locked) = answer(&*core.engine, source, &request, at, &core.settings, core.id).await?;
    if let (Some(lock), Some(keys)) = (request.read.lock, locked) {
        let kept = core.lock_rows(&request.read, lock, &keys).await?;
        if kept.iter().any(|kept| !kept) {
            answer.rows = retain(answer.rows, &kept);
        }
    }
    Ok(Response::Scan(answer))
}

/// What a scan reads.
pub(crate) struct Source {
    pub reader: Reader,
    /// Learns dead spans from the scan. A follower has none.
    pub leaseholder: Option<Arc<Core>>,
}

impl Source {
    /// The same for another thread.
    fn fork(&self) -> Source {
        Source { reader: self.reader.fork(), leaseholder: self.leaseholder.clone() }
    }
}

/// The rows of a span, past the intents of open commits. If they are to be locked, also the key of each returned row.
pub(crate) async fn answer(
    engine: &dyn Engine,
    source: Source,
    request: &ScanRequest,
    at: ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Result<(ScanResponse, Option<Vec<Key>>), KvError> {
    let mut promises = Promises::default();
    loop {
        let Source { reader, leaseholder } = source.fork();
        let source = Source { reader: promises.pass(reader, at.read_ts), leaseholder };
        let answer = read_once(engine, source, request, at, settings, group).await;
        if !promises.allow_another(settings, &request.read, &answer).await {
            return answer;
        }
    }
}

/// The answer to a scan without a lock, if it is complete after [`proto::SHORT_SCAN_KEYS`] keys.
pub(crate) fn short_answer(
    source: &Source,
    request: &ScanRequest,
    at: ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Result<Option<ScanResponse>, KvError> {
    // EXPLAIN ANALYZE would count the dead entries twice if the scan is repeated.
    if ScanCounter::current().is_some() {
        return Ok(None);
    }
    let mut pass = Pass::new(source, request, &request.span, at, settings, group)?;
    pass.rows_per_turn = pass.rows_per_turn.min(proto::SHORT_SCAN_KEYS.get());
    let Progress::Done(resume) = pass.turn_in_engine(None, settings)? else { return Ok(None) };
    Ok(Some(ScanResponse { rows: pass.sink.finish()?, resume, examined: pass.examined }))
}

async fn read_once(
    engine: &dyn Engine,
    source: Source,
    request: &ScanRequest,
    at: ReadAt,
    settings: &Settings,
    group: GroupId,
) -> Result<(ScanResponse, Option<Vec<Key>>), KvError> {
    let mut pass = Pass::new(&source, request, &request.span, at, settings, group)?;
    let mut alone = 0;
    let resume = loop {
        match pass.turn(&source, settings)? {
            Progress::More => {}
            Progress::Done(resume) => break resume,
        }
        alone += pass.turn_keys;
        if parallel::is_due(alone - pass.turn_keys, alone, settings)
            && let Some(team) = Team::gather(engine, &source, request, (&pass, alone), at, settings)?
        {
            return Ok((team.finish(pass).await?, None));
        }
        between_turns().await;
    };
    let locked = pass.locked.take();
    Ok((ScanResponse { rows: pass.sink.finish()?, resume, examined: pass.examined }, locked))
}

/// Lets other work run. A scan holds only a snapshot here, so it can wait for its role's share of CPU time (RL4).
async fn between_turns() {
    tokio::task::yield_now().await;
    if let Some(turn) = admission::due_turn() {
        turn.await;
    }
}

/// One pass over a span, in turns of a few rows.
struct Pass {
    scanner: Scanner,
    sink: Sink,
    leaseholder: Option<Arc<Core>>,
    /// What was left of the span when the current turn began.
    span: Span,
    reverse: bool,
    group: GroupId,
    rows_per_turn: u64,
    /// How many more rows the answer may have.
    rows_left: u64,
    byte_limit: u64,
    /// The keys of the returned rows, if they are to be locked.
    locked: Option<Vec<Key>>,
    /// How many rows it has read.
    examined: u64,
    at: ReadAt,
    striping: Striping,
    /// The work of the last turn if it has ended with [`Progress::More`], in keys of the engine.
    turn_keys: u64,
}

/// The state of a pass after a turn.
enum Progress {
    More,
    /// With the part of the span that is left, if a limit has ended the pass.
    Done(Option<Span>),
}

impl Pass {
    /// A pass over `span`, which is the span of the request or a part of it.
    fn new(
        source: &Source,
        request: &ScanRequest,
        span: &Span,
        at: ReadAt,
        settings: &Settings,
        group: GroupId,
    ) -> Result<Pass, KvError> {
        let &ScanRequest { reverse, row_limit, byte_limit, ref program, ref read, .. } = request;
        let scanner = source.reader.scan(span, reverse, at).map_err(|e| e.into_kv(group))?;
        let bytes_max = settings.answer_bytes_max;
        let sink = match program {
            Some(program) => {
                let mut runner = BatchRunner::new(program.clone(), Some(decode_mvcc_prefix))?;
                if read.lock.is_some() {
                    runner.collect_keys();
                }
                Sink::Program(runner)
            }
            None => Sink::Raw(RawRows::default()),
        };
        Ok(Pass {
            scanner: scanner.with_intents_max(settings.intents_max),
            sink,
            leaseholder: source.leaseholder.clone(),
            span: span.clone(),
            reverse,
            group,
            rows_per_turn: settings.scan_rows_per_turn,
            rows_left: if row_limit == 0 { u64::MAX } else { row_limit },
            byte_limit: if byte_limit == 0 { bytes_max } else { bytes_max.min(byte_limit) },
            locked: read.lock.map(|_| Vec::new()),
            examined: 0,
            at,
            striping: Striping::of(request),
            turn_keys: 0,
        })
    }

    /// Goes on with another span, and stops at its first intent.
    fn restart(&mut self, source: &Source, span: &Span) -> Result<(), KvError> {
        let scanner = source.reader.scan(span, self.reverse, self.at);
        self.scanner = scanner.map_err(|e| e.into_kv(self.group))?.with_intents_max(1);
        self.span = span.clone();
        self.striping.restart();
        Ok(())
    }

    /// Reads the next rows with the scanner. `scanner_end` is where that ends, if it does not cover the rest.
    fn turn_in_engine(
        &mut self,
        scanner_end: Option<&Key>,
        settings: &Settings,
    ) -> Result<Progress, KvError> {
        let examined_earlier = self.examined;
        let Pass { scanner, sink, rows_left, byte_limit, locked, rows_per_turn, examined, .. } = self;
        let budget = *rows_per_turn as usize;
        // The second is the key of the row that has reached a limit.
        let (visited, full_at) = match sink {
            Sink::Raw(rows) => {
                let mut full_at = None;
                let visited = scanner.visit(true, budget, |key, value| {
                    rows.push(key, value);
                    (*examined, *rows_left) = (*examined + 1, *rows_left - 1);
                    if let Some(locked) = locked {
                        locked.push(Key::from(key));
                    }
                    if *rows_left == 0 || rows.size() >= *byte_limit {
                        full_at = Some(Key::from(key));
                    }
                    full_at.is_none()
                });
                (visited, full_at)
            }
            Sink::Program(_) => self.run_program(|scanner, runner| {
                scanner.visit(false, budget, |key, value| runner.push(key, value))
            })?,
        };
        let is_full = full_at.is_some();
        let rest = match full_at {
            // The scanner may be ahead of that row. What it has met there, such as an intent, is for the next page.
            Some(last) => self.rest_behind(last),
            None => match visited.map_err(|e| e.into_kv(self.group))? {
                true => self.rest_behind(self.scanner.last_key().map_err(|e| e.into_kv(self.group))?),
                false => scanner_end.and_then(|end| self.rest_from(end.clone())),
            },
        };
        self.end_turn(rest, is_full, self.examined - examined_earlier, settings)
    }

    /// Lets `feed` give rows to the program. Also returns the key of the row that has reached a limit.
    #[inline]
    fn run_program<T>(
        &mut self,
        feed: impl FnOnce(&mut Scanner, &mut BatchRunner) -> T,
    ) -> Result<(T, Option<Key>), KvError> {
        let Sink::Program(runner) = &mut self.sink else {
            return Err(KvError::Corrupt("a scan has no program".into()));
        };
        let (examined_before, passed_before) = (runner.examined(), runner.passed());
        let bytes = usize::try_from(self.byte_limit).unwrap_or(usize::MAX);
        runner.set_limits(Limits { rows: self.rows_left, bytes });
        let fed = feed(&mut self.scanner, runner);
        let flushed = runner.flush();
        self.examined += runner.examined() - examined_before;
        self.rows_left -= runner.passed() - passed_before;
        if let Some(locked) = &mut self.locked {
            locked.append(&mut runner.take_keys());
        }
        Ok((fed, flushed?))
    }

    /// Ends a turn in which the scanner has read so many rows.
    fn end_turn(
        &mut self,
        rest: Option<Span>,
        is_full: bool,
        rows: u64,
        settings: &Settings,
    ) -> Result<Progress, KvError> {
        self.note_dead_entries(settings, rows, rest.as_ref());
        self.survey_up_to(rows, rest.as_ref())?;
        Ok(self.go_on(rest, is_full))
    }

    fn go_on(&mut self, rest: Option<Span>, is_full: bool) -> Progress {
        match rest {
            Some(rest) if !is_full => {
                self.span = rest;
                Progress::More
            }
            rest => Progress::Done(rest),
        }
    }

    /// Counts the dead entries of this turn, for the node and for EXPLAIN ANALYZE, and offers its span for a sweep.
    fn note_dead_entries(&mut self, settings: &Settings, rows: u64, rest: Option<&Span>) {
        let dead = self.scanner.take_dead_entries();
        if dead == 0 {
            return;
        }
        settings.dead_entries.add(dead);
        if let Some(counter) = ScanCounter::current() {
            counter.add_dead_entries(dead);
        }
        settings.sweep_offers.note(dead, rows, || self.read_up_to(rest));
    }

    /// Lets the leaseholder look for dead spans in what this turn has read, if that is likely to pay. Those that it
    /// knows hide their dead entries from the count, so they are offered here.
    fn survey_up_to(&mut self, rows: u64, rest: Option<&Span>) -> Result<(), KvError> {
        let Some(core) = &self.leaseholder else { return Ok(()) };
        let dead_run = self.scanner.take_dead_run();
        let Some(review) = core.dead_spans.review(dead_run, || self.read_up_to(rest)) else { return Ok(()) };
        core.settings.sweep_offers.note_gaps(review.gaps, rows, &review.span);
        if review.wants_survey { core.survey(&review.span) } else { Ok(()) }
    }

    /// What this turn has read, if `rest` is left.
    fn read_up_to(&self, rest: Option<&Span>) -> Span {
        match rest {
            None => self.span.clone(),
            Some(rest) if self.reverse => Span::new(rest.end.clone(), self.span.end.clone()),
            Some(rest) => Span::new(self.span.start.clone(), rest.start.clone()),
        }
    }

    /// The approximate size of the answer so far.
    fn bytes(&self) -> u64 {
        self.sink.bytes()
    }

    /// The part of the span from this key on, in a forward scan.
    fn rest_from(&self, start: Key) -> Option<Span> {
        (start < self.span.end).then(|| Span::new(start, self.span.end.clone()))
    }

    fn rest_behind(&self, last: Key) -> Option<Span> {
        let rest = if self.reverse {
            Span::new(self.span.start.clone(), last)
        } else {
            Span::new(last.next(), self.span.end.clone())
        };
        (!rest.is_empty()).then_some(rest)
    }
}

/// Raw rows of one answer. They share one buffer in the end, which saves two allocations for each row.
#[derive(Default)]
struct RawRows {
    bytes: Vec<u8>,
    /// Where each key and each value ends.
    ends: Vec<(usize, usize)>,
}

impl RawRows {
    fn push(&mut self, key: &[u8], value: &[u8]) {
        self.bytes.extend_from_slice(key);
        let key_end = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.ends.push((key_end, self.bytes.len()));
    }

    fn size(&self) -> u64 {
        self.bytes.len() as u64 + self.ends.len() as u64 * ROW_OVERHEAD
    }

    fn finish(self) -> Vec<(Key, Bytes)> {
        let bytes = Bytes::from(self.bytes);
        let mut at = 0;
        let cut = |(key_end, end): (usize, usize)| {
            let row = (Key::from(bytes.slice(at..key_end)), bytes.slice(key_end..end));
            at = end;
            row
        };
        self.ends.into_iter().map(cut).collect()
    }
}

enum Sink {
    Raw(RawRows),
    Program(BatchRunner),
}

impl Sink {
    fn bytes(&self) -> u64 {
        match self {
            Sink::Raw(rows) => rows.size(),
            Sink::Program(runner) => runner.bytes() as u64,
        }
    }

    fn finish(self) -> Result<ScanRows, KvError> {
        match self {
            Sink::Raw(rows) => Ok(ScanRows::Raw(rows.finish())),
            Sink::Program(runner) => Ok(ScanRows::Program(runner.finish()?)),
        }
    }
}

/// Leaves out the rows that were skipped.
fn retain(rows: ScanRows, kept: &[bool]) -> ScanRows {
    let mut kept = kept.iter().copied();
    match rows {
        ScanRows::Raw(mut rows) => {
            rows.retain(|_| kept.next().unwrap_or(true));
            ScanRows::Raw(rows)
        }
        ScanRows::Program(mut batch) => {
            batch.retain(|_| kept.next().unwrap_or(true));
            ScanRows::Program(batch)
        }
    }
}
