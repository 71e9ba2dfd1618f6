//! [`Router`]: splits requests by range, finds leaseholders, joins answers.

mod batch;
mod cut_off;
mod far_waits;
mod forward;
mod marks;
mod near;

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use base::map::HashMap;
use base::read_sources::ReadSources;
use base::trace::{self, Kind};
use base::{GroupId, Key, NodeId, Span, Timestamp};
use bytes::Bytes;
use datum::Batch;
use futures::StreamExt as _;
use futures::stream;
use proto::{
    BatchRequest, BatchResponse, BoxFuture, ClearSpanRequest, ClusterView, ForwardOutcome, GcRequest,
    GetRequest, KvError, KvSender, LocalRead, LockRequest, Partition, PassLocksRequest, Piece, Place,
    RangeDescriptor, RangeSender, ReaderKind, Request, ResolveRequest, Response, ScanRequest, ScanResponse,
    ScanRows, UnlockNumbersRequest, UnlockRequest, ValidateRequest, WouldWait,
};
use sql_eval::program::Output;

use crate::cache::DescriptorCache;
use crate::lookups::Lookups;
use crate::search::{GivenUp, Search};
use crate::settings::Settings;
use crate::source::{DescriptorSource, Seek};

type Answer = Result<Response, KvError>;

/// Sends requests to the leaseholders of their keys. Cheap to clone.
#[derive(Clone)]
pub struct Router(Arc<Inner>);

struct Inner {
    here: NodeId,
    cache: DescriptorCache,
    lookups: Lookups,
    source: Arc<dyn DescriptorSource>,
    sender: Arc<dyn RangeSender>,
    view: Arc<dyn ClusterView>,
    settings: Settings,
    env: Env,
    given_up: GivenUp,
    /// The ranges that were just looked up for a replica in this region.
    refreshed: parking_lot::Mutex<HashMap<GroupId, tokio::time::Instant>>,
    last_report: cut_off::LastReport,
    /// See [`KvSender::is_spread`].
    is_spread: AtomicBool,
}

impl Router {
    /// A router of this node.
    pub fn new(
        here: NodeId,
        source: Arc<dyn DescriptorSource>,
        sender: Arc<dyn RangeSender>,
        view: Arc<dyn ClusterView>,
        env: &Env,
        settings: Settings,
    ) -> Router {
        let cache = DescriptorCache::default();
        let lookups = Lookups::default();
        let (env, given_up) = (env.child(), GivenUp::default());
        let is_spread = AtomicBool::new(false);
        Router(Arc::new(Inner {
            here,
            cache,
            lookups,
            source,
            sender,
            view,
            settings,
            env,
            given_up,
            refreshed: Default::default(),
            last_report: Default::default(),
            is_spread,
        }))
    }

    /// The known ranges.
    pub fn cache(&self) -> &DescriptorCache {
        &self.0.cache
    }

    async fn route(&self, request: Request) -> Answer {
        match request {
            Request::Get(request) => self.get(request).await,
            Request::Scan(request) => self.scan(request).await,
            Request::Validate(ValidateRequest { txn, spans, read_ts, commit_ts, guards }) => {
                let make = |spans: Vec<Span>| {
                    let guards = proto::Guard::within(guards.as_deref(), &spans);
                    Request::Validate(ValidateRequest { txn: txn.clone(), spans, read_ts, commit_ts, guards })
                };
                self.by_span(spans, Per::Group, make).await.map(|_| Response::Done)
            }
            // These act on each key separately and are idempotent, so they can be split.
            Request::Resolve(ResolveRequest { txn, spans, decision, number }) => {
                let make = |spans| Request::Resolve(ResolveRequest { txn, spans, decision, number });
                self.by_span(spans, Per::Group, make).await.map(Response::Resolved)
            }
            Request::ClearSpan(ClearSpanRequest { span, read_below }) => {
                let make = |spans: Vec<Span>| {
                    Request::ClearSpan(ClearSpanRequest { span: hull(&spans), read_below })
                };
                self.by_span(vec![span], Per::Range, make).await.map(|_| Response::Done)
            }
            Request::Gc(GcRequest { span, threshold }) => {
                let make = |spans: Vec<Span>| Request::Gc(GcRequest { span: hull(&spans), threshold });
                self.by_span(vec![span], Per::Range, make).await.map(Response::Collected)
            }
            Request::Lock(LockRequest { txn, keys, lock }) => {
                let make =
                    |keys: &[Key]| Request::Lock(LockRequest { txn: txn.clone(), keys: keys.to_vec(), lock });
                // In key order, one range after the other, so that two transactions do not lock the same keys in
                // opposite order.
                self.scatter(keys, Per::RangeInTurn, make, |_, _| Ok(())).await.map(|()| Response::Done)
            }
            Request::Unlock(UnlockRequest { txn, keys, committed }) => {
                let make =
                    |keys: &[Key]| Request::Unlock(UnlockRequest { txn, keys: keys.to_vec(), committed });
                let mut wanted = false;
                let take = |answer, _| {
                    wanted |= matches!(answer, Response::Unlocked { wanted: true });
                    Ok(())
                };
                self.scatter(keys, Per::Group, make, take).await?;
                Ok(Response::Unlocked { wanted })
            }
            Request::UnlockNumbers(UnlockNumbersRequest { txn, keys, numbers }) => {
                let make = |keys: &[Key]| {
                    Request::UnlockNumbers(UnlockNumbersRequest { txn, keys: keys.to_vec(), numbers })
                };
                self.scatter(keys, Per::Group, make, |_, _| Ok(())).await?;
                Ok(Response::Done)
            }
            Request::PassLocks(PassLocksRequest { from, to, keys }) => {
                let make = |keys: &[Key]| {
                    Request::PassLocks(PassLocksRequest { from, to: to.clone(), keys: keys.to_vec() })
                };
                self.scatter(keys, Per::Group, make, |_, _| Ok(())).await?;
                Ok(Response::Done)
            }
            split @ (Request::Split(_) | Request::Leave(_)) => {
                let answer = self.whole(split).await;
                if let Ok(Response::Split(ranges)) = &answer {
                    for range in ranges {
                        self.0.cache.insert(range.clone());
                    }
                }
                answer
            }
            whole @ (Request::Commit(_)
            | Request::DeferredCommit(_)
            | Request::Update(_)
            | Request::Prepare(_)
            | Request::Load(_)
            | Request::Record(_)
            | Request::QueryRecord(_)
            | Request::LockFree(_)
            | Request::Recover(_)
            | Request::ResolveAll(_)
            | Request::ReadLease(_)
            | Request::Announce(_)
            | Request::Export(_)
            | Request::ExportShards(..)
            | Request::Batch(_)
            | Request::Mark(_)
            | Request::Merge(_)) => self.whole(whole).await,
        }
    }

