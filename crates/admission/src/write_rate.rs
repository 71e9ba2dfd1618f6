//! [`WriteRate`]: how many bytes bulk work may write in a second (A5).
//!
//! An engine that falls behind delays all writes, the small ones too. So bulk writes slow down first. There is no limit
//! until then.

use std::time::Duration;

use base::metrics::{Counter, Gauge, Registry};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

/// How often the rate is adjusted.
const INTERVAL: Duration = Duration::from_millis(250);
/// The least rate. An open commit must end before its deadline.
const RATE_MIN: u64 = 4 << 20;
/// Above this rate the limit ends.
const RATE_MAX: u64 = 1 << 30;
/// The longest wait of one write. It may belong to a commit with a deadline of ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The rate of bulk writes of a node.
pub(crate) struct WriteRate {
    state: Mutex<State>,
    written: Notify,
    limit: Gauge,
    bytes: Counter,
}

#[derive(Default)]
struct State {
    /// Bytes per second; `None` without a limit.
    rate: Option<u64>,
    /// When the writes so far have used up their time.
    paid_until: Option<Instant>,
    /// Since the last adjustment.
    bytes: u64,
}

impl WriteRate {
    pub fn new(metrics: &Registry) -> WriteRate {
        WriteRate {
            state: Mutex::default(),
            written: Notify::new(),
            limit: metrics.gauge(
                "admission_write_limit_bytes",
                &[],
                "Bytes that bulk work may write in a second; 0 if there is no limit.",
            ),
            bytes: metrics.counter("admission_written_bytes_total", &[], "Bytes written by bulk work."),
        }
    }

    pub async fn pay(&self, bytes: u64) {
        self.bytes.add(bytes);
        self.written.notify_one();
        let begin = {
            let mut state = self.state.lock();
            state.bytes += bytes;
            let Some(rate) = state.rate else { return };
            let now = Instant::now();
            let begin = state.paid_until.unwrap_or(now).clamp(now, now + WAIT_MAX);
            state.paid_until = Some(begin + Duration::from_secs_f64(bytes as f64 / rate as f64));
            begin
        };
        tokio::time::sleep_until(begin).await;
    }

    /// Waits until the rate should be adjusted again.
    pub async fn next_interval(&self) {
        let has_limit = self.state.lock().rate.is_some();
        if !has_limit {
            self.written.notified().await;
        }
        tokio::time::sleep(INTERVAL).await;
    }

    /// Halves the rate under pressure. Otherwise raises it by an eighth.
    pub fn adjust(&self, is_pressed: bool) {
        let mut state = self.state.lock();
        let used = (std::mem::take(&mut state.bytes) as f64 / INTERVAL.as_secs_f64()) as u64;
        state.rate = if is_pressed {
            base::sometimes!("bulk writes were slowed down");
            // A limit far above what is written would need many halvings to have an effect.
            Some((state.rate.unwrap_or(RATE_MAX).min(used) / 2).max(RATE_MIN))
        } else {
            state.rate.map(|rate| rate + rate / 8).filter(|rate| *rate <= RATE_MAX)
        };
        self.limit.set(state.rate.unwrap_or(0) as i64);
    }
}
