//! The encoding of [`Message`] and [`Reply`].
//!
//! Entries, applied states and descriptors are in their durable encodings, the rest is encoded by
//! `proto::wire::message`.

use base::NodeId;
use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderError, TransferLeaderRequest, VoteRequest,
    VoteResponse,
};
use proto::RangeDescriptor;
use proto::wire::message::{decode, encode};
use proto::wire::replication::{Applied, Entry, LogId, Vote};
use proto::wire::{Durable, WireError};
use serde::{Deserialize, Serialize};

use super::codec::{entry_from, entry_to, log_id_from, log_id_to, vote_from, vote_to};
use super::network::{Appended, Head, Message, Piece, Reply, Request, Response};
use super::types::Types;

#[derive(Serialize, Deserialize)]
enum Sent {
    Append(SentAppend),
    Vote { vote: Vote, last: Option<LogId>, transfer: bool },
    PreVote { vote: Vote, last: Option<LogId> },
    Transfer { vote: Vote, to: u64, last: Option<LogId> },
    Piece { id: u64, number: u64, writes: Bytes },
    Snapshot { vote: Vote, id: u64, pieces: u64, applied: Bytes, descriptor: Bytes },
    Here(NodeId),
    Which(NodeId),
    LogLost,
    Pipelined(SentAppend),
}

#[derive(Serialize, Deserialize)]
struct SentAppend {
    vote: Vote,
    prev: Option<LogId>,
    entries: Vec<Bytes>,
    committed: Option<LogId>,
    quiescent: bool,
}

impl SentAppend {
    fn new(request: &AppendEntriesRequest<Types>, quiescent: bool) -> SentAppend {
        SentAppend {
            vote: vote_from(&request.vote),
            prev: request.prev_log_id.as_ref().map(log_id_from),
            entries: request.entries.iter().map(|entry| entry_from(entry).encode().into()).collect(),
            committed: request.leader_commit.as_ref().map(log_id_from),
            quiescent,
        }
    }

    fn into_request(
        self,
        variant: fn(AppendEntriesRequest<Types>, bool) -> Request,
    ) -> Result<Request, WireError> {
        let entry = |bytes: Bytes| entry_to(Entry::decode_shared(bytes)?).map_err(malformed);
        let request = AppendEntriesRequest {
            vote: vote_to(self.vote),
            prev_log_id: self.prev.map(log_id_to),
            entries: self.entries.into_iter().map(entry).collect::<Result<_, WireError>>()?,
            leader_commit: self.committed.map(log_id_to),
        };
        Ok(variant(request, self.quiescent))
    }
}

#[derive(Serialize, Deserialize)]
enum Answered {
    Success,
    Partial(Option<LogId>),
    Conflict,
    HigherVote(Vote),
    Vote { vote: Vote, last: Option<LogId>, granted: bool },
    Transferring,
    VoteChanged { expected: Vote, actual: Vote },
    LogNotFlushed { expected: Option<LogId>, actual: Option<LogId> },
    Piece(bool),
    Snapshot(Vote),
    Range(Bytes),
    LogLost,
    Unapplied,
}

fn malformed(why: String) -> WireError {
    WireError::Malformed { what: "message of a replica", why }
}

impl Message {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        let id = |id: &Option<_>| id.as_ref().map(log_id_from);
        encode(&match &self.0 {
            Request::Append(r, quiescent) => Sent::Append(SentAppend::new(r, *quiescent)),
            Request::Pipelined(r, quiescent) => Sent::Pipelined(SentAppend::new(r, *quiescent)),
            Request::Vote(r, transfer) => {
                Sent::Vote { vote: vote_from(&r.vote), last: id(&r.last_log_id), transfer: *transfer }
            }
            Request::PreVote(r) => Sent::PreVote { vote: vote_from(&r.vote), last: id(&r.last_log_id) },
            Request::Transfer(r) => Sent::Transfer {
                vote: vote_from(r.from_leader()),
                to: *r.to_node_id(),
                last: r.last_log_id().map(log_id_from),
            },
            Request::Piece(Piece { id, number, writes }) => {
                Sent::Piece { id: *id, number: *number, writes: writes.clone() }
            }
            Request::Snapshot(vote, head) => Sent::Snapshot {
                vote: vote_from(vote),
                id: head.id,
                pieces: head.pieces,
                applied: head.applied.encode().into(),
                descriptor: head.descriptor.encode().into(),
            },
            Request::Here(node) => Sent::Here(*node),
            Request::Which(node) => Sent::Which(*node),
            Request::LogLost => Sent::LogLost,
        })
    }

    /// The inverse of [`Message::encode`].
    ///
    /// # Errors
    /// If the bytes are no message.
    pub fn decode(bytes: &[u8]) -> Result<Message, WireError> {
        let id = |id: Option<LogId>| id.map(log_id_to);
        Ok(Message(match decode(bytes)? {
            Sent::Append(append) => append.into_request(Request::Append)?,
            Sent::Pipelined(append) => append.into_request(Request::Pipelined)?,
            Sent::Vote { vote, last, transfer } => {
                Request::Vote(VoteRequest::new(vote_to(vote), id(last)), transfer)
            }
            Sent::PreVote { vote, last } => Request::PreVote(VoteRequest::new(vote_to(vote), id(last))),
            Sent::Transfer { vote, to, last } => {
                Request::Transfer(TransferLeaderRequest::new(vote_to(vote), to, id(last)))
            }
            Sent::Piece { id, number, writes } => Request::Piece(Piece { id, number, writes }),
            Sent::Snapshot { vote, id, pieces, applied, descriptor } => {
                let (applied, descriptor) =
                    (Applied::decode(&applied)?, RangeDescriptor::decode(&descriptor)?);
                Request::Snapshot(vote_to(vote), Head { id, pieces, applied, descriptor, claim: None })
            }
            Sent::Here(node) => Request::Here(node),
            Sent::Which(node) => Request::Which(node),
            Sent::LogLost => Request::LogLost,
        }))
    }
}