    // -- what lies in one range ----------------------------------------------------------------------------

    /// Sends a request that must not be split. Returns `RangeChanged` if it does not lie in one range.
    async fn whole(&self, request: Request) -> Answer {
        let Some(key) = request.route_key().cloned() else {
            return Err(KvError::Corrupt("a command has no key".into()));
        };
        let mut cuts = 0;
        loop {
            let range = self.find(&Seek::At(key.clone()), cuts > 0).await?;
            match self.to_leaseholder(&range, &request).await {
                // Repeat the request only if the cache was wrong. If the keys lie in several ranges, the sender must
                // know.
                Err(KvError::RangeChanged { newer }) if cuts < self.0.settings.cuts_max => {
                    let unknown = newer.is_empty();
                    self.learn(&range, newer);
                    let now = self.find(&Seek::At(key.clone()), unknown).await?;
                    if now.id == range.id && now.span == range.span {
                        return Err(KvError::RangeChanged { newer: vec![now] });
                    }
                    if !lies_within(&request, &now) {
                        return Err(KvError::RangeChanged { newer: vec![now] });
                    }
                    cuts += 1;
                }
                answer => return answer,
            }
        }
    }

    /// Reads one key. Nothing has to be split or joined, unless the range has changed.
    async fn get_one(&self, request: Request) -> Answer {
        let known = request.route_key().and_then(|key| self.0.cache.get(&Seek::At(key.clone())));
        if let Some(range) = known {
            match self.to_leaseholder(&range, &request).await {
                Err(KvError::RangeChanged { newer }) => self.learn(&range, newer),
                answer => return answer,
            }
        }
        Box::pin(self.route(request)).await
    }

    // -- what is cut ---------------------------------------------------------------------------------------

    /// Divides `items`, and sends what `make` returns for each part, in key order. Items that a range does not have any more are split again. `take` gets the answers as they
    /// arrive.
    async fn scatter<T: Cut>(
        &self,
        items: Vec<T>,
        per: Per,
        make: impl Fn(&[T]) -> Request + Send + Sync,
        mut take: impl FnMut(Response, Vec<T>) -> Result<(), KvError> + Send,
    ) -> Result<(), KvError> {
        let mut todo = items;
        let mut cuts = 0;
        let parallel_max = if per == Per::RangeInTurn { 1 } else { self.0.settings.parallel_max };
        while !todo.is_empty() {
            let mut parts = T::cut(self, std::mem::take(&mut todo), cuts > 0).await?;
            if per == Per::Group {
                join_by_group(&mut parts);
            }
            let mut answers = stream::iter(parts.into_iter().map(|(range, items)| {
                let part = make(&items);
                async move { (self.to_leaseholder(&range, &part).await, range, items) }
            }))
            .buffer_unordered(parallel_max);
            while let Some((answer, range, items)) = answers.next().await {
                match answer {
                    Ok(answer) => take(answer, items)?,
                    Err(KvError::RangeChanged { newer }) => {
                        self.learn(&range, newer);
                        todo.extend(items);
                    }
                    Err(error) => return Err(error),
                }
            }
            cuts = self.count_cut(cuts)?;
        }
        Ok(())
    }

