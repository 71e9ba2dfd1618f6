//! Packets on a connection between two nodes.
//!
//! ```text
//!   length · checksum · clock · frame…            what the outbox had when the packet was sent
//!     4         4        12      kind · id · length · body
//!                                  1     8      4
//! ```
//!
//! The clock is the sender's HLC. If it is more than max_offset ahead of the receiver's physical clock, the receiver
//! refuses the packet before it uses any frame (T12). Greetings have the clock zero, which is never refused: they carry
//! physical clock readings instead.

use std::io;

use bytes::Bytes;
use hybrid_clock::Timestamp;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// A greater length means that the data is not a packet.
const PACKET_BYTES_MAX: usize = 512 << 20;
/// Length and checksum.
const HEAD: usize = 8;
const CLOCK: usize = Timestamp::ENCODED_LEN;
const FRAME_HEAD: usize = 13;

/// The body of a ping that asks for frames of the kind [`Kind::Callers`].
pub(crate) const ASK_FOR_CALLERS: &[u8] = &[1];
/// The body of a ping that asks for frames of the kind [`Kind::Compressed`].
pub(crate) const ASK_FOR_COMPRESSION: &[u8] = &[2];
/// Smaller packets would gain little, and larger ones would keep a worker for too long.
const COMPRESSED_BYTES: std::ops::RangeInclusive<usize> = 1 << 10..=1 << 20;
/// The fastest of zstd's regular levels.
const COMPRESSION_LEVEL: i32 = 1;

/// The kind of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    /// The greeting, the first frame in each direction.
    Hello = 1,
    /// Refuses a greeting and says why.
    Refusal = 2,
    /// A request.
    Call = 3,
    /// The answer to a call.
    Answer = 4,
    /// The caller no longer waits for the answer.
    Cancel = 5,
    /// Asks for the physical clock. The id is the sender's physical clock.
    Ping = 6,
    /// The answer to a ping: the physical clock of the other side, and its [`crate::Condition`].
    Pong = 7,
    /// Addresses of nodes.
    NodeDirectory = 8,
    /// The versions of the sender have changed.
    Versions = 9,
    /// The nodes that have a connection to the sender. Only after [`ASK_FOR_CALLERS`].
    Callers = 10,
    /// The next bytes of a large call, or in the other direction of a large answer.
    Fragment = 11,
    /// The bytes that complete such a message.
    LastFragment = 12,
    /// Acknowledges one fragment of either kind.
    FragmentAck = 13,
    /// Its body is a sequence of frames: calls and posts, or in the other direction answers. One task handles all calls,
    /// and answers each as soon as it ends.
    Batch = 14,
    /// A message without an answer. Only in a batch.
    Post = 15,
    /// The only frame of its packet. Its body is a sequence of frames, compressed by zstd, and its id is their length.
    Compressed = 16,
}

impl Kind {
    fn of(number: u8) -> io::Result<Kind> {
        use Kind::*;
        let all = [
            Hello,
            Refusal,
            Call,
            Answer,
            Cancel,
            Ping,
            Pong,
            NodeDirectory,
            Versions,
            Callers,
            Fragment,
            LastFragment,
            FragmentAck,
            Batch,
            Post,
            Compressed,
        ];
        all.into_iter().find(|kind| *kind as u8 == number).ok_or_else(|| malformed("a frame of unknown kind"))
    }
}

/// One part of a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub kind: Kind,
    /// The id of the call.
    pub id: u64,
    pub body: Bytes,
}

pub(crate) fn malformed(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.to_owned())
}

/// Appends a frame to a packet, which is empty before its first frame.
pub(crate) fn add_frame(packet: &mut Vec<u8>, kind: Kind, id: u64, body: &[u8]) {
    if packet.is_empty() {
        packet.resize(HEAD + CLOCK, 0);
    }
    write_frame(packet, kind, id, body);
}

/// Appends a frame to a packet that has its header, or to the body of a batch.
pub(crate) fn write_frame(packet: &mut Vec<u8>, kind: Kind, id: u64, body: &[u8]) {
    packet.reserve(FRAME_HEAD + body.len());
    packet.push(kind as u8);
    packet.extend_from_slice(&id.to_be_bytes());
    packet.extend_from_slice(&(body.len() as u32).to_be_bytes());
    packet.extend_from_slice(body);
}

/// The message that consists of the bytes of its earlier fragments, if it has any, and of its last frame.
pub(crate) fn reassemble(mut earlier: Vec<u8>, last: Bytes) -> Bytes {
    if earlier.is_empty() {
        return last;
    }
    earlier.extend_from_slice(&last);
    Bytes::from(earlier)
}

/// A packet that is not sealed yet, with its frames compressed if that makes it shorter.
pub(crate) fn compress(packet: Vec<u8>) -> Vec<u8> {
    let frames = &packet[HEAD + CLOCK..];
    if !COMPRESSED_BYTES.contains(&frames.len()) {
        return packet;
    }
    match zstd::bulk::compress(frames, COMPRESSION_LEVEL) {
        Ok(body) if FRAME_HEAD + body.len() < frames.len() => {
            let mut shorter = Vec::new();
            add_frame(&mut shorter, Kind::Compressed, frames.len() as u64, &body);
            shorter
        }
        _ => packet,
    }
}

/// The frames that a packet had before [`compress`].
pub(crate) fn expand(frames: Vec<Frame>) -> io::Result<Vec<Frame>> {
    let [Frame { kind: Kind::Compressed, id, body }] = &frames[..] else { return Ok(frames) };
    let length = usize::try_from(*id).ok().filter(|length| COMPRESSED_BYTES.contains(length));
    let length = length.ok_or_else(|| malformed("the length of compressed frames is invalid"))?;
    split_frames(zstd::bulk::decompress(body, length)?.into())
}

