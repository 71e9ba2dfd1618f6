//! The greeting: the first packet in each direction of a connection.
//!
//! ```text
//!   frame 1   Hello      all releases. `protocol` is the sender's minimum version
//!   frame 2   Versions   absent from a node of the first release, which also ignores it
//!   frame 3   max_offset absent from a node before version 6, which also ignores it
//!   frame 4   locality   since version 8, and from a node of version 7 with a region. Older nodes ignore it
//!   frame 5   flags      since version 8. Older nodes ignore it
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
    /// The sender's `--locality`, if it tells it.
    pub locality: Option<Vec<(String, String)>>,
    /// The sender's [`Parts::flags`](crate::Parts::flags), if it tells them.
    pub flags: Vec<(String, String)>,
    /// The sender has withdrawn, so this connection carries only pings.
    pub for_pings: bool,
}

impl Greeting {
    /// The packet. For `remembered`, see [`packet::greeting`].
    pub fn to_packet(&self, remembered: u64) -> Vec<u8> {
        let mut frames = vec![encode(&self.hello), encode(&self.versions), encode(&self.max_offset)];
        if let Some(locality) = &self.locality {
            frames.extend([encode(locality), encode(&self.flags)]);
            frames.extend(self.for_pings.then(|| encode(&true)));
        }
        packet::greeting(Kind::Hello, &frames.iter().map(Vec::as_slice).collect::<Vec<_>>(), remembered)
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
                let locality =
                    rest.get(2).map(|frame| decode(&frame.body)).transpose().map_err(io::Error::other)?;
                let flags = match rest.get(3) {
                    Some(frame) => decode(&frame.body).map_err(io::Error::other)?,
                    None => Vec::new(),
                };
                let for_pings = match rest.get(4) {
                    Some(frame) => decode(&frame.body).map_err(io::Error::other)?,
                    None => false,
                };
                Ok(Greeting { hello, versions, max_offset, locality, flags, for_pings })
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

    #[tokio::test]
    async fn the_later_frames_of_a_greeting_keep_their_bytes() {
        let me = NodeEntry { node: base::NodeId(1), addr: String::new(), process: base::ProcessId(1) };
        let pairs = |key: &str, value: &str| vec![(key.to_owned(), value.to_owned())];
        let greeting = Greeting {
            hello: Hello { protocol: Version::INITIAL, cluster: 1, me, physical: 1, directory: Vec::new() },
            versions: Versions::only(Version::INITIAL),
            max_offset: Some(Duration::new(2, 3)),
            locality: Some(pairs("z", "a")),
            flags: pairs("f", "1"),
            for_pings: true,
        };
        let (_, frames) = packet::read(&mut &greeting.to_packet(0)[..]).await.expect("a packet");
        let later: Vec<&[u8]> = frames[2..].iter().map(|frame| &frame.body[..]).collect();
        assert_eq!(later, [&[1, 2, 3][..], &[1, 1, b'z', 1, b'a'], &[1, 1, b'f', 1, b'1'], &[1]]);
        let told = |count: usize| {
            let read = Greeting::from_frames(&frames[..count]).expect("a greeting");
            (read.locality, read.flags)
        };
        assert_eq!(told(3), (None, Vec::new()));
        assert_eq!(told(4), (Some(pairs("z", "a")), Vec::new()));
        assert_eq!(told(5), (Some(pairs("z", "a")), pairs("f", "1")));
        let for_pings = |count: usize| Greeting::from_frames(&frames[..count]).expect("a greeting").for_pings;
        assert_eq!((for_pings(5), for_pings(6)), (false, true));
    }
}