    async fn get(&self, request: GetRequest) -> Answer {
        let mut values: Vec<Option<Bytes>> = vec![None; request.keys.len()];
        let read = request.read;
        // Locks are taken in key order, one range after the other, so that two transactions do not lock the same keys
        // in opposite order. The check of a key that does not wait is given up as a whole if one key is refused.
        let is_try = |lock: proto::LockOptions| {
            (lock.purpose.is_claim() || lock.purpose == proto::LockPurpose::Reference)
                && lock.wait == proto::LockWait::NoWait
        };
        let per = if read.lock.is_some_and(|lock| !is_try(lock)) { Per::RangeInTurn } else { Per::Group };
        let make = |items: &[(usize, Key)]| {
            let keys = items.iter().map(|(_, key)| key.clone()).collect();
            Request::Get(GetRequest { keys, read: read.clone() })
        };
        let bytes_max = if values.len() > 1 { self.0.settings.get_bytes_max } else { u64::MAX };
        let mut bytes: u64 = 0;
        let take = |answer, items: Vec<(usize, Key)>| match answer {
            Response::Get(found) if found.len() == items.len() => {
                bytes += value_bytes(&found);
                if bytes > bytes_max {
                    return Err(KvError::TooLarge { bytes, bytes_max });
                }
                for ((i, _), value) in items.into_iter().zip(found) {
                    values[i] = value;
                }
                Ok(())
            }
            _ => Err(unexpected_answer("get")),
        };
        let items = request.keys.into_iter().enumerate().collect();
        self.scatter(items, per, make, take).await?;
        Ok(Response::Get(values))
    }

    /// Sends spans, split by range, and adds up the counts in the answers.
    async fn by_span(
        &self,
        mut spans: Vec<Span>,
        per: Per,
        make: impl Fn(Vec<Span>) -> Request + Send + Sync,
    ) -> Result<u64, KvError> {
        let mut total = 0;
        let take = |answer, _| {
            if let Response::Resolved(count) | Response::Collected(count) = answer {
                total += count;
            }
            Ok(())
        };
        spans.retain(|span| !span.is_empty());
        let make = |spans: &[Span]| make(spans.to_vec());
        self.scatter(spans, per, make, take).await?;
        Ok(total)
    }

    /// Groups items by the range of their key. The ranges are in key order.
    async fn group<T: Send>(&self, items: Vec<T>, key: fn(&T) -> &Key, fresh: bool) -> Parts<T> {
        let mut groups: Vec<(RangeDescriptor, Vec<T>)> = Vec::new();
        for item in items {
            let at = key(&item).as_bytes();
            let known = groups.iter_mut().find(|(range, _)| range.span.contains(at));
            match known {
                Some((_, group)) => group.push(item),
                None => {
                    let seek = Seek::At(key(&item).clone());
                    let range = self.find(&seek, fresh).await?;
                    groups.push((range, vec![item]));
                }
            }
        }
        groups.sort_by(|(a, _), (b, _)| a.span.start.cmp(&b.span.start));
        Ok(groups)
    }

    /// Splits spans by the ranges that they lie in.
    async fn cut(&self, spans: &[Span], fresh: bool) -> Parts<Span> {
        let mut parts: Vec<(RangeDescriptor, Vec<Span>)> = Vec::new();
        for span in spans {
            let mut left = span.clone();
            while !left.is_empty() {
                let range = self.find(&Seek::At(left.start.clone()), fresh).await?;
                let end = left.end.clone().min(range.span.end.clone());
                let part = Span::new(left.start, end.clone());
                left = Span::new(end, left.end);
                match parts.iter_mut().find(|(known, _)| known.id == range.id && known.span == range.span) {
                    Some((_, spans)) => spans.push(part),
                    None => parts.push((range, vec![part])),
                }
            }
        }
        Ok(parts)
    }

