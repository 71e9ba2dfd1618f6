//! Raft messages for tests.

use openraft::raft::VoteRequest;

use super::codec::log_id_to;
use super::network::{Message, Reply, Request, Response};
use super::types::RaftVote;

/// A vote request of a candidate whose log is longer than any other.
pub(crate) fn vote_request(term: u64, node: u64) -> Message {
    let last = log_id_to(proto::wire::replication::LogId { term: term - 1, index: 1_000_000 });
    Message(Request::Vote(VoteRequest::new(RaftVote::new(term, node), Some(last)), false))
}

/// Whether the vote was granted.
pub(crate) fn granted(reply: Reply) -> bool {
    match reply.0 {
        Response::Vote(vote) => vote.vote_granted,
        _ => false,
    }
}

/// The same from the target of a leadership transfer. Voters grant it although they have a leader of the term before.
pub(crate) fn vote_in_transfer(node: base::NodeId, term: u64) -> Message {
    let mut message = vote_request(term, node.0);
    if let Request::Vote(_, transfer) = &mut message.0 {
        *transfer = true;
    }
    message
}
