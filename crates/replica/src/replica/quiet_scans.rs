//! A scan of thousands of idle ranges, such as a full backup, must not wake them all. Their heartbeats would come late, and
//! their followers would hold elections.

use base::{Key, Timestamp};
use parking_lot::Mutex;
use proto::{Request, ScanRequest};

use super::Replica;

/// The key at which the last scan of a quiescent range began.
#[derive(Default)]
pub(super) struct ScanPosition(Mutex<Option<Key>>);

impl ScanPosition {
    /// Notes a scan. Returns whether it is the first one or begins beyond the last one, as a next page does.
    fn advance(&self, scan: &ScanRequest) -> bool {
        let begin = if scan.reverse { &scan.span.end } else { &scan.span.start };
        // A copy, because the key may share the buffer of a large message.
        let last = self.0.lock().replace(Key::from(begin.as_bytes()));
        last.is_none_or(|last| if scan.reverse { *begin < last } else { *begin > last })
    }
}

impl Replica {
    /// Whether this request should leave the range quiescent. A scan that goes back within one lease wakes the range,
    /// because the range is then in regular use.
    pub(super) fn is_passing_scan(&self, request: &Request) -> bool {
        let scan = match request {
            Request::Scan(scan) => Some(scan),
            // It stands for all pages of a scan.
            Request::Mark(_) => None,
            _ => return false,
        };
        if !self.is_quiescent() || request.is_locking_read() || !self.shared.has_many_awake_ranges() {
            return false;
        }
        let Some(leader) = self.incarnation() else { return false };
        let now = Timestamp::new(self.shared.clock.physical(), 0);
        scan.is_some_and(|scan| self.scan_position.advance(scan)) || !self.lease.covers(leader.term, now)
    }

    /// Lists many other ranges as awake, until the next beat.
    #[cfg(test)]
    pub(crate) fn pretend_many_awake_ranges(&self) {
        self.shared.active.lock().extend((1000..2000).map(base::GroupId));
    }

    /// Gets a lease with one round of heartbeats, which say that the range stays quiescent. `false` without a quorum.
    pub(super) async fn renew_quietly(&self) -> bool {
        let has_quorum = self.has_quorum().await;
        if has_quorum {
            self.quorum.reset();
        }
        has_quorum
    }
}