    async fn scan(&self, request: ScanRequest) -> Answer {
        let groups = match request.program.as_ref().map(|program| program.output.after_joins()) {
            Some(Output::Partial { group_by, .. }) => Some(group_by.len()),
            // Partitions and ties can fill a page, as groups can.
            Some(Output::Top(_, top)) => Some(usize::from(top.ranking != Default::default())),
            _ => None,
        };
        // The partial states of a range are mostly far below the byte limit.
        let reads_all = request.byte_limit == 0 || groups.is_some();
        if request.row_limit > 0 || request.read.lock.is_some() || !reads_all {
            return self.scan_in_order(request).await.map(Response::Scan);
        }
        let whole = [request.span.clone()];
        let parts = self.cut(&whole, false).await?;
        let mut spans: Vec<Span> = parts.into_iter().flat_map(|(_, spans)| spans).collect();
        if spans.len() <= 1 {
            return self.scan_in_order(request).await.map(Response::Scan);
        }
        if request.reverse {
            spans.reverse();
        }
        // Each part handles changes of its own ranges. The answers are joined in scan order.
        let scan = |span: Span| {
            let part = self.scan_in_order(ScanRequest { span: span.clone(), ..request.clone() });
            async move { (span, part.await) }
        };
        // With many groups each range reaches its limit, and all answers but the first would be lost. So with GROUP BY
        // the first range is scanned alone.
        let others = spans.split_off(usize::from(groups.is_some_and(|columns| columns > 0)));
        let others = stream::iter(others.into_iter().map(scan)).buffered(self.0.settings.parallel_max);
        let mut answers = stream::iter(spans.into_iter().map(scan)).buffered(1).chain(others);
        let mut joined = ScanJoiner::new(&request);
        while let Some((span, answer)) = answers.next().await {
            let ScanResponse { rows, resume, examined } = answer?;
            joined.add(rows, examined)?;
            // A range limits its answer, whatever the request says. The rest is for the next request.
            let left = match (resume, request.reverse) {
                (None, _) if !joined.is_full() => continue,
                (Some(left), true) => Span::new(request.span.start.clone(), left.end),
                (Some(left), false) => Span::new(left.start, request.span.end.clone()),
                (None, true) => Span::new(request.span.start.clone(), span.start),
                (None, false) => Span::new(span.end, request.span.end.clone()),
            };
            let resume = Some(left).filter(|left| !left.is_empty());
            return Ok(Response::Scan(ScanResponse {
                examined: joined.examined,
                rows: joined.rows(),
                resume,
            }));
        }
        Ok(Response::Scan(ScanResponse { examined: joined.examined, rows: joined.rows(), resume: None }))
    }

