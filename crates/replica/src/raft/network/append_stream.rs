//! [`AppendStream`]: sends the log to one follower, with several appends in flight if the follower is distant.
//!
//! ```text
//!   openraft ──requests──► window ──► [9] [7 8] [6] ──► follower
//!            ◄──answers, in the order of the requests───┘
//! ```
//!
//! While the window is closed, no request is taken from openraft, so its next one has all entries that came meanwhile.
//! A near follower gets one append at a time: its sync takes longer than the way, and more messages would only cost CPU.
//!
//! The rules are in docs/internals/appends.md:
//!   - AP1: openraft hears only of entries that the follower has acknowledged;     [`AppendStream::next`]
//!   - AP4: one append is always allowed, so no range waits for another.           [`AppendStream::is_open`]

use std::time::Duration;

use futures::stream::{BoxStream, FuturesOrdered};
use futures::{FutureExt as _, StreamExt as _};
use openraft::EntryPayload;
use openraft::errors::RPCError;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use proto::BoxFuture;

use super::Peer;
use crate::config::DISTANT_ROUND_TRIP;
use crate::planted::Bug;
use crate::raft::commit_notifier::CommitNotifier;
use crate::raft::follower_nodes::Charge;
use crate::raft::types::{RaftEntry, RaftLogId, RaftVote, Types};

base::threshold! {
    /// A leader sends a follower no further append while this many bytes of entries are in flight.
    WINDOW_BYTES: usize = 4 << 20, Bytes "raft.window_bytes", drawn 512..=(64 << 10);
}

/// The most appends in flight to one follower. A range whose quorum is near makes far more entries in a long round trip.
const APPENDS_MAX: usize = 64;
/// About what an entry takes in a message, without its writes.
const ENTRY_OVERHEAD_BYTES: usize = 32;

/// The answer to an append, for openraft.
pub(super) type Answer = Result<AppendResult<Types>, RPCError<Types>>;

/// One session of openraft's replication. It ends with the first answer that is no full success, and cancels the
/// appends that are in flight then.
pub(super) struct AppendStream<'p> {
    peer: &'p mut Peer,
    option: RPCOption,
    /// `None` after the last one.
    requests: Option<BoxStream<'static, AppendEntriesRequest<Types>>>,
    in_flight: FuturesOrdered<BoxFuture<'static, Finished>>,
    bytes_in_flight: usize,
    /// A request without entries, which waits until the entries before it are acknowledged.
    notice: Option<AppendEntriesRequest<Types>>,
    /// The follower has accepted entries of this session, so the next ones will fit.
    is_confirmed: bool,
}

/// An append that has ended.
struct Finished {
    answer: Answer,
    last: Option<(RaftVote, RaftLogId)>,
    charge: Charge,
}

impl<'p> AppendStream<'p> {
    /// Sends the requests while the stream of their answers is polled.
    pub(super) fn answers(
        peer: &'p mut Peer,
        requests: BoxStream<'static, AppendEntriesRequest<Types>>,
        option: RPCOption,
    ) -> BoxStream<'p, Answer> {
        let stream = AppendStream {
            peer,
            option,
            requests: Some(requests),
            in_flight: FuturesOrdered::new(),
            bytes_in_flight: 0,
            notice: None,
            is_confirmed: false,
        };
        Box::pin(futures::stream::unfold(stream, AppendStream::step))
    }

    fn step(mut self) -> BoxFuture<'p, Option<(Answer, AppendStream<'p>)>> {
        Box::pin(async move {
            let answer = self.next().await?;
            Some((answer, self))
        })
    }

    async fn next(&mut self) -> Option<Answer> {
        loop {
            let is_due = self.in_flight.is_empty();
            if let Some(notice) = self.notice.take_if(|_| is_due) {
                let prev = notice.prev_log_id;
                let option = self.option.clone();
                let answer = RaftNetworkV2::<Types>::append_entries(&mut *self.peer, notice, option).await;
                // In a confirmed session, a success would only repeat the last answer.
                if !self.continues(&answer, prev) || !self.is_confirmed {
                    return Some(answer);
                }
            }
            let is_open = self.is_open();
            let Some(requests) = self.requests.as_mut().filter(|_| is_open) else {
                let finished = self.in_flight.next().await?;
                return Some(self.finish(finished));
            };
            let request = tokio::select! {
                biased;
                Some(finished) = self.in_flight.next() => return Some(self.finish(finished)),
                request = requests.next() => request,
            };
            match request {
                None => self.requests = None,
                Some(request) if !request.entries.is_empty() => self.send(request),
                Some(request) if !is_due && self.peer.bugs.has(Bug::AcknowledgeInFlight) => {
                    return Some(Ok(Ok(request.prev_log_id)));
                }
                Some(request) => self.notice = Some(request),
            }
        }
    }

    /// Whether one more append may be sent.
    fn is_open(&self) -> bool {
        let is_distant = |round_trip: Duration| round_trip >= DISTANT_ROUND_TRIP.get();
        self.in_flight.is_empty()
            || (self.is_confirmed
                && self.in_flight.len() < APPENDS_MAX
                && self.bytes_in_flight < WINDOW_BYTES.get()
                && self.peer.follower.has_budget()
                && self.peer.transport.round_trip(self.peer.node).is_some_and(is_distant))
    }

    fn send(&mut self, request: AppendEntriesRequest<Types>) {
        // The entries carry the commit index too.
        self.notice = None;
        let charge = self.peer.follower.charge(request.entries.iter().map(bytes_of).sum());
        self.bytes_in_flight += charge.bytes;
        let last = CommitNotifier::last_of(&request);
        let is_pipelined = !self.in_flight.is_empty();
        if is_pipelined {
            base::sometimes!("an append was pipelined");
        }
        let sending = self.peer.send_entries(request, is_pipelined);
        self.in_flight.push_back(Box::pin(sending.map(move |answer| Finished { answer, last, charge })));
    }

    fn finish(&mut self, Finished { answer, last, charge }: Finished) -> Answer {
        self.bytes_in_flight -= charge.bytes;
        self.is_confirmed = self.continues(&answer, last.map(|(_, id)| id));
        if self.is_confirmed && self.in_flight.is_empty() {
            self.peer.commit_notifier.answered(last);
        }
        answer
    }

    /// Whether the follower has accepted everything up to `last`. If not, ends the session.
    fn continues(&mut self, answer: &Answer, last: Option<RaftLogId>) -> bool {
        let is_accepted = matches!(answer, Ok(Ok(upto)) if *upto == last);
        if !is_accepted {
            self.requests = None;
            self.notice = None;
            self.in_flight = FuturesOrdered::new();
        }
        is_accepted
    }
}

fn bytes_of(entry: &RaftEntry) -> usize {
    let EntryPayload::Normal(proposal) = &entry.payload else { return ENTRY_OVERHEAD_BYTES };
    ENTRY_OVERHEAD_BYTES + proposal.0.commands.iter().map(|command| command.byte_len()).sum::<usize>()
}
