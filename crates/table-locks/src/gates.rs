//! Gates: the strong requests of one node in the queues of the others, and the messages about them.
//!
//! Each message can be lost, late or repeated. A gate that stays by mistake is opened by the patrol, which asks its
//! node twice a second. A gate that is missing costs a conflict at a barrier.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::NodeId;
use futures::future::{BoxFuture, join_all};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::manager::{Manager, State, Watched};
use crate::modes::is_weak;
use crate::queue::Entry;
use crate::request::{Request, RequestId};

/// How long a node keeps the message that closes a gate before it answers that the gate is blocked.
const CLOSE_WAIT: Duration = Duration::from_millis(400);
/// A message without an answer in this time is sent again.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// A node counts as silent if it answers nothing for this long, even if it has a connection.
const SILENT_AFTER: Duration = Duration::from_secs(6);
/// The pause before a message is sent again.
const PAUSE: Duration = Duration::from_millis(50);
const PATROL_EVERY: Duration = Duration::from_millis(500);
/// How long a starting node waits for the gates of the others.
const LEARN_WITHIN: Duration = Duration::from_millis(500);
/// The number of opened gates that a node remembers.
const OPENED_KEPT: usize = 256;

/// The other gateways.
pub trait Peers: Send + Sync {
    /// All of them, also those that cannot be reached.
    fn others(&self) -> Vec<NodeId>;

    /// Sends a message to [`Manager::answer`] of a node. `None` if it has failed.
    fn ask(&self, node: NodeId, message: Message) -> BoxFuture<'_, Option<Answer>>;

    /// Whether the node has been unreachable for so long that its locks are void.
    fn is_silent(&self, node: NodeId) -> bool;
}

/// A message between gateways. New variants go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Closes a gate, unless it is closed. The answer is `Passed` or `Blocked`.
    Close {
        /// The strong request.
        request: Request,
        /// Wait a moment before the answer `Blocked`.
        wait: bool,
    },
    /// Opens gates.
    Open(Vec<Request>),
    /// K11: a request of the receiver must queue again, unless it is granted.
    GiveWay {
        /// That request.
        request: Request,
        /// Its new ticket must be later than this one.
        behind: u64,
    },
    /// Asks for the strong requests of the receiver's sessions.
    List,
}

/// The answer to a [`Message`]. New variants go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// Nothing at this node is in the way of the request, and nothing will be.
    Passed,
    /// The gate is closed, and something is in its way.
    Blocked,
    /// The message has had its effect.
    Done,
    /// The strong requests, each with whether it is granted.
    Requests(Vec<(Request, bool)>),
    /// The node is starting or stopping. It has no sessions and no gates.
    NoSessions,
}

