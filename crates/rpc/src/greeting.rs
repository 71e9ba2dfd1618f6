//! The greeting: the first packet in each direction of a connection.
//!
//! ```text
//!   frame 1   Hello      all releases. `protocol` is the sender's minimum version
//!   frame 2   Versions   absent from a node of the first release, which also ignores it
//!   frame 3   max_offset absent from a node before version 6, which also ignores it
//!   frame 4   locality   only from a node with a region, since version 7. Older nodes ignore it
//! ```
//!
//! Two nodes exchange it before they have agreed on a version, so these frames never change. A later release may
//! add frames of the kind `Hello`, which this one ignores.

use std::io;
use std::time::Duration;

use base::version::Version;
use proto::wire::message::{decode, encode};
use serde::{Deserialize, Serialize};

use crate::node_directory::NodeEntry;
use crate::packet::{self, Frame, Kind, malformed};
use crate::versions::Versions;

/// Who the sender is, and what it knows.
#[derive(Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The oldest version that the sender speaks. A node of the first release accepts only its own.
    pub protocol: Version,
    pub cluster: u128,
    pub me: NodeEntry,
    /// The physical clock of the sender.
    pub physical: u64,
    pub directory: Vec<NodeEntry>,
}

/// The first packet of a connection, in which a node says who it is and which versions it has.
pub(crate) struct Greeting {
    pub hello: Hello,
    pub versions: Versions,
    /// The sender's `--max-offset`, if it tells it.
    pub max_offset: Option<Duration>,
    /// The sender's `--locality`, if that has a region.
    pub locality: Vec<(String, String)>,
}

impl Greeting {
    /// The packet. For `remembered`, see [`packet::greeting`].
    pub fn to_packet(&self, remembered: u64) -> Vec<u8> {
        let frames =
            [encode(&self.hello), encode(&self.versions), encode(&self.max_offset), encode(&self.locality)];
        let count = frames.len() - usize::from(self.locality.is_empty());
        packet::greeting(Kind::Hello, &frames.each_ref().map(Vec::as_slice)[..count], remembered)
    }

    /// Reads the frames of the first packet. A refusal is an error of the kind `PermissionDenied`.
    pub fn from_frames(frames: &[Frame]) -> io::Result<Greeting> {
        match frames {
            [Frame { kind: Kind::Hello, body, .. }, rest @ ..] => {
                let hello: Hello = decode(body).map_err(io::Error::other)?;
                let versions = match rest.first() {
                    Some(frame) => decode(&frame.body).map_err(io::Error::other)?,
                    None => Versions::only(hello.protocol),
                };
                let max_offset = match rest.get(1) {
                    Some(frame) => decode(&frame.body).map_err(io::Error::other)?,
                    None => None,
                };
                let locality = match rest.get(2) {
                    Some(frame) => decode(&frame.body).map_err(io::Error::other)?,
                    None => Vec::new(),
                };
                Ok(Greeting { hello, versions, max_offset, locality })
            }
            [Frame { kind: Kind::Refusal, body, .. }, ..] => {
                let why = String::from_utf8_lossy(body).into_owned();
                Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
            }
            _ => Err(malformed("no greeting")),
        }
    }
}

#[cfg(test)]
mod tests {
    use golden::messages::Recorded;

    use super::*;
    use crate::network::PREFACE;
    use crate::outbox::Outbox;
    use crate::packet::seal;

    #[tokio::test]
    async fn packets_and_greetings_keep_their_bytes() {
        let mut recorded = Recorded::read("testdata/messages.txt");
        recorded.take("preface")[0].expect("the first bytes of a connection", &PREFACE);
        recorded.check("hello", decode::<Hello>, encode);
        recorded.check("directory", decode::<Vec<NodeEntry>>, encode);
        recorded.check("versions", decode::<Versions>, encode);
        for line in recorded.take("packet") {
            let (clock, frames) = packet::read(&mut &line.bytes[..]).await.expect("a packet");
            let outbox = Outbox::new(Version::INITIAL);
            frames.iter().for_each(|frame| outbox.push(frame.kind, frame.id, &frame.body));
            let mut again = outbox.take().await;
            seal(&mut again, clock);
            let frames: Vec<String> =
                frames.iter().map(|frame| format!("{:?} {}", frame.kind, frame.id)).collect();
            line.expect(&format!("clock {}.{}: {}", clock.wall, clock.logical, frames.join(", ")), &again);
        }
        for line in recorded.take("greeting") {
            let (_, frames) = packet::read(&mut &line.bytes[..]).await.expect("a packet");
            let greeting = Greeting::from_frames(&frames).expect("a greeting");
            assert_eq!(greeting.versions, Versions::only(Version::INITIAL));
            // The first release reads the first frame, and refuses a packet with a kind that it does not know.
            let (_, ours) = packet::read(&mut &greeting.to_packet(0)[..]).await.expect("a packet");
            assert_eq!((&ours[0], ours[1].kind), (&frames[0], Kind::Hello));
        }
    }
}
