//! [`Client`]: how a gateway finds the sequence server, asks it, and takes its place if it does not answer.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::NodeId;
use base::map::HashMap;
use base::metrics::{Counter, Registry};
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::BoxFuture;
use tokio::sync::oneshot;
use tokio::time::Instant;
use txn::Coordinator;

use super::messages::{Appointment, NoReply, Reply, Request, SequencePeers};
use super::record::{Block, Definition, SequenceState};
use super::server::Server;

/// A server that cannot be reached for this long is replaced.
const UNREACHABLE_MAX: Duration = Duration::from_secs(1);
/// So is one that is silent or refuses for this long. It may be waiting for a range, or be resigning.
const SILENT_MAX: Duration = Duration::from_secs(5);
/// No further attempt begins after this time.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(50);

/// A statement that waits for so many values.
struct Waiter {
    count: u64,
    reply: oneshot::Sender<Result<Option<Block>>>,
}

/// This node's access to the sequence server.
pub(super) struct Client {
    coordinator: Arc<Coordinator>,
    /// For the time in which this node is the server.
    pub server: Server,
    pub peers: OnceLock<Arc<dyn SequencePeers>>,
    /// The last appointment that this node has read. It only says whom to ask.
    known: Mutex<Appointment>,
    /// The calls for the next request. A sequence has an entry while a task asks for it.
    waiting: Mutex<HashMap<Definition, Vec<Waiter>>>,
    takeovers: Counter,
}

impl Client {
    pub fn new(coordinator: &Arc<Coordinator>, metrics: &Registry) -> Arc<Client> {
        let help = "Times that this node has become the server of ordered sequences.";
        Arc::new(Client {
            coordinator: coordinator.clone(),
            server: Server::new(coordinator),
            peers: OnceLock::new(),
            known: Mutex::default(),
            waiting: Mutex::default(),
            takeovers: metrics.counter("sql_sequence_takeovers_total", &[], help),
        })
    }

    /// The next values in the order of all calls: at least one, and at most `count`. `None` if the sequence is used up.
    pub async fn take(self: &Arc<Self>, definition: Definition, count: u64) -> Result<Option<Block>> {
        if let Some(block) = self.server.take_at_once(&definition, count) {
            return Ok(Some(block));
        }
        let (reply, values) = oneshot::channel();
        let is_first = {
            let mut waiting = self.waiting.lock();
            let is_first = !waiting.contains_key(&definition);
            waiting.entry(definition).or_default().push(Waiter { count, reply });
            is_first
        };
        if is_first {
            self.coordinator.env().spawn("sequence", self.clone().ask_for_waiters(definition));
        }
        values.await.map_err(|_| unavailable())?
    }

    /// SQ5: each request is for the calls that began before it, and for no others.
    async fn ask_for_waiters(self: Arc<Self>, definition: Definition) {
        let mut waiters = VecDeque::new();
        while let Some(count) = self.gather(&definition, &mut waiters) {
            match self.values(Request::Take(definition, count)).await {
                Ok(Some(mut block)) => {
                    while block.left > 0
                        && let Some(waiter) = waiters.pop_front()
                    {
                        // The statement may have been cancelled.
                        drop(waiter.reply.send(Ok(Some(block.take_front(waiter.count)))));
                    }
                }
                none => waiters.drain(..).for_each(|waiter| drop(waiter.reply.send(none.clone()))),
            }
        }
    }

    /// Adds the new waiters. Returns how many values all of them need; `None` if the task can end.
    fn gather(&self, definition: &Definition, waiters: &mut VecDeque<Waiter>) -> Option<u64> {
        let mut waiting = self.waiting.lock();
        waiters.extend(waiting.get_mut(definition).map(std::mem::take).unwrap_or_default());
        waiters.retain(|waiter| !waiter.reply.is_closed());
        if waiters.is_empty() {
            waiting.remove(definition);
            return None;
        }
        Some(waiters.iter().map(|waiter| waiter.count).sum())
    }

