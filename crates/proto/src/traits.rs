//! The traits between the SQL layer and the KV layer.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use base::{GroupId, Key, NodeId, RangeId, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::batch::{BatchRequest, BatchResponse};
use crate::closed_report::ClosedReport;
use crate::error::KvError;
use crate::forward::{ForwardOutcome, ForwardedCommit};
use crate::kv::{LockStrength, ReadOptions, Request, Response};
use crate::marks::{Mark, Marks};
use crate::records::RangeDescriptor;

/// A boxed future.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A plain call cannot answer a read: it would have to wait, or to handle an error or an unusual case.
///
/// The caller must send the same read as a request. The call has done nothing that this request would not do too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WouldWait;

impl From<KvError> for WouldWait {
    fn from(_: KvError) -> WouldWait {
        WouldWait
    }
}

/// The answer to a read by a plain call.
pub type LocalRead = Result<Response, WouldWait>;

base::threshold! {
    /// A plain call gives up a scan after this many keys.
    pub SHORT_SCAN_KEYS: u64 = 128, Count "range.short_scan_keys", drawn 1..=16;
}

/// The only interface between the SQL layer and the KV layer.
///
/// *Operations*: one request, one response. Reads ([`Request::is_read`]) and [`Request::Lock`] may lie in several
/// ranges: the sender splits them, and joins the answers in key order. All other requests must lie in one piece
/// ([`Partition`]). If they do not, the error is `RangeChanged`, and nothing was written.
/// *Guarantees*: the sender never returns `NotLeader`, and for reads never `RangeChanged`. Only an export may get
/// it, while its range changes.
/// *Not guaranteed*: the order of requests. A lost answer (`Unknown`) does not mean that the request was lost.
pub trait KvSender: Send + Sync + 'static {
    /// Sends a request and waits for the response.
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>>;

    /// Answers a Get or a short Scan by a plain call, if it lies in one Raft group whose replica on this node may serve it,
    /// and nothing has to be waited for.
    fn try_read(&self, _request: &Request) -> LocalRead {
        Err(WouldWait)
    }

    /// The other node that is thought to lead the range of a key, if there is one.
    fn far_leaseholder(&self, _key: &Key) -> Option<NodeId> {
        None
    }

    /// Sends a [`Request::Validate`] and the commands that depend on it in one call, if one other node leads all their
    /// ranges. Each answer is one that [`KvSender::send`] could give.
    fn forward<'a>(
        &'a self,
        _validate: &'a Request,
        _commands: Vec<Request>,
    ) -> BoxFuture<'a, ForwardOutcome> {
        Box::pin(std::future::ready(ForwardOutcome::Declined))
    }

    /// The newest timestamp at which a nearby replica can serve reads of all these spans, if they may be stale
    /// ([`crate::ReadOptions::stale_ok`]). `None` if it is not known, or lies before `at_least`.
    fn closed_over<'a>(
        &'a self,
        _spans: &'a [Span],
        _at_least: Timestamp,
    ) -> BoxFuture<'a, Option<Timestamp>> {
        Box::pin(std::future::ready(None))
    }

    /// Whether the leaseholder of a global key is in another region, and a follower in this one is likely to serve it.
    fn has_near_holder(&self, _key: &Key) -> bool {
        false
    }

    /// Whether this node cannot reach a quorum of the range of a key, not even through a third node. It waits for no node
    /// that is out of reach.
    fn is_cut_off<'a>(&'a self, _key: &'a Key) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(false))
    }

    /// For a node that is cut off: [`ClosedReport::common_ts`] of all replicas that it reaches, and of the range of `key`.
    fn closed_within_reach<'a>(
        &'a self,
        _key: &'a Key,
        _at_least: Timestamp,
    ) -> BoxFuture<'a, Option<Timestamp>> {
        Box::pin(std::future::ready(None))
    }

    /// Answers as much of a batch as is possible at once, in any number of ranges.
    fn read_batch(&self, _batch: BatchRequest) -> BoxFuture<'_, BatchResponse> {
        Box::pin(std::future::ready(BatchResponse::default()))
    }

    /// Gets the [marks](ReadOptions::marks) that reads of these spans would ask for, all at once.
    fn mark_ranges<'a>(&'a self, _spans: &'a [Span], _read: &'a ReadOptions) -> BoxFuture<'a, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Whether any request has gone to another node. If not, [`KvSender::far_ranges`] is 0.
    fn is_spread(&self) -> bool {
        false
    }

    /// About how many ranges other nodes would be asked for: that of `first`, and those that follow it below `end`.
    fn far_ranges(&self, _first: &Key, _end: &Key, _reader: ReaderKind<'_>) -> usize {
        0
    }
}

