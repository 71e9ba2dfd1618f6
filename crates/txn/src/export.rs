//! [`ExportStream`]: the versions that were committed between two timestamps, page by page (docs/internals/export.md).
//!
//! ```text
//!   handed out │ part │ part │ … │ part │ not divided yet
//!              └── asked at the same time ──┘
//! ```
//!
//! A [roll call](roll_call) first finds the idle ranges, which are left out. Most others have few changes, so the time of an
//! export is that of its round trips. Therefore the next ranges are asked together with the first one, each for a small
//! page. Nothing runs between two calls.

mod idle_ranges;
mod roll_call;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use datum::error::sqlstate;
use proto::{
    BoxFuture, ExportPosition, ExportRequest, ExportedVersion, KvError, Request, Response, ShardFilter,
};

pub(crate) use self::roll_call::LastRollCall;
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::push::Waiter;
use crate::read::{Tries, unexpected};

/// Each part but the first holds at most this fraction of a page.
const AHEAD_SHARE: u64 = 4;

base::threshold! {
    /// The ranges that an export asks at once.
    PARTS_MAX: usize = 64, Count "txn.export_ranges", drawn 1..=4;
}

/// What an export returns.
#[derive(Clone, Debug)]
pub struct ExportOptions {
    /// The keys.
    pub span: Span,
    /// Versions at or below this are left out.
    pub after: Timestamp,
    /// Versions above this are left out. From now on nothing commits at or below it in the span (B1).
    pub upto: Timestamp,
    /// If not, only the newest version of each key in `(after, upto]`.
    pub all_versions: bool,
}

/// An export in progress.
pub struct ExportStream {
    coordinator: Arc<Coordinator>,
    options: ExportOptions,
    filter: Option<ShardFilter>,
    /// In key order. Only idle ranges lie between them.
    parts: VecDeque<Part>,
    /// What lies behind the parts. `None` before the first page.
    undivided: Option<VecDeque<Span>>,
}

/// The keys that were in one range when the part was made. If that has changed, it only takes more requests.
struct Part {
    /// Asks for what follows `versions`.
    rest: ExportRequest,
    /// Not handed out yet.
    versions: Vec<ExportedVersion>,
    bytes: u64,
}

impl Coordinator {
    /// All committed versions and tombstones in `(after, upto]`. It sends nothing before the first page is asked for.
    pub fn export(self: &Arc<Self>, mut options: ExportOptions) -> ExportStream {
        options.span.end = options.span.end.min(Key::MAX);
        ExportStream {
            coordinator: self.clone(),
            options,
            filter: None,
            parts: VecDeque::new(),
            undivided: None,
        }
    }
}

impl ExportStream {
    /// Leaves out the keys that a filter does not choose. With a filter, the span must lie in one group of shards.
    pub fn only(self, filter: Option<ShardFilter>) -> ExportStream {
        ExportStream { filter, ..self }
    }