    /// Sends `Take` or `Reserve`.
    pub fn values(&self, request: Request) -> BoxFuture<'_, Result<Option<Block>>> {
        Box::pin(async move {
            match self.ask(request).await? {
                Reply::Values(block) => Ok(block),
                _ => Err(Error::internal("the sequence server has sent no values")),
            }
        })
    }

    /// setval on a served sequence. `Set` cannot be repeated (SQ6), so a `Look` first replaces a server that is lost.
    pub async fn set(&self, counter: u32, state: SequenceState) -> Result<()> {
        self.state(Request::Look(Definition::without_options(counter))).await?;
        self.state(Request::Set(counter, state)).await.map(drop)
    }

    /// Sends `Look` or `Set`.
    pub async fn state(&self, request: Request) -> Result<SequenceState> {
        match self.ask(request).await? {
            Reply::State(state) => Ok(state),
            _ => Err(Error::internal("the sequence server has sent no state")),
        }
    }

    async fn ask(&self, request: Request) -> Result<Reply> {
        let began = Instant::now();
        let mut appointment = *self.known.lock();
        // When this server was first asked.
        let mut since = began;
        loop {
            let reply = match appointment.node {
                Some(node) => self.send(node, appointment.term, request).await,
                None => Err(NoReply::NotSent),
            };
            let patience = match reply {
                Ok(Reply::Failed(code, message)) => {
                    return Err(Error::new(sqlstate::intern(&code)?, message));
                }
                Ok(Reply::NotServing) => SILENT_MAX,
                Ok(reply) => return Ok(reply),
                // SQ6: a second copy, or a late one, would take back the values that were given meanwhile.
                Err(NoReply::Lost) if matches!(request, Request::Set(..)) => {
                    if let Err(error) = Box::pin(self.after_failure(appointment, true)).await {
                        tracing::debug!(%error, "cannot end the term of the sequence server");
                    }
                    return Err(unknown_outcome());
                }
                Err(_) => UNREACHABLE_MAX,
            };
            if began.elapsed() >= GIVE_UP_AFTER {
                return Err(unavailable());
            }
            let next = Box::pin(self.after_failure(appointment, since.elapsed() >= patience)).await?;
            if next != appointment {
                (appointment, since) = (next, Instant::now());
                *self.known.lock() = next;
            }
        }
    }

    async fn send(&self, node: NodeId, term: u64, request: Request) -> std::result::Result<Reply, NoReply> {
        if node == self.coordinator.node() {
            return Ok(self.server.answer(term, request).await);
        }
        let peers = self.peers.get().ok_or(NoReply::NotSent)?;
        tokio::time::timeout(SILENT_MAX, peers.ask(node, term, request)).await.unwrap_or(Err(NoReply::Lost))
    }

    /// Whom to ask after this server has failed to answer. If there is none, or it is given up, this node takes over.
    async fn after_failure(&self, failed: Appointment, is_given_up: bool) -> Result<Appointment> {
        let stored = self.server.stored_appointment().await?;
        let is_vacant =
            stored.node.is_none_or(|node| stored == failed && is_given_up && node != self.coordinator.node());
        if is_vacant && !self.server.has_resigned() {
            if self.server.end_term(stored.term, true).await? {
                self.takeovers.inc();
                tracing::info!(before = ?stored.node, "this node now serves the ordered sequences");
            }
            return self.server.stored_appointment().await;
        }
        if stored == failed {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(stored)
    }
}

fn unavailable() -> Error {
    Error::new(sqlstate::CANNOT_CONNECT_NOW, "no answer from the node that serves the sequences")
}

fn unknown_outcome() -> Error {
    Error::new(sqlstate::STATEMENT_COMPLETION_UNKNOWN, "the outcome of setval is unknown")
        .detail("The node that serves the sequences has not answered.")
}
