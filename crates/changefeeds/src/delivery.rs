//! [`FeedWorker`]: the job of a feed. It gives the messages of a [`Source`] to a [`Sink`], one batch at a time.
//!
//! ```text
//!   messages are acknowledged ──► the checkpoint and the protection move (F1, F5) ──► a resolved timestamp (F3)
//! ```
//! While the sink fails, the job repeats one batch, and the source waits. So a dead sink costs only history.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use base::backoff::Backoff;
use datum::error::sqlstate;
use jobs::{Error, Outcome, PieceRun, Progress, Result, Run, Worker, decode, encode};
use proto::BoxFuture;
use tokio::time::Instant;

use crate::address::{Address, connection_of};
use crate::envelope::resolved_text;
use crate::options::Options;
use crate::planted::{self, Bug};
use crate::progress::{Position, Resolver};
use crate::sink::{Batch, Message, Refusal, Sink};
use crate::source::{Item, Source};
use crate::spec::{Details, SinkKind};
use crate::{Service, now};

/// The least time between two checkpoints that resolved timestamps ask for. A backlog has many of these.
const CHECKPOINT_GAP_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(8);
/// A refusal stops the feed when it has lasted so long. A server that restarts may refuse a few requests by mistake.
const REFUSED_FOR_MAX: Duration = Duration::from_secs(5);

/// Runs the jobs of feeds.
pub(crate) struct FeedWorker(pub Arc<Service>);

impl Worker for FeedWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let details: Details = decode(job.details())?;
            let options = Options::parse(&details.spec.options, details.spec.kind)?;
            let pauses = options.pauses_on_error;
            match run_feed(&self.0, job, details, options).await {
                // Access is often lost by mistake, which should not cost a feed its history.
                Err(Error::Failed(error))
                    if pauses.unwrap_or(Refusal::of(&error) == Some(Refusal::Access)) =>
                {
                    job.pause(format!("paused after: {}", error.fields().message)).await?;
                    Err(Error::Replaced)
                }
                ended => ended.map(|()| Outcome::default()),
            }
        })
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, Result<bytes::Bytes>> {
        Box::pin(async { Err(Error::Failed(datum::Error::internal("a changefeed has no pieces"))) })
    }

    /// What was sent cannot be taken back.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

async fn run_feed(service: &Service, run: &Run, details: Details, mut options: Options) -> Result<()> {
    if details.cluster != service.parts.cluster {
        let message = "the changefeed cannot go on after the repair of a lost quorum";
        let error = datum::Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
        return Err(Error::Failed(error.detail("It may have sent changes that the repair has lost.")));
    }
    let saved = match run.checkpoint() {
        Some(checkpoint) => decode(checkpoint)?,
        None => Position::first(&details.spec),
    };
    if details.spec.kind == SinkKind::Files
        && let Address::Files { file_bytes, .. } = service.address(&details.url, details.created_at).await?
    {
        options.pace.bytes_max = file_bytes;
        options.pace.linger = options.checkpoint_every.unwrap_or(options.pace.linger);
    }
    let source =
        Source::start(service.node(), Arc::new(details.spec.clone()), options.clone(), saved.clone());
    let mut delivery = Delivery {
        service,
        run,
        details,
        // The claim has made this node's clock pass that of the attempt before.
        attempt: now(service.node()).await?.wall,
        resolver: Resolver::new(options.resolved),
        options,
        sink: None,
        sink_url: String::new(),
        pending: Vec::new(),
        pending_bytes: 0,
        flush_by: None,
        offset: 0,
        reached: saved.clone(),
        saved,
        saved_at: None,
        shown: None,
    };
    delivery.follow(source).await
}

/// A lack of memory or of temporary files may pass, and a feed has no end that it could be late for.
fn for_job(error: datum::Error) -> Error {
    match error.code().starts_with("53") || error.code() == sqlstate::IO_ERROR {
        true => Error::Interrupted(error),
        false => error.into(),
    }
}

/// One call of a sink.
#[derive(Clone, Copy)]
enum Call<'a> {
    Send(Batch<'a>),
    Resolve(Timestamp, &'a [u8]),
}

/// One attempt to run a job.
struct Delivery<'a> {
    service: &'a Service,
    run: &'a Run,
    details: Details,
    options: Options,
    /// See [`Batch::attempt`].
    attempt: u64,
    resolver: Resolver,
    sink: Option<Box<dyn Sink>>,
    /// The URL that the sink was opened with.
    sink_url: String,
    pending: Vec<Message>,
    pending_bytes: usize,
    /// When the first pending message has waited long enough.
    flush_by: Option<Instant>,
    /// See [`Batch::offset`].
    offset: u64,
    /// All messages before it are acknowledged or pending.
    reached: Position,
    /// The checkpoint, and when this attempt has last made one.
    saved: Position,
    saved_at: Option<Instant>,
    /// The error that the job shows.
    shown: Option<String>,
}