/// Writes the header of a packet.
pub(crate) fn seal(packet: &mut [u8], clock: Timestamp) {
    packet[HEAD..HEAD + CLOCK].copy_from_slice(&clock.to_bytes());
    let checksum = crc32c::crc32c(&packet[HEAD..]);
    let length = (packet.len() - HEAD) as u32;
    packet[..4].copy_from_slice(&length.to_be_bytes());
    packet[4..HEAD].copy_from_slice(&checksum.to_be_bytes());
}

/// The first packet. Its clock is not the sender's, but the greatest reading of the receiver's clock that the sender
/// remembers from earlier runs of the receiver; zero if there is none. Earlier versions ignore it.
pub(crate) fn greeting(kind: Kind, bodies: &[&[u8]], remembered: u64) -> Vec<u8> {
    let mut packet = Vec::new();
    bodies.iter().for_each(|body| add_frame(&mut packet, kind, 0, body));
    seal(&mut packet, Timestamp::new(remembered, 0));
    packet
}

/// The size of the packet that had these frames.
pub(crate) fn size(frames: &[Frame]) -> usize {
    HEAD + CLOCK + frames.iter().map(|frame| FRAME_HEAD + frame.body.len()).sum::<usize>()
}

/// Reads the next packet: its clock and its frames.
pub(crate) async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<(Timestamp, Vec<Frame>)> {
    let length = from.read_u32().await? as usize;
    let checksum = from.read_u32().await?;
    if !(CLOCK..=PACKET_BYTES_MAX).contains(&length) {
        return Err(malformed("the length of a packet is invalid"));
    }
    // The buffer grows as bytes arrive, so that a false length cannot use up memory.
    let mut packet = Vec::with_capacity(length.min(1 << 20));
    if from.take(length as u64).read_to_end(&mut packet).await? < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if crc32c::crc32c(&packet) != checksum {
        return Err(malformed("the checksum of a packet is wrong"));
    }
    let mut rest = Bytes::from(packet);
    let clock = rest.split_to(CLOCK);
    let clock =
        Timestamp::from_bytes(clock[..].try_into().map_err(|_| malformed("a packet without a clock"))?);
    Ok((clock, split_frames(rest)?))
}

/// The frames after the header of a packet, or in the body of a batch.
pub(crate) fn split_frames(mut rest: Bytes) -> io::Result<Vec<Frame>> {
    let mut frames = Vec::new();
    while !rest.is_empty() {
        if rest.len() < FRAME_HEAD {
            return Err(malformed("an incomplete frame"));
        }
        let head = rest.split_to(FRAME_HEAD);
        let number = |at: &[u8]| at.iter().fold(0u64, |sum, byte| sum << 8 | u64::from(*byte));
        let (id, length) = (number(&head[1..9]), number(&head[9..]) as usize);
        if rest.len() < length {
            return Err(malformed("an incomplete frame"));
        }
        frames.push(Frame { kind: Kind::of(head[0])?, id, body: rest.split_to(length) });
    }
    Ok(frames)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(clock: Timestamp) -> Vec<u8> {
        let mut packet = Vec::new();
        add_frame(&mut packet, Kind::Call, 7, b"question");
        add_frame(&mut packet, Kind::Cancel, u64::MAX, b"");
        seal(&mut packet, clock);
        packet
    }

    #[tokio::test]
    async fn a_packet_carries_several_frames() {
        let at = Timestamp::new(5, 6);
        let (clock, frames) = read(&mut &packet(at)[..]).await.expect("reads");
        assert_eq!(clock, at);
        let call = Frame { kind: Kind::Call, id: 7, body: Bytes::from_static(b"question") };
        let cancel = Frame { kind: Kind::Cancel, id: u64::MAX, body: Bytes::new() };
        assert_eq!(frames, [call, cancel]);
    }

    #[test]
    fn compressed_frames_must_have_their_length() {
        let mut plain = Vec::new();
        add_frame(&mut plain, Kind::Call, 7, &[1; 5_000]);
        let frames =
            |packet: Vec<u8>| split_frames(Bytes::from(packet).slice(HEAD + CLOCK..)).expect("frames");
        let compressed = frames(compress(plain.clone()));
        assert_eq!((compressed[0].kind as u8, compressed[0].id), (16, 5_013));
        for id in [0, 2_000, u64::MAX] {
            assert!(expand(vec![Frame { id, ..compressed[0].clone() }]).is_err());
        }
        assert_eq!(expand(compressed).expect("frames"), frames(plain));
    }

    #[test]
    fn a_batch_keeps_its_bytes() {
        let recorded = Bytes::from_static(&[15, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, b'a']);
        let mut batch = Vec::new();
        write_frame(&mut batch, Kind::Post, 0, b"a");
        assert_eq!(batch[..], recorded[..]);
        assert!(split_frames(recorded.slice(..13)).is_err());
        let post = Frame { kind: Kind::Post, id: 0, body: Bytes::from_static(b"a") };
        assert_eq!(split_frames(recorded).expect("frames"), [post]);
    }

    #[tokio::test]
    async fn a_damaged_packet_is_refused() {
        let whole = packet(Timestamp::ZERO);
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x10;
            assert!(read(&mut &damaged[..]).await.is_err(), "byte {at}");
            assert!(read(&mut &whole[..at]).await.is_err(), "cut at {at}");
        }
    }
}