impl Reply {
    /// Encodes the reply.
    pub fn encode(&self) -> Vec<u8> {
        let id = |id: &Option<_>| id.as_ref().map(log_id_from);
        encode(&match &self.0 {
            Response::Append(Appended::Success) => Answered::Success,
            Response::Append(Appended::Partial(upto)) => Answered::Partial(id(upto)),
            Response::Append(Appended::Conflict) => Answered::Conflict,
            Response::Append(Appended::HigherVote(vote)) => Answered::HigherVote(vote_from(vote)),
            Response::Vote(r) => {
                Answered::Vote { vote: vote_from(&r.vote), last: id(&r.last_log_id), granted: r.vote_granted }
            }
            Response::Transfer(Ok(())) => Answered::Transferring,
            Response::Transfer(Err(TransferLeaderError::VoteChanged { expected, actual })) => {
                Answered::VoteChanged { expected: vote_from(expected), actual: vote_from(actual) }
            }
            Response::Transfer(Err(TransferLeaderError::LogNotFlushed { expected, actual })) => {
                Answered::LogNotFlushed { expected: id(expected), actual: id(actual) }
            }
            Response::Piece(taken) => Answered::Piece(*taken),
            Response::Snapshot(r) => Answered::Snapshot(vote_from(&r.vote)),
            Response::Range(range) => Answered::Range(range.encode().into()),
            Response::LogLost => Answered::LogLost,
            Response::Unapplied => Answered::Unapplied,
        })
    }

    /// The inverse of [`Reply::encode`].
    ///
    /// # Errors
    /// If the bytes are no reply.
    pub fn decode(bytes: &[u8]) -> Result<Reply, WireError> {
        let id = |id: Option<LogId>| id.map(log_id_to);
        let append = |answer: Appended| Response::Append(answer);
        Ok(Reply(match decode(bytes)? {
            Answered::Success => append(Appended::Success),
            Answered::Partial(upto) => append(Appended::Partial(id(upto))),
            Answered::Conflict => append(Appended::Conflict),
            Answered::HigherVote(vote) => append(Appended::HigherVote(vote_to(vote))),
            Answered::Vote { vote, last, granted } => {
                Response::Vote(VoteResponse::new(vote_to(vote), id(last), granted))
            }
            Answered::Transferring => Response::Transfer(Ok(())),
            Answered::VoteChanged { expected, actual } => {
                let (expected, actual) = (vote_to(expected), vote_to(actual));
                Response::Transfer(Err(TransferLeaderError::VoteChanged { expected, actual }))
            }
            Answered::LogNotFlushed { expected, actual } => {
                let (expected, actual) = (id(expected), id(actual));
                Response::Transfer(Err(TransferLeaderError::LogNotFlushed { expected, actual }))
            }
            Answered::Piece(taken) => Response::Piece(taken),
            Answered::Snapshot(vote) => Response::Snapshot(SnapshotResponse::new(vote_to(vote))),
            Answered::Range(range) => Response::Range(RangeDescriptor::decode(&range)?),
            Answered::LogLost => Response::LogLost,
            Answered::Unapplied => Response::Unapplied,
        }))
    }
}

#[cfg(test)]
mod tests {
    use golden::messages::Recorded;

    use super::*;

    #[test]
    fn messages_of_version_4_keep_their_bytes() {
        let mut recorded = Recorded::read("testdata/messages-4.txt");
        for sent in recorded.check("message", decode::<Sent>, encode) {
            let message = Message::decode(&encode(&sent)).expect("a message");
            assert_eq!(message.encode(), encode(&sent));
            if matches!(sent, Sent::Append(_)) {
                // A pipelined append differs only in the number of its variant.
                let mut bytes = encode(&sent);
                bytes[0] = 9;
                let pipelined = Message::decode(&bytes).expect("a message");
                assert_eq!(pipelined.encode(), bytes);
            }
        }
        for answered in recorded.check("reply", decode::<Answered>, encode) {
            let reply = Reply::decode(&encode(&answered)).expect("a reply");
            assert_eq!(reply.encode(), encode(&answered));
        }
        recorded.has_variants::<Sent>(&["LogLost", "Pipelined"]);
        recorded.has_variants::<Answered>(&["LogLost", "Unapplied"]);
    }

    #[test]
    fn messages_of_version_5_keep_their_bytes() {
        assert_eq!(Message(Request::LogLost).encode(), [8]);
        assert_eq!(Reply(Response::LogLost).encode(), [11]);
        assert_eq!(Reply(Response::Unapplied).encode(), [12]);
    }
}
