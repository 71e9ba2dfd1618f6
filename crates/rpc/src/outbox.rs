//! [`Outbox`]: what waits to be sent on a connection.
//!
//! ```text
//!   small frames     ping, heartbeat, …  ── all of them ─────────────────┐
//!   the batch        appends of all ranges ── as one frame ──────────────┤
//!   large messages   [■■■■■■] [■■] [■■■] ── one fragment, each in turn ──┴─► next packet
//!                                           while the SendWindow is open
//! ```
//!
//! So a large message delays neither small frames nor other large messages for long. Messages can overtake each other,
//! which they also do at the receiver, where each call has its own task.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::packet::{Frame, Kind, add_frame, write_frame};
use crate::send_window::SendWindow;

base::threshold! {
    /// A longer call or answer is a large message, which small ones may overtake.
    SMALL_BYTES_MAX: usize = 16 << 10, Bytes "rpc.small_message_bytes", drawn 128..=(4 << 10);
    /// A large message is sent in fragments of this size.
    FRAGMENT_BYTES: usize = 64 << 10, Bytes "rpc.fragment_bytes", drawn 512..=(8 << 10);
    /// How often a connection lets the tasks run that are ready, so that they can add to a batch. It waits for no timer.
    BATCH_YIELDS: usize = 1, Count "rpc.batch_yields", drawn 0..=2;
}

/// Frames and messages that wait until the connection is ready for the next packet.
pub(crate) struct Outbox {
    queues: Mutex<Queues>,
    changed: Notify,
    is_compressed: AtomicBool,
}

struct Queues {
    /// The next packet, with the small frames.
    packet: Vec<u8>,
    /// The body of the batch in the next packet.
    batch: Vec<u8>,
    /// The unsent rest of each large message.
    large: VecDeque<Frame>,
    window: SendWindow,
}

impl Outbox {
    pub fn new() -> Outbox {
        let window = SendWindow::new(Instant::now());
        let queues = Queues { packet: Vec::new(), batch: Vec::new(), large: VecDeque::new(), window };
        Outbox { queues: Mutex::new(queues), changed: Notify::new(), is_compressed: AtomicBool::new(false) }
    }

    /// From now on, the sender compresses the packets.
    pub fn compress(&self) {
        self.is_compressed.store(true, Ordering::Relaxed);
    }

    /// Whether [`Outbox::compress`] was called.
    pub fn is_compressed(&self) -> bool {
        self.is_compressed.load(Ordering::Relaxed)
    }

    /// Adds a frame to the next packet.
    pub fn push(&self, kind: Kind, id: u64, body: &[u8]) {
        add_frame(&mut self.queues.lock().packet, kind, id, body);
        self.changed.notify_one();
    }

    /// Adds a call or an answer of any size.
    pub fn push_message(&self, kind: Kind, id: u64, body: impl AsRef<[u8]> + Into<Vec<u8>>) {
        if body.as_ref().len() <= SMALL_BYTES_MAX.get() {
            return self.push(kind, id, body.as_ref());
        }
        let body: Vec<u8> = body.into();
        self.queues.lock().large.push_back(Frame { kind, id, body: Bytes::from(body) });
        self.changed.notify_one();
    }

    /// Adds a message to the batch, unless it is a large call or answer. Returns whether it has begun a new frame.
    pub fn push_batched(&self, kind: Kind, id: u64, body: &[u8]) -> bool {
        if kind != Kind::Post && body.len() > SMALL_BYTES_MAX.get() {
            self.push_message(kind, id, body);
            return true;
        }
        let mut queues = self.queues.lock();
        let is_first = queues.batch.is_empty();
        write_frame(&mut queues.batch, kind, id, body);
        drop(queues);
        if is_first {
            self.changed.notify_one();
        }
        is_first
    }

    /// Sends no more of the large message of this call, which was cancelled.
    pub fn withdraw(&self, id: u64) {
        let mut queues = self.queues.lock();
        // The frame that cancels a call must not overtake it.
        queues.close_batch();
        queues.large.retain(|message| message.id != id);
    }