    /// Scans one range after the other, until a limit is reached.
    async fn scan_in_order(&self, request: ScanRequest) -> Result<ScanResponse, KvError> {
        let reverse = request.reverse;
        let mut joined = ScanJoiner::new(&request);
        let mut left = request.span.clone();
        let mut cuts = 0;
        let mut fresh = false;
        while !left.is_empty() {
            let seek = if reverse { Seek::Before(left.end.clone()) } else { Seek::At(left.start.clone()) };
            let range = self.find(&seek, fresh).await?;
            fresh = false;
            let (span, rest) = if reverse {
                let start = left.start.clone().max(range.span.start.clone());
                (Span::new(start.clone(), left.end.clone()), Span::new(left.start.clone(), start))
            } else {
                let end = left.end.clone().min(range.span.end.clone());
                (Span::new(left.start.clone(), end.clone()), Span::new(end, left.end.clone()))
            };
            let part = ScanRequest {
                span,
                row_limit: joined.rows_left(),
                byte_limit: joined.bytes_left(),
                ..request.clone()
            };
            match self.to_leaseholder(&range, &Request::Scan(part)).await {
                Ok(Response::Scan(ScanResponse { rows, resume, examined })) => {
                    joined.add(rows, examined)?;
                    left = match resume {
                        Some(inner) if reverse => Span::new(left.start, inner.end),
                        Some(inner) => Span::new(inner.start, left.end),
                        None => rest,
                    };
                    // With locks, return after each range: the transaction must note the locked keys.
                    let stopped =
                        joined.is_full() || left_off(&range, &left, reverse) || request.read.lock.is_some();
                    if stopped && !left.is_empty() {
                        return Ok(ScanResponse {
                            examined: joined.examined,
                            rows: joined.rows(),
                            resume: Some(left),
                        });
                    }
                }
                Ok(_) => return Err(unexpected_answer("scan")),
                Err(KvError::RangeChanged { newer }) => {
                    fresh = newer.is_empty();
                    self.learn(&range, newer);
                    cuts = self.count_cut(cuts)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(ScanResponse { examined: joined.examined, rows: joined.rows(), resume: None })
    }

    fn count_cut(&self, cuts: u32) -> Result<u32, KvError> {
        if cuts >= self.0.settings.cuts_max {
            return Err(KvError::Unavailable {
                range: GroupId(0),
                why: "the ranges of the request keep changing".into(),
            });
        }
        Ok(cuts + 1)
    }

    // -- which range, which node ---------------------------------------------------------------------------

    /// The range at a position. `fresh`: ask the source even if the cache has one.
    async fn find(&self, seek: &Seek, fresh: bool) -> Result<RangeDescriptor, KvError> {
        let known = self.0.cache.get(seek);
        if !fresh && let Some(range) = known {
            return Ok(range);
        }
        Box::pin(self.0.lookups.find(seek, &self.0.cache, &*self.0.source)).await
    }

    fn learn(&self, stale: &RangeDescriptor, newer: Vec<RangeDescriptor>) {
        self.0.cache.remove(stale);
        for range in newer {
            self.0.cache.insert(range);
        }
    }

    /// Sends to the leaseholder of the range, or to the nearest replica if any replica may answer. Repeats only
    /// reads, and requests that were not evaluated.
    async fn to_leaseholder(&self, range: &RangeDescriptor, request: &Request) -> Answer {
        let settings = &self.0.settings;
        let mut search = Search::begin(settings);
        // The replicas may be on other nodes by now.
        let mut newer: Option<RangeDescriptor> = None;
        let any_replica = request.closed_read_ts().is_some();
        if !any_replica && let Some(why) = self.is_given_up(range).await {
            return Err(KvError::Unavailable { range: range.id, why });
        }
        if any_replica {
            if self.has_regions() {
                // The search below begins there. If there is none, this looks for one.
                self.near_replica(range);
            }
        } else if let Some(holder) = request.passive_key().and_then(|key| self.holder_of(range, key))
            && let Some(answer) = Box::pin(self.ask_holder(holder, range, request)).await
        {
            return answer;
        }
        if request.read_options().is_some_and(|read| self.wants_mark(range, read))
            && let Some(answer) = Box::pin(self.read_marked(range, request)).await
        {
            if answer.is_ok() {
                note_source(request, range.id, self.0.here);
            }
            return answer;
        }
        let mut candidates = self.candidates(range, any_replica);
        let mut tried: HashMap<NodeId, u32> = HashMap::default();
        let mut rounds = 0;
        loop {
            let Some(node) = candidates.pop() else {
                let waited = search.spent();
                let seek = Seek::At(range.span.start.clone());
                match Box::pin(self.find(&seek, true)).await {
                    Ok(found) if found.id != range.id && found.generation > range.generation => {
                        return Err(KvError::RangeChanged { newer: vec![found] });
                    }
                    Ok(found) if found.id == range.id => newer = Some(found),
                    _ => {}
                }
                let range = newer.as_ref().unwrap_or(range);
                if let Some(why) = self.without_quorum(range).filter(|_| waited >= settings.floor_max) {
                    self.0.given_up.remember(&why);
                    return Err(KvError::Unavailable { range: range.id, why });
                }
                // No replica within reach can serve it, and none will catch up without a quorum.
                if any_replica && let Some(why) = Box::pin(self.is_given_up(range)).await {
                    return Err(KvError::Unavailable { range: range.id, why });
                }
                if waited >= settings.search_max {
                    let why =
                        format!("no leaseholder was found within {:.1} s", settings.search_max.as_secs_f64());
                    return Err(KvError::Unavailable { range: range.id, why });
                }
                trace::within(Kind::LeaseWait, tokio::time::sleep(self.pause(rounds))).await;
                rounds += 1;
                tried.clear();
                candidates = self.candidates(range, any_replica);
                continue;
            };
            let count = tried.entry(node).or_insert(0);
            *count += 1;
            let again = *count;
            self.note_destination(node);
            let _far = self.far_wait(node, request);
            match self.0.sender.send_to(node, range.id, request.clone()).await {
                Err(KvError::NotLeader { hint, .. }) => {
                    self.0.cache.set_leaseholder(range.id, hint);
                    // Try a hint first. If two nodes point at each other, the search still ends with the round.
                    if let Some(hint) = hint
                        && tried.get(&hint).copied().unwrap_or(0) < 2
                    {
                        candidates.retain(|other| *other != hint);
                        candidates.push(hint);
                    }
                }
                Err(KvError::Unavailable { why, .. }) => {
                    self.0.cache.set_leaseholder(range.id, None);
                    if search.spent() >= settings.search_max {
                        return Err(KvError::Unavailable { range: range.id, why });
                    }
                }
                // The node has no such replica, or not yet, because a split is just being applied there. Try the
                // other nodes.
                Err(KvError::RangeChanged { newer }) if newer.is_empty() && !candidates.is_empty() => {
                    self.refresh_soon(range);
                }
                Err(KvError::Unknown(_)) if request.is_read() && again < 3 => candidates.insert(0, node),
                answer => {
                    if !any_replica && !matches!(answer, Err(KvError::Unknown(_))) {
                        self.0.cache.set_leaseholder(range.id, Some(node));
                    }
                    if answer.is_ok() {
                        note_source(request, range.id, node);
                    }
                    return answer;
                }
            }
        }
    }

    /// A request is about to go to this node.
    fn note_destination(&self, node: NodeId) {
        if node != self.0.here && !self.is_spread() {
            self.0.is_spread.store(true, Ordering::Relaxed);
        }
    }

    /// If no quorum of a range can be reached, not even through a third node: a text with the voters that are not live.
    fn without_quorum(&self, range: &RangeDescriptor) -> Option<String> {
        let away: Vec<NodeId> = range.voters().filter(|node| !self.0.view.is_live(*node)).collect();
        let all = range.voters().count();
        let live = all - away.len();
        // This looks at all connections, so it is asked only if it can matter.
        let relayed = || away.iter().filter(|node| self.0.view.is_relayed(**node)).count();
        (live <= all / 2 && live + relayed() <= all / 2).then(|| {
            let nodes: Vec<String> = away.iter().map(NodeId::to_string).collect();
            format!(
                "it has no quorum, since {} cannot be reached{}",
                nodes.join(" and "),
                self.regions_of(&away)
            )
        })
    }

    /// The reason not to search at all: a recent search has failed, and the same nodes are still missing.
    async fn is_given_up(&self, range: &RangeDescriptor) -> Option<String> {
        // There is hardly ever such a reason, so most requests need not check the nodes.
        let known = self.0.given_up.lately()?;
        let check_quorum = |range| self.without_quorum(range).filter(|why| known.contains(why));
        check_quorum(range)?;
        // The replicas may be on other nodes by now.
        let found = self.find(&Seek::At(range.span.start.clone()), true).await.ok();
        check_quorum(found.as_ref().filter(|found| found.id == range.id).unwrap_or(range))
    }

    /// The nodes to try, the best one last: the leaseholder, or the nearest node if any replica may answer.
    fn candidates(&self, range: &RangeDescriptor, any_replica: bool) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = range.voters().collect();
        if any_replica && self.has_regions() {
            nodes.extend(range.replicas.iter().filter(|replica| !replica.voter).map(|replica| replica.node));
        }
        if nodes.is_empty() {
            // A descriptor without replicas (a single node before the first write of replicas): the range can only be
            // here.
            nodes.push(self.0.here);
        }
        nodes.reverse();
        let (Inner { here, view, .. }, leaseholder) = (&*self.0, self.0.cache.leaseholder(range.id));
        // A range whose replicas have moved still answers, so the descriptor here may lack its leaseholder for long.
        if let Some(moved_to) = leaseholder.filter(|node| !nodes.contains(node)) {
            nodes.push(moved_to);
        }
        let leads = |node: &NodeId| Some(*node) == leaseholder;
        if any_replica {
            let topology = self.0.env.topology();
            nodes.sort_by_key(|node| {
                (
                    node == here,
                    view.is_live(*node),
                    topology.is_near(*node),
                    view.closeness(*node),
                    leads(node),
                )
            });
        } else {
            nodes.sort_by_key(|node| (leads(node), node == here));
        }
        nodes
    }

    fn pause(&self, tries: u32) -> Duration {
        let settings = &self.0.settings;
        Backoff { first: settings.backoff_min, max: settings.backoff_max }.jittered(tries, self.0.env.rng())
    }
}

/// What gets one request.
#[derive(Clone, Copy, PartialEq)]
enum Per {
    /// Each Raft group, several at once.
    Group,
    /// Each range, several at once.
    Range,
    /// Each range, one after the other.
    RangeInTurn,
}

/// Makes one part of those for each Raft group.
fn join_by_group<T>(parts: &mut Vec<(RangeDescriptor, Vec<T>)>) {
    if parts.iter().any(|(range, _)| range.is_grouped()) {
        parts.sort_by_key(|(range, _)| (range.id, range.generation));
        parts.dedup_by(|(range, items), (first, all)| {
            let is_same = (range.id, range.generation) == (first.id, first.generation);
            if is_same {
                all.append(items);
            }
            is_same
        });
    }
}

/// Items that can be grouped by range.
trait Cut: Clone + Send + Sync {
    /// The parts, by range. `fresh`: do not use the cache.
    fn cut(router: &Router, items: Vec<Self>, fresh: bool) -> impl Future<Output = Parts<Self>> + Send;
}

type Parts<T> = Result<Vec<(RangeDescriptor, Vec<T>)>, KvError>;

impl Cut for Key {
    fn cut(router: &Router, keys: Vec<Key>, fresh: bool) -> impl Future<Output = Parts<Key>> + Send {
        router.group(keys, |key| key, fresh)
    }
}

/// A key with its position in the request.
impl Cut for (usize, Key) {
    fn cut(router: &Router, items: Vec<Self>, fresh: bool) -> impl Future<Output = Parts<Self>> + Send {
        router.group(items, |(_, key)| key, fresh)
    }
}

impl Cut for Span {
    async fn cut(router: &Router, spans: Vec<Span>, fresh: bool) -> Parts<Span> {
        router.cut(&spans, fresh).await
    }
}

impl KvSender for Router {
    fn send(&self, request: Request) -> BoxFuture<'_, Answer> {
        match &request {
            Request::Get(GetRequest { keys, .. }) if keys.len() == 1 => Box::pin(self.get_one(request)),
            Request::Commit(_) | Request::DeferredCommit(_) | Request::Update(_) | Request::Prepare(_) => {
                Box::pin(self.whole(request))
            }
            _ => Box::pin(self.route(request)),
        }
    }

    fn try_read(&self, request: &Request) -> LocalRead {
        let first = request.route_key().ok_or(WouldWait)?;
        // This visits only the range of the first key, and copies no descriptor.
        let found = Cell::new(None);
        self.0.cache.count(first, first, |range, leaseholder| {
            let is_led_here = leaseholder == Some(self.0.here);
            let mark = if is_led_here { None } else { marks::known_mark(range, request) };
            found.set(is_read_within(request, range).then_some((range.id, is_led_here, mark)));
            true
        });
        let (group, is_led_here, mark) = found.get().ok_or(WouldWait)?;
        let answer = match is_led_here {
            true => self.0.sender.try_read_here(group, request)?,
            false => self.0.sender.try_read_at_follower(group, request, mark)?,
        };
        if let Response::Get(values) = &answer
            && values.len() > 1
            && value_bytes(values) > self.0.settings.get_bytes_max
        {
            return Err(WouldWait);
        }
        note_source(request, group, self.0.here);
        Ok(answer)
    }

    fn far_leaseholder(&self, key: &Key) -> Option<NodeId> {
        self.leaseholder_elsewhere(key)
    }

    fn forward<'a>(&'a self, validate: &'a Request, commands: Vec<Request>) -> BoxFuture<'a, ForwardOutcome> {
        Box::pin(self.forward_commit(validate, commands))
    }

    fn closed_over<'a>(&'a self, spans: &'a [Span], at_least: Timestamp) -> BoxFuture<'a, Option<Timestamp>> {
        let closed = self.0.sender.closed_here(spans).filter(|ts| *ts >= at_least);
        if closed.is_some() || !self.has_regions() {
            return Box::pin(std::future::ready(closed));
        }
        Box::pin(async move { self.closed_nearby(spans).await.filter(|ts| *ts >= at_least) })
    }

    fn has_near_holder(&self, key: &Key) -> bool {
        self.has_regions()
            && self
                .0
                .cache
                .get(&Seek::At(key.clone()))
                .is_some_and(|range| self.near_holder(&range).is_some())
    }

    fn is_cut_off<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, bool> {
        Box::pin(self.lacks_quorum(key))
    }

    fn closed_within_reach<'a>(
        &'a self,
        key: &'a Key,
        at_least: Timestamp,
    ) -> BoxFuture<'a, Option<Timestamp>> {
        Box::pin(self.closed_in_reach(key, at_least))
    }

    fn read_batch(&self, batch: BatchRequest) -> BoxFuture<'_, BatchResponse> {
        Box::pin(self.batch(batch))
    }

    fn mark_ranges<'a>(&'a self, spans: &'a [Span], read: &'a proto::ReadOptions) -> BoxFuture<'a, ()> {
        Box::pin(self.ask_for_marks(spans, read))
    }

    fn is_spread(&self) -> bool {
        self.0.is_spread.load(Ordering::Relaxed)
    }

    fn far_ranges(&self, first: &Key, end: &Key, reader: ReaderKind<'_>) -> usize {
        let here = self.0.here;
        self.0.cache.count(first, end, |range, leaseholder| {
            let is_here = || range.voters().any(|node| node == here);
            match (leaseholder, reader) {
                (Some(node), ReaderKind::Writer) => node != here,
                (Some(node), ReaderKind::Query(marks)) => {
                    node != here
                        && !marks.is_some_and(|marks| marks.has_clean_mark(range))
                        && !self.0.sender.holds_lease(range.id, first.max(&range.span.start))
                }
                _ => !is_here() && range.voters().next().is_some(),
            }
        })
    }
}

