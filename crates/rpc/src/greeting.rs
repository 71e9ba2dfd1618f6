//! The greeting: the first packet in each direction of a connection.
//!
//! ```text
//!   frame 1   Hello      `protocol` is the sender's minimum version
//!   frame 2   Versions
//!   frame 3   max_offset
//!   frame 4   locality
//!   frame 5   flags
//!   frame 6   for_pings  only if it is true
//! ```
//!
//! Two nodes exchange it before they have agreed on a version, so these frames never change. A later release may
//! add frames of the kind `Hello`, which this one ignores. A binary before version 8 sends fewer, and is refused.

use std::io;
use std::time::Duration;

use base::version::Version;
use proto::wire::message::{decode, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::node_directory::NodeEntry;
use crate::packet::{self, Frame, Kind, malformed};
use crate::versions::Versions;

/// Who the sender is, and what it knows.
#[derive(Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The oldest version that the sender speaks.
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
    /// The sender's `--max-offset`.
    pub max_offset: Option<Duration>,
    /// The sender's `--locality`.
    pub locality: Vec<(String, String)>,
    /// The sender's [`Parts::flags`](crate::Parts::flags).
    pub flags: Vec<(String, String)>,
    /// The sender has withdrawn, so this connection carries only pings.
    pub for_pings: bool,
}

impl Greeting {
    /// The packet. For `remembered`, see [`packet::greeting`].
    pub fn to_packet(&self, remembered: u64) -> Vec<u8> {
        let mut frames = vec![encode(&self.hello), encode(&self.versions), encode(&self.max_offset)];
        frames.extend([encode(&self.locality), encode(&self.flags)]);
        frames.extend(self.for_pings.then(|| encode(&true)));
        packet::greeting(Kind::Hello, &frames.iter().map(Vec::as_slice).collect::<Vec<_>>(), remembered)
    }

    /// Reads the frames of the first packet. A refusal is an error of the kind `PermissionDenied`.
    pub fn from_frames(frames: &[Frame]) -> io::Result<Greeting> {
        match frames {
            [Frame { kind: Kind::Hello, body, .. }, rest @ ..] => {
                let hello: Hello = decode(body).map_err(io::Error::other)?;
                Ok(Greeting {
                    versions: decode_frame(rest, 0)?.unwrap_or(Versions::only(hello.protocol)),
                    max_offset: decode_frame(rest, 1)?.unwrap_or_default(),
                    locality: decode_frame(rest, 2)?.unwrap_or_default(),
                    flags: decode_frame(rest, 3)?.unwrap_or_default(),
                    for_pings: decode_frame(rest, 4)?.unwrap_or_default(),
                    hello,
                })
            }
            [Frame { kind: Kind::Refusal, body, .. }, ..] => {
                let why = String::from_utf8_lossy(body).into_owned();
                Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
            }
            _ => Err(malformed("no greeting")),
        }
    }
}

fn decode_frame<T: DeserializeOwned>(frames: &[Frame], index: usize) -> io::Result<Option<T>> {
    frames.get(index).map(|frame| decode(&frame.body).map_err(io::Error::other)).transpose()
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
            let outbox = Outbox::new();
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
            let (_, ours) = packet::read(&mut &greeting.to_packet(0)[..]).await.expect("a packet");
            assert_eq!((&ours[0], ours[1].kind), (&frames[0], Kind::Hello));
        }
    }

    #[tokio::test]
    async fn the_later_frames_of_a_greeting_keep_their_bytes() {
        let me = NodeEntry { node: base::NodeId(1), addr: String::new(), process: base::ProcessId(1) };
        let pairs = |key: &str, value: &str| vec![(key.to_owned(), value.to_owned())];
        let greeting = Greeting {
            hello: Hello { protocol: Version::INITIAL, cluster: 1, me, physical: 1, directory: Vec::new() },
            versions: Versions::only(Version::INITIAL),
            max_offset: Some(Duration::new(2, 3)),
            locality: pairs("z", "a"),
            flags: pairs("f", "1"),
            for_pings: true,
        };
        let (_, frames) = packet::read(&mut &greeting.to_packet(0)[..]).await.expect("a packet");
        let later: Vec<&[u8]> = frames[2..].iter().map(|frame| &frame.body[..]).collect();
        assert_eq!(later, [&[1, 2, 3][..], &[1, 1, b'z', 1, b'a'], &[1, 1, b'f', 1, b'1'], &[1]]);
        let read = Greeting::from_frames(&frames).expect("a greeting");
        assert_eq!(
            (read.max_offset, read.locality, read.flags),
            (greeting.max_offset, greeting.locality, greeting.flags)
        );
        let for_pings = |count: usize| Greeting::from_frames(&frames[..count]).expect("a greeting").for_pings;
        assert_eq!((for_pings(5), for_pings(6)), (false, true));
    }
}
