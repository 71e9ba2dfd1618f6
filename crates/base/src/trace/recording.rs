//! [`Recording`]: the spans of one statement, or of one request at another node.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::ContextGuard;
use super::breakdown::Breakdown;
use super::kind::Kind;
use crate::{GroupId, NodeId};

/// A recording keeps this many spans. Later ones only count in its [`Breakdown`].
pub(super) const SPANS_MAX: usize = 512;
/// The end of a span that has not ended.
const OPEN: u64 = u64::MAX;

/// A span. It is part of a message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanRecord {
    /// What it measures.
    pub kind: Kind,
    /// The index of an earlier span; `None` is the recording as a whole.
    pub parent: Option<u32>,
    /// Nanoseconds since the start of the recording.
    pub start: u64,
    /// The same for its end.
    pub end: u64,
    /// For a request: its name, its range, and the node that it goes to. The gateway knows these.
    #[serde(skip)]
    pub request: Option<(&'static str, GroupId, NodeId)>,
}

/// A recording that has ended.
#[derive(Debug, Default)]
pub struct Recorded {
    /// From its start to its end.
    pub took: Duration,
    /// Each span comes after its parent.
    pub spans: Vec<SpanRecord>,
    /// The number of spans beyond the limit.
    pub dropped: u64,
    /// The time by part.
    pub breakdown: Breakdown,
}

/// A recording under way. Tasks that outlive it add nothing to it.
pub struct Recording(Arc<Shared>);

struct Shared {
    origin: Instant,
    /// The time of `origin` in the recording.
    earlier: u64,
    /// `None` after the end.
    state: Mutex<Option<Recorded>>,
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(OPEN - 1)
}

impl Shared {
    fn time(&self, at: Instant) -> u64 {
        self.earlier.saturating_add(nanos(at.saturating_duration_since(self.origin)))
    }
}

impl Recorded {
    /// Adds a span. Returns its index, unless it is beyond the limit.
    fn push(&mut self, span: SpanRecord) -> Option<u32> {
        if let Some(part) = span.kind.part().filter(|_| span.end != OPEN) {
            self.breakdown.add(part, span.start, span.end);
        }
        if self.spans.len() >= SPANS_MAX {
            self.dropped += 1;
            return None;
        }
        self.spans.push(span);
        Some(self.spans.len() as u32 - 1)
    }
}

impl Recording {
    /// Begins a recording. `earlier`: steps that were measured before. They become its first spans, one after the
    /// other.
    pub fn begin(earlier: &[(Kind, Duration)]) -> Recording {
        let mut recorded = Recorded { spans: Vec::with_capacity(8), ..Recorded::default() };
        let mut start: u64 = 0;
        for (kind, took) in earlier.iter().filter(|(_, took)| !took.is_zero()) {
            let end = start.saturating_add(nanos(*took));
            recorded.push(SpanRecord { kind: *kind, parent: None, start, end, request: None });
            start = end;
        }
        Recording(Arc::new(Shared {
            origin: Instant::now(),
            earlier: start,
            state: Mutex::new(Some(recorded)),
        }))
    }

    /// The context for its top spans.
    pub fn context(&self) -> Context {
        Context { shared: self.0.clone(), span: None }
    }

    /// Ends it. Spans that are still open belong to work in the background, and are left out with their children.
    pub fn finish(self) -> Recorded {
        let mut recorded = self.0.state.lock().take().unwrap_or_default();
        recorded.took = Duration::from_nanos(self.0.time(Instant::now()));
        if recorded.spans.iter().any(|span| span.end == OPEN) {
            let mut moved: Vec<Option<u32>> = Vec::with_capacity(recorded.spans.len());
            let mut kept = 0;
            recorded.spans.retain_mut(|span| {
                let parent = span.parent.map(|parent| moved.get(parent as usize).copied().flatten());
                let stays = span.end != OPEN && parent != Some(None);
                span.parent = parent.flatten();
                moved.push(stays.then_some(kept));
                kept += u32::from(stays);
                stays
            });
        }
        recorded
    }
}

/// A place in a recording: the span that new spans are children of. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    shared: Arc<Shared>,
    span: Option<u32>,
}

impl Context {
    /// Begins a span below this one.
    pub fn child(self, kind: Kind) -> SpanGuard {
        let start = self.shared.time(Instant::now());
        let span = SpanRecord { kind, parent: self.span, start, end: OPEN, request: None };
        let index = self.shared.state.lock().as_mut().map(|recorded| recorded.push(span));
        SpanGuard(index.map(|span| Box::new(Open { context: Context { span, ..self }, kind, start })))
    }

    /// Adds a span that has ended.
    pub fn add(&self, kind: Kind, start: Instant, end: Instant) {
        let (start, end) = (self.shared.time(start), self.shared.time(end.max(start)));
        if let Some(recorded) = &mut *self.shared.state.lock() {
            recorded.push(SpanRecord { kind, parent: self.span, start, end, request: None });
        }
    }

    /// Adds the spans of another node, which has answered a call that was sent at `sent`. The clocks of two nodes
    /// differ by more than a call takes, so the spans are put in the middle of the call.
    pub fn adopt(&self, sent: Instant, spans: Vec<SpanRecord>) {
        let (sent, now) = (self.shared.time(sent), self.shared.time(Instant::now()));
        let took = spans.iter().map(|span| span.end).max().unwrap_or(0);
        let shift = sent + now.saturating_sub(sent).saturating_sub(took) / 2;
        let here = |time: u64| time.saturating_add(shift).min(now);
        let mut state = self.shared.state.lock();
        let Some(recorded) = &mut *state else { return };
        let mut moved: Vec<Option<u32>> = Vec::with_capacity(spans.len());
        for span in spans {
            let parent = span.parent.and_then(|parent| *moved.get(parent as usize)?).or(self.span);
            let (start, end) = (here(span.start), here(span.end.max(span.start)));
            moved.push(recorded.push(SpanRecord { parent, start, end, ..span }));
        }
    }
}

/// An open span, or nothing. Dropping it ends the span, so a wait that is cancelled is recorded too.
#[derive(Default)]
#[must_use = "the span ends when its guard is dropped"]
pub struct SpanGuard(Option<Box<Open>>);

struct Open {
    context: Context,
    kind: Kind,
    start: u64,
}

impl SpanGuard {
    /// The context for its children.
    pub fn context(&self) -> Option<Context> {
        self.0.as_ref().map(|open| open.context.clone())
    }

    /// Does synchronous work whose spans are children of this one.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let mut context = self.context();
        let _entered = context.is_some().then(|| ContextGuard::new(&mut context));
        work()
    }

    /// Changes its kind, when the outcome is known.
    pub fn set_kind(&mut self, kind: Kind) {
        if let Some(open) = &mut self.0 {
            open.kind = kind;
        }
    }

    /// Says which request it is about.
    pub fn set_request(&self, name: &'static str, group: GroupId, node: NodeId) {
        let Some(Open { context, .. }) = self.0.as_deref() else { return };
        if let Some(recorded) = &mut *context.shared.state.lock()
            && let Some(span) = context.span.and_then(|index| recorded.spans.get_mut(index as usize))
        {
            span.request = Some((name, group, node));
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let end = self.context.shared.time(Instant::now());
        let mut state = self.context.shared.state.lock();
        let Some(recorded) = &mut *state else { return };
        if let Some(part) = self.kind.part() {
            recorded.breakdown.add(part, self.start, end);
        }
        if let Some(span) = self.context.span.and_then(|index| recorded.spans.get_mut(index as usize)) {
            (span.kind, span.end) = (self.kind, end);
        }
    }
}
