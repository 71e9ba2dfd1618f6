//! [`Feedback`]: the status that a client sends during a stream.

use bytes::Buf as _;
use datum::error::sqlstate;
use datum::{Error, Result};

const STATUS_BYTES: usize = 33;

/// A Standby Status Update.
pub struct Feedback {
    /// What the client has written, flushed and applied.
    pub positions: [u64; 3],
    /// The client waits for a keepalive.
    pub wants_reply: bool,
}

impl Feedback {
    /// `None` for the feedback of a hot standby, which means nothing here.
    ///
    /// # Errors
    /// 08P01 for any other message.
    pub fn parse(message: &[u8]) -> Result<Option<Feedback>> {
        match message {
            [b'r', status @ ..] if status.len() >= STATUS_BYTES => {
                let mut status = status;
                let positions = [status.get_u64(), status.get_u64(), status.get_u64()];
                // The client's clock.
                status.advance(8);
                Ok(Some(Feedback { positions, wants_reply: status.get_u8() != 0 }))
            }
            [b'h', ..] => Ok(None),
            _ => Err(Error::new(sqlstate::PROTOCOL_VIOLATION, "invalid message of a replication client")),
        }
    }
}
