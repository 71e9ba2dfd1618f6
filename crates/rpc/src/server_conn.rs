//! The server side of a link: a connection on which another node sends calls.

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use base::env::Stream;
use base::interrupt::{self, Interrupt};
use base::map::HashMap;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::{AbortHandle, abortable};
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use proto::BoxFuture;
use proto::wire::message::{decode, encode};
use tokio::io::{BufReader, ReadHalf};
use tokio::sync::{Notify, watch};

use crate::link::send;
use crate::network::Shared;
use crate::network::cuts::Refusal;
use crate::node_directory::NodeEntry;
use crate::outbox::Outbox;
use crate::packet::{ASK_FOR_CALLERS, ASK_FOR_COMPRESSION, Kind, malformed, reassemble, split_frames};
use crate::versions::Versions;

/// The calls in progress.
type Calls = Mutex<HashMap<u64, Running>>;

/// Where a call runs.
enum Running {
    Alone(tokio::task::AbortHandle),
    InBatch(AbortHandle),
}

impl Running {
    fn abort(&self) {
        match self {
            Running::Alone(task) => task.abort(),
            Running::InBatch(call) => call.abort(),
        }
    }
}

/// Aborts all calls when the connection ends, because their answers cannot be sent.
struct AbortOnDrop(Arc<Calls>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.lock().drain().for_each(|(_, task)| task.abort());
    }
}

/// Ends the connection if a call panics. Otherwise the caller would wait forever.
struct PanicGuard(Arc<Notify>);

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.notify_one();
        }
    }
}

/// The other end of a connection.
pub(crate) struct Caller<'c> {
    pub entry: &'c NodeEntry,
    /// The greatest reading of its clock.
    pub latest: Arc<AtomicU64>,
    /// One of the two nodes has withdrawn, so only pings are answered.
    pub for_pings: bool,
}

impl Caller<'_> {
    /// Begins to answer one of its messages.
    fn call(&self, shared: &Shared, message: Bytes) -> BoxFuture<'static, Vec<u8>> {
        let service = if self.for_pings { &Refusal } else { &*shared.service };
        service.call(self.entry.node, message)
    }
}

/// Answers calls until the connection breaks. `versions` are those of this node, if the other one is to be told.
pub(crate) async fn run(
    shared: Arc<Shared>,
    from: Caller<'_>,
    versions: Option<watch::Receiver<Versions>>,
    stream: Stream,
) -> io::Result<()> {
    let (input, output) = tokio::io::split(stream);
    let outbox = Arc::new(Outbox::new());
    let mut changes = shared.directory.watch();
    let telling = async {
        // `shared` owns the sender, so this never fails.
        while changes.changed().await.is_ok() {
            outbox.push(Kind::NodeDirectory, 0, &encode(&shared.directory.all()));
        }
        Ok(())
    };
    let asked = Notify::new();
    let callers = tell_callers(&shared, &asked, &outbox);
    let telling = async { tokio::join!(telling, tell_versions(versions, &outbox), callers).0 };
    tokio::select! {
        ended = receive(&shared, &from, input, &outbox, &asked) => ended,
        ended = send(&shared, &outbox, output) => ended,
        ended = telling => ended,
    }
}

/// Sends each change of this node's versions.
async fn tell_versions(versions: Option<watch::Receiver<Versions>>, outbox: &Outbox) {
    let Some(mut versions) = versions else { return };
    // `Shared` owns the sender, so this never fails.
    while versions.changed().await.is_ok() {
        let now = *versions.borrow_and_update();
        outbox.push(Kind::Versions, 0, &encode(&now));
    }
}

/// Sends the nodes that have a connection to this one, and each change, once the other node has asked.
async fn tell_callers(shared: &Shared, asked: &Notify, outbox: &Outbox) {
    asked.notified().await;
    let mut callers = shared.routes.callers();
    callers.mark_changed();
    // `Shared` owns the sender, so this never fails.
    while callers.changed().await.is_ok() {
        let now = encode(&*callers.borrow_and_update());
        outbox.push(Kind::Callers, 0, &now);
    }
}