    /// The other node has acknowledged the oldest fragment.
    pub fn acknowledged(&self) {
        let mut queues = self.queues.lock();
        let has_more = !queues.large.is_empty();
        queues.window.acknowledged(has_more, Instant::now());
        drop(queues);
        if has_more {
            self.changed.notify_one();
        }
    }

    /// Waits for the frames of the next packet. [`crate::packet::seal`] completes it.
    pub async fn take(&self) -> Vec<u8> {
        loop {
            // tokio runs a task that was just woken before all others, so most batches would have one message.
            let has_batch = !self.queues.lock().batch.is_empty();
            if has_batch {
                for _ in 0..BATCH_YIELDS.get() {
                    tokio::task::yield_now().await;
                }
            }
            let (mut packet, large) = {
                let mut queues = self.queues.lock();
                queues.close_batch();
                (std::mem::take(&mut queues.packet), queues.next_large())
            };
            if let Some(frame) = large {
                add_frame(&mut packet, frame.kind, frame.id, &frame.body);
            }
            if !packet.is_empty() {
                return packet;
            }
            self.changed.notified().await;
        }
    }
}

impl Queues {
    /// Moves the batch into the packet.
    fn close_batch(&mut self) {
        let batch = std::mem::take(&mut self.batch);
        if !batch.is_empty() {
            add_frame(&mut self.packet, Kind::Batch, 0, &batch);
        }
    }

    /// The next frame of a large message, if one may be sent.
    fn next_large(&mut self) -> Option<Frame> {
        if !self.window.is_open() {
            return None;
        }
        let mut message = self.large.pop_front()?;
        let id = message.id;
        // A page of a scan is a little longer than a fragment, and needs no second packet for that.
        let is_last = message.body.len() <= FRAGMENT_BYTES.get() + SMALL_BYTES_MAX.get();
        let frame = if is_last {
            Frame { kind: Kind::LastFragment, id, body: message.body }
        } else {
            let body = message.body.split_to(FRAGMENT_BYTES.get());
            self.large.push_back(message);
            Frame { kind: Kind::Fragment, id, body }
        };
        self.window.sent(frame.body.len(), Instant::now());
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use hybrid_clock::Timestamp;

    use super::*;
    use crate::packet;

    /// The kinds and ids of all frames that can be sent now.
    async fn drain(outbox: &Outbox) -> Vec<(Kind, u64)> {
        let mut all = Vec::new();
        while let Some(mut next) = outbox.take().now_or_never() {
            packet::seal(&mut next, Timestamp::ZERO);
            let (_, frames) = packet::read(&mut &next[..]).await.expect("a packet");
            all.extend(frames.iter().map(|frame| (frame.kind, frame.id)));
        }
        all
    }

    #[tokio::test]
    async fn a_large_message_holds_up_no_other() {
        let outbox = Outbox::new();
        outbox.push_message(Kind::Call, 1, vec![0u8; 8 << 20]);
        outbox.push_message(Kind::Call, 2, vec![0u8; 20_000]);
        let first = drain(&outbox).await;
        assert_eq!(first[..3], [(Kind::Fragment, 1), (Kind::LastFragment, 2), (Kind::Fragment, 1)]);
        assert_eq!(first.len(), 9, "the window is full");
        outbox.push_message(Kind::Call, 3, vec![0u8; 100]);
        assert_eq!(drain(&outbox).await, [(Kind::Call, 3)]);
        outbox.acknowledged();
        assert_eq!(drain(&outbox).await[0], (Kind::Fragment, 1));
        outbox.withdraw(1);
        first.iter().for_each(|_| outbox.acknowledged());
        assert!(drain(&outbox).await.is_empty());
    }

    #[tokio::test]
    async fn a_batch_has_the_small_calls_and_precedes_their_cancellation() {
        let outbox = Outbox::new();
        assert!(outbox.push_batched(Kind::Call, 1, b"first"));
        assert!(outbox.push_batched(Kind::Call, 2, &b"large".repeat(4000)));
        assert!(!outbox.push_batched(Kind::Call, 3, b"second"));
        outbox.withdraw(3);
        outbox.push(Kind::Cancel, 3, &[]);
        assert_eq!(drain(&outbox).await, [(Kind::Batch, 0), (Kind::Cancel, 3), (Kind::LastFragment, 2)]);
    }
}