impl Manager {
    /// Handles a message of another node.
    pub fn answer(self: &Arc<Self>, message: Message) -> BoxFuture<'_, Answer> {
        Box::pin(async move {
            match message {
                Message::Close { request, wait } => return self.close(request, wait).await,
                Message::List => return Answer::Requests(self.strong_requests()),
                Message::GiveWay { request, behind } => self.give_way(&request, behind),
                Message::Open(requests) => {
                    let mut state = self.state.lock();
                    for request in requests {
                        if state.opened.len() == OPENED_KEPT {
                            state.opened.pop_front();
                        }
                        state.opened.push_back(request.id);
                        self.dequeue(&mut state, request.table, |entry| entry.request.id == request.id);
                    }
                }
            }
            Answer::Done
        })
    }

    /// Closes the gates of the requests that other nodes have now. Call it before the first session, when this node
    /// answers messages.
    pub fn learn_gates(self: &Arc<Self>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let asked =
                self.others().into_iter().map(|node| timeout(LEARN_WITHIN, self.ask(node, Message::List)));
            for answer in join_all(asked).await {
                let Ok(Some(Answer::Requests(requests))) = answer else { continue };
                let mut state = self.state.lock();
                for (request, is_granted) in requests {
                    self.add_gate(&mut state, request, is_granted);
                }
            }
        })
    }

    async fn close(self: &Arc<Self>, request: Request, wait: bool) -> Answer {
        let until = Instant::now() + CLOSE_WAIT;
        self.add_gate(&mut self.state.lock(), request, false);
        loop {
            let mut changed = {
                let mut state = self.state.lock();
                let watched = state.queues.get_mut(&request.table);
                let Some(Watched { queue, changed }) =
                    watched.filter(|it| it.queue.get(request.id).is_some())
                else {
                    return Answer::Blocked;
                };
                if queue.try_grant(request.id) {
                    return Answer::Passed;
                }
                changed.subscribe()
            };
            if !wait || timeout_at(until, changed.changed()).await.is_err() {
                return Answer::Blocked;
            }
        }
    }

    fn add_gate(self: &Arc<Self>, state: &mut State, request: Request, is_granted: bool) {
        if is_weak(request.mode) || state.opened.contains(&request.id) {
            return;
        }
        state.last_ticket = state.last_ticket.max(request.ticket);
        let watched = self.queue(state, request.table);
        if watched.queue.get(request.id).is_none() {
            watched.queue.push(Entry { request, is_local: false, is_granted });
            watched.changed.send_replace(());
        }
        if !std::mem::replace(&mut state.is_patrolled, true) {
            self.env.spawn("table-gates", patrol(Arc::downgrade(self)));
        }
    }

    fn strong_requests(&self) -> Vec<(Request, bool)> {
        let state = self.state.lock();
        let entries = state.queues.values().flat_map(|watched| watched.queue.entries());
        let own = entries.filter(|entry| entry.is_local && !is_weak(entry.request.mode));
        own.map(|entry| (entry.request, entry.is_granted)).collect()
    }

    /// Takes a local request out of all queues, unless it is granted. If its session waits for it, it asks again.
    pub(crate) fn give_way(self: &Arc<Self>, request: &Request, behind: u64) {
        let mut state = self.state.lock();
        let entry = state.queues.get(&request.table).and_then(|watched| watched.queue.get(request.id));
        if entry.is_none_or(|entry| entry.is_granted || !entry.is_local) {
            return;
        }
        state.last_ticket = state.last_ticket.max(behind);
        self.dequeue(&mut state, request.table, |entry| entry.request.id == request.id);
        if !is_weak(request.mode) {
            let (this, requests) = (self.clone(), vec![*request]);
            self.env.spawn("table-give-way", async move { this.open_gates(requests).await });
        }
    }

    /// K11: lets a waiting request go before the requests of that session that are in its way.
    pub(crate) fn overtake(self: &Arc<Self>, waiting: &Request, pid: i32) {
        let ahead: Vec<Entry> = {
            let state = self.state.lock();
            let entries = state.queues.get(&waiting.table).into_iter().flat_map(|it| it.queue.entries());
            entries.filter(|entry| entry.request.id.owner.pid == pid).copied().collect()
        };
        let behind = waiting.ticket;
        for Entry { request, is_local, .. } in ahead {
            if is_local {
                self.give_way(&request, behind);
                continue;
            }
            let this = self.clone();
            let message = Message::GiveWay { request, behind };
            self.env.spawn("table-overtake", async move { this.ask(request.id.owner.node, message).await });
        }
    }

    pub(crate) fn others(&self) -> Vec<NodeId> {
        self.peers.get().map(|peers| peers.others()).unwrap_or_default()
    }

    /// Closes the gate of a request at a node. Without `wait` that node answers at once.
    pub(crate) async fn close_gate(&self, node: NodeId, request: Request, wait: bool) -> Answer {
        self.ask_until_silent(node, Message::Close { request, wait }).await.unwrap_or(Answer::NoSessions)
    }

    /// Opens gates at all nodes. A node that misses this finds out by its patrol.
    pub(crate) async fn open_gates(&self, requests: Vec<Request>) {
        join_all(self.others().into_iter().map(|node| self.ask(node, Message::Open(requests.clone())))).await;
    }

    /// The strong requests that a node has. A silent node has none.
    pub(crate) async fn requests_of(&self, node: NodeId) -> Vec<RequestId> {
        let requests = match node == self.node {
            true => self.strong_requests(),
            false => match self.ask_until_silent(node, Message::List).await {
                Some(Answer::Requests(requests)) => requests,
                _ => Vec::new(),
            },
        };
        requests.into_iter().map(|(request, _)| request.id).collect()
    }

    async fn ask(&self, node: NodeId, message: Message) -> Option<Answer> {
        timeout(ANSWER_WITHIN, self.peers.get()?.ask(node, message)).await.ok()?
    }

    async fn ask_until_silent(&self, node: NodeId, message: Message) -> Option<Answer> {
        let (peers, asked) = (self.peers.get()?, Instant::now());
        loop {
            if let Some(answer) = self.ask(node, message.clone()).await {
                return Some(answer);
            }
            if peers.is_silent(node) || asked.elapsed() > SILENT_AFTER {
                base::sometimes!("a gateway was silent about a table lock");
                return None;
            }
            sleep(PAUSE).await;
        }
    }

    /// The gates at this node, by the node of their request. Without any, the patrol ends.
    fn gates_to_patrol(&self) -> BTreeMap<NodeId, Vec<Request>> {
        let mut state = self.state.lock();
        let mut gates: BTreeMap<NodeId, Vec<Request>> = BTreeMap::new();
        for entry in state.queues.values().flat_map(|it| it.queue.entries()).filter(|it| !it.is_local) {
            gates.entry(entry.request.id.owner.node).or_default().push(entry.request);
        }
        state.is_patrolled = !gates.is_empty();
        gates
    }
}

/// Opens the gates whose request has ended, or whose node is silent.
async fn patrol(manager: Weak<Manager>) {
    loop {
        sleep(PATROL_EVERY).await;
        let Some(manager) = manager.upgrade() else { return };
        let gates = manager.gates_to_patrol();
        if gates.is_empty() {
            return;
        }
        let manager = &manager;
        let checks = gates.into_iter().map(|(node, gates)| async move {
            let live = manager.requests_of(node).await;
            gates.iter().filter(|gate| !live.contains(&gate.id)).for_each(|gate| manager.remove(gate));
        });
        join_all(checks).await;
    }
}