async fn receive(
    shared: &Arc<Shared>,
    from: &Caller<'_>,
    input: ReadHalf<Stream>,
    outbox: &Arc<Outbox>,
    asked_for_callers: &Notify,
) -> io::Result<()> {
    let mut input = BufReader::new(input);
    let calls = Arc::new(Calls::default());
    let _abort = AbortOnDrop(calls.clone());
    let panicked = Arc::new(Notify::new());
    // The caller pings continually, so a silence as long as this means that it is gone.
    let silent_max = shared.timing.silent_max * 4;
    let mut is_first = true;
    // What has arrived of the calls that are not complete.
    let mut fragments: HashMap<u64, Vec<u8>> = HashMap::default();
    loop {
        let receiving = shared.receive(&mut input, &from.latest, from.for_pings);
        let (_, frames) = tokio::select! {
            received = tokio::time::timeout(silent_max, receiving) => received??,
            () = panicked.notified() => return Err(io::Error::other("a call has panicked")),
        };
        // The caller sends nothing before it has checked its disk (`Shared::greeted_by`).
        if std::mem::take(&mut is_first) {
            shared.directory.confirm(from.entry);
        }
        for frame in frames {
            if matches!(frame.kind, Kind::Fragment | Kind::LastFragment) {
                outbox.push(Kind::FragmentAck, frame.id, &[]);
            }
            match frame.kind {
                Kind::Fragment => fragments.entry(frame.id).or_default().extend_from_slice(&frame.body),
                Kind::FragmentAck => outbox.acknowledged(),
                Kind::Call | Kind::LastFragment => {
                    let message = reassemble(fragments.remove(&frame.id).unwrap_or_default(), frame.body);
                    let (answering, outbox) = (from.call(shared, message), outbox.clone());
                    let (done, id) = (Arc::downgrade(&calls), frame.id);
                    let answering = while_wanted(answering, done.clone(), id);
                    // Locked until the task is inserted, so that the task cannot remove itself before.
                    let mut running = calls.lock();
                    let guard = PanicGuard(panicked.clone());
                    let task = tokio::spawn(async move {
                        let _guard = guard;
                        let answer = answering.await;
                        outbox.push_message(Kind::Answer, id, answer);
                        if let Some(calls) = done.upgrade() {
                            calls.lock().remove(&id);
                        }
                    });
                    running.insert(id, Running::Alone(task.abort_handle()));
                }
                Kind::Batch => {
                    let mut batch = begin_batch(shared, from, frame.body, outbox, &calls)?;
                    let guard = PanicGuard(panicked.clone());
                    tokio::spawn(async move {
                        let _guard = guard;
                        while batch.next().await.is_some() {}
                    });
                }
                Kind::Cancel => {
                    fragments.remove(&frame.id);
                    outbox.withdraw(frame.id);
                    if let Some(task) = calls.lock().remove(&frame.id) {
                        task.abort();
                    }
                }
                Kind::Ping => {
                    if frame.body == ASK_FOR_CALLERS {
                        asked_for_callers.notify_one();
                    } else if frame.body == ASK_FOR_COMPRESSION {
                        outbox.compress();
                    }
                    let pong = shared.condition.borrow().to_pong(shared.clock.physical());
                    outbox.push(Kind::Pong, frame.id, &pong);
                }
                Kind::NodeDirectory => shared.learn(decode(&frame.body).map_err(io::Error::other)?),
                _ => return Err(malformed("a frame of unexpected kind")),
            }
        }
    }
}

/// An abort takes effect only between two polls. This also stops an expression that computes within one.
async fn while_wanted<T>(mut answering: BoxFuture<'static, T>, calls: Weak<Calls>, id: u64) -> T {
    let is_cancelled = || {
        let is_wanted = calls.upgrade().is_some_and(|calls| calls.lock().contains_key(&id));
        (!is_wanted).then_some(Interrupt::Canceled)
    };
    interrupt::watch(&is_cancelled, answering.as_mut()).await
}

/// The work for each message of a batch. A call is answered as soon as it ends, and can be cancelled alone (AP4).
fn begin_batch(
    shared: &Shared,
    from: &Caller<'_>,
    body: Bytes,
    outbox: &Arc<Outbox>,
    calls: &Arc<Calls>,
) -> io::Result<FuturesUnordered<BoxFuture<'static, ()>>> {
    let batch: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
    for frame in split_frames(body)? {
        match frame.kind {
            Kind::Post => {
                let handling = from.call(shared, frame.body);
                batch.push(Box::pin(async move { drop(handling.await) }));
            }
            Kind::Call => {
                let id = frame.id;
                let answering = while_wanted(from.call(shared, frame.body), Arc::downgrade(calls), id);
                let (answering, handle) = abortable(answering);
                calls.lock().insert(id, Running::InBatch(handle));
                let outbox = outbox.clone();
                let calls = calls.clone();
                batch.push(Box::pin(async move {
                    if let Ok(answer) = answering.await {
                        outbox.push_batched(Kind::Answer, id, &answer);
                        calls.lock().remove(&id);
                    }
                }));
            }
            _ => return Err(malformed("a frame of unexpected kind in a batch")),
        }
    }
    Ok(batch)
}
