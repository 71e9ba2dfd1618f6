//! The transactions that hold back garbage collection, so that a statement may run for longer than `--gc-ttl` (GC3).
//!
//! The collector looks at the sessions when it has something to remove, so transactions do nothing for this. No result
//! depends on it: a read below the GC threshold fails (T8).

use std::time::Duration;

use base::Timestamp;
use proto::SessionStatus;

use crate::node::Node;

base::threshold! {
    /// A transaction that keeps running statements holds back garbage collection until it has this age; 0 means never.
    AGE_MAX: Duration = Duration::from_secs(7 * 86_400), Time "kv.gc.max_transaction_age",
        settable Duration::ZERO..=Duration::from_secs(365 * 86_400);
}

impl Node {
    /// A timestamp below the snapshots of the working transactions of these sessions, if there are any.
    pub fn oldest_working_snapshot(&self, sessions: &[SessionStatus]) -> Option<Timestamp> {
        if !self.coordinator.settings().temp_room.is_there() {
            // Garbage collection is what frees a full disk.
            return None;
        }
        let now = self.now();
        let age = |micros: i64| Duration::from_micros(u64::try_from(now.saturating_sub(micros)).unwrap_or(0));
        // Other wait events are those of streams and jobs, which do not read at the snapshot of their session.
        let is_working = |session: &SessionStatus| match (
            session.state.as_str(),
            session.wait.as_ref().map(|(kind, _)| kind.as_str()),
        ) {
            ("active", None | Some("Lock")) => true,
            ("idle in transaction", Some("Client")) => age(session.state_change) < self.config.commit_max,
            _ => false,
        };
        let working = sessions.iter().filter(|session| is_working(session));
        // A procedure that commits is older than its transaction.
        let ages = working.map(|it| age(it.xact_start.unwrap_or(i64::MAX).min(it.query_start)));
        let oldest = ages.filter(|age| *age < AGE_MAX.get()).max()?;
        // The workers of a parallel dump import a snapshot that is a little older than their transactions.
        let margin = self.config.commit_max / 10;
        Some(Timestamp::new(self.env.clock().wall(), 0).sub(oldest + margin))
    }
}