impl Router {
    /// What `of` makes of each key and its Raft group.
    async fn locate<T>(
        &self,
        keys: &[Key],
        fresh: bool,
        of: fn(&Key, &RangeDescriptor) -> T,
    ) -> Result<Vec<T>, KvError> {
        let mut out = Vec::with_capacity(keys.len());
        let mut last: Option<RangeDescriptor> = None;
        // Keys mostly come in order, so one lookup for each range is enough.
        for key in keys {
            let range = match last.take() {
                Some(range) if range.span.contains(key.as_bytes()) => range,
                _ => self.find(&Seek::At(key.clone()), fresh).await?,
            };
            out.push(of(key, &range));
            last = Some(range);
        }
        Ok(out)
    }
}

impl Partition for Router {
    fn pieces<'a>(&'a self, keys: &'a [Key], fresh: bool) -> BoxFuture<'a, Result<Vec<Piece>, KvError>> {
        Box::pin(self.locate(keys, fresh, |_, range| Piece(range.id.0)))
    }

    fn places<'a>(&'a self, keys: &'a [Key], fresh: bool) -> BoxFuture<'a, Result<Vec<Place>, KvError>> {
        Box::pin(self.locate(keys, fresh, |key, range| Place {
            piece: Piece(range.id.0),
            interval: range.position(key).unwrap_or_default(),
        }))
    }

