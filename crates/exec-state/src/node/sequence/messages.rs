//! What gateways and the sequence server tell each other, and the record that names that node.

use base::NodeId;
use base::encoding::{put_u64, take_u64};
use bytes::Bytes;
use datum::Result;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};

use super::record::{Block, Definition, SequenceState};
use crate::basics::error::corrupt;

/// A request to the sequence server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Up to so many values, for calls that wait.
    Take(Definition, u64),
    /// A block of up to so many values, for calls that need no order.
    Reserve(Definition, u64),
    /// setval on the sequence with this counter.
    Set(u32, SequenceState),
    /// The state.
    Look(Definition),
}

impl Request {
    pub(super) fn counter(&self) -> u32 {
        match self {
            Request::Take(of, _) | Request::Reserve(of, _) | Request::Look(of) => of.counter,
            Request::Set(counter, _) => *counter,
        }
    }
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// `None` if the sequence is used up.
    Values(Option<Block>),
    /// The state after the request.
    State(SequenceState),
    /// The node is not the server, or cannot work now. It has set no state.
    NotServing,
    /// An SQLSTATE and a message.
    Failed(String, String),
}

/// Why there is no [`Reply`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoReply {
    /// The request has no effect.
    NotSent,
    /// The request may have arrived.
    Lost,
}

/// Carries requests to other nodes.
pub trait SequencePeers: Send + Sync {
    /// Calls [`super::Sequences::answer`] at another node, at most once.
    fn ask(
        &self,
        node: NodeId,
        term: u64,
        request: Request,
    ) -> BoxFuture<'_, std::result::Result<Reply, NoReply>>;
}

/// The first byte of a stored [`Appointment`].
const FORMAT: u8 = 1;

/// Which node is the sequence server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Appointment {
    /// Grows with each change.
    pub term: u64,
    /// `None` before the first server, and after one has resigned.
    pub node: Option<NodeId>,
}

impl Appointment {
    pub fn encode(self) -> Bytes {
        let mut out = vec![FORMAT];
        put_u64(&mut out, self.term);
        if let Some(node) = self.node {
            put_u64(&mut out, node.0);
        }
        out.into()
    }

    pub fn decode(stored: Option<Bytes>) -> Result<Appointment> {
        let Some(bytes) = stored else { return Ok(Appointment::default()) };
        let read = || {
            let mut rest = bytes.strip_prefix(&[FORMAT])?;
            let term = take_u64(&mut rest).ok()?;
            let node = if rest.is_empty() { None } else { Some(NodeId(take_u64(&mut rest).ok()?)) };
            rest.is_empty().then_some(Appointment { term, node })
        };
        read().ok_or_else(|| corrupt("the record of the sequence server has an unknown format"))
    }
}

#[cfg(test)]
mod tests {
    use proto::wire::message::encode;

    use super::*;

    #[test]
    fn an_appointment_keeps_its_bytes() {
        assert_eq!(catalog::keys::sequence_server().as_bytes(), b"\x02aq\0\0\0\0");
        let stored = Bytes::from_static(b"\x01\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x03");
        for (length, node) in [(17, Some(NodeId(3))), (9, None)] {
            let appointment = Appointment { term: 7, node };
            assert_eq!(Appointment::decode(Some(stored.slice(..length))).expect("reads"), appointment);
            assert_eq!(appointment.encode(), stored.slice(..length));
        }
        assert_eq!(Appointment::decode(Some(stored.slice(..12))).map_err(|e| e.code()), Err("XX001"));
    }

    #[test]
    fn messages_keep_their_bytes() {
        let of = Definition { id: 1, counter: 2, start: 3, increment: -1, min: 0, max: 4, cycle: true };
        let state = SequenceState { last: 5, called: true };
        assert_eq!(encode(&Request::Take(of, 9)), [0, 1, 2, 6, 1, 0, 8, 1, 9]);
        assert_eq!(encode(&Request::Reserve(of, 9)), [1, 1, 2, 6, 1, 0, 8, 1, 9]);
        assert_eq!(encode(&Request::Set(2, state)), [2, 2, 10, 1]);
        assert_eq!(encode(&Request::Look(of)), [3, 1, 2, 6, 1, 0, 8, 1]);
        assert_eq!(encode(&Reply::Values(Some(Block { next: 3, left: 2, increment: 1 }))), [0, 1, 6, 2, 2]);
        assert_eq!(encode(&Reply::State(state)), [1, 10, 1]);
        assert_eq!(encode(&Reply::NotServing), [2]);
        assert_eq!(encode(&Reply::Failed("a".into(), "b".into())), [3, 1, b'a', 1, b'b']);
    }
}