/// Which followers may serve the reads that [`KvSender::far_ranges`] is asked about.
#[derive(Clone, Copy, Debug)]
pub enum ReaderKind<'a> {
    /// A statement that may lock what it reads. It gains from batches even if a follower serves its plain reads.
    Writer,
    /// A query that neither writes nor locks, with its marks if it is long. Holders of replica leases serve it.
    Query(Option<&'a Marks>),
    /// It reads so far in the past that any replica can serve it.
    Stale,
}

/// The piece that a key lies in. It is opaque: one command can write all keys of a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Piece(pub u64);

/// Where a key lies. All keys between two with the same place have that place too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// Its piece.
    pub piece: Piece,
    /// A piece may have several intervals of keys, with other pieces between them.
    pub interval: usize,
}

/// Tells which piece a key lies in now. Only a hint: the range itself decides.
pub trait Partition: Send + Sync + 'static {
    /// The piece of each key, in the order of the keys. `fresh`: do not use a cache.
    fn pieces<'a>(&'a self, keys: &'a [Key], fresh: bool) -> BoxFuture<'a, Result<Vec<Piece>, KvError>>;

    /// The same with the intervals.
    fn places<'a>(&'a self, keys: &'a [Key], fresh: bool) -> BoxFuture<'a, Result<Vec<Place>, KvError>> {
        let place = |piece| Place { piece, interval: 0 };
        Box::pin(async move { Ok(self.pieces(keys, fresh).await?.into_iter().map(place).collect()) })
    }

    /// The first key after the range of this key.
    fn piece_end<'a>(&'a self, _key: &'a Key) -> BoxFuture<'a, Result<Key, KvError>> {
        Box::pin(std::future::ready(Ok(Key::MAX)))
    }
}

/// Sends a request to the replica of one range on one node, by a direct call or over the network.
pub trait RangeSender: Send + Sync + 'static {
    /// Sends to `node`'s replica of `group`.
    fn send_to(
        &self,
        node: NodeId,
        group: GroupId,
        request: Request,
    ) -> BoxFuture<'_, Result<Response, KvError>>;

    /// [`KvSender::try_read`] at this node's replica of a range.
    fn try_read_here(&self, _group: GroupId, _request: &Request) -> LocalRead {
        Err(WouldWait)
    }

    /// [`RangeSender::try_read_here`] in a range that another node is thought to lead. `mark` serves this request.
    fn try_read_at_follower(&self, _group: GroupId, _request: &Request, _mark: Option<Mark>) -> LocalRead {
        Err(WouldWait)
    }

    /// Whether the follower on this node is likely to serve this key under a replica lease from its own region.
    fn holds_lease(&self, _group: GroupId, _key: &Key) -> bool {
        false
    }

    /// The leader of this node's replica, and how far that replica has applied the log. `None` unless it follows a
    /// leader that gives marks, and needs one for this read.
    fn mark_source(&self, _group: GroupId, _read: &ReadOptions) -> Option<(NodeId, u64)> {
        None
    }

    /// Waits until this node's replica has applied the log up to an index. `false` if it lags.
    fn await_applied(&self, _group: GroupId, _index: u64) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Answers a read at this node's replica, under a mark that serves it. `None`: the leaseholder must answer it.
    fn read_marked(
        &self,
        _group: GroupId,
        _request: Request,
        _mark: Mark,
    ) -> BoxFuture<'_, Option<Result<Response, KvError>>> {
        Box::pin(std::future::ready(None))
    }

    /// Sends a batch to `node`'s replica of each of some ranges, in one message. The answers have the same order. There
    /// are none if the node does not answer.
    fn send_batches(
        &self,
        _node: NodeId,
        _batches: Vec<(GroupId, BatchRequest)>,
    ) -> BoxFuture<'_, Vec<Result<BatchResponse, KvError>>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Sends a forwarded commit to another node.
    fn forward_to(&self, _node: NodeId, _commit: ForwardedCommit) -> BoxFuture<'_, ForwardOutcome> {
        Box::pin(std::future::ready(ForwardOutcome::Declined))
    }

    /// What the replicas of this node and of all nodes that answer can serve without their leaseholders.
    fn report_closed(&self) -> BoxFuture<'_, ClosedReport> {
        Box::pin(std::future::ready(ClosedReport::default()))
    }

    /// [`RangeSender::closed_here`] of any node. `None` also if it does not answer.
    fn closed_at(&self, _node: NodeId, _spans: Vec<Span>) -> BoxFuture<'_, Option<Timestamp>> {
        Box::pin(std::future::ready(None))
    }

    /// The newest timestamp at which the replicas on this node can serve reads of all these spans, leaseholder or
    /// not. `None` if there is none.
    fn closed_here(&self, _spans: &[Span]) -> Option<Timestamp> {
        None
    }
}

