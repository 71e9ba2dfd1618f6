//! [`SendWindow`]: how many bytes of large messages may be on their way to the other node.
//!
//! TCP fills all buffers between two nodes, and these can hold seconds of data. A heartbeat would wait behind them, and
//! a lease would expire. So the receiver acknowledges each fragment, and the sender watches how long that takes, as
//! LEDBAT (RFC 6817) does: the time above the shortest round trip was spent in queues. The window grows while there is
//! no queue, and shrinks while the queue is long.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// A link of 10 Mbit/s sends this in 0.2 s.
const BYTES_MIN: usize = 256 << 10;
/// A message of this size needs no further round trip, and a link of 10 Mbit/s sends it well within a lease.
const BYTES_FIRST: usize = 512 << 10;
const BYTES_MAX: usize = 64 << 20;
/// The time in queues above which the window shrinks: a small part of a lease.
const QUEUEING_MAX: Duration = Duration::from_millis(100);
/// Scheduling alone makes round trips differ by this much.
const JITTER: Duration = Duration::from_millis(2);
/// No longer round trip counts as that of an idle link. Otherwise two connections that share a link would each take the
/// queue of the other for distance, and lengthen it in turn.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(400);
/// After this time a measurement is outdated.
const VALID_FOR: Duration = Duration::from_secs(1);

/// The flow control for the fragments in one direction of a connection.
pub(crate) struct SendWindow {
    bytes_max: usize,
    /// When each unacknowledged fragment was sent, and its size.
    in_flight: VecDeque<(Instant, usize)>,
    in_flight_bytes: usize,
    /// The round trip without queues.
    round_trip: Duration,
    /// When an acknowledgement has last come in time.
    in_time_at: Instant,
}

impl SendWindow {
    pub fn new(now: Instant) -> SendWindow {
        SendWindow {
            bytes_max: BYTES_FIRST,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            round_trip: ROUND_TRIP_MAX,
            in_time_at: now,
        }
    }

    /// Whether another fragment may be sent.
    pub fn is_open(&self) -> bool {
        self.in_flight_bytes < self.bytes_max
    }

    /// A fragment of this size is sent.
    pub fn sent(&mut self, bytes: usize, now: Instant) {
        if self.in_flight.is_empty() && now - self.in_time_at > VALID_FOR {
            // The link may have changed during the pause.
            self.bytes_max = self.bytes_max.min(BYTES_FIRST);
            self.round_trip = ROUND_TRIP_MAX;
        }
        self.in_flight.push_back((now, bytes));
        self.in_flight_bytes += bytes;
    }

    /// The oldest fragment has arrived. `has_more`: further ones wait to be sent.
    pub fn acknowledged(&mut self, has_more: bool, now: Instant) {
        let Some((sent_at, bytes)) = self.in_flight.pop_front() else { return };
        let took = now - sent_at;
        self.round_trip = self.round_trip.min(took);
        let queueing = took.saturating_sub(self.round_trip);
        if queueing <= QUEUEING_MAX {
            self.in_time_at = now;
            let has_no_queue = queueing <= self.round_trip / 8 + JITTER;
            if has_more && (has_no_queue || self.bytes_max < BYTES_FIRST) {
                self.bytes_max = (self.bytes_max + bytes / 2).min(BYTES_MAX);
            }
        } else if self.bytes_max > BYTES_MIN {
            self.bytes_max = self.bytes_max.saturating_sub(bytes / 2).max(BYTES_MIN);
        } else if self.in_flight_bytes <= BYTES_MIN && now - self.in_time_at > VALID_FOR {
            // Sending less has not helped, so the route has become longer.
            self.round_trip = took.min(ROUND_TRIP_MAX);
        }
        self.in_flight_bytes -= bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAGMENT_BYTES: usize = 64 << 10;

    /// Sends for 30 s over a link with endless buffers. Returns the used share of the link, and the longest queue.
    fn saturate(
        window: &mut SendWindow,
        now: &mut Instant,
        megabits: u32,
        round_trip_ms: u64,
    ) -> (f64, Duration) {
        let each = Duration::from_micros(FRAGMENT_BYTES as u64 * 8) / megabits;
        let began = *now;
        let mut free_at = began;
        let mut busy = Duration::ZERO;
        let mut queue_max = Duration::ZERO;
        let mut acknowledgements = VecDeque::new();
        loop {
            while window.is_open() && *now - began < Duration::from_secs(30) {
                window.sent(FRAGMENT_BYTES, *now);
                free_at = free_at.max(*now) + each;
                busy += each;
                queue_max = queue_max.max(free_at - *now);
                acknowledgements.push_back(free_at + Duration::from_millis(round_trip_ms));
            }
            let Some(next) = acknowledgements.pop_front() else { break };
            *now = next;
            window.acknowledged(true, next);
        }
        (busy.div_duration_f64(*now - began), queue_max)
    }

    #[test]
    fn the_window_fills_a_link_and_keeps_its_queue_short() {
        let mut now = Instant::now();
        let mut window = SendWindow::new(now);
        for (megabits, round_trip_ms) in [(10_000, 1), (50, 1), (50, 300), (1000, 80), (50, 30)] {
            let (used, queue) = saturate(&mut window, &mut now, megabits, round_trip_ms);
            assert!(used > 0.8 && queue.as_millis() < 250, "{megabits}, {round_trip_ms}: {used}, {queue:?}");
            now += 2 * VALID_FOR;
        }
    }

    #[test]
    fn a_longer_route_is_not_taken_for_a_queue() {
        let mut now = Instant::now();
        let mut window = SendWindow::new(now);
        saturate(&mut window, &mut now, 100, 1);
        let (used, _) = saturate(&mut window, &mut now, 100, 200);
        assert!(used > 0.7, "{used}");
    }
}