    fn piece_end<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Key, KvError>> {
        Box::pin(async move { Ok(self.find(&Seek::At(key.clone()), false).await?.span.end) })
    }
}

/// A replica has answered a request. If that has read rows, the statement's session learns of it.
fn note_source(request: &Request, group: GroupId, node: NodeId) {
    let read = match request {
        Request::Get(GetRequest { read, .. }) | Request::Scan(ScanRequest { read, .. }) => read,
        Request::LockFree(free) => &free.get.read,
        _ => return,
    };
    if let Some(key) = request.route_key() {
        ReadSources::note(key, read.read_ts, group, node);
    }
}

/// The span from the start of the first part to the end of the last one.
fn hull(parts: &[Span]) -> Span {
    let start = parts.iter().map(|part| &part.start).min().cloned().unwrap_or(Key::MIN);
    let end = parts.iter().map(|part| &part.end).max().cloned().unwrap_or(Key::MIN);
    Span::new(start, end)
}

/// Whether all keys of a command lie in the Raft group of a range, according to its descriptor.
fn lies_within(request: &Request, range: &RangeDescriptor) -> bool {
    if let Request::ResolveAll(all) = request {
        return all.iter().flat_map(|r| &r.spans).all(|span| range.has_span(span));
    }
    let (writes, reads) = match request {
        Request::Commit(r) => (r.writes.as_slice(), r.reads.spans.as_slice()),
        Request::DeferredCommit(r) => (r.commit.writes.as_slice(), r.commit.reads.spans.as_slice()),
        Request::Prepare(r) => (r.writes.as_slice(), r.reads.spans.as_slice()),
        Request::Update(r) => (&[][..], r.reads.spans.as_slice()),
        Request::Load(r) => return range.has_span(&r.block.span),
        _ => (&[][..], &[][..]),
    };
    writes.iter().all(|write| range.has_key(&write.key)) && reads.iter().all(|span| range.has_span(span))
}