impl Delivery<'_> {
    async fn follow(&mut self, mut source: Source) -> Result<()> {
        loop {
            let next = match self.flush_by {
                None => Some(source.next().await),
                Some(deadline) if deadline <= Instant::now() => None,
                Some(deadline) => tokio::time::timeout_at(deadline, source.next()).await.ok(),
            };
            match next {
                None => self.flush().await?,
                Some(Ok(Some(items))) => {
                    for item in items {
                        self.add(item).await?;
                    }
                }
                Some(end) => {
                    self.checkpoint(true).await?;
                    return end.map(drop).map_err(for_job);
                }
            }
        }
    }

    async fn add(&mut self, item: Item) -> Result<()> {
        match item {
            Item::Message(message) => {
                let pace = self.options.pace;
                if self.pending_bytes + message.bytes() > pace.bytes_max {
                    self.flush().await?;
                }
                self.flush_by.get_or_insert_with(|| Instant::now() + pace.linger);
                self.pending_bytes += message.bytes();
                self.pending.push(message);
                if self.pending.len() >= pace.messages_max {
                    self.flush().await?;
                }
            }
            Item::Progress(position) => {
                self.reached = position;
                if self.is_checkpoint_due() {
                    self.checkpoint(false).await?;
                }
            }
            Item::Obstacle(why) => self.show(why).await?,
        }
        Ok(())
    }

    fn is_checkpoint_due(&self) -> bool {
        let Some(age) = self.saved_at.map(|at| at.elapsed()) else { return true };
        match self.options.checkpoint_every {
            Some(every) => age >= every,
            None => {
                let resolves =
                    self.reached.shown(&self.details.spec).is_some_and(|at| self.resolver.is_due(at));
                age >= if resolves { CHECKPOINT_GAP_MIN } else { self.options.pace.checkpoint_every }
            }
        }
    }

    async fn checkpoint(&mut self, is_last: bool) -> Result<()> {
        if planted::on(Bug::ResolvedBeforeRows) {
            self.resolve(is_last).await?;
        }
        if planted::on(Bug::CheckpointBeforeAck) {
            self.save().await?;
        }
        self.flush().await?;
        self.save().await?;
        self.resolve(is_last).await
    }

    async fn save(&mut self) -> Result<()> {
        let has_checkpoint = self.run.checkpoint().is_some() || self.saved_at.is_some();
        // A save without progress would renew the protection of a feed that is stuck (F5).
        if has_checkpoint && self.reached == self.saved {
            return Ok(());
        }
        let high_water = self.reached.shown(&self.details.spec);
        let (checkpoint, protected) = (encode(&self.reached), self.reached.protected());
        self.run.advance(Progress { checkpoint, result: encode(&high_water), protected }).await?;
        if self.reached.high_water > self.saved.high_water {
            self.offset = 0;
        }
        (self.saved, self.saved_at, self.shown) = (self.reached.clone(), Some(Instant::now()), None);
        Ok(())
    }

    async fn resolve(&mut self, is_last: bool) -> Result<()> {
        let Some(resolved) = self.reached.shown(&self.details.spec) else { return Ok(()) };
        if self.resolver.takes(resolved, is_last) {
            let value = resolved_text(self.options.envelope, resolved);
            self.deliver(Call::Resolve(resolved, &value)).await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<()> {
        let (messages, bytes) = (std::mem::take(&mut self.pending), std::mem::take(&mut self.pending_bytes));
        if self.flush_by.take().is_none() {
            return Ok(());
        }
        let since = self.saved.high_water.next();
        let batch = Batch { messages: &messages, since, attempt: self.attempt, offset: self.offset };
        self.deliver(Call::Send(batch)).await?;
        self.offset += messages.len() as u64;
        self.service.metrics.messages.add(messages.len() as u64);
        self.service.metrics.bytes.add((bytes - messages.len() * size_of::<Message>()) as u64);
        Ok(())
    }

    /// Repeats a call until the sink has acknowledged it, or has refused it for good.
    async fn deliver(&mut self, call: Call<'_>) -> Result<()> {
        let (pace, mut failures) = (self.options.pace, 0u32);
        let mut refused_since: Option<Instant> = None;
        loop {
            let Err(error) = self.try_call(call, failures > 0).await else { return self.show(None).await };
            self.service.metrics.sink_errors.inc();
            refused_since = self.is_permanent(&error).then(|| refused_since.unwrap_or_else(Instant::now));
            if refused_since.is_some_and(|since| since.elapsed() >= REFUSED_FOR_MAX) {
                return Err(Error::Failed(error));
            }
            if failures >= pace.quiet_failures {
                self.show(Some(error.fields().message.clone())).await?;
            }
            let backoff = Backoff { first: pace.backoff, max: BACKOFF_MAX.max(pace.backoff) };
            tokio::time::sleep(backoff.pause(failures)).await;
            failures = failures.saturating_add(1);
        }
    }

    fn is_permanent(&self, error: &datum::Error) -> bool {
        match Refusal::of(error) {
            None => false,
            // The keys of an external connection are replaced while its feeds run.
            Some(Refusal::Access) if connection_of(&self.details.url).is_some() => false,
            Some(_) => !self.options.pace.retries_forever,
        }
    }

    /// A repeated call goes to the present URL of an external connection.
    async fn try_call(&mut self, call: Call<'_>, is_repeat: bool) -> datum::Result<()> {
        if is_repeat || self.sink.is_none() {
            let (url, _) = self.service.expand(&self.details.url, self.details.created_at).await?;
            self.sink = self.sink.take().filter(|sink| sink.can_resume() && url == self.sink_url);
            self.sink_url = url;
        }
        let mut sink = match self.sink.take() {
            Some(sink) => sink,
            None => self.service.open_sink(&self.details, &self.options, self.run.id()).await?,
        };
        let outcome = match call {
            Call::Send(batch) => sink.send(batch).await,
            Call::Resolve(resolved, value) => sink.resolve(resolved, value).await,
        };
        let skips_rest = planted::on(Bug::ResumeWithNextCall) && sink.can_resume();
        self.sink = Some(sink);
        if skips_rest { Ok(()) } else { outcome }
    }

    async fn show(&mut self, error: Option<String>) -> Result<()> {
        if error != self.shown {
            if let Some(error) = &error {
                tracing::warn!(job = self.run.id().0, %error, "a changefeed cannot go on, and tries again");
            }
            self.run.show_error(error.clone()).await?;
            self.shown = error;
        }
        Ok(())
    }
}