    /// The next versions: keys ascend, and the versions of a key descend. A page has about [`crate::Settings::page_bytes`],
    /// and may be empty. `None` at the end.
    ///
    /// After an error, or if the future is dropped, the next call continues at the same place.
    ///
    /// # Errors
    /// - `BelowGc` if `after` lies below the GC threshold of a range (B3).
    /// - `Conflict` if a commit that may lie in the interval does not end for long.
    /// - `User` if `upto` lies in the future.
    pub fn next_page(&mut self) -> BoxFuture<'_, Result<Option<Vec<ExportedVersion>>, Error>> {
        Box::pin(async move {
            self.wait_for_clock().await?;
            self.divide().await?;
            let Some(first) = self.parts.front() else { return Ok(None) };
            if first.versions.is_empty() && !first.rest.is_done() {
                self.ask_parts().await?;
            }
            Ok(Some(self.take_page()))
        })
    }

    /// A leaseholder moves its clock to `upto`. So only a timestamp that this node's clock has passed may be sent. One from
    /// the clock of another node is waited for.
    async fn wait_for_clock(&self) -> Result<(), Error> {
        let (clock, upto) = (&self.coordinator.clock, self.options.upto);
        if upto <= clock.wait_now().await? {
            return Ok(());
        }
        let ahead = Duration::from_nanos(upto.wall.saturating_sub(clock.physical()));
        if ahead > clock.max_offset() {
            let message = format!("cannot export changes up to {upto}, which lies in the future");
            return Err(Error::User(datum::Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)));
        }
        // The rates of the timer and the clock may differ.
        let waited = ahead + ahead / 8 + Duration::from_millis(1);
        tokio::time::sleep(waited).await;
        if upto <= clock.wait_now().await? {
            return Ok(());
        }
        Err(Error::Unavailable { waited, why: format!("the clock of this node has not reached {upto}") })
    }

    /// Makes parts of the next ranges.
    async fn divide(&mut self) -> Result<(), Error> {
        let ExportOptions { after, upto, all_versions, .. } = self.options;
        if self.undivided.is_none() {
            self.undivided = Some(self.coordinator.parts_to_export(&self.options).await.into());
        }
        let undivided = self.undivided.get_or_insert_default();
        let mut tries = Tries::start();
        while self.parts.len() < PARTS_MAX.get()
            && let Some(span) = undivided.front_mut()
        {
            if span.is_empty() {
                undivided.pop_front();
                continue;
            }
            let found = self.coordinator.partition.piece_end(&span.start).await;
            match found {
                Ok(end) => {
                    let end = end.min(span.end.clone());
                    let from = ExportPosition::start_of(std::mem::replace(&mut span.start, end.clone()));
                    let rest = ExportRequest { from, end, after, upto, all_versions, bytes_max: 0 };
                    self.parts.push_back(Part { rest, versions: Vec::new(), bytes: 0 });
                }
                Err(error) => absorb(&self.coordinator, error, upto, &mut tries).await?,
            }
        }
        Ok(())
    }

    /// Sends one request for each part that has room.
    async fn ask_parts(&mut self) -> Result<(), Error> {
        let page_bytes = self.coordinator.settings.page_bytes.max(1);
        let mut asking = Vec::new();
        for (position, part) in self.parts.iter_mut().enumerate() {
            let bytes_max = if position == 0 { page_bytes } else { page_bytes / AHEAD_SHARE };
            if part.bytes < bytes_max && !part.rest.is_done() {
                part.rest.bytes_max = bytes_max - part.bytes;
                asking.push(part.ask(&self.coordinator, self.filter.as_ref()));
            }
        }
        futures::future::try_join_all(asking).await.map(drop)
    }

    /// Takes the versions before which nothing is missing.
    fn take_page(&mut self) -> Vec<ExportedVersion> {
        let (mut page, mut bytes) = (Vec::new(), 0);
        while let Some(first) = self.parts.front_mut() {
            page.extend(std::mem::take(&mut first.versions));
            bytes += std::mem::take(&mut first.bytes);
            if !first.rest.is_done() {
                break;
            }
            self.parts.pop_front();
            if bytes >= self.coordinator.settings.page_bytes {
                break;
            }
        }
        page
    }
}

impl Part {
    /// Adds the next page of the range.
    async fn ask(&mut self, coordinator: &Coordinator, filter: Option<&ShardFilter>) -> Result<(), Error> {
        let mut tries = Tries::start();
        loop {
            let request = match filter {
                Some(filter) => Request::ExportShards(self.rest.clone(), filter.clone()),
                None => Request::Export(self.rest.clone()),
            };
            match coordinator.send(request).await {
                Ok(Response::Export(page)) => {
                    self.bytes += page.versions.iter().map(ExportedVersion::bytes).sum::<u64>();
                    self.versions.extend(page.versions);
                    self.rest.from = page.next;
                    return Ok(());
                }
                Ok(_) => return Err(unexpected("request for changes")),
                Err(error) => absorb(coordinator, error, self.rest.upto, &mut tries).await?,
            }
        }
    }
}

/// Handles intents (B2) and unavailability. Returns `Ok` if the request should be sent again.
async fn absorb(
    coordinator: &Coordinator,
    error: KvError,
    upto: Timestamp,
    tries: &mut Tries,
) -> Result<(), Error> {
    let KvError::Intents(intents) = error else {
        return coordinator.pause_to_repeat(error, TxnId::default(), upto, tries).await;
    };
    if !coordinator.pause_for_open(&intents, TxnId::default()).await {
        // An export holds no locks, so it may wait for any transaction.
        let waiter = Waiter { txn: coordinator.fresh_ref(upto), older_max: coordinator.settings.wait_max };
        coordinator.push(intents, &waiter).await.map_err(|e| e.into_error(upto))?;
    }
    // The wait for a transaction does not count as a time without answers.
    *tries = Tries::start();
    Ok(())
}