/// The replication state of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeMode {
    /// All replicas are in place.
    Target,
    /// All replicas respond, but some are still catching up, or have yet to be added.
    Recovery,
    /// Some replicas do not respond, and the rest has a quorum.
    Degraded,
    /// There is no leaseholder.
    Floor,
}

impl RangeMode {
    /// All modes.
    pub const ALL: [RangeMode; 4] =
        [RangeMode::Target, RangeMode::Recovery, RangeMode::Degraded, RangeMode::Floor];

    /// The name in SQL and metrics. It never changes.
    pub fn name(self) -> &'static str {
        match self {
            RangeMode::Target => "target",
            RangeMode::Recovery => "recovery",
            RangeMode::Degraded => "degraded",
            RangeMode::Floor => "floor",
        }
    }
}

/// How busy a range is: averages over about ten seconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RangeLoad {
    /// Requests per second: reads, commits and prepares.
    pub requests: f64,
    /// Those of them that write.
    pub writes: f64,
    /// The node from which most requests come, if at least two thirds of them do.
    pub gateway: Option<NodeId>,
    /// The key that most requests use, if at least a third of them do.
    pub hot_key: Option<Key>,
    /// Why no split would divide the requests, for people, if the range has enough of them for a split.
    pub not_split: Option<String>,
}

/// The status of a range for operators.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RangeStatus {
    /// The keys and replicas of the range.
    pub descriptor: RangeDescriptor,
    /// The leaseholder.
    pub leaseholder: Option<NodeId>,
    /// The replication state.
    pub mode: RangeMode,
    /// The approximate size of one replica on disk, in bytes.
    pub bytes: u64,
    /// Its load, if the leaseholder has reported it. It is no part of the message.
    #[serde(skip)]
    pub load: Option<RangeLoad>,
    /// The locations of its voters, in the order of the descriptor; empty if they are not known.
    #[serde(skip)]
    pub localities: Vec<String>,
}

/// For each range, the followers that serve reads of the present. A range is missing if that is not known.
pub type LeaseHolders = std::collections::BTreeMap<RangeId, Vec<NodeId>>;

/// A change of a range that a node decided on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeEvent {
    /// When it was complete, in nanoseconds of the node's clock since 1970.
    pub at: u64,
    /// The node that decided.
    pub node: NodeId,
    /// The range. A change of a whole Raft group names its home range.
    pub range: RangeId,
    /// What changed, for people.
    pub change: String,
    /// The key of a split.
    pub key: Option<Key>,
    /// Why, for people.
    pub reason: String,
    /// Why it failed, if it did.
    pub error: Option<String>,
}

/// The sizes of some spans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpanSizes {
    /// For each span, its bytes in one replica before compression, with old versions.
    pub bytes: Vec<u64>,
    /// False if no node has measured some part of the spans.
    pub is_complete: bool,
}

/// A row lock that a transaction holds or waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowLockStatus {
    /// The key of the row.
    pub key: Key,
    /// The transaction.
    pub txn: TxnId,
    /// The strength.
    pub strength: LockStrength,
    /// For how long the transaction has waited; `None` if it holds the lock.
    pub waited: Option<Duration>,
}

