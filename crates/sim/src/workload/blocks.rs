//! Each node loads blocks into keys of its own, beside reads, splits and exports (IN1 to IN6). No statement can read
//! such keys, so the work runs inside of the nodes. The comparisons of replicas check how the blocks are applied.

use std::cell::Cell;
use std::sync::Arc;

use base::env::Rng;
use base::{Key, Span, Timestamp};
use futures::future::LocalBoxFuture;
use parking_lot::Mutex;
use proto::{BoxFuture, ClearSpanRequest, Request};
use txn::{Coordinator, Error, ExistingKeys, ExportOptions, LoadError, LoadGuard, LoadOptions, TxnOptions};

use super::export::scan;
use super::{Workload, linger};
use crate::session::{Failure, Rows, Session};

const KEYS: u8 = 12;
/// System keys that the product does not use.
const PREFIX: &[u8] = b"\x02a~";

thread_local! {
    /// Whether a client has asked for a round; `None` without this workload. Clients and nodes share one thread.
    static IS_WANTED: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Asks the nodes for rounds of [`load_blocks`].
pub struct Blocks;

impl Blocks {
    /// Switches [`load_blocks`] on.
    pub fn begin() -> Blocks {
        IS_WANTED.set(Some(false));
        Blocks
    }
}

impl Workload for Blocks {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS beside_blocks (k int PRIMARY KEY)".to_owned()]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        IS_WANTED.set(Some(true));
        Box::pin(async move {
            linger(&session.rng, 200).await;
            let key = session.rng.below(1_000);
            session
                .ask(&format!("INSERT INTO beside_blocks VALUES ({key}) ON CONFLICT DO NOTHING"))
                .await
                .map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE beside_blocks SPLIT AT VALUES ({})", rng.below(1_000))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["SELECT k FROM beside_blocks ORDER BY k".to_owned()]
    }

    fn check(&self, _answers: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}

/// Runs inside of a node. Returns the first contradiction.
pub async fn load_blocks(node: &exec::Node, rng: Rng) -> String {
    if IS_WANTED.get().is_none() {
        return std::future::pending().await;
    }
    loop {
        linger(&rng, 800).await;
        if IS_WANTED.replace(Some(false)) != Some(true) {
            continue;
        }
        let prefix = Key::from([PREFIX, &rng.next_u64().to_be_bytes()[..]].concat());
        let round = Round { node, coordinator: &node.coordinator, span: Span::prefix(prefix), rng: &rng };
        match round.run().await {
            Ok(Some(wrong)) => return format!("a load of {}: {wrong}", round.span),
            Err(LoadError::Duplicate(key)) => {
                return format!("IN2: {key} was loaded once, and is a duplicate");
            }
            Ok(None) | Err(LoadError::Failed(_)) => {}
        }
    }
}

/// The loads of one new span.
struct Round<'a> {
    node: &'a exec::Node,
    coordinator: &'a Arc<Coordinator>,
    span: Span,
    rng: &'a Rng,
}

/// What is wrong, if anything.
type Verdict = Result<Option<&'static str>, LoadError>;

impl Round<'_> {
    async fn run(&self) -> Verdict {
        let after = self.now()?;
        // From now on the range lists its changed keys.
        self.count_exported(after, after).await?;
        let reading = async {
            linger(self.rng, 10).await;
            let read_ts = self.now()?;
            Ok::<_, Error>((read_ts, scan(self.coordinator, self.span.clone(), read_ts).await?))
        };
        let splitting = async {
            if self.rng.below(10) == 0 {
                self.node.ranges.split_and_spread(vec![self.key(KEYS / 2)]).await;
            }
        };
        let (loaded, read, ()) = tokio::join!(self.load(LoadOptions::default()), reading, splitting);
        let (loaded_ts, (read_ts, rows)) = (loaded?, read?);
        if scan(self.coordinator, self.span.clone(), read_ts).await? != rows {
            return Ok(Some("IN1: a snapshot has changed"));
        }
        if scan(self.coordinator, self.span.clone(), loaded_ts).await?.len() != usize::from(KEYS) {
            return Ok(Some("IN4: acknowledged keys are missing"));
        }
        if self.count_exported(after, loaded_ts).await? != usize::from(KEYS) {
            return Ok(Some("IN6: an export does not have one version for each key"));
        }
        if self.rng.below(2) == 0 { self.load_too_late().await } else { self.clear_and_load().await }
    }

    /// The even keys and then the odd ones, so that the blocks overlap.
    async fn load(&self, options: LoadOptions) -> Result<Timestamp, LoadError> {
        let mut loader = self.coordinator.loader(options);
        for number in (0..KEYS).step_by(2).chain((1..KEYS).step_by(2)) {
            loader.add(self.key(number).as_bytes(), &[number]).await?;
        }
        loader.flush().await
    }

    /// A successor deletes a key between the check of a loader and the arrival of its block.
    async fn load_too_late(&self) -> Verdict {
        let guard: Arc<dyn LoadGuard> = Arc::new(LostGuard(Mutex::new(Some(self.now()?))));
        let mut txn = self.coordinator.begin(TxnOptions::default())?;
        txn.delete(self.key(0))?;
        txn.commit().await?;
        drop(
            self.load(LoadOptions {
                existing: ExistingKeys::Replace,
                guard: Some(guard),
                ..LoadOptions::default()
            })
            .await,
        );
        let rows = scan(self.coordinator, self.span.clone(), self.now()?).await?;
        Ok(rows.contains_key(&self.key(0)).then_some("IN3: a replaced loader has brought a key back"))
    }

    /// Each replica must apply the two in this order, also when it replays them together.
    async fn clear_and_load(&self) -> Verdict {
        let clear = ClearSpanRequest { span: self.span.clone(), read_below: Timestamp::ZERO };
        if self.coordinator.sender().send(Request::ClearSpan(clear)).await.is_ok() {
            self.load(LoadOptions { existing: ExistingKeys::AcceptEqual, ..LoadOptions::default() }).await?;
        }
        Ok(None)
    }

    async fn count_exported(&self, after: Timestamp, upto: Timestamp) -> Result<usize, Error> {
        let options = ExportOptions { span: self.span.clone(), after, upto, all_versions: true };
        let mut stream = self.coordinator.export(options);
        let mut count = 0;
        while let Some(page) = stream.next_page().await? {
            count += page.len();
        }
        Ok(count)
    }

    fn key(&self, number: u8) -> Key {
        Key::from([self.span.start.as_bytes(), &[number][..]].concat())
    }

    fn now(&self) -> Result<Timestamp, Error> {
        Ok(self.coordinator.clock().now()?)
    }
}

/// Passes one check, with this timestamp.
struct LostGuard(Mutex<Option<Timestamp>>);

impl LoadGuard for LostGuard {
    fn check(&self) -> BoxFuture<'_, Result<Timestamp, Error>> {
        let checked = self.0.lock().take().ok_or(Error::ReadOnly);
        Box::pin(std::future::ready(checked))
    }
}