/// Whether all keys of a Get lie in the Raft group of a range that has the first one, or a Scan lies in that range.
fn is_read_within(request: &Request, range: &RangeDescriptor) -> bool {
    match request {
        Request::Get(get) => get.keys.iter().skip(1).all(|key| range.has_key(key)),
        Request::Scan(scan) => range.span.contains_span(&scan.span),
        _ => false,
    }
}

fn value_bytes(values: &[Option<Bytes>]) -> u64 {
    values.iter().flatten().map(|value| value.len() as u64).sum()
}

/// Whether a scan stopped inside a range. If no limit of the request is reached, the range has limited its answer.
fn left_off(range: &RangeDescriptor, left: &Span, reverse: bool) -> bool {
    if reverse { left.end > range.span.start } else { left.start < range.span.end }
}

fn unexpected_answer(request: &str) -> KvError {
    KvError::Corrupt(format!("unexpected response to a {request}"))
}

/// The answers of a scan, joined in scan order. For aggregates, the partial states of several ranges follow each
/// other. The caller merges those of the same group.
struct ScanJoiner {
    row_limit: u64,
    byte_limit: u64,
    counts_rows: bool,
    count: u64,
    bytes: u64,
    examined: u64,
    raw: Vec<(Key, Bytes)>,
    batch: Option<Batch>,
}

impl ScanJoiner {
    fn new(request: &ScanRequest) -> ScanJoiner {
        let program = request.program.as_ref();
        let aggregates = program.is_some_and(|p| p.output.is_partial());
        let width = program.map(|p| p.output.width());
        ScanJoiner {
            row_limit: request.row_limit,
            byte_limit: request.byte_limit,
            counts_rows: !aggregates,
            count: 0,
            bytes: 0,
            examined: 0,
            raw: Vec::new(),
            batch: width.map(Batch::new),
        }
    }

    fn add(&mut self, rows: ScanRows, examined: u64) -> Result<(), KvError> {
        self.examined += examined;
        match (rows, &mut self.batch) {
            (ScanRows::Raw(mut rows), None) => {
                self.count += rows.len() as u64;
                self.bytes += rows.iter().map(|(k, v)| (k.as_bytes().len() + v.len()) as u64).sum::<u64>();
                if self.raw.is_empty() {
                    self.raw = rows;
                } else {
                    self.raw.append(&mut rows);
                }
            }
            (ScanRows::Program(rows), Some(batch)) => {
                self.count += rows.len() as u64;
                // The size of a value is not known here. Assume that of a short text.
                self.bytes += (rows.len() * rows.width().max(1) * 32) as u64;
                if batch.is_empty() {
                    *batch = rows;
                } else if batch.width() == rows.width() {
                    batch.append(rows);
                } else {
                    return Err(unexpected_answer("scan"));
                }
            }
            _ => return Err(unexpected_answer("scan")),
        }
        Ok(())
    }

    fn rows_left(&self) -> u64 {
        match (self.row_limit, self.counts_rows) {
            (0, _) => 0,
            (limit, true) => limit.saturating_sub(self.count).max(1),
            (limit, false) => limit,
        }
    }

    fn bytes_left(&self) -> u64 {
        if self.byte_limit == 0 { 0 } else { self.byte_limit.saturating_sub(self.bytes).max(1) }
    }

    fn is_full(&self) -> bool {
        let rows = self.row_limit > 0 && (!self.counts_rows || self.count >= self.row_limit);
        let bytes = self.byte_limit > 0 && self.bytes >= self.byte_limit;
        rows || bytes
    }

    fn rows(self) -> ScanRows {
        match self.batch {
            Some(batch) => ScanRows::Program(batch),
            None => ScanRows::Raw(self.raw),
        }
    }
}