/// Operations on ranges for SQL.
pub trait RangeAdmin: Send + Sync + 'static {
    /// Makes sure that a range starts at this key.
    fn split_at(&self, at: Key) -> BoxFuture<'_, Result<(), KvError>>;

    /// Prepares for a load: begins ranges at these keys, or at the starts of their shards, and spreads the empty ones
    /// over the nodes. They may be merged again. It only saves cost, so it gives up after an error, and does nothing
    /// where there are no nodes.
    fn split_and_spread(&self, _starts: Vec<Key>) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    /// MR2: returns when each range of these spans lies in one zone of the committed catalog, and has its replicas and
    /// its leaseholder where that zone wants them. The error says what is in the way.
    fn settle(&self, _spans: Vec<Span>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Moves the old versions in these spans out of the way of scans, at each live node. It only saves cost, so it
    /// does nothing where there are no nodes. Returns the live nodes that could not finish.
    fn sweep<'a>(&'a self, _spans: &'a [Span]) -> BoxFuture<'a, Vec<NodeId>> {
        Box::pin(std::future::ready(Vec::new()))
    }

    /// Lets the ranges that begin in this span be merged into their left neighbours. Returns their first keys.
    fn unsplit<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<Key>, KvError>>;

    /// The ranges that overlap this span, in key order.
    fn statuses<'a>(&'a self, span: &'a Span) -> BoxFuture<'a, Result<Vec<RangeStatus>, KvError>>;

    /// The followers of these ranges that hold a replica lease on keys of these spans. Empty if there are no nodes.
    fn lease_holders<'a>(
        &'a self,
        _ranges: &'a [RangeStatus],
        _spans: &'a [Span],
    ) -> BoxFuture<'a, LeaseHolders> {
        Box::pin(std::future::ready(LeaseHolders::new()))
    }

    /// Measures spans, with a few messages to each node however many spans there are.
    fn sizes<'a>(&'a self, spans: &'a [Span]) -> BoxFuture<'a, Result<SpanSizes, KvError>>;

    /// The locations of the nodes, as `--locality` gives them. Empty if there are no nodes.
    fn localities(&self) -> BoxFuture<'_, Vec<Vec<(String, String)>>>;

    /// The last changes of ranges that the live nodes decided on, the oldest first.
    fn events(&self) -> BoxFuture<'_, Vec<RangeEvent>>;
}

/// A signal to a session from outside, maybe from another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionSignal {
    /// A cancel request from a client, with the secret that proves that the session is its own.
    CancelRequest {
        /// The secret that the client got when the session began.
        secret: i32,
    },
    /// pg_cancel_backend: the statement ends.
    Cancel,
    /// pg_terminate_backend: the session ends.
    Terminate,
}

/// A NOTIFY, on its way to the sessions that listen.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Notification {
    /// Process id of the sender.
    pub pid: i32,
    /// The database of the sender. Sessions of other databases do not get the notification.
    pub database: u32,
    /// Channel.
    pub channel: String,
    /// Payload.
    pub payload: String,
}

/// The state of a session. Times are microseconds since 2000-01-01 UTC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionStatus {
    /// Process id as the client knows it.
    pub pid: i32,
    /// The id of its database.
    pub database: u32,
    /// The database's name.
    pub database_name: String,
    /// The role that has logged in.
    pub user: String,
    /// The name that the client has set.
    pub application_name: Option<String>,
    /// The client's address.
    pub peer: String,
    /// When the session began.
    pub started: i64,
    /// When its transaction began, if there is one.
    pub xact_start: Option<i64>,
    /// When the statement began.
    pub query_start: i64,
    /// When the state last changed.
    pub state_change: i64,
    /// active, idle, idle in transaction, idle in transaction (aborted)
    pub state: String,
    /// The running statement, or the last one.
    pub query: String,
    /// What the session waits for: the type and the name of the event.
    pub wait: Option<(String, String)>,
}

/// Knows the state of the cluster's nodes.
pub trait ClusterView: Send + Sync + 'static {
    /// Whether a node responds now, as far as this node knows.
    fn is_live(&self, node: NodeId) -> bool;

    /// Whether a node is not live, but a live one has a connection to it and can pass requests on.
    fn is_relayed(&self, _node: NodeId) -> bool {
        false
    }

    /// How near a node is to this one: the higher, the nearer.
    fn closeness(&self, _node: NodeId) -> u32 {
        0
    }
}
